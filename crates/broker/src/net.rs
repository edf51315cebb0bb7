//! Sockets: accepts connections, reads frames within limits, answers in the order of the requests.
//! It must not know Kafka's messages: a [`RequestHandler`] answers them.

mod acceptance;
mod connection;
mod connection_info;
mod handshake;
mod listener;
mod protocol_errors;
mod read_ahead;
mod request_budget;
mod request_reader;
mod reset;
mod response_budget;
mod response_packed;
mod response_writer;
mod takeover;
#[cfg(test)]
mod tests;

pub(crate) use connection::{CloseReason, Connection};
pub(crate) use connection_info::ConnectionInfo;
pub(crate) use handshake::HandshakeThread;
pub(crate) use listener::{ListenerTask, SharedByListeners};
pub(crate) use request_budget::{RequestBudget, RequestCharge};
pub(crate) use request_reader::RequestReader;
pub(crate) use response_budget::{ResponseBudget, ResponseCharge};
pub(crate) use response_packed::{PackedChunk, PackedResponse};
pub(crate) use response_writer::ResponseWriter;
pub(crate) use takeover::KeptConnection;

use crate::limits::FrameBounds;
use crate::observe::trace::{Arrival, Recording};
use crate::quota::{Admission, OpenCounts};
use bytes::Bytes;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// What a connection does once a request has been handled.
#[derive(Debug)]
pub(crate) enum Reply {
    /// It sends these chunks, which start with the length prefix. The charge is returned to the response budget when
    /// they are written.
    Send(Vec<Bytes>, Option<ResponseCharge>),
    /// As [`Reply::Send`], for a response that is kept compressed until it is written.
    SendPacked(Box<PackedResponse>, Option<ResponseCharge>),
    /// It sends nothing (Produce with acks 0).
    Nothing,
    /// It closes. The text gives the reason and goes to the log.
    Close(String),
    /// It sends these chunks and closes. The text gives the reason and goes to the log.
    SendAndClose(Vec<Bytes>, String),
    /// It carries out this reply and then begins no request for this long (KIP-219).
    Muted(Box<Reply>, Duration),
}

/// A [`Reply::Close`] reason that is not an error: every takeover interrupts the requests that replicas have forwarded.
pub(crate) const LEADER_LOST: &str = "the connection to the leader was lost";

/// Why a request was not begun.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BeginError {
    /// The request cannot be answered. The connection closes; the text gives the reason and goes to the log.
    Malformed(String),
    /// The arrays of the request take more memory than `begin` was given.
    NeedsMemory,
}

/// A request that has begun. It is polled once at that moment, and later in the order of the requests.
pub(crate) type ReplyFuture = Pin<Box<dyn Future<Output = Reply> + Send>>;

/// See [`RequestHandler::watch_silence`].
pub(crate) type SilenceWatch = Pin<Box<dyn Future<Output = &'static str> + Send>>;

/// A kind of request that may overlap with others of the same kind, so that they share log writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overlap {
    /// Requests with records.
    Records,
    /// Commits of offsets. They are small, and a client may send one for each record that it reads.
    Commits,
}

/// A write counts as in flight until this is dropped. The default counts nothing.
#[derive(Debug, Default)]
pub(crate) struct WriteInFlight {
    _counted: Option<tokio::sync::watch::Receiver<()>>,
}

impl WriteInFlight {
    pub(crate) fn new(counted: tokio::sync::watch::Receiver<()>) -> WriteInFlight {
        WriteInFlight { _counted: Some(counted) }
    }
}

/// A change in the number of connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectionEvent {
    /// A connection was accepted.
    Accepted,
    /// An accepted connection ended.
    Closed,
    /// A connection was closed because of the limits of connections.
    Rejected,
    /// The TLS handshake of an accepted connection failed.
    HandshakeFailed,
}

/// Answers the requests of connections.
pub(crate) trait RequestHandler: Send + Sync + 'static {
    /// What the handler keeps for each connection; the connection owns it.
    type Session: Send + 'static;

    /// Makes the session of a new connection. `bounds` are the sizes of frames that the connection may receive, which
    /// the session may change.
    fn open(&self, info: &ConnectionInfo, bounds: &Arc<FrameBounds>) -> Self::Session;

    /// Notes that the connection of a session has ended. Its requests that may overlap are still pending.
    fn close(&self, _session: &Self::Session) {}

    /// The part of a session that outlives a takeover; none if its connection must close. It refers to nothing of the
    /// node's current role.
    fn detach(&self, _session: &Self::Session) -> Option<Self::Session> {
        None
    }

    /// Continues a session that the handler of the previous role has detached.
    fn reopen(&self, session: Self::Session) -> Self::Session {
        session
    }

    /// Whether the node may restart this request in its next role, because doing so cannot apply it twice.
    fn may_repeat(&self, _session: &Self::Session, _frame: &Bytes) -> bool {
        false
    }

    /// None if this request must not begin yet, because a takeover is about to interrupt it. Otherwise the handover
    /// waits for the result, which the connection keeps until the request has begun.
    fn admit_request(&self, _frame: &[u8]) -> Option<WriteInFlight> {
        Some(WriteInFlight::default())
    }

    /// The sizes of frames that a new connection may receive.
    fn frame_bounds(&self) -> FrameBounds {
        FrameBounds::of_requests()
    }

    /// Starts handling a request. `frame` excludes the length prefix. The request's decoded arrays may use `memory`
    /// bytes.
    ///
    /// # Errors
    /// The request cannot be decoded, or only with more memory.
    fn begin(
        &self,
        session: &mut Self::Session,
        frame: Bytes,
        memory: usize,
        recording: Option<&Recording>,
    ) -> Result<ReplyFuture, BeginError>;

    /// Called after responses were sent. If the result completes before the next request arrives, the connection
    /// closes, for the reason that it gives.
    fn watch_silence(&self, _session: &Self::Session) -> Option<SilenceWatch> {
        None
    }

    /// Whether requests that arrive now are traced.
    fn is_recording(&self) -> bool {
        false
    }

    /// Begins the trace record of a request; none if the filter excludes the request.
    fn record(&self, _session: &Self::Session, _arrival: Arrival, _frame: &Bytes) -> Option<Box<Recording>> {
        None
    }

    /// Decides whether to serve a newly accepted connection.
    fn admit(&self, address: IpAddr, open: OpenCounts) -> Admission;

    /// How long the listener pauses before accepting the next connection.
    fn accept_pause(&self) -> Duration {
        Duration::ZERO
    }

    /// A counter that increases whenever muted connections may resume.
    fn unmutes(&self) -> u64 {
        0
    }

    /// Counts a connection that was opened, closed or rejected.
    fn connection_event(&self, event: ConnectionEvent);

    /// The kind of a request that may begin before earlier ones of that kind are answered. `head` is the whole request,
    /// or the first bytes of a large one, in which case the connection asks again when it has the rest.
    fn overlap(&self, head: &[u8]) -> Option<Overlap>;
}
