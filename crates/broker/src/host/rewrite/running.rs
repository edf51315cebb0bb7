//! The life of a job in the host: starts its thread, hands its parts to the state machine in pieces, and reports it.

use super::Rewriter;
use super::error::{JobError, catching_panics};
use super::job::{Job, JobResult};
use super::log_window::SharedWindow;
use super::shares::{Progress, SharedJob};
use crate::host::Message;
use crate::observe::serial_time::count_cpu;
use ottla_core::Shard;
use ottla_core::maintenance::{self, JobFailure, JobId, JobKind, JobReport};
use ottla_core::partitions::{Install, InstallParts};
use ottla_types::{LogPosition, Millis};
use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;

/// The maximum number of ranges to install per turn.
const INSTALLS_PER_TURN: usize = 64;

pub(super) struct RunningJob {
    kind: JobKind,
    since: Millis,
    stage: Stage,
}

enum Stage {
    OnThread(JoinHandle<()>),
    /// In a host without threads, whose driver runs it.
    Stepping(SharedJob),
    /// Its result is on the way to the state machine.
    Reporting,
    Installing(Box<Installation>),
}

struct Installation {
    remaining: VecDeque<Install>,
    report: JobReport,
    written_bytes: u64,
}

impl Rewriter {
    pub(super) fn start(&mut self, now: Millis, planned: maintenance::Job) {
        let maintenance::Job { id, kind, cost, memory_bytes, log_memory_bytes, borrows_reserve, task } =
            planned;
        tracing::debug!(id = id.0, ?kind, bytes = cost.bytes, parts = cost.parts, "job started");
        let mut job = Job {
            runs: self.runs.clone(),
            reader: self.reader.clone(),
            buffer: memory_bytes,
            window: None,
            pace: self.pace.begin(kind == JobKind::Flush),
        };
        let workers = Arc::clone(&self.workers);
        let position = self.reader.end();
        let max_shares = self.max_shares;
        let divide = move || {
            job.window = SharedWindow::for_task(&task, log_memory_bytes);
            let loan = borrows_reserve.then(|| job.reader.borrow_reserve()).flatten();
            SharedJob::divide(job, task, cost.bytes, &workers, position, max_shares).with_loan(loan)
        };
        let stage = if self.reader.is_driven() { Stage::Stepping(divide()) } else { self.spawn(id, divide) };
        self.jobs.insert(id, RunningJob { kind, since: now, stage });
        self.count_running(kind);
    }

    fn spawn(&self, id: JobId, divide: impl FnOnce() -> SharedJob + Send + 'static) -> Stage {
        let commands = self.commands.clone();
        let metrics = Arc::clone(&self.metrics);
        let work = move || {
            let result = catching_panics(|| divide().run());
            commands.report(Message::RunsWritten(id, Box::new(result)));
        };
        let thread = std::thread::Builder::new().name("ottla-rewrite".to_owned());
        match thread.spawn(move || count_cpu(&metrics.serial.rewriting_cpu_nanos, work)) {
            Ok(thread) => Stage::OnThread(thread),
            Err(error) => {
                self.commands.report(Message::RunsWritten(id, Box::new(Err(JobError::Thread(error)))));
                Stage::Reporting
            }
        }
    }

    fn count_running(&self, kind: JobKind) {
        self.metrics_of(kind).running.set(self.jobs.values().filter(|job| job.kind == kind).count() as u64);
    }

    /// Without threads: the jobs that have steps left.
    pub(in crate::host) fn unfinished_jobs(&self) -> Vec<(JobId, JobKind)> {
        let stepping = self.jobs.iter().filter(|(_, job)| matches!(job.stage, Stage::Stepping(_)));
        stepping.map(|(id, job)| (*id, job.kind)).collect()
    }

