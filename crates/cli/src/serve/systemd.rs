//! Tells systemd how `ottla serve` is doing, by the protocol of sd_notify(3). Without `NOTIFY_SOCKET` it does nothing.
//!
//! A broker is ready when it serves clients, or is a spare. A node of a cluster that changes its role stays ready for
//! systemd, which has no way back to "activating"; only its status line changes.

use std::convert::Infallible;
use std::ffi::OsStr;
use std::io;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const SOCKET_VARIABLE: &str = "NOTIFY_SOCKET";
/// How often a start asks for more time, and how much it asks for.
const EXTENSION_INTERVAL: Duration = Duration::from_secs(2);
const EXTENSION: Duration = Duration::from_secs(60);
/// How long a message waits for room in systemd's queue.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);

static HAS_BEEN_READY: AtomicBool = AtomicBool::new(false);

/// Announces the start of the broker, or of the next role of a node. The first start extends systemd's timeout until
/// this future is dropped, because the replay of a log has no time limit.
pub(crate) async fn starting() -> Infallible {
    if HAS_BEEN_READY.load(Ordering::Relaxed) {
        notify("STATUS=joining the cluster again");
    } else {
        let extension = format!("EXTEND_TIMEOUT_USEC={}\nSTATUS=opening the log", EXTENSION.as_micros());
        while !HAS_BEEN_READY.load(Ordering::Relaxed) && notify(&extension) {
            tokio::time::sleep(EXTENSION_INTERVAL).await;
        }
    }
    std::future::pending().await
}

/// Announces that the broker serves. `systemctl status` shows the description.
pub(crate) fn ready(description: &str) {
    HAS_BEEN_READY.store(true, Ordering::Relaxed);
    // The description has the name of a folder, and a line break would begin another assignment.
    notify(&format!("READY=1\nSTATUS={}", description.replace(char::is_control, " ")));
}

pub(crate) fn stopping() {
    notify("STOPPING=1\nSTATUS=stopping");
}

/// Returns whether the message was sent.
fn notify(message: &str) -> bool {
    let Some(name) = std::env::var_os(SOCKET_VARIABLE).filter(|name| !name.is_empty()) else { return false };
    send(&name, message)
        .inspect_err(|error| tracing::warn!(%error, socket = ?name, "cannot notify systemd"))
        .is_ok()
}

fn send(name: &OsStr, message: &str) -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_TIMEOUT))?;
    socket.send_to_addr(message.as_bytes(), &address(name)?).map(drop)
}

/// A name that begins with `@` is in Linux's abstract namespace.
fn address(name: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = name.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(name)
}
