//! Requests that a replica does not answer from its own state.

use crate::cluster::requests::{
    TOPIC, create, end_offset, fetch, fetched, latest_offset, produce, produce_in_sequence, produced,
};
use crate::cluster::world::{Cluster, eventually};
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use ottla_wire::messages::share_fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::{
    ApiVersionsRequest, CreateAclsRequest, DescribeGroupsRequest, EndTxnRequest, FetchRequest,
    InitProducerIdRequest, ListGroupsRequest, OffsetCommitRequest, ProduceRequest, SaslHandshakeRequest,
    ShareAcknowledgeRequest, ShareFetchRequest, ShareGroupHeartbeatRequest,
};
use ottla_wire::{ApiKey, ErrorCode, Text, frame};

#[tokio::test]
async fn pipelined_produce_requests_keep_their_order_with_and_without_responses() {
    let cluster = Cluster::new(&[]);
    let _leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    create(&mut peer).await;
    for number in 0..30 {
        peer.send(&ProduceRequest { acks: number % 3 - 1, ..produce(1 << (number % 18)) }, 9).await;
    }
    for offset in (0..30).filter(|number| number % 3 != 1) {
        assert_eq!(produced(&peer.receive::<ProduceRequest>(9).await.unwrap()), Ok(offset));
    }
    assert_eq!(end_offset(&mut peer).await, 30);
}

#[tokio::test]
async fn t_14_only_the_leader_is_a_coordinator_and_lists_groups() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    create(&mut leader.connect().await).await;
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let topics = vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let commit = OffsetCommitRequest { group_id: "g".into(), topics, ..Default::default() };
    for (node, code, groups) in [(&leader, ErrorCode::NONE, 1), (&replica, ErrorCode::NOT_COORDINATOR, 0)] {
        let mut peer = node.connect().await;
        assert_eq!(peer.call(&commit, 8).await.topics[0].partitions[0].error_code, code.0);
        assert_eq!(peer.call(&ListGroupsRequest::default(), 4).await.groups.len(), groups);
    }
    let end = EndTxnRequest { transactional_id: "t".into(), ..Default::default() };
    assert_eq!(replica.connect().await.call(&end, 5).await.error_code, ErrorCode::NOT_COORDINATOR.0);
}

#[tokio::test]
async fn a_replica_describes_a_group_only_for_librdkafka_which_would_not_look_for_the_coordinator_again() {
    let cluster = Cluster::new(&[]);
    let _leader = cluster.node().await;
    let replica = cluster.node().await;
    for (software, code) in
        [("librdkafka", ErrorCode::NONE), ("apache-kafka-java", ErrorCode::NOT_COORDINATOR)]
    {
        let mut peer = replica.connect().await;
        let greeting = ApiVersionsRequest {
            client_software_name: software.into(),
            client_software_version: "2.16.0".into(),
            ..Default::default()
        };
        peer.call(&greeting, 3).await;
        let describe = DescribeGroupsRequest { groups: vec!["g".into()], ..Default::default() };
        assert_eq!(peer.call(&describe, 5).await.groups[0].error_code, code.0, "{software}");
    }
}

pub(crate) fn secured() -> Cluster {
    Cluster::new(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        (
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"admin\" user_alice=\"alice\";",
        ),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:admin"),
    ])
}

const READ: i8 = 3;
const WRITE: i8 = 4;

fn allow_alice(operation: i8) -> CreateAclsRequest {
    let on_topic = AclCreation {
        resource_type: 2,
        resource_name: TOPIC.into(),
        resource_pattern_type: 3,
        principal: "User:alice".into(),
        host: "127.0.0.1".into(),
        operation,
        permission_type: 3,
        ..Default::default()
    };
    CreateAclsRequest { creations: vec![on_topic], ..Default::default() }
}

