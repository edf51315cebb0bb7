//! Copies the positions of groups. Members do not move: they join again.

use super::Importer;
use super::group_listing::{self, SourceGroup};
use super::source::check;
use super::topics::{self, CopyTopic};
use crate::failure::ImportFailure;
use crate::target::commits;
use ottla_client::{Client, ClientError, CommittedOffset as SourceOffset, GroupOffset, Node};
use ottla_core::Shard;
use ottla_core::groups::empty_consumer_group;
use ottla_core::groups::share::SetStartOffsets;
use ottla_core::offsets::OffsetLookup;
use ottla_types::record::{GroupDeleted, LogRecord};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::messages::DescribeShareGroupOffsetsRequest;
use ottla_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as ShareQuery;
use std::collections::{BTreeMap, BTreeSet};

/// Which offsets are read and written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OffsetRead {
    /// The committed offsets of groups that differ in the copy.
    Changes,
    /// All committed offsets, so that their retention period starts over.
    All,
    /// Like `All`, but waits until no offsets are pending in a transaction.
    Stable,
}

#[derive(PartialEq, Eq)]
struct Positions {
    is_share: bool,
    /// Each with its metadata.
    offsets: BTreeMap<TopicPartition, (Offset, String)>,
}

/// What the source has revealed of its groups.
#[derive(Default)]
struct SourceGroups {
    positions: BTreeMap<String, Positions>,
    /// The groups with members that would be cut off from their topics.
    active: Vec<String>,
    /// The active groups that use the KIP-848 protocol.
    active_consumers: Vec<String>,
    /// The groups whose offsets the source refused to return.
    refused: BTreeSet<String>,
    /// Whether the listing is complete, meaning that an unlisted group does not exist.
    is_complete: bool,
}

/// How the groups of the source relate to those of a finished copy.
#[derive(Default)]
pub(super) struct GroupChanges {
    /// The groups with members in the source.
    pub(super) active: Vec<String>,
    /// The groups that have other offsets in the source, and have not committed on the copy.
    pub(super) updated: Vec<String>,
    /// The records that give those groups the offsets of the source.
    pub(super) commits: Vec<LogRecord>,
    /// The other groups that are further ahead in the source.
    pub(super) advanced: Vec<String>,
    /// The remaining groups that differ.
    pub(super) changed: Vec<String>,
}

type ListedOffsets = Vec<(SourceGroup, Result<Vec<SourceOffset>, ClientError>)>;

impl Importer {
    /// Commits the offsets at the time `now`. Returns the groups with members that would be cut off from their topics.
    pub(super) async fn copy_groups(
        &mut self,
        read: OffsetRead,
        now: Millis,
    ) -> Result<Vec<String>, ImportFailure> {
        let SourceGroups { mut positions, active, active_consumers, refused, is_complete } =
            self.read_groups(read).await?;
        let mut records = Vec::new();
        for (group_id, current) in self.target.read(groups_of_copy).await? {
            // A group that this run cannot see keeps what an earlier import has copied.
            let is_hidden =
                !positions.contains_key(&group_id) && (!is_complete || refused.contains(&group_id));
            if is_hidden || (read == OffsetRead::Changes && positions.get(&group_id) == Some(&current)) {
                positions.remove(&group_id);
            } else {
                records.push(GroupDeleted { group_id }.into());
            }
        }
        if read != OffsetRead::Changes {
            // A member that keeps running rejoins after `UNKNOWN_MEMBER_ID`, but fails after `GROUP_ID_NOT_FOUND`.
            records.extend(active_consumers.into_iter().map(|id| empty_consumer_group(id).into()));
        }
        let (shares, consumers): (Vec<_>, Vec<_>) =
            positions.into_iter().partition(|(_, group)| group.is_share);
        records.extend(consumers.into_iter().flat_map(|(id, group)| commits(&id, group.offsets, now)));
        self.target.append(records).await?;
        for (id, positions) in shares {
            let starts = positions.offsets.into_iter().map(|(at, (offset, _))| (at, offset)).collect();
            let set =
                self.target.submit(SetStartOffsets { group_id: id.clone(), starts, is_reset: true }).await?;
            set.map_err(|error| ImportFailure::new(format!("share group {id:?} cannot be copied: {error}")))?;
        }
        Ok(active)
    }

