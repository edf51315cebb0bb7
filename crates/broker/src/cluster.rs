//! The membership of a node in a cluster, and what the leader serves to its replicas.
//!
//! The log names the live nodes and the leader's internal address. A replica keeps a session with the leader, and the
//! leader appends a record when a session begins or ends.
//! [`crate::peers::service`] lists the connections, and docs/internals/bucket.md explains the whole.

mod health;
mod jobs;
mod keys;
mod leader;
mod monitor;
mod notices;
mod objects;
mod replica;
mod reports;
mod settings;
mod stops;
mod vetting;
mod witness;
mod witness_memory;

pub use settings::shared_settings;
pub use witness::serve_recalls;
pub use witness_memory::WitnessMemory;

use crate::context::{Context, Role};
use crate::host::{Host, HostError};
use crate::observe::node_health::NodeHealth;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::network::{ClusterKey, PeerListener};
use crate::peers::requests::{LiveNodes, leader_address};
use crate::peers::uploads::Uploads;
use crate::security::listeners::{AdvertisedAddress, ServedListener};
use leader::NodeAcceptor;
use monitor::Monitor;
use ottla_core::config::Settings;
use ottla_core::nodes::{BASE_LEVEL, DeclareSettings, NODE_KEYS_LEVEL, RegisterNode};
use ottla_store::LogReader;
use ottla_types::record::{NodeAddress, SharedSettings};
use std::io;
use std::sync::Arc;
use stops::StopAnnouncer;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How a node takes part in a cluster.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// Proves to the other nodes that this one can write to the bucket.
    pub key: ClusterKey,
    /// The availability zone.
    pub zone: Option<String>,
    /// The listeners for clients. The advertised address of the first one identifies the node.
    pub listeners: Vec<ServedListener>,
    /// The address at which other nodes reach this one.
    pub internal: AdvertisedAddress,
    /// The settings, as given at start.
    pub settings: Settings,
    /// Receives the node's status. Its owner ends the current role when the node yields.
    pub health: NodeHealth,
    /// Shared across all the roles that the process takes.
    pub witness: WitnessMemory,
}

/// A node that the log names as live. Dropping it closes its connections to other nodes.
#[derive(Debug)]
pub struct Membership {
    node_id: i32,
    role: Role,
    health: NodeHealth,
    monitor: Arc<Monitor>,
    /// The leader accepts other nodes once it has a context.
    listener: Option<NodeAcceptor>,
    /// Only the leader's has replicas to tell.
    announcer: Arc<StopAnnouncer>,
    /// Tasks that finish on their own after `stop`.
    tasks: JoinSet<()>,
    /// Tasks that run until they are dropped.
    endless_tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
}

/// The state that a node needs to join in either role.
struct Entrant {
    monitor: Arc<Monitor>,
    socket: PeerListener,
    registration: RegisterNode,
    settings: Settings,
    shared: SharedSettings,
    health: NodeHealth,
    endless_tasks: JoinSet<()>,
}

impl Membership {
    /// Registers the node. A replica tries until the leader admits it, and returns when it has caught up. The node
    /// accepts other nodes on `socket`.
    ///
    /// # Errors
    /// The host is gone, or the listeners are not legal. `InvalidInput` if the node does not fit its cluster.
    pub async fn join(
        host: &Host,
        reader: &LogReader,
        options: NodeOptions,
        socket: impl Into<PeerListener>,
    ) -> io::Result<Membership> {
        let NodeOptions { key, zone, listeners, internal, settings, health, witness } = options;
        let key = key.for_host(host, zone.clone());
        let max_level = settings.cluster_level_max;
        let shared = shared_settings(&settings, &key).map_err(io::Error::other)?;
        let listeners =
            listeners.iter().map(|one| (one.name().to_owned(), node_address(one.advertised()))).collect();
        let registration = RegisterNode { zone, listeners, internal: None, max_level };
        let monitor =
            Arc::new(Monitor::new(host, reader, key, node_address(&internal), health.clone(), witness)?);
        let mut endless_tasks = JoinSet::new();
        let watching = Arc::clone(&monitor);
        endless_tasks.spawn(async move { match watching.run().await {} });
        let listing = Arc::clone(&monitor);
        endless_tasks.spawn(async move { match keys::keep_current(&listing).await {} });
        let joining =
            Entrant { monitor, socket: socket.into(), registration, settings, shared, health, endless_tasks };
        if host.replica().is_some() {
            joining.join_as_replica().await
        } else {
            joining.join_as_leader().await
        }
    }

