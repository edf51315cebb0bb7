//! What a proxy learns from the batches in Fetch responses.

use super::Exchange;
use super::topics::Topics;
use crate::event::{InputPosition, Partition};
use crate::observer::Observer;
use crate::table::Table;
use ottla_wire::batch::{self, Batch, ControlRecord};
use ottla_wire::messages::FetchResponse;

const MAX_PARTITIONS: usize = 50_000;
const MAX_OPEN_TRANSACTIONS: usize = 50_000;
/// A marker has one record of a few bytes.
const MAX_MARKER_BYTES: usize = 1 << 10;

#[derive(Debug)]
pub(super) struct Fetches {
    last_batches: Table<Partition, LastBatch>,
    ends: Table<Partition, End>,
    /// The first offset that a `read_uncommitted` connection has received from a producer's open transaction.
    undecided: Table<(u64, Partition, i64), i64>,
}

/// The batch of records with the highest offsets that any consumer has received.
#[derive(Clone, Copy, Debug)]
struct LastBatch {
    first: i64,
    last: i64,
    log_start: i64,
}

#[derive(Clone, Copy, Debug, Default)]
struct End {
    high_watermark: i64,
    /// The offset after the last batch or marker that any consumer has received.
    fetched: i64,
}

impl Default for Fetches {
    fn default() -> Fetches {
        Fetches {
            last_batches: Table::new(MAX_PARTITIONS),
            ends: Table::new(MAX_PARTITIONS),
            undecided: Table::new(MAX_OPEN_TRANSACTIONS),
        }
    }
}

impl Fetches {
    pub(super) fn has_any(&self) -> bool {
        !self.last_batches.is_empty()
    }

    pub(super) fn position(&self, partition: Partition, offset: i64) -> InputPosition {
        let Some(end) = self.ends.get(&partition) else { return InputPosition::Behind };
        match self.last_batches.get(&partition) {
            _ if offset > end.high_watermark => {
                InputPosition::BeyondEnd { end: end.high_watermark, is_certain: false }
            }
            // Consumers have not reached the end, so the last batch seen is not the partition's last.
            _ if end.fetched < end.high_watermark => InputPosition::Behind,
            Some(batch) if offset > batch.last => InputPosition::CaughtUp,
            Some(batch) if offset == batch.last => InputPosition::AtLastRecord {
                splits_batch: batch.first < offset,
                is_log_start: offset == batch.log_start,
            },
            _ => InputPosition::Behind,
        }
    }

    pub(super) fn read(
        &mut self,
        response: &FetchResponse,
        exchange: &Exchange<'_>,
        is_uncommitted: bool,
        topics: &mut Topics,
        observer: &mut Observer,
    ) {
        let sender = exchange.sender;
        let uncommitted_reader = is_uncommitted.then_some(exchange.connection);
        for topic in &response.responses {
            let Some(key) = topics.key(&topic.topic, topic.topic_id) else { continue };
            for row in topic.partitions.iter().filter(|row| row.error_code == 0) {
                let partition = Partition { topic: key, index: row.partition_index };
                let chunks = row.records.iter().flat_map(|records| records.chunks());
                let mut aborted = None;
                let mut fetched = 0;
                for (number, batch) in chunks.flat_map(batch::split).map_while(Result::ok).enumerate() {
                    if number == 0 {
                        observer.fetched(
                            exchange.now,
                            sender.address.ip(),
                            partition,
                            batch.header().base_offset,
                        );
                    }
                    fetched = batch
                        .header()
                        .base_offset
                        .saturating_add(i64::from(batch.header().last_offset_delta) + 1);
                    self.note_last(partition, &batch, row.log_start_offset);
                    let first = uncommitted_reader.and_then(|reader| self.follow(reader, partition, &batch));
                    aborted = aborted.or(first.map(|first| first..batch.header().base_offset));
                }
                let end = self.ends.insert_absent(partition, End::default());
                end.high_watermark = end.high_watermark.max(row.high_watermark);
                end.fetched = end.fetched.max(fetched);
                if let Some(offsets) = aborted {
                    observer.fetched_aborted(sender, partition, offsets);
                }
            }
        }
    }

    fn note_last(&mut self, partition: Partition, batch: &Batch, log_start: i64) {
        let header = batch.header();
        if !header.is_control() {
            let last = header.base_offset.saturating_add(header.last_offset_delta.into());
            let batch = LastBatch { first: header.base_offset, last, log_start };
            let known = self.last_batches.insert_absent(partition, batch);
            if known.last < last {
                *known = batch;
            }
        }
    }

    /// If the batch aborts records that the reader has received, returns the offset of the first one.
    fn follow(&mut self, reader: u64, partition: Partition, batch: &Batch) -> Option<i64> {
        let header = Some(batch.header()).filter(|header| header.is_transactional())?;
        let key = (reader, partition, header.producer_id);
        if !header.is_control() {
            self.undecided.insert_absent(key, header.base_offset);
            return None;
        }
        let first = self.undecided.remove(&key)?;
        let records = batch.records(MAX_MARKER_BYTES).ok()?;
        let marker = ControlRecord::of(&records.iter().next()?.ok()?)?;
        matches!(marker, ControlRecord::End { commit: false, .. }).then_some(first)
    }
}
