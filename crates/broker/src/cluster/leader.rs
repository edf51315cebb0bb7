//! The leader's side of the connections between nodes: sessions, read indexes and forwarded clients.

use super::{jobs, objects, settings};
use crate::api::{Dispatch, LEVEL_FEATURE};
use crate::context::Context;
use crate::limits::FrameBounds;
use crate::net::{CloseReason, Connection, ConnectionInfo, RequestReader, ResponseWriter};
use crate::observe::log_limit::LogLimit;
use crate::peers::forwarding::ForwardedClient;
use crate::peers::network::{ClusterKey, PeerListener, PeerSocket, PeerStream};
use crate::peers::requests::{self, PEER_TIMEOUT, PeerRequest, in_time};
use crate::security::listeners::Listener;
use ottla_core::nodes::{DeclareSettings, FIRST_LEVEL, RegisterNode, UnregisterNode, check_settings};
use ottla_types::record::{NodeAddress, SharedSettings};
use ottla_wire::messages::{BrokerRegistrationRequest, BrokerRegistrationResponse, EnvelopeResponse};
use ottla_wire::{ApiKey, ErrorCode};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

/// The longest time between two requests for a read index.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the replicas of the previous leader remain live without a session.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How long after the end of a session the leader checks whether it is isolated.
const ISOLATION_DELAY: Duration = Duration::from_secs(5);
/// Connections that are not authenticated yet. A further one closes the oldest, so silent ones block no node.
const MAX_HANDSHAKES: usize = 512;
/// Forwarded connections are numbered from here in the trace, apart from those of the leader's own clients.
const FIRST_CONNECTION_NUMBER: u64 = 1 << 32;

/// Where the leader accepts other nodes.
#[derive(Debug)]
pub(super) struct NodeAcceptor {
    pub(super) socket: PeerListener,
    pub(super) key: ClusterKey,
    /// Those of the leader.
    pub(super) settings: SharedSettings,
}

struct Leader {
    context: Arc<Context>,
    key: ClusterKey,
    settings: SharedSettings,
    /// The addresses of this node and of the replicas with a session. Commands that change a node are submitted with
    /// this lock, or while the address is in the set, so that they have the order of the changes here.
    sessions: Mutex<BTreeSet<NodeAddress>>,
    /// When the sessions of replicas have ended because they were silent, unless they have returned.
    silent: Mutex<BTreeMap<NodeAddress, Instant>>,
    is_isolated: watch::Sender<bool>,
    refusals: LogLimit,
    stop: watch::Receiver<bool>,
}

