//! Small requests that could take all of the broker's time or memory, at the default settings.

use crate::faults::binary::{LONG, Ottla, data};
use ottla_client::BlockingConnection;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use ottla_wire::messages::{
    ConsumerGroupHeartbeatRequest, CreateTopicsRequest, InitProducerIdRequest, ListTransactionsRequest,
    MetadataRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use std::io::ErrorKind;
use std::net::TcpStream;
use std::time::Duration;

const MOST_MEMORY: u64 = 256 << 20;

fn connect(ottla: &Ottla) -> BlockingConnection<TcpStream> {
    BlockingConnection::open(ottla.address.parse().unwrap(), "test", LONG).unwrap()
}

fn create(connection: &mut BlockingConnection<TcpStream>, topics: usize, num_partitions: i32) -> Vec<i16> {
    let topic = |number: usize| CreatableTopic {
        name: number.to_string().into(),
        num_partitions,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest {
        topics: (0..topics).map(topic).collect(),
        timeout_ms: 60_000,
        ..Default::default()
    };
    connection.call(&request, 7).unwrap().topics.iter().map(|topic| topic.error_code).collect()
}

#[test]
fn other_clients_are_answered_while_a_pattern_is_matched() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let mut slow = connect(&ottla);
    let mut other = connect(&ottla);
    for number in 0..1000 {
        let transactional_id = Some(format!("{number:0100}").into());
        let request =
            InitProducerIdRequest { transactional_id, transaction_timeout_ms: 1000, ..Default::default() };
        assert_eq!(slow.call(&request, 4).unwrap().error_code, 0);
    }
    let transactional_id_pattern = Some("(?:(?:.?){1000}){8}x".into());
    slow.send(&ListTransactionsRequest { transactional_id_pattern, ..Default::default() }, 2).unwrap();
    for _ in 0..20 {
        // The pauses let the match begin.
        std::thread::sleep(Duration::from_millis(20));
        other.call(&MetadataRequest { topics: None, ..Default::default() }, 12).unwrap();
    }
    let slow = slow.into_stream();
    slow.set_nonblocking(true).unwrap();
    assert_eq!(slow.peek(&mut [0]).map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
}

#[test]
fn a_repeated_partition_does_not_multiply_its_offset() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let mut connection = connect(&ottla);
    assert_eq!(create(&mut connection, 1, 1), [0]);
    let partition = OffsetCommitRequestPartition {
        committed_metadata: Some("m".repeat(4000).into()),
        ..Default::default()
    };
    let topic =
        OffsetCommitRequestTopic { name: "0".into(), partitions: vec![partition], ..Default::default() };
    let commit = OffsetCommitRequest { group_id: "g".into(), topics: vec![topic], ..Default::default() };
    assert_eq!(connection.call(&commit, 8).unwrap().topics[0].partitions[0].error_code, 0);

    let topic = OffsetFetchRequestTopic {
        name: "0".into(),
        partition_indexes: (0..100_000).map(|_| 0).collect(),
        ..Default::default()
    };
    let fetch = OffsetFetchRequest { group_id: "g".into(), topics: Some(vec![topic]), ..Default::default() };
    let response = connection.call(&fetch, 7).unwrap();
    assert_eq!(response.topics[0].partitions[0].metadata.as_deref().map(str::len), Some(4000));
    assert!(ottla.peak() <= MOST_MEMORY, "{} MiB", ottla.peak() >> 20);
}

#[test]
fn one_request_does_not_create_millions_of_partitions() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let codes = create(&mut connect(&ottla), 50, 100_000);
    assert!(codes.iter().filter(|code| **code == 0).count() <= 1, "{codes:?}");
    assert!(ottla.peak() <= MOST_MEMORY, "{} MiB", ottla.peak() >> 20);
}

#[test]
fn members_with_many_topics_do_not_lock_out_new_groups() {
    let (_folder, data) = data();
    let ottla = Ottla::start(&data);
    let mut connection = connect(&ottla);
    let topics: Vec<_> = (0..200).map(|number| format!("{number:060}").into()).collect();
    for number in 0..1500 {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: format!("group-{number}").into(),
            member_id: "member".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(topics.clone()),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        assert_eq!(connection.call(&request, 1).unwrap().error_code, 0, "group {number}");
    }
}