#[tokio::test]
async fn the_leader_authorizes_a_forwarded_request_by_the_clients_principal() {
    let cluster = secured();
    let _leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut admin = replica.log_in("admin").await;
    let mut alice = replica.log_in("alice").await;
    create(&mut admin).await;
    assert_eq!(produced(&alice.call(&produce(1), 9).await), Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED));
    admin.call(&allow_alice(WRITE), 2).await;
    assert_eq!(produced(&alice.call(&produce(1), 9).await), Ok(0));

    let mut anonymous = replica.connect().await;
    anonymous.send(&produce(1), 9).await;
    let response = anonymous.receive::<ProduceRequest>(9).await;
    assert!(response.iter().all(|response| produced(response).is_err()));
    assert_eq!(end_offset(&mut admin).await, 1);
}

#[tokio::test]
async fn c_19_a_replica_that_lags_authorizes_by_the_current_topics_acls_and_users() {
    let cluster = secured();
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut admin = leader.log_in("admin").await;
    let mut alice = replica.log_in("alice").await;
    replica.gate.close();
    let topic = create(&mut admin).await;
    admin.call(&produce(1), 9).await;
    alice.send(&fetch(topic, 0), 13).await;
    alice.assert_silent().await;
    replica.gate.open();
    assert_eq!(
        fetched(&alice.receive::<FetchRequest>(13).await.unwrap()),
        Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
    );

    replica.gate.close();
    admin.call(&allow_alice(READ), 2).await;
    alice.send(&fetch(topic, 0), 13).await;
    let mut newcomer = replica.connect().await;
    newcomer.send(&SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() }, 1).await;
    alice.assert_silent().await;
    newcomer.assert_silent().await;
    replica.gate.open();
    assert_eq!(fetched(&alice.receive::<FetchRequest>(13).await.unwrap()), Ok(vec![0]));
    assert_eq!(newcomer.receive::<SaslHandshakeRequest>(1).await.unwrap().error_code, 0);
}

#[tokio::test]
async fn g_112_closing_one_share_session_keeps_the_records_that_the_member_has_from_another_node() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut near = leader.connect().await;
    let mut far = replica.connect().await;
    let topic_id = create(&mut near).await;
    let subscribed_topic_names = Some(vec![TOPIC.into()]);
    let join = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "m".into(),
        subscribed_topic_names,
        ..Default::default()
    };
    assert_eq!(near.call(&join, 1).await.error_code, 0);
    let group_id = Some("g".into());
    let member_id = Some("m".into());
    let open = ShareFetchRequest {
        group_id: group_id.clone(),
        member_id: member_id.clone(),
        max_records: 1,
        ..Default::default()
    };
    let topics =
        vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()], ..Default::default() }];
    assert_eq!(near.call(&open, 1).await.error_code, 0);
    assert_eq!(far.call(&ShareFetchRequest { topics, ..open.clone() }, 1).await.error_code, 0);
    near.call(&produce(1), 9).await;
    let acquired = far.call(&ShareFetchRequest { share_session_epoch: 1, ..open }, 1).await;
    assert_eq!(acquired.responses[0].partitions[0].acquired_records.len(), 1);

    let close =
        ShareAcknowledgeRequest { group_id, member_id, share_session_epoch: -1, ..Default::default() };
    assert_eq!(near.call(&close, 1).await.error_code, 0);
    let accept = AcknowledgementBatch { acknowledge_types: [1].into_iter().collect(), ..Default::default() };
    let partitions =
        vec![AcknowledgePartition { acknowledgement_batches: vec![accept], ..Default::default() }];
    let topics = vec![AcknowledgeTopic { topic_id, partitions, ..Default::default() }];
    let accepted = far.call(&ShareAcknowledgeRequest { topics, ..close }, 1).await;
    assert_eq!(accepted.responses[0].partitions[0].error_code, 0);
}

