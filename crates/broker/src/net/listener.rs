//! Accepts the connections of one TCP listener, counts them, and ends them when the broker stops.

use super::acceptance::{Acceptance, Ending};
use super::handshake::TlsHandshakes;
use super::protocol_errors::ProtocolErrors;
use super::reset::Reset;
use super::takeover::{KeptConnection, Takeover};
use super::{ConnectionEvent, ConnectionInfo, RequestBudget, RequestHandler};
use crate::Limits;
use crate::quota::{Admission, OpenCounts};
use ottla_sync::Mutex;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::task::{JoinError, JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Pause after a failed accept, for example when no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Time beyond [`Limits::stop_grace`] after which connections that have not ended are cut.
const STOP_MARGIN: Duration = Duration::from_millis(500);
/// How long a takeover waits for a connection that is busy writing a response, before it cuts it.
const SUSPEND_LIMIT: Duration = Duration::from_millis(500);

/// The tasks of connections. Each returns its connection if a takeover keeps it.
type ConnectionTasks<S> = JoinSet<Option<Box<KeptConnection<S>>>>;

/// The task that accepts connections, whose sessions are `S`. Dropping this handle ends the task and its connections
/// at once.
#[derive(Debug)]
pub(crate) struct ListenerTask<S> {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    takeover: Takeover,
    adoptions: mpsc::UnboundedSender<KeptConnection<S>>,
    accepting: JoinHandle<Vec<KeptConnection<S>>>,
}

impl<S: Send + 'static> ListenerTask<S> {
    /// Starts to accept, on the tokio runtime this is called on.
    ///
    /// # Errors
    /// The listener has no address.
    pub(crate) fn start<H: RequestHandler<Session = S>>(
        listener: TcpListener,
        handler: Arc<H>,
        limits: Limits,
        shared: SharedByListeners,
        tls: Option<TlsHandshakes>,
    ) -> io::Result<ListenerTask<S>> {
        let address = listener.local_addr()?;
        let (stop, stopping) = watch::channel(false);
        let (adoptions, adopted) = mpsc::unbounded_channel();
        let takeover = if shared.is_in_cluster { Takeover::possible() } else { Takeover::default() };
        let acceptor = Acceptor {
            address,
            handler,
            limits: Arc::new(limits),
            shared,
            tls,
            stopping,
            takeover: takeover.clone(),
            rejected: ProtocolErrors::default(),
            misbehaved: Arc::default(),
        };
        let accepting = tokio::spawn(acceptor.run(listener, adopted));
        Ok(ListenerTask { address, stop, takeover, adoptions, accepting })
    }

    /// The address on which the listener accepts.
    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting and reading, gives responses under way [`Limits::stop_grace`], then closes all connections.
    pub(crate) async fn stop(self) {
        self.end().await;
    }

    /// Stops accepting, and returns the connections that the node can serve in its next role. The others are reset.
    pub(crate) async fn suspend(self) -> Vec<KeptConnection<S>> {
        self.takeover.begin();
        self.end().await
    }

    /// Serves the connections that this listener had in the node's previous role.
    pub(crate) fn adopt(&self, connections: Vec<KeptConnection<S>>) {
        for connection in connections {
            // If the task has ended, the connection is dropped here.
            let _ = self.adoptions.send(connection);
        }
    }

    async fn end(mut self) -> Vec<KeptConnection<S>> {
        self.stop.send_replace(true);
        (&mut self.accepting).await.unwrap_or_else(|error| {
            if error.is_panic() {
                tracing::error!(%error, "the accept task panicked");
            }
            Vec::new()
        })
    }
}

