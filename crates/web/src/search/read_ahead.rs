//! Downloads from a bucket what a search is going to read, for many partitions at once.

use super::Cursor;
use crate::shard::records::WINDOW_BYTES;
use ottla_broker::host::HostError;
use ottla_broker::{Context, Prefetch};
use ottla_core::Shard;
use ottla_core::partitions::Source;
use ottla_types::Offset;
use std::cmp::Reverse;
use std::ops::Range;

/// The size of a download doubles between these, because most searches end after their first page.
const MIN_BYTES: u64 = 2 << 20;
const MAX_BYTES: u64 = 32 << 20;
/// The parts and batches of one download. It bounds the time under the lock.
const MAX_SOURCES: usize = 1024;

#[derive(Default)]
pub(super) struct ReadAhead {
    /// Keeps the last download in the cache.
    cached: Option<Prefetch>,
    last_bytes: u64,
}

impl ReadAhead {
    /// Downloads the newest unread records of the cursor at `next`, and of those that will probably follow it.
    pub(super) async fn download(
        &mut self,
        broker: &Context,
        topic: &str,
        cursors: &mut [Cursor],
        next: usize,
    ) -> Result<(), HostError> {
        let bytes =
            (2 * self.last_bytes).clamp(MIN_BYTES, MAX_BYTES).min(broker.reader().read_cache_bytes() / 4);
        self.last_bytes = bytes;
        let mut chosen: Vec<_> =
            (0..cursors.len()).filter(|index| cursors[*index].unread_offsets() > 0).collect();
        chosen.sort_by_key(|index| (*index != next, Reverse(cursors[*index].priority())));
        chosen.truncate((bytes / WINDOW_BYTES).max(1) as usize);
        let unread =
            |index: &usize| (cursors[*index].unread.partition, cursors[*index].unread.offsets.clone());
        let ranges: Vec<_> = chosen.iter().map(unread).collect();
        let topic = topic.to_owned();
        let plans = broker.host().read(move |shard, _| plan(shard, &topic, &ranges, bytes)).await?;
        let mut wanted = Vec::new();
        for (index, (from, sources)) in chosen.into_iter().zip(plans) {
            cursors[index].downloaded_from = from;
            wanted.extend(sources);
        }
        self.cached = None;
        self.cached = Some(broker.prefetch(&wanted).await);
        Ok(())
    }
}

/// For each range: where its share of the download begins, and its parts and batches from there on.
fn plan(shard: &Shard, topic: &str, ranges: &[(i32, Range<i64>)], bytes: u64) -> Vec<(i64, Vec<Source>)> {
    let max_bytes = (bytes / ranges.len() as u64).max(WINDOW_BYTES);
    let max_sources = MAX_SOURCES / ranges.len();
    let plan = |(partition, offsets): &(i32, Range<i64>)| {
        let at = shard.catalog().partition_named(topic, *partition);
        // The read reports a partition that is gone.
        let Some(log) = at.and_then(|at| shard.partitions().get(at)) else {
            return (offsets.start, Vec::new());
        };
        let (from, sources) =
            log.last_sources(Offset(offsets.start)..Offset(offsets.end), max_bytes, max_sources);
        (from.0, sources)
    };
    ranges.iter().map(plan).collect()
}
