//! Records for callers of the client, and the batches that carry them.

use crate::aborted::{AbortedFilter, BatchFacts};
use crate::cluster::TopicPartition;
use crate::error::ClientError;
use bytes::Bytes;
use ottla_types::{ProducerEpoch, ProducerId};
use ottla_wire::batch::{self, Batch, BatchBuilder, BatchError, ControlRecord, NewRecord};
use ottla_wire::codec::Compression;
use std::ops::Range;
use std::sync::Arc;

/// The largest decompressed batch, in bytes.
const LARGEST_BATCH: usize = 256 << 20;
/// Bytes of a record besides its key, value and headers, at most.
const RECORD_OVERHEAD: usize = 40;

/// A record to be sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// Equal keys go to the same partition.
    pub key: Option<Bytes>,
    /// The value; none marks a key as deleted in a compacted topic.
    pub value: Option<Bytes>,
    /// Names and values, in order; a name may occur more than once.
    pub headers: Vec<Header>,
    /// Milliseconds since the Unix epoch; none takes the time of sending.
    pub timestamp: Option<i64>,
}

/// A header of a record: a name with a value.
pub type Header = (String, Option<Bytes>);

/// A record that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    /// Name of the topic.
    pub topic: Arc<str>,
    /// Number of the partition.
    pub partition: i32,
    /// Its place in the partition.
    pub offset: i64,
    /// Milliseconds since the Unix epoch, -1 for none.
    pub timestamp: i64,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// Names and values, in order.
    pub headers: Vec<Header>,
}

impl ConsumedRecord {
    /// The partition that it was read from.
    pub fn topic_partition(&self) -> TopicPartition {
        TopicPartition { topic: Arc::clone(&self.topic), partition: self.partition }
    }
}

