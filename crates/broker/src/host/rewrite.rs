//! Rewriting: the tail of the log goes into runs, small runs into larger ones, and what is dead leaves the disk.
//!
//! ```text
//!   idle ──something is due──▶ planning ──▶ writing, on a thread of its own ──▶ installing, in pieces ──▶ idle
//!    ▲                            │ nothing to do      │ failed: nothing is left behind, a pause
//!    └────────────────────────────┴────────────────────┘
//! ```
//!
//! One job runs at a time. What it reads is pinned meanwhile: its segments are not freed, and runs are removed only
//! between jobs. Partitions take over a run when it is durable; what it replaces is released when the record that says
//! so is.

mod assignment;
mod compact;
mod erase;
mod error;
mod job;
mod merge;
mod object_sweep;
mod outside_runs;
mod overlap;
mod pace;
mod sparse;
mod tail;
mod task;
mod workers;

pub(crate) use assignment::{JobAssignment, JobOutcome};
pub(super) use erase::ErasureGoal;
pub(super) use error::JobError;
pub(super) use job::JobResult;
pub(super) use outside_runs::write_runs;
pub(crate) use workers::{Delegation, ReplicaJob, Workers};

use super::Message;
use super::mailbox::Mailbox;
use super::space::DiskPressure;
use super::tail::{Tail, TailBound};
use crate::Metrics;
use compact::Compaction;
use erase::ErasureJobs;
use job::Job;
use object_sweep::ObjectSweep;
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_core::partitions::{
    AdoptBatches, AdoptionLimits, Hole, Install, InstallParts, RunBounds, RunEnds, TailPlan,
};
use ottla_store::{Log, LogReader, OpenError, Runs};
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis, TopicPartition};
use outside_runs::{check_batches_exist, span_of};
use pace::Pace;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::thread::JoinHandle;
use task::Task;

/// Partitions that a turn looks at for a plan, and that it installs parts in.
const PARTITIONS: usize = 512;
const INSTALLS: usize = 64;
/// How long a failed job is not tried again.
const PAUSE: Millis = Millis(5000);
/// How often the runs are looked at.
const LOOK: Millis = Millis(1000);
/// How often in a row a compaction gives way to the tail: then it is its turn.
const PATIENCE: u32 = 3;
/// Segments that the bound on the tail holds at least: one that is filled, one that is rewritten, one between them.
const LEAST_SEGMENTS: u64 = 3;
/// Runs are merged when they have more parts: each takes memory.
const MOST_PARTS: usize = 250_000;

/// The tail is rewritten when it has more data objects. Each may be large although little of it is alive.
const MAX_OBJECTS: usize = 2048;

/// The writing of runs.
type Work = Box<dyn FnOnce() + Send>;

/// What is going on.
enum State {
    Idle,
    Planning(TailPlan),
    Writing(Busy),
    Installing(Busy, VecDeque<Install>),
}

/// A job under way.
struct Busy {
    since: Millis,
    /// What it reads of the log.
    reads: Range<LogPosition>,
    /// Bytes it has written.
    bytes: u64,
    tail: bool,
    /// It rewrites adopted batches.
    is_cleanup: bool,
    /// How many partitions it compacts.
    compacts: u64,
}

/// What the machine sees.
#[derive(Clone, Copy, Debug)]
pub(super) struct RewriteConditions {
    /// Everything before it is durable.
    pub(super) durable: LogPosition,
    /// A Produce waits for room in the tail.
    pub(super) waiting: bool,
    pub(super) rung: DiskPressure,
}

