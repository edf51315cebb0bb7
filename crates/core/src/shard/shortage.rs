//! When memory is short, what finished transactions have left behind makes room: their ids, and the entries of their
//! producers in the partitions. Ordinary records of expiry remove both, so replay needs none of this.

use super::Shard;
use crate::effect::Effects;
use ottla_types::Millis;

/// The pause after an eviction that found nothing to remove.
const RETRY_INTERVAL: Millis = Millis(1000);

#[derive(Clone, Copy, Debug)]
enum Leftovers {
    Producers,
    GeneratedIds,
    /// The last resort, for ids whose names have no recognizable pattern.
    OldestIds,
}

/// Volatile.
#[derive(Debug, Default)]
pub(super) struct Shortage {
    /// What the eviction in progress removes.
    evicting: Option<Leftovers>,
    /// Whether it has removed anything yet.
    has_removed: bool,
    not_before: Millis,
}

impl Shard {
    /// The bytes of one kind that may be evicted. Each kind keeps a part of the limit, so that a state that is full of
    /// other things does not take it from producers that are still running.
    fn leftover_bytes(&self, kind: Leftovers) -> usize {
        let limit = self.catalog.settings().memory.state;
        match kind {
            Leftovers::Producers => self.partitions.evictable_bytes().saturating_sub(limit / 16),
            Leftovers::GeneratedIds => self.transactions.generated_id_bytes().saturating_sub(limit / 16),
            Leftovers::OldestIds => self.transactions.idle_id_bytes().saturating_sub(limit / 2),
        }
    }

    /// The part of the state that finished transactions give up when others need it, in bytes.
    pub(super) fn evictable_bytes(&self) -> usize {
        let ids = self.leftover_bytes(Leftovers::GeneratedIds).max(self.leftover_bytes(Leftovers::OldestIds));
        ids + self.leftover_bytes(Leftovers::Producers)
    }

    /// What to evict now, if anything.
    fn due_leftovers(&self) -> Option<Leftovers> {
        let is_short = || self.state_bytes().total() > self.catalog.settings().memory.state / 4 * 3;
        if self.shortage.evicting.is_some() || self.evictable_bytes() == 0 || !is_short() {
            return self.shortage.evicting;
        }
        // A producer survives the loss of its entries, but not that of its id.
        let generated = self.leftover_bytes(Leftovers::GeneratedIds);
        Some(if self.leftover_bytes(Leftovers::Producers) > generated / 4 {
            Leftovers::Producers
        } else if generated > 0 {
            Leftovers::GeneratedIds
        } else {
            Leftovers::OldestIds
        })
    }

    pub(super) fn shortage_deadline(&self) -> Option<Millis> {
        self.due_leftovers().map(|_| self.shortage.not_before)
    }

    pub(super) fn evict_leftovers(&mut self, now: Millis, out: &mut Effects) {
        let Some(leftovers) = self.due_leftovers().filter(|_| self.shortage.not_before <= now) else {
            return;
        };
        let first = out.count();
        let is_complete = match leftovers {
            Leftovers::Producers => self.partitions.evict_finished(out),
            Leftovers::GeneratedIds => self.transactions.evict_generated_ids(out),
            Leftovers::OldestIds => {
                self.transactions.evict_oldest_ids(out);
                true
            }
        };
        let has_removed = self.shortage.has_removed || out.count() > first;
        self.shortage = Shortage {
            evicting: (!is_complete).then_some(leftovers),
            has_removed: has_removed && !is_complete,
            not_before: if is_complete && !has_removed { now.after(RETRY_INTERVAL) } else { now },
        };
    }
}
