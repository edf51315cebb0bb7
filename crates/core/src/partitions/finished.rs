//! Drops the producer entries of finished transactions early when memory is short (T-52).
//!
//! Fencing does not depend on such an entry, because the coordinator checks the producer id and epoch before a
//! transaction writes to a partition. The producer gets a new entry with its next batch.

use super::Partitions;
use crate::effect::Effects;
use crate::memory::PRODUCER_BYTES;
use ottla_types::TopicPartition;
use ottla_types::record::ProducersExpired;

/// A tick stops once it has visited this many partitions and dropped entries. This bounds the size of a step.
const ENTRIES_PER_TICK: usize = 2048;

/// An eviction takes two passes over all partitions, each of which may take several ticks. The first finds the most
/// entries in any partition, and the second cuts every partition to seven eighths of that. So the topics of other
/// applications keep their entries. Volatile.
#[derive(Debug, Default)]
pub(super) struct FinishedEviction {
    most: usize,
    is_cutting: bool,
    /// The last partition that the current pass has finished.
    after: Option<TopicPartition>,
}

impl Partitions {
    /// The memory of the entries that [`Partitions::evict_finished`] can drop, in bytes.
    pub(crate) fn evictable_bytes(&self) -> usize {
        self.evictable_finished * PRODUCER_BYTES
    }

    /// Begins or continues an eviction, and returns whether it is complete.
    pub(crate) fn evict_finished(&mut self, out: &mut Effects) -> bool {
        let eviction = &mut self.finished_eviction;
        let mut budget = ENTRIES_PER_TICK;
        for (at, partition) in self.table.after(eviction.after) {
            let evictable = partition.producers.evictable_finished();
            let excess = if eviction.is_cutting {
                evictable.saturating_sub(eviction.most * 7 / 8)
            } else {
                eviction.most = eviction.most.max(evictable);
                0
            };
            if excess > 0 {
                let producers = partition.producers.least_needed(excess.min(budget));
                out.append(ProducersExpired { partition: at, producers });
            }
            if excess <= budget {
                eviction.after = Some(at);
            }
            budget = budget.saturating_sub(1 + excess);
            if budget == 0 {
                return false;
            }
        }
        let is_complete = eviction.is_cutting;
        let most = if is_complete { 0 } else { eviction.most };
        *eviction = FinishedEviction { most, is_cutting: !is_complete, after: None };
        is_complete
    }
}
