//! Reads ranges of partitions without a group, and finds where the last records of a partition begin.

use super::SHORT_WAIT;
use crate::failure::Failure;
use crate::records::selector::Selector;
use ottla_client::{Client, ClientError, ConsumedRecord, Consumer, Isolation};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// The maximum number of offsets that one step of a backward search covers.
const MAX_WINDOW_OFFSETS: i64 = 1 << 20;

/// A consumer that stops reading each partition at a given offset.
pub(super) struct RangeReader {
    consumer: Consumer,
    /// The first offset that is not read, by topic and partition.
    ends: BTreeMap<String, BTreeMap<i32, i64>>,
}

impl RangeReader {
    pub(super) fn new(client: &Client, isolation: Isolation) -> RangeReader {
        RangeReader { consumer: Consumer::new(client, isolation), ends: BTreeMap::new() }
    }

    pub(super) fn add(&mut self, topic: &str, partition: i32, start: i64, end: Option<i64>) {
        if let Some(end) = end {
            self.ends.entry(topic.to_owned()).or_default().insert(partition, end);
        }
        if self.includes(topic, partition, start) {
            self.consumer.assign(topic, partition, start);
        }
    }

    fn includes(&self, topic: &str, partition: i32, offset: i64) -> bool {
        self.ends.get(topic).and_then(|ends| ends.get(&partition)).is_none_or(|end| offset < *end)
    }

    pub(super) fn at_end(&self) -> bool {
        self.consumer.at_end()
    }

    pub(super) async fn poll(&mut self, wait: Duration) -> Result<Vec<ConsumedRecord>, ClientError> {
        let mut records = self.consumer.poll(wait).await?;
        records.retain(|record| self.includes(&record.topic, record.partition, record.offset));
        for at in self.consumer.positions() {
            if !self.includes(&at.topic, at.partition, at.offset) {
                self.consumer.remove(&at.topic, at.partition);
            }
        }
        Ok(records)
    }

    /// The offset at which the last `count` matching records in `range` start, or the first match if there are fewer.
    /// Markers, aborted records and compaction leave gaps in the offsets, so this reads backwards in growing windows.
    pub(super) async fn find_last(
        &mut self,
        topic: &str,
        partition: i32,
        mut range: Range<i64>,
        count: u32,
        selector: &mut Selector<'_>,
    ) -> Result<i64, Failure> {
        let mut first = range.end;
        let mut missing = count as usize;
        let mut window = i64::from(count);
        while missing > 0 && !range.is_empty() {
            window = (window * 4).min(MAX_WINDOW_OFFSETS);
            let start = (range.end - window).max(range.start);
            self.add(topic, partition, start, Some(range.end));
            let mut offsets = Vec::new();
            while !self.at_end() {
                for record in self.poll(SHORT_WAIT).await? {
                    offsets.extend(selector.select(&record).await?.map(|_| record.offset));
                }
            }
            first = offsets.get(offsets.len().saturating_sub(missing)).copied().unwrap_or(first);
            missing = missing.saturating_sub(offsets.len());
            range.end = start;
        }
        Ok(first)
    }
}
