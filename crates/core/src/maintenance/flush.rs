//! The flush lane: decides when the tail is copied into runs, how much of it, and which batches stay in their segments.
//!
//! No other lane reads the tail. Compaction and erasure ask this lane to flush what they need.

use super::adopter::Adopter;
use super::context::{Context, PlannedJob};
use super::job::{Action, JobReport};
use super::limits::{Conditions, Limits, RETRY_DELAY};
use super::tail_bound::Tail;
use super::tail_bound::TailFill;
use crate::partitions::{Partitions, TailPlan};
use ottla_types::{LogPosition, Millis, Offset, TopicPartition};
use std::ops::Range;

/// The partitions that one poll looks at for a plan.
const PARTITIONS_PER_POLL: usize = 512;
/// The tail is flushed when it has more data objects. Each may be large although little of it is alive.
const MAX_OBJECTS: usize = 2048;
/// In a bucket, the tail is also flushed after this many slots or this time. A quiet cluster would otherwise keep weeks
/// of records in one object each.
const MAX_SLOTS: u64 = 4096;
const MAX_AGE: Millis = Millis(15 * 60_000);
/// The pause after a flush that has achieved nothing. Producers must not fill the tail in this time.
const SHORT_PAUSE: Millis = Millis(100);
/// A log that needs flushes at shorter intervals than this is busy.
const BUSY_INTERVAL: Millis = Millis(10_000);

#[derive(Debug, Default)]
pub(super) struct FlushLane {
    /// The plan that is being made, or the rest of one that did not fit into the last job.
    plan: Option<TailPlan>,
    /// The last job took only the oldest batches of a flush that ends here.
    unfinished: Option<LogPosition>,
    pub(super) is_running: bool,
    /// The last job has failed, so there is no telling when the tail will have room.
    pub(super) is_stuck: bool,
    pub(super) paused_until: Option<Millis>,
    pub(super) adopter: Adopter,
    /// The last job was an adoption, which may have left nothing to copy.
    has_adopted: bool,
    /// Erasure waits for a flush up to this position.
    pub(super) for_erasure: Option<LogPosition>,
    /// Compaction waits for a flush of these partitions, each up to and including an offset.
    pub(super) for_compaction: Vec<(TopicPartition, Offset)>,
    /// The job that is running, or else the last one, was for compaction.
    served_compaction: bool,
    /// Until then, the log counts as busy: it has recently needed a flush.
    busy_until: Millis,
    /// The time and the number of slots when the tail was first seen with batches after its last flush.
    unflushed_since: Option<(Millis, u64)>,
}

impl FlushLane {
    /// Whether [`FlushLane::plan`] has something to do. This is asked in every turn of the state machine.
    #[inline]
    pub(super) fn has_work(
        &mut self,
        now: Millis,
        partitions: &Partitions,
        limits: &Limits,
        conditions: &Conditions,
    ) -> bool {
        self.paused_until.take_if(|until| *until <= now);
        if self.is_running || self.paused_until.is_some() {
            return false;
        }
        let slots = conditions.written_slots.filter(|_| partitions.tail_entries() > 0);
        self.unflushed_since = slots.map(|slots| self.unflushed_since.unwrap_or((now, slots)));
        self.plan.is_some()
            || self.unfinished.is_some()
            || self.for_erasure.is_some()
            || !self.for_compaction.is_empty()
            || self.due(now, partitions, limits, conditions).is_some()
    }

    /// As [`due`], but a busy log is flushed from a quarter of its limit on. That doubles the time that one slow flush
    /// may take before producers are throttled, while a single burst is still not flushed early.
    #[inline]
    fn due(
        &self,
        now: Millis,
        partitions: &Partitions,
        limits: &Limits,
        conditions: &Conditions,
    ) -> Option<LogPosition> {
        if let Some(((since, first_slot), slots)) = self.unflushed_since.zip(conditions.written_slots)
            && (now.since(since) >= MAX_AGE || slots >= first_slot + MAX_SLOTS)
        {
            return Some(conditions.durable);
        }
        let is_busy = now < self.busy_until;
        due(partitions, limits, conditions)
            .or_else(|| is_busy.then(|| end_of_oldest_segments(partitions, limits, conditions.durable))?)
    }

    /// The range of the log from which an unfinished plan has taken batches.
    pub(super) fn planned_range(&self) -> Option<Range<LogPosition>> {
        self.plan.as_ref().filter(|plan| plan.batches > 0).map(|plan| LogPosition(0)..plan.below)
    }

