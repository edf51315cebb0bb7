//! The log of a folder or a bucket whose broker does not run, for a command that changes it.

use crate::config::Config;
use crate::error::StartError;
use crate::storage::{Environment, start_host, storage_name};
use ottla_broker::host::{Host, HostThread, RoleEnd, RunningHost};
use ottla_store::LogReader;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long to wait for the lease of a leader that was killed. It is several times as long as a takeover.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(8);
const TAKEOVER_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An open log. No broker can write to it while this exists, no client can connect, and nothing expires.
#[derive(Debug)]
pub struct OfflineLog {
    /// Takes the commands.
    pub host: Host,
    /// Reads the batches.
    pub reader: LogReader,
    /// The folder or the bucket, for messages.
    pub place: String,
    ended: watch::Receiver<Option<RoleEnd>>,
    thread: Option<HostThread>,
}

impl OfflineLog {
    /// Opens the storage that a broker with this configuration uses, and creates a log if there is none.
    ///
    /// # Errors
    /// A broker runs there, or the data cannot be read.
    pub fn open(config: &Config) -> Result<OfflineLog, StartError> {
        let place = storage_name(config);
        let mut running = start_host(config, &Environment::offline())?.running;
        if running.host.is_replica() {
            running =
                take_over(running).map_err(|source| StartError::Data { place: place.clone(), source })?;
        }
        let RunningHost { host, reader, ended, thread, .. } = running;
        Ok(OfflineLog { host, reader, place, ended, thread: Some(thread) })
    }

    /// Why the log has failed, if it has.
    pub fn failure(&self) -> Option<String> {
        self.ended.borrow().as_ref().map(|end| end.reason().to_owned())
    }
}

impl Drop for OfflineLog {
    fn drop(&mut self) {
        self.host.stop();
        drop(self.thread.take().map(HostThread::join));
    }
}

/// Follows the log until its leader has been silent for its lease.
fn take_over(replica: RunningHost) -> Result<RunningHost, Box<dyn std::error::Error + Send + Sync>> {
    let deadline = Instant::now() + TAKEOVER_TIMEOUT;
    while !replica.thread.is_finished() && Instant::now() < deadline {
        std::thread::sleep(TAKEOVER_POLL_INTERVAL);
    }
    replica.host.stop();
    Ok(replica.thread.join()?.ok_or("a cluster node is still running")?)
}
