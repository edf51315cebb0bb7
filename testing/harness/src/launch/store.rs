//! An S3-compatible server (versitygw) for brokers with a bucket.

use crate::process::{self, Guard, ReservedPort};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// A server with one empty bucket. It is stopped when this is dropped.
pub(crate) struct Store {
    pub(crate) port: u16,
    pub(crate) guard: Guard,
    folder: PathBuf,
    _reserved: ReservedPort,
}

impl Store {
    pub(crate) fn start(folder: &Path) -> Result<Store, String> {
        let reserved = ReservedPort::new()?;
        let (port, mut command) = (reserved.number, Command::new(process::root().join("e2e/bucket/store")));
        let mut guard =
            Guard::start(command.arg("versitygw").arg(port.to_string()).arg(folder).stdout(Stdio::null()))?;
        while TcpStream::connect(process::local(port)).is_err() {
            if let Some(status) = guard.ended()? {
                return Err(format!("versitygw ended with {status}"));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(Store { port, guard, folder: folder.to_owned(), _reserved: reserved })
    }

    pub(crate) fn has_data_objects(&self) -> bool {
        self.folder.join("events/test/data").read_dir().is_ok_and(|mut objects| objects.next().is_some())
    }
}

/// Makes a node write the batches of every acknowledged Produce to a data object while it is a replica.
pub(crate) fn use_data_objects(command: &mut Command, flush_ms: u32) {
    command.args([
        "--set=ottla.cluster.inline.max.bytes=0",
        &format!("--set=ottla.cluster.flush.ms={flush_ms}"),
    ]);
}

/// Makes a command of `ottla serve` use the store at this port instead of its data folder.
pub(crate) fn use_bucket(command: &mut Command, port: u16) -> &mut Command {
    command.args(["--bucket", "s3://events/test", "--bucket-endpoint", &format!("http://127.0.0.1:{port}")]);
    command.env_remove("OTTLA_DATA").envs([
        ("AWS_ACCESS_KEY_ID", "ottla"),
        ("AWS_SECRET_ACCESS_KEY", "ottla-secret"),
        ("NO_PROXY", "127.0.0.1"),
    ])
}
