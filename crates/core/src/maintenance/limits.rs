//! What the planner knows about the storage, and the limits that follow from the settings.

use super::tail_bound::TailBound;
use crate::config::Settings;
use ottla_types::{LogPosition, Millis};
use std::ops::Range;

/// How long a lane pauses after a job has failed, or when the disk has no room for its next job.
pub(super) const RETRY_DELAY: Millis = Millis(5000);
/// The tail may hold at least this many segments: one being filled, one being flushed, and one between them.
const MIN_TAIL_SEGMENTS: u64 = 3;
/// A job takes whole parts, so this is the most free space that it needs to make progress.
const MAX_PART_BYTES: u64 = 64 << 20;

/// The properties of the storage that do not change while a broker runs.
#[derive(Clone, Copy, Debug)]
pub struct Storage {
    /// The size of a log segment.
    pub segment_bytes: u64,
    /// Runs are objects in a bucket. They take no disk space, and cannot have holes.
    pub has_bucket: bool,
    /// An archive that was added later has no segment before this position, so their batches must go to runs.
    pub archive_start: LogPosition,
    /// Punching a hole into a segment gives its space back.
    pub holes_free_space: bool,
}

/// The state of the log and the disk when the planner is polled.
#[derive(Clone, Copy, Debug)]
pub struct Conditions {
    /// The end of the log.
    pub end: LogPosition,
    /// Everything before this position is durable.
    pub durable: LogPosition,
    /// The number of slots that were written since the start; none unless each of them costs a reader a request.
    pub written_slots: Option<u64>,
    /// A Produce is waiting for room in the tail.
    pub has_waiting_producers: bool,
    /// The free space for runs; `u64::MAX` if it has no limit.
    pub free_bytes: u64,
    /// Further space that a job may borrow to empty a segment, which then frees at least as much.
    pub reserve_bytes: u64,
    /// Space for runs is so scarce that only jobs that free some may take some.
    pub is_scarce: bool,
    /// The history keeps the input of every job, so no copy frees space.
    pub keeps_history: bool,
}

/// How much of the log may still be replayed.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReplayBounds {
    /// A start reads no groups of earlier segments.
    pub first_segment: u64,
    /// No earlier state can be restored. Without a history, this is the largest position.
    pub history_start: LogPosition,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) storage: Storage,
    pub(super) tail: TailBound,
    /// The most bytes of batches in a job, and therefore in a run.
    pub(super) job_bytes: u64,
    pub(super) part_bytes: u64,
    /// The bytes of log that one flush covers, before rounding up to whole segments.
    pub(super) flush_bytes: u64,
    /// How many jobs run at once, in addition to the flush.
    pub(super) concurrent_jobs: usize,
    /// The memory that each of those reads into.
    pub(super) read_bytes: u64,
    pub(super) unmerged_runs: usize,
}

impl Limits {
    pub(super) fn new(settings: &Settings, storage: Storage) -> Limits {
        let concurrent_jobs = settings.threads().rewrite.max(2);
        Limits {
            storage,
            tail: TailBound {
                bytes: settings.tail_max_bytes.max(storage.segment_bytes.saturating_mul(MIN_TAIL_SEGMENTS)),
                batches: settings.tail_max_batches as u64,
            },
            job_bytes: settings.run_max_bytes,
            // A small disk has small segments.
            part_bytes: MAX_PART_BYTES
                .min(settings.run_max_bytes / 4)
                .min(2 * storage.segment_bytes.max(1 << 20)),
            flush_bytes: settings.rewrite_buffer.saturating_mul(2),
            concurrent_jobs,
            read_bytes: settings.rewrite_buffer / concurrent_jobs as u64,
            unmerged_runs: settings.runs_max,
        }
    }

    /// The end of the whole segments that one flush takes, starting with the one that holds `oldest`.
    pub(super) fn end_of_flush(&self, oldest: LogPosition) -> LogPosition {
        let enough = self.segment_start(oldest).0.saturating_add(self.flush_bytes);
        LogPosition(enough.next_multiple_of(self.storage.segment_bytes))
    }

    /// The positions in a segment.
    pub(super) fn segment(&self, number: u64) -> Range<LogPosition> {
        let size = self.storage.segment_bytes;
        LogPosition(number * size)..LogPosition((number + 1) * size)
    }

    pub(super) fn segment_start(&self, position: LogPosition) -> LogPosition {
        LogPosition(position.0 - position.0 % self.storage.segment_bytes)
    }
}
