//! The erasure lane: the jobs of a pass, which move live batches out of the files that hold deleted ones.
//!
//! ```text
//!   earlier jobs end ──▶ tail ──▶ parts that begin before their partition ──▶ sweeps ──▶ disk: holes in runs
//!                                                                                    └─▶ bucket: copies of runs
//! ```

use super::context::{Context, PlannedJob};
use super::copy::{RunCopy, copy_of_neighbours};
use super::flush::FlushLane;
use super::holes::plan_search;
use super::job::{JobId, JobReport, PartPlace, Task};
use super::sweeps::SweepLane;
use super::unindexed::UnindexedLane;
use crate::partitions::{MergeRange, Partition};
use crate::shard::Shard;
use ottla_types::record::RunPart;
use ottla_types::{LogPosition, Millis, Offset, TopicId, TopicPartition, debug_check};
use std::collections::{BTreeMap, BTreeSet};

/// What a pass copies in a bucket for the sake of expired records whose grace period has not ended, in bytes.
const EARLY_COPY_BYTES: u64 = 16 << 20;

/// The part of the tail that must be flushed.
#[derive(Debug, Default)]
pub struct ErasureGoal {
    /// The end of a segment, up to which the log is durable.
    pub tail_below: Option<LogPosition>,
    /// Data objects.
    pub objects: BTreeSet<u64>,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    Log(ErasureGoal),
    Trim(Vec<TopicPartition>),
    Sweeps,
    Runs(BTreeSet<u64>),
    Done,
}

#[derive(Debug, Default)]
pub(super) struct ErasureLane {
    stage: Stage,
    /// Jobs before this one may be copying records that were deleted after they had been planned.
    pub(super) first_job: JobId,
    has_failed: bool,
    copy: Option<RunCopy>,
    /// The topics from which clients have deleted records since the current or last pass began.
    newly_deleted: BTreeSet<TopicId>,
    /// The same for the deletions that the current pass covers.
    deleted: BTreeSet<TopicId>,
    /// The start of each partition when its first part was trimmed. The part may still begin before it.
    trimmed: BTreeMap<TopicPartition, Offset>,
    /// The earliest end of a grace period among the runs that the last pass has left alone.
    pub(super) end_of_grace: Option<Millis>,
    /// When the rate limit allows the next job.
    not_before: Millis,
}

impl ErasureLane {
    /// Notes that a client has deleted a topic or records of it, or that compaction has applied its tombstones.
    pub(super) fn note_deletion(&mut self, shard: &Shard, topic: TopicId) {
        if shard.catalog().settings().erase_delay.is_some() {
            self.newly_deleted.insert(topic);
        }
    }

    pub(super) fn begin(&mut self, goal: ErasureGoal, next_job: JobId) {
        debug_check!(matches!(self.stage, Stage::Idle) && self.copy.is_none());
        self.stage = Stage::Log(goal);
        self.first_job = next_job;
        self.has_failed = false;
        self.deleted.append(&mut self.newly_deleted);
    }

    pub(super) fn take_outcome(&mut self) -> Option<bool> {
        let Stage::Done = self.stage else { return None };
        self.stage = Stage::Idle;
        if self.has_failed {
            self.trimmed.clear();
        } else {
            self.deleted.clear();
        }
        Some(!self.has_failed)
    }

