//! Finds out where a deletion leaves records that have to be erased.

use super::position;
use crate::catalog::Catalog;
use crate::partitions::{Partition, Partitions};
use ottla_types::record::{BatchPlace, CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Offset, TopicPartition};

/// Where the batches are that one record deletes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletion {
    /// The newest run with some of them. The log may still have their originals.
    pub last_run: Option<u64>,
    /// Some of them are in the tail.
    pub touches_tail: bool,
    /// The position of the last one that is in the log.
    pub last_in_log: Option<LogPosition>,
}

impl Deletion {
    fn and(self, other: Deletion) -> Deletion {
        Deletion {
            last_run: self.last_run.max(other.last_run),
            touches_tail: self.touches_tail || other.touches_tail,
            last_in_log: self.last_in_log.max(other.last_in_log),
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
        let parts = partition.parts().iter().take_while(|part| part.base_offset < end);
        let parts = parts.map(|part| match part.adopted() {
            Some(place) => Deletion { last_in_log: Some(place.end), ..Deletion::default() },
            None => Deletion { last_run: Some(part.run), ..Deletion::default() },
        });
        let batches = partition.tail().take_while(|batch| batch.last_offset < end);
        let batches =
            batches.filter(|batch| !matches!(batch.place, BatchPlace::Marker(_))).map(|batch| Deletion {
                last_run: None,
                touches_tail: batch.last_offset >= partition.index.unindexed_end,
                last_in_log: position(&batch),
            });
        parts.chain(batches).reduce(Deletion::and)
    }
}