impl Record {
    /// Upper bound of its bytes in a batch.
    pub(crate) fn size(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let headers = self.headers.iter().map(|(name, value)| name.len() + length(value) + 10);
        RECORD_OVERHEAD + length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

/// The producer's fields in the header of a batch.
pub(crate) struct BatchHead {
    pub(crate) producer_id: ProducerId,
    pub(crate) producer_epoch: ProducerEpoch,
    pub(crate) base_sequence: i32,
    pub(crate) transactional: bool,
    pub(crate) compression: Compression,
}

/// Makes one batch of records that have their timestamps.
pub(crate) fn encode_batch<'a>(
    head: &BatchHead,
    records: impl IntoIterator<Item = &'a Record>,
) -> Result<Bytes, ClientError> {
    let mut builder = BatchBuilder::new(head.compression)
        .producer(head.producer_id.0, head.producer_epoch.0, head.base_sequence)
        .transactional(head.transactional);
    for record in records {
        let headers = record.headers.iter();
        let headers = Vec::from_iter(
            headers.map(|(name, value)| batch::Header { key: name.as_bytes(), value: value.as_deref() }),
        );
        builder.push(&NewRecord {
            timestamp: record.timestamp.unwrap_or(-1),
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
        });
    }
    builder.build().map_err(|error| ClientError::Malformed {
        what: "batch to be sent".to_owned(),
        reason: error.to_string(),
    })
}

/// Adds the records of a fetched batch that are within `offsets` and not aborted. Returns the bytes of memory that
/// they take.
pub(crate) fn decode_batch(
    batch: &Batch,
    at: &TopicPartition,
    offsets: &Range<i64>,
    filter: &mut AbortedFilter,
    records: &mut Vec<ConsumedRecord>,
) -> Result<usize, BatchError> {
    batch.check_crc()?;
    // The filter must see every marker, also those before the range.
    if !filter.keeps(&facts(batch)?) || batch.header().last_offset() < offsets.start {
        return Ok(0);
    }
    read_records(batch, at, offsets, records)
}

fn facts(batch: &Batch) -> Result<BatchFacts, BatchError> {
    let header = batch.header();
    let mut marker = None;
    if header.is_control() {
        // Another kind of control record, or one that compaction removed, ends nothing.
        marker = Some(true);
        for record in batch.records(LARGEST_BATCH)?.iter() {
            if let Some(ControlRecord::End { commit, .. }) = ControlRecord::of(&record?) {
                marker = Some(commit);
            }
        }
    }
    Ok(BatchFacts {
        last_offset: header.last_offset(),
        producer_id: header.producer_id,
        transactional: header.is_transactional(),
        marker,
    })
}

fn read_records(
    batch: &Batch,
    at: &TopicPartition,
    offsets: &Range<i64>,
    records: &mut Vec<ConsumedRecord>,
) -> Result<usize, BatchError> {
    let header = batch.header();
    let set = batch.records(LARGEST_BATCH)?;
    let share = |bytes: Option<&[u8]>| bytes.map(|bytes| set.body().slice_ref(bytes));
    let named =
        |header: batch::Header<'_>| (String::from_utf8_lossy(header.key).into_owned(), share(header.value));
    let mut bytes = set.body().len();
    for record in set.iter() {
        let record = record?;
        let offset = header.base_offset + i64::from(record.offset_delta);
        if !offsets.contains(&offset) {
            continue;
        }
        let headers = Vec::from_iter(record.headers.map(named));
        bytes += size_of::<ConsumedRecord>() + size_of_val(&headers[..]);
        records.push(ConsumedRecord {
            topic: Arc::clone(&at.topic),
            partition: at.partition,
            offset,
            timestamp: header.timestamp(record.timestamp_delta),
            key: share(record.key),
            value: share(record.value),
            headers,
        });
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn bytes() -> impl Strategy<Value = Option<Bytes>> {
        prop::option::of(prop::collection::vec(any::<u8>(), 0..40).prop_map(Bytes::from))
    }

    fn record() -> impl Strategy<Value = Record> {
        let headers = prop::collection::vec(("[a-z]{0,5}", bytes()), 0..3);
        let timestamp = (0..2_000_000_000_000_i64).prop_map(Some);
        (bytes(), bytes(), headers, timestamp).prop_map(|(key, value, headers, timestamp)| Record {
            key,
            value,
            headers,
            timestamp,
        })
    }

    fn head(base_sequence: i32, compression: Compression) -> BatchHead {
        BatchHead {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(3),
            base_sequence,
            transactional: false,
            compression,
        }
    }

    fn read(bytes: &Bytes) -> Result<Vec<ConsumedRecord>, BatchError> {
        let (at, mut records) = (TopicPartition::new("t", 5), Vec::new());
        for batch in batch::split(bytes) {
            decode_batch(&batch?, &at, &(0..i64::MAX), &mut AbortedFilter::default(), &mut records)?;
        }
        Ok(records)
    }

    proptest! {
        #[test]
        fn what_was_sent_is_read_back(
            sent in prop::collection::vec(record(), 1..20), codec in 0..5_u8, base in 0..1000_i32,
        ) {
            let codec = Compression::from_number(codec).unwrap();
            let batch = encode_batch(&head(base, codec), &sent).unwrap();
            let read = read(&batch).unwrap();
            prop_assert_eq!(read.len(), sent.len());
            for (offset, (read, sent)) in read.iter().zip(&sent).enumerate() {
                prop_assert_eq!(read.offset, offset as i64);
                prop_assert_eq!(Some(read.timestamp), sent.timestamp);
                prop_assert_eq!((&read.key, &read.value, &read.headers), (&sent.key, &sent.value, &sent.headers));
            }
        }

        #[test]
        fn a_record_never_takes_more_than_was_reckoned(sent in prop::collection::vec(record(), 1..20)) {
            let batch = encode_batch(&head(0, Compression::None), &sent).unwrap();
            prop_assert!(batch.len() <= 61 + sent.iter().map(Record::size).sum::<usize>());
        }

        #[test]
        fn a_cut_or_damaged_answer_is_an_error_or_less_but_never_a_panic(
            sent in prop::collection::vec(record(), 1..5), cut in any::<prop::sample::Index>(), flip in any::<u8>(),
        ) {
            let mut batch = encode_batch(&head(0, Compression::None), &sent).unwrap().to_vec();
            let place = cut.index(batch.len());
            batch[place] ^= flip;
            let damaged = Bytes::from(batch);
            let _ = read(&damaged);
            let cut = read(&damaged.slice(..place));
            prop_assert!(cut.is_err() || cut.is_ok_and(|records| records.is_empty()));
        }
    }
}
