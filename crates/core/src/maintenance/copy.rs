//! Copies the live parts of some runs into new runs, one slice per job. Merging, reclaiming and erasure all do this.
//!
//! Runs are sorted by partition, so a slice of the partitions is one contiguous range in each input. Jobs and files
//! therefore stay small however large the inputs are.

use super::budget::{Budget, JobCost};
use super::context::{Context, PlannedJob};
use super::job::{JobReport, PartPlace, Task};
use super::limits::RETRY_DELAY;
use super::run_table::RunTable;
use super::windows::Generation;
use crate::partitions::{MergeRange, PartKey, Partition};
use crate::shard::Shard;
use ottla_types::record::RunPart;
use ottla_types::{Millis, debug_check};
use std::collections::BTreeSet;

/// A copy is given up after this many failures in a row, so that it does not hold up the copies behind it.
const MAX_FAILURES: u32 = 5;
/// Adopted parts count as small up to this fraction of a segment.
const ABSORBED_PER_SEGMENT: u64 = 32;

/// The parts that one job copies.
#[derive(Debug)]
pub(super) struct Slice {
    pub(super) ranges: Vec<MergeRange>,
    pub(super) cost: JobCost,
    /// The first part of the next slice; none after the last one.
    pub(super) next: Option<PartKey>,
}

impl Slice {
    /// The live parts of `runs` from `from` on that fit into the budget.
    pub(super) fn of(
        context: &Context<'_>,
        runs: &BTreeSet<u64>,
        from: PartKey,
        mut budget: Budget,
    ) -> Slice {
        let mut ranges: Vec<MergeRange> = Vec::new();
        for (at, partition, index) in context.shard.partitions().parts_of_runs(runs, from) {
            let part = &partition.parts()[index];
            if context.runs.is_damaged(PartPlace::of(part)) {
                continue;
            }
            if let Some(range) = ranges.last_mut().filter(|range| range.partition == at) {
                absorb_adopted(context, range, partition, index, &mut budget);
            }
            if !budget.admit(part) {
                return Slice { ranges, cost: budget.cost(), next: Some(PartKey::of(at, part)) };
            }
            match ranges.last_mut() {
                Some(range) if range.partition == at && continues(context, range, partition, index) => {
                    range.parts.push(*part);
                }
                _ => {
                    let Some(topic) = context.shard.catalog().stored_topic(at.topic) else { continue };
                    ranges
                        .push(MergeRange { parts: vec![*part], ..context.merge_range(topic, at, partition) });
                }
            }
        }
        Slice { ranges, cost: budget.cost(), next: None }
    }
}

/// Adds the adopted parts between the range and the part at `index`, if they are small. Otherwise a partition that is
/// adopted only now and then would keep all its small parts.
fn absorb_adopted(
    context: &Context<'_>,
    range: &mut MergeRange,
    partition: &Partition,
    index: usize,
    budget: &mut Budget,
) {
    let mut bytes = 0;
    let is_small = |part: &&RunPart| {
        bytes += part.bytes;
        part.adopted().is_some()
            && bytes <= context.limits.storage.segment_bytes / ABSORBED_PER_SEGMENT
            && !context.runs.is_damaged(PartPlace::of(part))
    };
    let count = partition.parts()[..index].iter().rev().take_while(is_small).count();
    for between in index - count..index {
        let part = &partition.parts()[between];
        if !continues(context, range, partition, between) || !budget.admit(part) {
            return;
        }
        range.parts.push(*part);
    }
}

/// Whether the part at `index` directly follows the range, so that they can be replaced together.
fn continues(context: &Context<'_>, range: &MergeRange, partition: &Partition, index: usize) -> bool {
    let [.., previous, part] = &partition.parts()[..=index] else { return false };
    let is_fenced = context.fence.is_some_and(|(at, offset)| {
        at == range.partition && previous.last_offset < offset && offset <= part.base_offset
    });
    range.parts.last() == Some(previous) && !is_fenced && !has_batch_between(partition, previous, part)
}

fn has_batch_between(partition: &Partition, previous: &RunPart, part: &RunPart) -> bool {
    let gap = previous.last_offset.plus(1);
    gap < part.base_offset
        && partition.tail_from(gap).next().is_some_and(|batch| batch.base_offset < part.base_offset)
}

