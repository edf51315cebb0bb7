//! A consumer that keeps crashing at one record: the doctor names the record, and one command skips it.

use crate::cli::TestBroker;
use ottla_client::{Client, Consumer, Isolation, Producer, ProducerOptions, Record, TopicPartition};
use ottla_wire::messages::OffsetFetchRequest;
use ottla_wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use std::time::Duration;

/// Three transactions of two records each, of which the second is aborted. The markers are at 2, 5 and 8.
async fn broker_with_transactions() -> (TestBroker, Client) {
    let broker = TestBroker::new();
    broker.out("topic create t -p 1", "");
    let client = Client::connect(&broker.0.bootstrap()).await.unwrap();
    let options = ProducerOptions { transactional_id: Some("writer".to_owned()), ..Default::default() };
    let mut producer = Producer::start(client.clone(), options).await.unwrap();
    for commits in [true, false, true] {
        producer.begin().await.unwrap();
        producer
            .send("t", Some(0), vec![Record { value: Some("x".into()), ..Default::default() }; 2])
            .await
            .unwrap();
        if commits { producer.commit().await.unwrap() } else { producer.abort().await.unwrap() }
    }
    (broker, client)
}

/// Asks for the group's offset as a consumer does, and receives the records from there.
async fn start_and_crash(client: &Client) {
    let topic_id = client.topic("t", false).await.unwrap().id;
    let topic = OffsetFetchRequestTopics {
        name: "t".into(),
        topic_id,
        partition_indexes: [0].into_iter().collect(),
        ..Default::default()
    };
    let group = OffsetFetchRequestGroup {
        group_id: "my group".into(),
        topics: Some(vec![topic]),
        ..Default::default()
    };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    let response = client.call(ottla_client::Node::Any, request).await.unwrap();
    let mut consumer = Consumer::new(client, Isolation::ReadCommitted);
    consumer.assign_range(
        TopicPartition::new("t", 0),
        response.groups[0].topics[0].partitions[0].committed_offset..9,
    );
    assert!(!consumer.poll(Duration::from_secs(60)).await.unwrap().is_empty());
}

#[tokio::test]
async fn the_command_in_the_finding_skips_the_record_once() {
    let (broker, client) = broker_with_transactions().await;
    let shell = |line: &str| {
        let script = format!("{} {line}", env!("CARGO_BIN_EXE_ottla"));
        std::process::Command::new("sh")
            .args(["-c", &script])
            .env("OTTLA_BOOTSTRAP_SERVER", broker.0.bootstrap())
            .output()
            .unwrap()
    };
    assert!(shell("group reset 'my group' --create -t t --to 1").status.success());
    for _ in 0..5 {
        start_and_crash(&client).await;
    }
    let findings = broker.0.findings().unwrap();
    let [finding] = &findings[..] else { panic!("{findings:?}") };
    assert_eq!((finding.code.name(), finding.offsets.unwrap().last), ("poison-record", 1));
    let command = finding.fix.split('`').nth(1).unwrap().strip_prefix("ottla ").unwrap();
    assert_eq!([shell(command), shell(command)].map(|output| output.status.success()), [true, false]);
    assert_eq!(client.committed_so_far("my group").await.unwrap()[0].offset.offset, 2);
    assert_eq!(broker.0.findings().unwrap(), []);
}

#[tokio::test]
async fn no_other_committed_record_is_skipped() {
    let (broker, client) = broker_with_transactions().await;
    for (position, offset, expected) in
        [(0, 1, 0), (1, 0, 1), (2, 2, 4), (2, 6, 7), (5, 5, 7), (2, 7, 2), (8, 8, 8), (7, 99, 7)]
    {
        broker.out(&format!("group reset g --create -t t --to {position}"), "");
        let result = broker.run(&format!("group skip g -t t -p 0 --offset {offset}"), "");
        assert_eq!(result.status == 0, expected != position, "{result:?}");
        assert_eq!(
            client.committed_so_far("g").await.unwrap()[0].offset.offset,
            expected,
            "{position} {offset}"
        );
    }
}
