//! The membership of a node in a cluster, and what the leader serves to its replicas.
//!
//! The log names the live nodes and the leader's internal address. A replica keeps a session with the leader, and the
//! leader appends a record when a session begins or ends.
//! [`crate::peers::requests`] lists the requests, and docs/internals/bucket.md explains the whole.

mod jobs;
mod leader;
mod objects;
mod replica;
mod settings;

pub use settings::shared_settings;

use crate::context::{Context, Role};
use crate::host::{Host, HostError};
use crate::observe::log_limit::LogLimit;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::network::{ClusterKey, PeerListener};
use crate::peers::requests::LiveNodes;
use crate::peers::uploads::Uploads;
use crate::security::listeners::{AdvertisedAddress, ServedListener};
use leader::NodeAcceptor;
use ottla_core::config::Settings;
use ottla_core::nodes::{DeclareSettings, RegisterNode};
use ottla_store::LogReader;
use ottla_types::record::NodeAddress;
use std::io;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How a node takes part in a cluster.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// Proves to the other nodes that this one can read the bucket.
    pub key: ClusterKey,
    /// The availability zone.
    pub zone: Option<String>,
    /// The listeners for clients. The advertised address of the first one identifies the node.
    pub listeners: Vec<ServedListener>,
    /// The address at which other nodes reach this one while it leads.
    pub internal: AdvertisedAddress,
    /// The settings, as given at start.
    pub settings: Settings,
}

/// A node that the log names as live. Dropping it closes its connections to other nodes.
#[derive(Debug)]
pub struct Membership {
    node_id: i32,
    role: Role,
    /// Only the leader accepts other nodes, once it has a context.
    listener: Option<NodeAcceptor>,
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
    is_isolated: watch::Sender<bool>,
}

impl Membership {
    /// Registers the node. A replica tries until the leader admits it, and returns when it has caught up. The leader
    /// accepts other nodes on `socket`.
    ///
    /// # Errors
    /// The host is gone, or the listeners are not legal.
    pub async fn join(
        host: &Host,
        reader: &LogReader,
        options: NodeOptions,
        socket: impl Into<PeerListener>,
    ) -> io::Result<Membership> {
        let NodeOptions { key, zone, listeners, internal, settings } = options;
        let max_level = settings.cluster_level_max;
        let shared = shared_settings(&settings, &key).map_err(io::Error::other)?;
        let listeners =
            listeners.iter().map(|one| (one.name().to_owned(), node_address(one.advertised()))).collect();
        let registration = RegisterNode { zone, listeners, internal: None, max_level };
        let mut tasks = JoinSet::new();
        let stop = watch::Sender::new(false);
        let is_isolated = watch::Sender::new(false);
        let new_uploads = |objects| {
            Arc::new(Uploads::new(Arc::clone(objects), host.clone(), &settings, reader.is_driven()))
        };
        if host.replica().is_none() {
            let registration = RegisterNode { internal: Some(node_address(&internal)), ..registration };
            if let Some((_, address)) = registration.listeners.first() {
                host.submit_detached(DeclareSettings(address.clone(), shared.clone()));
            }
            let node_id = host.submit(registration).await.map_err(io::Error::other)?;
            let node_id = node_id.map_err(|error| io::Error::other(error.to_string()))?;
            let uploads = reader.data_objects().filter(|objects| objects.has_wal()).map(new_uploads);
            if let Some(uploads) = &uploads {
                tasks.spawn(objects::keep_own_numbers(host.clone(), Arc::clone(uploads), stop.subscribe()));
            }
            return Ok(Membership {
                node_id,
                role: Role::Leader(uploads),
                listener: Some(NodeAcceptor { socket: socket.into(), key, settings: shared }),
                tasks,
                stop,
                is_isolated,
            });
        }
        let uploads = new_uploads(reader.data_objects().ok_or(io::ErrorKind::Unsupported)?);
        let (nodes, notifier) = LiveNodes::new(host.settings().nodes());
        tasks.spawn(notifier);
        let route = Arc::new(LeaderRoute { key, nodes, uploads, warnings: LogLimit::default() });
        let worker = jobs::Worker { host: host.clone(), reader: reader.clone(), settings };
        let (joined, mut node_id) = watch::channel(None);
        tasks.spawn(replica::keep_session(worker, Arc::clone(&route), registration, shared, joined));
        let node_id = node_id
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|id| *id)
            .ok_or_else(|| io::Error::other(HostError::Gone))?;
        Ok(Membership { node_id, role: Role::Replica(route), listener: None, tasks, stop, is_isolated })
    }

    pub(crate) fn isolation(&self) -> watch::Receiver<bool> {
        self.is_isolated.subscribe()
    }

    /// The context of this node.
    pub(crate) fn complete(&self, context: Context) -> Context {
        Context { node_id: self.node_id, role: self.role.clone(), ..context }
    }

    /// Begins to accept other nodes, if this one leads.
    pub(crate) fn serve(&mut self, context: &Arc<Context>) {
        if let Some(listener) = self.listener.take() {
            self.tasks.spawn(leader::accept_nodes(
                listener,
                Arc::clone(context),
                self.stop.subscribe(),
                self.is_isolated.clone(),
            ));
        }
    }

    /// A replica ends its session, so that the leader takes it out of Metadata. The leader lets the responses to
    /// forwarded requests leave.
    pub(crate) async fn leave(mut self) {
        self.stop.send_replace(true);
        if let Role::Replica(_) = self.role {
            self.tasks.abort_all();
        }
        while self.tasks.join_next().await.is_some() {}
    }
}

fn node_address(address: &AdvertisedAddress) -> NodeAddress {
    NodeAddress { host: address.host.clone(), port: address.port }
}
