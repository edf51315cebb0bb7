//! Nodes join, leave and take over.

use crate::cluster::requests::{TOPIC, create, end_offset, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, MOMENT};
use ottla_broker::Server;
use ottla_wire::ErrorCode;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::describe_log_dirs_request::DescribableLogDirTopic;
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::{AddOffsetsToTxnRequest, InitProducerIdRequest};
use ottla_wire::messages::{
    ApiVersionsRequest, CreateTopicsRequest, DescribeClusterRequest, DescribeLogDirsRequest, EndTxnRequest,
    FindCoordinatorRequest, HeartbeatRequest, MetadataRequest, ProduceRequest,
};
use tokio::net::TcpListener;
use tokio::time::timeout;

#[tokio::test]
async fn c_23_c_24_a_node_is_in_metadata_during_its_session_and_keeps_its_id() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let second = cluster.node().await;
    let third = cluster.node().await;
    assert_eq!(third.wait_for_brokers(&[1, 2, 3]).await, 1);
    let found = second
        .connect()
        .await
        .call(&FindCoordinatorRequest { key: "g".into(), ..Default::default() }, 3)
        .await;
    assert_eq!((found.node_id, found.port), (1, leader.address.port().into()));

    for taken in [leader.address, second.address] {
        assert!(timeout(MOMENT, cluster.node_at(Some(taken))).await.is_err(), "two nodes advertise {taken}");
    }
    let address = second.address;
    drop(second);
    third.wait_for_brokers(&[1, 3]).await;
    let _fourth = cluster.node().await;
    let _second = cluster.node_at(Some(address)).await;
    leader.wait_for_brokers(&[1, 2, 3, 4]).await;
}

#[tokio::test]
async fn c_15_c_25_a_takeover_repeats_no_produce_without_idempotence_and_keeps_idle_connections() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let mut successor = cluster.node().await;
    let replica = cluster.node().await;
    let mut idle = replica.connect().await;
    let mut busy = replica.connect().await;
    create(&mut idle).await;
    assert_eq!(produced(&idle.call(&produce(1), 9).await), Ok(0));

    // The leader continues to run, but its slot with the second record never reaches the bucket in time.
    leader.gate.close();
    busy.send(&produce(1), 9).await;
    busy.assert_silent().await;
    replica.gate.close();
    cluster.promote(&mut successor).await;
    replica.gate.open();

    assert!(busy.receive::<ProduceRequest>(9).await.is_err(), "the outcome is unknown to the replica");
    leader.gate.open();
    assert_eq!(produced(&idle.call(&produce(1), 9).await), Ok(1));
    assert_eq!(end_offset(&mut idle).await, 2);
    assert_eq!(replica.wait_for_brokers(&[2, 3]).await, 2);
}

#[tokio::test]
async fn only_librdkafka_sees_a_leader_that_has_left_also_through_a_replica_and_after_a_second_takeover() {
    let cluster = Cluster::new(&[]);
    let first = cluster.node().await;
    let mut second = cluster.node().await;
    let mut third = cluster.node().await;
    create(&mut first.connect().await).await;
    third.gate.close();
    drop(first);
    cluster.promote(&mut second).await;
    third.gate.open();
    produced(&third.connect().await.call(&produce(1), 9).await).unwrap();
    drop(second);
    cluster.promote(&mut third).await;

    let replica = cluster.node().await;
    for node in [&third, &replica] {
        for (name, version, expected) in [
            ("librdkafka", "2.16.0", &[3, 4, 1, 2][..]),
            ("librdkafka", "2.6.1", &[3, 4]),
            ("sarama", "v1.62.0", &[3, 4]),
        ] {
            let mut peer = node.connect().await;
            let software = ApiVersionsRequest {
                client_software_name: name.into(),
                client_software_version: version.into(),
                ..Default::default()
            };
            peer.call(&software, 3).await;
            let topic = MetadataRequestTopic { name: Some(TOPIC.into()), ..Default::default() };
            let metadata =
                peer.call(&MetadataRequest { topics: Some(vec![topic]), ..Default::default() }, 12).await;
            let ids: Vec<_> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
            assert_eq!((&ids[..], metadata.controller_id), (expected, 3), "{name} {version}");
            assert!([3, 4].contains(&metadata.topics[0].partitions[0].leader_id));
            // That version ignores a new leader with the same epoch.
            assert_eq!(
                metadata.topics[0].partitions[0].leader_epoch,
                if version == "2.6.1" { -1 } else { 0 }
            );
        }
    }

    drop(replica);
    assert_eq!(third.wait_for_brokers(&[3]).await, 3);
    let mut peer = third.connect().await;
    for (include_fenced_brokers, expected) in
        [(false, &[(3, false)][..]), (true, &[(3, false), (1, true), (2, true)])]
    {
        let described =
            peer.call(&DescribeClusterRequest { include_fenced_brokers, ..Default::default() }, 2).await;
        let brokers: Vec<_> = described.brokers.iter().map(|one| (one.broker_id, one.is_fenced)).collect();
        assert_eq!(brokers, expected);
    }
}

