//! Plans for the erasure of deleted records: what a deletion leaves in files, and which live batches share those files.
//!
//! A segment that stays because of its adopted batches also has the original of each batch that was rewritten from it.
//! No state says which those are. So such segments are chosen by the time at which the deleted records were appended.

use super::adopt::position;
use super::{MergeRange, PartLimits, Planner, RetentionClass, TailRange};
use crate::catalog::Catalog;
use crate::partitions::{Partition, Partitions};
use ottla_types::record::{BatchPlace, CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{Millis, Offset, TopicPartition};
use std::collections::BTreeSet;

/// The segments whose adopted batches one job rewrites.
const SEGMENTS_PER_PLAN: usize = 2;

/// The batches that one record deletes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletion {
    /// When the newest of them was appended.
    pub newest: Millis,
    /// Some of them are in the tail.
    pub touches_tail: bool,
    /// When the newest one was appended that may be in a segment with adopted batches.
    pub among_adopted: Option<Millis>,
}

impl Deletion {
    fn and(self, other: Deletion) -> Deletion {
        Deletion {
            newest: self.newest.max(other.newest),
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
                self.deletion_below(self.get(moved.partition)?, moved.log_start)
            }
            LogRecord::Catalog(CatalogRecord::TopicDeleted(deleted)) => {
                (0..catalog.topic(deleted.id)?.partitions)
                    .filter_map(|partition| self.get(TopicPartition { topic: deleted.id, partition }))
                    .filter_map(|partition| self.deletion_below(partition, partition.next_offset()))
                    .reduce(Deletion::and)
            }
            _ => None,
        }
    }

    fn deletion_below(&self, partition: &Partition, end: Offset) -> Option<Deletion> {
        let last_adopted = self.live.adopted_segments().next_back();
        let parts = partition.parts().iter().take_while(|part| part.base_offset < end).map(|part| Deletion {
            newest: part.appended,
            touches_tail: false,
            among_adopted: last_adopted.map(|_| part.appended),
        });
        let batches = partition.tail().take_while(|batch| batch.last_offset < end);
        let batches = batches.filter(|batch| !matches!(batch.place, BatchPlace::Marker(_))).map(|batch| {
            let segment = position(&batch).map(|position| self.live.segment_of(position));
            Deletion {
                newest: batch.appended,
                touches_tail: batch.last_offset >= partition.index.adopted_end,
                among_adopted: (segment.is_some() && segment <= last_adopted).then_some(batch.appended),
            }
        });
        parts.chain(batches).reduce(Deletion::and)
    }

    /// The last segment with adopted batches that may have a batch that was appended at `time` or earlier.
    pub fn last_adopted_segment_by(&self, time: Millis) -> Option<u64> {
        let last_of = |partition: &Partition| {
            let is_adopted = |offset| offset < partition.index.adopted_end;
            let old =
                partition.tail().take_while(|batch| is_adopted(batch.last_offset) && batch.appended <= time);
            old.filter_map(|batch| position(&batch)).last()
        };
        let last = self.iter().filter_map(|(_, partition)| last_of(partition)).max();
        let last = last.map(|position| self.live.segment_of(position));
        // The next one may begin with such a batch, before its first adopted one.
        self.live.adopted_segments().find(|segment| Some(*segment) > last).or(last)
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

    /// The first part of a partition, if the start of the partition lies inside it.
    pub fn plan_trim(&self, catalog: &Catalog, partition: TopicPartition) -> Option<MergeRange> {
        let (state, settings) = (self.get(partition)?, &catalog.topic(partition.topic)?.settings);
        let part = state.parts().first().filter(|part| part.base_offset < state.log_start())?;
        let (class, cut) = (RetentionClass::of(settings), PartLimits::of(settings));
        Some(MergeRange { class, partition, cut, start: state.log_start(), parts: vec![*part] })
    }

    /// All live parts of a run.
    pub fn plan_run(&self, catalog: &Catalog, run: u64) -> Vec<MergeRange> {
        Planner { catalog, partitions: self }.ranges(&BTreeSet::from([run]))
    }
}
