//! A blocking connection to a broker.

use ottla_client::BlockingConnection;
use ottla_wire::Request;
use std::fmt::Display;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

/// The longest wait for an answer, unless the broker hangs.
const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) struct Connection(BlockingConnection);

impl Connection {
    /// Connects to `HOST:PORT`.
    pub(crate) fn open(address: &str) -> Result<Connection, String> {
        let failed = |e: &dyn Display| format!("{address}: {e}");
        let broker = address.to_socket_addrs().map_err(|e| failed(&e))?.next();
        let broker = broker.ok_or_else(|| failed(&"it has no address"))?;
        BlockingConnection::open(broker, "bench", PATIENCE).map(Connection).map_err(|e| failed(&e))
    }

    /// Sends a request and waits for its answer.
    pub(crate) fn call<R: Request>(&mut self, ask: &R, version: i16) -> Result<R::Response, String> {
        self.0.call(ask, version).map_err(|e| format!("{}: {e}", R::KEY.name()))
    }

    /// The socket, for a caller that continues without this type.
    pub(crate) fn into_stream(self) -> TcpStream {
        self.0.into_stream()
    }
}
