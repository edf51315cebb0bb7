//! The broker's cap on a Fetch response starves no partition.

use crate::api::data::produce_request;
use crate::api::world::{Peer, broker};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::{CreateTopicsRequest, FetchRequest};

const PARTITIONS: i32 = 12;

/// How often each partition is served in six responses, although all of them always have records.
async fn shares(max_bytes: i32, session_epoch: i32, rotation: usize) -> Vec<u32> {
    let server = broker(&[]).await;
    let mut peer = Peer::connect(&server).await;
    let topic = CreatableTopic {
        name: "events".into(),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..Default::default()
    };
    let created = peer.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7).await;
    let topic_id = created.topics[0].topic_id;
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(&NewRecord { timestamp: 1, key: None, value: Some(&vec![0; 1_000_000]), headers: &[] });
    let batch = builder.build().unwrap();
    let mut order = Vec::from_iter(0..PARTITIONS);
    for partition in &order {
        peer.call(&produce_request(topic_id, *partition, batch.clone()), 9).await;
    }
    let mut shares = vec![0; order.len()];
    for _ in 0..6 {
        let read =
            |&partition| FetchPartition { partition, partition_max_bytes: 1 << 20, ..Default::default() };
        let topics =
            vec![FetchTopic { topic_id, partitions: order.iter().map(read).collect(), ..Default::default() }];
        let response =
            peer.call(&FetchRequest { max_bytes, session_epoch, topics, ..Default::default() }, 13).await;
        let rows = &response.responses[0].partitions;
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.partition_index)), order);
        for row in rows.iter().filter(|row| !row.records.as_ref().unwrap().is_empty()) {
            shares[row.partition_index as usize] += 1;
        }
        order.rotate_left(rotation);
    }
    shares
}

#[tokio::test]
async fn partitions_take_turns_if_the_broker_has_lowered_the_limit() {
    for (session_epoch, rotation) in [(-1, 0), (0, 0), (-1, 4), (-1, 8)] {
        assert_eq!(shares(50 << 20, session_epoch, rotation).await, [2; 12], "{session_epoch}, {rotation}");
    }
}

#[tokio::test]
async fn the_limit_of_the_client_is_spent_in_the_order_of_the_request() {
    assert_eq!(shares(2 << 20, -1, 0).await, [6, 6, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
}
