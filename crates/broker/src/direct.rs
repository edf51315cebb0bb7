//! Topics and records for the program that embeds the broker, without a client and without authorization.

use crate::context::{Context, random_topic_id};
use crate::fetch::reading::{PartitionRead, PartitionRecords, ReadBounds, ReadError};
use crate::host::HostError;
use ottla_core::catalog::{CreateTopics, NewTopic, TopicError};
use ottla_core::partitions::Isolation;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::batch::{Batch, BatchError};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

const READ_BYTES: u64 = 1 << 20;
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

/// A record as a consumer receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// The number of its partition.
    pub partition: i32,
    /// Its offset in the partition.
    pub offset: i64,
    /// Milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// None for a null key.
    pub key: Option<Vec<u8>>,
    /// None for a tombstone.
    pub value: Option<Vec<u8>>,
    /// Names and values, in order.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// Why a topic cannot be created or read.
#[derive(Debug)]
pub enum DirectError {
    /// The catalog refuses.
    Topic(TopicError),
    /// The broker has stopped or its storage fails: the reason.
    Broker(String),
}

impl From<HostError> for DirectError {
    fn from(gone: HostError) -> DirectError {
        failure(gone)
    }
}

fn failure(why: impl ToString) -> DirectError {
    DirectError::Broker(why.to_string())
}

impl Context {
    /// Creates a topic. `configs` uses Kafka's configuration keys.
    ///
    /// # Errors
    /// The topic exists, an argument is not legal, or the broker has stopped.
    pub async fn create_topic(
        &self,
        name: &str,
        partitions: i32,
        configs: &[(&str, &str)],
    ) -> Result<(), DirectError> {
        let configs: BTreeMap<_, _> =
            configs.iter().map(|&(key, value)| (key.to_owned(), Some(value.to_owned()))).collect();
        let id = random_topic_id(&self.randomness).map_err(failure)?;
        let topic = NewTopic {
            name: name.to_owned(),
            id,
            partitions,
            replication_factor: -1,
            assignments: Vec::new(),
            configs,
        };
        let results = self.host.submit(CreateTopics { topics: vec![topic], validate_only: false }).await?;
        results.into_iter().try_for_each(|result| result.map(drop)).map_err(DirectError::Topic)
    }

    /// The records that a consumer with this isolation level can read now, by partition and offset.
    ///
    /// # Errors
    /// The topic does not exist or cannot be read, or the broker has stopped.
    pub async fn records(&self, topic: &str, isolation: Isolation) -> Result<Vec<Record>, DirectError> {
        let name = topic.to_owned();
        // Read all end offsets at the same moment, so that a later transaction is never partly visible.
        let ends = self.host.read(move |shard, _| {
            let topic = shard.catalog().topic_named(&name).ok_or(TopicError::UnknownName(name))?;
            let partitions =
                (0..topic.partitions).map(|partition| TopicPartition { topic: topic.id, partition });
            Ok(partitions
                .filter_map(|at| Some((at, shard.partitions().get(at)?.end(isolation))))
                .collect::<Vec<_>>())
        });
        let mut records = Vec::new();
        let bounds = ReadBounds { max_bytes: READ_BYTES, min_bytes: 0, isolation };
        for (at, end) in ends.await?.map_err(DirectError::Topic)? {
            let mut from = Offset(0);
            while from < end {
                let reads = Arc::new(vec![PartitionRead::new(at, from, READ_BYTES)]);
                from = match self.record_reader().read(&reads, bounds, Instant::now()).await?.0.pop() {
                    Some(Ok(read)) if read.is_postponed => from,
                    Some(Ok(read)) => collect(&read, from..end, &mut records)?,
                    Some(Err(ReadError::OutOfRange(range))) if from < range.log_start => range.log_start,
                    Some(Err(error)) => return Err(failure(error)),
                    None => end,
                };
            }
        }
        Ok(records)
    }
}

/// Adds the visible records with these offsets. Returns the offset of the next read.
fn collect(
    read: &PartitionRecords,
    offsets: std::ops::Range<Offset>,
    records: &mut Vec<Record>,
) -> Result<Offset, DirectError> {
    let batches = read.batches().map_err(failure)?;
    for batch in batches.iter().filter(|batch| !batch.header().is_control() && !read.is_aborted(batch)) {
        let decoded = decode(batch, read.at.partition).map_err(failure)?;
        records.extend(decoded.into_iter().filter(|record| offsets.contains(&Offset(record.offset))));
    }
    Ok(batches.last().map_or(offsets.end, |batch| Offset(batch.header().last_offset() + 1)))
}

fn decode(batch: &Batch, partition: i32) -> Result<Vec<Record>, BatchError> {
    let owned = |bytes: Option<&[u8]>| bytes.map(<[u8]>::to_vec);
    let records = batch.records(MAX_DECOMPRESSED_BYTES)?;
    let records = records.iter().map(|record| {
        record.map(|record| Record {
            partition,
            offset: batch.header().base_offset + i64::from(record.offset_delta),
            timestamp: batch.header().timestamp(record.timestamp_delta),
            key: owned(record.key),
            value: owned(record.value),
            headers: record
                .headers
                .map(|header| (String::from_utf8_lossy(header.key).into_owned(), owned(header.value)))
                .collect(),
        })
    });
    records.collect()
}
