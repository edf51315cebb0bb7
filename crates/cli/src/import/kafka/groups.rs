//! Copies the positions of groups. Members do not move: they join again.

use super::source::check;
use super::{Importer, topics};
use crate::failure::Failure;
use ottla_client::{Client, ClientError, CommittedOffset as SourceOffset, Coordinator, GroupOffset};
use ottla_core::Shard;
use ottla_core::groups::share::SetStartOffsets;
use ottla_core::offsets::OffsetLookup;
use ottla_types::record::{CommittedOffset, GroupDeleted, LogRecord, OffsetsCommitted};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as ShareQuery;
use ottla_wire::messages::list_groups_response::ListedGroup;
use ottla_wire::messages::{DescribeShareGroupOffsetsRequest, ListGroupsRequest};
use std::collections::BTreeMap;

/// Offsets in one record. Each may have 4 KiB of metadata.
const OFFSETS_AT_ONCE: usize = 256;

/// Which offsets are read and written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OffsetRead {
    /// The committed ones, as far as the copy has others.
    Changes,
    /// All committed ones, so that their retention counts from this moment.
    All,
    /// The same, once no transaction holds any.
    Stable,
}

#[derive(PartialEq, Eq)]
struct Positions {
    is_share: bool,
    /// Each with its metadata.
    offsets: BTreeMap<TopicPartition, (Offset, String)>,
}

impl Importer {
    /// Returns the groups with members that would be cut off from their topics.
    pub(super) async fn copy_groups(&mut self, read: OffsetRead) -> Result<Vec<String>, Failure> {
        let client = &self.source.client;
        let topics = self.target.read(topics::of_copy).await?;
        let of_copy = |SourceOffset { offset, metadata }| {
            let topic = topics.get(&offset.topic).filter(|topic| offset.partition < topic.partitions)?;
            Some((
                TopicPartition { topic: topic.id, partition: offset.partition },
                (Offset(offset.offset), metadata),
            ))
        };
        let mut wanted = BTreeMap::new();
        let mut active = Vec::new();
        for (id, group) in client.retrying("the groups of the source", || list(client)).await? {
            let is_share = group.group_type.eq_ignore_ascii_case("share");
            let offsets = match is_share {
                true => client.retrying("the offsets of a share group", || share_offsets(client, &id)).await,
                false => client.committed_so_far(&id).await,
            };
            let offsets = self.report.optional(&format!("group {id:?}"), offsets)?.unwrap_or_default();
            let mut offsets: BTreeMap<_, _> = offsets.into_iter().filter_map(of_copy).collect();
            let has_members =
                !["Empty", "Dead"].iter().any(|state| group.group_state.eq_ignore_ascii_case(state));
            if has_members && (self.source.pattern().is_none() || !offsets.is_empty()) {
                active.push(id.clone());
            } else if read == OffsetRead::Stable && !is_share && !offsets.is_empty() {
                offsets =
                    client.committed_offsets(&id, None).await?.into_iter().filter_map(of_copy).collect();
            }
            if !offsets.is_empty() {
                wanted.insert(id, Positions { is_share, offsets });
            }
        }
        self.store_groups(wanted, read).await?;
        Ok(active)
    }

    async fn store_groups(
        &self,
        mut wanted: BTreeMap<String, Positions>,
        read: OffsetRead,
    ) -> Result<(), Failure> {
        let mut records = Vec::new();
        for (group_id, current) in self.target.read(groups_of_copy).await? {
            if read == OffsetRead::Changes && wanted.get(&group_id) == Some(&current) {
                wanted.remove(&group_id);
            } else {
                records.push(GroupDeleted { group_id }.into());
            }
        }
        let now = self.target.wall().await?;
        let (shares, consumers): (Vec<_>, Vec<_>) = wanted.into_iter().partition(|(_, group)| group.is_share);
        records.extend(consumers.into_iter().flat_map(|(id, positions)| commits(&id, positions, now)));
        self.target.append(records).await?;
        for (id, positions) in shares {
            let starts = positions.offsets.into_iter().map(|(at, (offset, _))| (at, offset)).collect();
            let set =
                self.target.submit(SetStartOffsets { group_id: id.clone(), starts, is_reset: true }).await?;
            set.map_err(|error| Failure::new(format!("share group {id:?} cannot be copied: {error}")))?;
        }
        Ok(())
    }
}

/// The offsets lose their leader epoch. A consumer with a higher one than its partition would wait without end.
fn commits(group_id: &str, positions: Positions, at: Millis) -> Vec<LogRecord> {
    let committed = |(partition, (offset, metadata))| {
        (partition, CommittedOffset { offset, leader_epoch: -1, metadata, at })
    };
    let offsets: Vec<_> = positions.offsets.into_iter().map(committed).collect();
    let chunks = offsets.chunks(OFFSETS_AT_ONCE);
    chunks
        .map(|some| OffsetsCommitted { group_id: group_id.to_owned(), offsets: some.to_vec() }.into())
        .collect()
}

fn groups_of_copy(shard: &Shard) -> Vec<(String, Positions)> {
    let positions = |id: &str| match shard.groups().share(id) {
        Some(group) => {
            let starts =
                group.partitions().iter().map(|(at, partition)| (*at, (partition.start(), String::new())));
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

async fn list(client: &Client) -> Result<BTreeMap<String, ListedGroup>, ClientError> {
    let before = coordinators(client).await?;
    let mut groups = BTreeMap::new();
    for broker in client.brokers().await? {
        let response = client.call(broker, ListGroupsRequest::default()).await?;
        check(response.error_code, "ListGroups", || "the groups".to_owned())?;
        groups.extend(response.groups.into_iter().map(|group| (group.group_id.to_string(), group)));
    }
    // No broker lists a group whose coordinator is absent or has moved meanwhile.
    if before.iter().any(|(leader, _)| *leader < 0) || before != coordinators(client).await? {
        check(ottla_wire::ErrorCode::COORDINATOR_NOT_AVAILABLE.0, "ListGroups", || "the groups".to_owned())?;
    }
    Ok(groups)
}

/// The leader and its epoch of each partition of the offsets topic, if the user may see it.
async fn coordinators(client: &Client) -> Result<Vec<(i32, i32)>, ClientError> {
    let topic =
        client.topics().await?.into_iter().find(|topic| topic.name == ottla_core::catalog::OFFSETS_TOPIC);
    Ok(topic
        .iter()
        .flat_map(|topic| topic.partitions.values())
        .map(|one| (one.leader, one.leader_epoch))
        .collect())
}

async fn share_offsets(client: &Client, id: &str) -> Result<Vec<SourceOffset>, ClientError> {
    let check = |code| check(code, "DescribeShareGroupOffsets", || format!("group {id:?}"));
    let groups = vec![ShareQuery { group_id: id.into(), topics: None, ..Default::default() }];
    let request = DescribeShareGroupOffsetsRequest { groups, ..Default::default() };
    let coordinator = client.coordinator(Coordinator::Group, id).await?;
    let group = client.call(coordinator, request).await?.groups.pop().unwrap_or_default();
    check(group.error_code)?;
    let mut offsets = Vec::new();
    for topic in &group.topics {
        for row in &topic.partitions {
            check(row.error_code)?;
            let topic = topic.topic_name.to_string();
            let offset = GroupOffset { topic, partition: row.partition_index, offset: row.start_offset };
            offsets.push(SourceOffset { offset, metadata: String::new() });
        }
    }
    Ok(offsets)
}
