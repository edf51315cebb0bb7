//! The lane that sweeps adopted segments: it punches holes where they have dead batches, which both frees their space
//! and erases them.
//!
//! A hole breaks the checksum of its group, so a segment is swept only once no replay needs it. Nothing in the log says
//! that a sweep has finished, so every segment is swept after a start. If it has lost nothing, that only reads its
//! index.

use super::budget::JobCost;
use super::context::{Context, PlannedJob};
use super::evacuation::EvacuationLane;
use super::job::{JobFailure, JobReport, Sweep, Task};
use super::limits::{RETRY_DELAY, ReplayBounds};
use ottla_types::{LogPosition, Millis};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

/// The time for which a segment collects losses. A busy log often frees the whole segment meanwhile.
const SWEEP_DELAY: Millis = Millis(30_000);
/// No event says that a snapshot or a backup has ended, so a sweep that waits for one is tried this often.
const POLL_INTERVAL: Millis = Millis(1000);

#[derive(Clone, Copy, Debug)]
struct Running {
    segment: u64,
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
    /// The segments with a damaged index. Each erasure pass tries them again, so that none reports success.
    damaged: BTreeSet<u64>,
    /// The segments with dead batches that the history keeps, each after the position of the earliest release.
    kept: BTreeSet<(LogPosition, u64)>,
    /// The newest segment that is due, but that a replay would still read.
    pub(super) blocked_by_replay: Option<u64>,
    running: Option<Running>,
    not_before: Millis,
    /// A segment that the erasure pass was waiting for could not be swept.
    has_failed: bool,
}

impl SweepLane {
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
        self.due.append(&mut self.damaged);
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

    /// Other jobs read the `pinned` ranges, and may not know yet that some of their batches have died.
    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        pinned: &[Range<LogPosition>],
        evacuation: &mut EvacuationLane,
    ) -> Option<PlannedJob> {
        self.collect_losses(context.now);
        self.end_delays(|deadline| context.conditions.is_scarce || context.has_reached(deadline));
        while let Some(&(_, segment)) = self.kept.first().filter(|(at, _)| *at <= self.bounds.history_start) {
            self.kept.pop_first();
            self.due.insert(segment);
        }
        if !self.kept.is_empty() {
            context.wake_at(context.now.after(RETRY_DELAY));
        }
        if !context.has_reached(self.not_before) {
            return None;
        }
        let segment = self.next_segment(context, pinned, evacuation)?;
        self.due.remove(&segment);
        self.running = Some(Running { segment, is_awaited: self.awaited.remove(&segment) });
        let parts = context.shard.partitions().parts_in_segment(segment);
        let live = parts.filter_map(|(_, part)| part.adopted()).map(|place| place.start).collect();
        let task = Task::Sweep(Sweep { segment, live, position: context.conditions.end });
        Some(PlannedJob { task, cost: JobCost::default(), runs: BTreeSet::new() })
    }

    fn next_segment(
        &mut self,
        context: &mut Context<'_>,
        pinned: &[Range<LogPosition>],
        evacuation: &mut EvacuationLane,
    ) -> Option<u64> {
        let partitions = context.shard.partitions();
        let mut dead = Vec::new();
        let mut next = None;
        self.blocked_by_replay = None;
        for &segment in &self.due {
            let Range { start, end } = context.limits.segment(segment);
            if pinned.iter().any(|range| range.start < end && start < range.end) {
                context.wake_at(context.now.after(POLL_INTERVAL));
            } else if !partitions.are_adopted(segment..segment + 1) {
                dead.push(segment);
            } else if partitions.has_batch_entries_in(start, end) {
                // The index lists the batches that were not adopted as dead, so they must be copied first. A pass need
                // not wait for that, because it has already flushed the segments with the records that it erases.
                if self.awaited.remove(&segment) {
                    context.wake_at(context.now);
                }
            } else if segment >= self.bounds.first_segment {
                self.blocked_by_replay = Some(segment);
                context.wake_at(context.now.after(POLL_INTERVAL));
            } else {
                next = Some(segment);
                break;
            }
        }
        for segment in dead {
            self.due.remove(&segment);
            evacuation.forget(segment);
            if self.awaited.remove(&segment) {
                context.wake_at(context.now);
            }
        }
        next
    }

    pub(super) fn finish_job(&mut self, now: Millis, outcome: Result<&JobReport, &JobFailure>) {
        let Some(Running { segment, is_awaited }) = self.running.take() else { return };
        match outcome.map(|report| report.swept) {
            Ok(Some(swept)) => self.kept.extend(swept.kept_since.map(|position| (position, segment))),
            Ok(None) => {
                self.not_before = now.after(POLL_INTERVAL);
                self.due.insert(segment);
                self.awaited.extend(is_awaited.then_some(segment));
            }
            Err(failure) => {
                self.has_failed |= is_awaited;
                if failure.damaged_at.is_some() {
                    self.damaged.insert(segment);
                } else {
                    self.delay(segment, now);
                }
            }
        }
    }
}
