//! Quotas as a client sees them: throttle times, muted connections, empty fetches, refused topics.

use crate::security::world::Client;
use bytes::Bytes;
use ottla::Broker;
use ottla_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    AlterClientQuotasRequest, ApiVersionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeClientQuotasRequest, FetchRequest, MetadataRequest, ProduceRequest,
};
use ottla_wire::{Records, Text};
use std::path::Path;
use std::time::{Duration, Instant};

fn broker() -> (Broker, Client) {
    let broker = Broker::in_memory().start().unwrap();
    let client = Client::plain(broker.address());
    (broker, client)
}

/// Sets a limit of a user, or removes it.
fn set_limit(client: &mut Client, user: &str, key: &'static str, limit: Option<f64>) {
    set_limit_of(client, "user", user, key, limit);
}

/// Sets a limit of an entity with one component, or removes it.
fn set_limit_of(client: &mut Client, kind: &'static str, name: &str, key: &'static str, limit: Option<f64>) {
    let entity = EntityData {
        entity_type: Text::from_static(kind),
        entity_name: Some(Text::from(name)),
        ..Default::default()
    };
    let op = OpData {
        key: Text::from_static(key),
        value: limit.unwrap_or(0.0),
        remove: limit.is_none(),
        ..Default::default()
    };
    let entry = EntryData { entity: vec![entity], ops: vec![op], ..Default::default() };
    let altered = client.call(&AlterClientQuotasRequest { entries: vec![entry], ..Default::default() }, 1);
    assert_eq!(altered.entries[0].error_code, 0);
}

/// A request whose records have this size. They are not legal, and count all the same.
fn produce(acks: i16, bytes: usize) -> ProduceRequest {
    let records = Some(Records::from(Bytes::from(vec![0; bytes])));
    let partition = PartitionProduceData { records, ..Default::default() };
    let topic = TopicProduceData {
        name: Text::from_static("t"),
        partition_data: vec![partition],
        ..Default::default()
    };
    ProduceRequest { acks, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() }
}

fn create(names: &[&str], partitions: i32) -> CreateTopicsRequest {
    let topic = |name: &&str| CreatableTopic {
        name: Text::from(*name),
        num_partitions: partitions,
        replication_factor: 1,
        ..Default::default()
    };
    CreateTopicsRequest { topics: names.iter().map(topic).collect(), ..Default::default() }
}

#[test]
fn q_20_q_21_q_22_q_29_a_producer_above_its_rate_is_answered_at_once_and_then_muted() {
    let (broker, mut client) = broker();
    set_limit(&mut client, "ANONYMOUS", "producer_byte_rate", Some(1000.0));
    assert_eq!(client.call(&produce(-1, 9_900), 12).throttle_time_ms, 0);
    let begun = Instant::now();
    let throttle = client.call(&produce(-1, 600), 12).throttle_time_ms;
    assert!((300..=500).contains(&throttle), "{throttle}");
    // The connection is not read until the time is over; another connection is.
    let mut other = Client::plain(broker.address());
    other.call(&ApiVersionsRequest::default(), 0);
    client.call(&ApiVersionsRequest::default(), 0);
    assert!(begun.elapsed() >= Duration::from_millis(300));
    // Another user has no limit.
    set_limit(&mut other, "ANONYMOUS", "producer_byte_rate", None);
    set_limit(&mut other, "alice", "producer_byte_rate", Some(1.0));
    assert_eq!(other.call(&produce(-1, 90_000), 12).throttle_time_ms, 0);
}

#[test]
fn q_23_a_fetch_above_the_rate_is_empty_and_counts_nothing() {
    let (_broker, mut client) = broker();
    let topic = client.call(&create(&["t"], 3), 7).topics[0].topic_id;
    let partition = |partition| FetchPartition { partition, partition_max_bytes: 1000, ..Default::default() };
    let topic =
        FetchTopic { topic_id: topic, partitions: (0..3).map(partition).collect(), ..Default::default() };
    let fetch = FetchRequest { max_bytes: 1000, topics: vec![topic], ..Default::default() };
    set_limit(&mut client, "ANONYMOUS", "consumer_byte_rate", Some(10.0));
    for _ in 0..3 {
        let empty = client.call(&fetch, 17);
        assert_eq!((empty.error_code, empty.responses.len()), (0, 0));
        // Two seconds above the ten that the limit allows, and less the time that has passed.
        assert!((1..=2_100).contains(&empty.throttle_time_ms), "{}", empty.throttle_time_ms);
    }
    set_limit(&mut client, "ANONYMOUS", "consumer_byte_rate", Some(1e6));
    let full = client.call(&fetch, 17);
    assert_eq!((full.throttle_time_ms, full.responses[0].partitions.len()), (0, 3));
}

