//! Keeps `__consumer_offsets` equal to the committed offsets and the classic groups, while that topic exists.
//!
//! The topic is a copy for monitoring tools (docs/decisions/0015). The writer reads what the topic has, and then
//! appends the differences to the state twice a second. A change that the topic refuses is kept, and is tried again
//! with the next differences.

use super::offset_records::{self, Positions};
use super::topic_io::{self, Appender, Interruption, MAX_DECOMPRESSED};
use crate::context::Context;
use crate::host::HostError;
use bytes::Bytes;
use ottla_core::catalog::OFFSETS_TOPIC;
use ottla_core::{Shard, offsets_partition};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use ottla_wire::batch::NewRecord;
use siphasher::sip::SipHasher13;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(500);
/// The most groups and offsets that are compared in one hold of the lock.
const PIECE_ENTRIES: usize = 4096;

/// It changes with the offsets of a group, with its generation, and with the topics that are hidden.
type GroupVersion = ((usize, u64), Option<(i32, Millis)>, u64);
/// Keys with their new value, or without one for a tombstone.
type Changes = Vec<(Bytes, Option<Bytes>)>;

/// What the topic has of a group.
#[derive(Default)]
struct GroupCopy {
    /// None until the group has been compared.
    version: Option<GroupVersion>,
    /// The last round in which the group existed.
    round: u64,
    /// The hash of the last value of each key.
    hashes: BTreeMap<Bytes, u64>,
    /// The offsets that these keys stand for. Empty if the next update must encode all of them.
    positions: Positions,
}

/// What the topic has after the unwritten changes.
struct TopicCopy {
    id: TopicId,
    partitions: i32,
    groups: BTreeMap<String, GroupCopy>,
    /// How often the groups have been compared.
    round: u64,
    /// The changes that the topic has refused, by partition. Each key occurs once.
    unwritten: BTreeMap<i32, Changes>,
}

pub(super) async fn run(ctx: &Context) -> Result<Infallible, Interruption> {
    let find = || {
        ctx.host.read(|shard, _| {
            shard.catalog().topic_named(OFFSETS_TOPIC).map(|topic| (topic.id, topic.partitions))
        })
    };
    loop {
        let Some((id, partitions)) = find().await? else {
            ctx.host.live().offsets_topic_created.notified().await;
            continue;
        };
        let mut copy =
            TopicCopy { id, partitions, groups: BTreeMap::new(), round: 0, unwritten: BTreeMap::new() };
        for partition in 0..partitions {
            copy.load(ctx, partition).await?;
        }
        while find().await?.is_some_and(|(current, _)| current == id) {
            copy.update(ctx).await?;
            tokio::time::sleep(INTERVAL).await;
        }
    }
}

impl TopicCopy {
    async fn load(&mut self, ctx: &Context, partition: i32) -> Result<(), Interruption> {
        let mut from = Offset(0);
        loop {
            let batches = topic_io::read(ctx, TopicPartition { topic: self.id, partition }, from).await?;
            let Some(last) = batches.last() else { return Ok(()) };
            from = Offset(last.header().last_offset()).plus(1);
            for batch in batches {
                batch
                    .records(MAX_DECOMPRESSED)?
                    .iter()
                    .flatten()
                    .for_each(|record| self.note(record.key, record.value));
            }
        }
    }

    fn note(&mut self, key: Option<&[u8]>, value: Option<&[u8]>) {
        let key = Bytes::copy_from_slice(key.unwrap_or_default());
        let Some(group_id) = offset_records::group_of(&key) else { return };
        let hashes = &mut self.groups.entry(group_id).or_default().hashes;
        match value {
            Some(value) => hashes.insert(key, hash(value)),
            None => hashes.remove(&key),
        };
    }

    async fn update(&mut self, ctx: &Context) -> Result<(), Interruption> {
        let changed = self.changed_groups(ctx).await?;
        let mut changes: BTreeMap<i32, Changes> = BTreeMap::new();
        for (group_id, mut deleted) in self.groups.extract_if(.., |_, copy| copy.round != self.round) {
            changes
                .entry(offsets_partition(&group_id, self.partitions))
                .or_default()
                .extend(deleted.replace(BTreeMap::new()));
        }
        for group_id in changed {
            let copy = self.groups.entry(group_id.clone()).or_default();
            let changes = changes.entry(offsets_partition(&group_id, self.partitions)).or_default();
            changes.extend(copy.update(ctx, &group_id).await?);
        }
        for partition in self.unwritten.keys() {
            changes.entry(*partition).or_default();
        }
        for (partition, changes) in changes {
            self.write(ctx, partition, changes).await?;
        }
        Ok(())
    }

