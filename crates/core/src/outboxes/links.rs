//! The groups that keep their positions in the database of an outbox, by input topic.

use ottla_types::record::{OutboxLink, OutboxLinkChanged};
use std::collections::{BTreeMap, BTreeSet};

/// The memory of a link without its texts and offsets, in bytes.
const LINK_BYTES: usize = 512;

/// A link with its topic and its group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkedInput {
    /// The name of the topic.
    pub topic: String,
    /// The group.
    pub group_id: String,
    /// The link.
    pub link: OutboxLink,
}

impl LinkedInput {
    pub(crate) fn bytes(&self) -> usize {
        let texts = self.topic.len() + self.group_id.len() + self.link.outbox.len();
        LINK_BYTES + 3 * texts + size_of_val(&self.link.recovered_ends[..])
    }

    pub(crate) fn into_record(self) -> OutboxLinkChanged {
        OutboxLinkChanged { topic: self.topic, group_id: self.group_id, link: Some(Box::new(self.link)) }
    }
}

/// All links.
#[derive(Debug, Default)]
pub struct Links {
    by_topic: BTreeMap<String, BTreeMap<String, LinkedInput>>,
    topics_by_group: BTreeMap<String, BTreeSet<String>>,
    bytes: usize,
}

impl Links {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.by_topic.is_empty()
    }

    /// The link of a group and a topic.
    pub fn get(&self, topic: &str, group_id: &str) -> Option<&LinkedInput> {
        self.by_topic.get(topic)?.get(group_id)
    }

    /// All of them, by topic.
    pub fn iter(&self) -> impl Iterator<Item = &LinkedInput> {
        self.by_topic.values().flat_map(BTreeMap::values)
    }

    /// Those of one group.
    pub fn of_group(&self, group_id: &str) -> impl Iterator<Item = &LinkedInput> {
        self.topics_by_group
            .get(group_id)
            .into_iter()
            .flatten()
            .filter_map(move |topic| self.get(topic, group_id))
    }

    /// Those of one outbox.
    pub fn of_outbox(&self, name: &str) -> impl Iterator<Item = &LinkedInput> {
        self.iter().filter(move |input| input.link.outbox == name)
    }

    pub(super) fn of_topic(&self, topic: &str) -> impl Iterator<Item = &LinkedInput> {
        self.by_topic.get(topic).into_iter().flat_map(BTreeMap::values)
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn apply(&mut self, OutboxLinkChanged { topic, group_id, link }: &OutboxLinkChanged) {
        let groups = self.by_topic.entry(topic.clone()).or_default();
        let topics = self.topics_by_group.entry(group_id.clone()).or_default();
        self.bytes -= groups.remove(group_id).map_or(0, |input| input.bytes());
        if let Some(link) = link {
            let input =
                LinkedInput { topic: topic.clone(), group_id: group_id.clone(), link: (**link).clone() };
            self.bytes += input.bytes();
            groups.insert(group_id.clone(), input);
            topics.insert(topic.clone());
            return;
        }
        topics.remove(topic);
        if groups.is_empty() {
            self.by_topic.remove(topic);
        }
        if topics.is_empty() {
            self.topics_by_group.remove(group_id);
        }
    }

    pub(super) fn remove_outbox(&mut self, name: &str) {
        for LinkedInput { topic, group_id, .. } in Vec::from_iter(self.of_outbox(name).cloned()) {
            self.apply(&OutboxLinkChanged { topic, group_id, link: None });
        }
    }
}
