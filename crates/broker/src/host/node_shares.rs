//! The live nodes that get no share of the partitions, because they have only just joined or are about to stop.
//!
//! Metadata still lists such a node as a broker, and it serves every request that reaches it. None of this is in the
//! log, so two nodes may briefly disagree, which does no harm.

use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) struct NodeShares {
    /// `ottla.cluster.join.delay.ms`.
    join_delay: Duration,
    /// When this node began to follow the log.
    since: Instant,
    /// The live nodes, by id.
    nodes: Mutex<BTreeMap<i32, LiveNode>>,
}

#[derive(Debug, Default)]
struct LiveNode {
    /// None if it was already live when the log was replayed.
    joined: Option<Instant>,
    is_stopping: bool,
}

impl NodeShares {
    pub(super) fn new(live: impl Iterator<Item = i32>, join_delay: Duration) -> NodeShares {
        let nodes = Mutex::new(live.map(|id| (id, LiveNode::default())).collect());
        NodeShares { join_delay, since: Instant::now(), nodes }
    }

    /// Call this when a record has changed the live nodes.
    pub(super) fn set_live(&self, live: impl Iterator<Item = i32>) {
        let mut nodes = self.nodes.lock();
        let newcomer = || LiveNode { joined: Some(Instant::now()), is_stopping: false };
        *nodes = live.map(|id| (id, nodes.remove(&id).unwrap_or_else(newcomer))).collect();
    }

    /// On the leader: the node counts as stopping until it has left.
    pub(crate) fn add_stopping(&self, id: i32) {
        self.nodes.lock().entry(id).and_modify(|node| node.is_stopping = true);
    }

    /// On a replica: adopts the leader's list.
    pub(crate) fn set_stopping(&self, ids: &[i32]) {
        self.nodes.lock().iter_mut().for_each(|(id, node)| node.is_stopping = ids.contains(id));
    }

    pub(crate) fn stopping(&self) -> Vec<i32> {
        self.nodes.lock().iter().filter(|(_, node)| node.is_stopping).map(|(id, _)| *id).collect()
    }

    /// The nodes without a share. If that would be all of them, new nodes are preferred to stopping ones.
    pub(crate) fn excluded(&self) -> Vec<i32> {
        let nodes = self.nodes.lock();
        let is_new = |node: &LiveNode| node.joined.is_some_and(|time| time.elapsed() < self.join_delay);
        let handicaps =
            Vec::from_iter(nodes.iter().map(|(id, node)| (*id, (node.is_stopping, is_new(node)))));
        let least = handicaps.iter().map(|(_, handicap)| *handicap).min();
        handicaps.into_iter().filter(|(_, handicap)| Some(*handicap) > least).map(|(id, _)| id).collect()
    }

    /// When a node last appeared in Metadata, as a broker or with its share.
    pub(crate) fn last_arrival(&self) -> Instant {
        let nodes = self.nodes.lock();
        let now = Instant::now();
        let times =
            nodes.values().filter_map(|node| node.joined).flat_map(|time| [time, time + self.join_delay]);
        times.filter(|time| *time <= now).max().unwrap_or(self.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_gets_its_share_after_the_delay_unless_no_other_is_left() {
        let delay = Duration::from_secs(60);
        let shares = NodeShares::new(1..=2, delay);
        shares.set_live(1..=3);
        assert_eq!(shares.excluded(), [3]);
        for (stopping, excluded) in [(&[1][..], &[1, 3][..]), (&[1, 2], &[1, 2])] {
            shares.set_stopping(stopping);
            assert_eq!(shares.excluded(), excluded);
        }

        // Node 1 restarts.
        shares.set_live(2..=3);
        shares.set_live(1..=3);
        tokio::time::advance(delay).await;
        assert_eq!((shares.excluded(), shares.last_arrival()), (vec![2], Instant::now()));
        shares.set_stopping(&[1, 2, 3]);
        assert_eq!(shares.excluded(), [0; 0]);
    }
}
