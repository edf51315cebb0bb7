//! The lane that looks after adopted segments, one at a time.
//!
//! ```text
//!   a part dies ──delay──▶ sweep ──▶ little is wasted: the dead batches are erased in place
//!                           ▲ │ └──▶ much is wasted: evacuation ──▶ the segment is freed
//!                           │ ▼
//!                   repair of the index
//! ```
//! Erasing in place breaks the checksums of groups, so a segment is swept only once no replay needs it. Nothing in the
//! log says that a sweep has finished, so every segment is swept after a start. If it has lost nothing, that only reads
//! its index.
//!
//! A directory that has got an archive evacuates all of its adopted segments, because a bucket cannot hold them.

use super::budget::JobCost;
use super::context::{Context, PlannedJob};
use super::job::{Evacuation, IndexRepair, JobFailure, JobReport, RepairedPart, Sweep, Task};
use super::limits::{Limits, RETRY_DELAY, ReplayBounds, Storage};
use super::survivors::Survivor;
use super::waste::{HolePolicy, Waste};
use crate::partitions::MergeRange;
use crate::shard::Shard;
use ottla_types::record::RunPart;
use ottla_types::{LogPosition, Millis, TopicPartition};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

/// The time for which a segment collects losses. A busy log often frees the whole segment meanwhile.
const SWEEP_DELAY: Millis = Millis(30_000);
/// No event says that a snapshot or a backup has ended, so a sweep that waits for one is tried this often.
const POLL_INTERVAL: Millis = Millis(1000);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Sweep { may_evacuate: bool },
    Evacuate,
    Repair,
}

#[derive(Clone, Copy, Debug)]
struct Running {
    segment: u64,
    step: Step,
    is_awaited: bool,
}

#[derive(Debug, Default)]
pub(super) struct SweepLane {
    pub(super) bounds: ReplayBounds,
    /// The segments of the parts that have died since the last poll, as the end of each range by its start.
    losses: BTreeMap<u64, u64>,
    /// The segments that may have new dead batches, and are still collecting losses.
    delayed: BTreeSet<u64>,
    /// The same segments, in the order in which they are due.
    deadlines: VecDeque<(Millis, u64)>,
    due: BTreeSet<u64>,
    /// The due segments that an erasure pass is waiting for.
    awaited: BTreeSet<u64>,
    /// The segments whose index has to be rebuilt before anything else.
    damaged: BTreeSet<u64>,
    /// What the last sweep has found in the segments that waste space.
    wasteful: BTreeMap<u64, Waste>,
    /// The segments with a live batch that cannot be copied.
    immovable: BTreeSet<u64>,
    /// The segments with dead batches that the history keeps, each after the position of the earliest release.
    kept: BTreeSet<(LogPosition, u64)>,
    /// The newest segment that is due, but that a replay would still read.
    pub(super) blocked_by_replay: Option<u64>,
    running: Option<Running>,
    not_before: Millis,
    /// A segment that the erasure pass was waiting for could not be swept.
    has_failed: bool,
    evacuates_all: bool,
}

impl SweepLane {
    pub(super) fn new(shard: &Shard, storage: Storage) -> SweepLane {
        let mut lane = SweepLane { evacuates_all: storage.has_bucket, ..SweepLane::default() };
        for segment in shard.partitions().adopted_segments() {
            if lane.evacuates_all {
                lane.due.insert(segment);
            } else {
                lane.note_loss(segment..segment + 1);
            }
        }
        lane
    }

    pub(super) fn note_loss(&mut self, segments: Range<u64>) {
        let end = self.losses.entry(segments.start).or_default();
        *end = segments.end.max(*end);
    }

    /// The parts of a large deletion overlap, so each segment is visited only once.
    fn collect_losses(&mut self, now: Millis) {
        let mut reached = 0;
        for (start, end) in std::mem::take(&mut self.losses) {
            for segment in start.max(reached)..end {
                self.delay(segment, now);
            }
            reached = reached.max(end);
        }
    }

    fn delay(&mut self, segment: u64, now: Millis) {
        if !self.due.contains(&segment) && self.delayed.insert(segment) {
            self.deadlines.push_back((now.after(SWEEP_DELAY), segment));
        }
    }

    fn end_delays(&mut self, mut is_due: impl FnMut(Millis) -> bool) {
        while let Some(&(_, segment)) = self.deadlines.front().filter(|(deadline, _)| is_due(*deadline)) {
            self.deadlines.pop_front();
            self.delayed.remove(&segment);
            self.due.insert(segment);
        }
    }

    /// Makes everything that has died so far due at once.
    pub(super) fn begin_erasure(&mut self, now: Millis) {
        self.collect_losses(now);
        self.end_delays(|_| true);
        self.awaited = self.due.clone();
        self.has_failed = false;
        if let Some(running) = &mut self.running {
            running.is_awaited = true;
        }
    }

