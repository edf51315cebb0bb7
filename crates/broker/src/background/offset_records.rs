//! Kafka's records of `__consumer_offsets`: one for each committed offset, and one for each classic group.

use crate::context::Context;
use crate::host::HostError;
use bytes::Bytes;
use ottla_core::Shard;
use ottla_types::record::{ClassicGroupUpdated, ClassicMember, CommittedOffset};
use ottla_types::{LogPosition, TopicPartition};
use ottla_wire::messages::group_metadata_value::MemberMetadata;
use ottla_wire::messages::{GroupMetadataKey, GroupMetadataValue, OffsetCommitKey, OffsetCommitValue};
use ottla_wire::{Message, Reader, Text, Writer};
use std::collections::BTreeMap;

/// The record types, with which keys begin.
const OFFSET_COMMIT: i16 = 1;
const GROUP_METADATA: i16 = 2;
/// The last version of both values without tagged fields. Some monitoring tools cannot read later ones.
const VALUE_VERSION: i16 = 3;

/// The most bytes of records that are encoded in one hold of the lock.
const PIECE_BYTES: usize = 128 << 10;
/// The most offsets that are compared in one hold of the lock.
const PIECE_OFFSETS: usize = 4096;

/// For each offset of a group, the position of the log record that has set it. Sorted by partition.
pub(super) type Positions = Vec<(TopicPartition, LogPosition)>;

/// What one pass over a group has found. Offsets that are committed meanwhile may be missing.
#[derive(Default)]
pub(super) struct GroupRecords {
    /// The values by key: that of the group itself, and those of the offsets that have changed.
    pub(super) records: BTreeMap<Bytes, Bytes>,
    /// Those of all offsets.
    pub(super) positions: Positions,
    /// How many offsets were not encoded, because their positions are the known ones.
    pub(super) unchanged: usize,
    /// How many were encoded in place of a known one.
    pub(super) replaced: usize,
}

/// Encodes the records of a group, except for the offsets that still have their `known` positions.
pub(super) async fn of_group(
    ctx: &Context,
    group: Text,
    known: Positions,
) -> Result<GroupRecords, HostError> {
    let mut pass = Pass { group, known, found: GroupRecords::default() };
    let mut first = None;
    loop {
        (first, pass) = ctx.host.peek(move |shard, _, _| (pass.add_piece(shard, first), pass)).await?;
        if first.is_none() {
            return Ok(pass.found);
        }
        tokio::task::yield_now().await;
    }
}

struct Pass {
    group: Text,
    known: Positions,
    found: GroupRecords,
}

impl Pass {
    /// Adds the offsets from `first` on, and returns the partition of the next piece. The last piece adds the record of
    /// the group itself.
    fn add_piece(&mut self, shard: &Shard, first: Option<TopicPartition>) -> Option<TopicPartition> {
        let Pass { group, known, found } = self;
        let mut known = known[known.partition_point(|(at, _)| Some(*at) < first)..].iter().peekable();
        let mut bytes = 0;
        for (seen, (at, committed, position)) in shard.offsets().positioned_from(group, first).enumerate() {
            if bytes >= PIECE_BYTES || seen >= PIECE_OFFSETS {
                return Some(at);
            }
            while known.next_if(|(earlier, _)| *earlier < at).is_some() {}
            let previous = known.next_if(|(same, _)| *same == at);
            if previous == Some(&(at, position)) {
                found.unchanged += 1;
            } else {
                let Some((key, value)) = offset_record(shard, group, at, committed) else { continue };
                found.replaced += usize::from(previous.is_some());
                bytes += key.len() + value.len();
                found.records.insert(key, value);
            }
            found.positions.push((at, position));
        }
        let generation =
            shard.groups().stored_generation(group).filter(|stored| stored.protocol_type.is_some());
        let key = GroupMetadataKey { group: group.clone(), ..Default::default() };
        found.records.extend(generation.and_then(|stored| encode(GROUP_METADATA, &key, &metadata(stored))));
        None
    }
}

/// None if the topic is hidden.
fn offset_record(
    shard: &Shard,
    group: &Text,
    at: TopicPartition,
    committed: &CommittedOffset,
) -> Option<(Bytes, Bytes)> {
    let topic = shard.catalog().topic(at.topic)?.name.as_str().into();
    let key = OffsetCommitKey { group: group.clone(), topic, partition: at.partition, ..Default::default() };
    let value = OffsetCommitValue {
        offset: committed.offset.0,
        leader_epoch: committed.leader_epoch,
        metadata: committed.metadata.as_str().into(),
        commit_timestamp: committed.at.0,
        ..Default::default()
    };
    encode(OFFSET_COMMIT, &key, &value)
}

/// The group of a key. Both types of keys begin with it.
pub(super) fn group_of(key: &Bytes) -> Option<String> {
    let fields = key.slice_ref(key.get(size_of::<i16>()..)?);
    Some(GroupMetadataKey::decode(&mut Reader::new(fields), 0).ok()?.group.into())
}

/// None if a string is too long for the format.
fn encode(record_type: i16, key: &impl Message, value: &impl Message) -> Option<(Bytes, Bytes)> {
    let mut writer = Writer::new();
    writer.i16(record_type);
    key.encode(&mut writer, 0).ok()?;
    Some((writer.into_bytes(), value.to_versioned_bytes(VALUE_VERSION).ok()?))
}

fn metadata(stored: &ClassicGroupUpdated) -> GroupMetadataValue {
    let member = |member: &ClassicMember| {
        let chosen = member.protocols.iter().find(|(name, _)| Some(name) == stored.protocol.as_ref());
        MemberMetadata {
            member_id: member.member_id.as_str().into(),
            group_instance_id: member.instance_id.as_deref().map(Text::from),
            client_id: member.client_id.as_str().into(),
            client_host: member.client_host.as_str().into(),
            rebalance_timeout: member.rebalance_timeout.0 as i32,
            session_timeout: member.session_timeout.0 as i32,
            subscription: chosen.map(|(_, subscription)| subscription.clone()).unwrap_or_default(),
            assignment: member.assignment.clone(),
            ..Default::default()
        }
    };
    GroupMetadataValue {
        protocol_type: stored.protocol_type.as_deref().unwrap_or_default().into(),
        generation: stored.generation,
        protocol: stored.protocol.as_deref().map(Text::from),
        leader: stored.leader.as_deref().map(Text::from),
        current_state_timestamp: stored.at.0,
        members: stored.members.iter().map(member).collect(),
        ..Default::default()
    }
}
