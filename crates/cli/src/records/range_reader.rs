//! Reads the committed records of many partitions, within ranges or at given offsets.

use crate::failure::Failure;
use ottla_client::{Client, ConsumedRecord, Consumer, Isolation, Record, TopicPartition, is_out_of_range};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

const WAIT: Duration = Duration::from_millis(100);

pub(crate) struct RangeReader(Consumer);

impl RangeReader {
    pub(crate) fn new(client: &Client) -> RangeReader {
        RangeReader(Consumer::new(client, Isolation::ReadCommitted))
    }

    pub(crate) fn add(&mut self, partition: TopicPartition, offsets: Range<i64>) {
        self.0.assign_range(partition, offsets);
    }

    /// The next records, never an empty list. Returns `None` at the end of all ranges.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<ConsumedRecord>>, Failure> {
        while !self.0.at_end() {
            let records = self.0.poll(WAIT).await?;
            if !records.is_empty() {
                return Ok(Some(records));
            }
        }
        Ok(None)
    }
}

/// A partition and an offset in it.
pub(crate) type RecordAddress = (TopicPartition, i64);

/// Finds records by their offsets. It reads all partitions at once, each in offset order, and skips the gaps.
pub(crate) struct RecordFinder(Consumer);

impl RecordFinder {
    pub(crate) fn new(client: &Client) -> RecordFinder {
        RecordFinder(Consumer::new(client, Isolation::ReadCommitted).skipping_refused())
    }

    /// Those of the records that exist and are committed.
    pub(crate) async fn find(
        &mut self,
        addresses: impl IntoIterator<Item = RecordAddress>,
    ) -> Result<BTreeMap<RecordAddress, ConsumedRecord>, Failure> {
        let mut missing = BTreeMap::<TopicPartition, BTreeSet<i64>>::new();
        for (partition, offset) in addresses {
            missing.entry(partition).or_default().insert(offset);
        }
        self.0.unassign();
        missing.iter().for_each(|(partition, offsets)| self.assign(partition, offsets));
        let mut found = BTreeMap::new();
        while !self.0.at_end() {
            for record in self.0.poll(WAIT).await? {
                let partition = record.topic_partition();
                if missing[&partition].contains(&record.offset) {
                    found.insert((partition, record.offset), record);
                }
            }
            let positions = self
                .0
                .positions()
                .into_iter()
                .map(|at| (TopicPartition::new(&at.topic, at.partition), at.offset));
            for (partition, position) in positions {
                let offsets = missing.entry(partition.clone()).or_default();
                *offsets = offsets.split_off(&position);
                self.0.skip_to(&partition, offsets.first().copied().unwrap_or(i64::MAX));
            }
            for (partition, error) in self.0.take_refusals() {
                if !is_out_of_range(&error) {
                    return Err(error.into());
                }
                let offsets = missing.entry(partition.clone()).or_default();
                offsets.pop_first();
                self.assign(&partition, offsets);
            }
        }
        Ok(found)
    }

    fn assign(&mut self, partition: &TopicPartition, offsets: &BTreeSet<i64>) {
        if let Some((first, last)) = offsets.first().zip(offsets.last()) {
            self.0.assign_range(partition.clone(), *first..last.saturating_add(1));
        }
    }
}

/// Copies the key, value and headers. The copy gets a new timestamp when it is sent.
pub(crate) fn copy_of(record: ConsumedRecord) -> Record {
    Record { key: record.key, value: record.value, headers: record.headers, timestamp: None }
}
