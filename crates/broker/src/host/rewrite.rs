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
//! so is. Several threads or replicas may share a job.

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
mod running;
mod shares;
mod sparse;
mod tail;
mod tail_plan;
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
use super::tail::TailBound;
use crate::Metrics;
use compact::Compaction;
use erase::ErasureJobs;
use object_sweep::ObjectSweep;
use ottla_core::Shard;
use ottla_core::partitions::{AdoptBatches, Hole, Install, RunBounds, RunEnds, TailPlan};
use ottla_store::{Log, LogReader, OpenError, Runs};
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis, TopicPartition};
use outside_runs::check_batches_exist;
use pace::Pace;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::thread::JoinHandle;
use tail_plan::bound_of;
use task::Task;

/// Partitions that a turn looks at for a plan.
const PARTITIONS_PER_TURN: usize = 512;
/// How long a failed job is not tried again.
const PAUSE: Millis = Millis(5000);
/// How often the runs are checked for dead parts.
const CHECK_INTERVAL: Millis = Millis(1000);
/// How often in a row a compaction ends early for the sake of the tail. The next one runs to its end.
const MAX_INTERRUPTIONS: u32 = 3;
/// Runs are merged when they have more parts: each takes memory.
const MAX_PARTS: usize = 250_000;

/// The writing of runs.
type Work = Box<dyn FnOnce() + Send>;

/// The stage of the current job.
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

/// What the host knows when it considers a job.
#[derive(Clone, Copy, Debug)]
pub(super) struct RewriteConditions {
    /// Everything before it is durable.
    pub(super) durable: LogPosition,
    /// A Produce waits for room in the tail.
    pub(super) waiting: bool,
    pub(super) disk_pressure: DiskPressure,
}

/// Decides what is rewritten when.
pub(super) struct Rewriter {
    pub(super) bound: TailBound,
    bounds: RunBounds,
    /// Memory to sort in, in bytes.
    buffer: u64,
    /// The most threads that share a job.
    max_shares: usize,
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
    /// Earliest time of the next check of the runs.
    look_at: Millis,
    /// Earliest time of the next compaction check.
    compact_at: Millis,
    /// Partitions that cannot be compacted.
    aside: BTreeSet<TopicPartition>,
    /// How often in a row a compaction ended early because the tail was too full.
    gave_way: u32,
    /// Earliest time of the next job, after a failure.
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
            bounds: RunBounds { runs: settings.runs_max, parts: MAX_PARTS, scarce: false },
            buffer: settings.rewrite_buffer,
            max_shares: settings.threads().rewrite,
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
    pub(super) fn consider(&mut self, now: Millis, shard: &Shard, log: &Log, conditions: RewriteConditions) {
        let tail = self.tail(shard, log);
        self.pace.set_hurried(self.bound.level(tail) > 750);
        self.metrics.tail_bytes.set(tail.bytes);
        self.metrics.tail_batches.set(tail.batches);
        self.metrics.adopted_bytes.set(shard.partitions().adopted().bytes);
        match &mut self.state {
            State::Planning(plan) => {
                if shard.plan_tail(plan, PARTITIONS_PER_TURN) {
                    self.write_tail(now, shard, log);
                } else {
                    self.request_turn();
                }
            }
            State::Idle if self.again_at.is_some_and(|again| now < again) => {}
            State::Idle => {
                self.again_at = None;
                self.begin(now, shard, log, conditions);
            }
            State::Writing(_) | State::Installing(..) => {}
        }
    }

    fn begin(&mut self, now: Millis, shard: &Shard, log: &Log, conditions: RewriteConditions) {
        self.object_sweep.consider(now, shard, log);
        let tail = self.tail(shard, log);
        if let Some(below) = self.due(shard, log, tail, conditions) {
            self.plan_tail(below);
            self.consider(now, shard, log, conditions);
        } else if !self.unknown.is_empty() {
            let unknown = std::mem::take(&mut self.unknown);
            self.start(now, LogPosition(0)..LogPosition(0), Task::Survey(unknown));
        } else if self.changed && self.look_at <= now {
            self.changed = false;
            self.look_at = now.after(CHECK_INTERVAL);
            self.look_at_runs(now, shard, conditions.disk_pressure);
            self.look_at_adopted(now, shard, conditions.disk_pressure);
        }
        if matches!(self.state, State::Idle) && self.compact_at <= now {
            self.begin_compaction(now, shard, conditions.durable);
        }
        if matches!(self.state, State::Idle) {
            self.continue_erasure(now, shard, log, conditions);
        }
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
        let gives_way = self.gave_way < MAX_INTERRUPTIONS;
        let work = Compaction { plan, now: shard.wall(now), memory: settings.cleaner_buffer, gives_way };
        let oldest = shard.partitions().oldest_live().unwrap_or(durable);
        self.start(now, oldest..durable, Task::Compact(work));
    }

    /// Requests another turn of the state machine.
    fn request_turn(&self) {
        // A host that has ended needs no turn.
        let _ = self.commands.send(Message::Continue);
    }
}
