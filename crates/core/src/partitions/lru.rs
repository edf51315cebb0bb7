//! LRU order of non-transactional producers, for eviction above `ottla.producers.max`.

use ottla_types::record::ProducerState;
use ottla_types::{Millis, ProducerId, TopicPartition};
use std::collections::BTreeSet;
use std::ops::Bound;

/// The maximum number of entries that one search examines.
const MAX_SCANNED_ENTRIES: usize = 4096;

/// Producers, ordered by last use. The times are refreshed lazily during searches, so appends cost nothing here. Stale
/// entries for removed producers also remain until a search reaches them.
#[derive(Debug, Default)]
pub(super) struct ProducerLru {
    order: BTreeSet<(Millis, TopicPartition, ProducerId)>,
}

impl ProducerLru {
    /// An upper bound on the number of evictable producers.
    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    /// Tracks a partition's new producer, if it is evictable.
    pub(super) fn note(&mut self, at: TopicPartition, state: &ProducerState) {
        if is_dispensable(state) {
            self.order.insert((state.last_append, at, state.producer_id));
        }
    }

    /// Stops tracking a producer that a partition has removed.
    pub(super) fn drop(&mut self, at: TopicPartition, state: &ProducerState) {
        self.order.remove(&(state.last_append, at, state.producer_id));
    }

    /// Selects up to `most` of the least recently used producers, stopping once only `leave` would remain.
    pub(super) fn least<'a>(
        &mut self,
        leave: usize,
        most: usize,
        known: impl Fn(TopicPartition, ProducerId) -> Option<&'a ProducerState>,
    ) -> Vec<(Millis, TopicPartition, ProducerId)> {
        let mut found = Vec::new();
        let mut from = Bound::Unbounded;
        for _ in 0..MAX_SCANNED_ENTRIES {
            if found.len() >= most || self.order.len() - found.len() <= leave {
                break;
            }
            let Some(entry) = self.order.range((from, Bound::Unbounded)).next().copied() else { break };
            let (noted, at, producer) = entry;
            match known(at, producer).filter(|state| is_dispensable(state)) {
                Some(state) if state.last_append == noted => {
                    found.push(entry);
                    from = Bound::Excluded(entry);
                }
                used => {
                    self.order.remove(&entry);
                    self.order.extend(used.map(|state| (state.last_append, at, producer)));
                }
            }
        }
        found
    }
}

/// Whether the producer never took part in a transaction, so that evicting it loses only duplicate detection.
fn is_dispensable(state: &ProducerState) -> bool {
    state.transaction_start.is_none() && state.coordinator_epoch < 0
}
