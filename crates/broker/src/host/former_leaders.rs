//! The nodes that have led recently. Clients may still remember one of them as a coordinator, so Metadata continues
//! to name it to some of them after it has left (`Workaround::ListFormerLeaders`).
//!
//! The log does not record when a takeover happened. So each node tracks the leader changes that it sees, and keeps
//! that list when it becomes the leader. Any node that was already absent when it started may have led too.

use ottla_core::nodes::Nodes;
use ottla_sync::Mutex;
use ottla_types::record::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) struct FormerLeaders(Mutex<Observations>);

#[derive(Clone, Debug)]
struct Observations {
    /// Each former leader and the time its leadership ended, keyed by node id.
    seen: BTreeMap<i32, (Node, Instant)>,
    /// When this node began to follow the log.
    since: Instant,
    /// The ids of the nodes that have been absent for all that time.
    never_live: BTreeSet<i32>,
}

impl FormerLeaders {
    pub(super) fn new(nodes: &Nodes) -> FormerLeaders {
        let never_live = nodes.placed().filter(|node| !node.is_live).map(|node| node.id).collect();
        FormerLeaders(Mutex::new(Observations { seen: BTreeMap::new(), since: Instant::now(), never_live }))
    }

    /// Call this when a record has changed the live nodes.
    pub(super) fn note_change(&self, before: &[Node], after: &Nodes) {
        let leads = |id| after.live().any(|node| node.id == id && node.internal.is_some());
        let deposed = before.iter().filter(|node| node.internal.is_some() && !leads(node.id));
        let mut observations = self.0.lock();
        observations.seen.extend(deposed.map(|node| (node.id, (node.clone(), Instant::now()))));
        for node in after.live() {
            observations.never_live.remove(&node.id);
        }
    }

    /// Adds what the node has seen as a replica.
    pub(super) fn inherit(&self, replica: &FormerLeaders) {
        let earlier = replica.0.lock().clone();
        let mut observations = self.0.lock();
        observations.seen.extend(earlier.seen);
        observations.since = earlier.since;
        observations.never_live.retain(|id| earlier.never_live.contains(id));
    }

    /// The nodes that have led within this time, by id. Some may be live.
    pub(crate) fn within(&self, time: Duration) -> Vec<Node> {
        let observations = self.0.lock();
        let recent = observations.seen.values().filter(|(_, until)| until.elapsed() < time);
        recent.map(|(node, _)| node.clone()).collect()
    }

    /// Those of `nodes` that may have led within `time`, before this node began to follow the log. All are absent, and
    /// [`FormerLeaders::within`] has none of them.
    pub(crate) fn possibly_within(&self, nodes: &[Node], time: Duration) -> Vec<Node> {
        let observations = self.0.lock();
        if observations.since.elapsed() >= time {
            return Vec::new();
        }
        nodes.iter().filter(|node| observations.never_live.contains(&node.id)).cloned().collect()
    }

    /// When the last leadership ended.
    pub(crate) fn last_takeover(&self) -> Option<Instant> {
        self.0.lock().seen.values().map(|(_, until)| *until).max()
    }
}
