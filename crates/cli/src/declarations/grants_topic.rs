//! Keeps the grants of the last applied files in one record of a topic. All nodes therefore share them, and a restore
//! brings back those that match its users and ACLs.

use super::grants::Grants;
use super::target::Target;
use crate::arguments::position::now_ms;
use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use crate::topic_requests::{self, NewTopic};
use ottla_broker::{Context, DirectError};
use ottla_core::partitions::Isolation;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::{ErrorCode, Records};

const TOPIC: &str = "_ottla-applied";
const KEY: &[u8] = b"grants";
/// It holds the digests of the most ACLs that files may declare.
const MAX_RECORD_BYTES: &str = "16777216";
const TIMEOUT_MS: i32 = 30_000;

pub(super) async fn load(context: &Context) -> Result<Grants, Failure> {
    let records = match context.records(TOPIC, Isolation::Committed).await {
        Ok(records) => records,
        Err(DirectError::Topic(_)) => Vec::new(),
        Err(DirectError::Broker(why)) => return Err(Failure::new(why).within(TOPIC)),
    };
    let last = records.into_iter().rfind(|record| record.key.as_deref() == Some(KEY));
    let digests = last.and_then(|record| record.value).unwrap_or_default();
    Ok(Grants::new(context.reader().log_id(), &digests))
}

/// Call this once the files have been applied.
pub(super) async fn store(grants: &Grants, target: &Target) -> Result<(), Failure> {
    let Some(digests) = grants.changed_digests() else { return Ok(()) };
    let config = [("cleanup.policy", "compact"), ("max.message.bytes", MAX_RECORD_BYTES)];
    let config = config.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let topic = NewTopic { name: TOPIC.to_owned(), partitions: Some(1), replication_factor: None, config };
    if let Err(refusal) = topic_requests::create(target, &[topic], false).await.check()
        && refusal.failure.code() != Some(ErrorCode::TOPIC_ALREADY_EXISTS)
    {
        return Err(refusal.into());
    }
    let topics = target.metadata().await?.topics;
    let topic = topics.iter().find(|topic| topic.name.as_deref() == Some(TOPIC));
    let topic_id =
        topic.ok_or_else(|| Failure::new("it was deleted during the start").within(TOPIC))?.topic_id;
    let partition_data = vec![PartitionProduceData { records: Some(batch(&digests)?), ..Default::default() }];
    let topic_data = vec![TopicProduceData { topic_id, partition_data, ..Default::default() }];
    let request = ProduceRequest { acks: -1, timeout_ms: TIMEOUT_MS, topic_data, ..Default::default() };
    let response = target.send(request).await?;
    response.responses.iter().flat_map(|topic| &topic.partition_responses).try_for_each(|result| {
        refused(result.error_code, "Produce", || format!("topic {TOPIC:?}"), result.error_message.as_deref())
    })
}

fn batch(value: &[u8]) -> Result<Records, Failure> {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(&NewRecord { timestamp: now_ms(), key: Some(KEY), value: Some(value), headers: &[] });
    Ok(builder.build().map_err(|error| Failure::new(error.to_string()))?.into())
}
