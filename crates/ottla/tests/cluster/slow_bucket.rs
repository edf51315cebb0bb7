//! A Fetch whose batches need many requests to a slow bucket answers with the first of them, if it has to send
//! them one after the other because the read cache has no room.

use crate::cluster::requests::{TOPIC, create, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Node, Peer};
use ottla_wire::batch;
use ottla_wire::messages::CreatePartitionsRequest;
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::fetch_request::FetchPartition;
use ottla_wire::{Records, Uuid};
use std::time::Duration;

const BATCHES: i32 = 12;

pub(crate) async fn create_partitions(peer: &mut Peer) -> Uuid {
    let topic = create(peer).await;
    let more =
        CreatePartitionsTopic { name: TOPIC.into(), count: BATCHES, assignments: None, ..Default::default() };
    let response = peer.call(&CreatePartitionsRequest { topics: vec![more], ..Default::default() }, 3).await;
    assert_eq!(response.results[0].error_code, 0);
    topic
}

pub(crate) async fn produce_to(peer: &mut Peer, partition: i32, bytes: usize) {
    let mut request = produce(bytes);
    request.topic_data[0].partition_data[0].index = partition;
    produced(&peer.call(&request, 9).await).unwrap();
}

/// All batches together then take more than twice as long as a Fetch may read, however fast the machine is.
fn slow_down(node: &Node) {
    *node.gate.delay.lock().unwrap() = Duration::from_millis(100);
}

#[tokio::test]
async fn a_partition_with_scattered_batches_is_read_in_several_answers() {
    let cluster = Cluster::new(&[("ottla.bucket.read.cache.bytes", "1024")]);
    let node = cluster.node().await;
    let mut peer = node.connect().await;
    let topic = create_partitions(&mut peer).await;
    for _ in 0..BATCHES {
        produce_to(&mut peer, 0, 10).await;
        produce_to(&mut peer, 1, 40_000).await;
    }
    slow_down(&node);
    let mut offsets = Vec::new();
    while offsets.len() < BATCHES as usize {
        let answer = fetched(&peer.call(&fetch(topic, offsets.len() as i64), 13).await).unwrap();
        assert!((1..=6).contains(&answer.len()), "one answer has {answer:?}");
        offsets.extend(answer);
    }
    assert_eq!(offsets, (0..i64::from(BATCHES)).collect::<Vec<_>>());
}

#[tokio::test]
async fn later_partitions_are_left_for_the_next_answer_and_show_their_end() {
    let cluster = Cluster::new(&[("ottla.bucket.read.cache.bytes", "1024")]);
    let node = cluster.node().await;
    let mut peer = node.connect().await;
    let topic = create_partitions(&mut peer).await;
    for partition in 0..BATCHES {
        produce_to(&mut peer, partition, 10).await;
    }
    slow_down(&node);
    let mut unread: Vec<i32> = (0..BATCHES).collect();
    while !unread.is_empty() {
        let mut request = fetch(topic, 0);
        let first = request.topics[0].partitions[0].clone();
        request.topics[0].partitions = unread
            .iter()
            .map(|partition| FetchPartition { partition: *partition, ..first.clone() })
            .collect();
        let mut read = Vec::new();
        for row in &peer.call(&request, 13).await.responses[0].partitions {
            assert_eq!((row.error_code, row.high_watermark), (0, 1));
            let batches = row.records.iter().flat_map(Records::chunks).flat_map(batch::split);
            read.extend(batches.map(|_| row.partition_index));
        }
        assert!((1..=6).contains(&read.len()), "one answer has the partitions {read:?}");
        assert_eq!(read, unread.drain(..read.len()).collect::<Vec<_>>());
    }
}
