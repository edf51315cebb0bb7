//! The nodes that have led recently. Clients may still remember one of them as a coordinator, so Metadata continues
//! to name it to some of them after it has left (`Workaround::ListFormerLeaders`).
//!
//! The log does not record when a takeover happened. So each node tracks the leader changes that it sees, and keeps
//! that list when it becomes the leader.

use ottla_core::nodes::Nodes;
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::record::Node;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) struct FormerLeaders {
    /// Each former leader and the time its leadership ended, keyed by node id.
    seen: Mutex<BTreeMap<i32, (Node, Instant)>>,
    since: Instant,
}

impl Default for FormerLeaders {
    fn default() -> FormerLeaders {
        FormerLeaders { seen: Mutex::default(), since: Instant::now() }
    }
}

impl FormerLeaders {
    /// Call this when a record has changed the live nodes.
    pub(super) fn note_change(&self, before: &[Node], after: &Nodes) {
        let leads = |id| after.live().any(|node| node.id == id && node.internal.is_some());
        let deposed = before.iter().filter(|node| node.internal.is_some() && !leads(node.id));
        self.lock().extend(deposed.map(|node| (node.id, (node.clone(), Instant::now()))));
    }

    /// Adds what the node has seen as a replica.
    pub(super) fn inherit(&self, replica: &FormerLeaders) {
        let seen = replica.lock().clone();
        self.lock().extend(seen);
    }

    /// The nodes that have led within this time, by id. Some may be live.
    pub(crate) fn within(&self, time: Duration) -> Vec<Node> {
        self.lock()
            .values()
            .filter(|(_, until)| until.elapsed() < time)
            .map(|(node, _)| node.clone())
            .collect()
    }

    /// Whether an absent node in `nodes` may have been the leader within `time`, before this node began following the
    /// log.
    pub(crate) fn may_lack_any(&self, nodes: &[Node], time: Duration) -> bool {
        let seen = self.lock();
        self.since.elapsed() < time && nodes.iter().any(|node| !node.is_live && !seen.contains_key(&node.id))
    }

    /// When the last leadership ended.
    pub(crate) fn last_takeover(&self) -> Option<Instant> {
        self.lock().values().map(|(_, until)| *until).max()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<i32, (Node, Instant)>> {
        self.seen.lock()
    }
}
