//! Kafka's records of `__consumer_offsets`: one for each committed offset, and one for each classic group.

use crate::context::Context;
use crate::host::HostError;
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::offsets::OffsetLookup;
use ottla_types::TopicPartition;
use ottla_types::record::{ClassicGroupUpdated, ClassicMember};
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

/// The values of the records of a group, by key. Offsets that are committed meanwhile may be missing.
pub(super) async fn of_group(ctx: &Context, group: Text) -> Result<BTreeMap<Bytes, Bytes>, HostError> {
    let host = &ctx.host;
    let mut records = BTreeMap::new();
    let mut first = None;
    loop {
        let group = group.clone();
        let (piece, next) = host.peek(move |shard, _, _| piece(shard, &group, first)).await?;
        records.extend(piece);
        if next.is_none() {
            return Ok(records);
        }
        first = next;
        tokio::task::yield_now().await;
    }
}

/// The records of the offsets from `first` on, and the partition of the next piece. The last piece has the record of
/// the group itself.
fn piece(
    shard: &Shard,
    group: &Text,
    first: Option<TopicPartition>,
) -> (Vec<(Bytes, Bytes)>, Option<TopicPartition>) {
    let mut records = Vec::new();
    let mut bytes = 0;
    for (at, lookup) in shard.offsets().fetch_from(group, first, false) {
        if bytes >= PIECE_BYTES {
            return (records, Some(at));
        }
        let (OffsetLookup::Offset(committed), Some(topic)) = (lookup, shard.catalog().topic(at.topic)) else {
            continue;
        };
        let topic = topic.name.as_str().into();
        let key =
            OffsetCommitKey { group: group.clone(), topic, partition: at.partition, ..Default::default() };
        let value = OffsetCommitValue {
            offset: committed.offset.0,
            leader_epoch: committed.leader_epoch,
            metadata: committed.metadata.as_str().into(),
            commit_timestamp: committed.at.0,
            ..Default::default()
        };
        if let Some((key, value)) = encode(OFFSET_COMMIT, &key, &value) {
            bytes += key.len() + value.len();
            records.push((key, value));
        }
    }
    let generation = shard.groups().stored_generation(group).filter(|stored| stored.protocol_type.is_some());
    let key = GroupMetadataKey { group: group.clone(), ..Default::default() };
    records.extend(generation.and_then(|stored| encode(GROUP_METADATA, &key, &metadata(stored))));
    (records, None)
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