    /// Once those sweeps have ended: whether all of them have succeeded.
    pub(super) fn erasure_outcome(&self) -> Option<bool> {
        let has_ended = self.awaited.is_empty() && self.running.is_none_or(|running| !running.is_awaited);
        has_ended.then_some(!self.has_failed)
    }

    pub(super) fn note_damaged_index(&mut self, segment: u64) {
        // Readers go on failing while the repair runs.
        if self.running.is_none_or(|running| (running.segment, running.step) != (segment, Step::Repair)) {
            self.damaged.insert(segment);
        }
    }

    /// The segment that a running job evacuates.
    pub(super) fn evacuated(&self) -> Option<u64> {
        self.running.filter(|running| running.step == Step::Evacuate).map(|running| running.segment)
    }

    /// The size of the segments that are due, without those that wait for the next flush.
    pub(super) fn remaining_bytes(&self, shard: &Shard, limits: &Limits) -> u64 {
        let segment_bytes = limits.storage.segment_bytes;
        let tail = shard.partitions().oldest_live().map_or(u64::MAX, |oldest| oldest.0 / segment_bytes);
        (self.due.range(..tail).count() + usize::from(self.running.is_some())) as u64 * segment_bytes
    }

    /// Other jobs read the `pinned` ranges, and may not know yet that some of their batches have died. `is_erasing`
    /// says that a job of an erasure pass is running.
    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        pinned: &[Range<LogPosition>],
        is_erasing: bool,
    ) -> Option<PlannedJob> {
        self.update_due(context);
        if !context.has_reached(self.not_before) {
            return None;
        }
        let (segment, step) = match self.next_repair(context, pinned) {
            Some(segment) => (segment, Step::Repair),
            None => {
                let segment = self.next_segment(context, pinned)?;
                (segment, self.step_for(context, segment))
            }
        };
        let mut cost = JobCost::default();
        let task = match step {
            Step::Repair => Task::RepairIndex(index_repair(context, segment)),
            Step::Evacuate if is_erasing => return None,
            Step::Evacuate => {
                let unswept_bytes = context.limits.storage.segment_bytes;
                cost.bytes = self.wasteful.remove(&segment).map_or(unswept_bytes, |waste| waste.live_bytes);
                Task::Evacuate(evacuation(context, segment))
            }
            Step::Sweep { may_evacuate } => {
                let parts = context.shard.partitions().parts_in_segment(segment);
                let live = parts.filter_map(|(_, part)| part.adopted()).map(|place| place.start).collect();
                let holes = HolePolicy::of(context.shard, context.limits.storage);
                Task::Sweep(Sweep { segment, live, position: context.conditions.end, holes, may_evacuate })
            }
        };
        self.damaged.remove(&segment);
        self.due.remove(&segment);
        self.running = Some(Running { segment, step, is_awaited: self.awaited.remove(&segment) });
        Some(PlannedJob { task, cost, runs: BTreeSet::new() })
    }

    fn update_due(&mut self, context: &mut Context<'_>) {
        self.collect_losses(context.now);
        self.end_delays(|deadline| context.conditions.is_scarce || context.has_reached(deadline));
        while let Some(&(_, segment)) = self.kept.first().filter(|(at, _)| *at <= self.bounds.history_start) {
            self.kept.pop_first();
            self.due.insert(segment);
        }
        if !self.kept.is_empty() {
            context.wake_at(context.now.after(RETRY_DELAY));
        }
        if context.conditions.is_scarce {
            let movable = self.wasteful.iter().filter(|(_, waste)| can_copy(context, **waste));
            self.due.extend(movable.map(|(segment, _)| *segment));
        }
    }

    /// A segment is swept before it is evacuated, to learn how much it wastes.
    fn step_for(&self, context: &Context<'_>, segment: u64) -> Step {
        match self.wasteful.get(&segment) {
            _ if self.must_evacuate(segment) => Step::Evacuate,
            Some(waste) if waste.is_excessive() || context.conditions.is_scarce => {
                if can_copy(context, *waste) { Step::Evacuate } else { Step::Sweep { may_evacuate: false } }
            }
            _ => Step::Sweep { may_evacuate: !self.immovable.contains(&segment) },
        }
    }

    fn must_evacuate(&self, segment: u64) -> bool {
        self.evacuates_all && !self.immovable.contains(&segment)
    }

    /// An adoption pins its segment until all parts are installed. Before that, a new index would lack some of them.
    fn next_repair(&mut self, context: &mut Context<'_>, pinned: &[Range<LogPosition>]) -> Option<u64> {
        self.damaged.retain(|segment| context.shard.partitions().are_adopted(*segment..segment + 1));
        self.damaged.iter().copied().find(|segment| !is_pinned(context, pinned, *segment))
    }

    fn next_segment(&mut self, context: &mut Context<'_>, pinned: &[Range<LogPosition>]) -> Option<u64> {
        let partitions = context.shard.partitions();
        let mut dead = Vec::new();
        let mut next = None;
        self.blocked_by_replay = None;
        for &segment in &self.due {
            let Range { start, end } = context.limits.segment(segment);
            if is_pinned(context, pinned, segment) {
                continue;
            }
            if !partitions.are_adopted(segment..segment + 1) {
                dead.push(segment);
            } else if partitions.has_batch_entries_in(start, end) {
                // The index lists the batches that were not adopted as dead, so they must be copied first. A pass need
                // not wait for that, because it has already flushed the segments with the records that it erases.
                if self.awaited.remove(&segment) {
                    context.wake_at(context.now);
                }
            } else if segment >= self.bounds.first_segment && !self.must_evacuate(segment) {
                self.blocked_by_replay = Some(segment);
                context.wake_at(context.now.after(POLL_INTERVAL));
            } else {
                next = Some(segment);
                break;
            }
        }
        for segment in dead {
            self.due.remove(&segment);
            self.wasteful.remove(&segment);
            self.immovable.remove(&segment);
            if self.awaited.remove(&segment) {
                context.wake_at(context.now);
            }
        }
        next
    }

    pub(super) fn finish_job(&mut self, now: Millis, outcome: Result<&JobReport, &JobFailure>) {
        let Some(Running { segment, step, is_awaited }) = self.running.take() else { return };
        match (step, outcome) {
            (Step::Sweep { may_evacuate }, Ok(JobReport { swept: Some(swept), .. })) => {
                self.kept.extend(swept.kept_since.map(|position| (position, segment)));
                self.wasteful.remove(&segment);
                if swept.waste.is_noticeable() && !self.immovable.contains(&segment) {
                    self.wasteful.insert(segment, swept.waste);
                }
                if !(may_evacuate && swept.waste.is_excessive()) {
                    return;
                }
            }
            (Step::Sweep { .. }, Ok(_)) => self.not_before = now.after(POLL_INTERVAL),
            (Step::Repair, Ok(JobReport { is_repaired: true, .. })) => {}
            (Step::Repair, Ok(_)) => {
                self.not_before = now.after(POLL_INTERVAL);
                self.damaged.insert(segment);
            }
            (Step::Evacuate, Ok(JobReport { installed: 1.., .. })) => {}
            // Its parts have changed meanwhile.
            (Step::Evacuate, Ok(_)) if self.evacuates_all => self.not_before = now.after(POLL_INTERVAL),
            (Step::Evacuate, Ok(_) | Err(JobFailure { damaged_at: Some(_) })) => {
                _ = self.immovable.insert(segment)
            }
            (_, Err(_)) => {
                self.has_failed |= is_awaited;
                return self.delay(segment, now);
            }
        }
        // The segment needs another step, or another look to see that it is dead.
        self.due.insert(segment);
        self.awaited.extend(is_awaited.then_some(segment));
    }
}

