//! The threads and tasks of a broker, from one start to the next stop. A node of a cluster starts anew for each role.

use crate::config::{BadConfig, Config};
use crate::error::StartError;
use crate::sockets::{ClosedPorts, HttpSockets, Sockets};
use crate::storage::{Environment, NodeHost, storage_name};
use ottla_broker::host::{self, Host, HostThread, RoleEnd, RunningHost};
use ottla_broker::{
    AdvertisedAddress, ClusterKey, Context, ContextOptions, Faults, KeptConnections, Limits, Membership,
    NodeHealth, NodeOptions, ServedListener, Server, Trace,
};
use ottla_core::config::Settings;
use ottla_store::{LogReader, OpenError};
use std::io;
use std::net::TcpListener;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long shutdown waits for in-flight disk reads, which keep the data directory locked.
const READS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long clients are kept waiting while a node joins its cluster or changes its role. This is long enough for a
/// takeover, because franz-go fails its records if a broker listed in Metadata closes a new connection.
pub(crate) const JOIN_PATIENCE: Duration = Duration::from_secs(10);
/// How long a stopped leader keeps responding with `NOT_COORDINATOR`. An Apache Kafka broker does so for up to one
/// heartbeat (2 s). A transactional kafka-python 3 producer hangs if its coordinator refuses connections instead.
const RESIGNED_TIME: Duration = Duration::from_secs(2);

/// Work on a node that has its state, and accepts no client yet.
pub type Preparation = dyn Fn(Arc<Context>) -> Pin<Box<dyn Future<Output = Result<(), BadConfig>>>> + Sync;

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) description: String,
    /// Whether the node has started as a replica. It may not have joined its cluster.
    pub(crate) is_replica: bool,
    /// Why the host has ended, once it has.
    pub(crate) ended: watch::Receiver<Option<RoleEnd>>,
    /// `None` once the node has stopped, like `threads`, and for a replica that stopped before joining its cluster.
    pub(crate) server: Option<Server>,
    #[cfg(feature = "http")]
    web: Option<ottla_web::Web>,
    handle: Handle,
    threads: Option<(Runtime, Host, HostThread)>,
    /// None without a cluster.
    pub(crate) key: Option<ClusterKey>,
    /// The host of the leader that this replica has become.
    successor: Option<RunningHost>,
    health: NodeHealth,
}

/// The host of a node, and the reader of its log.
struct OpenLog {
    host: Host,
    reader: LogReader,
}

impl Node {
    pub(crate) fn start(
        config: &Config,
        sockets: &Sockets,
        host: NodeHost,
        faults: &Faults,
        environment: &Environment,
        preparation: Option<&Preparation>,
    ) -> Result<Node, StartError> {
        let (mut node, log) = Node::new(host, environment.health.clone())?;
        let host = log.host.clone();
        let mut ended = node.ended.clone();
        let served = node.block_on(async {
            tokio::select! {
                biased;
                _ = ended.wait_for(Option::is_some), if node.key.is_some() => None,
                served = serve(config, log, sockets, node.key.clone(), faults, environment) => Some(served),
            }
        });
        let served = served.map(|prepared| node.open(prepared?, preparation));
        node.server = match served {
            // Peek first: a failing leader drops its callers before it reports why, but rejects a peek only afterwards.
            Some(Err(_)) if node.block_on(host.peek(|_, _, _| ())).is_err() && node.has_next_role() => None,
            served => served.transpose()?,
        };
        #[cfg(feature = "http")]
        node.start_web(config, sockets).map_err(server_error)?;
        Ok(node)
    }

    fn open(&self, server: Server, preparation: Option<&Preparation>) -> Result<Server, StartError> {
        if let Some(prepare) = preparation {
            let context = server.context();
            outside_any_runtime(|| self.handle.block_on(prepare(Arc::clone(context))))?;
        }
        let _entered = self.handle.enter();
        server.open().map_err(server_error)
    }

