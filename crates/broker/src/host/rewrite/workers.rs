//! Jobs on other nodes. The leader plans a job and installs its result, and replicas read and write the bytes.
//!
//! ```text
//!   leader's job thread    split ──▶ an assignment for each idle replica ──▶ wait ──▶ one result
//!                                                                             │ a replica fails, leaves or is slow
//!                                                                             └──▶ the leader does that share
//! ```
//! A replica writes only under run numbers that the leader has reserved for this assignment. So whatever a failed one
//! leaves behind is an orphan (C-30).

use super::assignment::{JobAssignment, JobOutcome};
use super::error::JobError;
use super::execution::Execution;
use super::job::{Job, JobResult};
use super::log_window::SharedWindow;
use super::pace::Pace;
use ottla_core::config::Settings;
use ottla_core::maintenance::Task;
use ottla_store::LogReader;
use ottla_sync::{Mutex, MutexGuard};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::sync::oneshot;

/// How long a step of a job takes on a simulated replica.
const SIMULATED_STEP: Duration = Duration::from_millis(20);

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
    /// Registers a replica as waiting for a job, until the receiver is dropped.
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

    pub(super) fn idle_count(&self) -> usize {
        self.idle().len()
    }

    /// The receiver fails if no replica is idle.
    pub(super) fn assign(&self, assignment: JobAssignment) -> oneshot::Receiver<JobOutcome> {
        let (outcome, receiver) = oneshot::channel();
        drop(self.idle().pop_front().map(|worker| worker.send(Delegation { assignment, outcome })));
        receiver
    }
}

/// Runs a job on a replica, which must have applied the log up to the position of the assignment. Returns none if the
/// leader has to do it instead. Dropping the future ends the job at its next step.
pub(crate) async fn run_for_leader(
    assignment: &JobAssignment,
    reader: LogReader,
    settings: &Settings,
) -> Option<JobOutcome> {
    let Some(task) = assignment.task(settings.cleaner_buffer) else {
        tracing::warn!(
            "this version cannot run a job assigned by the leader; the leader will run it instead"
        );
        return None;
    };
    let pace = StopOnDrop(Pace::new(&reader, !reader.is_driven()));
    // A replica does not know how full the tail is.
    pace.0.set_hurried(matches!(task, Task::Tail(_)));
    let runs = reader.runs().with_numbers(assignment.first_run..assignment.end_run);
    let window = SharedWindow::for_task(&task, settings.memory.flush);
    let job = Job { runs, reader, buffer: settings.rewrite_buffer, window, pace: pace.0.begin(true) };
    match execute(Execution::new(job, task)).await {
        // Only the leader knows whether a run should exist, so it confirms damage itself.
        Ok(result) => result.report.damaged.is_empty().then(|| JobOutcome::of(result)),
        Err(error) => {
            tracing::warn!(%error, "a job has failed; the leader will run it instead");
            None
        }
    }
}

async fn execute(mut execution: Execution) -> Result<JobResult, JobError> {
    while execution.job.reader.is_driven() {
        tokio::time::sleep(SIMULATED_STEP).await;
        if let Some(result) = execution.step() {
            return result;
        }
    }
    let (sender, result) = oneshot::channel();
    let thread = std::thread::Builder::new().name("ottla-rewrite".to_owned());
    thread.spawn(move || drop(sender.send(execution.run()))).map_err(JobError::Thread)?;
    result.await.unwrap_or(Err(JobError::Stopped))
}

struct StopOnDrop(Pace);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}
