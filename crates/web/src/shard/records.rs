//! The batches of a partition from an offset on, with the state of their transactions.

use super::topics::{newest_ms, partitions};
use bytes::Bytes;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::partitions::{Isolation, Partition, ReadPlan};
use ottla_types::record::AbortedTransaction;
use ottla_types::{Millis, Offset, ProducerId};
use ottla_wire::batch::{BatchHeader, split};
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

/// Bytes of batches that one step of a search reads.
pub(crate) const WINDOW_BYTES: u64 = 256 << 10;
/// How many windows of aborted records are passed in search of a visible one.
const MAX_HIDDEN_WINDOWS: usize = 64;
/// How many times a read is retried because its segment or run was freed.
const MAX_REPLANS: usize = 8;

/// The records to read.
#[derive(Clone)]
pub(crate) struct RecordQuery {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    /// The first offset, clamped to the partition's range.
    pub(crate) offset: i64,
    /// Parts and batches that begin at or after this offset are not read.
    pub(crate) end: Option<i64>,
    /// The maximum total size of the batches. The first batch may exceed it.
    pub(crate) max_bytes: u64,
}

/// The batches read from a partition.
pub(crate) struct RecordRange {
    pub(crate) partition: i32,
    pub(crate) start: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) high_watermark: i64,
    /// The first offset to show.
    pub(crate) offset: i64,
    /// The bytes of the batches.
    pub(crate) chunks: Vec<Bytes>,
    aborted: Vec<AbortedTransaction>,
    /// First offsets of open transactions.
    open: BTreeMap<ProducerId, Offset>,
}

/// The outcome of a record's transaction.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fate {
    /// The record is in no transaction.
    Plain,
    Committed,
    /// read_committed readers skip the record.
    Aborted,
    /// read_committed readers wait.
    Open,
}

impl Fate {
    /// Whether read_committed readers receive the record.
    pub(crate) fn is_visible(self) -> bool {
        matches!(self, Fate::Plain | Fate::Committed)
    }
}

/// Why records cannot be read.
pub(crate) enum ReadError {
    NoPartition,
    Host(HostError),
    Io(io::Error),
}

/// The offsets of a partition that a search covers.
pub(crate) struct SearchRange {
    pub(crate) partition: i32,
    pub(crate) offsets: Range<i64>,
    /// No record in the range has a later timestamp.
    pub(crate) newest_ms: i64,
}

impl From<HostError> for ReadError {
    fn from(gone: HostError) -> ReadError {
        ReadError::Host(gone)
    }
}

/// Reads records from a partition. The result is empty only at the end of the partition.
pub(crate) async fn read(broker: &Context, mut query: RecordQuery) -> Result<RecordRange, ReadError> {
    let mut replans = 0;
    loop {
        let copy = query.clone();
        let plan = broker.host().read(move |shard, _| plan(shard, &copy)).await?;
        let (range, plan) = plan.ok_or(ReadError::NoPartition)?;
        match (broker.read_plan(&plan).await, plan.last_offset()) {
            // Compaction has removed the planned records.
            (Ok(chunks), Some(last)) if chunks.iter().all(Bytes::is_empty) => query.offset = last.0 + 1,
            (Ok(chunks), _) => return Ok(RecordRange { chunks, ..range }),
            (Err(error), _) if error.kind() == io::ErrorKind::NotFound && replans < MAX_REPLANS => {
                replans += 1
            }
            (Err(error), _) => return Err(ReadError::Io(error)),
        }
    }
}

/// For each partition of a topic, the offsets that may hold records of `from_ms` or later.
pub(crate) async fn search_ranges(
    broker: &Context,
    topic: String,
    from_ms: Option<i64>,
) -> Result<Option<Vec<SearchRange>>, HostError> {
    let range = move |(partition, log): (i32, &Partition)| {
        let start = log.log_start();
        let end = log.high_watermark();
        let at_time = |time| log.find_time(Millis(time), start, Isolation::Uncommitted);
        let first = from_ms.map_or(start, |time| at_time(time).map_or(end, |source| source.base_offset()));
        SearchRange {
            partition,
            offsets: first.max(start).0..end.0,
            newest_ms: newest_ms(log).unwrap_or(i64::MAX),
        }
    };
    let all = move |shard: &Shard, _| {
        Some(partitions(shard, shard.catalog().topic_named(&topic)?).map(range).collect())
    };
    broker.host().read(all).await
}

