//! Groups, and one group with its members and committed offsets.

mod share;
mod streams;

pub(crate) use share::QueueDetail;

use super::blocking::{AwaitedTransaction, Blocker, OpenTransactions};
use super::lag::{self, GroupLag, LagQuery, PartitionLag};
use super::lag_age::{AGE_READ_TIME, MAX_AGE_READS, OldestUnread};
use super::records;
use crate::format::ByteText;
use crate::user::User;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::catalog::Catalog;
use ottla_core::groups::{ConsumerGroupView, ConsumerView, GroupState, GroupView, MemberView, member_epoch};
use ottla_core::offsets::OffsetLookup;
use ottla_types::{ProducerId, TopicPartition};
use ottla_wire::messages::{ConsumerProtocolAssignment, Message};
use serde::Serialize;
use std::collections::BTreeSet;

/// The maximum number of bytes shown for an assignment that is not in the consumer protocol's format.
const MAX_SHOWN_BYTES: usize = 1000;
/// The maximum number of missing topics listed by name.
const MAX_NAMED_TOPICS: usize = 5;

/// A group in the list of groups.
#[derive(Serialize)]
pub(crate) struct GroupRow {
    pub(crate) id: String,
    pub(crate) group_type: &'static str,
    pub(crate) state: &'static str,
    pub(crate) protocol_type: String,
    pub(crate) members: usize,
    /// Partitions of the topics that the group reads.
    pub(crate) partitions: usize,
    pub(crate) lag: i64,
    /// The part of the lag that a read_committed consumer cannot read yet.
    pub(crate) held_back: i64,
}

/// One group.
#[derive(Default)]
pub(crate) struct GroupDetail {
    pub(crate) state: &'static str,
    pub(crate) protocol_type: String,
    /// The assignment strategy; empty unless the group is stable.
    pub(crate) protocol: String,
    /// None for a classic group.
    pub(crate) epochs: Option<Epochs>,
    /// What keeps the group from making progress.
    pub(crate) waiting_for: Option<String>,
    pub(crate) members: Vec<MemberRow>,
    pub(crate) offsets: Vec<OffsetRow>,
    pub(crate) awaited_transactions: Vec<AwaitedTransaction>,
    /// Set for a share group.
    pub(crate) queue: Option<QueueDetail>,
    /// Whether the group reads topics that the user may not describe.
    pub(crate) has_hidden_topics: bool,
}

/// The epochs of a group whose assignment the broker computes.
#[derive(Serialize)]
pub(crate) struct Epochs {
    pub(crate) group: i32,
    pub(crate) assignment: i32,
}

/// How far a member is on its way to its target assignment.
#[derive(Default, Serialize)]
pub(crate) struct MemberProgress {
    pub(crate) epoch: i32,
    pub(crate) is_classic: bool,
    pub(crate) revoking: Vec<TopicAssignment>,
    pub(crate) target: Vec<TopicAssignment>,
    /// The input partitions of the standby tasks of a stream thread.
    pub(crate) standby: Vec<TopicAssignment>,
}

/// A member of a group.
#[derive(Serialize)]
pub(crate) struct MemberRow {
    pub(crate) member_id: String,
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) client_host: String,
    /// The assigned partitions by topic, if the group uses the consumer protocol.
    pub(crate) assignment: Vec<TopicAssignment>,
    /// The raw assignment, if it is not in the consumer protocol's format.
    pub(crate) raw: Option<ByteText>,
    /// None in a classic group.
    pub(crate) progress: Option<MemberProgress>,
}

/// The partitions of a topic that are assigned to a member.
#[derive(PartialEq, Serialize)]
pub(crate) struct TopicAssignment {
    pub(crate) topic: String,
    pub(crate) partitions: Vec<i32>,
}

/// The position of a group in a partition.
#[derive(Serialize)]
pub(crate) struct OffsetRow {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    /// None if the group has not committed an offset.
    pub(crate) offset: Option<i64>,
    pub(crate) high_watermark: i64,
    /// Without a commit it counts from the start of the partition.
    pub(crate) lag: i64,
    /// The part of the lag that a read_committed consumer cannot read yet.
    pub(crate) held_back: i64,
    pub(crate) held: Option<Blocker>,
    #[serde(skip)]
    pub(crate) oldest_unread: Option<OldestUnread>,
    /// The age of the first unread record.
    pub(crate) lag_seconds: Option<i64>,
    /// How long the offset has stayed the same in spite of lag, if that is unusually long.
    pub(crate) stuck_seconds: Option<i64>,
    pub(crate) metadata: String,
    pub(crate) committed_ms: Option<i64>,
    /// Producers whose open transactions stage another offset for the partition.
    pub(crate) staged_by: Vec<i64>,
}