impl<S> Drop for ListenerTask<S> {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// The state of the accepting task.
struct Acceptor<H> {
    /// The address on which it accepts.
    address: SocketAddr,
    handler: Arc<H>,
    limits: Arc<Limits>,
    shared: SharedByListeners,
    /// How TLS connections are accepted; none if the listener has no TLS.
    tls: Option<TlsHandshakes>,
    stopping: watch::Receiver<bool>,
    takeover: Takeover,
    rejected: ProtocolErrors,
    misbehaved: Arc<ProtocolErrors>,
}

impl<H: RequestHandler> Acceptor<H> {
    async fn run(
        mut self,
        listener: TcpListener,
        mut adopted: mpsc::UnboundedReceiver<KeptConnection<H::Session>>,
    ) -> Vec<KeptConnection<H::Session>> {
        let mut kept = Vec::new();
        let mut connections = JoinSet::new();
        let mut paused_until = Instant::now();
        loop {
            tokio::select! {
                accepted = accept_after(paused_until, &listener) => {
                    let pause = match accepted {
                        Ok((stream, peer)) => {
                            self.admit(stream, peer, &mut connections);
                            self.handler.accept_pause()
                        }
                        Err(error) => {
                            tracing::warn!(%error, "cannot accept a connection");
                            ACCEPT_PAUSE
                        }
                    };
                    paused_until = Instant::now() + pause;
                }
                Some(connection) = adopted.recv() => self.adopt(connection, &mut connections),
                Some(ended) = connections.join_next() => kept.extend(kept_connection(ended)),
                _ = self.stopping.changed() => break,
            }
        }
        drop(listener);
        let all = async {
            while let Some(ended) = connections.join_next().await {
                kept.extend(kept_connection(ended));
            }
        };
        let limit =
            if self.takeover.has_begun() { SUSPEND_LIMIT } else { self.limits.stop_grace + STOP_MARGIN };
        // Dropping the set cuts the connections that remain after the timeout.
        let _ = timeout(limit, all).await;
        kept
    }

    fn admit(&mut self, stream: TcpStream, peer: SocketAddr, connections: &mut ConnectionTasks<H::Session>) {
        let address = peer.ip().to_canonical();
        let admission =
            self.shared.open.admit(self.address, address, |open| self.handler.admit(address, open));
        if let Admission::Rejected(why) = admission {
            self.handler.connection_event(ConnectionEvent::Rejected);
            self.rejected.warn(peer, why);
            return;
        }
        let counted = self.count(address);
        if let Admission::Held(span) = admission {
            self.handler.connection_event(ConnectionEvent::Rejected);
            self.rejected.warn(
                peer,
                "this address is opening connections faster than connection_creation_rate allows",
            );
            connections.spawn(async move {
                sleep(span).await;
                drop((stream, counted));
                None
            });
            return;
        }
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%peer, %error, "cannot set TCP_NODELAY");
        }
        let info = ConnectionInfo { number: self.shared.open.next_number(), peer, certificate: None };
        let reset = if self.shared.is_in_cluster { Reset::arm(&stream) } else { Reset::default() };
        let serving = Box::pin(self.acceptance(reset).serve_new(self.tls.clone(), info, stream));
        connections.spawn(log_ending(serving, peer, counted, Arc::clone(&self.misbehaved)));
    }

    /// Connection limits do not apply, because the node has already admitted this connection.
    fn adopt(&self, connection: KeptConnection<H::Session>, connections: &mut ConnectionTasks<H::Session>) {
        let KeptConnection { stream, reset, mut state } = connection;
        let peer = state.info.peer;
        let address = peer.ip().to_canonical();
        self.shared.open.admit(self.address, address, |_| Admission::Served);
        state.info.number = self.shared.open.next_number();
        let serving = Box::pin(self.acceptance(reset).serve_kept(stream, state));
        connections.spawn(log_ending(serving, peer, self.count(address), Arc::clone(&self.misbehaved)));
    }

    fn count(&self, address: IpAddr) -> CountedConnection<H> {
        CountedConnection::new(
            Arc::clone(&self.handler),
            Arc::clone(&self.shared.open),
            self.address,
            address,
        )
    }

    fn acceptance(&self, reset: Reset) -> Acceptance<H> {
        Acceptance {
            handler: Arc::clone(&self.handler),
            limits: Arc::clone(&self.limits),
            budget: Arc::clone(&self.shared.budget),
            stopping: self.stopping.clone(),
            takeover: self.takeover.clone(),
            reset,
        }
    }
}

