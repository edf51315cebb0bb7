//! The table of partitions. Those of a topic are numbered from 0 without gaps, so they are kept in one vector, and a
//! lookup searches only among the topics.

use super::Partition;
use ottla_types::{TopicId, TopicPartition};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct PartitionTable {
    topics: BTreeMap<TopicId, Vec<Partition>>,
}

impl PartitionTable {
    pub(super) fn get(&self, at: TopicPartition) -> Option<&Partition> {
        self.topics.get(&at.topic)?.get(usize::try_from(at.partition).ok()?)
    }

    pub(super) fn get_mut(&mut self, at: TopicPartition) -> Option<&mut Partition> {
        self.topics.get_mut(&at.topic)?.get_mut(usize::try_from(at.partition).ok()?)
    }

    /// Creates the partition, and all before it in its topic, unless they exist.
    pub(super) fn get_or_create(&mut self, at: TopicPartition) -> &mut Partition {
        let index = usize::try_from(at.partition).unwrap_or(0);
        let partitions = self.topics.entry(at.topic).or_insert_with(|| Vec::with_capacity(index + 1));
        if partitions.len() <= index {
            partitions.resize_with(index + 1, Partition::default);
        }
        &mut partitions[index]
    }

    pub(super) fn remove_topic(&mut self, topic: TopicId) -> Vec<Partition> {
        self.topics.remove(&topic).unwrap_or_default()
    }

    /// The partitions that follow `after` in order; all of them for none.
    pub(super) fn after(
        &self,
        after: Option<TopicPartition>,
    ) -> impl Iterator<Item = (TopicPartition, &Partition)> {
        let topics = after.map_or_else(|| self.topics.range(..), |after| self.topics.range(after.topic..));
        topics.flat_map(move |(&topic, partitions)| {
            let last = after.filter(|after| after.topic == topic).map_or(-1, |after| after.partition);
            let first = last.saturating_add(1).max(0);
            let following = partitions.get(first as usize..).unwrap_or_default();
            following
                .iter()
                .zip(first..)
                .map(move |(state, partition)| (TopicPartition { topic, partition }, state))
        })
    }
}
