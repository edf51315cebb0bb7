//! Expensive requests run in pools. The broker of these tests has one network thread, which such a request would block.

use crate::api::data::{TOPIC, create, fetch_request, produce_request, records};
use crate::api::world::{Peer, broker, broker_with_limits};
use bytes::Bytes;
use ottla_broker::{Limits, Server};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::fetch_response::PartitionData;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::{
    ConsumerGroupHeartbeatRequest, CreateTopicsRequest, FetchRequest, InitProducerIdRequest,
    ListOffsetsRequest, ListTransactionsRequest, MetadataRequest, ProduceRequest,
};
use ottla_wire::{ErrorCode, Request, Uuid};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Each character of a name takes thousands of steps.
const SLOW_PATTERN: &str = "(?:(?:.?){1000}){8}x";
const DEADLINE: Duration = Duration::from_secs(120);

async fn broker_with_work_time(max_work_time: Duration) -> Server {
    broker_with_limits(&[], Limits { max_work_time, ..Limits::default() }).await
}

fn name(number: usize) -> String {
    format!("{number:0>200}")
}

async fn add_transactional_ids(peer: &mut Peer, count: usize) {
    for number in 0..count {
        let transactional_id = Some(name(number).into());
        let request =
            InitProducerIdRequest { transactional_id, transaction_timeout_ms: 1000, ..Default::default() };
        assert_eq!(peer.call(&request, 4).await.error_code, 0);
    }
}

fn list_transactions(pattern: &str) -> ListTransactionsRequest {
    ListTransactionsRequest { transactional_id_pattern: Some(pattern.into()), ..Default::default() }
}

/// A small batch that holds 16 MiB. Only its last record has a timestamp above 0.
fn inflating_batch() -> Bytes {
    let mut builder = BatchBuilder::new(Compression::Zstd);
    builder.push(&NewRecord { timestamp: 0, key: None, value: Some(&vec![0; 16 << 20]), headers: &[] });
    builder.push(&NewRecord { timestamp: 1, key: None, value: None, headers: &[] });
    builder.build().unwrap()
}

fn produce_many(count: usize) -> ProduceRequest {
    let mut request = produce_request(Uuid::ZERO, 0, inflating_batch());
    let partitions = &mut request.topic_data[0].partition_data;
    *partitions = vec![partitions[0].clone(); count];
    request
}

fn search_many(count: usize) -> ListOffsetsRequest {
    let partitions = vec![ListOffsetsPartition { timestamp: 1, ..Default::default() }; count];
    let topic = ListOffsetsTopic { name: TOPIC.into(), partitions, ..Default::default() };
    ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() }
}

async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(DEADLINE, wait).await.unwrap();
}

/// Sends a request that takes minutes on several connections. Checks that `others` completes meanwhile, and that the
/// requests end without a response when their clients leave. `others` must close its connections, whose buffers count
/// as requests.
async fn runs_in_the_background<R: Request>(server: &Server, request: &R, version: i16, others: impl Future) {
    let metrics = server.context().metrics().api(R::KEY).unwrap();
    let mut peers = Vec::new();
    for _ in 0..3 {
        let before = metrics.bytes_in.get();
        let mut peer = Peer::connect(server).await;
        peer.tell(request, version).await;
        until(|| metrics.bytes_in.get() > before).await;
        peers.push(peer);
    }
    let sent = metrics.bytes_out.get();
    Peer::connect(server).await.call(&MetadataRequest::default(), 12).await;
    assert_eq!(metrics.bytes_out.get(), sent, "the other client was served first");
    timeout(DEADLINE, others).await.unwrap();
    let sent = metrics.bytes_out.get();
    drop(peers);
    until(|| server.context().memory().requests_held == 0).await;
    assert_eq!(metrics.bytes_out.get(), sent);
}

#[tokio::test]
async fn a_slow_pattern_of_transactional_ids_delays_no_other_client() {
    let server = broker_with_work_time(Duration::MAX).await;
    let mut peer = Peer::connect(&server).await;
    add_transactional_ids(&mut peer, 2000).await;
    let other_pattern = async move {
        assert_eq!(peer.call(&list_transactions("0*1999"), 2).await.transaction_states.len(), 1);
    };
    runs_in_the_background(&server, &list_transactions(SLOW_PATTERN), 2, other_pattern).await;
}

