//! The limits of memory, of requests and of open files, as an operator sets them.

use crate::faults::binary::{LONG, Ottla, data};
use crate::faults::work;
use ottla_client::{Client, Node};
use ottla_wire::ErrorCode;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{CreateTopicsRequest, DeleteGroupsRequest, OffsetCommitRequest, ProduceRequest};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

const SMALLEST_LIMIT: u64 = 128 << 20;
const PARTITIONS: i32 = 100;

fn start(folder: &Path, wrapper: &[&str], settings: &[&str]) -> Ottla {
    let settings = settings.iter().flat_map(|setting| ["--set", setting]);
    let more: Vec<_> = ["--listen", "127.0.0.1:0"].into_iter().chain(settings).map(str::to_owned).collect();
    Ottla::start_with(&wrapper.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>(), folder, &more)
        .unwrap()
}

/// The error code and the message for each topic.
async fn create(
    client: &Client,
    names: impl Iterator<Item = String>,
    partitions: i32,
) -> Vec<(ErrorCode, String)> {
    let topic = |name: String| CreatableTopic {
        name: name.into(),
        num_partitions: partitions,
        replication_factor: -1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: names.map(topic).collect(), timeout_ms: 10_000, ..Default::default() };
    let results = client.call(Node::Any, request).await.unwrap().topics.into_iter();
    results
        .map(|one| (ErrorCode(one.error_code), one.error_message.map(String::from).unwrap_or_default()))
        .collect()
}

/// Commits an offset with 4 KB of metadata for each partition, and returns the first error.
async fn commit(client: &Client, group: usize) -> Option<ErrorCode> {
    let partition = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_metadata: Some("m".repeat(4000).into()),
        ..Default::default()
    };
    let topic = OffsetCommitRequestTopic {
        name: "offsets".into(),
        topic_id: client.ready_topic("offsets", false).await.unwrap().id,
        partitions: (0..PARTITIONS).map(partition).collect(),
        ..Default::default()
    };
    let request =
        OffsetCommitRequest { group_id: group.to_string().into(), topics: vec![topic], ..Default::default() };
    let response = client.call(Node::Any, request).await.unwrap();
    response.topics[0]
        .partitions
        .iter()
        .map(|one| ErrorCode(one.error_code))
        .find(|code| *code != ErrorCode::NONE)
}

/// Every kind of write succeeds. The first run creates the topics, groups and transactional ids that later runs use.
async fn assert_works(ottla: &Ottla) {
    let mut seen = work::run(&ottla.address).await;
    // Its timeouts are short for a busy machine.
    for _ in 0..10 {
        if !seen.is_all() {
            seen = work::run(&ottla.address).await;
        }
    }
    assert!(seen.is_all(), "{seen:?}");
}

#[tokio::test]
async fn state_beyond_the_memory_limit_is_refused_and_the_broker_keeps_working() {
    let (_folder, data) = data();
    let limit = format!("ottla.memory.limit.bytes={SMALLEST_LIMIT}");
    let ottla = start(&data, &[], &[&limit]);
    assert_works(&ottla).await;
    let client = work::client(&ottla.address, LONG).await.unwrap();
    for (code, message) in create(&client, (0..50).map(|number| format!("huge-{number}")), 100_000).await {
        assert_eq!(code, ErrorCode::POLICY_VIOLATION);
        assert!(message.contains("ottla.memory.limit.bytes"), "{message}");
    }
    create(&client, ["offsets".to_owned()].into_iter(), PARTITIONS).await;
    let mut groups = 0;
    while commit(&client, groups).await.is_none() {
        groups += 1;
        assert!(groups < 300, "that is more than the limit");
    }
    assert_eq!(commit(&client, groups + 1).await, Some(ErrorCode::INVALID_COMMIT_OFFSET_SIZE));
    assert_eq!(commit(&client, 0).await, None);
    assert_works(&ottla).await;
    assert!(ottla.peak() <= SMALLEST_LIMIT, "{} MiB", ottla.peak() >> 20);
    assert!(ottla.stop().said.contains("new state was rejected"));

    let ottla = start(&data, &[], &[&limit]);
    let client = work::client(&ottla.address, LONG).await.unwrap();
    assert_eq!(commit(&client, groups + 1).await, Some(ErrorCode::INVALID_COMMIT_OFFSET_SIZE));
    let delete = DeleteGroupsRequest { groups_names: vec!["0".into(), "1".into()], ..Default::default() };
    client.call(Node::Any, delete).await.unwrap();
    assert_eq!(commit(&client, groups + 1).await, None);
    assert!(ottla.peak() <= SMALLEST_LIMIT, "{} MiB", ottla.peak() >> 20);
}

