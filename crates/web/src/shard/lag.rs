//! How far groups are behind. Pages, charts and metrics all take their lag from here.
//!
//! A group reads the topics in which it has an offset or an assignment. A partition of these topics without a committed
//! offset counts from its start, because the broker does not know the consumers' `auto.offset.reset`.

use super::pieces;
use super::topics::partitions;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::catalog::Topic;
use ottla_core::groups::GroupListing;
use ottla_core::offsets::OffsetLookup;
use ottla_core::partitions::Partition;
use ottla_types::{TopicId, TopicPartition};
use ottla_wire::messages::{ConsumerProtocolAssignment, Message};
use serde::Serialize;
use std::collections::BTreeMap;

/// What a group counts for, besides its partitions and offsets.
const ENTRIES_PER_GROUP: usize = 16;

/// The lag of a group in a partition.
pub(super) struct PartitionLag<'a> {
    pub(super) topic: &'a str,
    pub(super) at: TopicPartition,
    pub(super) log: &'a Partition,
    /// The committed offset, or the start offset of a share group.
    pub(super) offset: Option<i64>,
    pub(super) lag: i64,
    /// Whether this is a share group that reads uncommitted records. Other groups do not declare their isolation.
    ignores_transactions: bool,
}

/// The lag of a group in a topic.
#[derive(Debug, Serialize)]
pub(crate) struct TopicLag {
    pub(crate) topic: String,
    pub(crate) lag: i64,
    /// The part of the lag in partitions without a committed offset.
    pub(crate) uncommitted: i64,
    /// The part of the lag that a read_committed consumer cannot read yet.
    pub(crate) held_back: i64,
    #[serde(skip)]
    pub(crate) partitions: usize,
    #[serde(skip)]
    pub(crate) offset_sum: i64,
    /// The partitions with a committed offset and readable records after it, and that offset.
    #[serde(skip)]
    pub(crate) waiting: Vec<(i32, i64)>,
}

/// A group with the topics that it reads.
#[derive(Serialize)]
pub(crate) struct GroupLag {
    pub(crate) id: String,
    pub(crate) state: &'static str,
    pub(crate) members: usize,
    #[serde(skip)]
    pub(crate) group_type: &'static str,
    #[serde(skip)]
    pub(crate) protocol_type: String,
    pub(crate) topics: Vec<TopicLag>,
}

/// Which lags to read.
#[derive(Default)]
pub(crate) struct LagQuery {
    /// Only the groups whose id contains this.
    pub(crate) id_part: String,
    /// Only the groups that read this topic, and only their lag in it.
    pub(crate) topic: Option<String>,
}

impl PartitionLag<'_> {
    /// The part of the lag at or after the last stable offset. Zero for a group that has read past that offset, because
    /// it does not wait for transactions.
    pub(super) fn held_back(&self) -> i64 {
        let stable = self.log.last_stable().0;
        if self.ignores_transactions || self.offset > Some(stable) {
            0
        } else {
            self.lag.min(self.log.high_watermark().0 - stable)
        }
    }
}

/// Does not wait for the log.
pub(crate) async fn of_groups(broker: &Context, query: LagQuery) -> Result<Vec<GroupLag>, HostError> {
    let read = pieces::groups(broker, (query, Vec::new()), |(query, all), view, group| {
        query.add(all, view.shard, group)
    });
    Ok(read.await?.1)
}

impl LagQuery {
    /// Returns the work that it took.
    fn add(&self, all: &mut Vec<GroupLag>, shard: &Shard, group: &GroupListing<'_>) -> usize {
        let id = group.group_id;
        if !id.contains(&self.id_part) || !self.may_read_topic(shard, group) {
            return group.members;
        }
        let mut topics = topics_of(shard, id);
        topics.retain(|name, _| self.topic.as_deref().is_none_or(|wanted| wanted == *name));
        let lags = in_topics(shard, id, topics.into_values());
        if self.topic.is_none() || !lags.is_empty() {
            all.push(GroupLag {
                id: id.to_owned(),
                state: group.state.name(),
                members: group.members,
                group_type: group.group_type.name(),
                protocol_type: group.protocol_type.to_owned(),
                topics: by_topic(&lags),
            });
        }
        let (offsets, _) = shard.offsets().version(id);
        ENTRIES_PER_GROUP + group.members + offsets + lags.len()
    }

    /// Rules out most groups without members by one lookup, however many offsets they have.
    fn may_read_topic(&self, shard: &Shard, group: &GroupListing<'_>) -> bool {
        let Some(name) = &self.topic else { return true };
        let Some(topic) = shard.catalog().topic_named(name).map(|topic| topic.id) else { return false };
        let mut offsets =
            shard.offsets().fetch_from(group.group_id, Some(TopicPartition { topic, partition: 0 }), false);
        group.members > 0
            || offsets.next().is_some_and(|(at, _)| at.topic == topic)
            || shard.groups().share(group.group_id).is_some()
    }
}

/// The partitions of the topics that a group reads, by topic name and number.
pub(super) fn of_group<'a>(shard: &'a Shard, group_id: &str) -> Vec<PartitionLag<'a>> {
    in_topics(shard, group_id, topics_of(shard, group_id).into_values())
}

