//! The lane that migrates unindexed batches, segment by segment. They become adopted parts where possible, and are
//! copied into runs otherwise.

use super::adoption::Candidate;
use super::context::{Context, PlannedJob};
use super::job::JobFailure;
use super::limits::{Limits, RETRY_DELAY};
use crate::partitions::{TailRange, size};
use crate::shard::Shard;
use ottla_types::LogPosition;
use ottla_types::record::StoredBatch;
use std::collections::BTreeSet;
use std::ops::Range;

/// A gap between two batches that is no larger than this cannot hold another batch and the two record headers.
const MAX_EMPTY_GAP: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct UnindexedLane {
    /// The last segment that was offered for adoption.
    tried: Option<u64>,
    /// Segments whose batches cannot be copied.
    damaged: BTreeSet<u64>,
}

impl UnindexedLane {
    /// The segment that is being migrated, or will be next.
    pub(super) fn next_segment(&self, shard: &Shard) -> Option<u64> {
        shard.partitions().unindexed_segments().find(|segment| !self.damaged.contains(segment))
    }

    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let partitions = context.shard.partitions();
        if partitions.unindexed().batches == 0 {
            return None;
        }
        let segment = self.next_segment(context.shard);
        let ranges = partitions.plan_unindexed(context.shard.catalog(), segment);
        if let Some(segment) = segment
            && self.tried.replace(segment) != Some(segment)
            && !partitions.are_adopted(segment..segment + 1)
        {
            let dead = gaps(&ranges, context.limits.segment(segment));
            if let Some(adoption) =
                (Candidate { segment, ranges: &ranges, dead, min_bytes: 0 }).adopt(context)
            {
                return Some(adoption.into_job());
            }
        }
        context.may_reclaim().then(|| copy(context, ranges))?
    }

    pub(super) fn note_failure(&mut self, limits: &Limits, failure: JobFailure) {
        self.damaged.extend(failure.damaged_at.map(|position| position.0 / limits.storage.segment_bytes));
    }
}

/// Nothing records which other batches the segment holds, so every gap that is large enough counts as one.
fn gaps(ranges: &[TailRange], segment: Range<LogPosition>) -> Vec<Range<u64>> {
    let batches = ranges.iter().flat_map(|range| &range.batches).filter_map(StoredBatch::log_range);
    let mut live: Vec<_> = batches.filter(|range| segment.contains(&LogPosition(range.start))).collect();
    live.extend([segment.start.0..segment.start.0, segment.end.0..segment.end.0]);
    live.sort_unstable_by_key(|range| (range.start, range.end));
    live.windows(2)
        .map(|pair| pair[0].end..pair[1].start)
        .filter(|gap| gap.end > gap.start + MAX_EMPTY_GAP)
        .collect()
}

/// The job for as many of these batches as fit into a run and on the disk.
fn copy(context: &mut Context<'_>, mut ranges: Vec<TailRange>) -> Option<PlannedJob> {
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
    if ranges.is_empty() {
        context.wake_at(context.now.after(RETRY_DELAY));
    }
    context.tail_job(ranges)
}
