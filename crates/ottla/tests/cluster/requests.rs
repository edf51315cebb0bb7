//! Requests for partition 0 of the topic `orders`.

use crate::cluster::world::Peer;
use ottla_wire::batch::{self, BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    CreateTopicsRequest, FetchRequest, FetchResponse, ListOffsetsRequest, ProduceRequest, ProduceResponse,
};
use ottla_wire::{ErrorCode, Records, Uuid};

pub(crate) const TOPIC: &str = "orders";

pub(crate) async fn create(peer: &mut Peer) -> Uuid {
    create_with(peer, &[]).await
}

pub(crate) async fn create_with(peer: &mut Peer, configs: &[(&str, &str)]) -> Uuid {
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
        ..Default::default()
    };
    let topic = CreatableTopic {
        configs: configs.iter().map(config).collect(),
        name: TOPIC.into(),
        num_partitions: 1,
        replication_factor: -1,
        ..Default::default()
    };
    let created = peer.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7).await;
    assert_eq!(created.topics[0].error_code, 0);
    created.topics[0].topic_id
}

/// One record of `bytes` bytes.
pub(crate) fn produce(bytes: usize) -> ProduceRequest {
    produce_with(BatchBuilder::new(Compression::None), bytes)
}

/// One small record of an idempotent producer.
pub(crate) fn produce_in_sequence(producer_id: i64, sequence: i32) -> ProduceRequest {
    produce_with(BatchBuilder::new(Compression::None).producer(producer_id, 0, sequence), 1)
}

pub(crate) fn produce_with(mut builder: BatchBuilder, bytes: usize) -> ProduceRequest {
    builder.push(&NewRecord {
        key: Some(b"key"),
        value: Some(&vec![1; bytes]),
        timestamp: now(),
        ..NewRecord::default()
    });
    let data =
        PartitionProduceData { records: Some(Records::from(builder.build().unwrap())), ..Default::default() };
    let topic = TopicProduceData { name: TOPIC.into(), partition_data: vec![data], ..Default::default() };
    ProduceRequest { acks: -1, topic_data: vec![topic], ..Default::default() }
}

fn now() -> i64 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64
}

pub(crate) fn produced(response: &ProduceResponse) -> Result<i64, ErrorCode> {
    let partition = &response.responses[0].partition_responses[0];
    if partition.error_code == 0 { Ok(partition.base_offset) } else { Err(ErrorCode(partition.error_code)) }
}

/// For version 13. It does not wait.
pub(crate) fn fetch(topic_id: Uuid, fetch_offset: i64) -> FetchRequest {
    let partitions =
        vec![FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() }];
    FetchRequest {
        topics: vec![FetchTopic { topic_id, partitions, ..Default::default() }],
        ..Default::default()
    }
}

/// The offsets of the batches.
pub(crate) fn fetched(response: &FetchResponse) -> Result<Vec<i64>, ErrorCode> {
    let partition = &response.responses[0].partitions[0];
    let batches = partition.records.iter().flat_map(Records::chunks).flat_map(batch::split);
    let offsets = batches.map(|batch| batch.unwrap().header().base_offset).collect();
    if partition.error_code == 0 { Ok(offsets) } else { Err(ErrorCode(partition.error_code)) }
}

pub(crate) fn latest_offset() -> ListOffsetsRequest {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }
}

pub(crate) async fn end_offset(peer: &mut Peer) -> i64 {
    peer.call(&latest_offset(), 7).await.topics[0].partitions[0].offset
}
