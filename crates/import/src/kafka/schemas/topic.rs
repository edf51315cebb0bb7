//! Reads the topic in which Confluent's registry and its relatives keep their state. Keys and values are JSON, and a
//! later record replaces an earlier one.

use super::contents::{RegistryContents, integer};
use crate::failure::ImportFailure;
use crate::kafka::fetcher::{LAST_VERSION_WITH_NAMES, RESPONSE_BYTES, take_batch};
use crate::kafka::source::check;
use bytes::Bytes;
use ottla_client::{Client, ClientError, Consumer, Isolation, Start};
use ottla_core::registry::{ForeignVersion, names};
use ottla_wire::messages::FetchRequest;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::{Records, Versions};
use serde_json::Value;
use std::time::{Duration, Instant};

/// A registry uses no other partition.
const PARTITION: i32 = 0;
const POLL_WAIT: Duration = Duration::from_millis(200);
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

struct Record {
    offset: i64,
    key: Option<Bytes>,
    value: Option<Bytes>,
}

/// Reads at least what the topic has at the call.
pub(super) async fn read(client: &Client, topic: &str) -> Result<RegistryContents, ImportFailure> {
    // Unlike the requests below, this does not wait for a topic to appear.
    client.topic(topic, false).await?;
    let offset = async |start| {
        let offsets = client.start_offsets(topic, &[PARTITION], start, Isolation::ReadCommitted).await?;
        offsets
            .get(&PARTITION)
            .copied()
            .ok_or_else(|| ImportFailure::new(format!("topic {topic:?} has no offsets")))
    };
    let end = offset(Start::Latest).await?;
    let mut position = offset(Start::Earliest).await?;
    let mut consumer = Consumer::new(client, Isolation::ReadCommitted);
    consumer.assign(topic, PARTITION, position);
    let mut contents = RegistryContents::default();
    let mut last_progress = Instant::now();
    while position < end {
        for record in poll(client, &mut consumer, topic, position).await? {
            if apply(&mut contents, topic, &record).is_none() {
                contents.warn(&format!(
                    "offset {} of topic {topic:?} is not a schema registry record",
                    record.offset
                ));
            }
            contents.reserve(0)?;
        }
        if let Some(next) = consumer.positions().first().filter(|next| next.offset > position) {
            position = next.offset;
            last_progress = Instant::now();
        } else if last_progress.elapsed() > client.options().request_timeout {
            let what = format!(
                "topic {topic:?} ends at offset {end}, but returns nothing from offset {position} onward"
            );
            return Err(ImportFailure::new(what).remedy("Run the command again."));
        }
    }
    Ok(contents)
}

/// The next records of a consumer, also if they have record format 0 or 1, which it cannot decode.
async fn poll(
    client: &Client,
    consumer: &mut Consumer,
    topic: &str,
    position: i64,
) -> Result<Vec<Record>, ImportFailure> {
    let error = match consumer.poll(POLL_WAIT).await {
        Err(error @ ClientError::Malformed { .. }) => error,
        polled => {
            let records = polled?.into_iter();
            return Ok(records
                .map(|one| Record { offset: one.offset, key: one.key, value: one.value })
                .collect());
        }
    };
    let bytes = client.retrying("the schemas of the source", || fetch(client, topic, position)).await?;
    let mut records = decode_until_transaction(bytes)
        .map_err(|why| ImportFailure::new(format!("topic {topic:?} has a damaged batch ({why})")))?;
    records.retain(|record| record.offset >= position);
    consumer.assign(topic, PARTITION, records.last().ok_or(error)?.offset + 1);
    Ok(records)
}

async fn fetch(client: &Client, topic: &str, fetch_offset: i64) -> Result<Bytes, ClientError> {
    let leader = client.topic(topic, false).await?.leader(PARTITION)?;
    let partition = FetchPartition {
        partition: PARTITION,
        fetch_offset,
        partition_max_bytes: RESPONSE_BYTES,
        ..Default::default()
    };
    let topics = vec![FetchTopic { topic: topic.into(), partitions: vec![partition], ..Default::default() }];
    let request = FetchRequest { max_bytes: RESPONSE_BYTES, topics, ..Default::default() };
    let response = client.call_within(leader, request, Versions::new(0, LAST_VERSION_WITH_NAMES)).await?;
    let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
    for code in [response.error_code, data.error_code] {
        check(code, "Fetch", || format!("topic {topic:?}"))?;
    }
    Ok(data.records.as_ref().map(Records::to_bytes).unwrap_or_default())
}

/// Transactions are left to the consumer, which knows whether they were aborted. The old formats have none.
fn decode_until_transaction(mut bytes: Bytes) -> Result<Vec<Record>, String> {
    let mut records = Vec::new();
    while let Some((batch, _)) =
        take_batch(&mut bytes)?.filter(|(batch, _)| !batch.header().is_transactional())
    {
        for record in batch.records(MAX_DECOMPRESSED_BYTES).map_err(|error| error.to_string())?.iter() {
            let record = record.map_err(|error| error.to_string())?;
            records.push(Record {
                offset: batch.header().base_offset.saturating_add(record.offset_delta.into()),
                key: record.key.map(Bytes::copy_from_slice),
                value: record.value.map(Bytes::copy_from_slice),
            });
        }
    }
    Ok(records)
}

/// None if the record cannot be read.
fn apply(contents: &mut RegistryContents, topic: &str, record: &Record) -> Option<()> {
    let key: Value = serde_json::from_slice(record.key.as_ref()?).ok()?;
    let value = match record.value.as_deref() {
        None | Some([]) => Value::Null,
        Some(bytes) => serde_json::from_slice(bytes).ok()?,
    };
    let subject = key["subject"].as_str().map(names::canonical);
    match key["keytype"].as_str()? {
        "SCHEMA" if value.is_null() => contents.remove_version(&subject?, integer(&key["version"])?),
        "SCHEMA" => {
            let number = integer(&key["version"])?;
            let is_deleted = value["deleted"] == true;
            contents.set_version(ForeignVersion { subject: subject?, number, is_deleted }, &value);
        }
        "CONFIG" => contents.set_config(&subject.unwrap_or_default(), &value),
        "MODE" => contents.set_mode(&subject.unwrap_or_default(), &value),
        _ if value.is_null() => {}
        "DELETE_SUBJECT" => contents.soft_delete_up_to(&subject?, integer(&value["version"])?),
        "CLEAR_SUBJECT" => contents.remove_soft_deleted(&subject.unwrap_or_default()),
        // A context exists through its subjects.
        "NOOP" | "CONTEXT" => {}
        other => contents.warn(&format!("the records of type {other:?} in topic {topic:?} are skipped")),
    }
    Some(())
}
