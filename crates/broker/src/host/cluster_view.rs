//! The nodes of the cluster as this node sees them: those in the log, and those that have announced a stop.

use super::former_leaders::FormerLeaders;
use super::node_shares::NodeShares;
use ottla_core::Shard;
use ottla_core::nodes::Nodes;
use ottla_sync::Mutex;
use ottla_types::record::Node;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI16, Ordering};
use std::time::Duration;
use tokio::sync::watch;

#[derive(Debug)]
pub(crate) struct ClusterView {
    nodes: watch::Sender<Vec<Node>>,
    placed_nodes: Mutex<Arc<[Node]>>,
    level: AtomicI16,
    is_draining: AtomicBool,
    pub(crate) shares: NodeShares,
    pub(crate) former_leaders: FormerLeaders,
}

impl ClusterView {
    pub(super) fn new(shard: &Shard) -> ClusterView {
        let nodes = shard.nodes();
        let join_delay =
            Duration::from_millis(shard.catalog().settings().cluster_join_delay.0.unsigned_abs());
        ClusterView {
            nodes: watch::Sender::new(nodes.live().cloned().collect()),
            placed_nodes: Mutex::new(nodes.placed().cloned().collect()),
            level: nodes.level().into(),
            is_draining: AtomicBool::new(false),
            shares: NodeShares::new(nodes.live().map(|node| node.id), join_delay),
            former_leaders: FormerLeaders::new(nodes),
        }
    }

    pub(super) fn update(&self, nodes: &Nodes) {
        self.level.store(nodes.level(), Ordering::Relaxed);
        self.former_leaders.note_change(&self.nodes.borrow(), nodes);
        // This comes first, so that no Fetch finds the new node without the time of its arrival.
        self.shares.set_live(nodes.live().map(|node| node.id));
        *self.placed_nodes.lock() = nodes.placed().cloned().collect();
        self.nodes.send_replace(nodes.live().cloned().collect());
    }

    /// The live nodes that the log names, by id.
    pub(crate) fn nodes(&self) -> watch::Receiver<Vec<Node>> {
        self.nodes.subscribe()
    }

    /// The live nodes, and the absent ones that no other node has replaced, in the order of their places.
    pub(crate) fn placed_nodes(&self) -> Arc<[Node]> {
        Arc::clone(&self.placed_nodes.lock())
    }

    /// The level of the cluster (C-37).
    pub(crate) fn level(&self) -> i16 {
        self.level.load(Ordering::Relaxed)
    }

    /// Whether this node is sending its clients elsewhere, because it is about to stop.
    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Relaxed)
    }

    pub(crate) fn begin_draining(&self) {
        self.is_draining.store(true, Ordering::Relaxed);
    }
}