/// Decides what is rewritten when.
pub(super) struct Rewriter {
    pub(super) bound: TailBound,
    bounds: RunBounds,
    /// Memory to sort in, in bytes.
    buffer: u64,
    runs: Runs,
    reader: LogReader,
    state: State,
    /// Where the last part of each run ends; of those that were there at the start it is read first.
    ends: RunEnds,
    unknown: Vec<u64>,
    /// Dead ranges that were given back already.
    punched: BTreeSet<Hole>,
    /// Runs may have lost parts since they were last looked at.
    changed: bool,
    /// The runs are not looked at before.
    look_at: Millis,
    /// Whether something is to be compacted is not asked before.
    compact_at: Millis,
    /// Partitions that cannot be compacted.
    aside: BTreeSet<TopicPartition>,
    /// How often in a row a compaction ended early because the tail was too full.
    gave_way: u32,
    /// After a failure nothing is begun before.
    again_at: Option<Millis>,
    /// The last job that ended has failed.
    failed: bool,
    /// Ranges that were taken in since the last job began.
    taken: u64,
    /// Batches of the last plan that stay in their segments.
    adoptions: Option<AdoptBatches>,
    /// Segments whose adopted batches cannot be rewritten.
    damaged_segments: BTreeSet<u64>,
    erasure: ErasureJobs,
    object_sweep: ObjectSweep,
    pub(super) workers: Arc<Workers>,
    pace: Pace,
    metrics: Arc<Metrics>,
    commands: Mailbox,
    threads: bool,
    work: Option<Work>,
    thread: Option<JoinHandle<()>>,
}

impl Rewriter {
    /// Runs that nothing refers to are removed.
    ///
    /// # Errors
    /// A run that is referred to is missing or damaged.
    pub(super) fn new(
        shard: &Shard,
        log: &Log,
        metrics: Arc<Metrics>,
        commands: Mailbox,
        threads: bool,
    ) -> Result<Rewriter, OpenError> {
        check_batches_exist(shard, log)?;
        let runs = log.runs();
        let used: BTreeSet<u64> = shard.partitions().runs().map(|(run, _)| run).collect();
        let removed = runs.settle(&used)?;
        if !removed.is_empty() {
            tracing::info!(
                runs = removed.len(),
                "removed runs that were written but not installed, or released"
            );
        }
        let settings = shard.catalog().settings();
        Ok(Rewriter {
            bound: bound_of(settings, log.segment_size()),
            bounds: RunBounds { runs: settings.runs_max, parts: MOST_PARTS, scarce: false },
            buffer: settings.rewrite_buffer,
            unknown: used.into_iter().collect(),
            reader: log.reader(),
            state: State::Idle,
            ends: BTreeMap::new(),
            punched: BTreeSet::new(),
            changed: true,
            look_at: Millis(0),
            compact_at: Millis(0),
            aside: BTreeSet::new(),
            gave_way: 0,
            again_at: None,
            failed: false,
            taken: 0,
            adoptions: None,
            damaged_segments: BTreeSet::new(),
            erasure: ErasureJobs::default(),
            object_sweep: ObjectSweep::new(shard),
            workers: Arc::default(),
            pace: Pace::new(log.reader(), threads),
            runs,
            metrics,
            commands,
            threads,
            work: None,
            thread: None,
        })
    }

    /// What the tail holds.
    pub(super) fn tail(&self, shard: &Shard, log: &Log) -> Tail {
        let partitions = shard.partitions();
        let end = log.end().0;
        let bytes = partitions.oldest_live().map_or(0, |oldest| end.saturating_sub(oldest.0));
        Tail { bytes: bytes + partitions.object_bytes(), batches: partitions.tail_entries() }
    }

    /// Takes note of a record: whether runs may lose parts by it.
    pub(super) fn applied(&mut self, record: &LogRecord) {
        self.taken += u64::from(matches!(record, LogRecord::Partitions(PartitionRecord::PartsInstalled(_))));
        if let LogRecord::Partitions(PartitionRecord::BatchesAdopted(_)) = record {
            self.again_at = None;
        }
        self.changed |= matches!(
            record,
            LogRecord::Catalog(
                CatalogRecord::TopicDeleted(_)
                    | CatalogRecord::TopicConfigured(_)
                    | CatalogRecord::BrokerConfigured(_)
            ) | LogRecord::Partitions(PartitionRecord::LogStartMoved(_))
                | LogRecord::Partitions(PartitionRecord::PartsInstalled(_))
        );
    }