    /// Begins a round. Returns the groups that differ from their copies. The copies are compared under the lock, so
    /// that only the ids of these groups are copied.
    async fn changed_groups(&mut self, ctx: &Context) -> Result<Vec<String>, Interruption> {
        self.round += 1;
        let mut comparison = Comparison {
            copies: std::mem::take(&mut self.groups),
            round: self.round,
            changed: Vec::new(),
            next: Some(String::new()),
        };
        while comparison.next.is_some() {
            comparison = ctx.host.peek(|shard, _, _| comparison.advance(shard)).await?;
            tokio::task::yield_now().await;
        }
        self.groups = comparison.copies;
        Ok(comparison.changed)
    }

    /// Appends the unwritten changes of a partition and the new ones, and keeps those that the topic refuses.
    async fn write(&mut self, ctx: &Context, partition: i32, new: Changes) -> Result<(), Interruption> {
        let mut changes = self.unwritten.remove(&partition).unwrap_or_default();
        let was_complete = changes.is_empty();
        let replaced: BTreeSet<&Bytes> = new.iter().map(|(key, _)| key).collect();
        changes.retain(|(key, _)| !replaced.contains(key));
        changes.extend(new);
        let timestamp = ctx.host.live().now().0;
        let appender = Appender::new(ctx, TopicPartition { topic: self.id, partition });
        let (fitting, mut refused): (Changes, Changes) =
            changes.into_iter().partition(|change| appender.fits(&record(change, timestamp)));
        let records: Vec<_> = fitting.iter().map(|change| record(change, timestamp)).collect();
        let refusal = appender.append(&records).await?;
        if refusal.is_some() {
            refused.extend(fitting);
        }
        if !refused.is_empty() {
            if was_complete {
                let why = refusal.as_deref().unwrap_or("a record exceeds max.message.bytes");
                tracing::warn!(
                    partition,
                    "group changes are missing from {OFFSETS_TOPIC} until it accepts writes again: {why}"
                );
            }
            self.unwritten.insert(partition, refused);
        }
        Ok(())
    }
}

fn record((key, value): &(Bytes, Option<Bytes>), timestamp: i64) -> NewRecord<'_> {
    NewRecord { timestamp, key: Some(key), value: value.as_deref(), headers: &[] }
}

impl GroupCopy {
    /// Returns the differences to the group. Only its changed offsets are encoded, unless a key may have to be deleted.
    async fn update(&mut self, ctx: &Context, group_id: &str) -> Result<Changes, HostError> {
        let known = std::mem::take(&mut self.positions);
        let known_count = known.len();
        let mut found = offset_records::of_group(ctx, group_id.into(), known).await?;
        if found.unchanged > 0 && found.unchanged + found.replaced < known_count {
            found = offset_records::of_group(ctx, group_id.into(), Positions::new()).await?;
        }
        self.positions = found.positions;
        Ok(if found.unchanged == 0 { self.replace(found.records) } else { self.add(found.records) })
    }

    /// Takes all current records of the group, and returns the differences.
    fn replace(&mut self, records: BTreeMap<Bytes, Bytes>) -> Changes {
        let mut changes: Changes = self
            .hashes
            .extract_if(.., |key, _| !records.contains_key(key))
            .map(|(key, _)| (key, None))
            .collect();
        changes.extend(self.add(records));
        changes
    }

    /// Takes some current records of the group, and returns those that differ.
    fn add(&mut self, records: BTreeMap<Bytes, Bytes>) -> Changes {
        let changed = records
            .into_iter()
            .filter(|(key, value)| self.hashes.insert(key.clone(), hash(value)) != Some(hash(value)));
        changed.map(|(key, value)| (key, Some(value))).collect()
    }
}

/// A pass over all groups.
struct Comparison {
    copies: BTreeMap<String, GroupCopy>,
    round: u64,
    changed: Vec<String>,
    /// The id at which the pass continues; none at its end.
    next: Option<String>,
}

impl Comparison {
    /// Compares the next piece.
    fn advance(mut self, shard: &Shard) -> Comparison {
        let first = self.next.take().unwrap_or_default();
        let mut entries = 0;
        for group_id in shard.groups().list_from(&first).map(|group| group.group_id) {
            if entries >= PIECE_ENTRIES {
                self.next = Some(group_id.to_owned());
                break;
            }
            let generation =
                shard.groups().stored_generation(group_id).map(|stored| (stored.generation, stored.at));
            let offsets = shard.offsets().version(group_id);
            entries += 1 + offsets.0;
            let copy = match self.copies.get_mut(group_id) {
                Some(copy) => copy,
                None => self.copies.entry(group_id.to_owned()).or_default(),
            };
            copy.round = self.round;
            let version = (offsets, generation, shard.catalog().visibility_changes());
            let previous = copy.version.replace(version);
            if previous != Some(version) {
                self.changed.push(group_id.to_owned());
            }
            // Either can remove a key although no offset has changed.
            if previous.is_some_and(|(_, earlier, hidden)| (earlier, hidden) != (generation, version.2)) {
                copy.positions.clear();
            }
        }
        self
    }
}

fn hash(value: &[u8]) -> u64 {
    SipHasher13::new().hash(value)
}
