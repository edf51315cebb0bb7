//! Selects unindexed batches for their migration. They stay in segments that have no index, and each has an entry in
//! memory like a batch of the tail.

use super::{PartLimits, RetentionClass, TailRange, position};
use crate::catalog::Catalog;
use crate::partitions::{Partition, Partitions};
use ottla_types::{LogPosition, Offset};

impl Partitions {
    /// The segments with unindexed batches, in order.
    pub fn unindexed_segments(&self) -> impl Iterator<Item = u64> {
        self.live.unindexed_segments()
    }

    /// The unindexed batches in a segment, each with the markers after it. Without a segment: the markers that follow
    /// no such batch.
    pub fn plan_unindexed(&self, catalog: &Catalog, segment: Option<u64>) -> Vec<TailRange> {
        let mut ranges = Vec::new();
        for (at, partition) in self.iter().filter(|(_, partition)| partition.index.has_unindexed()) {
            let Some(topic) = catalog.stored_topic(at.topic) else { continue };
            let start_of = |segment: u64| {
                partition.first_unindexed_from(LogPosition(segment * u64::from(self.live.segment_bytes)))
            };
            let offsets = match segment {
                Some(segment) => start_of(segment)..start_of(segment + 1),
                None => Offset(0)..start_of(0),
            };
            let batches: Vec<_> = partition
                .tail_from(offsets.start)
                .take_while(|batch| batch.last_offset < offsets.end)
                .collect();
            let consecutive = batches.chunk_by(|one, next| one.last_offset.plus(1) == next.base_offset);
            ranges.extend(consecutive.map(|batches| TailRange {
                class: RetentionClass::of(&topic.settings),
                partition: at,
                cut: PartLimits::of(&topic.settings),
                batches: batches.to_vec(),
            }));
        }
        ranges.sort_by_key(|range| (range.class, range.partition));
        ranges
    }
}

impl Partition {
    /// The offset of the first unindexed batch at or after a position, or else the end of the unindexed batches.
    /// Positions grow with offsets, so this is a binary search.
    fn first_unindexed_from(&self, wanted: LogPosition) -> Offset {
        let mut found = self.index.unindexed_end;
        let mut candidates = 0..found.0;
        while !candidates.is_empty() {
            let middle = candidates.start.midpoint(candidates.end);
            let end = Offset(candidates.end);
            let mut later = self.tail_from(Offset(middle)).take_while(|batch| batch.base_offset < end);
            match later.find(|batch| position(batch).is_some()) {
                Some(batch) if position(&batch) < Some(wanted) => candidates.start = batch.last_offset.0 + 1,
                Some(batch) => {
                    found = batch.base_offset;
                    candidates.end = middle.min(found.0);
                }
                None => candidates.end = middle,
            }
        }
        found
    }
}
