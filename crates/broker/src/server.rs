//! Composes a broker: the [`Context`], the dispatch of its APIs, and the connections they answer.

pub(crate) mod readiness;
mod stream;

pub use stream::StreamServer;

use crate::api::Dispatch;
use crate::background;
use crate::cluster::Membership;
use crate::context::{Context, Role};
use crate::net::{HandshakeThread, KeptConnection, ListenerTask, SharedByListeners};
use crate::security::listeners::ServedListener;
use crate::session::connections::ListedSession;
use crate::timing::DRAIN_TIME;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep};

/// How often the key, certificate and user files are checked for changes (S-42, S-123).
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A broker that serves TCP listeners. Dropping it closes all connections immediately, whereas [`Server::stop`] sends
/// pending responses first.
#[derive(Debug)]
pub struct Server {
    context: Arc<Context>,
    /// The sockets that accept no connection before [`Server::open`].
    unopened: Vec<(TcpListener, ServedListener)>,
    listeners: Vec<ListenerTask<ListedSession>>,
    /// Reads changed certificates and users; none if no listener has such files.
    reloading: Option<JoinHandle<()>>,
    /// None unless this node writes the log.
    background: Option<JoinHandle<()>>,
    membership: Option<Membership>,
    handshakes: Option<HandshakeThread>,
}

/// The connections of a replica between two roles, for each listener. Dropping them resets them.
#[derive(Debug, Default)]
pub struct KeptConnections(Vec<Vec<KeptConnection<ListedSession>>>);

impl Server {
    /// Serves Kafka's protocol on `listener` without encryption and authentication, on the tokio runtime this is called
    /// on.
    ///
    /// # Errors
    /// The listener has no address.
    pub fn bind(listener: TcpListener, context: Context) -> io::Result<Server> {
        let served = ServedListener { listener: Arc::clone(&context.listener), tls: None };
        Server::bind_all(vec![(listener, served)], context)
    }

    /// Serves Kafka's protocol on several listeners.
    ///
    /// # Errors
    /// As for [`Server::open`].
    pub fn bind_all(listeners: Vec<(TcpListener, ServedListener)>, context: Context) -> io::Result<Server> {
        Server::prepare(listeners, context, None).open()
    }

    /// Stands in for a leader that has stopped, using that leader's context. Coordinator requests get NOT_COORDINATOR,
    /// and other requests get no response. Either way, the connection closes. It does not need the host.
    ///
    /// # Errors
    /// As for [`Server::bind_all`].
    pub fn bind_resigned(
        listeners: Vec<(TcpListener, ServedListener)>,
        context: &Context,
    ) -> io::Result<Server> {
        Server::bind_all(listeners, Context { role: Role::Resigned, ..context.clone() })
    }

    /// Starts everything but the listeners, so only requests from inside the process and from other nodes are
    /// answered. A node of a cluster has a `membership`.
    pub fn prepare(
        listeners: Vec<(TcpListener, ServedListener)>,
        context: Context,
        mut membership: Option<Membership>,
    ) -> Server {
        let context = match &membership {
            Some(membership) => membership.complete(context),
            None => context,
        };
        let served = listeners.iter().map(|(_, served)| served.clone()).collect();
        let context = Arc::new(Context { listeners: served, ..context });
        let with_files: Vec<_> =
            context.listeners.iter().filter(|served| served.has_files()).cloned().collect();
        let reloading = (!with_files.is_empty()).then(|| tokio::spawn(reload_changed(with_files)));
        let writes_log = context.role.writes_log();
        let background = writes_log.then(|| tokio::spawn(background::run(Arc::clone(&context))));
        membership.iter_mut().for_each(|membership| membership.serve(&context));
        Server {
            context,
            background,
            membership,
            unopened: listeners,
            listeners: Vec::new(),
            reloading,
            handshakes: None,
        }
    }