    /// Without threads: does up to `steps` steps of a job, and fewer if it waits for a replica.
    pub(in crate::host) fn step(&mut self, id: JobId, steps: usize) {
        let Some(RunningJob { stage, .. }) = self.jobs.get_mut(&id) else { return };
        for _ in 0..steps {
            let Stage::Stepping(job) = stage else { return };
            match job.step() {
                Progress::Advanced => {}
                Progress::Blocked => return,
                Progress::Finished => {
                    self.commands.report(Message::RunsWritten(id, Box::new(job.collect())));
                    *stage = Stage::Reporting;
                }
            }
        }
    }

    /// A job has written its runs, or has failed.
    pub(in crate::host) fn written(
        &mut self,
        now: Millis,
        shard: &Shard,
        id: JobId,
        result: Result<JobResult, JobError>,
    ) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let kind = job.kind;
        match result {
            Ok(JobResult { installs, bytes, report }) => {
                let installation = Installation { remaining: installs.into(), report, written_bytes: bytes };
                job.stage = Stage::Installing(Box::new(installation));
                self.metrics.rewritten.add(bytes);
                self.metrics_of(kind).written_bytes.add(bytes);
            }
            Err(error) => {
                if !matches!(error, JobError::Stopped) {
                    self.metrics.rewrites_failed.add(1);
                    tracing::warn!(?kind, %error, "a background job has failed; nothing is lost, and it will be retried");
                }
                let damaged_at = match error {
                    JobError::Damaged { position, .. } => Some(LogPosition(position)),
                    _ => None,
                };
                self.finish(now, shard, id, Err(JobFailure { damaged_at }));
            }
        }
    }

    /// The next parts to install, those of a flush first. Call [`Rewriter::installed`] after submitting them.
    pub(in crate::host) fn installs(&mut self) -> Option<(JobId, InstallParts)> {
        let installing = self.jobs.iter_mut().filter_map(|(id, job)| match &mut job.stage {
            Stage::Installing(installation) => Some((job.kind, *id, &mut installation.remaining)),
            _ => None,
        });
        let (_, id, remaining) = installing.min_by_key(|(kind, ..)| *kind != JobKind::Flush)?;
        self.accepted = 0;
        let count = remaining.len().min(INSTALLS_PER_TURN);
        Some((id, InstallParts { installs: remaining.drain(..count).collect() }))
    }

    /// If these were the last parts of a flush that copied batches, returns the bytes it wrote and how long it took.
    pub(in crate::host) fn installed(
        &mut self,
        now: Millis,
        shard: &Shard,
        id: JobId,
    ) -> Option<(u64, Millis)> {
        self.request_turn();
        let job = self.jobs.get_mut(&id)?;
        let Stage::Installing(installation) = &mut job.stage else { return None };
        installation.report.installed += self.accepted;
        if !installation.remaining.is_empty() {
            return None;
        }
        let kind = job.kind;
        let bytes = installation.written_bytes;
        let duration = now.since(job.since);
        let report = std::mem::take(&mut installation.report);
        self.has_deleted |= !report.deleted_from.is_empty();
        tracing::debug!(id = id.0, ?kind, bytes, ms = duration.0, "job finished");
        self.metrics_of(kind).jobs.add(1);
        self.finish(now, shard, id, Ok(report));
        (kind == JobKind::Flush && bytes > 0).then_some((bytes, duration))
    }

    fn finish(&mut self, now: Millis, shard: &Shard, id: JobId, outcome: Result<JobReport, JobFailure>) {
        if let Some(job) = self.jobs.remove(&id) {
            self.count_running(job.kind);
        }
        let actions = self.planner.finish(now, shard, id, outcome);
        self.carry_out(now, actions);
    }

    /// Ends the jobs that are under way. They are planned again after the next start.
    pub(in crate::host) fn stop(&mut self) {
        self.pace.stop();
        for job in std::mem::take(&mut self.jobs).into_values() {
            // A job's thread runs the state machine when it reports, so it may be the one that stops the host.
            if let Stage::OnThread(thread) = job.stage
                && thread.thread().id() != std::thread::current().id()
            {
                // If the thread panicked, the panic has already been reported.
                let _ = thread.join();
            }
        }
    }
}