/// No event says that a pin has ended, so the lane is asked again soon.
fn is_pinned(context: &mut Context<'_>, pinned: &[Range<LogPosition>], segment: u64) -> bool {
    let Range { start, end } = context.limits.segment(segment);
    let is_pinned = pinned.iter().any(|range| range.start < end && start < range.end);
    if is_pinned {
        context.wake_at(context.now.after(POLL_INTERVAL));
    }
    is_pinned
}

fn can_copy(context: &Context<'_>, waste: Waste) -> bool {
    context.may_reclaim() && waste.live_bytes <= context.room_with_reserve()
}

fn evacuation(context: &Context<'_>, segment: u64) -> Evacuation {
    let partitions = context.shard.partitions();
    let range = |(at, part): (TopicPartition, &RunPart)| {
        let topic = context.shard.catalog().stored_topic(at.topic)?;
        Some(MergeRange { parts: vec![*part], ..context.merge_range(topic, at, partitions.stored(at)?) })
    };
    let mut ranges: Vec<_> = partitions.parts_in_segment(segment).filter_map(range).collect();
    ranges.sort_by_key(|range| (range.class, range.partition, range.parts[0].base_offset));
    Evacuation { segment, survivors: ranges.into_iter().map(Survivor).collect() }
}

fn index_repair(context: &Context<'_>, segment: u64) -> IndexRepair {
    let partitions = context.shard.partitions();
    let repaired = |(partition, part): (TopicPartition, &RunPart)| {
        let aborted = partitions.stored(partition)?.aborted_between(part.base_offset, part.last_offset);
        Some(RepairedPart { partition, part: *part, aborted })
    };
    let parts = partitions.parts_in_segment(segment).filter_map(repaired).collect();
    IndexRepair { segment, parts, position: context.conditions.end }
}
