//! The judgements on offsets: which are committed, staged and deleted.

use super::group::{ByPartition, offset_bytes};
use super::{
    CommitOffsets, CommitOffsetsReply, DeleteOffsets, DeleteOffsetsError, DeleteOffsetsReply, NewOffset,
    OffsetCommand, OffsetDeleteError, OffsetError, Offsets, Others, Rewinding, StageOffsets,
    StageOffsetsReply, TopicOffsets,
};
use crate::catalog::{Catalog, Topic};
use crate::effect::Effects;
use crate::groups::{CommitKind, MemberRef, empty_group_bytes};
use crate::hash::offsets_partition;
use crate::memory::{Growth, NoMemory, Room};
use crate::refusal::{Facts, Rejection};
use crate::rewinds;
use crate::topic_index::TopicIndex;
use crate::transactions::{TransactionCheck, TransactionClaim};
use ottla_types::record::{
    CommittedOffset, OffsetsCommitted, OffsetsDeleted, OffsetsRetained, OffsetsStaged,
};
use ottla_types::{Millis, ProducerEpoch, ProducerId, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// Results in request order.
type Results<E> = Vec<Vec<Result<(), E>>>;
type Refusal = Rejection<OffsetError>;

impl Offsets {
    /// Handles a command and replies to it.
    pub(crate) fn step(
        &self,
        now: Millis,
        command: OffsetCommand,
        mut others: Others<'_>,
        rewinding: Rewinding<'_>,
        out: &mut Effects,
    ) {
        match command {
            OffsetCommand::CommitOffsets(command, ticket) => {
                let reply = commit_offsets(self, now, command, &mut others, out);
                out.reply(ticket, reply);
            }
            OffsetCommand::StageOffsets(command, ticket) => {
                let reply = stage_offsets(self, now, command, &mut others, rewinding, out);
                out.reply(ticket, reply);
            }
            OffsetCommand::DeleteOffsets(command, ticket) => {
                let reply = self.delete_offsets(command, &others, out);
                out.reply(ticket, reply);
            }
        }
    }

    /// Commits or stages the offsets of an outbox. No member is checked, because the database has already decided.
    pub(crate) fn relay(
        &self,
        by_group: BTreeMap<String, Vec<TopicOffsets>>,
        stager: Option<(ProducerId, ProducerEpoch)>,
        others: &Others<'_>,
        out: &mut Effects,
    ) -> Result<(), NoMemory> {
        for (group_id, topics) in by_group {
            if others.groups.get(&group_id).is_some_and(|group| !group.has_offsets()) {
                continue;
            }
            let memory = OffsetMemory::new(
                self,
                others,
                &group_id,
                stager.map(|(producer_id, _)| producer_id),
                &out.room,
            );
            let (_, offsets) = judge_offsets(others, topics, Ok(()), memory, out);
            match stager {
                _ if out.room.has_refused => return Err(NoMemory),
                _ if offsets.is_empty() => {}
                None => out.append(OffsetsCommitted { group_id, offsets }),
                Some((producer_id, producer_epoch)) => {
                    out.append(OffsetsStaged { group_id, producer_id, producer_epoch, offsets });
                }
            }
        }
        Ok(())
    }

    fn delete_offsets(
        &self,
        ask: DeleteOffsets,
        others: &Others<'_>,
        out: &mut Effects,
    ) -> DeleteOffsetsReply {
        let mut partitions = Vec::new();
        let result = self.judge_delete(&ask, others, &mut partitions);
        if result.is_ok() && !partitions.is_empty() {
            let group_id = ask.group_id;
            out.append(OffsetsDeleted { group_id, partitions });
        }
        result
    }

    /// Validates each partition, and adds those that have an offset to delete to `gone`.
    fn judge_delete(
        &self,
        ask: &DeleteOffsets,
        others: &Others<'_>,
        gone: &mut Vec<TopicPartition>,
    ) -> Result<Results<OffsetDeleteError>, DeleteOffsetsError> {
        let group = others
            .groups
            .get(&ask.group_id)
            .filter(|group| group.has_offsets())
            .ok_or(DeleteOffsetsError::UnknownGroup)?;
        if group.has_other_protocol() {
            return Err(DeleteOffsetsError::NotEmpty);
        }
        let offsets = self.groups.get(&ask.group_id);
        let mut judge = |topic: Option<&Topic>, partition: i32| {
            let at = existing(topic, partition).ok_or(OffsetDeleteError::UnknownPartition)?;
            if topic.is_some_and(|topic| group.is_subscribed(&topic.name)) {
                return Err(OffsetDeleteError::Subscribed);
            }
            gone.extend(offsets.filter(|offsets| offsets.has(at..=at)).map(|_| at));
            Ok(())
        };
        let judged = ask.topics.iter().map(|(topic, asked)| {
            let topic = others.catalog.topic_by(topic);
            asked.iter().map(|partition| judge(topic, *partition)).collect()
        });
        Ok(judged.collect())
    }
}

fn commit_offsets(
    table: &Offsets,
    now: Millis,
    ask: CommitOffsets,
    others: &mut Others<'_>,
    out: &mut Effects,
) -> CommitOffsetsReply {
    let gate = if any_exists(others.catalog, &ask.topics) {
        let kind = CommitKind::Plain { knows_member_epochs: ask.knows_member_epochs };
        admit_member(now, &ask.member, kind, &ask.topics, others)
    } else {
        Ok(())
    };
    let memory = OffsetMemory::new(table, others, &ask.member.group_id, None, &out.room);
    let (results, offsets) = judge_offsets(others, ask.topics, gate, memory, out);
    if !offsets.is_empty() {
        let group_id = ask.member.group_id;
        let retained = ask.retention.map(|retention| OffsetsRetained {
            group_id: group_id.clone(),
            retention,
            partitions: offsets.iter().map(|(at, _)| *at).collect(),
        });
        out.append(OffsetsCommitted { group_id, offsets });
        if let Some(retained) = retained {
            out.append(retained);
        }
    }
    results
}

fn stage_offsets(
    table: &Offsets,
    now: Millis,
    ask: StageOffsets,
    others: &mut Others<'_>,
    Rewinding { rewinds, may_record }: Rewinding<'_>,
    out: &mut Effects,
) -> StageOffsetsReply {
    let mut gate = Ok(());
    if any_exists(others.catalog, &ask.topics) {
        gate = admit_stage(now, &ask, others, out).and_then(|()| {
            let Others { catalog, transactions, ref mut groups, wall } = *others;
            let others = rewinds::Others { catalog, transactions, groups, wall, may_record };
            let admitted = rewinds.admit_offsets(now, &ask.transactional_id, &ask.member, others, out);
            admitted.map_err(|refusal| refusal.map(OffsetError::Fenced))
        });
    }
    let memory = OffsetMemory::new(table, others, &ask.member.group_id, Some(ask.producer_id), &out.room);
    let (results, offsets) = judge_offsets(others, ask.topics, gate, memory, out);
    if !offsets.is_empty() {
        let link = rewinds.new_link(&ask.transactional_id, &ask.member.group_id, may_record, out);
        out.append(OffsetsStaged {
            group_id: ask.member.group_id,
            producer_id: ask.producer_id,
            producer_epoch: ask.producer_epoch,
            offsets,
        });
        // It comes second, because the offsets may have created the group.
        link.into_iter().for_each(|link| out.append(link));
    }
    results
}

/// Checks the transaction before the group, so a fenced member's request can start a transaction even though its
/// offsets are rejected (T-164).
fn admit_stage(
    now: Millis,
    ask: &StageOffsets,
    others: &mut Others<'_>,
    out: &mut Effects,
) -> Result<(), Refusal> {
    if ask.member.group_id.is_empty() {
        return Err(Rejection::by("T-162", OffsetError::InvalidGroupId, Facts::None));
    }
    let home = offsets_partition(&ask.member.group_id, others.catalog.settings().offsets_partitions);
    let claim = TransactionClaim {
        transactional_id: ask.transactional_id.clone(),
        producer_id: ask.producer_id,
        producer_epoch: ask.producer_epoch,
        check: if ask.verify_only { TransactionCheck::Verify } else { TransactionCheck::Add },
    };
    let admitted = others.transactions.admit(now, &claim, &[], &[home], out);
    admitted.map_err(|refusal| refusal.map(OffsetError::Transaction))?;
    admit_member(now, &ask.member, CommitKind::Transactional, &ask.topics, others)
}

fn admit_member(
    now: Millis,
    member: &MemberRef,
    kind: CommitKind,
    topics: &[TopicOffsets],
    others: &mut Others<'_>,
) -> Result<(), Refusal> {
    let catalog = others.catalog;
    let partitions = topics.iter().flat_map(|asked| {
        let topic = catalog.topic_by(&asked.topic);
        asked.offsets.iter().filter_map(move |new| existing(topic, new.partition))
    });
    others.groups.start_timers(now, catalog);
    others
        .groups
        .admit_commit(now, catalog, member, kind, partitions)
        .map_err(|refusal| refusal.map(OffsetError::Fenced))
}

/// Whether any requested partition exists. If none does, neither the transaction nor the group is checked (T-161).
fn any_exists(catalog: &Catalog, topics: &[TopicOffsets]) -> bool {
    topics.iter().any(|asked| {
        let topic = catalog.topic_by(&asked.topic);
        topic.is_some_and(|topic| asked.offsets.iter().any(|new| topic.has(new.partition)))
    })
}

/// Reserves memory for the offsets of one request.
struct OffsetMemory<'a> {
    /// The existing offsets that the request may replace.
    old: Option<&'a ByPartition>,
    growth: Growth,
    /// The one-time overhead charged to the first accepted offset, in bytes.
    first_bytes: usize,
    /// The overhead per topic, in bytes.
    topic_bytes: usize,
    last_topic: Option<TopicId>,
}