#[tokio::test]
async fn a_leader_that_has_restarted_lists_the_nodes_that_may_have_led_before_its_start() {
    let cluster = Cluster::new(&[]);
    let first = cluster.node().await;
    let mut second = cluster.node().await;
    let address = cluster.node().await.address;
    create(&mut first.connect().await).await;
    drop(first);
    cluster.promote(&mut second).await;
    second.wait_for_brokers(&[2]).await;
    let mut third = cluster.node_at(Some(address)).await;
    drop(second);
    // It advertises this address as the leader too, and so keeps its id.
    third.address = address;
    cluster.promote(&mut third).await;

    let topic = MetadataRequestTopic { name: Some(TOPIC.into()), ..Default::default() };
    for (library, topics, is_listed) in [
        ("librdkafka", vec![topic.clone()], true),
        ("librdkafka", vec![], false),
        ("sarama", vec![topic], false),
    ] {
        let mut peer = third.connect().await;
        let software = ApiVersionsRequest {
            client_software_name: library.into(),
            client_software_version: "2.16.0".into(),
            ..Default::default()
        };
        peer.call(&software, 3).await;
        let metadata = peer.call(&MetadataRequest { topics: Some(topics), ..Default::default() }, 12).await;
        let ids: Vec<_> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
        assert_eq!((ids.contains(&1), metadata.controller_id), (is_listed, 3), "{library} sees {ids:?}");
    }
}

#[tokio::test]
async fn one_fetch_of_kafkajs_fails_after_a_takeover_so_that_it_looks_for_its_coordinator() {
    let cluster = Cluster::new(&[]);
    let first = cluster.node().await;
    let mut second = cluster.node().await;
    let third = cluster.node().await;
    let mut peer = third.connect().await;
    let mut named = third.connect().await;
    let mut request = fetch(create(&mut peer).await, 0);
    request.topics[0].topic = TOPIC.into();
    produced(&peer.call(&produce(1), 9).await).unwrap();
    end_offset(&mut peer).await;
    assert_eq!(fetched(&peer.call(&request, 11).await), Ok(vec![0]));
    third.gate.close();
    drop(first);
    cluster.promote(&mut second).await;
    third.gate.open();
    end_offset(&mut third.connect().await).await;

    let newcomer = fetched(&third.connect().await.call(&request, 11).await);
    assert_eq!(newcomer, Ok(vec![0]), "it has never known the old coordinator");
    for (version, expected) in
        [(12, Ok(vec![0])), (11, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)), (11, Ok(vec![0]))]
    {
        assert_eq!(fetched(&peer.call(&request, version).await), expected, "version {version}");
    }
    let software = ApiVersionsRequest {
        client_software_name: "librdkafka".into(),
        client_software_version: "1.9.2".into(),
        ..Default::default()
    };
    named.call(&software, 3).await;
    assert_eq!(fetched(&named.call(&request, 11).await), Ok(vec![0]));
}

