//! Which transactional ids the configuration selects for early acknowledgements, and which of them hold a permit.

use ottla_core::Shard;
use ottla_core::nodes::EARLY_ACKS_LEVEL;
use ottla_pattern::Re2Pattern;
use ottla_sync::Mutex;
use ottla_types::record::{PermitChanged, TransactionForgotten, TransactionRecord};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Once};

/// A longer id is never selected, which bounds the time of a match.
const MAX_ID_BYTES: usize = 1000;

#[derive(Debug)]
pub(crate) struct EarlyAcks {
    pattern: Mutex<Option<Arc<Re2Pattern>>>,
    is_available: AtomicBool,
    level_warning: Once,
    holders: Mutex<BTreeSet<String>>,
}

impl EarlyAcks {
    pub(super) fn new(shard: &Shard) -> EarlyAcks {
        EarlyAcks {
            pattern: Mutex::default(),
            is_available: shard.nodes().allows(EARLY_ACKS_LEVEL).into(),
            level_warning: Once::new(),
            holders: Mutex::new(shard.transactions().permit_holders().map(str::to_owned).collect()),
        }
    }

    pub(super) fn configure(&self, shard: &Shard) {
        // The value was validated when it was set, but possibly by a version with different limits.
        let pattern = shard.catalog().settings().early_ack_pattern();
        let pattern = pattern.inspect_err(|error| tracing::warn!(%error, "early acknowledgements are off"));
        *self.pattern.lock() = pattern.ok().flatten().map(Arc::new);
    }

    /// Call this after every node command, because a leader that re-registers might not append a record.
    pub(in crate::host) fn note_level(&self, shard: &Shard) {
        self.is_available.store(shard.nodes().allows(EARLY_ACKS_LEVEL), Relaxed);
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
            _ => {}
        }
    }

    /// On the leader: whether every node can read permits.
    pub(crate) fn is_available(&self) -> bool {
        self.is_available.load(Relaxed)
    }

    /// On the leader: whether the id should get early acknowledgements.
    pub(crate) fn selects(&self, transactional_id: &str) -> bool {
        let Some(pattern) = self.pattern.lock().clone() else { return false };
        if !self.is_available() {
            self.level_warning.call_once(|| {
                tracing::warn!(
                    "ottla.transactions.early.ack.pattern has no effect at this cluster level: upgrade all nodes, \
                     then run `ottla cluster level {EARLY_ACKS_LEVEL}`"
                );
            });
            return false;
        }
        transactional_id.len() <= MAX_ID_BYTES && pattern.matches(transactional_id)
    }

    pub(crate) fn has_permit(&self, transactional_id: &str) -> bool {
        self.holders.lock().contains(transactional_id)
    }
}
