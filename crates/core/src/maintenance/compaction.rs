//! The compaction lane: finds the partitions that are due, and plans their passes.
//!
//! Small partitions share a job. A pass over a larger one is a sequence of jobs, each handing the keys to the next:
//!
//! ```text
//!   collect keys: the dirty parts, range by range ──▶ clean: all parts, range by range, oldest first
//! ```
//! Each cleaned range is installed at once, so a pass needs disk space for one range only. Because older ranges come
//! first, a pass that ends early has never removed a tombstone before the values that it deletes.

use super::budget::Budget;
use super::context::{Context, PlannedJob};
use super::flush::FlushLane;
use super::job::{Compaction, CompactionStep, JobReport, PartPlace, Task};
use super::limits::RETRY_DELAY;
use super::run_table::RunTable;
use crate::catalog::Topic;
use crate::compaction::{Cleanable, Compactable, PassState};
use crate::config::CompactionLimits;
use crate::partitions::Partition;
use crate::shard::Shard;
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset, TopicPartition, debug_check};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// How many partitions, parts and batches one poll examines while searching for partitions that are due.
const MAX_ENTRIES_PER_POLL: usize = 16_384;
/// Small partitions share a job up to this size, so that their results are installed soon.
const SHARED_JOB_BYTES: u64 = 256 << 20;
/// How many times a pass waits for disk space before it yields to other partitions.
const MAX_WAITS_FOR_ROOM: u32 = 3;

/// Why a partition cannot be compacted up to an offset now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompactionObstacle {
    /// It began before that offset.
    OpenTransaction,
    /// `min.compaction.lag.ms` protects an earlier record.
    MinimumLag,
    /// A batch is damaged, or has too many keys.
    Damage,
}

/// A search through all partitions.
#[derive(Debug, Default)]
struct Search {
    after: Option<TopicPartition>,
    found: Vec<(TopicPartition, Cleanable)>,
}

/// A pass that takes several jobs.
#[derive(Debug)]
struct LongPass {
    at: TopicPartition,
    due: Cleanable,
    is_cleaning: bool,
    /// The start of the next range. While a job is running, this is just past that job's range.
    cursor: Offset,
    /// None while a job has it.
    state: Option<PassState>,
    remaining_bytes: u64,
    waits_for_room: u32,
    not_before: Millis,
}

#[derive(Debug, Default)]
pub(super) struct CompactionLane {
    /// Searches are `log.cleaner.backoff.ms` apart, because a small, busy partition is due again at once.
    next_search: Millis,
    search: Option<Search>,
    /// The partitions that are due: the requested ones, and then the dirtiest first.
    queue: VecDeque<(TopicPartition, Cleanable)>,
    pass: Option<LongPass>,
    has_shared_job: bool,
    uncleanable: BTreeSet<TopicPartition>,
    /// The partitions that a client is waiting for, each with the offset before which it must be compacted.
    requested: BTreeMap<TopicPartition, Offset>,
}

impl CompactionLane {
    /// Makes a partition due, however little of it is dirty. Returns whether the request is new.
    pub(super) fn request(
        &mut self,
        now: Millis,
        shard: &Shard,
        runs: &RunTable,
        (at, end): (TopicPartition, Offset),
    ) -> Result<bool, CompactionObstacle> {
        // Adopted batches are on their way to runs, and the client asks again.
        let Some((topic, partition)) = compacted(shard, at) else { return Ok(false) };
        let end = end.min(partition.next_offset());
        let is_damaged = |part: &RunPart| runs.is_damaged(PartPlace::of(part));
        if self.uncleanable.contains(&at) || partition.parts().iter().any(is_damaged) {
            return Err(CompactionObstacle::Damage);
        }
        if cleanable_on_request(shard.retention_time(now), topic, partition, end).is_none() {
            // The part with that offset may end behind the start of a later transaction.
            let is_open = partition.last_stable() < partition.next_offset();
            let has_lag = topic.settings.compaction.min_lag > Millis(0);
            let is_lag = has_lag && (!is_open || partition.last_stable() >= end);
            return Err(if is_lag {
                CompactionObstacle::MinimumLag
            } else {
                CompactionObstacle::OpenTransaction
            });
        }
        self.next_search = self.next_search.min(now);
        let earlier = self.requested.get(&at).copied();
        self.requested.insert(at, earlier.map_or(end, |earlier| earlier.max(end)));
        Ok(earlier < Some(end))
    }

    pub(super) fn is_active(&self) -> bool {
        self.pass.is_some() || !self.queue.is_empty() || self.has_shared_job
    }

    /// See [`Context::fence`].
    pub(super) fn fence(&self) -> Option<(TopicPartition, Offset)> {
        self.pass.as_ref().map(|pass| (pass.at, pass.cursor))
    }

    pub(super) fn remaining_bytes(&self) -> u64 {
        self.queue
            .iter()
            .map(|(_, due)| due.bytes)
            .chain(self.pass.iter().map(|pass| pass.remaining_bytes))
            .sum()
    }

