//! Deleted topics that are kept for `ottla.history.ms`, so that they can be undeleted.
//!
//! Their partitions, offsets and share partitions stay in their tables. Clients reach those only through the catalog,
//! whose usual lookups do not find a hidden topic. So retention and compaction pass it over too.

use super::{Catalog, NAME_COPIES, Topic};
use ottla_types::record::{HiddenTopicRestored, TopicHidden, TopicUndeleted};
use ottla_types::{Millis, TopicId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// A deleted topic that can be undeleted.
#[derive(Clone, Debug, PartialEq)]
pub struct HiddenTopic {
    /// The topic. Others may have its name.
    pub topic: Topic,
    /// The wall time of its deletion.
    pub deleted: Millis,
}

#[derive(Debug, Default)]
pub(super) struct HiddenTopics {
    by_id: BTreeMap<TopicId, HiddenTopic>,
    by_age: BTreeSet<(Millis, TopicId)>,
    /// See [`Catalog::visibility_changes`]. Volatile.
    changes: u64,
}

impl HiddenTopics {
    fn insert(&mut self, topic: Topic, deleted: Millis) {
        self.by_age.insert((deleted, topic.id));
        self.by_id.insert(topic.id, HiddenTopic { topic, deleted });
    }

    pub(super) fn remove(&mut self, id: TopicId) -> Option<Topic> {
        let HiddenTopic { topic, deleted } = self.by_id.remove(&id)?;
        self.by_age.remove(&(deleted, id));
        Some(topic)
    }

    pub(super) fn topics_mut(&mut self) -> impl Iterator<Item = &mut Topic> {
        self.by_id.values_mut().map(|hidden| &mut hidden.topic)
    }
}

impl Catalog {
    /// The hidden topic of this id.
    pub fn hidden_topic(&self, id: TopicId) -> Option<&HiddenTopic> {
        self.hidden.by_id.get(&id)
    }

    /// The hidden topics from an id on, by id.
    pub fn hidden_topics(&self, from: Bound<TopicId>) -> impl Iterator<Item = &HiddenTopic> {
        self.hidden.by_id.range((from, Bound::Unbounded)).map(|(_, hidden)| hidden)
    }

    /// The topic of this id, also if it is hidden. It is for the care of its data, not for answers to clients.
    pub fn stored_topic(&self, id: TopicId) -> Option<&Topic> {
        self.topic(id).or_else(|| Some(&self.hidden_topic(id)?.topic))
    }

    /// How often topics were hidden or undeleted since the start.
    pub fn visibility_changes(&self) -> u64 {
        self.hidden.changes
    }

    pub(crate) fn stored_topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics().chain(self.hidden.by_id.values().map(|hidden| &hidden.topic))
    }

    pub(crate) fn oldest_hidden(&self) -> Option<&HiddenTopic> {
        self.hidden.by_age.first().and_then(|(_, id)| self.hidden_topic(*id))
    }

    pub(super) fn apply_hidden(&mut self, record: &TopicHidden) {
        let Some(topic) = self.remove(record.id) else { return };
        self.hidden.changes += 1;
        self.hidden.insert(topic, record.at);
    }

    pub(super) fn apply_undeleted(&mut self, record: &TopicUndeleted) {
        let Some(topic) = self.hidden.remove(record.id) else { return };
        self.hidden.changes += 1;
        self.bytes = self.bytes + NAME_COPIES * record.name.len() - NAME_COPIES * topic.name.len();
        self.insert(Topic { name: record.name.clone(), ..topic });
    }

    pub(super) fn restore_hidden(&mut self, row: &HiddenTopicRestored) {
        let topic = self.new_topic(&row.topic);
        self.hidden.insert(topic, row.deleted);
    }
}
