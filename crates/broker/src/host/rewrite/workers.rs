//! Jobs on other nodes. The leader plans a job and installs its result, and replicas read and write the bytes.
//!
//! ```text
//!   leader's job thread    split ──▶ an assignment for each idle replica ──▶ wait ──▶ one result
//!                                                                             │ a replica fails or leaves
//!                                                                             └──▶ the leader does that share
//! ```
//! A replica writes only under run numbers that the leader has reserved for this assignment. So whatever a failed one
//! leaves behind is an orphan (C-30).

use super::assignment::{JobAssignment, JobOutcome};
use super::error::JobError;
use super::job::{Job, JobResult};
use super::pace::Pace;
use super::shares::split_tail;
use super::task::Task;
use ottla_core::config::Settings;
use ottla_store::LogReader;
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::LogPosition;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

/// How often the leader's job thread looks whether a replica has finished, or the job must end.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The replicas that wait for a job, in the order in which they get one.
#[derive(Debug, Default)]
pub(crate) struct Workers {
    idle: Mutex<VecDeque<oneshot::Sender<Delegation>>>,
}

/// A job on its way to a replica. Dropping it counts as a failure of the job.
#[derive(Debug)]
pub(crate) struct Delegation {
    pub(crate) assignment: JobAssignment,
    /// Closed if the leader no longer wants the result.
    pub(crate) outcome: oneshot::Sender<JobOutcome>,
}

impl Workers {
    /// A replica waits for a job, until the receiver is dropped.
    pub(crate) fn next_job(&self) -> oneshot::Receiver<Delegation> {
        let (sender, receiver) = oneshot::channel();
        self.idle().push_back(sender);
        receiver
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<oneshot::Sender<Delegation>>> {
        let mut idle = self.idle.lock();
        idle.retain(|worker| !worker.is_closed());
        idle
    }

    /// The receiver fails if no replica is idle.
    fn assign(&self, assignment: JobAssignment) -> oneshot::Receiver<JobOutcome> {
        let (outcome, receiver) = oneshot::channel();
        drop(self.idle().pop_front().map(|worker| worker.send(Delegation { assignment, outcome })));
        receiver
    }
}

impl Job {
    /// Runs a task that was planned when the log ended at `position`: on replicas, if any is idle, else on `threads`.
    pub(super) fn run_anywhere(
        &mut self,
        task: Task,
        workers: &Workers,
        position: LogPosition,
        threads: usize,
    ) -> Result<JobResult, JobError> {
        let idle = workers.idle().len();
        self.pace.gives_way = matches!(&task, Task::Compact(work) if work.gives_way);
        let shares = match task {
            Task::Tail(ranges) if idle > 0 => split_tail(ranges, idle, self.buffer),
            Task::Merge(_) | Task::Compact(_) if idle > 0 => vec![task],
            task => return self.run_in_shares(task, threads),
        };
        let assign = |share: &Task| {
            let mut assignment = JobAssignment::of(share);
            let numbers = self.runs.reserve_numbers(assignment.max_runs());
            assignment.position = position.0;
            (assignment.first_run, assignment.end_run) = (numbers.start, numbers.end);
            (numbers, workers.assign(assignment))
        };
        let (numbers, outcomes): (Vec<_>, Vec<_>) = shares.iter().map(assign).unzip();
        let mut result = JobResult::default();
        let collected = self.collect(&shares, outcomes, &mut result);
        let mut unused: BTreeSet<u64> =
            numbers.into_iter().flatten().chain(result.ends.keys().copied()).collect();
        unused.iter().for_each(|run| self.runs.add(*run));
        unused.retain(|run| collected.is_err() || !result.ends.contains_key(run));
        self.runs.remove(&Vec::from_iter(unused));
        collected.map(|()| result)
    }

    fn collect(
        &mut self,
        shares: &[Task],
        outcomes: Vec<oneshot::Receiver<JobOutcome>>,
        all: &mut JobResult,
    ) -> Result<(), JobError> {
        for (share, mut outcome) in shares.iter().zip(outcomes) {
            let outcome = loop {
                self.pace.check()?;
                match outcome.try_recv() {
                    Err(TryRecvError::Empty) => std::thread::sleep(POLL_INTERVAL),
                    outcome => break outcome.ok(),
                }
            };
            let result = outcome.and_then(JobOutcome::result).map_or_else(|| self.run(share), Ok)?;
            all.add(result);
        }
        Ok(())
    }
}

/// A job that a replica runs for the leader. Dropping it ends the job at its next step.
pub(crate) struct ReplicaJob {
    pace: Pace,
    /// Fails if the job has failed.
    pub(crate) outcome: oneshot::Receiver<JobOutcome>,
}

impl ReplicaJob {
    /// The replica must have applied the log up to the position of the assignment.
    pub(crate) fn start(assignment: &JobAssignment, reader: LogReader, settings: &Settings) -> ReplicaJob {
        let (mut pace, (sender, outcome)) = (Pace::new(reader.clone(), true), oneshot::channel());
        let runs = reader.runs().with_numbers(assignment.first_run..assignment.end_run);
        let mut job = Job { runs, reader, buffer: settings.rewrite_buffer, pace: pace.begin() };
        let task = assignment.task(settings.cleaner_buffer);
        let work = move || match task.map(|task| job.run(&task)) {
            Some(Ok(result)) => drop(sender.send(JobOutcome::of(result))),
            Some(Err(JobError::Stopped)) => {}
            Some(Err(error)) => tracing::warn!(%error, "a job has failed; the leader does it instead"),
            None => tracing::warn!("a job cannot be decoded; the leader does it instead"),
        };
        // Without a thread, the sender is dropped.
        if let Err(error) = std::thread::Builder::new().name("ottla-rewrite".to_owned()).spawn(work) {
            tracing::warn!(%error, "cannot start a thread for a job; the leader does it instead");
        }
        ReplicaJob { pace, outcome }
    }
}

impl Drop for ReplicaJob {
    fn drop(&mut self) {
        self.pace.stop();
    }
}