#[tokio::test]
async fn a_leader_that_has_resigned_redirects_requests_to_a_coordinator_and_shows_no_state() {
    let cluster = Cluster::new(&[]);
    let mut leader = cluster.node().await;
    create(&mut leader.connect().await).await;
    let server = leader.server.take().unwrap();
    let context = server.context().clone();
    server.stop().await;
    leader.host.stop();
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let resigned = Server::bind_resigned(vec![(socket, context.listeners()[0].clone())], &context).unwrap();
    leader.address = resigned.local_addr();

    let greeted = async || {
        let mut peer = leader.connect().await;
        assert_eq!(peer.call(&ApiVersionsRequest::default(), 2).await.error_code, 0);
        peer
    };
    let (mut consumer, mut producer) = (greeted().await, greeted().await);
    let heartbeat = HeartbeatRequest { group_id: "g".into(), ..Default::default() };
    assert_eq!(consumer.call(&heartbeat, 3).await.error_code, ErrorCode::NOT_COORDINATOR.0);
    let end = EndTxnRequest { transactional_id: "t".into(), ..Default::default() };
    assert_eq!(producer.call(&end, 3).await.error_code, ErrorCode::NOT_COORDINATOR.0);
    // KafkaJS would use an open connection for Metadata while it rejoins its group. A reset could discard the refusal.
    for mut refused in [consumer, producer] {
        let ending = refused.receive::<HeartbeatRequest>(3).await.unwrap_err();
        assert_eq!(ending.kind(), std::io::ErrorKind::UnexpectedEof);
    }
    // Only a client that has had no real response needs a reset, which TCP would not repeat if it were lost.
    let mut unanswered = greeted().await;
    unanswered.send(&FindCoordinatorRequest { key: "g".into(), ..Default::default() }, 3).await;
    let ending = unanswered.receive::<FindCoordinatorRequest>(3).await.unwrap_err();
    assert_eq!(ending.kind(), std::io::ErrorKind::ConnectionReset);
    // librdkafka would keep sending its Metadata requests to a node that has completed the handshake.
    let greeting = |name: &str| ApiVersionsRequest {
        client_software_name: name.into(),
        client_software_version: "2.16.0".into(),
        ..Default::default()
    };
    assert_eq!(leader.connect().await.call(&greeting("kafka-python"), 3).await.error_code, 0);
    let mut librdkafka = leader.connect().await;
    librdkafka.send(&greeting("librdkafka"), 3).await;
    let ending = librdkafka.receive::<ApiVersionsRequest>(3).await.unwrap_err();
    assert_eq!(ending.kind(), std::io::ErrorKind::ConnectionReset);
}

#[tokio::test]
async fn a_node_lists_the_size_of_a_partition_only_if_metadata_names_it_as_a_replica() {
    let cluster = Cluster::new(&[]);
    let nodes = [cluster.node().await, cluster.node().await, cluster.node().await];
    let topic =
        CreatableTopic { name: TOPIC.into(), num_partitions: 6, replication_factor: 2, ..Default::default() };
    let mut peer = nodes[0].connect().await;
    peer.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7).await;
    let metadata = peer.call(&MetadataRequest { topics: None, ..Default::default() }, 12).await;

    let named =
        DescribableLogDirTopic { topic: TOPIC.into(), partitions: (0..6).collect(), ..Default::default() };
    for (node, id) in nodes.iter().zip(1..) {
        let own = metadata.topics[0]
            .partitions
            .iter()
            .filter(|one| one.replica_nodes.iter().any(|replica| replica == id));
        let expected: Vec<i32> = own.map(|one| one.partition_index).collect();
        assert_eq!(expected.len(), 4);
        for topics in [None, Some(vec![named.clone()])] {
            let folders =
                node.connect().await.call(&DescribeLogDirsRequest { topics, ..Default::default() }, 4).await;
            let listed: Vec<i32> =
                folders.results[0].topics[0].partitions.iter().map(|one| one.partition_index).collect();
            assert_eq!(listed, expected);
        }
    }
}

#[tokio::test]
async fn librdkafka_is_disconnected_if_no_offsets_follow_its_announcement() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let mut peers = Vec::new();
    for library in ["apache-kafka-java", "librdkafka"] {
        let mut peer = leader.connect().await;
        let software = ApiVersionsRequest {
            client_software_name: library.into(),
            client_software_version: "2.16.0".into(),
            ..Default::default()
        };
        peer.call(&software, 3).await;
        let init = InitProducerIdRequest {
            transactional_id: Some(library.into()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let announcement = AddOffsetsToTxnRequest {
            transactional_id: library.into(),
            producer_id: peer.call(&init, 4).await.producer_id,
            group_id: "group".into(),
            ..Default::default()
        };
        assert_eq!(peer.call(&announcement, 3).await.error_code, 0);
        peers.push(peer);
    }
    let closed = peers[1].receive::<AddOffsetsToTxnRequest>(3).await.unwrap_err();
    assert_eq!(closed.kind(), std::io::ErrorKind::UnexpectedEof);
    assert_eq!(peers[0].call(&ApiVersionsRequest::default(), 0).await.error_code, 0);
}
