//! Which transactional ids the configuration selects for early acknowledgements, which of them hold a permit, and
//! which node is the witness.

use crate::observe::log_limit::LogLimit;
use ottla_core::Shard;
use ottla_pattern::Re2Pattern;
use ottla_sync::Mutex;
use ottla_types::record::{PermitChanged, TransactionForgotten, TransactionRecord};
use std::collections::BTreeSet;
use std::sync::{Arc, Once};

/// One crash refuses the commits of many producers at once, and the operator needs each name to check its output.
const REFUSAL_WARNINGS_PER_WINDOW: u32 = 1000;
/// A longer id is never selected, which bounds the time of a match.
const MAX_ID_BYTES: usize = 1000;

#[derive(Debug)]
pub(crate) struct EarlyAcks {
    pattern: Mutex<Option<Arc<Re2Pattern>>>,
    /// For the warning that the pattern has no effect.
    pub(crate) warning: Once,
    pub(crate) refusal_warnings: LogLimit,
    holders: Mutex<BTreeSet<String>>,
    /// The broker id of the witness.
    witness: Mutex<Option<i32>>,
}

impl EarlyAcks {
    pub(super) fn new(shard: &Shard) -> EarlyAcks {
        EarlyAcks {
            pattern: Mutex::default(),
            warning: Once::new(),
            refusal_warnings: LogLimit::new(REFUSAL_WARNINGS_PER_WINDOW),
            holders: Mutex::new(shard.transactions().permit_holders().map(str::to_owned).collect()),
            witness: Mutex::new(shard.transactions().witness().map(|witness| witness.node_id)),
        }
    }

    pub(super) fn configure(&self, shard: &Shard) {
        // The value was validated when it was set, but possibly by a version with different limits.
        let pattern = shard.catalog().settings().early_ack_pattern();
        let pattern = pattern.inspect_err(|error| tracing::warn!(%error, "early acknowledgements are off"));
        *self.pattern.lock() = pattern.ok().flatten().map(Arc::new);
    }

    pub(super) fn applied(&self, record: &TransactionRecord) {
        match record {
            TransactionRecord::PermitChanged(changed) if changed.permit.is_granted() => {
                self.holders.lock().insert(changed.transactional_id.clone());
            }
            TransactionRecord::PermitChanged(PermitChanged { transactional_id, .. })
            | TransactionRecord::TransactionForgotten(TransactionForgotten { transactional_id }) => {
                self.holders.lock().remove(transactional_id);
            }
            TransactionRecord::WitnessChanged(changed) => {
                *self.witness.lock() = changed.witness.as_ref().map(|witness| witness.node_id);
            }
            _ => {}
        }
    }

    /// Whether any id may be selected, so that the leader needs a witness.
    pub(crate) fn has_pattern(&self) -> bool {
        self.pattern.lock().is_some()
    }

    /// Whether the pattern matches the id.
    pub(crate) fn selects(&self, transactional_id: &str) -> bool {
        let Some(pattern) = self.pattern.lock().clone() else { return false };
        transactional_id.len() <= MAX_ID_BYTES && pattern.matches(transactional_id)
    }

    pub(crate) fn witness(&self) -> Option<i32> {
        *self.witness.lock()
    }

    pub(crate) fn has_permit(&self, transactional_id: &str) -> bool {
        self.holders.lock().contains(transactional_id)
    }
}
