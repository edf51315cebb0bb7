//! A share group with its partitions, its records in flight, and its dead-letter queue.

use super::{Epochs, GroupDetail, MemberProgress, MemberRow, TopicAssignment};
use crate::shard::topics::name_of;
use crate::user::User;
use ottla_core::Shard;
use ottla_core::config::ShareConfig;
use ottla_core::groups::share::{ShareGroup, SharePartition};
use ottla_core::partitions::Partition;
use ottla_types::{Millis, TopicPartition};
use serde::Serialize;

/// The most rows of each table.
const MAX_ROWS: usize = 500;

/// What only a share group has.
#[derive(Serialize)]
pub(crate) struct QueueDetail {
    pub(crate) lag: i64,
    pub(crate) delivery_limit: i16,
    pub(crate) dead_letter_topic: Option<String>,
    #[serde(skip)]
    pub(crate) is_dead_letter_topic_hidden: bool,
    /// The number of offsets in that topic; none if it does not exist.
    pub(crate) dead_letters: Option<i64>,
    pub(crate) partitions: Vec<SharePartitionRow>,
    pub(crate) partitions_left_out: usize,
    /// The records that were delivered and are not complete.
    pub(crate) in_flight: Vec<InFlightRow>,
    pub(crate) has_more_in_flight: bool,
}

#[derive(Serialize)]
pub(crate) struct SharePartitionRow {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) start: i64,
    pub(crate) high_watermark: i64,
    /// None until the first fetch.
    pub(crate) lag: Option<i64>,
}

#[derive(Serialize)]
pub(crate) struct InFlightRow {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) first: i64,
    pub(crate) last: i64,
    pub(crate) state: &'static str,
    pub(crate) deliveries: i16,
    pub(crate) holder: Option<String>,
    pub(crate) lock_remaining_ms: Option<i64>,
}

pub(super) fn detail(shard: &Shard, user: &User, group: &ShareGroup, now: Millis) -> GroupDetail {
    let listing = group.listing();
    let epochs = group.epochs();
    let config = shard.catalog().group_config(listing.group_id).share();
    let members = group.members().map(|member| MemberRow {
        member_id: member.member_id.clone(),
        instance_id: None,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        assignment: TopicAssignment::list(&member.assigned, shard.catalog()),
        raw: None,
        progress: Some(MemberProgress { epoch: member.epoch, ..MemberProgress::default() }),
    });
    let logs: Vec<_> = with_logs(shard, group).filter(|(topic, ..)| user.sees_topic(topic)).collect();
    let dead_letter_topic = config.dead_letter_topic.filter(|name| user.sees_topic(name));
    let mut in_flight = in_flight(&logs, now);
    let queue = QueueDetail {
        lag: partitions(&logs).filter_map(|one| one.lag).sum(),
        delivery_limit: config.delivery_limit,
        dead_letter_topic: dead_letter_topic.map(str::to_owned),
        is_dead_letter_topic_hidden: dead_letter_topic != config.dead_letter_topic,
        dead_letters: dead_letter_topic.and_then(|name| offsets_in(shard, name)),
        partitions: partitions(&logs).take(MAX_ROWS).collect(),
        partitions_left_out: logs.len().saturating_sub(MAX_ROWS),
        in_flight: in_flight.by_ref().take(MAX_ROWS).collect(),
        has_more_in_flight: in_flight.next().is_some(),
    };
    let is_deserted = listing.members == 0 && queue.lag > 0;
    let blocked = || {
        logs.iter().find_map(|(topic, partition, state, log)| {
            obstacle(state, log, &config).map(|what| format!("{what} in {topic}-{partition}"))
        })
    };
    GroupDetail {
        state: listing.state.name(),
        protocol_type: listing.protocol_type.to_owned(),
        epochs: Some(Epochs { group: epochs.group_epoch, assignment: epochs.assignment_epoch }),
        waiting_for: is_deserted.then(|| "a member to join".to_owned()).or_else(blocked),
        members: members.collect(),
        queue: Some(queue),
        ..GroupDetail::default()
    }
}

/// Why the remaining records of a partition are not delivered.
fn obstacle(state: &SharePartition, log: &Partition, config: &ShareConfig) -> Option<String> {
    if state.end() >= log.high_watermark() {
        return None;
    }
    if state.is_window_full(config.window) {
        let action = match state.in_flight_with_locks().next() {
            Some((range, _)) if range.delivery.state.is_archiving() => {
                "the dead-letter queue to store".to_owned()
            }
            Some((_, Some((member_id, _)))) => format!("member {member_id} to acknowledge"),
            _ => "a member to acknowledge".to_owned(),
        };
        return Some(format!(
            "{action} offset {}, the oldest in the full in-flight window,",
            state.start().0
        ));
    }
    let is_undecided = config.is_read_committed && state.end() >= log.last_stable();
    is_undecided.then(|| format!("the end of the transaction at offset {}", log.last_stable().0))
}

fn partitions(logs: &[PartitionWithLog<'_>]) -> impl Iterator<Item = SharePartitionRow> {
    logs.iter().cloned().map(|(topic, partition, state, log)| SharePartitionRow {
        topic,
        partition,
        start: state.start().0,
        high_watermark: log.high_watermark().0,
        lag: state.lag(log.high_watermark()),
    })
}

fn in_flight(logs: &[PartitionWithLog<'_>], now: Millis) -> impl Iterator<Item = InFlightRow> {
    logs.iter().cloned().flat_map(move |(topic, partition, state, _)| {
        let unfinished =
            state.in_flight_with_locks().filter(|(range, _)| !range.delivery.state.is_complete());
        unfinished.map(move |(range, lock)| InFlightRow {
            topic: topic.clone(),
            partition,
            first: range.first.0,
            last: range.last.0,
            state: range.delivery.state.name(),
            deliveries: range.delivery.count,
            holder: lock.map(|(member_id, _)| member_id.to_owned()),
            lock_remaining_ms: lock.map(|(_, deadline)| deadline.since(now).0.max(0)),
        })
    })
}

/// A partition of a group: topic, number, the group's state, and the log.
type PartitionWithLog<'a> = (String, i32, &'a SharePartition, &'a Partition);

fn with_logs<'a>(shard: &'a Shard, group: &'a ShareGroup) -> impl Iterator<Item = PartitionWithLog<'a>> {
    group.partitions().iter().filter_map(|(at, state)| {
        Some((name_of(shard, at)?, at.partition, state, shard.partitions().get(at)?))
    })
}

fn offsets_in(shard: &Shard, topic: &str) -> Option<i64> {
    let topic = shard.catalog().topic_named(topic)?;
    let logs = (0..topic.partitions)
        .filter_map(|partition| shard.partitions().get(TopicPartition { topic: topic.id, partition }));
    Some(logs.map(|log| log.high_watermark().0 - log.log_start().0).sum())
}
