//! The methods of `Broker` for tests of applications.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

use ottla::{ApiKey, Broker, ErrorCode, Fault, FaultAction};
use ottla_client::{
    BlockingConnection, Client, GroupConsumer, GroupOptions, Producer, ProducerOptions, Record,
};
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::{CreateTopicsRequest, DeleteTopicsRequest, FetchRequest, ListGroupsRequest};
use std::time::{Duration, Instant};

const LONG: Duration = Duration::from_secs(60);

fn connect(broker: &Broker, client_id: &'static str) -> BlockingConnection {
    BlockingConnection::open(broker.address(), client_id, LONG).unwrap()
}

/// The error code of CreateTopics; none if the connection was closed.
fn create(broker: &Broker, name: &str) -> Option<ErrorCode> {
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: 3, ..Default::default() };
    let response = connect(broker, "app")
        .call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7)
        .ok()?;
    assert_eq!(response.topics[0].error_message, None);
    Some(ErrorCode(response.topics[0].error_code))
}

/// A producer whose open transaction has its id as a record.
async fn begin(broker: &Broker, id: &'static str) -> Producer {
    let options = ProducerOptions { transactional_id: Some(id.to_owned()), ..Default::default() };
    let mut producer =
        Producer::start(Client::connect(&broker.bootstrap()).await.unwrap(), options).await.unwrap();
    producer.begin().await.unwrap();
    producer.send("t", Some(0), vec![Record { value: Some(id.into()), ..Default::default() }]).await.unwrap();
    producer
}

fn values(broker: &Broker) -> Vec<String> {
    broker
        .records("t")
        .unwrap()
        .into_iter()
        .map(|record| String::from_utf8(record.value.unwrap()).unwrap())
        .collect()
}

#[tokio::test]
async fn transactions_survive_a_kill_and_time_out_when_the_clock_advances() {
    let folder = tempfile::tempdir().unwrap();
    for builder in [Broker::in_memory(), Broker::on_folder(folder.path())] {
        let mut broker = builder.http("127.0.0.1:0").start().unwrap();
        broker.create_topic("t", 2).unwrap();
        assert_eq!(broker.create_topic("t", 2).unwrap_err().to_string(), "topic 't' already exists");
        begin(&broker, "first").await.commit().await.unwrap();
        let _abandoned = begin(&broker, "abandoned").await;
        let mut last = begin(&broker, "last").await;
        broker.kill();
        assert!(broker.records("t").unwrap_err().to_string().contains("restart()"));
        broker.restart().unwrap();
        last.commit().await.unwrap();
        assert_eq!(values(&broker), ["first"]);
        assert_eq!(broker.open_transactions().unwrap(), ["abandoned"]);
        broker.advance_clock(Duration::from_secs(3600)).unwrap();
        assert_eq!(values(&broker), ["first", "last"]);
        assert_eq!(broker.uncommitted_records("t").unwrap().len(), 3);
    }
}

#[tokio::test]
async fn a_group_is_awaited_and_its_offsets_are_read() {
    let broker = Broker::in_memory().start().unwrap();
    broker.create_topic("t", 1).unwrap();
    begin(&broker, "one").await.commit().await.unwrap();
    let client = Client::connect(&broker.bootstrap()).await.unwrap();
    let mut member = GroupConsumer::new(&client, GroupOptions::new("g", &["t"]));
    while member.poll(Duration::from_millis(100)).await.unwrap().is_empty() {}
    broker.wait_for_group("g", 1, LONG).unwrap();
    let error = broker.wait_for_group("g", 2, Duration::ZERO).unwrap_err().to_string();
    assert!(error.ends_with("'g' is Stable with 1 of 2 members"), "{error}");
    assert_eq!(broker.committed_offset("g", "t", 0), Ok(None));
    member.commit().await.unwrap();
    assert_eq!(broker.committed_offset("g", "t", 0), Ok(Some(2)));
    broker.advance_clock(Duration::from_secs(3600)).unwrap();
    broker.wait_for_group("g", 0, Duration::ZERO).unwrap();
}