    /// The last job failed: there is no telling when the tail will have room.
    pub(super) fn is_stuck(&self) -> bool {
        self.failed
    }

    /// The log that a job reads: it must not be freed.
    pub(super) fn reads(&self) -> Range<LogPosition> {
        match &self.state {
            State::Idle => LogPosition(0)..LogPosition(0),
            State::Planning(plan) => LogPosition(0)..plan.below,
            State::Writing(busy) | State::Installing(busy, _) => busy.reads.clone(),
        }
    }

    /// When [`Rewriter::consider`] should be asked even if nothing else happens.
    pub(super) fn deadline(&self) -> Option<Millis> {
        match &self.state {
            State::Idle => {
                let looks = self.changed.then_some(self.look_at);
                self.again_at.or_else(|| [looks, Some(self.compact_at)].into_iter().flatten().min())
            }
            _ => None,
        }
    }

    /// Continues the current job, or begins one that is due.
    pub(super) fn consider(&mut self, now: Millis, shard: &Shard, log: &Log, seen: RewriteConditions) {
        let tail = self.tail(shard, log);
        self.pace.set_hurried(self.bound.level(tail) > 750);
        self.metrics.tail_bytes.set(tail.bytes);
        self.metrics.tail_batches.set(tail.batches);
        self.metrics.adopted_bytes.set(shard.partitions().adopted().bytes);
        match &mut self.state {
            State::Planning(plan) => {
                if shard.plan_tail(plan, PARTITIONS) {
                    self.write_tail(now, shard, log);
                } else {
                    self.go_on();
                }
            }
            State::Idle if self.again_at.is_some_and(|again| now < again) => {}
            State::Idle => {
                self.again_at = None;
                self.begin(now, shard, log, seen);
            }
            State::Writing(_) | State::Installing(..) => {}
        }
    }

    fn begin(&mut self, now: Millis, shard: &Shard, log: &Log, seen: RewriteConditions) {
        self.object_sweep.consider(now, shard, log);
        let tail = self.tail(shard, log);
        if let Some(below) = self.due(shard, log, tail, seen) {
            self.plan_tail(below);
            self.consider(now, shard, log, seen);
        } else if !self.unknown.is_empty() {
            let unknown = std::mem::take(&mut self.unknown);
            self.start(now, LogPosition(0)..LogPosition(0), Task::Survey(unknown));
        } else if self.changed && self.look_at <= now {
            self.changed = false;
            self.look_at = now.after(LOOK);
            self.look_at_runs(now, shard, seen.rung);
            self.look_at_adopted(now, shard, seen.rung);
        }
        if matches!(self.state, State::Idle) && self.compact_at <= now {
            self.begin_compaction(now, shard, seen.durable);
        }
        if matches!(self.state, State::Idle) {
            self.continue_erasure(now, shard, log, seen);
        }
    }

    fn plan_tail(&mut self, below: LogPosition) {
        let most = usize::try_from(self.bound.batches / 4).unwrap_or(usize::MAX);
        self.state = State::Planning(TailPlan::new(below, most.max(1)));
    }

    /// The end of the whole segments that one job takes from `start` on.
    fn end_of_job(&self, start: u64, segment_size: u64) -> LogPosition {
        let enough = start.saturating_add(self.buffer.saturating_mul(2)).next_multiple_of(segment_size);
        LogPosition(enough.max(start + segment_size))
    }