    /// Begins to accept the clients of a server from [`Server::prepare`].
    ///
    /// # Errors
    /// A listener has no address, or the system refuses the thread of TLS handshakes.
    pub fn open(mut self) -> io::Result<Server> {
        let context = &self.context;
        if self.unopened.iter().any(|(_, served)| served.tls.is_some()) {
            self.handshakes = Some(HandshakeThread::start(context.host.threads().handshakes())?);
        }
        let shared = SharedByListeners {
            open: Arc::default(),
            budget: Arc::clone(&context.request_budget),
            is_in_cluster: context.role.is_in_cluster(),
        };
        for (socket, served) in std::mem::take(&mut self.unopened) {
            let dispatch = Arc::new(Dispatch::new(Arc::clone(context), served.listener));
            let tls = served.tls.zip(self.handshakes.as_ref()).map(|(tls, thread)| thread.handshakes(tls));
            self.listeners.push(ListenerTask::start(
                socket,
                dispatch,
                context.limits.clone(),
                shared.clone(),
                tls,
            )?);
        }
        Ok(self)
    }

    /// The address on which the first listener accepts.
    pub fn local_addr(&self) -> SocketAddr {
        self.listeners.first().map_or_else(|| SocketAddr::from(([0, 0, 0, 0], 0)), ListenerTask::local_addr)
    }

    /// The addresses on which the listeners accept, in their order.
    pub fn local_addrs(&self) -> Vec<SocketAddr> {
        self.listeners.iter().map(ListenerTask::local_addr).collect()
    }

    /// The broker's context.
    pub fn context(&self) -> &Arc<Context> {
        &self.context
    }

    /// Reloads the keys, certificates and PLAIN users of all listeners. If a set is unusable, the error is logged and
    /// the previous set stays in effect.
    pub fn reload_certificates(&self) {
        self.context.listeners.iter().for_each(|served| served.reload(true));
    }

    /// Ends the server of a replica, and returns the connections that the node can still serve in its next role.
    /// They do not need this runtime.
    pub async fn suspend(mut self) -> KeptConnections {
        let suspensions =
            Vec::from_iter(self.listeners.drain(..).map(|listener| tokio::spawn(listener.suspend())));
        let mut kept = Vec::new();
        for suspension in suspensions {
            kept.push(suspension.await.unwrap_or_default());
        }
        KeptConnections(kept)
    }

    /// Serves the connections of the node's previous role, which had the same listeners.
    pub fn adopt(&self, connections: KeptConnections) {
        for (listener, connections) in self.listeners.iter().zip(connections.0) {
            listener.adopt(connections);
        }
    }

    /// Sends the clients of a cluster node to the other nodes, which takes a few seconds if it has any. Call this
    /// before [`Server::stop`].
    pub async fn drain(&self) {
        let Context { host, open_connections, .. } = &*self.context;
        let Some(membership) = self.membership.as_ref().filter(|_| open_connections.has_client_to_warn())
        else {
            return;
        };
        if !membership.give_up_partitions(host).await {
            return;
        }
        tracing::info!("sending clients to the other nodes");
        host.cluster().begin_draining();
        // A host that is gone has no readers.
        let _ = host.peek(|_, _, watchers| watchers.wake_all()).await;
        let end = Instant::now() + DRAIN_TIME;
        while Instant::now() < end && open_connections.has_client_to_warn() {
            sleep(DRAIN_POLL_INTERVAL).await;
        }
    }

    /// Stops accepting and reading, gives responses under way [`crate::Limits::stop_grace`], then closes all
    /// connections.
    pub async fn stop(mut self) {
        if let Some(membership) = &self.membership {
            membership.prepare_stop().await;
        }
        if let Some(background) = self.background.take() {
            background.abort();
            let _ = background.await;
        }
        // Readers that wait for records are answered now; a host that is gone has none.
        let _ = self.context.host.peek(|_, _, watchers| watchers.close()).await;
        let mut stops =
            Vec::from_iter(self.membership.take().map(|membership| tokio::spawn(membership.leave())));
        stops.extend(self.listeners.drain(..).map(|listener| tokio::spawn(listener.stop())));
        for stop in stops {
            let _ = stop.await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.background.iter().chain(&self.reloading).for_each(JoinHandle::abort);
    }
}

async fn reload_changed(listeners: Vec<ServedListener>) {
    loop {
        sleep(RELOAD_INTERVAL).await;
        for served in listeners.clone() {
            // The task fails only when the runtime stops.
            let _ = spawn_blocking(move || served.reload(false)).await;
        }
    }
}
