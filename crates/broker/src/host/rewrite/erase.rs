//! The jobs of a pass that erases deleted records. They move live batches out of the files that hold deleted ones.
//!
//! ```text
//!   tail ──▶ adopted batches ──▶ parts that begin before their partition ──▶ find dead parts ──▶ disk: holes
//!                                                                                            └─▶ bucket: new runs
//! ```

use super::job::DeadParts;
use super::task::Task;
use super::{RewriteConditions, Rewriter};
use ottla_core::Shard;
use ottla_core::partitions::{Hole, MergeRange, Partition};
use ottla_store::Log;
use ottla_types::{LogPosition, Millis, Offset, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A job trims parts of about this many bytes, so that the tail need not wait long.
const TRIM_BYTES: u64 = 256 << 20;
const NO_LOG: Range<LogPosition> = LogPosition(0)..LogPosition(0);

/// The storage outside of runs that must lose its live batches.
#[derive(Debug)]
pub(in crate::host) struct ErasureGoal {
    /// The end of a segment, up to which the log is durable.
    pub(in crate::host) tail_below: Option<LogPosition>,
    pub(in crate::host) objects: BTreeSet<u64>,
    /// The segments with adopted batches up to this one.
    pub(in crate::host) last_adopted: Option<u64>,
}

#[derive(Debug, Default)]
enum Step {
    #[default]
    None,
    Segments(ErasureGoal),
    Trim(Vec<TopicPartition>),
    /// Runs in a bucket that have dead parts.
    Runs(Vec<u64>),
    Done,
}

/// The progress of the current pass, and what earlier ones have done.
#[derive(Debug, Default)]
pub(super) struct ErasureJobs {
    step: Step,
    /// A job has failed during this pass.
    pub(super) has_failed: bool,
    /// No batch before this position is adopted.
    pub(super) adopts_from: LogPosition,
    /// The start of each partition when its first part was trimmed. The part may still begin before it.
    trimmed: BTreeMap<TopicPartition, Offset>,
    /// How many live parts each run had when all its other parts were erased.
    erased: BTreeMap<u64, u64>,
}

impl Rewriter {
    pub(in crate::host) fn adopt_nothing_before(&mut self, position: LogPosition) {
        self.erasure.adopts_from = self.erasure.adopts_from.max(position);
    }

    pub(in crate::host) fn begin_erasure(&mut self, goal: ErasureGoal) {
        (self.erasure.step, self.erasure.has_failed) = (Step::Segments(goal), false);
    }

    /// When the jobs of the pass have ended: whether all have succeeded.
    pub(in crate::host) fn take_erasure_outcome(&mut self) -> Option<bool> {
        let Step::Done = self.erasure.step else { return None };
        self.erasure.step = Step::None;
        if self.erasure.has_failed {
            self.erasure.trimmed.clear();
        }
        Some(!self.erasure.has_failed)
    }

    /// Begins the next job of the pass, or goes to its next step. Call this between jobs.
    pub(super) fn continue_erasure(
        &mut self,
        now: Millis,
        shard: &Shard,
        log: &Log,
        conditions: RewriteConditions,
    ) {
        self.erasure.step = match std::mem::take(&mut self.erasure.step) {
            Step::Segments(goal) if self.erasure.has_failed || has_emptied(shard, &goal) => {
                Step::Trim(self.untrimmed(shard))
            }
            Step::Segments(mut goal) => {
                match self.tail_to_erase(shard, log, &goal, conditions.durable) {
                    Some(below) => self.plan_tail(below),
                    None => self.empty_adopted(now, shard, &mut goal),
                }
                self.request_turn();
                Step::Segments(goal)
            }
            Step::Trim(partitions) if partitions.is_empty() => {
                self.find_dead_parts(now, shard);
                Step::Runs(Vec::new())
            }
            Step::Trim(mut partitions) => {
                self.trim(now, shard, &mut partitions);
                Step::Trim(partitions)
            }
            Step::Runs(mut runs) => match runs.pop() {
                Some(run) => {
                    self.merge(now, shard.partitions().plan_run(shard.catalog(), run));
                    Step::Runs(runs)
                }
                None => Step::Done,
            },
            step @ (Step::None | Step::Done) => step,
        };
    }

    /// Up to where the next job rewrites the tail.
    fn tail_to_erase(
        &self,
        shard: &Shard,
        log: &Log,
        goal: &ErasureGoal,
        durable: LogPosition,
    ) -> Option<LogPosition> {
        if has_objects(shard, goal) {
            // Data objects have no position, so the whole tail is taken.
            return Some(durable);
        }
        let size = log.segment_size();
        let start = log.segment_of(oldest_to_erase(shard, goal)?) * size;
        goal.tail_below.min(Some(self.end_of_job(start, size)))
    }

    fn empty_adopted(&mut self, now: Millis, shard: &Shard, goal: &mut ErasureGoal) {
        let plan =
            |last| shard.partitions().plan_adopted_through(shard.catalog(), last, &self.damaged_segments);
        match goal.last_adopted.map(plan).filter(|ranges| !ranges.is_empty()) {
            Some(ranges) => self.start_cleanup(now, ranges),
            None => goal.last_adopted = None,
        }
    }

    fn untrimmed(&mut self, shard: &Shard) -> Vec<TopicPartition> {
        let begins_early = |partition: &Partition| {
            partition.parts().first().is_some_and(|part| part.base_offset < partition.log_start())
        };
        let early = shard.partitions().iter().filter(|(_, partition)| begins_early(partition));
        let starts = early.map(|(at, partition)| (at, partition.log_start())).collect();
        let before = std::mem::replace(&mut self.erasure.trimmed, starts);
        self.erasure
            .trimmed
            .iter()
            .filter(|(at, start)| before.get(at) != Some(start))
            .map(|(at, _)| *at)
            .collect()
    }

    fn trim(&mut self, now: Millis, shard: &Shard, partitions: &mut Vec<TopicPartition>) {
        let (mut ranges, mut bytes) = (Vec::new(), 0);
        while let Some(partition) = partitions.pop_if(|_| bytes < TRIM_BYTES) {
            if let Some(range) = shard.partitions().plan_trim(shard.catalog(), partition) {
                bytes += range.install().bytes;
                ranges.push(range);
            }
        }
        ranges.sort_by_key(|range| (range.class, range.partition));
        self.merge(now, ranges);
    }

    fn merge(&mut self, now: Millis, ranges: Vec<MergeRange>) {
        if !ranges.is_empty() {
            self.start(now, NO_LOG, Task::Merge(ranges));
        }
    }

    /// Starts the job that reads the tables of the runs that are new or have lost parts.
    fn find_dead_parts(&mut self, now: Millis, shard: &Shard) {
        let (partitions, erased) = (shard.partitions(), &mut self.erasure.erased);
        erased.retain(|run, parts| partitions.run(*run).is_some_and(|used| used.parts == *parts));
        let changed = partitions.runs().filter(|(run, _)| !erased.contains_key(run));
        let mut live: BTreeMap<u64, BTreeSet<u64>> = changed.map(|(run, _)| (run, BTreeSet::new())).collect();
        if live.is_empty() {
            return;
        }
        for part in partitions.iter().flat_map(|(_, partition)| partition.parts()) {
            live.entry(part.run).and_modify(|places| places.extend([part.data]));
        }
        self.start(now, NO_LOG, Task::FindDeadParts(live));
    }

    /// Takes the result of [`Task::FindDeadParts`].
    pub(super) fn erase_dead_parts(&mut self, found: Vec<DeadParts>) {
        for DeadParts { run, live_parts, ranges } in found {
            if let Step::Runs(runs) = &mut self.erasure.step
                && self.reader.has_bucket()
                && !ranges.is_empty()
            {
                runs.push(run);
                continue;
            }
            self.erasure.erased.insert(run, live_parts);
            for range in ranges {
                if self.punched.insert(Hole { run, from: range.start, bytes: range.end - range.start }) {
                    self.runs.punch(run, range);
                }
            }
        }
    }
}

fn has_emptied(shard: &Shard, goal: &ErasureGoal) -> bool {
    goal.last_adopted.is_none() && !has_objects(shard, goal) && oldest_to_erase(shard, goal).is_none()
}

fn has_objects(shard: &Shard, goal: &ErasureGoal) -> bool {
    shard.partitions().objects().any(|object| goal.objects.contains(&object))
}

fn oldest_to_erase(shard: &Shard, goal: &ErasureGoal) -> Option<LogPosition> {
    shard.partitions().oldest_live().filter(|oldest| Some(*oldest) < goal.tail_below)
}