/// The groups whose id contains `filter`, limited to the groups and topics that the user may describe.
pub(crate) async fn list(broker: &Context, user: User, filter: String) -> Result<Vec<GroupRow>, HostError> {
    let groups = lag::of_groups(broker, LagQuery { id_part: filter, topic: None }).await?;
    broker.host().settled().await?;
    let visible = groups.into_iter().filter(|group| user.sees_group(&group.id));
    Ok(visible.map(|group| GroupRow::of(&user, group)).collect())
}

/// One group, without the topics that the user may not describe; none if there is no group of that id.
pub(crate) async fn find(broker: &Context, user: User, id: String) -> Result<Option<GroupDetail>, HostError> {
    let read = broker.host().read(move |shard, now| {
        let mut lags = lag::of_group(shard, &id);
        let has_hidden_topics = hide_topics(&mut lags, &user);
        let open = OpenTransactions::new(shard, now);
        let held = lags.iter().filter(|one| one.held_back() > 0);
        let holders = held.filter_map(|one| open.blocker(one.log)?.producer_id).map(ProducerId).collect();
        let awaited_transactions = open.awaited(&holders, &shard.offsets().stagers_of(&id).collect());
        let detail = match shard.groups().share(&id) {
            Some(group) => share::detail(shard, &user, group, now),
            None => GroupDetail::of(shard, &user, &id, offset_rows(shard, &id, lags, &open))?,
        };
        Some(GroupDetail { has_hidden_topics, awaited_transactions, ..detail }.restricted_to(&user))
    });
    Ok(read.await?.map(GroupDetail::with_missing_members))
}

/// Sets the lag in seconds. With a slow disk, some of the figures remain estimates.
pub(crate) async fn add_lag_seconds(broker: &Context, rows: &mut [OffsetRow]) -> Result<(), HostError> {
    let is_estimate = |row: &&mut OffsetRow| row.oldest_unread.is_some_and(|oldest| oldest.is_estimate);
    let refine = async {
        for row in rows.iter_mut().filter(is_estimate).take(MAX_AGE_READS) {
            let read = OldestUnread::in_batches(broker, &row.topic, row.partition, row.offset.unwrap_or(0));
            row.oldest_unread = read.await.unwrap_or(row.oldest_unread);
        }
    };
    let _ = tokio::time::timeout(AGE_READ_TIME, refine).await;
    let now = broker.host().peek(|shard, now, _| shard.wall(now)).await?;
    for row in rows {
        row.lag_seconds = row.oldest_unread.map(|oldest| (now.0 - oldest.timestamp_ms).max(0) / 1000);
    }
    Ok(())
}

/// Takes back `stuck_seconds` where only aborted records and markers remain, which most consumers never commit.
pub(crate) async fn clear_false_standstills(broker: &Context, rows: &mut [OffsetRow]) {
    let check = async {
        for row in rows.iter_mut().filter(|row| row.stuck_seconds.is_some()) {
            let unread = row.offset.unwrap_or(0)..row.high_watermark;
            if matches!(records::has_visible(broker, &row.topic, row.partition, unread).await, Ok(false)) {
                row.stuck_seconds = None;
            }
        }
    };
    let _ = tokio::time::timeout(AGE_READ_TIME, check).await;
}

/// Removes the topics that the user may not describe. Returns whether there were any.
fn hide_topics(lags: &mut Vec<PartitionLag<'_>>, user: &User) -> bool {
    let topics = lags.chunk_by(|a, b| a.at.topic == b.at.topic).map(|same| same[0].topic);
    let hidden: BTreeSet<&str> = topics.filter(|topic| !user.sees_topic(topic)).collect();
    lags.retain(|one| !hidden.contains(one.topic));
    !hidden.is_empty()
}

