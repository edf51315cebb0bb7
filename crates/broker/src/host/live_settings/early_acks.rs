//! Which transactional ids the configuration selects for early acknowledgements, which of them hold a permit, and
//! which node is the witness.

use crate::observe::log_limit::LogLimit;
use ottla_core::Shard;
use ottla_pattern::Re2Pattern;
use ottla_sync::Mutex;
use ottla_types::record::{PermitChanged, TransactionForgotten, TransactionRecord};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Once};

/// One crash refuses the commits of many producers at once, and the operator needs each name to check its output.
const REFUSAL_WARNINGS_PER_WINDOW: u32 = 1000;
/// A longer id is never selected, which bounds the time of a match.
const MAX_ID_BYTES: usize = 1000;

#[derive(Debug)]
pub(crate) struct EarlyAcks {
    pattern: Mutex<Option<Arc<Re2Pattern>>>,
    /// Whether Kafka Streams needs no match.
    is_on_for_streams: AtomicBool,
    /// Whether Kafka Streams has committed on this node. Until then, a cluster without a pattern needs no witness.
    has_seen_streams: AtomicBool,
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
            is_on_for_streams: AtomicBool::new(false),
            has_seen_streams: AtomicBool::new(false),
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
        self.is_on_for_streams.store(shard.catalog().settings().has_early_acks_for_streams(), Relaxed);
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

    /// Whether any id may be selected.
    pub(crate) fn needs_witness(&self) -> bool {
        self.pattern.lock().is_some()
            || (self.is_on_for_streams.load(Relaxed) && self.has_seen_streams.load(Relaxed))
    }

    /// Call this for a commit of Kafka Streams. Returns whether it is selected by default.
    pub(crate) fn select_streams(&self) -> bool {
        self.has_seen_streams.store(true, Relaxed);
        self.is_on_for_streams.load(Relaxed)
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

    /// Whether any producer has had steps acknowledged early in the last few seconds.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.holders.lock().is_empty()
    }
}
