//! Runs the background jobs that core's planner decides on.
//!
//! ```text
//!   planned ──▶ writing, on threads or replicas ──▶ installing, in pieces ──▶ reported to the planner
//!                  └── failed or panicked: its runs are removed ──────────────────▲
//! ```
//!
//! Partitions take over a run when it is durable. What it replaces is released when the record that says so is.

mod adopted;
mod assignment;
mod compact;
mod error;
mod evacuate;
mod execution;
mod index_repair;
mod inspect;
mod job;
mod log_window;
mod merge;
mod object_sweep;
mod outside_runs;
mod pace;
mod running;
mod shares;
mod tail;
mod workers;

pub(crate) use assignment::{JobAssignment, JobOutcome};
pub(super) use error::JobError;
pub(super) use job::JobResult;
pub(super) use outside_runs::write_runs;
pub(crate) use workers::{Delegation, Workers, run_for_leader};

use super::Message;
use super::mailbox::Mailbox;
use crate::Metrics;
use crate::observe::metrics::JobMetrics;
use crate::timing::HEARTBEAT;
use object_sweep::ObjectSweep;
use ottla_core::Shard;
use ottla_core::maintenance::{Action, Conditions, JobId, JobKind, Planner, ReplayBounds, Storage, Tail};
use ottla_store::{Log, LogReader, OpenError, RecoveryReport, Runs};
use ottla_types::record::{LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis};
use outside_runs::check_batches_exist;
use pace::Pace;
use running::RunningJob;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The least time between two updates of the debt metrics while jobs are running.
const DEBT_INTERVAL: Millis = Millis(1000);

/// The planner, and the jobs that it has started.
pub(super) struct Rewriter {
    pub(super) planner: Planner,
    jobs: BTreeMap<JobId, RunningJob>,
    /// The ranges that partitions have accepted since [`Rewriter::installs`] was last called.
    accepted: usize,
    /// A compaction has applied tombstones, and no erasure pass has been requested for that yet.
    pub(super) has_deleted: bool,
    /// The most threads that share a job.
    max_shares: usize,
    runs: Runs,
    pub(super) reader: LogReader,
    object_sweep: ObjectSweep,
    pub(super) workers: Arc<Workers>,
    pace: Pace,
    metrics: Arc<Metrics>,
    next_debt_update: Millis,
    commands: Mailbox,
}

impl Rewriter {
    /// Runs that nothing refers to are removed.
    ///
    /// # Errors
    /// A run that is referred to is missing.
    pub(super) fn new(
        now: Millis,
        shard: &Shard,
        log: &Log,
        recovered: &RecoveryReport,
        metrics: Arc<Metrics>,
        commands: Mailbox,
    ) -> Result<Rewriter, OpenError> {
        check_batches_exist(shard, log)?;
        let runs = log.runs();
        let used: BTreeSet<u64> = shard.partitions().runs().map(|(run, _)| run).collect();
        let removed = runs.settle(&used)?;
        if !removed.is_empty() {
            tracing::info!(
                runs = removed.len(),
                "removed runs that were released, or written but never installed"
            );
        }
        let reader = log.reader();
        let storage = Storage {
            segment_bytes: log.segment_size(),
            has_bucket: reader.has_bucket(),
            archive_start: reader.archive_start(),
            holes_free_space: reader.holes_free_space(),
        };
        let is_new_log = recovered.snapshot.is_none() && recovered.records == 0;
        let replayed = if is_new_log { LogPosition(0) } else { recovered.end };
        let mut planner = Planner::new(now, shard, storage, replayed);
        for segment in shard.partitions().adopted_segments() {
            if reader.adopted().is_ok_and(|adopted| !adopted.has_index(segment)) {
                planner.note_damaged_index(now, segment);
            }
        }
        Ok(Rewriter {
            planner,
            jobs: BTreeMap::new(),
            accepted: 0,
            has_deleted: false,
            max_shares: shard.catalog().settings().threads().rewrite,
            reader,
            object_sweep: ObjectSweep::new(shard),
            workers: Arc::default(),
            pace: Pace::new(&log.reader(), !log.is_driven()),
            runs,
            metrics,
            next_debt_update: now,
            commands,
        })
    }