impl GroupDetail {
    /// Describes any kind of group other than a share group.
    fn of(shard: &Shard, user: &User, id: &str, offsets: Vec<OffsetRow>) -> Option<GroupDetail> {
        if let Some(group) = shard.groups().streams(id) {
            return Some(GroupDetail { offsets, ..streams::detail(group, user, shard.catalog()) });
        }
        if let Some(group) = shard.groups().describe_consumer(id, shard.catalog()) {
            return Some(GroupDetail::of_consumer_group(&group, user, shard.catalog(), offsets));
        }
        let GroupView { state, protocol_type, protocol, members } = shard.groups().describe(id)?;
        let members = members.into_iter().map(|member| MemberRow::of(member, &protocol_type)).collect();
        let waiting_for = match state {
            GroupState::PreparingRebalance => Some("all members to send JoinGroup".to_owned()),
            GroupState::CompletingRebalance => Some("the leader to send the assignment".to_owned()),
            _ => None,
        };
        Some(GroupDetail {
            state: state.name(),
            protocol_type,
            protocol,
            waiting_for,
            members,
            offsets,
            ..GroupDetail::default()
        })
    }

    /// Leaves out the assigned topics and the transactional ids that the user may not describe.
    fn restricted_to(mut self, user: &User) -> GroupDetail {
        for member in &mut self.members {
            let planned = member.progress.iter_mut();
            let planned = planned.flat_map(|one| [&mut one.revoking, &mut one.target, &mut one.standby]);
            for topics in planned.chain([&mut member.assignment]) {
                topics.retain(|one| user.sees_topic(&one.topic));
            }
        }
        self.offsets.iter_mut().flat_map(|one| &mut one.held).for_each(|held| held.restrict_to(user));
        for awaited in &mut self.awaited_transactions {
            awaited.transactional_id.take_if(|id| !user.sees_transactional_id(id));
        }
        self
    }

    /// Reports an empty group with lag as waiting for a member, unless it is already waiting for something else.
    fn with_missing_members(mut self) -> GroupDetail {
        if self.members.is_empty() && self.offsets.iter().any(|row| row.lag > 0) {
            self.waiting_for.get_or_insert_with(|| "a member to join".to_owned());
        }
        self
    }

    fn of_consumer_group(
        group: &ConsumerGroupView<'_>,
        user: &User,
        catalog: &Catalog,
        offsets: Vec<OffsetRow>,
    ) -> GroupDetail {
        let members: Vec<_> =
            group.members.iter().map(|member| MemberRow::of_consumer(member, catalog)).collect();
        GroupDetail {
            state: group.state.name(),
            protocol_type: "consumer".to_owned(),
            protocol: group.assignor.to_owned(),
            epochs: Some(Epochs { group: group.group_epoch, assignment: group.assignment_epoch }),
            waiting_for: waiting_for(group.state, group.assignment_epoch, &members)
                .or_else(|| missing_topics(group, user, catalog)),
            members,
            offsets,
            ..GroupDetail::default()
        }
    }
}

/// The topics that members subscribe to by name and that do not exist.
fn missing_topics(group: &ConsumerGroupView<'_>, user: &User, catalog: &Catalog) -> Option<String> {
    let subscribed = group.members.iter().flat_map(|member| &member.metadata.topics).map(String::as_str);
    let mut missing: BTreeSet<&str> = subscribed.filter(|name| catalog.topic_named(name).is_none()).collect();
    missing.retain(|name| user.sees_topic(name));
    let names = missing.iter().take(MAX_NAMED_TOPICS).copied().collect::<Vec<_>>().join(", ");
    let rest = match missing.len().saturating_sub(MAX_NAMED_TOPICS) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    (!missing.is_empty())
        .then(|| format!("its topics, because subscribed topics do not exist: {names}{rest}"))
}

/// What keeps a consumer or streams group from becoming stable; the cause that takes longest comes first.
fn waiting_for(state: GroupState, assignment_epoch: i32, members: &[MemberRow]) -> Option<String> {
    let first = |what: &str, applies: &dyn Fn(&MemberRow, &MemberProgress) -> bool| {
        let member = members
            .iter()
            .find(|member| member.progress.as_ref().is_some_and(|progress| applies(member, progress)))?;
        Some(format!("member {} to {what}", member.member_id))
    };
    first("revoke partitions", &|_, progress| !progress.revoking.is_empty())
        .or_else(|| {
            first("restart, or its session to expire", &|_, progress| {
                progress.epoch == member_epoch::LEAVE_TEMPORARILY
            })
        })
        .or_else(|| {
            (state == GroupState::Assigning).then(|| "a heartbeat after the assignment interval".to_owned())
        })
        .or_else(|| first("receive the new assignment", &|_, progress| progress.epoch < assignment_epoch))
        .or_else(|| {
            first("take its new partitions", &|member, progress| member.assignment != progress.target)
        })
}