    fn new(NodeHost { running, key }: NodeHost, health: NodeHealth) -> Result<(Node, OpenLog), StartError> {
        let RunningHost { host, reader, ended, description, thread, .. } = running;
        let threads = host.threads();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(threads.network)
            .max_blocking_threads(threads.readers())
            .thread_name("ottla-net")
            .enable_all()
            .build()
            .inspect_err(|_| host.stop())
            .map_err(|source| StartError::System { what: "threads", source })?;
        if threads.network > 1 {
            host.write_on(runtime.handle());
        }
        let node = Node {
            description,
            is_replica: host.is_replica(),
            ended,
            server: None,
            #[cfg(feature = "http")]
            web: None,
            handle: runtime.handle().clone(),
            threads: Some((runtime, host.clone(), thread)),
            key,
            successor: None,
            health,
        };
        Ok((node, OpenLog { host, reader }))
    }

    /// Why the role has ended, if it has. A reason to yield comes first, because the host ends as a result of it.
    pub(crate) fn role_end(&self) -> Option<RoleEnd> {
        self.health.reason_to_yield().map(RoleEnd::Yielded).or_else(|| self.ended.borrow().clone())
    }

    /// Waits until there is a [`Node::role_end`].
    pub(crate) async fn until_role_ends(&self) -> RoleEnd {
        let mut ended = self.ended.clone();
        let host_end = async { ended.wait_for(Option::is_some).await.ok()?.clone() };
        tokio::select! {
            biased;
            fault = self.health.until_yielding() => RoleEnd::Yielded(fault),
            Some(end) = host_end => end,
        }
    }

    /// Whether the node continues in another role when this one has ended: as a replica, or as the leader.
    pub(crate) fn has_next_role(&self) -> bool {
        match self.role_end() {
            Some(RoleEnd::TookOver | RoleEnd::Reloading | RoleEnd::Deposed(_) | RoleEnd::Yielded(_)) => true,
            Some(RoleEnd::LogFailed(_)) => false,
            // Every end of a replica leads to another role, and its host rejects requests before it reports the end.
            None => self.is_replica,
        }
    }

    /// Resets the connections of all clients and nodes.
    pub(crate) fn release_clients(&mut self) {
        self.server = None;
    }

    /// Stops serving, and returns the connections that can resume in the next role. `None` if the node was not serving
    /// as a replica.
    pub(crate) fn suspend_clients(&mut self) -> Option<KeptConnections> {
        let server = self.server.take_if(|server| server.context().is_replica())?;
        Some(self.block_on(server.suspend()))
    }

    /// Ends the node. If it has taken over, returns the host of the leader.
    pub(crate) fn into_successor(mut self) -> Option<NodeHost> {
        #[cfg(feature = "http")]
        if let Some(web) = self.web.take() {
            self.block_on(web.drain(ottla_web::DRAIN_LIMIT));
        }
        self.kill();
        Some(NodeHost { running: self.successor.take()?, key: self.key.take() })
    }

    #[cfg(feature = "http")]
    fn start_web(&mut self, config: &Config, sockets: &Sockets) -> io::Result<()> {
        let HttpSockets { console, metrics, registry } = &sockets.http;
        let first = console.as_ref().or(metrics.as_ref()).or(registry.as_ref());
        let (Some(server), Some(socket)) = (&self.server, first) else {
            return Ok(());
        };
        let _entered = self.handle.enter();
        let names =
            config.http_addresses().filter_map(|address| Some(address.rsplit_once(':')?.0.to_owned()));
        let app = ottla_web::App::new(
            server.context().clone(),
            self.ended.clone(),
            socket.local_addr()?,
            names.collect(),
        );
        let app = app.read_only(config.http_read_only);
        let console = console.as_ref().map(register).transpose()?;
        let metrics = metrics.as_ref().map(register).transpose()?;
        let mut web = ottla_web::Web::start(console, metrics, app)?;
        if let Some(registry) = registry {
            web.serve_registry(register(registry)?);
        }
        self.web = Some(web);
        Ok(())
    }

    /// Runs work on the broker's runtime.
    pub(crate) fn block_on<T: Send>(&self, work: impl Future<Output = T> + Send) -> T {
        outside_any_runtime(|| self.handle.block_on(work))
    }

    /// Makes the timer thread compute again how long it may sleep.
    pub(crate) fn wake_timers(&self) {
        if let Some((_, _, thread)) = &self.threads {
            thread.wake_timers();
        }
    }

    /// Sends the node's clients to other nodes, unless its role ends first.
    pub(crate) fn drain(&self) {
        let Some(server) = &self.server else { return };
        self.block_on(async {
            tokio::select! {
                biased;
                _ = self.until_role_ends() => {}
                () = server.drain() => {}
            }
        });
    }

