//! `ottla topic repair-end`: gives a compacted partition a readable last record.

use crate::arguments::lookup;
use crate::arguments::position::{PartitionOffset, PartitionOffsets, Position};
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::records::range_reader::{RangeReader, RecordFinder, copy_of};
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use ottla_client::{
    Client, ConsumedRecord, Isolation, Producer, ProducerOptions, Record, Topic, TopicPartition,
};
use ottla_wire::messages::FetchRequest;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::{Records, batch};
use serde_json::json;
use std::collections::BTreeMap;

const FETCHES_AT_ONCE: usize = 32;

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

/// What compaction has left of the last batch of a partition.
enum LastBatch {
    Whole,
    Empty,
    /// Some of its records, which may or may not include the last one.
    Thinned,
}

impl RepairEnd {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut rows = Vec::new();
        let mut has_unrepaired = false;
        let mut topics = lookup::topics_or_all(client, &self.topics).await?;
        topics.retain(|topic| topic.name != "__consumer_offsets");
        for (at, bounds) in without_last_record(client, &topics).await? {
            let last = last_record(client, &at, bounds).await?;
            has_unrepaired |= last.is_none();
            let result = match last {
                None => "no record to copy",
                Some(_) if self.dry_run => "would be repaired",
                Some(record) => append_copy(client, record, bounds.end).await.map(|()| "repaired")?,
            };
            rows.push(json!({ "topic": &*at.topic, "partition": at.partition, "result": result }));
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

/// The partitions that need a repair.
async fn without_last_record(client: &Client, topics: &[Topic]) -> Result<PartitionOffsets, Failure> {
    let by_name = BTreeMap::from_iter(topics.iter().map(|topic| (topic.name.as_str(), topic)));
    let partitions = Vec::from_iter(topics.iter().flat_map(Topic::all_partitions));
    let mut suspects = Position::END.resolve(client, &partitions, Isolation::ReadUncommitted).await?;
    suspects.retain(|_, bounds| bounds.earliest < bounds.end);
    // A Fetch returns a batch beyond its size limit only for its first partition, so each has a request of its own.
    let calls =
        suspects.iter().map(|(at, bounds)| last_batch(client, by_name[&*at.topic], at.partition, bounds.end));
    let batches: Vec<_> = stream::iter(calls).buffered(FETCHES_AT_ONCE).try_collect().await?;
    let (mut damaged, mut thinned) = (PartitionOffsets::new(), PartitionOffsets::new());
    for ((at, bounds), batch) in suspects.into_iter().zip(batches) {
        match batch {
            LastBatch::Whole => None,
            LastBatch::Empty => damaged.insert(at, bounds),
            LastBatch::Thinned => thinned.insert(at, bounds),
        };
    }
    let last_addresses = thinned.iter().map(|(at, bounds)| (at.clone(), bounds.end - 1));
    let found = RecordFinder::new(client).find(last_addresses).await?;
    damaged.extend(
        thinned.into_iter().filter(|(at, bounds)| !found.contains_key(&(at.clone(), bounds.end - 1))),
    );
    Ok(damaged)
}

async fn last_batch(client: &Client, topic: &Topic, partition: i32, end: i64) -> Result<LastBatch, Failure> {
    let partitions = vec![FetchPartition {
        partition,
        fetch_offset: end - 1,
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
        client.call(topic.leader(partition)?, FetchRequest { topics, ..Default::default() }).await?;
    let about = || format!("topic {:?}", topic.name);
    refused(response.error_code, "Fetch", about, None)?;
    let row = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
    refused(row.error_code, "Fetch", about, None)?;
    let bytes = row.records.as_ref().map(Records::to_bytes).unwrap_or_default();
    let Some(Ok(last)) = batch::split(&bytes).next() else { return Ok(LastBatch::Whole) };
    let header = last.header();
    Ok(match header.is_control() || header.record_count > header.last_offset_delta {
        true if header.record_count == 0 => LastBatch::Empty,
        true => LastBatch::Whole,
        false => LastBatch::Thinned,
    })
}

/// Finds the last record by reading backwards in ranges that double in size.
async fn last_record(
    client: &Client,
    partition: &TopicPartition,
    at: PartitionOffset,
) -> Result<Option<ConsumedRecord>, Failure> {
    let mut reader = RangeReader::new(client);
    let mut last = None;
    let mut end = at.end;
    while last.is_none() && end > at.earliest {
        let start = (end - (at.end - end) - 100).max(at.earliest);
        reader.add(partition.clone(), start..end);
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