    /// Begins to compact what is due; if nothing is, looks again after a while.
    fn begin_compaction(&mut self, now: Millis, shard: &Shard, durable: LogPosition) {
        let settings = shard.catalog().settings();
        // Unless all of it is taken in, there is no hurry to try again.
        self.compact_at = now.after(settings.cleaner_backoff);
        let plan = shard.plan_compaction(now, &self.aside);
        if plan.is_empty() {
            return;
        }
        let gives_way = self.gave_way < PATIENCE;
        let work = Compaction { plan, now: shard.wall(now), memory: settings.cleaner_buffer, gives_way };
        let oldest = shard.partitions().oldest_live().unwrap_or(durable);
        self.start(now, oldest..durable, Task::Compact(work));
    }

    /// Up to where the tail is to be rewritten, if half of what is allowed lies in whole segments, or more in
    /// batches, or if a waiting Produce adds more than the rest.
    fn due(&self, shard: &Shard, log: &Log, tail: Tail, seen: RewriteConditions) -> Option<LogPosition> {
        let durable = seen.durable;
        if shard.partitions().object_bytes() > 0 {
            // Data objects have no position, so the whole tail is taken.
            let has_many = shard.partitions().objects().len() > MAX_OBJECTS;
            return (self.bound.level(tail) > 500 || has_many || seen.waiting).then_some(durable);
        }
        let oldest = shard.partitions().oldest_live()?;
        let size = log.segment_size();
        let start = log.segment_of(oldest).saturating_mul(size);
        let sealed = log.segment_of(durable).saturating_mul(size);
        if sealed.saturating_sub(start) >= self.bound.bytes / 2 {
            return Some(self.end_of_job(start, size).min(LogPosition(sealed)));
        }
        let wanted = tail.batches > self.bound.batches / 2 || (seen.waiting && tail.batches > 0);
        wanted.then_some(durable)
    }

    fn write_tail(&mut self, now: Millis, shard: &Shard, log: &Log) {
        let State::Planning(mut plan) = std::mem::replace(&mut self.state, State::Idle) else { return };
        if plan.ranges.is_empty() {
            // Positions are rounded: what seems live is not.
            self.again_at = Some(now.after(PAUSE));
            return;
        }
        // In a bucket, each adopted batch would cost a request of each reader. An archive must empty its disk.
        let may_adopt = |oldest| oldest >= self.erasure.adopts_from;
        if !self.reader.has_bucket() && shard.partitions().oldest_live().is_none_or(may_adopt) {
            let settings = shard.catalog().settings();
            self.adoptions = Some(plan.adopt(AdoptionLimits {
                min_batch_bytes: settings.adopt_min_batch_bytes,
                adopted_batches: shard.partitions().adopted().batches,
                max_batches: settings.adopt_max_batches,
                segment_bytes: log.segment_size() as u32,
            }));
            self.go_on();
        }
        if !plan.ranges.is_empty() {
            self.start(now, span_of(&plan.ranges), Task::Tail(plan.ranges));
        }
    }

    /// The batches that are to be adopted. They must be before the next [`Rewriter::consider`].
    pub(super) fn adoptions(&mut self, now: Millis) -> Option<AdoptBatches> {
        let adoptions = self.adoptions.take().filter(|adoptions| !adoptions.0.is_empty())?;
        // Their records end this pause. If the log refuses those, the same plan must not follow at once.
        self.again_at = Some(now.after(PAUSE));
        Some(adoptions)
    }

    /// Starts a job.
    fn start(&mut self, now: Millis, reads: Range<LogPosition>, task: Task) {
        self.again_at = None;
        let mut job = Job {
            runs: self.runs.clone(),
            reader: self.reader.clone(),
            buffer: self.buffer,
            pace: self.pace.begin(),
        };
        let tail = matches!(task, Task::Tail(_));
        let compacts = if let Task::Compact(work) = &task { work.plan.len() as u64 } else { 0 };
        let (commands, workers, position) =
            (self.commands.clone(), Arc::clone(&self.workers), self.reader.end());
        let work = move || {
            let written = job.run_anywhere(task, &workers, position);
            commands.report(Message::RunsWritten(written));
        };
        self.state = State::Writing(Busy { since: now, reads, bytes: 0, tail, is_cleanup: false, compacts });
        if !self.threads {
            self.work = Some(Box::new(work));
            return;
        }
        match std::thread::Builder::new().name("ottla-rewrite".to_owned()).spawn(work) {
            Ok(thread) => self.thread = Some(thread),
            Err(error) => self.fail(now, &JobError::Thread(error)),
        }
    }