    /// Sends the in-flight responses, and then stops the node.
    pub(crate) fn stop(&mut self) {
        if let Some(server) = self.server.take() {
            self.block_on(server.stop());
        }
        self.kill();
    }

    /// Stops a leader that has live replicas, and then rejects client requests on `listeners` for [`RESIGNED_TIME`].
    pub(crate) fn stop_and_redirect(&mut self, listeners: &[(TcpListener, ServedListener)]) {
        let Some(server) = self.server.take() else { return self.kill() };
        let context = Arc::clone(server.context());
        self.block_on(server.stop());
        outside_any_runtime(|| {
            let resigned = serve_resigned(listeners, &context);
            self.kill();
            match resigned {
                Ok((runtime, server)) => {
                    std::thread::sleep(RESIGNED_TIME);
                    runtime.block_on(server.stop());
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot redirect clients while stopping")
                }
            }
        });
    }

    /// Whether the node leads, and another one can take over.
    pub(crate) fn has_replicas(&self) -> bool {
        let context = self.server.as_ref().map(Server::context);
        self.ended.borrow().is_none()
            && context.is_some_and(|context| !context.is_replica() && context.nodes().len() > 1)
    }

    /// Cuts all connections, and waits until the log is closed.
    pub(crate) fn kill(&mut self) {
        #[cfg(feature = "http")]
        drop(self.web.take());
        self.server = None;
        let Some((runtime, host, thread)) = self.threads.take() else { return };
        outside_any_runtime(|| runtime.shutdown_timeout(READS_TIMEOUT));
        host.stop();
        match thread.join() {
            Ok(successor) => self.successor = successor,
            Err(host::StartError::Log(OpenError::Outdated)) => {
                tracing::info!("loading a newer snapshot")
            }
            // The panic was reported when it happened.
            Err(host::StartError::Crashed) => {}
            Err(error) => tracing::warn!(%error, "the replica has stopped"),
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
        if let Some(RunningHost { host, thread, .. }) = self.successor.take() {
            host.stop();
            drop(thread.join());
        }
    }
}

/// Responds to HTTP requests on behalf of a node that is not serving yet, until the result is dropped.
#[cfg(feature = "http")]
pub(crate) fn stand_by(
    config: &Config,
    http: &HttpSockets,
    health: &NodeHealth,
) -> Result<Option<ottla_web::Standby>, StartError> {
    /// A single broker usually starts within milliseconds, and a request is better off waiting for that.
    const USUAL_START_TIME: Duration = Duration::from_millis(500);
    let HttpSockets { console, metrics, registry } = http.try_clone().map_err(server_error)?;
    let sockets: Vec<_> = console.into_iter().chain(metrics).collect();
    let delay = if config.is_cluster() { Duration::ZERO } else { USUAL_START_TIME };
    let has_socket = !sockets.is_empty() || registry.is_some();
    has_socket
        .then(|| ottla_web::Standby::start(sockets, registry, delay, health.clone()))
        .transpose()
        .map_err(server_error)
}

/// Without the `http` feature, there are no HTTP sockets.
#[cfg(not(feature = "http"))]
pub(crate) fn stand_by(
    _: &Config,
    _: &HttpSockets,
    _: &NodeHealth,
) -> Result<Option<std::convert::Infallible>, StartError> {
    Ok(None)
}

/// A runtime must not be entered or dropped inside another one, and an async test calls from inside one.
fn outside_any_runtime<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

async fn serve(
    config: &Config,
    log: OpenLog,
    sockets: &Sockets,
    key: Option<ClusterKey>,
    faults: &Faults,
    environment: &Environment,
) -> Result<Server, StartError> {
    let settings = config.settings()?;
    let membership = match key {
        Some(key) => {
            Some(join(config, &log, sockets, key, environment).await.map_err(|error| match error.kind() {
                io::ErrorKind::InvalidInput => BadConfig::new(storage_name(config), error.to_string()).into(),
                _ => server_error(error),
            })?)
        }
        None => None,
    };
    restore_stores(&log.host, &settings, sockets).await?;
    let advertised = sockets.kafka.first().map(|(_, served)| served.advertised().clone());
    let advertised = advertised.unwrap_or_else(|| AdvertisedAddress { host: String::new(), port: 0 });
    let options = ContextOptions {
        limits: Limits::of(&settings),
        trace: Trace::new(settings.io.trace_bytes),
        faults: faults.clone(),
        #[cfg(feature = "outbox")]
        outbox_database: Some(Arc::new(crate::outbox::Postgres {
            max_message_bytes: settings.io.max_request_bytes,
        })),
        ..ContextOptions::new(advertised, storage_name(config))
    };
    if let Some(ring) = config.trace {
        options.trace.start(ring);
    }
    let context = Context::new(log.host, log.reader, options)
        .await
        .map_err(|gone| server_error(io::Error::other(gone)))?;
    let listeners = register_all(&sockets.kafka).map_err(server_error)?;
    Ok(Server::prepare(listeners, context, membership))
}

/// The server gets its own runtime, because the node's runtime shuts down before the log is closed.
fn serve_resigned(
    listeners: &[(TcpListener, ServedListener)],
    context: &Context,
) -> io::Result<(Runtime, Server)> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .thread_name("ottla-net")
        .enable_all()
        .build()?;
    let server = runtime.block_on(async { Server::bind_resigned(register_all(listeners)?, context) })?;
    Ok((runtime, server))
}