    /// Whether compaction should wait for the flush that it has asked for.
    pub(super) fn owes_compaction(&self) -> bool {
        !self.is_stuck && (!self.for_compaction.is_empty() || (self.is_running && self.served_compaction))
    }

    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        actions: &mut Vec<Action>,
    ) -> Option<PlannedJob> {
        let shard = context.shard;
        let max_bytes = context.limits.job_bytes.min(context.room_with_reserve());
        let max_batches = usize::try_from(context.limits.tail.batches / 4).unwrap_or(usize::MAX).max(1);
        let is_continued = self.plan.is_some();
        if !is_continued {
            let due = self.due(context.now, shard.partitions(), context.limits, &context.conditions);
            if due.is_some() {
                self.busy_until = context.now.after(BUSY_INTERVAL);
            }
            let below = due.max(self.for_erasure).max(self.unfinished);
            // The two kinds alternate. Both shorten the tail.
            self.served_compaction =
                !self.for_compaction.is_empty() && (below.is_none() || !self.served_compaction);
            if self.served_compaction {
                let mut plan = TailPlan::new(context.conditions.durable, max_batches).within(max_bytes);
                for &(at, last) in &self.for_compaction {
                    shard.partitions().plan_tail_through(shard.catalog(), &mut plan, at, last);
                }
                if !fit_into_memory(context, &mut plan) {
                    self.for_compaction.clear();
                }
                context.wake_at(context.now);
                return context.tail_job(plan.ranges);
            }
            self.for_erasure = None;
            self.unfinished = None;
            self.unflushed_since = None;
            self.plan = Some(TailPlan::new(below?, max_batches));
        }
        let mut plan = self.plan.take()?.within(max_bytes);
        if !shard.plan_tail(&mut plan, PARTITIONS_PER_POLL) {
            self.plan = Some(plan);
            actions.push(Action::Continue);
            return None;
        }
        if !context.conditions.is_scarce
            && let Some(half) = plan.older_half(shard.partitions(), context.limits.storage.segment_bytes)
        {
            self.unfinished.get_or_insert(plan.below);
            self.plan = Some(half);
            actions.push(Action::Continue);
            return None;
        }
        // The next job continues behind this one, or the last partitions might never have their turn.
        self.plan = plan.remainder();
        context.wake_at(context.now);
        let follows_adoption = std::mem::take(&mut self.has_adopted);
        if plan.ranges.is_empty() && !plan.is_remainder() && !follows_adoption {
            // Positions are rounded, so the tail can seem to be due although it is not.
            self.paused_until = Some(context.now.after(SHORT_PAUSE));
        }
        let must_free = context.conditions.is_scarce && frees_space(shard.partitions(), &context.conditions);
        if !must_free && let Some(adoption) = self.adopter.plan(context, &plan) {
            self.unfinished.get_or_insert(plan.below);
            self.has_adopted = true;
            return Some(adoption.into_job());
        }
        let chance = self.adopter.next_chance(context, &plan).filter(|_| !must_free);
        let is_cut = chance.is_some_and(|start| plan.keep_before(start));
        if fit_into_memory(context, &mut plan) || is_cut {
            self.unfinished.get_or_insert(plan.below);
        }
        context.tail_job(plan.ranges)
    }

    pub(super) fn finish_job(&mut self, now: Millis, report: Option<&JobReport>) {
        self.is_running = false;
        self.is_stuck = report.is_none();
        if self.is_stuck {
            // The next attempt is planned afresh, because the disk may have filled up.
            self.unfinished = None;
        }
        match report {
            None => self.paused_until = Some(now.after(RETRY_DELAY)),
            // Its records were deleted meanwhile, or the log has refused them and would do so again.
            Some(report) if report.installed == 0 => self.paused_until = Some(now.after(SHORT_PAUSE)),
            Some(_) => {}
        }
    }
}

/// Cuts a plan down to what its job can sort in one pass over the log. Returns whether any batches are left over.
fn fit_into_memory(context: &Context<'_>, plan: &mut TailPlan) -> bool {
    // On a nearly full disk, the job that borrows the reserve must empty its segment, or the space would not return.
    !context.conditions.is_scarce && plan.keep_oldest(context.shard.catalog().settings().memory.flush)
}

/// The position up to which the tail is due to be flushed. It is due when it has reached half of its limit, in whole
/// segments or in batches, when a Produce is waiting for room, when that makes room on a nearly full disk, or when it
/// begins before the archive.
#[inline]
pub(super) fn due(partitions: &Partitions, limits: &Limits, conditions: &Conditions) -> Option<LogPosition> {
    let Conditions { durable, has_waiting_producers, .. } = *conditions;
    if partitions.object_bytes() > 0 {
        let is_half_full = limits.tail.fill(Tail::of(partitions, conditions.end)) > TailFill::HALF;
        let is_due = is_half_full || partitions.objects().len() > MAX_OBJECTS || has_waiting_producers;
        // Data objects have no position, so a tail that consists mostly of them is taken whole.
        return is_due.then(|| end_of_oldest_segments(partitions, limits, durable).unwrap_or(durable));
    }
    // Markers have no position either, and may fill the tail alone.
    let oldest = partitions.oldest_live().unwrap_or(durable);
    if oldest < limits.storage.archive_start {
        return Some(limits.end_of_flush(oldest).min(limits.storage.archive_start));
    }
    let sealed = limits.segment_start(durable);
    if conditions.is_scarce && oldest < sealed && frees_space(partitions, conditions) {
        // Deleted records take space until the live ones have left their segment. Each segment is freed before the
        // next one needs its space.
        let segment_bytes = limits.storage.segment_bytes;
        if conditions.reserve_bytes.max(conditions.free_bytes / 2) >= segment_bytes / 8 {
            return Some(LogPosition(limits.segment_start(oldest).0 + segment_bytes));
        }
    }
    if sealed.0.saturating_sub(limits.segment_start(oldest).0) >= limits.tail.bytes / 2 {
        return Some(limits.end_of_flush(oldest).min(sealed));
    }
    let batches = partitions.tail_entries();
    (batches > limits.tail.batches / 2 || (has_waiting_producers && batches > 0)).then_some(durable)
}

/// Where the next flush ends, if sealed segments fill at least a quarter of the tail's limit.
#[inline]
fn end_of_oldest_segments(
    partitions: &Partitions,
    limits: &Limits,
    durable: LogPosition,
) -> Option<LogPosition> {
    let oldest = partitions.oldest_live()?;
    let sealed = limits.segment_start(durable);
    let end = limits.end_of_flush(oldest);
    (end <= sealed && sealed.0 - limits.segment_start(oldest).0 >= limits.tail.bytes / 4).then_some(end)
}

/// Whether the runs of the tail would be clearly smaller than its segments.
pub(super) fn frees_space(partitions: &Partitions, conditions: &Conditions) -> bool {
    !conditions.keeps_history && partitions.tail_bytes() < Tail::of(partitions, conditions.end).bytes / 8 * 7
}