    /// Without threads: whether a job waits to be done.
    pub(super) fn has_work(&self) -> bool {
        self.work.is_some()
    }

    /// Without threads: does the job that waits.
    pub(super) fn work(&mut self) {
        if let Some(work) = self.work.take() {
            work();
        }
    }

    /// A job has ended.
    pub(super) fn written(&mut self, now: Millis, result: Result<JobResult, JobError>) {
        let State::Writing(mut busy) = std::mem::replace(&mut self.state, State::Idle) else { return };
        match result {
            Err(JobError::GaveWay) => self.gave_way += 1,
            Err(error) if busy.is_cleanup && !matches!(error, JobError::Stopped) => {
                self.skip_cleanup(now, &error)
            }
            Err(error) => self.fail(now, &error),
            Ok(JobResult { installs, ends, bytes, aside, dead }) => {
                self.erase_dead_parts(dead);
                self.aside.extend(aside);
                self.failed = false;
                self.taken = 0;
                self.ends.extend(ends);
                self.metrics.rewritten.add(bytes);
                busy.bytes = bytes;
                self.state = State::Installing(busy, installs.into());
                self.go_on();
            }
        }
    }

    fn fail(&mut self, now: Millis, error: &JobError) {
        self.state = State::Idle;
        self.failed = true;
        self.erasure.has_failed = true;
        self.again_at = Some(now.after(PAUSE));
        // What the job would have done is still to be done.
        self.changed = true;
        if !matches!(error, JobError::Stopped) {
            self.metrics.rewrites_failed.add(1);
            tracing::warn!(%error, "nothing was rewritten; it is tried again");
        }
    }

    /// The next parts to be taken in.
    pub(super) fn installs(&mut self) -> Option<InstallParts> {
        let State::Installing(_, left) = &mut self.state else { return None };
        let count = left.len().min(INSTALLS);
        Some(InstallParts { installs: left.drain(..count).collect() })
    }

    /// What [`Rewriter::installs`] gave was taken in. Tells what was managed in which time, once a tail job is done.
    pub(super) fn installed(&mut self, now: Millis) -> Option<(u64, Millis)> {
        let State::Installing(busy, left) = &self.state else { return None };
        self.go_on();
        if !left.is_empty() {
            return None;
        }
        let managed = busy.tail.then(|| (busy.bytes, now.since(busy.since)));
        if busy.compacts > 0 {
            self.gave_way = 0;
            if self.taken >= busy.compacts {
                self.compact_at = now;
            }
        }
        if busy.tail && self.taken == 0 {
            // It would be planned again at once.
            self.again_at = Some(now.after(PAUSE));
        }
        self.state = State::Idle;
        self.changed = true;
        managed
    }

    /// Sees to it that another turn follows.
    fn go_on(&self) {
        // A host that is gone goes nowhere.
        let _ = self.commands.send(Message::Continue);
    }

    /// Ends what is under way; it is begun anew at the next start.
    pub(super) fn stop(&mut self) {
        self.pace.stop();
        if let Some(thread) = self.thread.take() {
            // A thread that panicked has said so already.
            let _ = thread.join();
        }
    }
}

fn bound_of(settings: &Settings, segment: u64) -> TailBound {
    let bytes = settings.tail_max_bytes.max(segment.saturating_mul(LEAST_SEGMENTS));
    TailBound { bytes, batches: settings.tail_max_batches as u64 }
}
