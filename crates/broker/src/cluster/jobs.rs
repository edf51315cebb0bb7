//! The connection over which a replica takes jobs from the leader.
//!
//! ```text
//!   idle ──a response with an assignment──▶ running: a report each second ──a report with the outcome──▶ idle
//! ```
//! Either side ends a job by closing the connection. The leader then does the job itself, if it still wants it.

use crate::host::{Delegation, Host, JobAssignment, JobOutcome, run_for_leader};
use crate::peers::network::{ClusterKey, PeerStream};
use crate::peers::requests::{self, PeerRequest, in_time};
use crate::peers::service::PrivateService;
use crate::timing::HEARTBEAT;
use ottla_core::config::Settings;
use ottla_store::LogReader;
use ottla_types::LogPosition;
use ottla_types::record::NodeAddress;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

/// A replica that is slow, or cannot write to the bucket, would delay every job that it takes.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);

#[derive(Clone, PartialEq, prost::Message)]
struct JobReport {
    #[prost(bool, tag = "1")]
    is_running: bool,
    #[prost(message, optional, tag = "2")]
    outcome: Option<JobOutcome>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct JobResponse {
    #[prost(message, optional, tag = "1")]
    assignment: Option<JobAssignment>,
}

/// The leader's side.
pub(super) async fn serve(
    host: &Host,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<Infallible> {
    let workers = host.workers().ok_or(io::ErrorKind::Unsupported)?;
    let mut running: Option<oneshot::Sender<JobOutcome>> = None;
    loop {
        let report: JobReport = request.decode_private()?;
        let mut response = JobResponse::default();
        if !report.is_running {
            // Mark the replica as idle before reporting the outcome, so that it can get the next job.
            let next = workers.next_job();
            if let Some((sender, outcome)) = running.take().zip(report.outcome) {
                drop(sender.send(outcome));
            }
            if let Ok(Ok(Delegation { assignment, outcome })) = timeout(HEARTBEAT, next).await {
                response.assignment = Some(assignment);
                running = Some(outcome);
            }
        }
        if running.as_ref().is_some_and(|sender| sender.is_closed()) {
            return Err(io::Error::other("the job is no longer needed"));
        }
        request.respond_private(&mut stream, &response).await?;
        request = in_time(PeerRequest::read(&mut stream)).await?;
    }
}

/// What a replica needs for jobs.
pub(super) struct Worker {
    pub(super) host: Host,
    pub(super) reader: LogReader,
    pub(super) settings: Settings,
}

impl Worker {
    /// The replica's side.
    pub(super) async fn take_jobs(&self, key: &ClusterKey, leader: &NodeAddress) -> io::Result<Infallible> {
        let mut stream = requests::connect(key, leader).await?;
        let mut outcome = None;
        loop {
            let report = JobReport { is_running: false, outcome: outcome.take() };
            let JobResponse { assignment } =
                requests::call_private(&mut stream, PrivateService::Jobs, &report).await?;
            let Some(assignment) = assignment else { continue };
            let mut job = Box::pin(self.run(assignment));
            outcome = loop {
                if let Ok(outcome) = timeout(HEARTBEAT, &mut job).await {
                    break outcome;
                }
                let report = JobReport { is_running: true, outcome: None };
                // The leader closes the connection if it has finished the job first.
                if requests::call_private::<JobResponse>(&mut stream, PrivateService::Jobs, &report)
                    .await
                    .is_err()
                {
                    break None;
                }
            };
            drop(job);
            if outcome.is_none() {
                drop(stream);
                sleep(PAUSE_AFTER_FAILURE).await;
                return Err(io::Error::other("a job has failed"));
            }
        }
    }

    /// None if the job has failed.
    async fn run(&self, assignment: JobAssignment) -> Option<JobOutcome> {
        self.host.replica()?.until_applied(LogPosition(assignment.position)).await;
        let outcome = run_for_leader(&assignment, self.reader.clone(), &self.settings).await;
        outcome.inspect(|_| self.host.metrics().jobs_for_leader.add(1))
    }
}
