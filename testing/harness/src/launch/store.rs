//! An S3-compatible server (versitygw) for brokers with a bucket.

use crate::files;
use crate::process::{self, Guard, ReservedPort};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The first start compiles the server.
const START_LIMIT: Duration = Duration::from_secs(1800);

/// A server with one empty bucket. It is stopped when this is dropped.
pub(crate) struct Store {
    pub(crate) guard: Guard,
    pub(crate) port: ReservedPort,
    folder: PathBuf,
}

impl Store {
    /// Compiles the server unless it is installed. A driver whose cases run at once calls this first, so that they do
    /// not each compile it.
    pub(crate) fn install() -> Result<(), String> {
        process::run(&process::root(), &["e2e/bucket/store", "versitygw"])
    }

    pub(crate) fn start(folder: &Path) -> Result<Store, String> {
        let port = ReservedPort::new()?;
        let mut command = Command::new(process::root().join("e2e/bucket/store"));
        command.arg("versitygw").arg(port.number.to_string()).arg(folder).stdout(Stdio::null());
        let log = folder.with_extension("log");
        files::write(&log, "")?;
        command.stderr(files::append(&log)?);
        let mut guard = Guard::start(&mut command)?;
        guard
            .await_port(START_LIMIT, port.number)
            .map_err(|why| format!("versitygw {why}; see {}", log.display()))?;
        Ok(Store { guard, port, folder: folder.to_owned() })
    }

    pub(crate) fn has_data_objects(&self) -> bool {
        self.folder.join("events/test/data").read_dir().is_ok_and(|mut objects| objects.next().is_some())
    }
}
