//! The planner as the host sees it: it watches records, starts jobs, and takes their reports.

use super::adopter::Adopter;
use super::classes::Classes;
use super::compaction::CompactionObstacle;
use super::context::{Context, PlannedJob};
use super::erasure::ErasureGoal;
use super::job::{Action, Job, JobFailure, JobId, JobKind, JobReport, Task};
use super::lanes::{Lane, Lanes, RunningJob};
use super::limits::{Conditions, Limits, ReplayBounds, Storage};
use super::run_table::RunTable;
use super::sweeps::SweepLane;
use super::tail_bound::{Tail, TailBound};
use super::windows::Generation;
use super::{flush, holes, merge};
use crate::shard::Shard;
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis, Offset, TopicId, TopicPartition, debug_check};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Deletions come in bursts, one record per partition. The lanes are asked this long after the first one.
const SETTLE_DELAY: Millis = Millis(250);
/// Windows also become due by age, so the lanes are asked at least this often.
const MAX_POLL_INTERVAL: Millis = Millis(60_000);
/// No event says that space has been freed, so a nearly full disk is looked at this often.
const SCARCE_POLL_INTERVAL: Millis = Millis(1000);

/// Decides which background jobs run when. See the [module](super).
#[derive(Debug)]
pub struct Planner {
    limits: Limits,
    classes: Classes,
    runs: RunTable,
    lanes: Lanes,
    running: BTreeMap<JobId, RunningJob>,
    next_job: JobId,
    /// When the lanes other than the flush are asked next.
    next_poll: Millis,
    /// Records may have been deleted since space became scarce.
    has_deleted: bool,
}

impl Planner {
    /// A planner for the storage that the shard refers to. All batches so far, live or not, lie before `replayed`.
    pub fn new(now: Millis, shard: &Shard, storage: Storage, replayed: LogPosition) -> Planner {
        let limits = Limits::new(shard.catalog().settings(), storage);
        let classes = Classes::default();
        let mut runs = RunTable::new(storage);
        for (run, live) in shard.partitions().runs() {
            // Levels are not stored. A run that is placed too low moves up without a copy, unless merging it pays.
            let level = u8::from(live.bytes > limits.tail.bytes.min(limits.job_bytes / 2));
            let age = shard.wall(now).since(shard.partitions().newest_in_run(run)).max(Millis(0));
            let generation = Generation { level, flushed: now.since(age), sequence: run };
            runs.insert(shard, &classes, run, generation);
            runs.enqueue(shard, run, generation);
        }
        let mut lanes = Lanes::new();
        lanes.flush.adopter = Adopter::new(&limits, replayed);
        lanes.sweeps = SweepLane::new(shard, storage);
        Planner {
            limits,
            classes,
            runs,
            lanes,
            running: BTreeMap::new(),
            next_job: JobId(0),
            next_poll: now,
            has_deleted: true,
        }
    }

    /// Takes note of a record before it is applied. `is_retention` says that a timer has caused it, not a client.
    #[inline]
    pub fn note(&mut self, now: Millis, shard: &Shard, record: &LogRecord, is_retention: bool) {
        if !matches!(record, LogRecord::Partitions(PartitionRecord::BatchAppended(_))) {
            self.note_change(now, shard, record, is_retention);
        }
    }

