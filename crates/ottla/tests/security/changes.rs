//! Changes that destroy data or progress leave a line with the client in the log and in the audit log.

use crate::security::audit::Process;
use crate::security::world::Client;
use ottla_wire::messages::{
    AddOffsetsToTxnRequest, AlterShareGroupOffsetsRequest, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteGroupsRequest, DeleteRecordsRequest, DeleteShareGroupOffsetsRequest, DeleteTopicsRequest,
    InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest, OffsetCommitRequest, OffsetDeleteRequest,
    WriteTxnMarkersRequest, alter_share_group_offsets_request as share, create_partitions_request,
    create_topics_request, delete_records_request as records, delete_share_group_offsets_request,
    join_group_request, leave_group_request, offset_commit_request as commit,
    offset_delete_request as offsets, write_txn_markers_request as markers,
};

/// A broker with the topic `t` of two partitions, and a connection of its super user.
fn start() -> (Process, Client) {
    let broker = Process::start(&[]);
    let mut admin = Client::logged_in(broker.address, "admin");
    let topic = create_topics_request::CreatableTopic {
        name: "t".into(),
        num_partitions: 2,
        replication_factor: 1,
        ..Default::default()
    };
    admin.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7);
    (broker, admin)
}

/// Stops the broker, and returns the changes of its audit file as `message|subject|topic|partitions`.
fn changes(broker: Process) -> Vec<String> {
    let (events, stderr) = broker.stop();
    let changes = events.iter().filter(|event| event["subject"].is_string()).map(|event| {
        assert_eq!([&event["principal"], &event["host"]], ["User:admin", "127.0.0.1"]);
        let message = event["message"].as_str().unwrap();
        assert!(stderr.lines().any(|line| line.contains(message) && line.contains("User:admin")), "{stderr}");
        let fields = ["message", "subject", "topic", "partitions"].map(|field| event[field].as_str());
        fields.into_iter().flatten().collect::<Vec<_>>().join("|")
    });
    changes.collect()
}

fn commit(client: &mut Client, partition_index: i32, committed_offset: i64) {
    let partition =
        commit::OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() };
    let topic = commit::OffsetCommitRequestTopic {
        name: "t".into(),
        partitions: vec![partition],
        ..Default::default()
    };
    client.call(&OffsetCommitRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() }, 8);
}

#[test]
fn s_401_changes_of_a_topic_are_logged_and_refused_ones_are_not() {
    let (broker, mut admin) = start();
    let partition = |(partition_index, offset)| records::DeleteRecordsPartition {
        partition_index,
        offset,
        ..Default::default()
    };
    let partitions = [(0, -1), (1, 99), (0, -1), (7, 0)].map(partition).into();
    let topic = records::DeleteRecordsTopic { name: "t".into(), partitions, ..Default::default() };
    let delete_records = DeleteRecordsRequest { topics: vec![topic], ..Default::default() };
    Client::logged_in(broker.address, "alice").call(&delete_records, 2);
    admin.call(&delete_records, 2);
    assert_eq!(admin.alter((2, "t"), &[("retention.ms", "1")]).0, 0);
    assert_ne!(admin.alter((2, "t"), &[("retention.bytes", "many")]).0, 0);
    for validate_only in [true, false] {
        let topic = create_partitions_request::CreatePartitionsTopic {
            name: "t".into(),
            count: 3,
            assignments: None,
            ..Default::default()
        };
        admin.call(&CreatePartitionsRequest { topics: vec![topic], validate_only, ..Default::default() }, 3);
    }
    admin.call(
        &DeleteTopicsRequest { topic_names: vec!["t".into(), "missing".into()], ..Default::default() },
        5,
    );
    let expected = [
        "records deleted|t|t|0 before 0",
        r#"topic configuration changed|t: ["retention.ms"]"#,
        "partition count raised|t",
        "topic deleted|t",
    ];
    assert_eq!(changes(broker), expected);
}

