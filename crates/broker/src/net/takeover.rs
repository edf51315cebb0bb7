//! A replica that takes over, or that reloads its state, keeps the connections of its clients (decision 65).
//!
//! The node gets a new runtime and a new context for its new role. In between, a connection exists only as a
//! [`KeptConnection`]: its socket, who the client is, and the bytes of the requests that have no response yet.

use super::ConnectionInfo;
use super::reset::Reset;
use crate::limits::FrameBounds;
use crate::security::crypto::DuplexStream;
use bytes::BytesMut;
use std::fmt;
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::net::TcpStream;

/// Tells the connections of a listener that they are suspended instead of closed. The default never does.
#[derive(Clone, Debug, Default)]
pub(super) struct Takeover(Option<Arc<AtomicBool>>);

impl Takeover {
    pub(super) fn possible() -> Takeover {
        Takeover(Some(Arc::default()))
    }

    /// It wakes no task, so the listener's stop signal must follow.
    pub(super) fn begin(&self) {
        if let Some(has_begun) = &self.0 {
            has_begun.store(true, Ordering::Release);
        }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.0.as_ref().is_some_and(|has_begun| has_begun.load(Ordering::Acquire))
    }
}

/// A connection between two roles of its node. Dropping it resets the connection.
pub(crate) struct KeptConnection<S> {
    pub(super) stream: KeptStream,
    pub(super) reset: Reset,
    pub(super) state: KeptState<S>,
}

impl<S> fmt::Debug for KeptConnection<S> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("KeptConnection").field("peer", &self.state.info.peer).finish_non_exhaustive()
    }
}

/// A socket that is still registered with the runtime of the previous role.
pub(super) enum KeptStream {
    Plain(TcpStream),
    Encrypted(Box<dyn DuplexStream>, Relocation),
}

/// Everything that is kept of a connection besides its socket.
pub(super) struct KeptState<S> {
    pub(super) info: ConnectionInfo,
    pub(super) session: S,
    /// The login of the session shares them.
    pub(super) bounds: Arc<FrameBounds>,
    /// What was read from the socket and has no response yet. It begins at the start of a frame.
    pub(super) unanswered: BytesMut,
}

/// Tells a socket beneath TLS, which its owner cannot reach, to register with the runtime that polls it next.
#[derive(Clone, Debug, Default)]
pub(super) struct Relocation(Arc<AtomicBool>);

impl Relocation {
    pub(super) fn request(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(super) fn apply(&self, socket: &mut TcpStream) -> io::Result<()> {
        if self.0.load(Ordering::Relaxed) {
            *socket = on_this_runtime(socket)?;
            self.0.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

/// Another descriptor of the same connection. Closing the first one is then invisible to the client.
pub(super) fn on_this_runtime(socket: &TcpStream) -> io::Result<TcpStream> {
    TcpStream::from_std(socket.as_fd().try_clone_to_owned()?.into())
}
