//! The replication factor and the assignments that a topic declares.

use crate::cluster::requests::{TOPIC, create, produce, produced};
use crate::cluster::world::{Cluster, Peer};
use ottla_wire::messages::alter_configs_request::AlterConfigsResource;
use ottla_wire::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use ottla_wire::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic};
use ottla_wire::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use ottla_wire::messages::{
    AlterConfigsRequest, AlterPartitionReassignmentsRequest, CreatePartitionsRequest, CreateTopicsRequest,
    DescribeTopicPartitionsRequest, MetadataRequest,
};

/// The number of replicas of each topic, by name. Both APIs must agree, and the leader must be the first replica.
async fn replicas(peer: &mut Peer) -> Vec<usize> {
    let mut metadata = peer.call(&MetadataRequest { topics: None, ..Default::default() }, 12).await;
    metadata.topics.sort_by_key(|topic| topic.name.clone());
    let described = peer.call(&DescribeTopicPartitionsRequest::default(), 0).await;
    for (topic, other) in metadata.topics.iter().zip(&described.topics) {
        for (partition, other) in topic.partitions.iter().zip(&other.partitions) {
            let mut ids = partition.replica_nodes.to_vec();
            assert_eq!(
                [partition.isr_nodes.to_vec(), other.replica_nodes.to_vec()],
                [ids.clone(), ids.clone()]
            );
            assert_eq!(ids[0], partition.leader_id);
            ids.sort_unstable();
            assert!(ids.is_sorted_by(|a, b| a < b), "{ids:?}");
            assert!(ids.iter().all(|id| metadata.brokers.iter().any(|broker| broker.node_id == *id)));
        }
    }
    metadata.topics.iter().map(|topic| topic.partitions[0].replica_nodes.len()).collect()
}

#[tokio::test]
async fn a_topic_lists_as_many_live_nodes_as_it_has_declared() {
    let cluster = Cluster::new(&[("default.replication.factor", "2")]);
    let leader = cluster.node().await;
    let second = cluster.node().await;
    let third = cluster.node().await;
    leader.wait_for_brokers(&[1, 2, 3]).await;
    let mut peer = second.connect().await;
    let topic = |name: &str, replication_factor| CreatableTopic {
        name: name.into(),
        num_partitions: 4,
        replication_factor,
        ..Default::default()
    };
    let assignment =
        CreatableReplicaAssignment { broker_ids: [3, 1].into_iter().collect(), ..Default::default() };
    let assigned = CreatableTopic { num_partitions: -1, assignments: vec![assignment], ..topic("d", -1) };
    let topics = vec![topic("a", 1), topic("b", 3), topic("c", 5), assigned];
    let created = peer.call(&CreateTopicsRequest { topics, ..Default::default() }, 7).await;
    assert_eq!(Vec::from_iter(created.topics.iter().map(|topic| topic.replication_factor)), [1, 3, 3, 2]);
    create(&mut peer).await;
    assert_eq!(replicas(&mut peer).await, [1, 3, 3, 2, 2]);

    let resources =
        vec![AlterConfigsResource { resource_type: 2, resource_name: "b".into(), ..Default::default() }];
    assert_eq!(
        peer.call(&AlterConfigsRequest { resources, ..Default::default() }, 2).await.responses[0].error_code,
        0
    );
    let partitions =
        vec![ReassignablePartition { replicas: Some([1, 2, 3].into_iter().collect()), ..Default::default() }];
    let topics = vec![ReassignableTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    peer.call(&AlterPartitionReassignmentsRequest { topics, ..Default::default() }, 0).await;
    assert_eq!(replicas(&mut peer).await, [1, 3, 3, 2, 3]);
    assert_eq!(produced(&peer.call(&produce(10), 9).await), Ok(0));

    drop(third);
    leader.wait_for_brokers(&[1, 2]).await;
    assert_eq!(replicas(&mut leader.connect().await).await, [1, 2, 2, 2, 2]);
}

#[tokio::test]
async fn accepted_assignments_read_back_also_after_a_change_of_configuration_and_a_takeover() {
    let cluster = Cluster::new(&[]);
    let first = cluster.node().await;
    let mut second = cluster.node().await;
    let third = cluster.node().await;
    let mut peer = third.connect().await;
    let ids = |ids: &[i32]| ids.iter().copied().collect();
    let assignments = [(0, [3, 1]), (1, [3, 2])].map(|(partition_index, brokers)| {
        CreatableReplicaAssignment { partition_index, broker_ids: ids(&brokers), ..Default::default() }
    });
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: assignments.into(),
        ..Default::default()
    };
    peer.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7).await;
    let added = [[2, 1], [1, 3]]
        .map(|brokers| CreatePartitionsAssignment { broker_ids: ids(&brokers), ..Default::default() });
    let topic = CreatePartitionsTopic {
        name: TOPIC.into(),
        count: 4,
        assignments: Some(added.into()),
        ..Default::default()
    };
    peer.call(&CreatePartitionsRequest { topics: vec![topic], ..Default::default() }, 3).await;
    let partitions = vec![ReassignablePartition {
        partition_index: 1,
        replicas: Some(ids(&[1, 2])),
        ..Default::default()
    }];
    let topics = vec![ReassignableTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    peer.call(&AlterPartitionReassignmentsRequest { topics, ..Default::default() }, 0).await;
    let resource =
        AlterConfigsResource { resource_type: 2, resource_name: TOPIC.into(), ..Default::default() };
    peer.call(&AlterConfigsRequest { resources: vec![resource], ..Default::default() }, 2).await;

    let mut placement = async || -> Vec<(i32, Vec<i32>)> {
        let metadata = peer.call(&MetadataRequest { topics: None, ..Default::default() }, 12).await;
        metadata.topics[0].partitions.iter().map(|one| (one.leader_id, one.replica_nodes.to_vec())).collect()
    };
    assert_eq!(placement().await, [(3, vec![3, 1]), (1, vec![1, 2]), (2, vec![2, 1]), (1, vec![1, 3])]);
    third.gate.close();
    drop(first);
    cluster.promote(&mut second).await;
    third.gate.open();
    second.wait_for_brokers(&[2, 3]).await;
    assert_eq!(placement().await, [(3, vec![3, 2]), (2, vec![2, 3]), (2, vec![2, 3]), (3, vec![3, 2])]);
}
