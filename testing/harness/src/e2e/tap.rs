//! `ottla tap` between a client and the broker, with every frame written to a file.

use crate::process::{self, Guard};
use crate::{files, launch};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

/// A running tap.
pub(crate) struct Tap {
    /// Where the client connects.
    pub(crate) address: SocketAddr,
    guard: Guard,
    frames: PathBuf,
}

impl Tap {
    /// Starts one for a client and returns when it takes connections.
    pub(crate) fn start(broker: SocketAddr, client: &str) -> Result<Tap, String> {
        let folder = files::fresh_folder(&format!("e2e/tap-{client}"))?;
        let frames = folder.join("frames.jsonl");
        let log = folder.join("tap.log");
        let address = process::local(process::free_port()?);
        let mut command = Command::new(launch::ottla::build()?);
        command.args(["tap", "--json", "--bytes", "--listen", &address.to_string()]);
        command.args(["--to", &broker.to_string()]);
        command.stdin(Stdio::null()).stdout(files::append(&frames)?).stderr(files::append(&log)?);
        let mut guard = Guard::start(&mut command)?;
        let outcome = guard.await_port(Duration::from_secs(30), address.port());
        outcome.map_err(|why| format!("ottla tap {why}; see {}", log.display()))?;
        Ok(Tap { address, guard, frames })
    }

    /// Ends it; returns the file of frames.
    pub(crate) fn stop(self) -> PathBuf {
        drop(self.guard);
        self.frames
    }
}
