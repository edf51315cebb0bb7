//! Nodes that are sick or misconfigured. The simulator cuts the network, and has the checks of progress.

use crate::cluster::requests::{create, end_offset, produce, produced};
use crate::cluster::world::{Cluster, eventually};
use ottla_broker::FaultKind;
use ottla_bucket::MemoryBucket;

#[tokio::test]
async fn c_48_a_leader_without_the_bucket_learns_of_its_successor() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let mut successor = cluster.node().await;
    leader.gate.close();
    assert_eq!(leader.health.reason_to_yield(), None);
    cluster.promote(&mut successor).await;
    eventually(async || {
        leader.health.reason_to_yield().is_some_and(|fault| fault.kind == FaultKind::Deposed)
    })
    .await;
}

#[tokio::test]
async fn c_49_with_a_wal_a_node_on_a_copy_of_the_bucket_never_joins() {
    let cluster = Cluster { has_wal: true, ..Cluster::new(&[]) };
    let leader = cluster.node().await;
    let copy = Cluster { has_wal: true, bucket: MemoryBucket::new(2), ..Cluster::new(&[]) };
    let objects = cluster.bucket.with_objects(|objects| objects.clone());
    copy.bucket.with_objects(|copied| *copied = objects);
    let refusal = copy.refusal().await;
    assert!(refusal.contains("use different buckets"), "{refusal}");
    leader.wait_for_brokers(&[1]).await;
    let _replica = cluster.node().await;
    leader.wait_for_brokers(&[1, 2]).await;
}

#[tokio::test]
async fn c_49_a_node_that_gives_the_default_retention_does_not_join_a_cluster_that_has_stored_a_longer_one() {
    let mut cluster = Cluster::new(&[("log.retention.ms", "-1")]);
    let first = cluster.node().await;
    create(&mut first.connect().await).await;
    cluster.settings = vec![("ottla.cluster.settings.version", "1")];
    let mut leader = cluster.node().await;
    drop(first);
    cluster.promote(&mut leader).await;

    cluster.settings.push(("log.retention.hours", "168"));
    let refusal = cluster.refusal().await;
    assert!(refusal.contains("log.retention.ms is 604800000 on the node and -1 in the cluster"), "{refusal}");
    cluster.settings[0].1 = "2";
    cluster.node().await;
}

#[tokio::test]
async fn a_replica_whose_upload_does_not_end_sends_the_batch_to_the_leader() {
    let cluster = Cluster::new(&[("ottla.cluster.inline.bytes.per.second", "0")]);
    let _leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    create(&mut peer).await;
    *replica.gate.prefix.lock().unwrap() = "data/";
    replica.gate.close();
    let mut offset = 0;
    while replica.gate.waiting() == 0 {
        assert_eq!(produced(&peer.call(&produce(300_000), 9).await), Ok(offset));
        offset += 1;
        assert!(offset < 200, "the replica uploads nothing");
    }
    replica.gate.open();
    assert_eq!(end_offset(&mut peer).await, offset);
}