/// franz-go fails its records if the stream ends in the orderly way before the first response.
#[tokio::test]
async fn a_request_that_a_takeover_interrupts_ends_with_a_reset() {
    for loses_leader in [true, false] {
        let cluster = Cluster::new(&[]);
        let mut leader = cluster.node().await;
        let mut replica = cluster.node().await;
        create(&mut leader.connect().await).await;
        *leader.gate.prefix.lock().unwrap() = "log/";
        leader.gate.close();
        let mut peer = replica.connect().await;
        peer.send(&produce(10), 9).await;
        eventually(async || leader.gate.waiting() > 0).await;
        peer.assert_silent().await;
        // A replica that takes over drops its server.
        drop(if loses_leader { leader.server.take() } else { replica.server.take() });
        let error = peer.receive::<ProduceRequest>(9).await.unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
}

#[tokio::test]
async fn a_connection_that_ends_for_another_reason_is_not_reset() {
    let cluster = Cluster::new(&[]);
    let mut node = cluster.node().await;
    let mut refused = node.connect().await;
    // A Produce without a response can report its unknown topic only by closing the connection.
    refused.send(&ProduceRequest { acks: 0, ..produce(10) }, 9).await;
    let mut idle = node.connect().await;
    idle.call(&latest_offset(), 7).await;
    let error = refused.receive::<ProduceRequest>(9).await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
    node.server.take().unwrap().stop().await;
    let error = idle.receive::<ProduceRequest>(9).await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
}

#[tokio::test]
async fn the_bytes_of_a_request_count_once_on_each_node_however_often_it_is_decoded() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut request = produce(1);
    request.topic_data[0].partition_data = vec![request.topic_data[0].partition_data[0].clone(); 200];
    replica.connect().await.call(&request, 9).await;
    let sent = frame::request(1, Some(&Text::from_static("test")), &request, 9).unwrap().to_bytes().len();
    for node in [&leader, &replica] {
        assert_eq!(node.host.metrics().api(ApiKey::PRODUCE).unwrap().bytes_in.get(), sent as u64);
    }
}

/// TCP repeats the end of a stream if it is lost, but not a reset.
#[tokio::test]
async fn an_established_connection_that_a_takeover_interrupts_ends_in_the_orderly_way() {
    let cluster = Cluster::new(&[]);
    let mut leader = cluster.node().await;
    let mut peer = leader.connect().await;
    create(&mut peer).await;
    for _ in 0..5 {
        peer.call(&produce(10), 9).await;
    }
    *leader.gate.prefix.lock().unwrap() = "log/";
    leader.gate.close();
    peer.send(&produce(10), 9).await;
    peer.assert_silent().await;
    drop(leader.server.take());
    let error = peer.receive::<ProduceRequest>(9).await.unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
}

/// librdkafka can hang if the replicas close their connections together with the leader.
#[tokio::test]
async fn c_25_idempotent_batches_that_a_takeover_interrupts_are_stored_once_and_keep_their_connection() {
    for are_stored in [false, true] {
        let cluster = Cluster::new(&[]);
        let mut leader = cluster.node().await;
        let mut successor = cluster.node().await;
        let replica = cluster.node().await;
        let mut peer = replica.connect().await;
        create(&mut peer).await;
        let init = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        let producer_id = leader.connect().await.call(&init, 4).await.producer_id;

        *leader.gate.prefix.lock().unwrap() = "log/";
        leader.gate.close();
        for sequence in 0..3 {
            peer.send(&produce_in_sequence(producer_id, sequence), 9).await;
        }
        eventually(async || leader.gate.waiting() > 0).await;
        peer.assert_silent().await;
        drop(leader.server.take());
        if are_stored {
            leader.gate.open();
            leader.host.settled().await.unwrap();
        }
        replica.gate.close();
        cluster.promote(&mut successor).await;
        replica.gate.open();

        for offset in 0..3 {
            assert_eq!(produced(&peer.receive::<ProduceRequest>(9).await.unwrap()), Ok(offset));
        }
        assert_eq!(end_offset(&mut peer).await, 3);
        leader.gate.open();
    }
}
