//! What retention needs of several state machines: the protections of a log that has not stored them, and the
//! positions of groups.

use super::Shard;
use crate::config::{Protections, is_protection};
use crate::groups::Groups;
use crate::offsets::Offsets;
use ottla_types::{Millis, Offset, TopicPartition};

impl Shard {
    /// Takes these values for the keys that the log has not stored, until a record stores them.
    pub fn assume_protections(&mut self, assumed: Protections) {
        self.catalog.assume_protections(assumed);
    }

    /// The protections among the shared settings of the cluster that has written this log, if one has.
    pub fn protections_of_cluster(&self) -> Protections {
        let oldest = self.nodes.accepted_settings().first();
        oldest
            .iter()
            .flat_map(|settings| &settings.values)
            .filter(|(name, _)| is_protection(name))
            .cloned()
            .collect()
    }

    /// The name of a topic that has the broker's retention, and whose first batch was past it at `time` already.
    pub fn topic_past_default_retention(&self, time: Millis) -> Option<&str> {
        self.partitions().iter().find_map(|(at, partition)| {
            let topic = self.catalog.topic(at.topic).filter(|topic| topic.settings.delete)?;
            let has_own_retention = topic.configs.contains_key("retention.ms");
            let retention = topic.settings.retention.filter(|_| !has_own_retention)?;
            (time.since(partition.oldest_time()?) > retention).then_some(topic.name.as_str())
        })
    }

    /// The groups that have a position in a partition, each with the offset that it reads next.
    pub fn group_positions(&self, at: TopicPartition) -> impl Iterator<Item = (&str, Offset)> {
        group_positions(&self.offsets, &self.groups, at)
    }
}

pub(super) fn group_positions<'a>(
    offsets: &'a Offsets,
    groups: &'a Groups,
    at: TopicPartition,
) -> impl Iterator<Item = (&'a str, Offset)> {
    offsets.committed_in(at).chain(groups.share_starts_in(at))
}
