//! Reads the committed records between two offsets of a partition.

use crate::failure::Failure;
use ottla_client::{Client, ConsumedRecord, Consumer, Isolation, Record};
use std::ops::Range;
use std::time::Duration;

pub(crate) struct RangeReader {
    consumer: Consumer,
    end: i64,
}

impl RangeReader {
    pub(crate) fn new(client: &Client) -> RangeReader {
        RangeReader { consumer: Consumer::new(client, Isolation::ReadCommitted), end: 0 }
    }

    pub(crate) fn seek(&mut self, topic: &str, partition: i32, offsets: Range<i64>) {
        self.consumer.unassign();
        self.consumer.assign(topic, partition, offsets.start);
        self.end = offsets.end;
    }

    /// The next records, never an empty list. Returns `None` at the end of the range.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<ConsumedRecord>>, Failure> {
        while !self.consumer.at_end() && self.consumer.positions().iter().any(|at| at.offset < self.end) {
            let mut records = self.consumer.poll(Duration::from_millis(100)).await?;
            records.retain(|record| record.offset < self.end);
            if !records.is_empty() {
                return Ok(Some(records));
            }
        }
        Ok(None)
    }

    pub(crate) async fn first(
        &mut self,
        topic: &str,
        partition: i32,
        offsets: Range<i64>,
    ) -> Result<Option<ConsumedRecord>, Failure> {
        self.seek(topic, partition, offsets);
        Ok(self.next().await?.into_iter().flatten().next())
    }
}

/// Copies the key, value and headers. The copy gets a new timestamp when it is sent.
pub(crate) fn copy_of(record: ConsumedRecord) -> Record {
    Record { key: record.key, value: record.value, headers: record.headers, timestamp: None }
}
