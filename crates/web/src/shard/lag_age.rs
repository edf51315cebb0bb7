//! The timestamp of the first batch that a group has not processed, for the lag in seconds.
//!
//! Transaction markers are skipped, because a caught-up consumer is usually positioned just before one.

use super::records::{self, ReadError, RecordQuery};
use ottla_broker::Context;
use ottla_core::partitions::{Isolation, Partition, Source};
use ottla_types::record::BatchPlace;
use ottla_types::{Millis, Offset};
use ottla_wire::batch::split;
use std::time::Duration;

/// The maximum number of consecutive markers to skip in the index before falling back to reading batches.
const MAX_MARKERS: usize = 16;
const READ_BYTES: u64 = 4 << 10;
/// The maximum number of estimates that one page refines by reading batches, and the time limit for doing so.
pub(super) const MAX_AGE_READS: usize = 200;
pub(super) const AGE_READ_TIME: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub(crate) struct OldestUnread {
    pub(crate) timestamp_ms: i64,
    /// The index knows only the latest timestamp of a part of a run, so the batch may be older.
    pub(super) is_estimate: bool,
}

impl OldestUnread {
    /// Looks at the index only. None if no batch with a timestamp follows the offset.
    pub(super) fn in_index(log: &Partition, offset: i64) -> Option<OldestUnread> {
        let first = |from| log.find_time(Millis(i64::MIN), from, Isolation::Uncommitted);
        let is_marker = |source: &Source| matches!(source, Source::Batch(batch) if matches!(batch.place, BatchPlace::Marker(_)));
        let mut source = first(Offset(offset).min(log.high_watermark()).max(log.log_start()))?;
        for _ in 0..MAX_MARKERS {
            if !is_marker(&source) {
                break;
            }
            source = first(source.last_offset().plus(1))?;
        }
        OldestUnread::new(
            source.max_timestamp().0,
            is_marker(&source) || matches!(source, Source::Part { .. }),
        )
    }

    /// Reads batches from the offset on.
    pub(super) async fn in_batches(
        broker: &Context,
        topic: &str,
        partition: i32,
        mut offset: i64,
    ) -> Result<Option<OldestUnread>, ReadError> {
        loop {
            let query =
                RecordQuery { end: None, topic: topic.to_owned(), partition, offset, max_bytes: READ_BYTES };
            let before = offset;
            for batch in
                records::read(broker, query).await?.chunks.iter().flat_map(split).map_while(Result::ok)
            {
                if !batch.header().is_control() {
                    return Ok(OldestUnread::new(batch.header().max_timestamp, false));
                }
                offset = batch.header().last_offset() + 1;
            }
            if offset <= before {
                return Ok(None);
            }
        }
    }

    fn new(timestamp_ms: i64, is_estimate: bool) -> Option<OldestUnread> {
        (timestamp_ms >= 0).then_some(OldestUnread { timestamp_ms, is_estimate })
    }
}
