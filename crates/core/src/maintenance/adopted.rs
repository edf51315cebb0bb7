//! The lane that copies adopted batches into runs after all: those in sparse segments, those of topics that have become
//! compacted, and those that share a segment with records that must be erased.

use super::context::{Context, PlannedJob};
use super::job::JobFailure;
use super::limits::{Limits, RETRY_DELAY};
use crate::partitions::{TailRange, size};
use ottla_types::debug_check;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct AdoptedLane {
    /// Nothing was to be copied at the last look, and no record has deleted or configured anything since.
    pub(super) is_settled: bool,
    /// A job reads adopted batches, for this lane or for erasure. There is one at a time, so no two overlap.
    pub(super) is_busy: bool,
    /// Segments whose adopted batches cannot be copied.
    damaged_segments: BTreeSet<u64>,
    was_scarce: bool,
}

impl AdoptedLane {
    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let is_scarce = context.conditions.is_scarce;
        self.is_settled &= std::mem::replace(&mut self.was_scarce, is_scarce) == is_scarce;
        if self.is_settled || self.is_busy || !context.may_reclaim() {
            return None;
        }
        let shard = context.shard;
        let ranges = shard.partitions().plan_adopted(shard.catalog(), is_scarce, &self.damaged_segments);
        self.is_settled = ranges.is_empty();
        self.job(context, ranges)
    }

    /// The next batches that keep a segment up to `last` alive.
    pub(super) fn ranges_through(&self, context: &Context<'_>, last: u64) -> Vec<TailRange> {
        context.shard.partitions().plan_adopted_through(context.shard.catalog(), last, &self.damaged_segments)
    }

    /// The job for as many of these batches as fit into a run and on the disk.
    pub(super) fn job(
        &mut self,
        context: &mut Context<'_>,
        mut ranges: Vec<TailRange>,
    ) -> Option<PlannedJob> {
        debug_check!(!self.is_busy);
        let first = u64::from(size(ranges.first()?.batches.first()?));
        let limit = context.limits.job_bytes.max(first).min(context.room_with_reserve());
        let mut bytes = 0;
        ranges.retain_mut(|range| {
            range.batches.retain(|batch| {
                bytes += u64::from(size(batch));
                bytes <= limit
            });
            !range.batches.is_empty()
        });
        self.is_busy = !ranges.is_empty();
        if ranges.is_empty() {
            context.wake_at(context.now.after(RETRY_DELAY));
        }
        context.tail_job(ranges)
    }

    pub(super) fn finish_job(&mut self, limits: &Limits, failure: Option<JobFailure>) {
        self.is_busy = false;
        self.is_settled = false;
        if let Some(position) = failure.and_then(|failure| failure.damaged_at) {
            self.damaged_segments.insert(position.0 / limits.storage.segment_bytes);
        }
    }
}
