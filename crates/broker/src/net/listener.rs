//! Accepts the connections of one TCP listener, counts them, and ends them when the broker stops.

use super::connection::CloseReason;
use super::handshake::{HandshakeError, TlsHandshakes};
use super::protocol_errors::ProtocolErrors;
use super::reset::{PlainSink, Reset};
use super::{
    Connection, ConnectionEvent, ConnectionInfo, RequestBudget, RequestHandler, RequestReader, ResponseWriter,
};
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
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Pause after a failed accept, for example when no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Time beyond [`Limits::stop_grace`] after which connections that have not ended are cut.
const STOP_MARGIN: Duration = Duration::from_millis(500);

/// The task that accepts connections. Dropping this handle ends the task and its connections at once.
#[derive(Debug)]
pub(crate) struct ListenerTask {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    accepting: JoinHandle<()>,
}

impl ListenerTask {
    /// Starts to accept, on the tokio runtime this is called on.
    ///
    /// # Errors
    /// The listener has no address.
    pub(crate) fn start<H: RequestHandler>(
        listener: TcpListener,
        handler: Arc<H>,
        limits: Limits,
        shared: SharedByListeners,
        tls: Option<TlsHandshakes>,
    ) -> io::Result<ListenerTask> {
        let address = listener.local_addr()?;
        let (stop, stopping) = watch::channel(false);
        let acceptor = Acceptor {
            address,
            handler,
            limits: Arc::new(limits),
            shared,
            tls,
            stopping,
            rejected: ProtocolErrors::default(),
            misbehaved: Arc::default(),
        };
        let accepting = tokio::spawn(acceptor.run(listener));
        Ok(ListenerTask { address, stop, accepting })
    }

    /// The address on which the listener accepts.
    pub(crate) fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Stops accepting and reading, gives responses under way [`Limits::stop_grace`], then closes all connections.
    pub(crate) async fn stop(mut self) {
        self.stop.send_replace(true);
        if let Err(error) = (&mut self.accepting).await
            && error.is_panic()
        {
            tracing::error!(%error, "the accepting task panicked");
        }
    }
}

impl Drop for ListenerTask {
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
    rejected: ProtocolErrors,
    misbehaved: Arc<ProtocolErrors>,
}

impl<H: RequestHandler> Acceptor<H> {
    async fn run(mut self, listener: TcpListener) {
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
                Some(ended) = connections.join_next() => log_panic(ended),
                _ = self.stopping.changed() => break,
            }
        }
        drop(listener);
        let all = async {
            while let Some(ended) = connections.join_next().await {
                log_panic(ended);
            }
        };
        // Dropping the set cuts the connections that remain after the timeout.
        let _ = timeout(self.limits.stop_grace + STOP_MARGIN, all).await;
    }

    fn admit(&mut self, stream: TcpStream, peer: SocketAddr, connections: &mut JoinSet<()>) {
        let address = peer.ip().to_canonical();
        let admission =
            self.shared.open.admit(self.address, address, |open| self.handler.admit(address, open));
        if let Admission::Rejected(why) = admission {
            self.handler.connection_event(ConnectionEvent::Rejected);
            self.rejected.warn(peer, why);
            return;
        }
        let counted = CountedConnection::new(
            Arc::clone(&self.handler),
            Arc::clone(&self.shared.open),
            self.address,
            address,
        );
        if let Admission::Held(span) = admission {
            self.handler.connection_event(ConnectionEvent::Rejected);
            self.rejected.warn(peer, "this address opens connections faster than connection_creation_rate");
            connections.spawn(async move {
                sleep(span).await;
                drop((stream, counted));
            });
            return;
        }
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%peer, %error, "cannot set TCP_NODELAY");
        }
        let info = ConnectionInfo { number: self.shared.open.next_number(), peer, certificate_name: None };
        let misbehaved = Arc::clone(&self.misbehaved);
        let acceptance = Acceptance {
            handler: Arc::clone(&self.handler),
            limits: Arc::clone(&self.limits),
            budget: Arc::clone(&self.shared.budget),
            stopping: self.stopping.clone(),
            reset: if self.shared.is_in_cluster { Reset::arm(&stream) } else { Reset::default() },
        };
        let tls = self.tls.clone();
        connections.spawn(async move {
            let _counted = counted;
            let reason = match tls {
                None => {
                    let (source, sink) = stream.into_split();
                    let mut sink = PlainSink::new(sink, acceptance.reset.clone());
                    Box::pin(acceptance.serve(info, source, sink.half())).await
                }
                Some(tls) => Box::pin(acceptance.serve_encrypted(&tls, info, stream)).await,
            };
            if reason.is_ordinary() {
                tracing::debug!(%peer, "closed: {reason}");
            } else {
                misbehaved.warn(peer, reason);
            }
        });
    }
}

/// What serves a connection that was accepted.
struct Acceptance<H> {
    handler: Arc<H>,
    limits: Arc<Limits>,
    budget: Arc<RequestBudget>,
    stopping: watch::Receiver<bool>,
    reset: Reset,
}

impl<H: RequestHandler> Acceptance<H> {
    async fn serve<R, W>(self, info: ConnectionInfo, source: R, mut sink: W) -> CloseReason
    where
        R: AsyncRead + Unpin + Send + 'static,
        W: AsyncWrite + Unpin,
    {
        let Acceptance { handler, limits, budget, stopping, reset } = self;
        let reader = RequestReader::new(source, budget, Arc::clone(&limits), handler.frame_bounds());
        // A node that changes its role drops this future.
        reset.set_wanted(true);
        // The sink is only lent, so that the socket stays open until the reason is known.
        let writer = ResponseWriter::new(&mut sink);
        let reason = Connection::new(handler, limits, info, reader, writer).serve(stopping).await;
        reset.set_wanted(reason.is_interruption());
        reason
    }

    /// The same after the TLS handshake, which says who the client is if it presents a certificate.
    async fn serve_encrypted(
        self,
        tls: &TlsHandshakes,
        info: ConnectionInfo,
        stream: TcpStream,
    ) -> CloseReason {
        let mut stopping = self.stopping.clone();
        let accepted = tokio::select! {
            accepted = tls.accept_with_reset(stream, self.reset.clone()) => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => return CloseReason::Normal("the broker stops"),
        };
        let serving = match accepted {
            Ok(connection) => {
                let (source, sink) = tokio::io::split(connection.stream);
                // The state of a served connection is large. It is allocated only after the handshake.
                Box::pin(self.serve(
                    ConnectionInfo { certificate_name: connection.client_name, ..info },
                    source,
                    sink,
                ))
            }
            Err(HandshakeError::HungUp) => return CloseReason::Normal("the client closed the connection"),
            Err(error) => {
                self.handler.connection_event(ConnectionEvent::HandshakeFailed);
                return CloseReason::Refused(error.to_string());
            }
        };
        serving.await
    }
}

/// What the listeners of a broker share: the connections that are open, and the memory of their requests.
#[derive(Clone, Debug)]
pub(crate) struct SharedByListeners {
    pub(crate) open: Arc<OpenConnections>,
    pub(crate) budget: Arc<RequestBudget>,
    /// A node of a cluster resets the connections that it cuts.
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
    sleep_until(pause).await;
    listener.accept().await
}

fn log_panic(ended: Result<(), JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        tracing::error!(%error, "closed: a handler panicked; its connection is lost, this is a bug in the broker");
    }
}
