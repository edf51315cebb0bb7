//! The leader accepts the connections of other nodes. The first request of each selects what serves it.

mod forwarded_clients;
mod read_index;
mod sessions;

use super::monitor::Monitor;
use super::stops::StopAnnouncer;
use super::witness::{WitnessPost, respond_to_recall};
use super::{jobs, objects, reports, vetting};
use crate::context::{Context, findings};
use crate::observe::log_limit::LogLimit;
use crate::peers::network::{PeerListener, PeerSocket, PeerStream};
use crate::peers::requests::{PeerRequest, in_time};
use crate::peers::service::{PrivateService, Service};
use crate::quota::reserved_files;
use crate::registry::Registry;
use ottla_sync::Mutex;
use ottla_types::record::{NodeAddress, SharedSettings};
use std::collections::{BTreeSet, VecDeque};
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The longest time between two requests for a read index.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// Forwarded connections are numbered from here in the trace, to distinguish them from the leader's own clients.
const FIRST_CONNECTION_NUMBER: u64 = 1 << 32;

/// Where the leader accepts other nodes.
#[derive(Debug)]
pub(super) struct NodeAcceptor {
    pub(super) socket: PeerListener,
    pub(super) monitor: Arc<Monitor>,
    /// The leader's shared settings.
    pub(super) settings: SharedSettings,
    pub(super) announcer: Arc<StopAnnouncer>,
}

struct Leader {
    context: Arc<Context>,
    monitor: Arc<Monitor>,
    settings: SharedSettings,
    /// The addresses of this node and of the replicas with a session. Commands that change a node are submitted under
    /// this lock, or while its address is in the set, so that their order matches the changes to the set.
    sessions: Mutex<BTreeSet<NodeAddress>>,
    witness: WitnessPost,
    announcer: Arc<StopAnnouncer>,
    refusals: LogLimit,
    /// Holds a sender, because dropping the last one would wake the connections in random order and make simulations
    /// nondeterministic.
    stop: watch::Sender<bool>,
}

/// Serves other nodes until `stop` is true, and then waits for their connections to end.
pub(super) async fn accept_nodes(
    NodeAcceptor { mut socket, monitor, settings, announcer }: NodeAcceptor,
    context: Arc<Context>,
    stop: watch::Sender<bool>,
) {
    let sessions = Mutex::new(BTreeSet::from([super::node_address(context.advertised())]));
    let leader = Arc::new(Leader {
        context,
        monitor,
        settings,
        sessions,
        witness: WitnessPost::default(),
        announcer,
        refusals: LogLimit::default(),
        stop,
    });
    let mut connections = JoinSet::new();
    // At the limit, a new connection evicts the oldest unauthenticated one, so silent connections cannot lock nodes
    // out.
    let max_handshakes = reserved_files() / 2;
    let mut handshakes = VecDeque::<oneshot::Sender<()>>::new();
    connections.spawn(Arc::clone(&leader).expire_absent_replicas());
    for number in FIRST_CONNECTION_NUMBER.. {
        let Some(accepted) = leader.until_stop(socket.accept()).await else { break };
        let Ok(stream) = accepted else {
            // The process may have no file descriptor left.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        handshakes.retain(|handshake| !handshake.is_closed());
        if handshakes.len() >= max_handshakes {
            handshakes.pop_front();
        }
        let (handshake, evicted) = oneshot::channel();
        handshakes.push_back(handshake);
        connections.spawn(Arc::clone(&leader).serve(stream, number, evicted));
        while connections.try_join_next().is_some() {}
    }
    while connections.join_next().await.is_some() {}
}

impl Leader {
    /// None if the leader stops first.
    async fn until_stop<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stop = self.stop.subscribe();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stops| *stops) => None,
            result = work => Some(result),
        }
    }

    async fn serve(self: Arc<Self>, socket: PeerSocket, number: u64, evicted: oneshot::Receiver<()>) {
        let address = socket.peer_addr().ok();
        let opening = in_time(async {
            tokio::select! {
                biased;
                stream = self.monitor.key.accept(socket) => stream,
                _ = evicted => Err(io::Error::other("too many handshakes are in progress")),
            }
        });
        let mut stream = match self.until_stop(opening).await {
            None => return,
            Some(Ok(stream)) => stream,
            Some(Err(error)) => {
                if let Some(suppressed) = self.refusals.admit(Instant::now().into_std()) {
                    tracing::warn!(%error, ?address, suppressed, "rejected a connection to the internal port");
                }
                return;
            }
        };
        let Some(Ok(request)) = self.until_stop(in_time(PeerRequest::read(&mut stream))).await else {
            return;
        };
        let outcome = match request.service() {
            // It ends by itself after a stop, when its responses are sent.
            Ok(Service::ForwardedClient) => Some(self.serve_client(stream, request, number).await),
            Ok(Service::Session) => self.until_stop(self.serve_session(stream, request)).await,
            Ok(Service::ReadIndex) => {
                self.until_stop(self.serve_fetches(stream, request, IDLE_TIMEOUT)).await.map(ended)
            }
            Ok(Service::Private(service)) => {
                self.until_stop(self.serve_private(service, stream, request, number)).await
            }
            Err(error) => Some(Err(error)),
        };
        let error = outcome.and_then(Result::err);
        tracing::debug!(?error, ?address, "a node's connection was closed");
    }

    async fn serve_private(
        &self,
        service: PrivateService,
        stream: PeerStream,
        request: PeerRequest,
        number: u64,
    ) -> io::Result<()> {
        let host = &self.context.host;
        match service {
            PrivateService::Objects => ended(objects::serve(host, stream, request).await),
            PrivateService::Jobs => ended(jobs::serve(host, stream, request).await),
            PrivateService::Witness => ended(self.witness.serve(&self.context, stream, request).await),
            PrivateService::Recall => respond_to_recall(&self.monitor.witness, stream, request).await,
            PrivateService::Registry => Registry::new(&self.context).serve_replica(stream, request).await,
            PrivateService::Findings => findings::serve_replica(host, stream, request).await,
            PrivateService::Health => reports::respond(&self.monitor, stream, request).await,
            PrivateService::Stops => ended(self.announcer.serve(host, stream, request, number).await),
            PrivateService::Vetting => vetting::respond(&self.monitor, stream, request).await,
        }
    }
}

/// The outcome of a service that only an error ends.
fn ended(outcome: io::Result<Infallible>) -> io::Result<()> {
    outcome.map(|never| match never {})
}
