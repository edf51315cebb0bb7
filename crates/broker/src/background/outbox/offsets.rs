//! Checks the input offsets that an outbox commits together with its records.

use super::batches::caller;
use super::halt::{Halt, Refusal, Subject};
use super::reporter::Reporter;
use crate::security::audit::truncate;
use crate::security::authorizer::{Resource, Rights};
use ottla_core::Shard;
use ottla_core::catalog::TopicRef;
use ottla_core::offsets::{NewOffset, TopicOffsets};
use ottla_doctor::Code;
use ottla_outbox::{InputOffset, OutboxConfig, Transaction};
use ottla_types::acl::Operation;
use ottla_types::{Offset, TopicPartition};
use std::collections::BTreeMap;

/// The longest string of Kafka's protocol.
const MAX_GROUP_BYTES: usize = i16::MAX as usize;

pub(super) type OffsetsByGroup = BTreeMap<String, Vec<TopicOffsets>>;

/// The last offset for each group and partition. As for TxnOffsetCommit, it takes READ on the group and the topic.
///
/// An offset that no group could have only raises a finding. Otherwise, a deleted topic would block every recovery.
pub(super) async fn collect(
    reporter: &Reporter,
    config: &OutboxConfig,
    transactions: &[Transaction],
) -> Result<OffsetsByGroup, Halt> {
    let mut by_group = OffsetsByGroup::new();
    let latest = authorize(reporter, config, transactions)?;
    if latest.is_empty() {
        return Ok(by_group);
    }
    let with_ends = reporter
        .ctx
        .host
        .peek(|shard, _, _| Vec::from_iter(latest.into_iter().map(|one| (end_of(shard, &one), one))));
    for (end, InputOffset { group, topic, partition, offset }) in with_ends.await? {
        let row = || {
            format!(
                "ottla.offsets has the offset {offset} for the group {:?} in partition {partition} of {:?}",
                truncate(&group),
                truncate(&topic)
            )
        };
        match end {
            Err(why) => {
                reporter.find(Code::OutboxIgnoredChange, format!("{}, but {why}.", row()));
                continue;
            }
            Ok(end) if end.0 < offset => {
                reporter.find(Code::OffsetBeyondEnd, format!("{}, which ends at {}.", row(), end.0))
            }
            Ok(_) => {}
        }
        let offsets =
            vec![NewOffset { partition, offset: Offset(offset), leader_epoch: -1, metadata: String::new() }];
        by_group.entry(group).or_default().push(TopicOffsets { topic: TopicRef::Name(topic), offsets });
    }
    Ok(by_group)
}

fn authorize(
    reporter: &Reporter,
    config: &OutboxConfig,
    transactions: &[Transaction],
) -> Result<Vec<InputOffset>, Halt> {
    let caller = caller(config);
    let rights = Rights::new(&reporter.ctx.authorizer, reporter.ctx.host.settings().access(), &caller);
    let mut latest = BTreeMap::new();
    for (index, transaction) in transactions.iter().enumerate() {
        for offset in &transaction.offsets {
            let is_first = latest.insert((&offset.group, &offset.topic, offset.partition), offset).is_none();
            let mut resources = [Resource::Group(&offset.group), Resource::Topic(&offset.topic)].into_iter();
            if is_first
                && let Some(resource) = resources.find(|resource| !rights.allows(Operation::Read, *resource))
            {
                let why = format!(
                    "{} lacks the {} permission on the {resource}",
                    config.principal,
                    Operation::Read
                );
                return Err(Refusal {
                    index,
                    origin: transaction.origin,
                    subject: Subject::Offset(offset.clone()),
                    why,
                }
                .into());
            }
        }
    }
    Ok(latest.into_values().cloned().collect())
}

/// The end of the offset's partition, or why the offset cannot be committed.
fn end_of(shard: &Shard, offset: &InputOffset) -> Result<Offset, &'static str> {
    if !(1..=MAX_GROUP_BYTES).contains(&offset.group.len()) {
        return Err("no group can have that name");
    } else if shard.groups().share(&offset.group).is_some() {
        return Err("that is a share group");
    }
    let topic = shard.catalog().topic_named(&offset.topic).ok_or("that topic does not exist")?;
    let partition = shard.partitions().get(TopicPartition { topic: topic.id, partition: offset.partition });
    Ok(partition.ok_or("that partition does not exist")?.next_offset())
}