#[test]
fn s_401_resets_and_deletions_of_offsets_are_logged_and_the_progress_of_a_consumer_is_not() {
    let (broker, mut admin) = start();
    for (partition, offset) in [(0, 5), (0, 6), (1, 2), (0, 9), (0, 3), (7, 0)] {
        commit(&mut admin, partition, offset);
    }
    commit(&mut Client::logged_in(broker.address, "admin"), 0, 100);
    let partition =
        |partition_index| offsets::OffsetDeleteRequestPartition { partition_index, ..Default::default() };
    let partitions = [0, 7].map(partition).into();
    let topic = offsets::OffsetDeleteRequestTopic { name: "t".into(), partitions, ..Default::default() };
    admin.call(&OffsetDeleteRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() }, 0);
    admin.call(
        &DeleteGroupsRequest { groups_names: vec!["g".into(), "missing".into()], ..Default::default() },
        2,
    );
    let expected = [
        "offsets set from outside the group|g|t|0 to 5",
        "offsets set from outside the group|g|t|0 from 9 to 3",
        "offsets set from outside the group|g|t|0 from 3 to 100",
        "offsets deleted|g|t|0",
        "group deleted|g",
    ];
    assert_eq!(changes(broker), expected);
}

#[test]
fn s_401_resets_of_a_share_group_and_removed_members_are_logged() {
    let (broker, mut admin) = start();
    let partition = |(partition_index, start_offset)| share::AlterShareGroupOffsetsRequestPartition {
        partition_index,
        start_offset,
        ..Default::default()
    };
    let partitions = [(7, 1), (1, 4)].map(partition).into();
    let topic = share::AlterShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
        partitions,
        ..Default::default()
    };
    admin.call(
        &AlterShareGroupOffsetsRequest { group_id: "q".into(), topics: vec![topic], ..Default::default() },
        0,
    );
    let topic = delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
        ..Default::default()
    };
    admin.call(
        &DeleteShareGroupOffsetsRequest { group_id: "q".into(), topics: vec![topic], ..Default::default() },
        0,
    );
    let join = JoinGroupRequest {
        group_id: "g".into(),
        session_timeout_ms: 60_000,
        rebalance_timeout_ms: 60_000,
        group_instance_id: Some("one".into()),
        protocol_type: "other".into(),
        protocols: vec![join_group_request::JoinGroupRequestProtocol {
            name: "p".into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    for is_by_member in [true, false] {
        let own_id = admin.call(&join, 5).member_id;
        let member = leave_group_request::MemberIdentity {
            member_id: if is_by_member { own_id } else { "".into() },
            group_instance_id: Some("one".into()),
            ..Default::default()
        };
        let leave = LeaveGroupRequest { group_id: "g".into(), members: vec![member], ..Default::default() };
        assert_eq!(admin.call(&leave, 4).members[0].error_code, 0);
    }
    let expected =
        ["share group offsets set|q|t|1 to 4", "share group offsets deleted|q: t", "member removed|g: one"];
    assert_eq!(changes(broker), expected);
}

#[test]
fn s_401_forced_aborts_are_logged() {
    let (broker, mut admin) = start();
    let init = InitProducerIdRequest {
        transactional_id: Some("x".into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    admin.call(&init, 4);
    let producer = admin.call(&init, 4);
    let begin = AddOffsetsToTxnRequest {
        transactional_id: "x".into(),
        producer_id: producer.producer_id,
        producer_epoch: producer.producer_epoch,
        group_id: "g".into(),
        ..Default::default()
    };
    assert_eq!(admin.call(&begin, 3).error_code, 0);
    admin.call(&init, 4);
    let partition_indexes = [1, 7].into_iter().collect();
    let topic = markers::WritableTxnMarkerTopic { name: "t".into(), partition_indexes, ..Default::default() };
    let marker = markers::WritableTxnMarker { producer_id: 77, topics: vec![topic], ..Default::default() };
    admin.call(&WriteTxnMarkersRequest { markers: vec![marker], ..Default::default() }, 1);
    let expected =
        ["open transaction aborted by fencing|x", "abort marker written|producer 77 with epoch 0|t|1"];
    assert_eq!(changes(broker), expected);
}