fn in_topics<'a>(
    shard: &'a Shard,
    group_id: &str,
    topics: impl IntoIterator<Item = &'a Topic>,
) -> Vec<PartitionLag<'a>> {
    let share = shard.groups().share(group_id);
    let ignores_transactions =
        share.is_some() && !shard.catalog().group_config(group_id).share().is_read_committed;
    let position = |at: TopicPartition, log: &Partition| {
        if let Some(group) = share {
            let state = group.partitions().get(at);
            let position =
                state.and_then(|state| Some((Some(state.start().0), state.lag(log.high_watermark())?)));
            return position.unwrap_or((None, 0));
        }
        let offset = match shard.offsets().fetch(group_id, at, false) {
            OffsetLookup::Offset(committed) => Some(committed.offset.0).filter(|offset| *offset >= 0),
            _ => None,
        };
        (offset, (log.high_watermark().0 - offset.unwrap_or(0).max(log.log_start().0)).max(0))
    };
    let mut lags = Vec::new();
    for topic in topics {
        for (partition, log) in partitions(shard, topic) {
            let at = TopicPartition { topic: topic.id, partition };
            let (offset, lag) = position(at, log);
            lags.push(PartitionLag { topic: &topic.name, at, log, offset, lag, ignores_transactions });
        }
    }
    lags
}

/// Sums up the result of [`of_group`].
pub(super) fn by_topic(lags: &[PartitionLag<'_>]) -> Vec<TopicLag> {
    let sum = |lags: &[PartitionLag<'_>]| TopicLag {
        topic: lags[0].topic.to_owned(),
        partitions: lags.len(),
        lag: lags.iter().map(|one| one.lag).sum(),
        uncommitted: lags.iter().filter(|one| one.offset.is_none()).map(|one| one.lag).sum(),
        held_back: lags.iter().map(PartitionLag::held_back).sum(),
        waiting: (lags.iter().filter(|one| one.lag > one.held_back()))
            .filter_map(|one| Some((one.at.partition, one.offset?)))
            .collect(),
        // Saturate, because clients can commit arbitrary offsets.
        offset_sum: lags.iter().filter_map(|one| one.offset).fold(0, i64::saturating_add),
    };
    lags.chunk_by(|a, b| a.at.topic == b.at.topic).map(sum).collect()
}

fn topics_of<'a>(shard: &'a Shard, group_id: &str) -> BTreeMap<&'a str, &'a Topic> {
    let groups = shard.groups();
    let catalog = shard.catalog();
    let mut ids: Vec<_> = shard.offsets().fetch_all(group_id, false).map(|(at, _)| at.topic).collect();
    let id_of = |name: &str| Some(catalog.topic_named(name)?.id);
    if let Some(group) = groups.share(group_id) {
        ids.extend(group.partitions().topics());
    } else if let Some(group) = groups.streams(group_id) {
        let inputs =
            group.members().flat_map(|thread| group.input_partitions(&thread.target, false, catalog));
        ids.extend(inputs.filter_map(|(name, _)| id_of(&name)));
    } else if let Some(group) = groups.describe_consumer(group_id, catalog) {
        ids.extend(group.members.iter().flat_map(|member| member.target).map(|at| at.topic));
    } else if let Some(group) = groups.describe(group_id).filter(|group| group.protocol_type == "consumer") {
        let assignments = group
            .members
            .iter()
            .flat_map(|member| ConsumerProtocolAssignment::from_versioned_bytes(&member.assignment));
        ids.extend(
            assignments.flat_map(|(_, one)| one.assigned_partitions).filter_map(|one| id_of(&one.topic)),
        );
    }
    ids.dedup();
    ids.into_iter().filter_map(|id| catalog.topic(id)).map(|topic| (topic.name.as_str(), topic)).collect()
}

/// What a reset of a group's offsets starts from.
pub(crate) struct GroupPositions {
    pub(crate) members: usize,
    pub(crate) is_share: bool,
    pub(crate) partitions: Vec<Position>,
}

/// The offset of a group in a partition, and the bounds of the partition.
pub(crate) struct Position {
    pub(crate) topic: String,
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
    pub(crate) offset: Option<i64>,
    pub(crate) start: i64,
    pub(crate) end: i64,
}

/// None if there is no group of that id.
pub(crate) async fn positions(broker: &Context, id: String) -> Result<Option<GroupPositions>, HostError> {
    let position = |one: PartitionLag<'_>| Position {
        topic: one.topic.to_owned(),
        topic_id: one.at.topic,
        partition: one.at.partition,
        offset: one.offset,
        start: one.log.log_start().0,
        end: one.log.high_watermark().0,
    };
    let read = broker.host().read(move |shard, _| {
        Some(GroupPositions {
            members: shard.groups().list_from(&id).next().filter(|group| group.group_id == id)?.members,
            is_share: shard.groups().share(&id).is_some(),
            partitions: of_group(shard, &id).into_iter().map(position).collect(),
        })
    });
    read.await
}