    /// Takes note of a record before it is applied. See [`Planner::note`].
    pub(super) fn note(&mut self, now: Millis, shard: &Shard, record: &LogRecord, is_timer: bool) {
        self.accepted +=
            usize::from(matches!(record, LogRecord::Partitions(PartitionRecord::PartsInstalled(_))));
        self.planner.note(now, shard, record, is_timer);
    }

    /// Starts the jobs that are due. Returns false if the planner had nothing to do, so that its pins are unchanged.
    pub(super) fn consider(&mut self, now: Millis, shard: &Shard, log: &Log, conditions: Conditions) -> bool {
        let tail = Tail::of(shard.partitions(), conditions.end);
        self.pace.follow_tail(now, self.planner.tail_bound().fill(tail), self.planner.is_flushing());
        self.metrics.tail_bytes.set(tail.bytes);
        self.metrics.tail_batches.set(tail.batches);
        self.metrics.adopted_bytes.set(shard.partitions().adopted_bytes());
        if self.object_sweep.is_due(now) && !self.planner.is_flushing() {
            self.object_sweep.sweep(now, shard, log);
        }
        for segment in self.reader.take_damaged_indexes() {
            self.planner.note_damaged_index(now, segment);
        }
        if self.planner.deadline() <= now {
            self.planner.set_replay_bounds(ReplayBounds {
                first_segment: self.reader.first_replayed_segment(),
                history_start: self.reader.history_start(),
            });
        }
        let mut actions = Vec::new();
        if !self.planner.poll(now, shard, conditions, &mut actions) {
            return false;
        }
        self.carry_out(now, actions);
        self.metrics.runs.set(self.planner.run_count() as u64);
        self.metrics.maintenance.set_quarantined(self.planner.quarantined_runs());
        if self.jobs.is_empty() || self.next_debt_update <= now {
            self.next_debt_update = now.after(DEBT_INTERVAL);
            for kind in JobKind::ALL {
                self.metrics_of(kind).debt_bytes.set(self.planner.debt_bytes(now, shard, &conditions, kind));
            }
        }
        true
    }

    /// Schedules the deletion of the data objects that were released by this time. False if that has to wait.
    pub(super) fn sweep_objects_released_at(
        &mut self,
        time: Millis,
        now: Millis,
        shard: &Shard,
        log: &Log,
    ) -> bool {
        if shard.needed_objects().next == 0 {
            return true;
        }
        // A replica closes the numbers of its objects once per heartbeat.
        let is_possible =
            now.since(time) >= Millis(2 * HEARTBEAT.as_millis() as i64) && !self.planner.is_flushing();
        if is_possible {
            self.object_sweep.sweep(now, shard, log);
        }
        is_possible
    }

    fn carry_out(&mut self, now: Millis, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::Start(job) => self.start(now, *job),
                Action::RemoveRuns(runs) => self.runs.remove(&runs),
                Action::Punch(run, range) => self.runs.punch(run, range),
                Action::Continue => self.request_turn(),
            }
        }
    }

    fn metrics_of(&self, kind: JobKind) -> &JobMetrics {
        let all = &self.metrics.maintenance;
        match kind {
            JobKind::Flush => &all.flush,
            JobKind::Merge => &all.merge,
            JobKind::Compaction => &all.compaction,
            JobKind::Reclaim => &all.reclaim,
            JobKind::Erasure => &all.erasure,
        }
    }

    /// Requests another turn of the state machine.
    fn request_turn(&self) {
        // A host that has ended needs no turn.
        let _ = self.commands.send(Message::Continue);
    }
}
