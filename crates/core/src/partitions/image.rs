//! A partition as a snapshot sees it. The image shares the long lists with the partition, so taking one is cheap, and
//! another thread can turn it into rows while the partition changes.

use super::aborted::AbortedIndex;
use super::index::Index;
use super::{Partition, Partitions};
use ottla_types::TopicPartition;
use ottla_types::record::{
    AbortedRestored, BatchesAdopted, BatchesRestored, LogRecord, PartitionRecord, PartitionRestored,
    PartsRestored, ProducerRestored, ProducerState,
};

/// A row holds at most this many parts, batches or aborted transactions.
const ROW: usize = 1024;
/// The most bytes that a batch or a marker takes in a snapshot.
const BATCH_BYTES: u64 = 64;

/// The durable state of a partition at one moment.
#[derive(Debug)]
pub(crate) struct PartitionImage {
    bounds: PartitionRestored,
    index: Index,
    segment_bytes: u32,
    producers: Vec<ProducerState>,
    aborted: AbortedIndex,
}

impl Partitions {
    pub(crate) fn image_of(&self, partition: TopicPartition) -> Option<PartitionImage> {
        let Partition { log_start, next_offset, index, producers, aborted, .. } = self.stored(partition)?;
        Some(PartitionImage {
            bounds: PartitionRestored { partition, log_start: *log_start, next_offset: *next_offset },
            index: index.clone(),
            segment_bytes: self.live.segment_bytes,
            producers: producers.iter().cloned().collect(),
            aborted: aborted.clone(),
        })
    }

    /// A generous estimate of the bytes that batches, parts, producers and aborted transactions take in a snapshot.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        (self.tail_entries() + self.unindexed().batches) * BATCH_BYTES + self.index_bytes as u64 / 2
    }
}

impl PartitionImage {
    /// How many items its rows hold.
    pub(crate) fn weight(&self) -> usize {
        let remembered: usize = self.producers.iter().map(|state| state.batches.len()).sum();
        self.index.parts().len() + self.index.tail().len() + self.aborted.len() + remembered
    }

    pub(crate) fn into_rows(self) -> impl Iterator<Item = LogRecord> {
        let PartitionImage { bounds, index, segment_bytes, producers, aborted } = self;
        let partition = bounds.partition;
        let mut first = vec![PartitionRecord::PartitionRestored(bounds)];
        // The parts are copied at once: while they are shared, an install has to copy them under the lock.
        for parts in index.parts().chunks(ROW) {
            first.push(PartitionRecord::PartsRestored(PartsRestored { partition, parts: parts.to_vec() }));
        }
        if index.has_unindexed() {
            let end = index.unindexed_end;
            first.push(PartitionRecord::BatchesAdopted(BatchesAdopted { partition, end, segment_bytes }));
        }
        let batches = in_rows(index.into_tail().into_batches())
            .map(move |batches| PartitionRecord::BatchesRestored(BatchesRestored { partition, batches }));
        let producers = producers
            .into_iter()
            .map(move |state| PartitionRecord::ProducerRestored(ProducerRestored { partition, state }));
        let aborted = in_rows(aborted.into_transactions())
            .map(move |aborted| PartitionRecord::AbortedRestored(AbortedRestored { partition, aborted }));
        first.into_iter().chain(batches).chain(producers).chain(aborted).map(LogRecord::Partitions)
    }
}

fn in_rows<T>(mut items: impl Iterator<Item = T>) -> impl Iterator<Item = Vec<T>> {
    std::iter::repeat_with(move || items.by_ref().take(ROW).collect::<Vec<T>>())
        .take_while(|row| !row.is_empty())
}
