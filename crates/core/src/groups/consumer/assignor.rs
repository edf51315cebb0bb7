//! The assignors: from subscriptions and the previous target assignment to the next one (G-60 to G-64).
//!
//! Both are deterministic, and give every partition of a subscribed topic to exactly one of its subscribers.

mod range;
#[cfg(test)]
mod tests;
mod uniform;

use ottla_types::{TopicId, TopicPartition};
use std::collections::BTreeMap;

/// The input of an assignor. Members with equal subscriptions share a number, because most groups have only one.
#[derive(Debug, Default)]
pub(super) struct GroupSpec<'a> {
    /// Static members by instance id, then dynamic members by member id.
    pub(super) members: Vec<MemberSpec<'a>>,
    /// The number of distinct subscriptions.
    pub(super) subscriptions: usize,
    /// The subscribed topics that exist.
    pub(super) topics: BTreeMap<TopicId, TopicSpec>,
}

#[derive(Debug)]
pub(super) struct MemberSpec<'a> {
    pub(super) subscription: usize,
    pub(super) previous: &'a [TopicPartition],
}

#[derive(Debug)]
pub(super) struct TopicSpec {
    partitions: i32,
    /// The subscriptions that include the topic, sorted.
    subscriptions: Vec<usize>,
}

impl TopicSpec {
    fn has_subscriber(&self, member: &MemberSpec<'_>) -> bool {
        self.subscriptions.binary_search(&member.subscription).is_ok()
    }
}

impl GroupSpec<'_> {
    /// Adds a subscription to topics, each with its partition count, and returns its number.
    pub(super) fn add_subscription(&mut self, topics: impl Iterator<Item = (TopicId, i32)>) -> usize {
        let number = self.subscriptions;
        self.subscriptions += 1;
        for (id, partitions) in topics {
            let topic = self.topics.entry(id).or_insert(TopicSpec { partitions, subscriptions: Vec::new() });
            if topic.subscriptions.last() != Some(&number) {
                topic.subscriptions.push(number);
            }
        }
        number
    }

    /// The sorted partitions of each member, by the assignor of this name.
    pub(super) fn assign(&self, assignor: &str) -> Vec<Vec<TopicPartition>> {
        if assignor == "range" { range::assign(self) } else { uniform::assign(self) }
    }
}