    /// Changes nothing.
    pub(super) async fn compare_groups(&mut self, read: OffsetRead) -> Result<GroupChanges, ImportFailure> {
        let SourceGroups { positions, active, .. } = self.read_groups(read).await?;
        let finished = self.state.caught_up;
        let copies = BTreeMap::from_iter(self.target.read(groups_of_copy).await?);
        let used = self.target.read(move |shard| used_groups(shard, finished)).await?;
        let mut changes = GroupChanges { active, ..GroupChanges::default() };
        for (id, source) in positions {
            let in_copy = |at| copies.get(&id)?.offsets.get(at);
            if source.offsets.iter().all(|(at, position)| in_copy(at) == Some(position)) {
                continue;
            }
            let is_ahead =
                |(at, (offset, _)): (_, &(Offset, _))| in_copy(at).is_none_or(|own| own.0 < *offset);
            if !source.is_share && !used.contains(&id) {
                changes.commits.extend(commits(&id, source.offsets.clone(), finished));
                changes.updated.push(id);
            } else if source.offsets.iter().any(is_ahead) {
                changes.advanced.push(id);
            } else {
                changes.changed.push(id);
            }
        }
        Ok(changes)
    }

    async fn read_groups(&mut self, read: OffsetRead) -> Result<SourceGroups, ImportFailure> {
        let client = &self.source.client;
        let topics = self.target.read(topics::of_copy).await?;
        let listed =
            client.retrying("the groups of the source", || list_offsets(client, &topics, read)).await;
        let Some(listed) = self.report.essential("the groups".to_owned(), listed)? else {
            return Ok(SourceGroups::default());
        };
        let sees_all =
            client.retrying("the user's permissions", || group_listing::sees_all_groups(client)).await;
        let is_complete = self.report.essential("groups that may be hidden".to_owned(), sees_all)?;
        if is_complete == Some(false) {
            let why = "the user may describe neither the cluster nor all groups";
            self.report.miss("groups that may be hidden".to_owned(), why);
        }
        let of_copy = |SourceOffset { offset, metadata }| {
            let topic = topics.get(&offset.topic).filter(|topic| topic.end(offset.partition).is_some())?;
            Some((
                TopicPartition { topic: topic.id, partition: offset.partition },
                (Offset(offset.offset), metadata),
            ))
        };
        let mut groups = SourceGroups { is_complete: is_complete == Some(true), ..SourceGroups::default() };
        for (SourceGroup { id, is_share, is_consumer, has_members }, offsets) in listed {
            let offsets = self.report.essential(format!("group {id:?}"), offsets)?;
            groups.refused.extend(offsets.is_none().then(|| id.clone()));
            let offsets: BTreeMap<_, _> = offsets.into_iter().flatten().filter_map(of_copy).collect();
            if has_members && (self.source.pattern().is_none() || !offsets.is_empty()) {
                groups.active.push(id.clone());
                groups
                    .active_consumers
                    .extend((is_consumer && !groups.refused.contains(&id)).then(|| id.clone()));
            }
            if !offsets.is_empty() {
                groups.positions.insert(id, Positions { is_share, offsets });
            }
        }
        groups.active.sort();
        Ok(groups)
    }
}

/// Fails as a whole if any group has a retriable error.
async fn list_offsets(
    client: &Client,
    topics: &BTreeMap<String, CopyTopic>,
    read: OffsetRead,
) -> Result<ListedOffsets, ClientError> {
    let mut listed = ListedOffsets::new();
    for (broker, groups) in group_listing::list(client).await? {
        let mut offsets = consumer_offsets(client, broker, &groups, topics, read).await?;
        for group in groups {
            let found = match group.is_share {
                true => share_offsets(client, broker, &group.id, topics).await,
                false => offsets.remove(&group.id).unwrap_or(Ok(Vec::new())),
            };
            match found {
                Err(error) if error.is_retriable() => return Err(error),
                found => listed.push((group, found)),
            }
        }
    }
    Ok(listed)
}

