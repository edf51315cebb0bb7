//! Divides a flush that is too large for one job by log position. Partitions are interleaved in the log, so jobs that
//! divided the partitions among themselves would each read all of it.

use super::{TailPlan, TailRange, ends_by, position};
use crate::partitions::Partitions;
use crate::partitions::batch_size::size;
use ottla_types::LogPosition;
use ottla_types::record::StoredBatch;

/// A shorter range of the log is cheap enough to read again.
const MIN_HALVED_BYTES: u64 = 256 << 10;

impl TailPlan {
    /// If this plan had no room for all its batches, returns an empty plan for the older half of its range.
    pub(crate) fn older_half(&self, partitions: &Partitions, segment_bytes: u64) -> Option<TailPlan> {
        // Data objects have no position, so a shorter range would not leave them out.
        if !self.is_full || self.is_remainder || partitions.object_bytes() > partitions.tail_bytes() {
            return None;
        }
        let oldest = partitions.oldest_live()?.0;
        let middle = oldest.midpoint(self.below.0);
        // Only whole segments can be adopted.
        let segment_start = middle - middle % segment_bytes;
        let end = LogPosition(if segment_start > oldest { segment_start } else { middle });
        let makes_progress = ends_by(self.oldest_in_log()?, end);
        (makes_progress && self.below.0 >= oldest + MIN_HALVED_BYTES).then(|| TailPlan::new(end, self.most))
    }

    /// Drops the newest batches of a complete plan until at most `max_bytes` of the log remain, or one larger batch.
    /// Returns whether it has dropped any.
    pub(crate) fn keep_oldest(&mut self, max_bytes: u64) -> bool {
        if self.ranges.iter().map(TailRange::log_bytes).sum::<u64>() <= max_bytes {
            return false;
        }
        let end_after = |first| Some(LogPosition(position(first)?.0 + max_bytes.max(size(first).into())));
        self.oldest_in_log().and_then(end_after).is_some_and(|end| self.keep_before(end))
    }

    /// Drops the batches that reach beyond `end`, and returns whether there were any.
    pub(crate) fn keep_before(&mut self, end: LogPosition) -> bool {
        let mut has_dropped = false;
        self.ranges.retain_mut(|range| {
            let kept = range.batches.iter().take_while(|batch| ends_by(batch, end)).count();
            has_dropped |= kept < range.batches.len();
            range.batches.truncate(kept);
            kept > 0
        });
        has_dropped
    }

    fn oldest_in_log(&self) -> Option<&StoredBatch> {
        let firsts = self
            .ranges
            .iter()
            .filter_map(|range| range.batches.iter().find(|batch| position(batch).is_some()));
        firsts.min_by_key(|batch| position(batch))
    }
}