    pub(super) fn plan(&mut self, context: &mut Context<'_>, flush: &mut FlushLane) -> Option<PlannedJob> {
        if !self.is_active() {
            self.continue_search(context, flush);
        }
        if !self.is_active() || flush.owes_compaction() {
            return None;
        }
        if self.pass.is_some() { self.plan_step(context) } else { self.plan_shared(context) }
    }

    fn continue_search(&mut self, context: &mut Context<'_>, flush: &mut FlushLane) {
        if self.search.is_none() && !context.has_reached(self.next_search) {
            return;
        }
        let shard = context.shard;
        let mut search = self.search.take().unwrap_or_default();
        let mut effort = 0;
        while let Some(at) = shard.partitions().after(search.after) {
            if effort >= MAX_ENTRIES_PER_POLL {
                self.search = Some(search);
                return context.wake_at(context.now);
            }
            let is_compacted = shard.catalog().topic(at.topic).is_some_and(|topic| topic.settings.compact);
            search.after =
                Some(if is_compacted { at } else { TopicPartition { partition: i32::MAX - 1, ..at } });
            effort += 1;
            if let Some((topic, partition)) = compacted(shard, at).filter(|_| !self.uncleanable.contains(&at))
            {
                effort += partition.parts().len() + partition.tail_entries();
                let now = shard.retention_time(context.now);
                let requested = self.requested.get(&at).filter(|end| !partition.is_compacted_before(**end));
                let due = requested
                    .and_then(|end| cleanable_on_request(now, topic, partition, *end))
                    .or_else(|| partition.cleanable(now, &topic.settings.compaction));
                search.found.extend(due.map(|due| (at, due)));
            }
        }
        self.requested.retain(|at, end| {
            compacted(shard, *at).is_some_and(|(_, partition)| !partition.is_compacted_before(*end))
        });
        search.found.sort_by(|(_, one), (_, other)| other.ratio.total_cmp(&one.ratio));
        search.found.sort_by_key(|(at, _)| !self.requested.contains_key(at));
        let reaches_tail = |(at, last): &(TopicPartition, Offset)| {
            let first = shard.partitions().get(*at).and_then(|partition| partition.tail().next());
            first.is_some_and(|batch| batch.last_offset <= *last)
        };
        flush.for_compaction =
            search.found.iter().map(|(at, due)| (*at, due.to)).filter(reaches_tail).collect();
        self.queue = search.found.into();
        self.next_search = context.now.after(shard.catalog().settings().cleaner_backoff.max(Millis(1)));
        context.wake_at(self.next_search);
    }

    /// Plans whole passes over the first partitions of the queue, or begins a long pass if the first one is too large.
    fn plan_shared(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let mut budget = context.budget();
        let mut cost = budget.cost();
        let mut plan = Vec::new();
        while let Some(&(at, due)) = self.queue.get(plan.len()).filter(|_| cost.bytes < SHARED_JOB_BYTES) {
            let parts = parts_to_compact(context, at, &due);
            if parts.is_empty() {
                self.queue.remove(plan.len());
            } else if parts.iter().all(|part| budget.admit_for_compaction(part)) {
                cost = budget.cost();
                plan.push(compactable(context, at, due.dirty, parts)?);
            } else if plan.is_empty() {
                self.queue.pop_front();
                self.pass = Some(LongPass::new(context.shard, at, due));
                return self.plan_step(context);
            } else {
                break;
            }
        }
        if plan.is_empty() {
            context.wake_at(self.next_search);
            return None;
        }
        let runs = plan.iter().flat_map(|one| &one.parts).map(|part| part.run).collect();
        if !context.can_claim(&runs) {
            return None;
        }
        self.queue.drain(..plan.len());
        self.has_shared_job = true;
        plan.sort_by_key(|one| (one.class, one.partition));
        let memory = context.shard.catalog().settings().cleaner_buffer;
        let task = Task::Compact(Compaction { plan, now: context.shard.retention_time(context.now), memory });
        Some(PlannedJob { task, cost, runs })
    }

    fn plan_step(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        let pass = self.pass.as_mut().filter(|pass| context.has_reached(pass.not_before))?;
        let remaining = pass.remaining_parts(context.shard);
        if remaining.is_empty() || pass.waits_for_room > MAX_WAITS_FOR_ROOM {
            self.pass = None;
            context.wake_at(context.now);
            return None;
        }
        // Collecting keys writes nothing.
        let room_bytes = if pass.is_cleaning { context.room_bytes } else { u64::MAX };
        let mut budget = Budget::new(context.limits.job_bytes, room_bytes, context.limits.read_bytes);
        let parts = &remaining[..remaining.iter().take_while(|part| budget.admit(part)).count()];
        let Some(last) = parts.last() else {
            // The previous range's disk space is freed only once its replacement is durable.
            pass.waits_for_room += 1;
            pass.not_before = context.now.after(RETRY_DELAY);
            context.wake_at(pass.not_before);
            return None;
        };
        let runs = parts.iter().map(|part| part.run).collect();
        if !context.can_claim(&runs) {
            return None;
        }
        let range = compactable(context, pass.at, pass.due.dirty, parts)?;
        debug_check!(!pass.is_cleaning || range.first() >= pass.cursor, "a part spans the fence");
        let step = Box::new(CompactionStep {
            range,
            now: context.shard.retention_time(context.now),
            state: pass.state.take()?,
        });
        pass.cursor = last.last_offset.plus(1);
        pass.waits_for_room = 0;
        let task = if pass.is_cleaning {
            pass.remaining_bytes = pass.remaining_bytes.saturating_sub(budget.cost().bytes);
            Task::Clean(step)
        } else {
            Task::CollectKeys(step)
        };
        Some(PlannedJob { task, cost: budget.cost(), runs })
    }