    /// Adds this node's id, role and health to a context.
    pub(crate) fn complete(&self, context: Context) -> Context {
        Context { node_id: self.node_id, role: self.role.clone(), health: self.health.clone(), ..context }
    }

    /// Begins to accept other nodes, if this one leads.
    pub(crate) fn serve(&mut self, context: &Arc<Context>) {
        if let Some(listener) = self.listener.take() {
            self.tasks.spawn(leader::accept_nodes(listener, Arc::clone(context), self.stop.clone()));
        }
    }

    /// Moves this node's partitions to the other nodes. Returns false if no node can take them, or if the leader is
    /// unreachable.
    pub(crate) async fn give_up_partitions(&self, host: &Host) -> bool {
        match self.role.leader_route() {
            None => self.announcer.announce_stop(host, self.node_id).await,
            Some(route) => {
                if let Err(error) = stops::report_stop(host, route, self.node_id).await {
                    tracing::info!(%error, "stopping without a warning to clients");
                    return false;
                }
            }
        }
        host.cluster().shares.excluded().contains(&self.node_id)
    }

    /// The leader waits until the replicas hold back their clients' writes, and a witness until it is dismissed.
    pub(crate) async fn prepare_stop(&self) {
        match self.role.leader_route() {
            None => self.announcer.announce_handover().await,
            Some(_) => witness::retire(&self.monitor, self.node_id).await,
        }
    }

    /// A replica ends its session, so that the leader removes it from Metadata. A leader finishes sending its responses
    /// to forwarded requests.
    pub(crate) async fn leave(mut self) {
        self.stop.send_replace(true);
        self.endless_tasks.shutdown().await;
        while self.tasks.join_next().await.is_some() {}
    }
}

impl Entrant {
    async fn join_as_leader(self) -> io::Result<Membership> {
        let Entrant { monitor, mut socket, registration, settings, shared, health, mut endless_tasks } = self;
        let Monitor { host, reader, address, .. } = &*monitor;
        let predecessor = leader_address(&host.cluster().nodes().borrow()).filter(|other| other != address);
        if let Some(predecessor) = predecessor {
            let monitor = Arc::clone(&monitor);
            endless_tasks.spawn(async move { reports::announce_takeover(&monitor, &predecessor).await });
        }
        let (level, has_served) = (host.cluster().level(), !host.cluster().nodes().borrow().is_empty());
        let node_id = tokio::select! {
            biased;
            node_id = register_as_leader(&monitor, registration, &shared) => node_id?,
            never = serve_recalls(&monitor.key, &monitor.witness, &mut socket) => match never {},
        };
        if has_served && level < BASE_LEVEL {
            tracing::warn!(
                "raised the cluster from level {level} to {BASE_LEVEL}, which cannot be undone; ottla.history.ms, \
                 early acknowledgements, outboxes and the retention time of OffsetCommit requests now take effect"
            );
        }
        if host.cluster().level() < NODE_KEYS_LEVEL {
            tracing::warn!(
                "any process that can read the bucket can act as a node until you upgrade all nodes and run \
                 `ottla cluster level {NODE_KEYS_LEVEL}`"
            );
        }

        let mut tasks = JoinSet::new();
        let stop = watch::Sender::new(false);
        let uploads = new_uploads(host, reader, &settings).filter(|_| monitor.has_wal());
        if let Some(uploads) = &uploads {
            tasks.spawn(objects::keep_own_numbers(host.clone(), Arc::clone(uploads), stop.subscribe()));
        }
        let reading = Arc::clone(&monitor);
        endless_tasks.spawn(async move { match notices::read_notices(&reading).await {} });
        let announcer = Arc::default();
        let listener = Some(NodeAcceptor {
            socket,
            monitor: Arc::clone(&monitor),
            settings: shared,
            announcer: Arc::clone(&announcer),
        });
        Ok(Membership {
            node_id,
            role: Role::Leader(uploads),
            health,
            monitor,
            listener,
            announcer,
            tasks,
            endless_tasks,
            stop,
        })
    }