#[derive(Debug)]
pub(super) struct RunCopy {
    pub(super) inputs: BTreeSet<u64>,
    /// The generation of the new runs.
    pub(super) target: Generation,
    outputs: Vec<u64>,
    /// Where the next slice begins; none when the copy has ended.
    cursor: Option<PartKey>,
    /// The cursor after the job that is running.
    next_cursor: Option<PartKey>,
    failures: u32,
    not_before: Millis,
}

impl RunCopy {
    pub(super) fn new(runs: &mut RunTable, inputs: BTreeSet<u64>, target: Generation) -> RunCopy {
        for run in &inputs {
            if let Some(state) = runs.get_mut(*run) {
                state.copies += 1;
            }
        }
        RunCopy {
            inputs,
            target,
            outputs: Vec::new(),
            cursor: Some(PartKey::FIRST),
            next_cursor: None,
            failures: 0,
            not_before: Millis(0),
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.cursor.is_none()
    }

    pub(super) fn remaining_bytes(&self, shard: &Shard) -> u64 {
        self.inputs.iter().filter_map(|run| shard.partitions().run(*run)).map(|live| live.bytes).sum()
    }

    /// The job for the next slice; none if it has to wait, or if the copy has ended.
    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let from = self.cursor?;
        self.inputs.retain(|run| context.shard.partitions().run(*run).is_some());
        if !context.has_reached(self.not_before) || !context.can_claim(&self.inputs) {
            return None;
        }
        let Slice { mut ranges, cost, next } = Slice::of(context, &self.inputs, from, context.budget());
        if ranges.is_empty() {
            // Either nothing is left, or the disk has no room for the next part.
            self.cursor = next;
            self.fail(context.now);
            context.wake_at(context.now);
            return None;
        }
        self.next_cursor = next;
        ranges.sort_by_key(|range| range.class);
        Some(PlannedJob { task: Task::Merge(ranges), cost, runs: self.inputs.clone() })
    }

    /// Takes the report of the last job, or none if it has failed.
    pub(super) fn finish_job(&mut self, now: Millis, report: Option<&JobReport>) {
        let Some(report) = report else { return self.fail(now) };
        debug_check!(
            self.next_cursor.is_none() || self.next_cursor > self.cursor,
            "a slice made no progress"
        );
        self.outputs.extend(report.runs.keys());
        self.failures = 0;
        // The intact neighbours of a damaged part were left out with it, so the slice is planned once more.
        if report.damaged.is_empty() {
            self.cursor = self.next_cursor;
        }
    }

    fn fail(&mut self, now: Millis) {
        self.failures += 1;
        self.not_before = now.after(RETRY_DELAY);
        if self.failures >= MAX_FAILURES {
            self.cursor = None;
        }
    }

    /// Queues the new runs for their next merge. Returns the inputs that still have live parts.
    pub(super) fn close(mut self, shard: &Shard, runs: &mut RunTable) -> BTreeSet<u64> {
        for run in self.outputs {
            runs.enqueue(shard, run, self.target);
        }
        self.inputs.retain(|run| shard.partitions().run(*run).is_some());
        for run in &self.inputs {
            if let Some(state) = runs.get_mut(*run) {
                state.copies -= 1;
            }
        }
        self.inputs
    }
}

/// Takes the first of the `candidates`, and those behind it that may share a run with it, and prepares their copy.
pub(super) fn copy_of_neighbours(
    context: &mut Context<'_>,
    candidates: &mut BTreeSet<u64>,
) -> Option<RunCopy> {
    const MAX_INPUTS: usize = 32;
    let (first, state) =
        std::iter::from_fn(|| candidates.pop_first()).find_map(|run| Some((run, context.runs.get(run)?)))?;
    let span = state.class.map_or(0, |class| class.shortest_retention().0 / 16);
    let is_neighbour = |run: &u64| {
        context.runs.get(*run).is_some_and(|other| {
            other.class == state.class
                && other.generation.level == state.generation.level
                && other.generation.flushed.since(state.generation.flushed).0.abs() <= span
        })
    };
    // With little space, each input is released before the next one is copied.
    let others = if context.conditions.is_scarce { 0 } else { MAX_INPUTS - 1 };
    let mut inputs: BTreeSet<u64> = candidates.iter().copied().take(others).filter(is_neighbour).collect();
    for run in &inputs {
        candidates.remove(run);
    }
    inputs.insert(first);
    let target = state.generation;
    Some(RunCopy::new(context.runs, inputs, target))
}
