//! What a lane works with while it plans its next job.

use super::budget::{Budget, JobCost};
use super::classes::Classes;
use super::job::Task;
use super::limits::{Conditions, Limits};
use super::run_table::RunTable;
use crate::catalog::Topic;
use crate::partitions::{MergeRange, PartLimits, Partition, TailRange};
use crate::shard::Shard;
use ottla_types::{Millis, Offset, TopicPartition, debug_check};
use std::collections::BTreeSet;

/// A job that a lane has decided on.
#[derive(Debug)]
pub(super) struct PlannedJob {
    pub(super) task: Task,
    pub(super) cost: JobCost,
    /// The runs that it claims. [`Context::can_claim`] has accepted them.
    pub(super) runs: BTreeSet<u64>,
}

pub(super) struct Context<'a> {
    pub(super) now: Millis,
    pub(super) shard: &'a Shard,
    pub(super) conditions: Conditions,
    pub(super) limits: &'a Limits,
    pub(super) classes: &'a Classes,
    pub(super) runs: &'a mut RunTable,
    /// The disk space that the next job may take.
    pub(super) room_bytes: u64,
    /// Where the compaction pass under way continues. No new part may span this offset.
    pub(super) fence: Option<(TopicPartition, Offset)>,
    /// The segment that is being evacuated. Its parts must not grow meanwhile, or the job's result would not fit.
    pub(super) evacuated: Option<u64>,
    /// The runs that lanes further ahead in the queue are waiting for.
    pub(super) awaited: BTreeSet<u64>,
    /// The earliest time at which a lane wants to be asked again, even if no job ends.
    pub(super) next_poll: Millis,
}

impl Context<'_> {
    pub(super) fn wake_at(&mut self, time: Millis) {
        self.next_poll = self.next_poll.min(time);
    }

    /// Whether `time` has come. If not, the lane is asked again then.
    pub(super) fn has_reached(&mut self, time: Millis) -> bool {
        if self.now < time {
            self.wake_at(time);
        }
        time <= self.now
    }

    /// Whether a job may read these runs. If not, the lanes behind this one may not either, so it cannot starve.
    pub(super) fn can_claim(&mut self, runs: &BTreeSet<u64>) -> bool {
        let is_blocked = runs.iter().any(|run| self.runs.is_busy(*run) || self.awaited.contains(run));
        if is_blocked {
            self.awaited.extend(runs);
        }
        !is_blocked
    }

    /// The disk space that a job may take if it empties segments.
    pub(super) fn room_with_reserve(&self) -> u64 {
        self.room_bytes.max(self.conditions.reserve_bytes)
    }

    pub(super) fn budget(&self) -> Budget {
        Budget::new(self.limits.job_bytes, self.room_bytes, self.limits.read_bytes)
    }

    /// A history keeps the original of a copy, so copying would only fill a scarce disk further.
    pub(super) fn may_reclaim(&self) -> bool {
        !(self.conditions.is_scarce && self.conditions.keeps_history)
    }

    pub(super) fn capped(&self, cut: PartLimits) -> PartLimits {
        PartLimits { bytes: cut.bytes.min(self.limits.part_bytes), ..cut }
    }

    /// A range without parts yet.
    pub(super) fn merge_range(&self, topic: &Topic, at: TopicPartition, partition: &Partition) -> MergeRange {
        MergeRange {
            class: self.classes.exact(topic),
            partition: at,
            cut: self.capped(PartLimits::of(&topic.settings)),
            start: partition.log_start(),
            parts: Vec::new(),
        }
    }

    /// The job that copies these batches into runs; none if there are none.
    pub(super) fn tail_job(&self, mut ranges: Vec<TailRange>) -> Option<PlannedJob> {
        for range in &mut ranges {
            debug_check!(!range.batches.is_empty());
            range.cut = self.capped(range.cut);
            if let Some(topic) = self.shard.catalog().stored_topic(range.partition.topic) {
                range.class = self.classes.coarse(topic);
            }
        }
        ranges.sort_by_key(|range| (range.class, range.partition));
        let cost = JobCost { bytes: ranges.iter().map(TailRange::bytes).sum(), ..JobCost::default() };
        (!ranges.is_empty()).then(|| PlannedJob { task: Task::Tail(ranges), cost, runs: BTreeSet::new() })
    }
}