#[tokio::test]
async fn each_of_kafkas_limits_of_requests_gives_a_broker_that_answers() {
    let stock = "socket.request.max.bytes=104857600";
    for settings in [
        &[stock][..],
        &[stock, "queued.max.request.bytes=-1"],
        &[stock, "queued.max.request.bytes=104857600"],
        &[stock, "ottla.memory.limit.bytes=128MiB"],
        &["queued.max.request.bytes=52428800"],
        &["queued.max.request.bytes=1", "ottla.queued.max.response.bytes=1"],
    ] {
        let (_folder, data) = data();
        assert_works(&start(&data, &[], settings)).await;
    }
}

/// A Produce request with one record of each size, for the partitions of `large` in order.
async fn records_of(client: &Client, sizes: &[usize]) -> ProduceRequest {
    let partition = |(index, size): (i32, &usize)| {
        let mut builder = BatchBuilder::new(Compression::None);
        builder.push(&NewRecord { timestamp: 1, key: None, value: Some(&vec![7; *size]), headers: &[] });
        PartitionProduceData { index, records: Some(builder.build().unwrap().into()), ..Default::default() }
    };
    let topic = TopicProduceData {
        name: "large".into(),
        topic_id: client.ready_topic("large", false).await.unwrap().id,
        partition_data: (0..).zip(sizes).map(partition).collect(),
        ..Default::default()
    };
    ProduceRequest { acks: -1, timeout_ms: 10_000, topic_data: vec![topic], ..Default::default() }
}

#[tokio::test]
async fn a_batch_over_the_limit_of_requests_is_refused_alone_and_the_limit_is_reported() {
    let (_folder, data) = data();
    let ottla = start(&data, &[], &["ottla.memory.limit.bytes=128MiB", "message.max.bytes=50000000"]);
    let client = work::client(&ottla.address, LONG).await.unwrap();
    create(&client, ["large".to_owned()].into_iter(), 3).await;
    let (stored, refused) = (ErrorCode::NONE, ErrorCode::MESSAGE_TOO_LARGE);
    for (sizes, expected) in [
        ([100, 20_000_000, 100], [stored, refused, stored]),
        ([5_000_000, 5_000_000, 100], [stored, refused, stored]),
        ([100, 100, 49_000_000], [stored, stored, refused]),
    ] {
        let response = client.call(Node::Any, records_of(&client, &sizes).await).await.unwrap();
        let codes = response.responses[0].partition_responses.iter().map(|one| ErrorCode(one.error_code));
        assert_eq!(Vec::from_iter(codes), expected, "{sizes:?}");
    }
    assert!(ottla.peak() <= SMALLEST_LIMIT, "{} MiB", ottla.peak() >> 20);

    let warning = "is 50000000, but batches above 8388608 bytes get MESSAGE_TOO_LARGE";
    for arguments in [
        &["topic", "describe", "large", "-b", &ottla.address][..],
        &["topic", "alter", "large", "--config", "max.message.bytes=50000000", "-b", &ottla.address],
        &[
            "config",
            "--changed",
            "--set",
            "ottla.memory.limit.bytes=128MiB",
            "--set",
            "message.max.bytes=50000000",
        ],
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_ottla")).args(arguments).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stderr).contains(warning), "{arguments:?}: {output:?}");
    }
    assert!(ottla.stop().said.contains(&format!("message.max.bytes {warning}")));
}

/// Opens connections, and returns those that the broker serves.
fn served_connections(address: &str, count: usize) -> Vec<TcpStream> {
    let served = |_| {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(LONG)).unwrap();
        // ApiVersions version 0.
        stream.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff").ok()?;
        match stream.read(&mut [0; 4]) {
            Ok(1..) => Some(stream),
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => {
                panic!("neither served nor closed")
            }
            Ok(0) | Err(_) => None,
        }
    };
    (0..count).filter_map(served).collect()
}

#[test]
fn connections_may_use_the_hard_limit_of_open_files_but_for_a_reserve() {
    let (_folder, data) = data();
    let ottla = start(&data, &["sh", "-c", "ulimit -Sn 64; ulimit -Hn 200; exec \"$@\"", "sh"], &[]);
    assert_eq!(served_connections(&ottla.address, 220).len(), 150);
    assert!(ottla.stop().said.contains("all that the open file limit allows"));
}
