//! Runs one job on a thread of its own, and hands its parts to the state machine in pieces.

use super::error::JobError;
use super::job::{Job, JobResult};
use super::task::Task;
use super::{Busy, PAUSE, Rewriter, State};
use crate::host::Message;
use crate::observe::serial_time::count_cpu;
use ottla_core::partitions::InstallParts;
use ottla_types::{LogPosition, Millis};
use std::ops::Range;
use std::sync::Arc;

/// Partitions that a turn installs parts in.
const INSTALLS_PER_TURN: usize = 64;

impl Rewriter {
    /// Starts a job.
    pub(super) fn start(&mut self, now: Millis, reads: Range<LogPosition>, task: Task) {
        self.again_at = None;
        let mut job = Job {
            runs: self.runs.clone(),
            reader: self.reader.clone(),
            buffer: self.buffer,
            pace: self.pace.begin(),
        };
        let tail = matches!(task, Task::Tail(_));
        let compacts = if let Task::Compact(work) = &task { work.plan.len() as u64 } else { 0 };
        let commands = self.commands.clone();
        let workers = Arc::clone(&self.workers);
        let position = self.reader.end();
        let max_shares = self.max_shares;
        let work = move || {
            let written = job.run_anywhere(task, &workers, position, max_shares);
            commands.report(Message::RunsWritten(written));
        };
        self.state = State::Writing(Busy { since: now, reads, bytes: 0, tail, is_cleanup: false, compacts });
        if !self.threads {
            self.work = Some(Box::new(work));
            return;
        }
        let metrics = Arc::clone(&self.metrics);
        let work = move || count_cpu(&metrics.serial.rewriting_cpu_nanos, work);
        match std::thread::Builder::new().name("ottla-rewrite".to_owned()).spawn(work) {
            Ok(thread) => self.thread = Some(thread),
            Err(error) => self.fail(now, &JobError::Thread(error)),
        }
    }

    /// Without threads: whether a job waits to be done.
    pub(in crate::host) fn has_work(&self) -> bool {
        self.work.is_some()
    }

    /// Without threads: does the job that waits.
    pub(in crate::host) fn work(&mut self) {
        if let Some(work) = self.work.take() {
            work();
        }
    }

    /// A job has ended.
    pub(in crate::host) fn written(&mut self, now: Millis, result: Result<JobResult, JobError>) {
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
                self.request_turn();
            }
        }
    }

    pub(super) fn fail(&mut self, now: Millis, error: &JobError) {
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
    pub(in crate::host) fn installs(&mut self) -> Option<InstallParts> {
        let State::Installing(_, left) = &mut self.state else { return None };
        let count = left.len().min(INSTALLS_PER_TURN);
        Some(InstallParts { installs: left.drain(..count).collect() })
    }

    /// What [`Rewriter::installs`] gave was taken in. Tells what was managed in which time, once a tail job is done.
    pub(in crate::host) fn installed(&mut self, now: Millis) -> Option<(u64, Millis)> {
        let State::Installing(busy, left) = &self.state else { return None };
        self.request_turn();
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

    /// Ends what is under way; it is begun anew at the next start.
    pub(in crate::host) fn stop(&mut self) {
        self.pace.stop();
        if let Some(thread) = self.thread.take() {
            // A thread that panicked has said so already.
            let _ = thread.join();
        }
    }
}
