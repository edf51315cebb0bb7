//! The binary of Ottla, and the command `ottla serve` of a node.

use super::{Node, Storage};
use crate::process;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The bucket of e2e/bucket/store, and the prefix of the nodes.
pub(crate) const BUCKET: &str = "s3://events/test";

/// The binary that `OTTLA_BINARY` names, or else the place of the release build.
pub fn binary() -> PathBuf {
    std::env::var_os("OTTLA_BINARY").map_or_else(|| process::built("release/ottla"), PathBuf::from)
}

/// Builds Ottla as users run it, unless `OTTLA_BINARY` names a binary. Returns [`binary`].
pub fn build() -> Result<PathBuf, String> {
    if std::env::var_os("OTTLA_BINARY").is_none() {
        process::run(&process::root(), &["cargo", "build", "--release", "-p", "ottla"])?;
    }
    Ok(binary())
}

pub(super) fn command(binary: &Path, node: &Node) -> Command {
    let mut command = Command::new(binary);
    command.args(["serve", "--listen", &node.address().to_string()]);
    match node.storage {
        Storage::Folder => command.arg("--data").arg(node.data()),
        Storage::Custom => &mut command,
        Storage::Memory => command.arg("--memory"),
        Storage::Bucket(port) => {
            use_store_at(command.args(["--bucket", &node.bucket]), (node.store_host, port).into())
        }
    };
    command.args(node.wal.iter().map(|url| format!("--wal={url}"))).env_remove("PGPASSWORD");
    // Each setting is given only if it is needed, because clients see which ones differ from the defaults.
    if node.listeners.is_empty() {
        command.args(node.advertised.iter().map(|address| format!("--advertise={address}")));
    } else {
        command.arg(format!("--set=listeners={}", node.bound_listeners("")));
    }
    if node.listeners.iter().any(|listener| listener.advertised.is_some() || node.advertised.is_some()) {
        command.arg(format!("--set=advertised.listeners={}", node.advertised_listeners()));
    }
    if node.listeners.iter().any(|listener| listener.name != listener.protocol) {
        command.arg(format!("--set=listener.security.protocol.map={}", node.protocol_map()));
    }
    command.args(node.settings.iter().map(|(name, value)| format!("--set={name}={value}")));
    command.args(&node.flags);
    command
}

pub(crate) fn use_bucket(command: &mut Command, port: u16) -> &mut Command {
    use_store(command.args(["--bucket", BUCKET]), port)
}

pub(crate) fn use_store(command: &mut Command, port: u16) -> &mut Command {
    use_store_at(command, process::local(port))
}

fn use_store_at(command: &mut Command, store: SocketAddr) -> &mut Command {
    command.args(["--bucket-endpoint", &format!("http://{store}")]);
    use_credentials(command).env("NO_PROXY", store.ip().to_string())
}

/// As [`use_store`], for a shell that runs commands of Ottla.
pub(crate) fn use_store_by_variables(command: &mut Command, port: u16) -> &mut Command {
    let endpoint = format!("http://127.0.0.1:{port}");
    use_credentials(command.env("OTTLA_BUCKET_ENDPOINT", &endpoint).env("AWS_ENDPOINT_URL_S3", &endpoint))
}

/// The credentials are those of e2e/bucket/store.
fn use_credentials(command: &mut Command) -> &mut Command {
    command.env_remove("OTTLA_DATA").env_remove("OTTLA_WAL").envs([
        ("AWS_ACCESS_KEY_ID", "ottla"),
        ("AWS_SECRET_ACCESS_KEY", "ottla-secret"),
        ("NO_PROXY", "127.0.0.1"),
    ])
}
