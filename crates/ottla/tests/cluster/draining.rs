//! Nodes that are listed as brokers but have no partitions: those that are about to stop, and those that are new.

use crate::cluster::requests::{create, end_offset, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Node, Peer, eventually};
use ottla_wire::ErrorCode;
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::{ApiVersionsRequest, FetchRequest, MetadataRequest};
use std::collections::BTreeSet;

const WIDE_TOPICS: [(&str, &str); 2] = [("num.partitions", "6"), ("default.replication.factor", "3")];

/// The number of brokers in a node's Metadata, and those that it names as a leader or replica.
async fn placement(node: &Node) -> (usize, Vec<i32>) {
    let topic = MetadataRequestTopic { name: Some("wide".into()), ..Default::default() };
    let request =
        MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation: true, ..Default::default() };
    let metadata = node.connect().await.call(&request, 12).await;
    let partitions = metadata.topics[0].partitions.iter();
    let named =
        BTreeSet::from_iter(partitions.flat_map(|one| one.replica_nodes.iter().chain([one.leader_id])));
    (metadata.brokers.len(), named.into_iter().collect())
}

#[tokio::test]
async fn a_stopping_node_gives_up_its_partitions_warns_each_consumer_once_and_keeps_serving() {
    for (index, others) in [(0, [2, 3]), (1, [1, 3])] {
        let mut cluster = Cluster::new(&WIDE_TOPICS);
        cluster.settings.push(("broker.rack", "a"));
        let nodes = [cluster.node().await, cluster.node().await, cluster.node().await];
        let stopping = &nodes[index];
        let mut client = stopping.connect().await;
        let topic = create(&mut client).await;
        assert_eq!(placement(stopping).await, (3, vec![1, 2, 3]));
        let waiting = FetchRequest { max_wait_ms: i32::MAX, min_bytes: 1, ..fetch(topic, 0) };
        client.call(&fetch(topic, 0), 13).await;
        client.send(&waiting, 13).await;
        client.assert_silent().await;

        let consume = async {
            assert_eq!(fetched(&client.receive::<FetchRequest>(13).await.unwrap()), Ok(vec![]));
            assert_eq!(fetched(&client.call(&waiting, 13).await), Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
            for node in &nodes {
                assert_eq!(placement(node).await, (3, others.to_vec()));
            }
            assert_eq!(produced(&client.call(&produce(1), 9).await), Ok(0));
            eventually(async || fetched(&client.call(&waiting, 13).await).unwrap() == [0]).await;

            let with_rack = FetchRequest { rack_id: "a".into(), ..fetch(topic, 0) };
            eventually(async || {
                let response = client.call(&with_rack, 13).await;
                others.contains(&response.responses[0].partitions[0].preferred_read_replica)
            })
            .await;
            drop(client);
        };
        tokio::join!(stopping.server.as_ref().unwrap().drain(), consume);
    }
}

async fn connect_as_librdkafka(node: &Node) -> Peer {
    let mut peer = node.connect().await;
    let greeting = ApiVersionsRequest {
        client_software_name: "librdkafka".into(),
        client_software_version: "2.0.2".into(),
        ..Default::default()
    };
    peer.call(&greeting, 3).await;
    peer
}

#[tokio::test]
async fn a_stopping_node_refuses_the_records_of_its_own_librdkafka_producers() {
    for index in 0..2 {
        let cluster = Cluster::new(&[]);
        let nodes = [cluster.node().await, cluster.node().await];
        let mut own = connect_as_librdkafka(&nodes[index]).await;
        let mut other = connect_as_librdkafka(&nodes[1 - index]).await;
        create(&mut own).await;
        let mut last = produced(&own.call(&produce(1), 9).await).unwrap();
        let write = async {
            eventually(async || {
                produced(&own.call(&produce(1), 9).await).map(|offset| last = offset).is_err()
            })
            .await;
            assert_eq!(produced(&own.call(&produce(1), 9).await), Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
            assert_eq!(end_offset(&mut own).await, last + 1);
            assert_eq!(produced(&other.call(&produce(1), 9).await), Ok(last + 1));
            drop(own);
        };
        tokio::join!(nodes[index].server.as_ref().unwrap().drain(), write);
    }
}

#[tokio::test]
async fn the_only_node_does_not_send_its_consumers_away() {
    let node = Cluster::new(&WIDE_TOPICS[..1]).node().await;
    let mut client = node.connect().await;
    let topic = create(&mut client).await;
    client.call(&fetch(topic, 0), 13).await;
    node.server.as_ref().unwrap().drain().await;
    assert_eq!(fetched(&client.call(&fetch(topic, 0), 13).await), Ok(vec![]));
    assert_eq!(placement(&node).await, (1, vec![1]));
}

#[tokio::test]
async fn a_new_node_gets_no_partitions_during_the_join_delay() {
    let mut cluster = Cluster::new(&WIDE_TOPICS[..1]);
    let leader = cluster.node().await;
    assert_eq!(placement(&leader).await, (1, vec![1]));
    cluster.settings.push(("ottla.cluster.join.delay.ms", "3600000"));
    let replica = cluster.node().await;
    assert_eq!(placement(&replica).await, (2, vec![1]));
    assert_eq!(placement(&leader).await, (2, vec![1, 2]), "each node applies its own setting");
}