    pub(super) fn finish_job(&mut self, report: Option<JobReport>) {
        let report = report.unwrap_or_default();
        self.uncleanable.extend(report.uncleanable);
        self.has_shared_job = false;
        let Some(pass) = &mut self.pass else { return };
        // Continue cleaning only if this range was installed, because later ranges may hold the tombstones for its
        // values.
        pass.state = report.pass.filter(|_| !pass.is_cleaning || report.installed == 1);
        if pass.state.is_none() {
            self.pass = None;
        }
    }
}

impl LongPass {
    fn new(shard: &Shard, at: TopicPartition, due: Cleanable) -> LongPass {
        LongPass {
            at,
            due,
            is_cleaning: false,
            cursor: due.dirty,
            state: Some(PassState::new(shard.catalog().settings().cleaner_buffer, due.dirty)),
            remaining_bytes: due.bytes,
            waits_for_room: 0,
            not_before: Millis(0),
        }
    }

    /// The parts that the current phase has yet to read. Moves on to cleaning when all keys are collected.
    fn remaining_parts<'a>(&mut self, shard: &'a Shard) -> &'a [RunPart] {
        let Some(((_, partition), state)) = compacted(shard, self.at).zip(self.state.as_ref()) else {
            return &[];
        };
        if !self.is_cleaning {
            let parts = ending_by(partition.parts_from(self.cursor), self.due.to);
            if !parts.is_empty() && !state.is_full {
                return parts;
            }
            self.is_cleaning = true;
            self.cursor = Offset(0);
        }
        let parts = partition.parts_from(self.cursor);
        &parts[..parts.partition_point(|part| part.base_offset <= state.collected)]
    }
}

/// The partition, if it may be compacted. Its adopted batches are copied into runs first.
fn compacted(shard: &Shard, at: TopicPartition) -> Option<(&Topic, &Partition)> {
    let topic = shard.catalog().topic(at.topic).filter(|topic| topic.settings.compact)?;
    let partition = shard.partitions().get(at).filter(|partition| !partition.has_adopted())?;
    (shard.catalog().settings().cleaner_enable && !shard.import().is_unfinished())
        .then_some((topic, partition))
}

/// All that may be compacted, including the active end, provided that it covers the offsets before `end`.
fn cleanable_on_request(now: Millis, topic: &Topic, partition: &Partition, end: Offset) -> Option<Cleanable> {
    const ANY_AGE: Millis = Millis(i64::MIN);
    let limits = topic.settings.compaction;
    // Without a minimum lag, a producer whose clock is ahead must not delay the request.
    let min_lag = if limits.min_lag > Millis(0) { limits.min_lag } else { ANY_AGE };
    let limits = CompactionLimits { min_lag, segment_ms: ANY_AGE, dirty_ratio: 0.0, ..limits };
    partition.cleanable(now, &limits).filter(|due| due.to.plus(1) >= end)
}

fn ending_by(parts: &[RunPart], last: Offset) -> &[RunPart] {
    &parts[..parts.partition_point(|part| part.last_offset <= last)]
}

/// The parts that a pass would compact. Empty if it would change nothing, or if one of them is damaged.
fn parts_to_compact<'a>(context: &Context<'a>, at: TopicPartition, due: &Cleanable) -> &'a [RunPart] {
    let Some((_, partition)) = compacted(context.shard, at) else { return &[] };
    let parts = ending_by(partition.parts(), due.to);
    let passed = Millis(0)..=context.shard.retention_time(context.now);
    let has_work = parts.iter().any(|part| !part.clean || passed.contains(&part.horizon));
    let is_damaged = parts.iter().any(|part| context.runs.is_damaged(PartPlace::of(part)));
    if has_work && !is_damaged { parts } else { &[] }
}

fn compactable(
    context: &Context<'_>,
    at: TopicPartition,
    dirty: Offset,
    parts: &[RunPart],
) -> Option<Compactable> {
    let (topic, partition) = compacted(context.shard, at)?;
    let range = Compactable::of(topic, at, partition, dirty, parts);
    Some(Compactable { class: context.classes.exact(topic), cut: context.capped(range.cut), ..range })
}