/// Serves a connection, which counts as open meanwhile, and logs why it has closed.
async fn log_ending<H: RequestHandler>(
    serving: impl Future<Output = Ending<H::Session>>,
    peer: SocketAddr,
    _counted: CountedConnection<H>,
    misbehaved: Arc<ProtocolErrors>,
) -> Option<Box<KeptConnection<H::Session>>> {
    match serving.await {
        Ok(kept) => return Some(kept),
        Err(reason) if reason.is_ordinary() => tracing::debug!(%peer, "closed: {reason}"),
        Err(reason) => misbehaved.warn(peer, reason),
    }
    None
}

/// What the listeners of a broker share: the connections that are open, and the memory of their requests.
#[derive(Clone, Debug)]
pub(crate) struct SharedByListeners {
    pub(crate) open: Arc<OpenConnections>,
    pub(crate) budget: Arc<RequestBudget>,
    /// A cluster node sends a TCP reset on the connections that it aborts.
    pub(crate) is_in_cluster: bool,
}

/// The connections of all listeners.
#[derive(Debug, Default)]
pub(crate) struct OpenConnections {
    open: Mutex<OpenByPlace>,
    accepted: AtomicU64,
}

#[derive(Debug, Default)]
struct OpenByPlace {
    all: usize,
    by_listener: HashMap<SocketAddr, usize>,
    by_address: HashMap<IpAddr, usize>,
}

impl OpenConnections {
    /// Counts one more connection, unless it is rejected.
    fn admit(
        &self,
        listener: SocketAddr,
        address: IpAddr,
        judge: impl FnOnce(OpenCounts) -> Admission,
    ) -> Admission {
        let mut open = self.open.lock();
        let admission = judge(OpenCounts {
            all: open.all,
            of_listener: open.by_listener.get(&listener).copied().unwrap_or(0),
            of_address: open.by_address.get(&address).copied().unwrap_or(0),
        });
        if !matches!(admission, Admission::Rejected(_)) {
            open.all += 1;
            *open.by_listener.entry(listener).or_default() += 1;
            *open.by_address.entry(address).or_default() += 1;
        }
        admission
    }

    /// Counts one connection less.
    fn remove(&self, listener: SocketAddr, address: IpAddr) {
        let mut open = self.open.lock();
        open.all = open.all.saturating_sub(1);
        if let Some(count) = open.by_listener.get_mut(&listener) {
            *count = count.saturating_sub(1);
        }
        if let Entry::Occupied(mut count) = open.by_address.entry(address) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    /// Numbers the connections from 1.
    fn next_number(&self) -> u64 {
        self.accepted.fetch_add(1, Ordering::Relaxed) + 1
    }
}

/// A connection that was added to the open ones. Dropping it counts it as closed, also after a panic.
struct CountedConnection<H: RequestHandler> {
    handler: Arc<H>,
    open: Arc<OpenConnections>,
    listener: SocketAddr,
    address: IpAddr,
}

impl<H: RequestHandler> CountedConnection<H> {
    fn new(
        handler: Arc<H>,
        open: Arc<OpenConnections>,
        listener: SocketAddr,
        address: IpAddr,
    ) -> CountedConnection<H> {
        handler.connection_event(ConnectionEvent::Accepted);
        CountedConnection { handler, open, listener, address }
    }
}

impl<H: RequestHandler> Drop for CountedConnection<H> {
    fn drop(&mut self) {
        self.open.remove(self.listener, self.address);
        self.handler.connection_event(ConnectionEvent::Closed);
    }
}

/// Accepts a connection once a pause is over.
async fn accept_after(pause: Instant, listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
    // Even a sleep that is already over lasts until the next tick of the timer.
    if pause > Instant::now() {
        sleep_until(pause).await;
    }
    listener.accept().await
}

/// The connection that a task has kept, if any. Logs a panic of the task.
fn kept_connection<S>(ended: Result<Option<Box<KeptConnection<S>>>, JoinError>) -> Option<KeptConnection<S>> {
    if let Err(error) = &ended
        && error.is_panic()
    {
        tracing::error!(%error, "closed: a handler panicked; its connection is lost, this is a bug in the broker");
    }
    ended.ok().flatten().map(|kept| *kept)
}
