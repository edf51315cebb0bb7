//! How far apart snapshots are. Small ones are written whenever they help. Large ones take at most a twentieth of the
//! bytes of the log, unless the broker is idle or freeing is urgent.

use crate::host::snapshots::Snapshots;
use ottla_types::Millis;

/// A snapshot above this size counts as large.
const LARGE_SIZE_BYTES: u64 = 1 << 20;
/// The log bytes between large snapshots, as a multiple of the snapshot size.
const SPACING_FACTOR: u64 = 20;
/// The log bytes between snapshots per unindexed batch: ten times the size of its snapshot entry. This applies even
/// before the first snapshot.
const SPACING_PER_UNINDEXED: u64 = 450;
/// A starting node downloads this many slots in about a second at 50 ms per request. They fit in one listing page.
const MAX_REPLAYED_SLOTS: u64 = 1000;
/// It is worth writing this many snapshot bytes to save a starting node one slot download.
const BYTES_PER_SLOT: u64 = 4096;
/// The time between snapshots that free segments although the log has grown little.
const FREEING_INTERVAL: Millis = Millis(10_000);
/// A broker that has appended no batch for this long is idle.
const IDLE_AFTER: Millis = Millis(30_000);

/// What the schedule depends on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// Bytes of the last snapshot; 0 before the first one of the process.
    pub(super) size: u64,
    /// The log bytes appended since that snapshot began.
    pub(super) grown: u64,
    /// The number of slots in those bytes, if a starting node needs a request for each.
    pub(super) slots: u64,
    pub(super) since_snapshot: Millis,
    pub(super) since_batch: Millis,
    pub(super) unindexed_batches: u64,
}

pub(super) fn is_large(snapshot_bytes: u64) -> bool {
    snapshot_bytes > LARGE_SIZE_BYTES
}

/// The minimum time between erasures that trigger their own snapshots: a minute per MiB of a large snapshot. Otherwise
/// a topic that is purged every few seconds would cause the whole index to be written just as often.
pub(super) fn erasure_interval(snapshot_bytes: u64) -> Millis {
    Millis(if is_large(snapshot_bytes) { (snapshot_bytes * 60_000 / LARGE_SIZE_BYTES) as i64 } else { 0 })
}

impl Progress {
    /// Whether a snapshot should shorten the next replay.
    pub(super) fn is_due(&self, when: Snapshots) -> bool {
        let is_spaced = !is_large(self.size) || self.grown >= SPACING_FACTOR * self.size;
        let is_long = self.grown >= when.every.max(self.unindexed_batches * SPACING_PER_UNINDEXED);
        let is_late = self.since_snapshot >= when.after && self.grown > self.size;
        let has_many_slots = self.slots >= MAX_REPLAYED_SLOTS.max(self.size / BYTES_PER_SLOT);
        (is_spaced && (is_long || is_late)) || has_many_slots || (is_late && self.since_batch >= IDLE_AFTER)
    }

    /// Whether two snapshots may be written to free segments.
    pub(super) fn may_free(&self, is_urgent: bool) -> bool {
        let has_waited = self.since_snapshot >= FREEING_INTERVAL;
        if is_large(self.size) {
            // Routine snapshots must not keep restarting the wait.
            (has_waited || self.grown >= SPACING_FACTOR * self.size)
                && (is_urgent || self.since_batch >= IDLE_AFTER)
        } else {
            has_waited || self.grown >= 2 * self.unindexed_batches * SPACING_PER_UNINDEXED
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUSY: Progress = Progress {
        size: 600_000_000,
        grown: 11_999_999_999,
        slots: 0,
        since_snapshot: Millis(3_600_000),
        since_batch: Millis(1000),
        unindexed_batches: 0,
    };

    #[test]
    fn a_large_snapshot_waits_for_twenty_times_its_size_unless_idle_or_urgent() {
        let when = Snapshots::every(256 << 20);
        assert!(!BUSY.is_due(when) && !BUSY.may_free(false));
        assert!(Progress { grown: 12_000_000_000, ..BUSY }.is_due(when));
        let idle = Progress { since_batch: IDLE_AFTER, ..BUSY };
        assert!(idle.is_due(when) && idle.may_free(false) && BUSY.may_free(true));
        assert!(!Progress { since_snapshot: Millis(9000), ..idle }.may_free(true));
    }

    #[test]
    fn many_small_slots_make_a_snapshot_due() {
        let when = Snapshots::every(256 << 20);
        for (size, slots) in [(5000, 1000), (400 << 20, 102_400)] {
            let is_due = |slots| Progress { size, slots, grown: 0, ..BUSY }.is_due(when);
            assert_eq!([is_due(slots - 1), is_due(slots)], [false, true]);
        }
    }

    #[test]
    fn erasure_waits_a_minute_per_mebibyte_of_a_large_snapshot() {
        assert_eq!(erasure_interval(1 << 20), Millis(0));
        assert_eq!(erasure_interval(60 << 20), Millis(3_600_000));
    }

    #[test]
    fn a_small_snapshot_follows_the_settings_and_frees_at_once() {
        let small = Progress { size: 5000, grown: 8000, since_snapshot: Millis(0), ..BUSY };
        assert!(small.may_free(false));
        assert!(small.is_due(Snapshots::every(8000)) && !small.is_due(Snapshots::every(8001)));
        assert!(Progress { since_snapshot: Millis(60_000), ..small }.is_due(Snapshots::every(8001)));
    }
}
