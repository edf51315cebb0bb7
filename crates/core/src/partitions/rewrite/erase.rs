//! Plans for the erasure of deleted records: what a deletion leaves in files, and which live batches share those files.

use super::TailRange;
use super::adopt::position;
use crate::catalog::Catalog;
use crate::partitions::{Partition, Partitions};
use ottla_types::record::{BatchPlace, CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Offset, TopicPartition};
use std::collections::BTreeSet;

/// The segments whose adopted batches one job rewrites.
const SEGMENTS_PER_PLAN: usize = 2;

/// Where the batches are that one record deletes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletion {
    /// The newest run with some of them. The log may still have their originals.
    pub last_run: Option<u64>,
    /// Some of them are in the tail.
    pub touches_tail: bool,
    /// The last one that is not behind all segments with adopted batches.
    pub among_adopted: Option<LogPosition>,
}

impl Deletion {
    fn and(self, other: Deletion) -> Deletion {
        Deletion {
            last_run: self.last_run.max(other.last_run),
            touches_tail: self.touches_tail || other.touches_tail,
            among_adopted: self.among_adopted.max(other.among_adopted),
        }
    }
}

impl Partitions {
    /// What a record deletes, before it is applied. None if it deletes no batch.
    pub fn deletion(&self, catalog: &Catalog, record: &LogRecord) -> Option<Deletion> {
        match record {
            LogRecord::Partitions(PartitionRecord::LogStartMoved(moved)) => {
                self.deletion_below(self.stored(moved.partition)?, moved.log_start)
            }
            LogRecord::Catalog(CatalogRecord::TopicDeleted(deleted)) => {
                (0..catalog.stored_topic(deleted.id)?.partitions)
                    .filter_map(|partition| self.stored(TopicPartition { topic: deleted.id, partition }))
                    .filter_map(|partition| self.deletion_below(partition, partition.next_offset()))
                    .reduce(Deletion::and)
            }
            _ => None,
        }
    }

    fn deletion_below(&self, partition: &Partition, end: Offset) -> Option<Deletion> {
        let last_adopted = self.live.adopted_segments().next_back();
        let parts = partition.parts().iter().take_while(|part| part.base_offset < end);
        let parts = parts.map(|part| Deletion { last_run: Some(part.run), ..Deletion::default() });
        let batches = partition.tail().take_while(|batch| batch.last_offset < end);
        let batches =
            batches.filter(|batch| !matches!(batch.place, BatchPlace::Marker(_))).map(|batch| Deletion {
                last_run: None,
                touches_tail: batch.last_offset >= partition.index.adopted_end,
                among_adopted: position(&batch)
                    .filter(|position| Some(self.live.segment_of(*position)) <= last_adopted),
            });
        parts.chain(batches).reduce(Deletion::and)
    }

    /// The next adopted batches to rewrite, so that the segments up to `last` become dead. Empty if none remains.
    pub fn plan_adopted_through(
        &self,
        catalog: &Catalog,
        last: u64,
        damaged: &BTreeSet<u64>,
    ) -> Vec<TailRange> {
        let segments = self.live.adopted_segments().take_while(|segment| *segment <= last);
        let segments: BTreeSet<u64> =
            segments.filter(|segment| !damaged.contains(segment)).take(SEGMENTS_PER_PLAN).collect();
        if segments.is_empty() { Vec::new() } else { self.plan_segments(catalog, &segments) }
    }
}
