//! Whether a partition is due, and what a job has to know to compact a range of it.

use super::{Cleanable, Stretch, cleanable};
use crate::catalog::Topic;
use crate::config::CompactionLimits;
use crate::partitions::{Install, PartLimits, Partition, RetentionClass, size};
use ottla_types::record::{AbortedTransaction, ProducerState, RunPart, StoredBatch};
use ottla_types::{Millis, Offset, TopicPartition};

/// A range of a partition, with everything a pass needs to compact it.
#[derive(Clone, Debug, PartialEq)]
pub struct Compactable {
    /// The class of its new run.
    pub class: RetentionClass,
    /// The partition.
    pub partition: TopicPartition,
    /// The limits at which the output is split into parts.
    pub cut: PartLimits,
    /// `delete.retention.ms`.
    pub delete_retention: Millis,
    /// The last offset of the partition.
    pub last: Offset,
    /// The first offset that no pass has seen.
    pub dirty: Offset,
    /// The parts of the range.
    pub parts: Vec<RunPart>,
    /// The aborted transactions in the range.
    pub aborted: Vec<AbortedTransaction>,
    /// Its producers.
    pub producers: Vec<ProducerState>,
}

impl Compactable {
    /// The range of `partition` that consists of `parts`.
    pub(crate) fn of(
        topic: &Topic,
        at: TopicPartition,
        partition: &Partition,
        dirty: Offset,
        parts: &[RunPart],
    ) -> Compactable {
        let cut = PartLimits::of(&topic.settings);
        let mut range = Compactable {
            class: RetentionClass::of(&topic.settings),
            partition: at,
            cut: if topic.settings.delete { cut } else { PartLimits { span: Millis(i64::MAX), ..cut } },
            delete_retention: topic.settings.delete_retention,
            last: partition.next_offset().plus(-1),
            dirty,
            parts: parts.to_vec(),
            aborted: Vec::new(),
            producers: partition.producers().cloned().collect(),
        };
        range.aborted = partition.aborted_between(range.first(), range.to());
        range
    }

    /// Describes the replacement of the old parts, up to and including the one that ends at `to`, with `parts`.
    pub fn install(&self, to: Offset, parts: Vec<RunPart>) -> Install {
        let bytes = self.parts.iter().filter(|part| part.last_offset <= to).map(|part| part.bytes).sum();
        Install { partition: self.partition, from: self.first(), to, bytes, parts }
    }

    /// The first offset of the range.
    pub fn first(&self) -> Offset {
        self.parts.first().map_or(self.dirty, |part| part.base_offset)
    }

    /// The last offset of the range.
    pub fn to(&self) -> Offset {
        self.parts.last().map_or(self.dirty, |part| part.last_offset)
    }
}

fn bytes(batch: &StoredBatch) -> u64 {
    u64::from(size(batch))
}

impl Partition {
    /// What a pass at the wall time `now` would cover, if one is due.
    pub(crate) fn cleanable(&self, now: Millis, limits: &CompactionLimits) -> Option<Cleanable> {
        let newest = |latest: Millis, appended: Millis| if latest >= Millis(0) { latest } else { appended };
        let arrived = |latest, appended| self.estimate_arrival(newest(latest, appended));
        let parts = self.parts().iter().map(|part| Stretch {
            base_offset: part.base_offset,
            last_offset: part.last_offset,
            bytes: part.bytes,
            newest: newest(part.max_timestamp, part.appended),
            arrived: arrived(part.max_timestamp, part.appended),
            clean: part.clean,
            horizon: part.horizon,
        });
        let batches = self.tail().map(|batch| Stretch {
            base_offset: batch.base_offset,
            last_offset: batch.last_offset,
            bytes: bytes(&batch),
            newest: newest(batch.max_timestamp, batch.appended),
            arrived: arrived(batch.max_timestamp, batch.appended),
            clean: false,
            horizon: Millis::NONE,
        });
        let stretches = parts.chain(batches);
        cleanable(now, limits, self.last_stable(), self.bytes(), stretches)
    }

    /// Whether a pass has seen every record before this offset.
    pub fn is_compacted_before(&self, end: Offset) -> bool {
        let mut parts = self.parts().iter().take_while(|part| part.base_offset < end);
        parts.all(|part| part.clean) && self.tail().next().is_none_or(|batch| batch.base_offset >= end)
    }
}