/// Serves other nodes until `stop` is true, and then waits for their connections to end.
pub(super) async fn accept_nodes(
    NodeAcceptor { mut socket, key, settings }: NodeAcceptor,
    context: Arc<Context>,
    mut stop: watch::Receiver<bool>,
    is_isolated: watch::Sender<bool>,
) {
    let sessions = Mutex::new(BTreeSet::from([super::node_address(context.advertised())]));
    let leader = Arc::new(Leader {
        context,
        key,
        settings,
        sessions,
        silent: Mutex::default(),
        is_isolated,
        refusals: LogLimit::default(),
        stop: stop.clone(),
    });
    let (mut connections, mut handshakes) = (JoinSet::new(), VecDeque::<oneshot::Sender<()>>::new());
    connections.spawn(Arc::clone(&leader).expire_absent_replicas());
    for number in FIRST_CONNECTION_NUMBER.. {
        let accepted = tokio::select! {
            accepted = socket.accept() => accepted,
            _ = stop.changed() => break,
        };
        let Ok(stream) = accepted else {
            // The process may have no file descriptor left.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        handshakes.retain(|handshake| !handshake.is_closed());
        if handshakes.len() == MAX_HANDSHAKES {
            handshakes.pop_front();
        }
        let (handshake, evicted) = oneshot::channel();
        handshakes.push_back(handshake);
        connections.spawn(Arc::clone(&leader).serve(stream, number, evicted));
        while connections.try_join_next().is_some() {}
    }
    while connections.join_next().await.is_some() {}
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Leader {
    /// None if the leader stops first.
    async fn until_stop<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stop = self.stop.clone();
        tokio::select! {
            result = work => Some(result),
            _ = stop.wait_for(|stops| *stops) => None,
        }
    }

    async fn expire_absent_replicas(self: Arc<Self>) {
        if self.until_stop(sleep(REJOIN_TIMEOUT)).await.is_none() {
            return;
        }
        let nodes = self.context.host.settings().nodes().borrow().clone();
        let sessions = lock(&self.sessions);
        for address in nodes.iter().filter_map(|node| node.address()).filter(|one| !sessions.contains(one)) {
            tracing::warn!(address.host, address.port, "a node has not joined the new leader");
            self.context.host.submit_detached(UnregisterNode(address.clone()));
        }
    }

    async fn serve(self: Arc<Self>, socket: PeerSocket, number: u64, evicted: oneshot::Receiver<()>) {
        let address = socket.peer_addr().ok();
        let opening = in_time(async {
            tokio::select! {
                stream = self.key.accept(socket) => stream,
                _ = evicted => Err(io::Error::other("too many handshakes are in progress")),
            }
        });
        let mut stream = match self.until_stop(opening).await {
            None => return,
            Some(Ok(stream)) => stream,
            Some(Err(error)) => {
                if let Some(suppressed) = self.refusals.admit(Instant::now().into_std()) {
                    tracing::warn!(%error, ?address, suppressed, "a connection to the internal port was refused");
                }
                return;
            }
        };
        let Some(Ok(request)) = self.until_stop(in_time(PeerRequest::read(&mut stream))).await else {
            return;
        };
        let (host, purpose) = (&self.context.host, request.header.client_id.clone());
        let error = match request.header.api_key {
            ApiKey::ENVELOPE if purpose.as_deref() == Some(objects::PURPOSE) => {
                self.until_stop(objects::serve(host, stream, request)).await.and_then(Result::err)
            }
            ApiKey::ENVELOPE if purpose.as_deref() == Some(jobs::PURPOSE) => {
                self.until_stop(jobs::serve(host, stream, request)).await.and_then(Result::err)
            }
            ApiKey::ENVELOPE => self.serve_client(stream, request, number).await.err(),
            ApiKey::BROKER_REGISTRATION => {
                self.until_stop(self.serve_session(stream, request)).await.and_then(Result::err)
            }
            _ => {
                self.until_stop(self.serve_fetches(stream, request, IDLE_TIMEOUT)).await.and_then(Result::err)
            }
        };
        tracing::debug!(?error, ?address, "the connection of a node has ended");
    }

    /// The replica is live for as long as this runs (C-24). A leader that stops leaves it live for its successor.
    async fn serve_session(&self, mut stream: PeerStream, mut request: PeerRequest) -> io::Result<()> {
        let message = request.decode()?;
        let declared = settings::declared(&message);
        let registration = registration(message);
        let address = match self.admit(&registration, declared.as_ref()) {
            Ok(address) => address,
            Err(code) => {
                let response = BrokerRegistrationResponse { error_code: code.0, ..Default::default() };
                return request.respond(&mut stream, &response).await;
            }
        };
        let host = &self.context.host;
        if let Some(declared) = declared {
            // Where the log has the settings, the node has checked them itself.
            if let Err(mismatch) = check_settings(std::slice::from_ref(&self.settings), &declared)
                && declared.version == self.settings.version
            {
                tracing::warn!(address.host, address.port, %mismatch, "a node has other settings than the leader");
            }
            host.submit_detached(DeclareSettings(address.clone(), declared));
        }
        let session = async {
            let id = host.submit(registration).await.map_err(io::Error::other)?;
            let id = id.map_err(|error| io::Error::other(error.to_string()))?;
            tracing::info!(id, address.host, address.port, "a node has joined");
            let broker_epoch = self.context.reader.durable().0.cast_signed();
            request
                .respond(&mut stream, &BrokerRegistrationResponse { broker_epoch, ..Default::default() })
                .await?;
            let first = in_time(PeerRequest::read(&mut stream)).await?;
            self.serve_fetches(stream, first, PEER_TIMEOUT).await
        };
        let Err(error) = session.await;
        let is_silent = error.kind() == io::ErrorKind::TimedOut;
        tracing::info!(address.host, address.port, is_silent, "a node has left");
        {
            let mut sessions = lock(&self.sessions);
            sessions.remove(&address);
            host.submit_detached(UnregisterNode(address.clone()));
        }
        if is_silent {
            lock(&self.silent).insert(address, Instant::now());
            self.check_isolation().await;
        }
        Err(error)
    }

    /// A leader that reaches the bucket is never replaced by force. If most nodes have become silent at about the same
    /// time, its own network is the likely cause, and it must hand over.
    async fn check_isolation(&self) {
        sleep(ISOLATION_DELAY).await;
        // Without the bucket it cannot hand over, and the replicas may only be waiting for the bucket too.
        if self.context.host.settled().await.is_err() {
            return;
        }
        let (sessions, mut silent) = (lock(&self.sessions), lock(&self.silent));
        silent.retain(|address, since| !sessions.contains(address) && since.elapsed() < 3 * ISOLATION_DELAY);
        if silent.len() > sessions.len() {
            self.is_isolated.send_replace(true);
        }
    }

    /// Begins a session, and returns the address that identifies the node.
    fn admit(
        &self,
        RegisterNode { listeners, max_level, .. }: &RegisterNode,
        declared: Option<&SharedSettings>,
    ) -> Result<NodeAddress, ErrorCode> {
        if *max_level < self.context.host.settings().level() {
            return Err(ErrorCode::UNSUPPORTED_VERSION);
        }
        let own: BTreeSet<&str> = self.context.listeners.iter().map(|listener| listener.name()).collect();
        let has_same_names = own == listeners.iter().map(|(name, _)| name.as_str()).collect();
        let is_changing = declared.is_some_and(|declared| declared.version != self.settings.version);
        let (_, address) = listeners
            .first()
            .filter(|_| has_same_names || is_changing)
            .ok_or(ErrorCode::INVALID_REGISTRATION)?;
        let is_new = lock(&self.sessions).insert(address.clone());
        is_new.then(|| address.clone()).ok_or(ErrorCode::DUPLICATE_BROKER_REGISTRATION)
    }

    /// Reports the durable end of the log, for as long as requests arrive within `silence`.
    async fn serve_fetches(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
        silence: Duration,
    ) -> io::Result<Infallible> {
        let (host, log) = (&self.context.host, &self.context.reader);
        loop {
            let (known, wait) = requests::fetch_arguments(&request.decode()?);
            if wait.is_zero() {
                // It returns only within the lease, so no other leader has acknowledged anything (C-16).
                host.settled().await.map_err(io::Error::other)?;
            } else {
                let watch =
                    host.peek(|_, _, watchers| watchers.watch_log()).await.map_err(io::Error::other)?;
                if log.durable() <= known {
                    let _ = timeout(wait, watch.advanced()).await;
                }
            }
            request
                .respond(&mut stream, &requests::fetch_response(log.durable(), &log.slots_from(known)))
                .await?;
            request = timeout(silence, PeerRequest::read(&mut stream)).await??;
        }
    }

    /// Serves a client of a replica like one of the leader's own that has authenticated.
    async fn serve_client(
        &self,
        mut stream: PeerStream,
        mut request: PeerRequest,
        number: u64,
    ) -> io::Result<()> {
        let (client, context) = (ForwardedClient::decode(&mut request)?, &self.context);
        let served = context.listeners.iter().find(|listener| listener.name() == &*client.listener);
        let served =
            served.ok_or_else(|| io::Error::other(format!("no listener is named {}", client.listener)))?;
        let listener = Arc::new(Listener { login: None, ..Listener::clone(&served.listener) });
        request.respond(&mut stream, &EnvelopeResponse::default()).await?;

        let info = ConnectionInfo { number, peer: client.address, certificate_name: None };
        let dispatch = Arc::new(Dispatch::new(Arc::clone(context), listener).for_client(client));
        let ((source, sink), limits) = (tokio::io::split(stream), Arc::new(context.limits.clone()));
        let budget = Arc::clone(&context.request_budget);
        let reader = RequestReader::new(source, budget, Arc::clone(&limits), FrameBounds::of_requests());
        let (peer, connection) =
            (info.peer, Connection::new(dispatch, limits, info, reader, ResponseWriter::new(sink)));
        let reason = connection.serve(self.stop.clone()).await;
        if let CloseReason::Refused(why) = reason
            && let Some(suppressed) = self.refusals.admit(Instant::now().into_std())
        {
            tracing::warn!(%peer, why, suppressed, "the connection of a forwarded client was closed");
        }
        Ok(())
    }
}

fn registration(request: BrokerRegistrationRequest) -> RegisterNode {
    let listeners = request.listeners.iter();
    let listeners = listeners
        .map(|one| (one.name.to_string(), NodeAddress { host: one.host.to_string(), port: one.port }));
    let level = request.features.iter().find(|feature| &*feature.name == LEVEL_FEATURE);
    RegisterNode {
        max_level: level.map_or(FIRST_LEVEL, |level| level.max_supported_version),
        zone: request.rack.as_ref().map(String::from),
        listeners: listeners.collect(),
        internal: None,
    }
}
