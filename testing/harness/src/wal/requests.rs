//! Requests to one given node. A stock client would choose the node itself.

use crate::process;
use ottla_client::BlockingConnection;
use ottla_wire::Request;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    CreateTopicsRequest, FetchRequest, ListOffsetsRequest, ProduceRequest, ProduceResponse,
};
use std::net::SocketAddr;
use std::time::Duration;

/// It has one partition.
pub(super) const TOPIC: &str = "orders";
/// The longest time for anything that must happen.
pub(super) const LIMIT: Duration = Duration::from_secs(60);
pub(super) const PRODUCE_VERSION: i16 = 9;

fn call<R: Request>(node: SocketAddr, request: &R, version: i16, limit: Duration) -> Option<R::Response> {
    BlockingConnection::open(node, "xtask", limit).ok()?.call(request, version).ok()
}

pub(super) fn create_topic(node: SocketAddr) -> Result<(), String> {
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: 1,
        replication_factor: -1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, ..Default::default() };
    let code = call(node, &request, 5, LIMIT).and_then(|response| Some(response.topics.first()?.error_code));
    if code == Some(0) { Ok(()) } else { Err(format!("{node} has not created the topic: {code:?}")) }
}

/// A record that a node has acknowledged.
pub(super) struct Record {
    pub(super) offset: i64,
    pub(super) value: String,
}

/// A request of version [`PRODUCE_VERSION`] with one record.
pub(super) fn produce_request(value: &str) -> Result<ProduceRequest, String> {
    let mut batch = BatchBuilder::new(Compression::None);
    let timestamp = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    batch.push(&NewRecord { timestamp, key: None, value: Some(value.as_bytes()), headers: &[] });
    let records = Some(batch.build().map_err(|error| error.to_string())?.into());
    let partition_data = vec![PartitionProduceData { records, ..Default::default() }];
    let topic_data = vec![TopicProduceData { name: TOPIC.into(), partition_data, ..Default::default() }];
    Ok(ProduceRequest { acks: -1, timeout_ms: 30_000, topic_data, ..Default::default() })
}

/// The offset of the record, unless the node has refused it.
pub(super) fn acknowledged_offset(response: &ProduceResponse) -> Option<i64> {
    let partition = response.responses.first()?.partition_responses.first()?;
    (partition.error_code == 0).then_some(partition.base_offset)
}

/// Sends a record until the node acknowledges it. An attempt that has failed may have stored a copy.
pub(super) fn produce(node: SocketAddr, value: String) -> Result<Record, String> {
    let request = produce_request(&value)?;
    let attempt = || acknowledged_offset(&call(node, &request, PRODUCE_VERSION, LIMIT / 2)?);
    let mut offset = -1;
    process::wait_until(LIMIT, &format!("an acknowledgement from {node}"), || {
        offset = attempt().unwrap_or(-1);
        Ok(offset >= 0)
    })?;
    Ok(Record { offset, value })
}

/// The end of the partition by ListOffsets, if the node answers in time and without an error.
pub(super) fn end_offset(node: SocketAddr, limit: Duration) -> Option<i64> {
    let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: TOPIC.into(), partitions, ..Default::default() }];
    let response =
        call(node, &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() }, 2, limit)?;
    let partition = response.topics.first()?.partitions.first()?;
    (partition.error_code == 0).then_some(partition.offset)
}

/// The batch at an offset as lossy text, if the node answers in time and without an error.
pub(super) fn fetch(node: SocketAddr, offset: i64, limit: Duration) -> Option<String> {
    let partition = FetchPartition { fetch_offset: offset, partition_max_bytes: 1, ..Default::default() };
    let topics = vec![FetchTopic { topic: TOPIC.into(), partitions: vec![partition], ..Default::default() }];
    let response = call(node, &FetchRequest { topics, ..Default::default() }, 4, limit)?;
    let partition = response.responses.first()?.partitions.first().filter(|one| one.error_code == 0)?;
    Some(String::from_utf8_lossy(&partition.records.as_ref()?.to_bytes()).into_owned())
}
