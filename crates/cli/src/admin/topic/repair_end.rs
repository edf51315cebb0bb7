//! `ottla topic repair-end`: gives a compacted partition a readable last record.

use crate::arguments::lookup;
use crate::arguments::position::{PartitionOffset, Position};
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::records::range_reader::{RangeReader, copy_of};
use clap::Args;
use ottla_client::{Client, ConsumedRecord, Isolation, Producer, ProducerOptions, Record, Topic};
use ottla_wire::messages::FetchRequest;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::{Records, batch};
use serde_json::json;

/// Repair compacted partitions whose last record is missing.
///
/// Some applications wait forever for the record before the end offset. If compaction has removed it, this command
/// appends a copy of the last remaining record, which leaves the value of every key unchanged. Stop the topic's
/// producers first.
#[derive(Args)]
pub(super) struct RepairEnd {
    /// Names of the topics [default: all]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// List the affected partitions without changing them.
    #[arg(long)]
    dry_run: bool,
}

impl RepairEnd {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut rows = Vec::new();
        let mut has_unrepaired = false;
        for topic in lookup::topics_or_all(client, &self.topics).await? {
            let partitions = Vec::from_iter(topic.partitions.keys().copied());
            for at in
                Position::END.resolve(client, &topic.name, &partitions, Isolation::ReadUncommitted).await?
            {
                if topic.name == "__consumer_offsets" || !lacks_last_record(client, &topic, at).await? {
                    continue;
                }
                let last = last_record(client, &topic.name, at).await?;
                has_unrepaired |= last.is_none();
                let result = match last {
                    None => "no record to copy",
                    Some(_) if self.dry_run => "would be repaired",
                    Some(record) => append_copy(client, record, at.end).await.map(|()| "repaired")?,
                };
                rows.push(json!({ "topic": topic.name, "partition": at.partition, "result": result }));
            }
        }
        if rows.is_empty() && !json {
            return Ok(out.line("no partition lacks its last record")?);
        }
        out.objects(json, &["topic", "partition", "result"], &rows)?;
        if has_unrepaired {
            return Err(Failure::new("some partitions have no record left to copy").remedy(
                "Use `ottla produce TOPIC --partition N --key KEY --input whole --tombstones </dev/null` to write a tombstone to each, with a key that the application can read.",
            ));
        }
        Ok(())
    }
}

async fn lacks_last_record(client: &Client, topic: &Topic, at: PartitionOffset) -> Result<bool, Failure> {
    if at.end <= at.earliest {
        return Ok(false);
    }
    let partitions = vec![FetchPartition {
        partition: at.partition,
        fetch_offset: at.end - 1,
        partition_max_bytes: 1,
        ..Default::default()
    }];
    let topics = vec![FetchTopic {
        topic: topic.name.as_str().into(),
        topic_id: topic.id,
        partitions,
        ..Default::default()
    }];
    let response =
        client.call(topic.leader(at.partition)?, FetchRequest { topics, ..Default::default() }).await?;
    let about = || format!("topic {:?}", topic.name);
    refused(response.error_code, "Fetch", about, None)?;
    let row = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
    refused(row.error_code, "Fetch", about, None)?;
    let bytes = row.records.as_ref().map(Records::to_bytes).unwrap_or_default();
    let Some(Ok(last)) = batch::split(&bytes).next() else { return Ok(false) };
    if last.header().is_control() || last.header().record_count > last.header().last_offset_delta {
        return Ok(last.header().record_count == 0);
    }
    // A batch of several records may have lost only its last one.
    Ok(RangeReader::new(client).first(&topic.name, at.partition, at.end - 1..at.end).await?.is_none())
}

/// Finds the last record by reading backwards in ranges that double in size.
async fn last_record(
    client: &Client,
    topic: &str,
    at: PartitionOffset,
) -> Result<Option<ConsumedRecord>, Failure> {
    let mut reader = RangeReader::new(client);
    let mut last = None;
    let mut end = at.end;
    while last.is_none() && end > at.earliest {
        let start = (end - (at.end - end) - 100).max(at.earliest);
        reader.seek(topic, at.partition, start..end);
        while let Some(mut records) = reader.next().await? {
            last = records.pop();
        }
        end = start;
    }
    Ok(last)
}

async fn append_copy(client: &Client, record: ConsumedRecord, end: i64) -> Result<(), Failure> {
    let topic = record.topic.to_string();
    let partition = record.partition;
    let copy = Record { timestamp: Some(record.timestamp), ..copy_of(record) };
    let mut producer = Producer::start(client.clone(), ProducerOptions::default()).await?;
    match producer.send(&topic, Some(partition), vec![copy]).await?.first() {
        Some(written) if written.offset != end => Err(Failure::new(format!(
            "another producer wrote to {topic}[{partition}] meanwhile, so the copy at offset {} may hide a newer value",
            written.offset
        ))
        .remedy(format!("Check the records from offset {end} for the same key, and write that value again."))),
        _ => Ok(()),
    }
}