impl GroupRow {
    fn of(user: &User, group: GroupLag) -> GroupRow {
        let GroupLag { id, state, members, group_type, protocol_type, mut topics } = group;
        topics.retain(|one| user.sees_topic(&one.topic));
        GroupRow {
            id,
            group_type,
            state,
            protocol_type,
            members,
            partitions: topics.iter().map(|one| one.partitions).sum(),
            lag: topics.iter().map(|one| one.lag).sum(),
            held_back: topics.iter().map(|one| one.held_back).sum(),
        }
    }
}

fn offset_rows(
    shard: &Shard,
    group_id: &str,
    lags: Vec<PartitionLag<'_>>,
    open: &OpenTransactions<'_>,
) -> Vec<OffsetRow> {
    let row = |one: PartitionLag<'_>| {
        let committed = match shard.offsets().fetch(group_id, one.at, false) {
            OffsetLookup::Offset(committed) => Some(committed),
            _ => None,
        };
        OffsetRow {
            topic: one.topic.to_owned(),
            partition: one.at.partition,
            offset: one.offset,
            high_watermark: one.log.high_watermark().0,
            lag: one.lag,
            held_back: one.held_back(),
            held: open.blocker(one.log).filter(|_| one.held_back() > 0),
            oldest_unread: OldestUnread::in_index(one.log, one.offset.unwrap_or(0)),
            lag_seconds: None,
            stuck_seconds: None,
            metadata: committed.map(|committed| committed.metadata.clone()).unwrap_or_default(),
            committed_ms: committed.map(|committed| committed.at.0),
            staged_by: shard.offsets().stagers(group_id, one.at).map(|producer| producer.0).collect(),
        }
    };
    lags.into_iter().map(row).collect()
}

impl MemberRow {
    fn of_consumer(member: &ConsumerView<'_>, catalog: &Catalog) -> MemberRow {
        let by_topic = |sorted| TopicAssignment::list(sorted, catalog);
        let metadata = member.metadata;
        MemberRow {
            member_id: metadata.member_id.clone(),
            instance_id: metadata.instance_id.clone(),
            client_id: metadata.client_id.clone(),
            client_host: metadata.client_host.clone(),
            assignment: by_topic(&member.assigned),
            raw: None,
            progress: Some(MemberProgress {
                epoch: member.epoch,
                is_classic: metadata.classic.is_some(),
                revoking: by_topic(&member.revoking),
                target: by_topic(member.target),
                standby: Vec::new(),
            }),
        }
    }

    fn of(member: MemberView, protocol_type: &str) -> MemberRow {
        let consumer = (protocol_type == "consumer")
            .then(|| ConsumerProtocolAssignment::from_versioned_bytes(&member.assignment).ok())
            .flatten();
        let raw = consumer.is_none() && !member.assignment.is_empty();
        let topics = consumer.into_iter().flat_map(|(_, assignment)| assignment.assigned_partitions);
        let assignment = topics.map(|topic| TopicAssignment {
            topic: topic.topic.to_string(),
            partitions: topic.partitions.iter().collect(),
        });
        MemberRow {
            assignment: assignment.collect(),
            raw: raw.then(|| ByteText::new(&member.assignment, MAX_SHOWN_BYTES)),
            progress: None,
            member_id: member.member_id,
            instance_id: member.instance_id,
            client_id: member.client_id,
            client_host: member.client_host,
        }
    }
}

impl TopicAssignment {
    fn list(sorted: &[TopicPartition], catalog: &Catalog) -> Vec<TopicAssignment> {
        catalog
            .by_topic(sorted)
            .map(|(topic, partitions)| TopicAssignment { topic: topic.name.clone(), partitions })
            .collect()
    }

    /// The partition numbers, separated by commas.
    pub(crate) fn numbers(&self) -> String {
        self.partitions.iter().map(i32::to_string).collect::<Vec<_>>().join(", ")
    }
}
