//! The role of this node, and the nodes of its cluster.

use super::Context;
use crate::peers::forwarding::LeaderRoute;
use crate::peers::routing::{BrokerEndpoint, Brokers, TopicLayout, TopicPlacement};
use crate::peers::uploads::Uploads;
use crate::security::listeners::AdvertisedAddress;
use crate::session::Session;
use ottla_types::record::Node;
use ottla_wire::Text;
use std::sync::Arc;

/// The part that a node plays. Every question about it is an exhaustive match, so that a new role must answer each one.
#[derive(Clone, Debug)]
pub(crate) enum Role {
    /// There is no cluster. The log may still name nodes, if it was restored from a bucket.
    Single,
    /// The node writes the log of a cluster. With a WAL it also writes data objects.
    Leader(Option<Arc<Uploads>>),
    /// The node follows the log of a cluster.
    Replica(Arc<LeaderRoute>),
    /// The node was the leader and is about to exit. It only tells clients that it is not their coordinator.
    Resigned,
}

impl Role {
    /// Whether the node belongs to a cluster, even if it is the only live node.
    pub(crate) fn is_in_cluster(&self) -> bool {
        match self {
            Role::Single => false,
            Role::Leader(_) | Role::Replica(_) | Role::Resigned => true,
        }
    }

    /// Whether the node's own host accepts commands.
    pub(crate) fn writes_log(&self) -> bool {
        match self {
            Role::Single | Role::Leader(_) => true,
            Role::Replica(_) | Role::Resigned => false,
        }
    }

    /// The way to the leader, if the node forwards requests to it.
    pub(crate) fn leader_route(&self) -> Option<&Arc<LeaderRoute>> {
        match self {
            Role::Replica(route) => Some(route),
            Role::Single | Role::Leader(_) | Role::Resigned => None,
        }
    }
}

/// Where partitions are, as Metadata shows it to a client that names no zone.
#[derive(Debug)]
pub struct Placement(Brokers);

impl Placement {
    /// Places the partitions of a topic.
    pub fn of<'a>(&'a self, topic: &'a TopicLayout) -> TopicPlacement<'a> {
        self.0.place(topic)
    }
}

impl Context {
    /// The node id of this broker.
    pub fn node_id(&self) -> i32 {
        self.node_id
    }

    /// Whether another node writes the log.
    pub fn is_replica(&self) -> bool {
        self.role.leader_route().is_some()
    }

    /// The open connections to other nodes that carry the requests of a replica's client.
    pub fn forwarded_connections(&self) -> usize {
        self.host.settings().connections().forwarded()
    }

    /// The live nodes of the cluster, by id; none for a broker on a disk or in memory.
    pub fn nodes(&self) -> Vec<Node> {
        if self.role.is_in_cluster() { self.host.cluster().nodes().borrow().clone() } else { Vec::new() }
    }

    /// The id of the replica that the log names as the witness of early acknowledgements.
    pub fn witness(&self) -> Option<i32> {
        self.host.settings().early_acks.witness()
    }

    /// Whether this broker, or a live node of its cluster, has the id.
    pub(crate) fn has_node(&self, id: i32) -> bool {
        id == self.node_id
            || self.role.is_in_cluster()
                && self.host.cluster().nodes().borrow().iter().any(|node| node.id == id)
    }

    /// Whether a replica assignment lists only live nodes, without duplicates.
    pub(crate) fn is_assignment(&self, ids: &[i32]) -> bool {
        let is_valid = |(position, id): (usize, &i32)| self.has_node(*id) && !ids[..position].contains(id);
        !ids.is_empty() && ids.iter().enumerate().all(is_valid)
    }

    /// The brokers that the client of a session sees.
    pub(crate) fn brokers(&self, session: &Session) -> Brokers {
        if !self.role.is_in_cluster() {
            return self.single_broker(session.advertised());
        }
        self.cluster_brokers(session.listener_name(), &session.client_id)
    }

    fn cluster_brokers(&self, listener: &str, client_id: &str) -> Brokers {
        let cluster = self.host.cluster();
        Brokers::of(&cluster.placed_nodes(), &cluster.shares.excluded(), listener, client_id)
    }

    /// The placement of partitions at the first listener.
    pub fn placement(&self) -> Placement {
        Placement(match self.listeners.first().filter(|_| self.role.is_in_cluster()) {
            Some(listener) => self.cluster_brokers(listener.name(), ""),
            None => self.single_broker(self.advertised()),
        })
    }

    /// Whether this node leaves the metrics of topics, groups and transactions to the leader.
    pub fn omits_cluster_metrics(&self) -> bool {
        let is_leader_only = self.given_settings.value("ottla.metrics.leader.only");
        self.is_replica() && is_leader_only.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }

    fn single_broker(&self, AdvertisedAddress { host, port }: &AdvertisedAddress) -> Brokers {
        let rack = self.given_settings.rack().map(Text::from);
        Brokers::single(BrokerEndpoint { id: self.node_id, host: host.as_str().into(), port: *port, rack })
    }
}
