//! An S3-compatible server (versitygw) for brokers with a bucket.

use crate::process::{self, Guard};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

/// A server with one empty bucket. It is stopped when this is dropped.
pub(crate) struct Store {
    pub(crate) port: u16,
    pub(crate) guard: Guard,
}

impl Store {
    pub(crate) fn start(folder: &Path) -> Result<Store, String> {
        let (port, mut command) =
            (process::free_port()?, Command::new(process::root().join("e2e/bucket/store")));
        let mut guard =
            Guard::start(command.arg("versitygw").arg(port.to_string()).arg(folder).stdout(Stdio::null()))?;
        while TcpStream::connect(process::local(port)).is_err() {
            if let Some(status) = guard.ended()? {
                return Err(format!("versitygw ended with {status}"));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(Store { port, guard })
    }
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
