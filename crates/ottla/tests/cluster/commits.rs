//! Requests that clients pipeline must not each wait for a write of their own.

use crate::cluster::requests::{TOPIC, create, end_offset, produce};
use crate::cluster::world::{Cluster, Node, eventually};
use ottla_core::offsets::OffsetLookup;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{HeartbeatRequest, OffsetCommitRequest};

fn commit(committed_offset: i64) -> OffsetCommitRequest {
    let partitions = vec![OffsetCommitRequestPartition { committed_offset, ..Default::default() }];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    OffsetCommitRequest { group_id: "billing".into(), topics, ..Default::default() }
}

/// The group's offset, durable or not.
async fn applied_offset(node: &Node) -> Option<i64> {
    let look = node.host.peek(|shard, _, _| {
        match shard.offsets().fetch("billing", shard.catalog().partition_named(TOPIC, 0)?, false) {
            OffsetLookup::Offset(committed) => Some(committed.offset.0),
            OffsetLookup::None | OffsetLookup::Unstable => None,
        }
    });
    look.await.unwrap()
}

#[tokio::test]
async fn queued_commits_wait_for_the_log_together_up_to_a_bound_and_keep_their_order() {
    let cluster = Cluster::new(&[]);
    let node = cluster.node().await;
    let mut peer = node.connect().await;
    create(&mut peer).await;
    node.gate.close();
    for offset in 1..=1100 {
        peer.send(&commit(offset), 8).await;
    }
    peer.send(&HeartbeatRequest::default(), 4).await;
    eventually(async || applied_offset(&node).await >= Some(1024)).await;
    peer.assert_silent().await;
    assert_eq!(applied_offset(&node).await, Some(1024));

    node.gate.open();
    for _ in 1..=1100 {
        let response = peer.receive::<OffsetCommitRequest>(8).await.unwrap();
        assert_eq!(response.topics[0].partitions[0].error_code, 0);
    }
    peer.receive::<HeartbeatRequest>(4).await.unwrap();
    assert_eq!(applied_offset(&node).await, Some(1100));
}

#[tokio::test]
async fn list_offsets_does_not_wait_for_the_records_of_other_clients() {
    let cluster = Cluster::new(&[]);
    let node = cluster.node().await;
    let mut producer = node.connect().await;
    create(&mut producer).await;
    *node.gate.prefix.lock().unwrap() = "log/";
    node.gate.close();
    producer.send(&produce(1), 9).await;
    eventually(async || node.gate.waiting() > 0).await;
    assert_eq!(end_offset(&mut node.connect().await).await, 0);
    producer.assert_silent().await;
}
