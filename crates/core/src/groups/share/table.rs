//! The partitions of one share group. A group keeps them until it is deleted, so an idle partition must be cheap.

use super::SharePartition;
use ottla_types::{Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// The memory of a topic's list without its entries, in bytes.
const TOPIC_BYTES: usize = 128;
/// The memory of a partition without records in flight, in bytes.
const PARTITION_BYTES: usize = size_of::<(i32, SharePartition)>();

/// The most memory that these partitions add to a group, in bytes.
pub(in crate::groups) fn initialized_bytes(partitions: &[(TopicPartition, Offset)]) -> usize {
    let topics = partitions.chunk_by(|(one, _), (next, _)| one.topic == next.topic).count();
    topics * TOPIC_BYTES + partitions.len() * PARTITION_BYTES
}

/// The memory of a partition's records in flight and their locks, in bytes.
pub(in crate::groups) fn deliveries_bytes(ranges: usize) -> usize {
    if ranges == 0 { 0 } else { 1024 + 256 * ranges }
}

/// The progress of a share group in each of its partitions.
#[derive(Debug, Default)]
pub struct SharePartitions {
    /// Each list is sorted by partition, is not empty, and has no spare capacity.
    topics: BTreeMap<TopicId, Vec<(i32, SharePartition)>>,
}

impl SharePartitions {
    /// The progress in one partition.
    pub fn get(&self, at: TopicPartition) -> Option<&SharePartition> {
        let list = self.topics.get(&at.topic)?;
        Some(&list[position(list, at.partition)?].1)
    }

    pub(super) fn get_mut(&mut self, at: TopicPartition) -> Option<&mut SharePartition> {
        let list = self.topics.get_mut(&at.topic)?;
        let index = position(list, at.partition)?;
        Some(&mut list[index].1)
    }

    /// The topics, in order.
    pub fn topics(&self) -> impl Iterator<Item = TopicId> {
        self.topics.keys().copied()
    }

    pub(super) fn has_topic(&self, topic: TopicId) -> bool {
        self.topics.contains_key(&topic)
    }

    /// All partitions, in order.
    pub fn iter(&self) -> impl Iterator<Item = (TopicPartition, &SharePartition)> {
        self.iter_from(None)
    }

    /// The partitions from `first` on, or all of them.
    pub fn iter_from(
        &self,
        first: Option<TopicPartition>,
    ) -> impl Iterator<Item = (TopicPartition, &SharePartition)> {
        let topics = first.map_or_else(|| self.topics.range(..), |first| self.topics.range(first.topic..));
        topics.flat_map(move |(&topic, list)| {
            let at = move |partition| TopicPartition { topic, partition };
            let skipped = list.partition_point(|(partition, _)| Some(at(*partition)) < first);
            list[skipped..].iter().map(move |(partition, state)| (at(*partition), state))
        })
    }

    /// Starts each partition afresh at its offset. Of two offsets for a partition, the later one counts.
    pub(super) fn initialize(&mut self, starts: &[(TopicPartition, Offset)]) {
        let mut added = BTreeMap::<TopicId, BTreeMap<i32, SharePartition>>::new();
        for &(at, start) in starts {
            match self.get_mut(at) {
                Some(known) => *known = SharePartition::new(start),
                None => {
                    _ = added.entry(at.topic).or_default().insert(at.partition, SharePartition::new(start))
                }
            }
        }
        for (topic, partitions) in added {
            let list = self.topics.entry(topic).or_default();
            list.reserve_exact(partitions.len());
            list.extend(partitions);
            list.sort_by_key(|(partition, _)| *partition);
        }
    }

    /// Drops the partitions of a topic, and returns their memory in bytes.
    pub(super) fn remove_topic(&mut self, topic: TopicId) -> usize {
        self.topics.remove(&topic).map_or(0, |list| list_bytes(&list))
    }

    pub(in crate::groups) fn bytes(&self) -> usize {
        self.topics.values().map(|list| list_bytes(list)).sum()
    }
}

fn position(list: &[(i32, SharePartition)], partition: i32) -> Option<usize> {
    list.binary_search_by_key(&partition, |(partition, _)| *partition).ok()
}

fn list_bytes(list: &[(i32, SharePartition)]) -> usize {
    let partitions = list.iter().map(|(_, state)| PARTITION_BYTES + deliveries_bytes(state.range_count()));
    TOPIC_BYTES + partitions.sum::<usize>()
}
