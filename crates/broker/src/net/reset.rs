//! A node of a cluster resets the young connections that it cuts, instead of closing them in the orderly way.
//!
//! During a takeover clients reconnect, and the leader change may interrupt their first request. franz-go interprets an
//! end of stream before the first response as a security misconfiguration, and fails its buffered records. All clients
//! retry after a reset. But TCP sends a reset only once, and a client that misses it waits until it times out. So an
//! established connection is closed with a FIN, which TCP retransmits.

use ottla_wire::ApiKey;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};

/// What precedes a client's first real request.
const GREETINGS: [ApiKey; 3] = [ApiKey::API_VERSIONS, ApiKey::SASL_HANDSHAKE, ApiKey::SASL_AUTHENTICATE];

/// Decides how one socket is closed. Clones share the decision. The default never resets.
#[derive(Clone, Debug, Default)]
pub(super) struct Reset(Option<Arc<Decision>>);

#[derive(Debug, Default)]
struct Decision {
    is_wanted: AtomicBool,
    greetings: AtomicUsize,
    responses: AtomicUsize,
}

impl Reset {
    /// From here on, the kernel also resets the connection if the process is killed.
    pub(super) fn arm(socket: &TcpStream) -> Reset {
        Reset(socket.set_zero_linger().is_ok().then(Arc::default))
    }

    /// A reset discards unsent bytes, so it is not wanted after a response that the client must see.
    pub(super) fn set_wanted(&self, is_wanted: bool) {
        if let Some(decision) = &self.0 {
            decision.is_wanted.store(is_wanted, Relaxed);
        }
    }

    pub(super) fn note_request(&self, frame: &[u8]) {
        if let Some(decision) = &self.0
            && GREETINGS.iter().any(|key| frame.starts_with(&key.0.to_be_bytes()))
        {
            decision.greetings.fetch_add(1, Relaxed);
        }
    }

    pub(super) fn count_responses(&self, count: usize) {
        if let Some(decision) = &self.0 {
            decision.responses.fetch_add(count, Relaxed);
        }
    }

    /// Must be called before the socket is closed. Returns whether closing it resets the connection.
    pub(super) fn prepare_close(&self, socket: &TcpStream) -> bool {
        let Some(decision) = &self.0 else { return false };
        let is_young = decision.responses.load(Relaxed) <= decision.greetings.load(Relaxed);
        #[expect(deprecated, reason = "only a linger above zero blocks a thread")]
        let is_reset = (is_young && decision.is_wanted.load(Relaxed)) || socket.set_linger(None).is_err();
        is_reset
    }
}

/// The writing half of a socket without TLS. Dropping a bare half sends the end of the stream.
pub(super) struct PlainSink {
    half: Option<OwnedWriteHalf>,
    reset: Reset,
}

impl PlainSink {
    pub(super) fn new(half: OwnedWriteHalf, reset: Reset) -> PlainSink {
        PlainSink { half: Some(half), reset }
    }

    pub(super) fn half(&mut self) -> &mut OwnedWriteHalf {
        let Some(half) = &mut self.half else { unreachable!("the sink ends when its half is taken") };
        half
    }

    /// The whole socket again. `source` must be the other half of it.
    pub(super) fn reunite(mut self, source: OwnedReadHalf) -> TcpStream {
        let socket = self.half.take().and_then(|half| half.reunite(source).ok());
        let Some(socket) = socket else { unreachable!("the halves are of one socket") };
        socket
    }
}

impl Drop for PlainSink {
    fn drop(&mut self) {
        if let Some(half) = self.half.take()
            && self.reset.prepare_close(half.as_ref())
        {
            half.forget();
        }
    }
}
