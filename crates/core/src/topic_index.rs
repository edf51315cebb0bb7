//! Which groups have state of a topic, so that the deletion of a topic looks at no other group.

use crate::memory::TEXT_BYTES;
use ottla_types::{TopicId, TopicPartition};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Pairs of a topic and a group id. The pairs of a group share one copy of its id, which may have 32 KiB.
#[derive(Debug, Default)]
pub(crate) struct TopicIndex {
    pairs: BTreeSet<(TopicId, Arc<str>)>,
    ids: BTreeSet<Arc<str>>,
    id_bytes: usize,
}

impl TopicIndex {
    /// The memory of one pair, in bytes.
    pub(crate) const PAIR_BYTES: usize = 2 * TEXT_BYTES;

    pub(crate) fn bytes(&self) -> usize {
        (self.pairs.len() + self.ids.len()) * TopicIndex::PAIR_BYTES + self.id_bytes
    }

    pub(crate) fn insert(&mut self, topic: TopicId, group_id: &str) {
        let id = self.ids.get(group_id).cloned().unwrap_or_else(|| {
            let id = Arc::<str>::from(group_id);
            self.id_bytes += id.len();
            self.ids.insert(Arc::clone(&id));
            id
        });
        self.pairs.insert((topic, id));
    }

    pub(crate) fn remove(&mut self, topic: TopicId, group_id: &str) {
        let Some(id) = self.ids.get(group_id) else { return };
        self.pairs.remove(&(topic, Arc::clone(id)));
        if Arc::strong_count(id) == 1 {
            self.id_bytes -= id.len();
            self.ids.remove(group_id);
        }
    }

    /// All pairs, in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (TopicId, &str)> {
        self.pairs.iter().map(|(topic, group_id)| (*topic, &**group_id))
    }

    pub(crate) fn groups_of(&self, topic: TopicId) -> impl Iterator<Item = &str> {
        let following = self.pairs.range((topic, Arc::default())..);
        following.take_while(move |(other, _)| *other == topic).map(|(_, group_id)| &**group_id)
    }
}

/// The range of all partitions that a topic can have.
pub(crate) fn all_partitions(topic: TopicId) -> RangeInclusive<TopicPartition> {
    TopicPartition { topic, partition: i32::MIN }..=TopicPartition { topic, partition: i32::MAX }
}