#[test]
fn q_13_a_type_twice_and_an_entity_twice_are_refused_and_nothing_is_changed() {
    let (_broker, mut client) = broker();
    let part = |name: &'static str| EntityData {
        entity_type: Text::from_static("user"),
        entity_name: Some(Text::from_static(name)),
        ..Default::default()
    };
    let entry = |entity| {
        let op = OpData { key: Text::from_static("producer_byte_rate"), value: 9.0, ..Default::default() };
        EntryData { entity, ops: vec![op], ..Default::default() }
    };
    let twice = vec![entry(vec![part("a"), part("b")]), entry(vec![part("c")]), entry(vec![part("c")])];
    let answer = client.call(&AlterClientQuotasRequest { entries: twice, ..Default::default() }, 1);
    assert!(answer.entries.iter().all(|entry| entry.error_code == 42), "{answer:?}");
    let all = client.call(&DescribeClientQuotasRequest::default(), 1);
    assert_eq!(all.entries, Some(Vec::new()));
}

#[test]
fn q_28_connections_above_the_rate_of_their_address_are_held_and_closed() {
    let (broker, mut client) = broker();
    set_limit_of(&mut client, "ip", "127.0.0.1", "connection_creation_rate", Some(1.0));
    // Ten seconds of the rate may come at once.
    let mut all: Vec<Client> = (0..13).map(|_| Client::plain(broker.address())).collect();
    let begun = Instant::now();
    let served =
        all.iter_mut().filter_map(|one| one.try_call(&ApiVersionsRequest::default(), 0).ok()).count();
    assert_eq!(served, 10);
    assert!(begun.elapsed() >= Duration::from_millis(500), "{:?}", begun.elapsed());
    set_limit_of(&mut client, "ip", "127.0.0.1", "connection_creation_rate", None);
    Client::plain(broker.address()).call(&ApiVersionsRequest::default(), 0);
}

#[test]
fn q_30_a_limit_that_is_raised_ends_the_mute() {
    let (broker, mut client) = broker();
    set_limit(&mut client, "ANONYMOUS", "producer_byte_rate", Some(1000.0));
    let throttle = client.call(&produce(-1, 100_000), 12).throttle_time_ms;
    assert!(throttle > 60_000, "{throttle}");
    let mut other = Client::plain(broker.address());
    set_limit(&mut other, "ANONYMOUS", "producer_byte_rate", Some(1e9));
    let begun = Instant::now();
    assert_eq!(client.call(&produce(-1, 100), 12).throttle_time_ms, 0);
    assert!(begun.elapsed() < Duration::from_secs(10));
}

#[test]
fn q_24_request_time_is_a_percentage_of_one_thread() {
    let (_broker, mut client) = broker();
    set_limit(&mut client, "ANONYMOUS", "request_percentage", Some(1e-6));
    // The first request has used more than that, and waits for one window at most.
    let throttle = client.call(&ApiVersionsRequest::default(), 2).throttle_time_ms;
    assert_eq!(throttle, 1000);
}

#[test]
fn q_26_topics_above_the_mutation_rate_are_refused_and_not_made() {
    let (broker, mut client) = broker();
    set_limit(&mut client, "ANONYMOUS", "controller_mutation_rate", Some(1.0));
    let created = client.call(&create(&["a", "b", "c", "d", "e"], 3), 7);
    let codes = |found: &[i16]| {
        (found.iter().filter(|code| **code == 0).count(), found.iter().filter(|code| **code == 89).count())
    };
    let found: Vec<i16> = created.topics.iter().map(|topic| topic.error_code).collect();
    assert_eq!(codes(&found), (4, 1));
    assert!((1..=1000).contains(&created.throttle_time_ms), "{}", created.throttle_time_ms);
    // Older versions are done, and wait longer.
    let mut old = Client::plain(broker.address());
    let made = old.call(&create(&["f"], 3), 5);
    assert_eq!(made.topics[0].error_code, 0);
    assert!((2000..=4000).contains(&made.throttle_time_ms), "{}", made.throttle_time_ms);
    let mut other = Client::plain(broker.address());
    let topic = DeleteTopicState { name: Some(Text::from_static("f")), ..Default::default() };
    let refused = other.call(&DeleteTopicsRequest { topics: vec![topic], ..Default::default() }, 6);
    assert_eq!(refused.responses[0].error_code, 89);
}

#[test]
fn q_30_limits_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let start = |path: &Path| Broker::on_folder(path).start().unwrap();
    let broker = start(folder.path());
    set_limit(&mut Client::plain(broker.address()), "alice", "producer_byte_rate", Some(1024.0));
    broker.stop().unwrap();
    let broker = start(folder.path());
    let described =
        Client::plain(broker.address()).call(&DescribeClientQuotasRequest::default(), 1).entries.unwrap();
    assert_eq!(described.len(), 1);
    assert_eq!(described[0].values[0].value, 1024.0);
}

#[test]
fn q_27_a_topic_that_metadata_creates_takes_tokens_and_is_always_created() {
    let broker = Broker::in_memory().http("127.0.0.1:0").start().unwrap();
    let connect = || Client::plain(broker.address());
    set_limit(&mut connect(), "ANONYMOUS", "controller_mutation_rate", Some(0.001));
    for name in ["a", "b"] {
        let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: true,
            ..Default::default()
        };
        assert_eq!(connect().call(&request, 12).topics[0].error_code, 0);
    }
    assert_eq!(connect().call(&create(&["c"], 1), 7).topics[0].error_code, 89);
    assert!(
        crate::security::world::metric(&broker, r#"ottla_throttled_total{quota="controller_mutation_rate"}"#)
            >= Some(1.0)
    );
}
