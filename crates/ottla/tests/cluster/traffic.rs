//! Which bytes travel between two nodes in different zones.

use crate::cluster::requests::{create_with, end_offset, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Node, Peer, eventually};
use ottla_wire::messages::FetchRequest;
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;

const BYTES: usize = 20_000;

struct Zones {
    cluster: Cluster,
    leader: Node,
    replica: Node,
    client: Peer,
    topic: Uuid,
}

impl Zones {
    async fn new(has_wal: bool, path: &str) -> Zones {
        let settings = [("broker.rack", "a"), ("default.replication.factor", "2")];
        let mut cluster = Cluster { has_wal, recent_bytes: 1 << 20, ..Cluster::new(&settings) };
        let leader = cluster.node().await;
        cluster.settings[0].1 = "b";
        let replica = cluster.node().await;
        let mut client = replica.connect().await;
        let topic = create_with(&mut client, &[("ottla.write.path", path)]).await;
        Zones { cluster, leader, replica, client, topic }
    }

    /// Writes a batch through the replica. Returns whether it has travelled to the leader, and back.
    async fn write(&mut self) -> [bool; 2] {
        let traffic = &self.replica.host.metrics().cross_zone;
        let before = [&traffic.to_leader, &traffic.from_leader].map(|bytes| (bytes, bytes.get()));
        let offset = produced(&self.client.call(&produce(BYTES), 9).await).unwrap();
        assert_eq!(end_offset(&mut self.client).await, offset + 1);
        before.map(|(bytes, before)| bytes.get() - before >= BYTES as u64)
    }

    async fn assert_readable(&mut self) {
        let end = end_offset(&mut self.client).await;
        for offset in 0..end {
            assert_eq!(fetched(&self.client.call(&fetch(self.topic, offset), 13).await).unwrap()[0], offset);
        }
    }
}

#[tokio::test]
async fn c_50_a_replica_receives_batches_only_once_it_serves_them_and_reads_the_others_from_the_store() {
    for (has_wal, path) in [(true, "auto"), (false, "fast")] {
        let mut zones = Zones::new(has_wal, path).await;
        assert_eq!(zones.write().await, [true, false]);
        zones.assert_readable().await;
        eventually(async || zones.write().await == [true, true]).await;
        zones.assert_readable().await;
    }
}

#[tokio::test]
async fn c_50_a_successor_serves_the_batches_that_it_has_not_received() {
    let mut zones = Zones::new(true, "auto").await;
    assert_eq!(zones.write().await, [true, false]);
    zones.leader.gate.close();
    zones.cluster.promote(&mut zones.replica).await;
    zones.client = zones.replica.connect().await;
    zones.assert_readable().await;
}

#[tokio::test]
async fn the_batches_of_a_cheap_topic_do_not_travel_between_nodes() {
    for has_wal in [false, true] {
        let mut zones = Zones::new(has_wal, "cheap").await;
        // The replica needs numbers for its objects first.
        eventually(async || zones.write().await == [false, false]).await;
        for _ in 0..2 {
            zones.assert_readable().await;
            assert_eq!(zones.write().await, [false, false]);
        }
    }
}

#[tokio::test]
async fn a_consumer_is_sent_to_the_node_in_its_rack() {
    let mut zones = Zones::new(false, "auto").await;
    zones.write().await;
    // A client that connects just after a node has joined may not know it.
    tokio::time::sleep(Duration::from_secs(2)).await;
    zones.client = zones.replica.connect().await;
    for (rack, preferred, offsets) in
        [("a", 1, vec![]), ("b", -1, vec![0]), ("", -1, vec![0]), ("c", -1, vec![0])]
    {
        assert_eq!(zones.replica.host.metrics().cross_zone.to_consumers.get(), 0);
        let request = FetchRequest { rack_id: rack.into(), ..fetch(zones.topic, 0) };
        let response = zones.client.call(&request, 13).await;
        assert_eq!(
            (response.responses[0].partitions[0].preferred_read_replica, fetched(&response)),
            (preferred, Ok(offsets))
        );
    }
    assert!(zones.replica.host.metrics().cross_zone.to_consumers.get() > BYTES as u64);
    // A consumer that keeps coming back is served.
    eventually(async || fetch_from_rack(&mut zones.client, zones.topic, "a").await == (-1, Ok(vec![0])))
        .await;
}

/// The preferred replica, and the offsets of the batches.
async fn fetch_from_rack(peer: &mut Peer, topic: Uuid, rack: &str) -> (i32, Result<Vec<i64>, ErrorCode>) {
    let response = peer.call(&FetchRequest { rack_id: rack.into(), ..fetch(topic, 0) }, 13).await;
    (response.responses[0].partitions[0].preferred_read_replica, fetched(&response))
}

#[tokio::test]
async fn a_consumer_refreshes_its_metadata_before_it_is_sent_to_a_new_node_unless_redirects_are_off() {
    for (selector, first) in [
        ("org.apache.kafka.common.replica.RackAwareReplicaSelector", Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)),
        ("org.apache.kafka.common.replica.LeaderSelector", Ok(vec![0])),
    ] {
        let settings =
            [("broker.rack", "a"), ("default.replication.factor", "2"), ("replica.selector.class", selector)];
        let mut cluster = Cluster::new(&settings);
        let leader = cluster.node().await;
        let mut client = leader.connect().await;
        let topic = create_with(&mut client, &[]).await;
        produced(&client.call(&produce(10), 9).await).unwrap();
        cluster.settings[0].1 = "b";
        let _replica = cluster.node().await;
        assert_eq!(fetch_from_rack(&mut client, topic, "b").await, (-1, first.clone()));
        if first.is_err() {
            eventually(async || fetch_from_rack(&mut client, topic, "b").await == (2, Ok(vec![]))).await;
        }
    }
}
