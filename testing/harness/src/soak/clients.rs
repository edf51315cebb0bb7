//! The process of e2e/soak, which produces, consumes and verifies.

use super::sample::Load;
use super::subject::Subject;
use crate::program::Running;
use crate::{files, process};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const SILENCE_LIMIT: Duration = Duration::from_secs(300);
const FINAL_READ_LIMIT: Duration = Duration::from_secs(1200);

/// Builds the program into the folder of one soak, so that several soaks can run at once.
pub(super) fn build(folder: &Path) -> Result<PathBuf, String> {
    let program = folder.join("clients");
    process::run(&process::root().join("e2e/soak"), &["go", "build", "-o", &program.to_string_lossy(), "."])?;
    Ok(program)
}

#[derive(Deserialize)]
struct Verification {
    tailed_records: u64,
    reread_records: u64,
    reread_seconds: f64,
}

pub(super) struct Clients {
    process: Running,
    loads: Receiver<Load>,
    verification: Receiver<Verification>,
    last_sample: Instant,
    log: PathBuf,
}

impl Clients {
    pub(super) fn start(program: &Path, subject: &Subject, flags: &[String]) -> Result<Clients, String> {
        let mut command = Command::new(program);
        command.arg(format!("-brokers={}", subject.bootstrap())).args(flags);
        let (load_sender, loads) = mpsc::channel();
        let (verification_sender, verification) = mpsc::channel();
        let process = Running::start(command, &subject.deployment.folder, "clients", move |line| {
            // The receivers are gone only after the soak has ended.
            if let Ok(load) = serde_json::from_str(line) {
                let _ = load_sender.send(load);
            } else if let Ok(verification) = serde_json::from_str(line) {
                let _ = verification_sender.send(verification);
            }
        })?;
        let log = subject.deployment.folder.join("clients.log");
        Ok(Clients { process, loads, verification, last_sample: Instant::now(), log })
    }

    pub(super) fn poll(&mut self) -> Result<Option<Load>, String> {
        match self.loads.recv_timeout(POLL_INTERVAL) {
            Ok(load) => {
                self.last_sample = Instant::now();
                Ok(Some(load))
            }
            Err(RecvTimeoutError::Timeout) if self.last_sample.elapsed() < SILENCE_LIMIT => Ok(None),
            Err(RecvTimeoutError::Timeout) => Err(self.failure("the clients print no samples")),
            Err(RecvTimeoutError::Disconnected) => Err(self.failure("the clients have exited")),
        }
    }

    /// Stops the producer, waits for the final read, and describes what was verified.
    pub(super) fn finish(&mut self) -> Result<String, String> {
        self.process.finish(FINAL_READ_LIMIT).map_err(|why| self.failure(&why))?;
        let result =
            self.verification.try_recv().map_err(|_| self.failure("the clients printed no result"))?;
        Ok(format!(
            "verified: {} records while tailing, and {} retained records again in {:.0} s",
            result.tailed_records, result.reread_records, result.reread_seconds
        ))
    }

    /// The samples that [`Clients::poll`] has not returned.
    pub(super) fn remaining(&self) -> impl Iterator<Item = Load> {
        self.loads.try_iter()
    }

    fn failure(&self, what: &str) -> String {
        let log = files::read(&self.log).unwrap_or_default();
        let reason = log.lines().find_map(|line| line.split_once("FAILED")).map_or("", |(_, reason)| reason);
        format!("{what}{reason}; see {}", self.log.display())
    }
}
