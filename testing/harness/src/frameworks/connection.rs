//! The driver's own connection, which moves on to the next node until one of them serves a request.

use super::LIMIT;
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use std::any::type_name;
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A paused node accepts connections, but never responds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Connection {
    nodes: Vec<SocketAddr>,
    current: usize,
    open: Option<BlockingConnection>,
}

impl Connection {
    pub(super) fn new(nodes: Vec<SocketAddr>) -> Connection {
        Connection { nodes, current: 0, open: None }
    }

    /// Repeats the request until a response is a success.
    pub(super) fn call<R: Request>(
        &mut self,
        request: &R,
        version: i16,
        is_success: impl Fn(&R::Response) -> bool,
    ) -> Result<R::Response, String> {
        let begun = Instant::now();
        while begun.elapsed() < LIMIT {
            if let Some(response) = self.call_once(request, version).filter(&is_success) {
                return Ok(response);
            }
            self.open = None;
            self.current = (self.current + 1) % self.nodes.len();
            sleep(RETRY_PAUSE);
        }
        Err(format!("no node has served the driver's {} within {LIMIT:?}", type_name::<R>()))
    }

    fn call_once<R: Request>(&mut self, request: &R, version: i16) -> Option<R::Response> {
        if self.open.is_none() {
            self.open = BlockingConnection::open(self.nodes[self.current], "xtask", REQUEST_TIMEOUT).ok();
        }
        self.open.as_mut()?.call(request, version).ok()
    }
}