/// Reads about [`WINDOW_BYTES`] at the start of `offsets`. Returns the offset up to which the batches are complete.
pub(crate) async fn read_first(
    broker: &Context,
    topic: &str,
    partition: i32,
    offsets: Range<i64>,
) -> Result<(i64, Vec<RecordRange>), ReadError> {
    let query = RecordQuery {
        topic: topic.to_owned(),
        partition,
        offset: offsets.start,
        end: Some(offsets.end),
        max_bytes: WINDOW_BYTES,
    };
    let piece = read(broker, query).await?;
    let last = piece.chunks.iter().flat_map(split).map_while(Result::ok).last();
    Ok((last.map_or(offsets.end - 1, |batch| batch.header().last_offset().max(offsets.start)), vec![piece]))
}

/// Whether a read_committed consumer at this offset would receive a record. True if that takes long to find out.
pub(crate) async fn has_visible(
    broker: &Context,
    topic: &str,
    partition: i32,
    mut offsets: Range<i64>,
) -> Result<bool, ReadError> {
    for _ in 0..MAX_HIDDEN_WINDOWS {
        if offsets.is_empty() {
            return Ok(false);
        }
        let (last, pieces) = read_first(broker, topic, partition, offsets.clone()).await?;
        for piece in &pieces {
            let mut batches = piece.chunks.iter().flat_map(split).map_while(Result::ok);
            if batches.any(|batch| batch.header().record_count > 0 && piece.is_visible(batch.header())) {
                return Ok(true);
            }
        }
        offsets.start = last + 1;
    }
    Ok(true)
}

/// Reads about [`WINDOW_BYTES`] at the end of `offsets`. Returns the offset from which the batches are complete. The
/// batches may hold offsets outside of the range too.
pub(crate) async fn read_last(
    broker: &Context,
    topic: &str,
    partition: i32,
    offsets: Range<i64>,
) -> Result<(i64, Vec<RecordRange>), ReadError> {
    let name = topic.to_owned();
    let Range { start, end } = offsets;
    let window = broker.host().read(move |shard, _| {
        let log = shard.partitions().get(shard.catalog().partition_named(&name, partition)?)?;
        let fits = |from: i64| log.bytes_holding(&(Offset(from)..Offset(end)), WINDOW_BYTES) < WINDOW_BYTES;
        let mut from = end - 1;
        loop {
            let earlier = (from - (end - from)).max(start);
            if earlier >= from || !fits(earlier) {
                return Some(from);
            }
            from = earlier;
        }
    });
    let from = window.await?.ok_or(ReadError::NoPartition)?;
    let mut next = from;
    let mut pieces = Vec::new();
    while next < end {
        let (last, piece) = read_first(broker, topic, partition, next..end).await?;
        next = last + 1;
        pieces.extend(piece);
    }
    Ok((from, pieces))
}

fn plan(shard: &Shard, query: &RecordQuery) -> Option<(RecordRange, ReadPlan)> {
    let at = shard.catalog().partition_named(&query.topic, query.partition)?;
    let partition = shard.partitions().get(at)?;
    let start = partition.log_start();
    let high_watermark = partition.high_watermark();
    let offset = Offset(query.offset).min(high_watermark).max(start);
    let mut plan = partition.read(offset, query.max_bytes, true, Isolation::Uncommitted).ok()?;
    plan.sources.retain(|source| query.end.is_none_or(|end| source.base_offset().0 < end));
    let last = plan.last_offset().unwrap_or(offset);
    let open = partition.producers().filter_map(|state| Some((state.producer_id, state.transaction_start?)));
    let range = RecordRange {
        partition: query.partition,
        start: start.0,
        last_stable_offset: partition.last_stable().0,
        high_watermark: high_watermark.0,
        offset: offset.0,
        chunks: Vec::new(),
        aborted: Partition::aborted_between(partition, offset, last),
        open: open.collect(),
    };
    Some((range, plan))
}

impl RecordRange {
    /// Whether read_committed readers receive the records of a batch.
    pub(crate) fn is_visible(&self, batch: &BatchHeader) -> bool {
        !batch.is_control()
            && (!batch.is_transactional() || self.fate(batch.producer_id, batch.base_offset).is_visible())
    }

    /// The outcome of the transaction of a producer at an offset.
    pub(crate) fn fate(&self, producer_id: i64, offset: i64) -> Fate {
        let producer = ProducerId(producer_id);
        if self.open.get(&producer).is_some_and(|first| first.0 <= offset) {
            return Fate::Open;
        }
        let holds = |one: &AbortedTransaction| {
            one.producer_id == producer && (one.first_offset.0..one.marker_offset.0).contains(&offset)
        };
        if self.aborted.iter().any(holds) { Fate::Aborted } else { Fate::Committed }
    }
}