/// Queries most groups only once, because brokers before Kafka 3.0 need a separate request per group.
async fn consumer_offsets(
    client: &Client,
    coordinator: Node,
    groups: &[SourceGroup],
    topics: &BTreeMap<String, CopyTopic>,
    read: OffsetRead,
) -> Result<BTreeMap<String, Result<Vec<SourceOffset>, ClientError>>, ClientError> {
    let consumers = || groups.iter().filter(|group| !group.is_share);
    let idle = consumers().filter(|group| read == OffsetRead::Stable && !group.has_members);
    let idle = Vec::from_iter(idle.map(|group| group.id.clone()));
    let mut offsets = client.committed_offsets_of_groups(coordinator, &idle, true).await?;
    let others = consumers().filter(|group| offsets.get(&group.id).is_none_or(Result::is_err));
    let others = Vec::from_iter(others.map(|group| group.id.clone()));
    for (id, found) in client.committed_offsets_of_groups(coordinator, &others, false).await? {
        // Wait for stable offsets only in idle groups that read a copied topic. Other groups may always have a
        // transaction open.
        let is_copied = found.iter().flatten().any(|one| topics.contains_key(&one.offset.topic));
        if !(is_copied && offsets.contains_key(&id)) {
            offsets.insert(id, found);
        }
    }
    Ok(offsets)
}

fn groups_of_copy(shard: &Shard) -> Vec<(String, Positions)> {
    let positions = |id: &str| match shard.groups().share(id) {
        Some(group) => {
            let starts =
                group.partitions().iter().map(|(at, partition)| (at, (partition.start(), String::new())));
            Positions { is_share: true, offsets: starts.collect() }
        }
        None => {
            let offsets = shard.offsets().fetch_all(id, false).filter_map(|(at, found)| match found {
                OffsetLookup::Offset(committed) => Some((at, (committed.offset, committed.metadata.clone()))),
                OffsetLookup::None | OffsetLookup::Unstable => None,
            });
            Positions { is_share: false, offsets: offsets.collect() }
        }
    };
    shard.groups().ids().map(|id| (id.to_owned(), positions(id))).collect()
}

/// The groups that may have run on the copy. A share group does not remember when it has moved.
fn used_groups(shard: &Shard, finished: Millis) -> BTreeSet<String> {
    let is_used = |id: &&str| {
        let is_later = |found| matches!(found, OffsetLookup::Offset(committed) if committed.at != finished);
        shard.groups().share(id).is_some()
            || shard.offsets().fetch_all(id, false).any(|(_, found)| is_later(found))
    };
    shard.groups().ids().filter(is_used).map(str::to_owned).collect()
}

async fn share_offsets(
    client: &Client,
    coordinator: Node,
    id: &str,
    copies: &BTreeMap<String, CopyTopic>,
) -> Result<Vec<SourceOffset>, ClientError> {
    let check = |code| check(code, "DescribeShareGroupOffsets", || format!("group {id:?}"));
    let groups = vec![ShareQuery { group_id: id.into(), topics: None, ..Default::default() }];
    let request = DescribeShareGroupOffsetsRequest { groups, ..Default::default() };
    let group = client.call(coordinator, request).await?.groups.pop().unwrap_or_default();
    check(group.error_code)?;
    let mut offsets = Vec::new();
    for topic in &group.topics {
        for row in &topic.partitions {
            check(row.error_code)?;
            let topic = topic.topic_name.to_string();
            // Kafka's start offset can trail records that are already acknowledged. If the lag is zero, every record in
            // the copy has been acknowledged, so start at its end.
            let end = copies
                .get(&topic)
                .and_then(|copy| copy.end(row.partition_index))
                .filter(|_| row.lag == 0 && row.start_offset >= 0);
            let start = end.map_or(row.start_offset, |end| end.0.max(row.start_offset));
            let offset = GroupOffset { topic, partition: row.partition_index, offset: start };
            offsets.push(SourceOffset { offset, metadata: String::new() });
        }
    }
    Ok(offsets)
}