#[tokio::test]
async fn a_slow_subscription_ends_with_its_client() {
    let server = broker_with_work_time(Duration::MAX).await;
    let topic = |number| CreatableTopic {
        name: name(number).into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let topics = CreateTopicsRequest { topics: (0..2000).map(topic).collect(), ..Default::default() };
    Peer::connect(&server).await.call(&topics, 4).await;
    let join = ConsumerGroupHeartbeatRequest {
        group_id: "group".into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 1000,
        subscribed_topic_regex: Some(SLOW_PATTERN.into()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    runs_in_the_background(&server, &join, 1, async {}).await;
    // The only thread of patterns is free again.
    let request = list_transactions("a");
    let mut peer = Peer::connect(&server).await;
    assert_eq!(timeout(DEADLINE, peer.call(&request, 2)).await.unwrap().error_code, 0);
}

#[tokio::test]
async fn batches_that_inflate_delay_no_other_client() {
    let server = broker_with_work_time(Duration::MAX).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    let one = produce_many(1);
    let other_batch = async move {
        assert_eq!(peer.call(&one, 9).await.responses[0].partition_responses[0].error_code, 0);
    };
    runs_in_the_background(&server, &produce_many(3000), 9, other_batch).await;
    let other_search = async {
        let mut peer = Peer::connect(&server).await;
        assert_eq!(peer.call(&search_many(1), 7).await.topics[0].partitions[0].offset, 1);
    };
    runs_in_the_background(&server, &search_many(10_000), 7, other_search).await;
}

#[tokio::test]
async fn produces_keep_their_order_when_some_are_checked_in_the_pool() {
    let server = broker(&[]).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    let slow = produce_many(1);
    let fast = produce_request(Uuid::ZERO, 0, records(2, Compression::None));
    for number in 0..30 {
        peer.tell(if number % 5 == 0 { &slow } else { &fast }, 9).await;
    }
    for number in 0..30 {
        let response = peer.hear::<ProduceRequest>(9).await;
        assert_eq!(response.responses[0].partition_responses[0].base_offset, 2 * number);
    }
}

#[tokio::test]
async fn batches_without_acks_are_written_although_their_client_has_left() {
    let server = broker(&[]).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    let mut leaving = Peer::connect(&server).await;
    let request = ProduceRequest { acks: 0, ..produce_many(1) };
    for _ in 0..20 {
        leaving.tell(&request, 9).await;
    }
    drop(leaving);
    let mut end = search_many(1);
    end.topics[0].partitions[0].timestamp = -1;
    let written = async {
        while peer.call(&end, 7).await.topics[0].partitions[0].offset < 40 {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(DEADLINE, written).await.unwrap();
}

#[tokio::test]
async fn a_request_that_has_used_its_time_gets_errors_for_the_rest() {
    let server = broker_with_work_time(Duration::ZERO).await;
    let mut peer = Peer::connect(&server).await;
    create(&mut peer, &[]).await;
    add_transactional_ids(&mut peer, 2).await;
    let listed = peer.call(&list_transactions(SLOW_PATTERN), 2).await;
    assert_eq!(listed.error_code, ErrorCode::INVALID_REGULAR_EXPRESSION.0);
    let expected = [0, ErrorCode::REQUEST_TIMED_OUT.0];
    let produced = peer.call(&produce_many(2), 9).await;
    assert!(produced.responses[0].partition_responses.iter().map(|row| row.error_code).eq(expected));
    let found = peer.call(&search_many(2), 7).await;
    assert!(found.topics[0].partitions.iter().map(|row| row.error_code).eq(expected));
}

#[tokio::test]
async fn a_fetch_that_is_planned_in_pieces_wakes_for_its_last_partition() {
    let server = broker(&[]).await;
    let mut producer = Peer::connect(&server).await;
    create(&mut producer, &[]).await;
    let mut request = FetchRequest { max_wait_ms: i32::MAX, ..fetch_request(Uuid::ZERO, 12, 0) };
    let partitions = &mut request.topics[0].partitions;
    *partitions = vec![partitions[0].clone(); 10_000];
    partitions[9999].partition = 1;
    let mut consumer = Peer::connect(&server).await;
    consumer.tell(&request, 12).await;
    // Most runs find the fetch waiting after this. The result is the same if they do not.
    sleep(Duration::from_millis(500)).await;
    producer.call(&produce_request(Uuid::ZERO, 1, records(2, Compression::None)), 9).await;
    let response = timeout(DEADLINE, consumer.hear::<FetchRequest>(12)).await.unwrap();
    let has_records = |row: &&PartitionData| row.records.as_ref().is_some_and(|records| !records.is_empty());
    let rows = &response.responses[0].partitions;
    assert!(rows.iter().filter(has_records).map(|row| row.partition_index).eq([1]));
    assert_eq!(rows.len(), 10_000);
}
