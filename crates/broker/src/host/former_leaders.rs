//! The nodes that have led recently. The log does not record when a takeover happened, so each node tracks the leader
//! changes that it sees, and keeps that list when it becomes the leader.

use ottla_core::nodes::Nodes;
use ottla_sync::Mutex;
use ottla_types::record::Node;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const RECENT: Duration = Duration::from_secs(15 * 60);

/// Each former leader and the time its leadership ended, keyed by node id.
#[derive(Debug, Default)]
pub(crate) struct FormerLeaders(Mutex<BTreeMap<i32, (Node, Instant)>>);

impl FormerLeaders {
    /// Call this when a record has changed the live nodes.
    pub(super) fn note_change(&self, before: &[Node], after: &Nodes) {
        let leads = |id| after.live().any(|node| node.id == id && node.internal.is_some());
        let deposed = before.iter().filter(|node| node.internal.is_some() && !leads(node.id));
        self.0.lock().extend(deposed.map(|node| (node.id, (node.clone(), Instant::now()))));
    }

    /// Adds what the node has seen as a replica.
    pub(super) fn inherit(&self, replica: &FormerLeaders) {
        let earlier = replica.0.lock().clone();
        self.0.lock().extend(earlier);
    }

    /// In the order of their ids. Some may be live.
    pub(crate) fn recent(&self) -> Vec<Node> {
        let seen = self.0.lock();
        seen.values().filter(|(_, until)| until.elapsed() < RECENT).map(|(node, _)| node.clone()).collect()
    }

    /// When the last leadership ended.
    pub(crate) fn last_takeover(&self) -> Option<Instant> {
        self.0.lock().values().map(|(_, until)| *until).max()
    }
}