#[test]
fn each_fault_has_its_response_and_its_effect() {
    let broker = Broker::in_memory().start().unwrap();
    let delay = Duration::from_millis(100);
    for (name, action, response, is_executed) in [
        ("refused", FaultAction::Error(ErrorCode::NOT_CONTROLLER), Some(ErrorCode::NOT_CONTROLLER), false),
        ("lost", FaultAction::DropRequest, None, false),
        ("unanswered", FaultAction::DropResponse, None, true),
        ("late", FaultAction::DelayResponse(delay), Some(ErrorCode::NONE), true),
    ] {
        broker.faults().add(Fault::new(ApiKey::CREATE_TOPICS, action));
        let begun = Instant::now();
        assert_eq!((create(&broker, name), broker.records(name).is_ok()), (response, is_executed), "{name}");
        assert!(name != "late" || begun.elapsed() >= delay);
    }
}

#[test]
fn a_fault_chooses_its_requests() {
    let broker = Broker::in_memory().start().unwrap();
    let fault = Fault::new(ApiKey::LIST_GROUPS, FaultAction::Error(ErrorCode::NOT_COORDINATOR));
    broker.faults().add(fault.client_id("app").skip(1).times(2));
    assert_eq!((create(&broker, "t"), broker.faults().pending()), (Some(ErrorCode::NONE), 1));
    let list =
        |client_id| connect(&broker, client_id).call(&ListGroupsRequest::default(), 4).unwrap().error_code;
    assert_eq!(["app", "other", "app", "app", "app"].map(list), [0, 0, 16, 16, 0]);
    assert_eq!(broker.faults().pending(), 0);
}

#[test]
fn a_stop_answers_a_parked_fetch_and_a_kill_does_not() {
    for is_kill in [false, true] {
        let mut broker = Broker::in_memory().start().unwrap();
        broker.create_topic("t", 1).unwrap();
        // The fault changes nothing. It shows when the request has arrived.
        broker.faults().add(Fault::new(ApiKey::FETCH, FaultAction::DelayResponse(Duration::ZERO)));
        let partitions = vec![FetchPartition { partition_max_bytes: 1000, ..Default::default() }];
        let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
        let mut connection = connect(&broker, "app");
        connection
            .send(&FetchRequest { max_wait_ms: 600_000, min_bytes: 1, topics, ..Default::default() }, 11)
            .unwrap();
        while broker.faults().pending() > 0 {
            std::thread::yield_now();
        }
        let begun = Instant::now();
        if is_kill {
            broker.kill()
        } else {
            broker.stop().unwrap()
        }
        println!("ended after {:?}", begun.elapsed());
        assert_eq!(connection.receive::<FetchRequest>(11).is_err(), is_kill);
    }
}

#[tokio::test]
async fn records_in_memory_end_at_the_memory_limit_until_a_topic_is_deleted() {
    let broker = Broker::in_memory().set("ottla.memory.limit.bytes", "128MiB").start().unwrap();
    broker.create_topic("t", 1).unwrap();
    broker.create_topic("next", 1).unwrap();
    let options = ottla_client::Options { patience: Duration::from_secs(3), ..Default::default() };
    let client = Client::connect_with(&broker.bootstrap(), options).await.unwrap();
    let record = || vec![Record { value: Some(vec![7; 500_000].into()), ..Default::default() }];
    let mut producer = Producer::start(client.clone(), ProducerOptions::default()).await.unwrap();
    let mut acknowledged = 0;
    let error = loop {
        match producer.send("t", Some(0), record()).await {
            Ok(_) => acknowledged += 1,
            Err(error) => break error,
        }
        assert!(acknowledged < 100, "the records take more than their share");
    };
    assert_eq!(error.code(), Some(ErrorCode::KAFKA_STORAGE_ERROR), "{error}");
    assert!(acknowledged > 20, "{acknowledged}");
    assert_eq!(broker.records("t").unwrap().len(), acknowledged);

    let delete = DeleteTopicsRequest { topic_names: vec!["t".into()], ..Default::default() };
    assert_eq!(connect(&broker, "app").call(&delete, 5).unwrap().responses[0].error_code, 0);
    let begun = Instant::now();
    loop {
        let mut producer = Producer::start(client.clone(), ProducerOptions::default()).await.unwrap();
        let Err(error) = producer.send("next", Some(0), record()).await else { break };
        assert!(begun.elapsed() < LONG, "{error}");
    }
}