impl<'a> OffsetMemory<'a> {
    fn new(
        table: &'a Offsets,
        others: &Others<'_>,
        group_id: &str,
        stager: Option<ProducerId>,
        room: &Room,
    ) -> Self {
        let old = table.groups.get(group_id).and_then(|group| match stager {
            None => Some(group.committed()),
            Some(producer_id) => group.staged().get(&producer_id),
        });
        let is_new = old.is_none() && others.groups.get(group_id).is_none();
        OffsetMemory {
            old,
            growth: match is_new {
                true => room.growth_of_new_group(|| others.groups.has_many_like(group_id)),
                false => Growth::Existing,
            },
            first_bytes: if is_new { empty_group_bytes(group_id) } else { 0 },
            topic_bytes: TopicIndex::PAIR_BYTES,
            last_topic: None,
        }
    }

    fn take(&mut self, at: TopicPartition, metadata: &str, out: &mut Effects) -> Result<(), NoMemory> {
        let bytes = match self.old.and_then(|old| old.get(&at)) {
            Some(old) => metadata.len().saturating_sub(old.value.metadata.len()),
            None if self.last_topic == Some(at.topic) => offset_bytes(metadata),
            None => offset_bytes(metadata) + self.topic_bytes + self.first_bytes,
        };
        out.room.take(self.growth, bytes)?;
        self.last_topic = Some(at.topic);
        self.first_bytes = 0;
        Ok(())
    }
}

