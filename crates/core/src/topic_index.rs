//! Which groups have state of a topic, so that the deletion of a topic looks at no other group.

use crate::memory::TEXT_BYTES;
use ottla_types::{TopicId, TopicPartition};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// Pairs of a topic and a group id.
#[derive(Debug, Default)]
pub(crate) struct TopicIndex {
    pairs: BTreeSet<(TopicId, String)>,
    bytes: usize,
}

impl TopicIndex {
    /// The memory of one pair, in bytes.
    pub(crate) fn pair_bytes(group_id: &str) -> usize {
        2 * TEXT_BYTES + group_id.len()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn insert(&mut self, topic: TopicId, group_id: &str) {
        if self.pairs.insert((topic, group_id.to_owned())) {
            self.bytes += TopicIndex::pair_bytes(group_id);
        }
    }

    pub(crate) fn remove(&mut self, topic: TopicId, group_id: &str) {
        if self.pairs.remove(&(topic, group_id.to_owned())) {
            self.bytes -= TopicIndex::pair_bytes(group_id);
        }
    }

    pub(crate) fn groups_of(&self, topic: TopicId) -> impl Iterator<Item = &str> {
        let following = self.pairs.range((topic, String::new())..);
        following.take_while(move |(other, _)| *other == topic).map(|(_, group_id)| group_id.as_str())
    }
}

/// The range of all partitions that a topic can have.
pub(crate) fn all_partitions(topic: TopicId) -> RangeInclusive<TopicPartition> {
    TopicPartition { topic, partition: i32::MIN }..=TopicPartition { topic, partition: i32::MAX }
}