/// Joins the cluster. If that takes long, new connections are reset meanwhile, so that clients try another node.
async fn join(
    config: &Config,
    log: &OpenLog,
    sockets: &Sockets,
    key: ClusterKey,
    environment: &Environment,
) -> io::Result<Membership> {
    let (socket, internal) = sockets.internal.as_ref().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let mut closers = JoinSet::new();
    for (socket, _) in &sockets.kafka {
        let socket = register(socket)?;
        closers.spawn(async move {
            tokio::time::sleep(JOIN_PATIENCE).await;
            reset_new_connections(&socket).await;
        });
    }
    let listeners = sockets.kafka.iter().map(|(_, served)| served.clone()).collect();
    let settings = config.settings().map_err(io::Error::other)?;
    let zone = settings.rack().map(str::to_owned);
    let options = NodeOptions {
        key,
        zone,
        listeners,
        internal: internal.clone(),
        settings: settings.clone(),
        health: environment.health.clone(),
        witness: environment.witness.clone(),
    };
    // A load balancer that only checks the port must not send clients to a spare.
    let stay_closed = async {
        environment.health.until_spare().await;
        environment.has_been_spare.store(true, Relaxed);
        let _closed = ClosedPorts::close(sockets, &settings);
        std::future::pending().await
    };
    let membership = tokio::select! {
        membership = Membership::join(&log.host, &log.reader, options, register(socket)?) => membership,
        never = stay_closed => never,
    };
    closers.shutdown().await;
    membership
}

/// franz-go takes an orderly close before the first response for a TLS mismatch, which is fatal. It retries a reset.
async fn reset_new_connections(socket: &tokio::net::TcpListener) {
    while let Ok((stream, _)) = socket.accept().await {
        // This fails only if the client has already left.
        let _ = stream.set_zero_linger();
    }
}

fn register(socket: &TcpListener) -> io::Result<tokio::net::TcpListener> {
    tokio::net::TcpListener::from_std(socket.try_clone()?)
}

fn register_all(
    listeners: &[(TcpListener, ServedListener)],
) -> io::Result<Vec<(tokio::net::TcpListener, ServedListener)>> {
    listeners.iter().map(|(socket, served)| Ok((register(socket)?, served.clone()))).collect()
}

fn server_error(source: io::Error) -> StartError {
    StartError::System { what: "the server", source }
}

/// Loads the keystores and truststores that clients configured before this start (S-40).
async fn restore_stores(host: &Host, settings: &Settings, sockets: &Sockets) -> Result<(), StartError> {
    let dynamic = host.read(|shard, _| shard.catalog().broker_configs().in_force()).await;
    let dynamic = dynamic.map_err(|gone| server_error(io::Error::other(gone)))?;
    sockets.kafka.iter().try_for_each(|(_, served)| served.restore_stores(settings, &dynamic)).map_err(
        |error| {
            let why = format!("{error}; restore the file or the secret, or rename the listener");
            BadConfig::new("dynamic broker configuration", why).into()
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn a_node_that_cannot_join_resets_new_connections() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let socket = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
        let mut client = std::net::TcpStream::connect(socket.local_addr().unwrap()).unwrap();
        client.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        runtime.spawn(async move { reset_new_connections(&socket).await });
        assert_eq!(client.read(&mut [0]).unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    }
}
