//! Decides when the leader looks for data objects to delete. Each look lists the bucket, which costs money.

use ottla_core::Shard;
use ottla_store::Log;
use ottla_types::{Millis, NeededObjects};

/// The longest time between two sweeps. An upload may arrive after its number was closed and swept (C-32).
const MAX_INTERVAL: Millis = Millis(1_800_000);

#[derive(Debug)]
pub(super) struct ObjectSweep {
    /// The least time between two sweeps: half the delay of deletions, and at least a second.
    interval: Millis,
    next_look: Millis,
    /// When the last sweep began, and what it kept.
    last: (Millis, NeededObjects),
}

impl ObjectSweep {
    pub(super) fn new(shard: &Shard) -> ObjectSweep {
        let delay = shard.catalog().settings().io.bucket_delete_delay.as_millis() as i64;
        ObjectSweep {
            interval: Millis(delay / 2).max(Millis(1000)),
            next_look: Millis(0),
            last: Default::default(),
        }
    }

    pub(super) fn is_due(&self, now: Millis) -> bool {
        self.next_look <= now
    }

    /// Call this between flushes, because a flush reads objects that the state may no longer need.
    pub(super) fn sweep(&mut self, now: Millis, shard: &Shard, log: &Log) {
        self.next_look = now.after(self.interval);
        let needed = shard.needed_objects();
        if needed.next > 0 && (needed != self.last.1 || now.since(self.last.0) >= MAX_INTERVAL) {
            log.retain_objects(needed.clone());
            self.last = (now, needed);
        }
    }
}
