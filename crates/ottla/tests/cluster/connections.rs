//! What the clients of replicas cost the leader. `cargo xtask bench fleet` has thousands of them.

use crate::cluster::requests::{TOPIC, create, produce, produced};
use crate::cluster::world::{Cluster, Node, eventually};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::{MetadataRequest, ProduceRequest};

fn metadata(name: &str, allow_auto_topic_creation: bool) -> MetadataRequest {
    let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    MetadataRequest { topics: Some(vec![topic]), allow_auto_topic_creation, ..Default::default() }
}

fn forwarded(node: &Node) -> usize {
    node.server.as_ref().unwrap().context().forwarded_connections()
}

#[tokio::test]
async fn c_18_a_replica_answers_metadata_with_a_new_topic_and_forwards_only_to_create_one() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut client = replica.connect().await;
    replica.gate.close();
    let id = create(&mut leader.connect().await).await;
    client.send(&metadata(TOPIC, true), 12).await;
    client.assert_silent().await;
    replica.gate.open();
    assert_eq!(client.receive::<MetadataRequest>(12).await.unwrap().topics[0].topic_id, id);
    assert_eq!(client.call(&metadata("new", false), 12).await.topics[0].partitions.len(), 0);
    assert_eq!(forwarded(&leader), 0);

    assert_eq!(client.call(&metadata("new", true), 12).await.topics[0].partitions.len(), 1);
    assert_eq!([&leader, &replica].map(forwarded), [1, 1]);
}

#[tokio::test]
async fn the_leader_limits_the_forwarded_connections_of_all_replicas() {
    const LIMIT: &str = "ottla.cluster.forwarded.connections.max";
    let cluster = Cluster::new(&[(LIMIT, "1")]);
    let [leader, first, second] = [cluster.node().await, cluster.node().await, cluster.node().await];
    create(&mut leader.connect().await).await;
    let mut admitted = first.connect().await;
    assert_eq!(produced(&admitted.call(&produce(1), 9).await), Ok(0));
    for (node, judge) in [(&first, &first), (&second, &leader)] {
        let mut refused = node.connect().await;
        refused.send(&produce(1), 9).await;
        assert!(refused.receive::<ProduceRequest>(9).await.is_err());
        assert!(judge.host.metrics().limits.counts().any(|count| count == (LIMIT, 1)));
    }
    assert_eq!(produced(&leader.connect().await.call(&produce(1), 9).await), Ok(1));

    drop(admitted);
    eventually(async || forwarded(&leader) + forwarded(&second) == 0).await;
    assert_eq!(produced(&second.connect().await.call(&produce(1), 9).await), Ok(2));
}