    pub(super) fn remaining_bytes(&self, shard: &Shard) -> u64 {
        let (Stage::Runs(runs), Some(copy)) = (&self.stage, &self.copy) else { return 0 };
        let queued = runs.iter().filter_map(|run| shard.partitions().run(*run));
        copy.remaining_bytes(shard) + queued.map(|live| live.bytes).sum::<u64>()
    }

    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        flush: &mut FlushLane,
        unindexed: &UnindexedLane,
        sweeps: &mut SweepLane,
    ) -> Option<PlannedJob> {
        if matches!(self.stage, Stage::Idle | Stage::Done) || !context.has_reached(self.not_before) {
            return None;
        }
        // Each stage either plans a job, waits, or hands over to the next one.
        self.await_flush(context, flush, unindexed);
        let job = self.plan_trim(context, sweeps).or_else(|| {
            self.await_sweeps(context, sweeps);
            self.plan_runs(context)
        })?;
        let rate = context.shard.catalog().settings().erase_bytes_per_second;
        self.not_before = context.now.after(Millis((job.cost.bytes * 1000 / rate.max(1)) as i64));
        Some(job)
    }

    fn await_flush(&mut self, context: &Context<'_>, flush: &mut FlushLane, unindexed: &UnindexedLane) {
        let Stage::Log(goal) = &self.stage else { return };
        flush.for_erasure = None;
        if let Some(below) = tail_to_flush(context, goal).filter(|_| !self.has_failed) {
            // The job that is running may already cover it.
            flush.for_erasure = (!flush.is_running).then_some(below);
        } else if self.has_failed || unindexed.next_segment(context.shard).is_none() {
            self.stage = Stage::Trim(self.untrimmed(context.shard));
        }
    }

    fn untrimmed(&mut self, shard: &Shard) -> Vec<TopicPartition> {
        let early = shard.partitions().iter().filter(|(_, partition)| part_to_trim(partition).is_some());
        let starts = early.map(|(at, partition)| (at, partition.log_start())).collect();
        let before = std::mem::replace(&mut self.trimmed, starts);
        self.trimmed.iter().filter(|(at, start)| before.get(at) != Some(start)).map(|(at, _)| *at).collect()
    }

    fn plan_trim(&mut self, context: &mut Context<'_>, sweeps: &mut SweepLane) -> Option<PlannedJob> {
        let Stage::Trim(partitions) = &mut self.stage else { return None };
        let mut budget = context.budget();
        let mut ranges = Vec::new();
        let mut examined = 0;
        for at in partitions.iter() {
            match trim_range(context, *at) {
                None => {}
                Some(range) if budget.admit(&range.parts[0]) => ranges.push(range),
                // The disk has no room for this part.
                Some(_) if ranges.is_empty() => self.has_failed = true,
                Some(_) => break,
            }
            examined += 1;
        }
        let runs =
            ranges.iter().map(|range| range.parts[0].run).filter(|run| *run != RunPart::NO_RUN).collect();
        if !context.can_claim(&runs) {
            return None;
        }
        partitions.drain(..examined);
        if !ranges.is_empty() {
            ranges.sort_by_key(|range| range.class);
            return Some(PlannedJob { task: Task::Merge(ranges), cost: budget.cost(), runs });
        }
        sweeps.begin_erasure(context.now);
        context.wake_at(context.now);
        self.stage = Stage::Sweeps;
        None
    }

    fn await_sweeps(&mut self, context: &Context<'_>, sweeps: &SweepLane) {
        let Stage::Sweeps = self.stage else { return };
        let outcome = sweeps.erasure_outcome();
        self.has_failed |= outcome == Some(false);
        // Only the survey shows which runs lost parts before the start.
        if (outcome.is_some() || self.has_failed) && context.runs.unsurveyed.is_empty() {
            self.stage = Stage::Runs(self.runs_to_erase(context));
        }
    }

    /// In a bucket, erasing a part means copying the rest of its run. That is done at once for what a client has
    /// deleted. Expired records get a grace period of a quarter of their age, in which the rest usually expires too.
    fn runs_to_erase(&mut self, context: &Context<'_>) -> BTreeSet<u64> {
        self.end_of_grace = None;
        let mut allowance = EARLY_COPY_BYTES;
        let mut chosen = BTreeSet::new();
        for (run, losses) in &context.runs.losses {
            let Some(state) = context.runs.get(*run) else { continue };
            let is_urgent = losses.has_unknown || !losses.topics.is_disjoint(&self.deleted);
            let grace = Millis(losses.since.since(state.generation.flushed).0 / 4);
            let deadline = losses.since.after(grace);
            let is_overdue = deadline <= context.now;
            let live_bytes = context.shard.partitions().run(*run).map_or(0, |live| live.bytes);
            if !context.limits.storage.has_bucket || is_urgent || (is_overdue && state.copies == 0) {
                chosen.insert(*run);
            } else if live_bytes <= allowance && state.copies == 0 {
                allowance -= live_bytes;
                chosen.insert(*run);
            } else if state.copies == 0 {
                self.end_of_grace = Some(self.end_of_grace.map_or(deadline, |end| end.min(deadline)));
            }
        }
        chosen
    }

    fn plan_runs(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let Stage::Runs(runs) = &mut self.stage else { return None };
        let job = if context.limits.storage.has_bucket {
            if let Some(copy) = self.copy.take_if(|copy| copy.has_ended()) {
                self.has_failed |= !copy.close(context.shard, context.runs).is_empty();
            }
            if self.copy.is_none() {
                self.copy = copy_of_neighbours(context, runs);
            }
            self.copy.as_mut().and_then(|copy| copy.plan(context))
        } else {
            plan_search(context, runs)
        };
        if job.is_none() && runs.is_empty() && self.copy.is_none() {
            self.stage = Stage::Done;
        }
        job
    }

    pub(super) fn finish_job(&mut self, now: Millis, report: Option<&JobReport>) {
        match &mut self.copy {
            Some(copy) => copy.finish_job(now, report),
            None => self.has_failed |= report.is_none_or(|report| !report.damaged.is_empty()),
        }
    }

    /// The pass does not wait for a flush or a migration that fails.
    pub(super) fn note_failed_flush(&mut self) {
        self.has_failed |= matches!(self.stage, Stage::Log(_));
    }
}

/// Up to where the next flush has to go; none if the goal has been reached.
fn tail_to_flush(context: &Context<'_>, goal: &ErasureGoal) -> Option<LogPosition> {
    let partitions = context.shard.partitions();
    if partitions.objects().any(|object| goal.objects.contains(&object)) {
        // Data objects have no position, so the whole tail is taken.
        return Some(context.conditions.durable);
    }
    let below = goal.tail_below?;
    let oldest = partitions.oldest_live().filter(|oldest| *oldest < below)?;
    Some(below.min(context.limits.end_of_flush(oldest)))
}

/// The first part of a partition, if the start of the partition lies inside it.
fn part_to_trim(partition: &Partition) -> Option<&RunPart> {
    partition.parts().first().filter(|part| part.base_offset < partition.log_start())
}

fn trim_range(context: &Context<'_>, at: TopicPartition) -> Option<MergeRange> {
    let partition = context.shard.partitions().stored(at)?;
    let topic = context.shard.catalog().stored_topic(at.topic)?;
    let part = part_to_trim(partition).filter(|part| !context.runs.is_damaged(PartPlace::of(part)))?;
    Some(MergeRange { parts: vec![*part], ..context.merge_range(topic, at, partition) })
}
