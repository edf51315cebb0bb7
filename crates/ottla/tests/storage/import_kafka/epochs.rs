//! Clients that stay running remember the source's leader epochs.

use super::Move;
use ottla_client::{Client, Node};
use ottla_wire::ErrorCode;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use ottla_wire::messages::{FetchRequest, MetadataRequest, OffsetForLeaderEpochRequest};

#[tokio::test]
async fn a_copied_topic_continues_above_the_epoch_of_the_source() {
    let step = Move::new("--memory", "--data copy");
    step.on_source("topic create t --partitions 1", "");
    step.on_source("produce t", "0\n1\n2\n");
    step.import("");
    let copy = step.finish();
    // Both rewrite the record that has the epoch.
    step.on(&copy, "topic alter t --partitions 2", "");
    step.on(&copy, "topic alter t --config retention.ms=-1", "");

    let client = Client::connect(&copy.address).await.unwrap();
    let metadata =
        client.call(Node::Any, MetadataRequest { topics: None, ..Default::default() }).await.unwrap();
    let topic = metadata.topics.iter().find(|topic| topic.name.as_deref() == Some("t")).unwrap();
    assert_eq!(Vec::from_iter(topic.partitions.iter().map(|one| one.leader_epoch)), [1000, 1000]);

    for (current_leader_epoch, code, end) in [
        (2, ErrorCode::FENCED_LEADER_EPOCH, -1),
        (1000, ErrorCode::NONE, 3),
        (-1, ErrorCode::NONE, 3),
        (1001, ErrorCode::UNKNOWN_LEADER_EPOCH, -1),
    ] {
        let partitions =
            vec![FetchPartition { current_leader_epoch, last_fetched_epoch: 2, ..Default::default() }];
        let topics = vec![FetchTopic {
            topic: "t".into(),
            topic_id: topic.topic_id,
            partitions,
            ..Default::default()
        }];
        let fetched = client.call(Node::Any, FetchRequest { topics, ..Default::default() }).await.unwrap();
        let row = &fetched.responses[0].partitions[0];
        assert_eq!((row.error_code, row.high_watermark), (code.0, end), "Fetch with {current_leader_epoch}");

        let partitions =
            vec![OffsetForLeaderPartition { current_leader_epoch, leader_epoch: 2, ..Default::default() }];
        let topics = vec![OffsetForLeaderTopic { topic: "t".into(), partitions, ..Default::default() }];
        let request = OffsetForLeaderEpochRequest { topics, ..Default::default() };
        let row = client.call(Node::Any, request).await.unwrap().topics.remove(0).partitions.remove(0);
        assert_eq!((row.error_code, row.end_offset), (code.0, end), "validation with {current_leader_epoch}");
    }
}