/// Validates each offset. Errors take precedence in this order: unknown partition, request-level error, metadata too
/// long, out of memory.
fn judge_offsets(
    Others { catalog, wall, .. }: &Others<'_>,
    topics: Vec<TopicOffsets>,
    gate: Result<(), Refusal>,
    mut memory: OffsetMemory<'_>,
    out: &mut Effects,
) -> (Results<Refusal>, Vec<(TopicPartition, CommittedOffset)>) {
    let mut passed = Vec::new();
    let results = topics.into_iter().map(|asked| {
        let topic = catalog.topic_by(&asked.topic);
        let judged = asked.offsets.into_iter().map(|new| {
            let at = judge_offset(catalog, topic, &new, gate)?;
            memory.take(at, &new.metadata, out).map_err(|NoMemory| OffsetError::NoMemory)?;
            let NewOffset { offset, leader_epoch, metadata, .. } = new;
            passed.push((at, CommittedOffset { offset, leader_epoch, metadata, at: *wall }));
            Ok(())
        });
        judged.collect()
    });
    (results.collect(), passed)
}

fn judge_offset(
    catalog: &Catalog,
    topic: Option<&Topic>,
    new: &NewOffset,
    gate: Result<(), Refusal>,
) -> Result<TopicPartition, Refusal> {
    let unknown = |error| Rejection::by("T-161", error, Facts::None);
    let topic = topic.ok_or(unknown(OffsetError::UnknownTopic))?;
    let at = existing(Some(topic), new.partition).ok_or(unknown(OffsetError::UnknownPartition))?;
    gate?;
    let most = catalog.settings().offset_metadata_max;
    if utf16_exceeds(&new.metadata, most) {
        let number = |count: usize| i64::try_from(count).unwrap_or(i64::MAX);
        let given = number(new.metadata.encode_utf16().count());
        let facts = Facts::Most { given, most: number(most) };
        return Err(Rejection::by("T-166", OffsetError::MetadataTooLarge, facts));
    }
    Ok(at)
}

fn existing(topic: Option<&Topic>, partition: i32) -> Option<TopicPartition> {
    topic.filter(|topic| topic.has(partition)).map(|topic| TopicPartition { topic: topic.id, partition })
}

/// True if the text has more than `most` UTF-16 units.
fn utf16_exceeds(text: &str, most: usize) -> bool {
    // A unit takes at least one byte, so short texts need no counting.
    text.len() > most && text.encode_utf16().count() > most
}