    async fn join_as_replica(self) -> io::Result<Membership> {
        let Entrant { monitor, socket, registration, settings, shared, health, mut endless_tasks } = self;
        let Monitor { host, reader, key, .. } = &*monitor;
        let replica = Arc::clone(host.replica().ok_or(io::ErrorKind::Unsupported)?);
        let uploads = new_uploads(host, reader, &settings).ok_or(io::ErrorKind::Unsupported)?;
        let (nodes, notifier) = LiveNodes::new(host.cluster().nodes());
        endless_tasks.spawn(notifier);
        let route = Arc::new(LeaderRoute::new(host.clone(), key.clone(), nodes, uploads));
        let role = Role::Replica(Arc::clone(&route));
        let worker = jobs::Worker { host: host.clone(), reader: reader.clone(), settings };
        let own_monitor = Arc::clone(&monitor);
        let (admission, mut admitted) = watch::channel(None);
        endless_tasks.spawn(async move {
            let session = replica::Session {
                replica: &replica,
                route: &route,
                worker: &worker,
                monitor: &monitor,
                registration,
                settings: shared,
                admission,
            };
            let never = tokio::select! {
                biased;
                never = session.keep() => never,
                never = reports::report_to_leader(&monitor, &route.nodes) => never,
                never = reports::accept_reports(Arc::clone(&monitor), socket) => never,
                never = notices::post_while_cut_off(&monitor) => never,
                never = witness::assist_recalls(&monitor) => never,
            };
            match never {}
        });
        let admission = admitted.wait_for(Option::is_some).await.ok().and_then(|admission| admission.clone());
        let admission = admission.ok_or_else(|| io::Error::other(HostError::Gone))?;
        let node_id = admission.map_err(|misfit| io::Error::new(io::ErrorKind::InvalidInput, misfit))?;
        let stop = watch::Sender::new(false);
        Ok(Membership {
            node_id,
            role,
            health,
            monitor: own_monitor,
            listener: None,
            announcer: Arc::default(),
            tasks: JoinSet::new(),
            endless_tasks,
            stop,
        })
    }
}

/// Returns the node's id, once the log has the steps that the witness of the previous leader holds.
async fn register_as_leader(
    monitor: &Monitor,
    registration: RegisterNode,
    shared: &SharedSettings,
) -> io::Result<i32> {
    let host = &monitor.host;
    witness::recover_records(monitor).await.map_err(io::Error::other)?;
    let registration = RegisterNode { internal: Some(monitor.address.clone()), ..registration };
    if let Some((_, address)) = registration.listeners.first() {
        host.submit_detached(DeclareSettings(address.clone(), shared.clone()));
    }
    let node_id = host.submit(registration).await.map_err(io::Error::other)?;
    node_id.map_err(|error| io::Error::other(error.to_string()))
}

fn new_uploads(host: &Host, reader: &LogReader, settings: &Settings) -> Option<Arc<Uploads>> {
    let objects = Arc::clone(reader.data_objects()?);
    Some(Arc::new(Uploads::new(objects, host.clone(), settings, reader.is_driven())))
}

fn node_address(address: &AdvertisedAddress) -> NodeAddress {
    NodeAddress { host: address.host.clone(), port: address.port }
}