    fn note_change(&mut self, now: Millis, shard: &Shard, record: &LogRecord, is_retention: bool) {
        match record {
            LogRecord::Partitions(PartitionRecord::PartsInstalled(installed)) => {
                if let Some(place) = installed.parts.last().and_then(|part| part.adopted()) {
                    // The other batches of the new segment will be dead once they have been copied.
                    let end = place.segments().end;
                    self.lanes.sweeps.note_loss(end - 1..end);
                    self.lanes.conversion.is_settled = false;
                    return;
                }
                return self.note_losses(
                    now,
                    shard,
                    installed.partition,
                    installed.from..installed.to.plus(1),
                );
            }
            LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)) => {
                self.has_deleted = true;
                if !is_retention && !shard.import().is_unfinished() {
                    self.classes.note_purge(now, shard, moved.partition.topic);
                    self.lanes.erasure.note_deletion(shard, moved.partition.topic);
                }
                self.note_losses(now, shard, moved.partition, Offset(0)..moved.log_start);
            }
            LogRecord::Catalog(CatalogRecord::TopicDeleted(deleted)) => {
                let topic = deleted.id;
                self.has_deleted = true;
                self.classes.forget(topic);
                self.lanes.erasure.note_deletion(shard, topic);
                for partition in 0..shard.catalog().stored_topic(topic).map_or(0, |topic| topic.partitions) {
                    self.note_losses(
                        now,
                        shard,
                        TopicPartition { topic, partition },
                        Offset(0)..Offset(i64::MAX),
                    );
                }
            }
            LogRecord::Catalog(CatalogRecord::TopicConfigured(_) | CatalogRecord::BrokerConfigured(_)) => {
                self.lanes.conversion.is_settled = false;
            }
            _ => return,
        }
        self.next_poll = self.next_poll.min(now.after(SETTLE_DELAY));
    }

    /// A partition releases the parts and batches that end within `offsets`.
    fn note_losses(&mut self, now: Millis, shard: &Shard, at: TopicPartition, offsets: Range<Offset>) {
        let Some(partition) = shard.partitions().stored(at) else { return };
        for part in
            partition.parts_from(offsets.start).iter().take_while(|part| part.last_offset < offsets.end)
        {
            if let Some(place) = part.adopted() {
                self.lanes.sweeps.note_loss(place.segments());
                self.runs.forget_damage(part);
            } else {
                self.runs.note_loss(now, at.topic, part);
            }
        }
        self.lanes.flush.adopter.note_departures(&self.limits, partition, &offsets);
    }

    /// When [`Planner::poll`] should be called even if nothing else happens.
    #[inline]
    pub fn deadline(&self) -> Millis {
        self.lanes.flush.paused_until.map_or(self.next_poll, |until| until.min(self.next_poll))
    }

    /// Does a bounded amount of planning, and adds what the host has to do to `actions`. False if nothing was due.
    #[inline]
    pub fn poll(
        &mut self,
        now: Millis,
        shard: &Shard,
        conditions: Conditions,
        actions: &mut Vec<Action>,
    ) -> bool {
        // The reserve is kept for a deletion. Before that, whatever fills the disk is probably still at work.
        self.has_deleted &= conditions.is_scarce;
        let conditions =
            if self.has_deleted { conditions } else { Conditions { reserve_bytes: 0, ..conditions } };
        let is_due = self.next_poll <= now;
        if is_due {
            self.next_poll =
                now.after(if conditions.is_scarce { SCARCE_POLL_INTERVAL } else { MAX_POLL_INTERVAL });
            self.plan(now, shard, conditions, false, actions);
        }
        let flushes = self.lanes.flush.has_work(now, shard.partitions(), &self.limits, &conditions);
        if flushes {
            self.plan(now, shard, conditions, true, actions);
        }
        if self.next_poll <= now {
            actions.push(Action::Continue);
        }
        is_due || flushes
    }

    /// Plans at most one job: a flush, or one of the other lanes.
    fn plan(
        &mut self,
        now: Millis,
        shard: &Shard,
        conditions: Conditions,
        is_flush: bool,
        actions: &mut Vec<Action>,
    ) {
        // Other jobs together take at most half of the free space, which leaves the rest to the flush and the log.
        let reserved: u64 = self.running.values().map(|job| job.reserved_bytes).sum();
        let half = conditions.free_bytes / 2;
        // Another program may take the reserve while it is lent, so only a job that frees space gets it, one at a time.
        let frees_space = !is_flush || flush::frees_space(shard.partitions(), &conditions);
        let may_borrow =
            frees_space && !conditions.keeps_history && !self.running.values().any(|job| job.copies_batches);
        let conditions =
            Conditions { reserve_bytes: if may_borrow { conditions.reserve_bytes } else { 0 }, ..conditions };
        let mut context = Context {
            now,
            shard,
            conditions,
            limits: &self.limits,
            classes: &self.classes,
            runs: &mut self.runs,
            room_bytes: if is_flush { half } else { half.saturating_sub(reserved) },
            fence: self.lanes.compaction.fence(),
            evacuated: self.lanes.sweeps.evacuated(),
            awaited: BTreeSet::new(),
            next_poll: self.next_poll,
        };
        let planned = if is_flush {
            self.lanes.flush.plan(&mut context, actions).map(|job| (Lane::Flush, job))
        } else {
            let dead = self.lanes.reclaim.review(&mut context, self.lanes.compaction.is_active());
            if !dead.is_empty() {
                actions.push(Action::RemoveRuns(dead));
            }
            self.lanes.plan(&mut context, &self.running, self.next_job)
        };
        self.next_poll = context.next_poll;
        if let Some((lane, job)) = planned {
            actions.push(Action::Start(Box::new(self.start(shard, &conditions, lane, job))));
            // There may be room for another job.
            self.next_poll = now;
        }
    }

    fn start(
        &mut self,
        shard: &Shard,
        conditions: &Conditions,
        lane: Lane,
        PlannedJob { task, cost, runs }: PlannedJob,
    ) -> Job {
        debug_check!(cost.bytes <= self.limits.job_bytes || cost.parts <= 1, "a job exceeds its budget");
        let id = self.next_job;
        self.next_job.0 += 1;
        self.runs.claim(&runs);
        let is_flush = lane == Lane::Flush;
        self.lanes.flush.is_running |= is_flush;
        let reserves = !is_flush && !matches!(task, Task::CollectKeys(_));
        let running = RunningJob {
            lane,
            runs,
            copies_batches: task.empties_segments(),
            log_range: task.log_range(&self.limits),
            reserved_bytes: if reserves { cost.bytes } else { 0 },
        };
        self.running.insert(id, running);
        let settings = shard.catalog().settings();
        let memory_bytes = if is_flush { settings.rewrite_buffer } else { self.limits.read_bytes };
        let log_memory_bytes = if is_flush { settings.memory.flush } else { memory_bytes };
        let borrows_reserve = task.empties_segments() && cost.bytes <= conditions.reserve_bytes;
        Job { id, kind: lane.kind(), cost, memory_bytes, log_memory_bytes, borrows_reserve, task }
    }

    /// Ends a job whose parts have been installed, or that has failed. Poll afterwards.
    pub fn finish(
        &mut self,
        now: Millis,
        shard: &Shard,
        id: JobId,
        mut outcome: Result<JobReport, JobFailure>,
    ) -> Vec<Action> {
        let mut actions = Vec::new();
        debug_check!(self.running.contains_key(&id), "{id:?} is not running");
        let Some(job) = self.running.remove(&id) else { return actions };
        self.next_poll = now;
        self.runs.release(&job.runs);
        if let Ok(report) = &mut outcome {
            self.add_runs(now, shard, &job, report);
            for place in &report.damaged {
                self.runs.quarantine(*place);
            }
            for topic in &report.deleted_from {
                self.lanes.erasure.note_deletion(shard, *topic);
            }
            for dead in report.dead.drain(..) {
                holes::punch(shard, &mut self.runs, dead, &mut actions);
            }
        }
        self.lanes.finish_job(now, &self.limits, job.lane, id, outcome);
        actions
    }

    fn add_runs(&mut self, now: Millis, shard: &Shard, job: &RunningJob, report: &JobReport) {
        let inherited =
            job.runs.iter().filter_map(|run| self.runs.get(*run)).map(|state| state.generation).max();
        let sequence = report.runs.keys().next().copied().unwrap_or(0);
        let generation = inherited.unwrap_or(Generation { level: 0, flushed: now, sequence });
        for &run in report.runs.keys() {
            self.runs.insert(shard, &self.classes, run, generation);
            if job.copies_batches || job.lane == Lane::Conversion {
                self.runs.enqueue(shard, run, generation);
            }
        }
        for (&run, &size) in report.runs.iter().chain(&report.surveyed) {
            self.runs.set_size(now, run, size, shard.partitions().run(run).unwrap_or_default());
        }
    }

    /// The limit of the tail.
    #[inline]
    pub fn tail_bound(&self) -> TailBound {
        self.limits.tail
    }

    /// Whether the last flush has failed, so that there is no telling when the tail will have room.
    #[inline]
    pub fn is_flush_stuck(&self) -> bool {
        self.lanes.flush.is_stuck
    }

    /// Whether a flush may read data objects that the partitions no longer refer to.
    pub fn is_flushing(&self) -> bool {
        self.lanes.flush.is_running || self.lanes.flush.planned_range().is_some()
    }

    /// The ranges of the log that jobs read. They must not be freed.
    pub fn pinned_log(&self) -> Vec<Range<LogPosition>> {
        self.lanes.pinned_log(&self.running)
    }

    /// Call this before a poll at or after the [deadline](Planner::deadline).
    pub fn set_replay_bounds(&mut self, bounds: ReplayBounds) {
        self.lanes.sweeps.bounds = bounds;
    }

    /// A read has found the index of a segment damaged or missing.
    pub fn note_damaged_index(&mut self, now: Millis, segment: u64) {
        self.lanes.sweeps.note_damaged_index(segment);
        self.next_poll = now;
    }

    /// The newest segment that cannot be swept until both snapshots are past it.
    pub fn segment_awaiting_snapshots(&self) -> Option<u64> {
        self.lanes.sweeps.blocked_by_replay
    }

    /// Compacts a partition at least up to `end`, whatever its dirty ratio. Returns whether the request is new.
    ///
    /// # Errors
    /// That is not possible now.
    pub fn compact_now(
        &mut self,
        now: Millis,
        shard: &Shard,
        at: TopicPartition,
        end: Offset,
    ) -> Result<bool, CompactionObstacle> {
        self.next_poll = self.next_poll.min(now);
        self.lanes.compaction.request(now, shard, &self.runs, (at, end))
    }

    /// Makes the next erasure pass treat all dead parts of this topic as deleted by a client.
    pub fn note_deletion(&mut self, shard: &Shard, topic: TopicId) {
        self.lanes.erasure.note_deletion(shard, topic);
    }

    /// Begins the jobs of an erasure pass, which covers all deletions so far. The last pass must have ended.
    pub fn begin_erasure(&mut self, now: Millis, goal: ErasureGoal) {
        self.lanes.erasure.begin(goal, self.next_job);
        self.next_poll = now;
    }

    /// Once the jobs of the pass have ended: whether all of them have succeeded.
    pub fn take_erasure_outcome(&mut self) -> Option<bool> {
        self.lanes.erasure.take_outcome()
    }

    /// The time at which a further pass should erase the expired records that the last one has left in a bucket.
    pub fn end_of_erasure_grace(&self) -> Option<Millis> {
        self.lanes.erasure.end_of_grace
    }

    /// The number of runs, including dead ones that have not been removed yet.
    pub fn run_count(&self) -> usize {
        self.runs.len()
    }

    /// The runs in which a job has found damage, in order.
    pub fn quarantined_runs(&self) -> Vec<u64> {
        self.runs.quarantined()
    }

    /// The bytes that are due for jobs of this kind and have not been processed yet.
    pub fn debt_bytes(&self, now: Millis, shard: &Shard, conditions: &Conditions, kind: JobKind) -> u64 {
        let partitions = shard.partitions();
        match kind {
            JobKind::Flush => flush::due(partitions, &self.limits, conditions)
                .map_or(0, |_| Tail::of(partitions, conditions.end).bytes),
            JobKind::Merge => {
                let queued = self.runs.windows.due_bytes(merge::rules(now, shard, &self.limits));
                queued + self.lanes.merge.remaining_bytes(shard)
            }
            JobKind::Compaction => self.lanes.compaction.remaining_bytes(),
            JobKind::Reclaim => {
                self.lanes.reclaim.remaining_bytes(shard)
                    + self.lanes.sweeps.remaining_bytes(shard, &self.limits)
            }
            JobKind::Erasure => self.lanes.erasure.remaining_bytes(shard),
        }
    }
}
