//! Checks the input offsets that an outbox commits together with its records.

use super::batches::caller;
use super::reporter::Reporter;
use crate::host::HostError;
use crate::security::audit::truncate;
use crate::security::authorizer::{Resource, Rights};
use ottla_core::Shard;
use ottla_core::catalog::TopicRef;
use ottla_core::offsets::{NewOffset, TopicOffsets};
use ottla_doctor::Code;
use ottla_outbox::{InputOffset, OutboxConfig};
use ottla_types::Offset;
use ottla_types::acl::Operation;
use std::collections::BTreeMap;

/// The longest string of Kafka's protocol.
const MAX_GROUP_BYTES: usize = i16::MAX as usize;

pub(super) type OffsetsByGroup = BTreeMap<String, Vec<TopicOffsets>>;

/// The last offset for each group and partition. As for TxnOffsetCommit, it takes READ on the group and the topic.
///
/// Any other offset only raises a finding, because all outboxes of a database see all its offsets, and because a
/// deleted topic would otherwise block every recovery.
pub(super) async fn collect(
    reporter: &Reporter,
    config: &OutboxConfig,
    offsets: Vec<&InputOffset>,
) -> Result<OffsetsByGroup, HostError> {
    let latest =
        BTreeMap::from_iter(offsets.into_iter().map(|one| ((&one.group, &one.topic, one.partition), one)));
    let allowed =
        Vec::from_iter(latest.into_values().filter(|one| is_allowed(reporter, config, one)).cloned());
    let mut by_group = OffsetsByGroup::new();
    if allowed.is_empty() {
        return Ok(by_group);
    }
    let checked = reporter
        .ctx
        .host
        .peek(|shard, _, _| Vec::from_iter(allowed.into_iter().map(|one| (check(shard, &one), one))));
    for (outcome, one) in checked.await? {
        if let Err(why) = outcome {
            report(reporter, &one, why);
            continue;
        }
        let InputOffset { group, topic, partition, offset } = one;
        let offsets =
            vec![NewOffset { partition, offset: Offset(offset), leader_epoch: -1, metadata: String::new() }];
        by_group.entry(group).or_default().push(TopicOffsets { topic: TopicRef::Name(topic), offsets });
    }
    Ok(by_group)
}

fn report(reporter: &Reporter, InputOffset { group, topic, partition, offset }: &InputOffset, why: &str) {
    let evidence = format!(
        "ottla.offsets has the offset {offset} for the group {:?} in partition {partition} of {:?}, but {why}.",
        truncate(group),
        truncate(topic)
    );
    reporter.find(Code::OutboxIgnoredChange, evidence);
}

/// Reports an offset that no outbox may commit.
fn is_allowed(reporter: &Reporter, config: &OutboxConfig, offset: &InputOffset) -> bool {
    let ctx = &reporter.ctx;
    let denied = |config: &OutboxConfig| {
        let caller = caller(config);
        let rights = Rights::new(&ctx.authorizer, ctx.host.settings().access(), &caller);
        let mut resources = [Resource::Group(&offset.group), Resource::Topic(&offset.topic)].into_iter();
        resources.find(|resource| !rights.probes(Operation::Read, *resource))
    };
    let Some(resource) = denied(config) else { return true };
    if ctx.relays.configs().iter().all(|other| denied(other).is_some()) {
        let why = format!("{} lacks the {} permission on the {resource}", config.principal, Operation::Read);
        report(reporter, offset, &why);
    }
    false
}

/// Says why the offset cannot be committed.
fn check(shard: &Shard, offset: &InputOffset) -> Result<(), &'static str> {
    if !(1..=MAX_GROUP_BYTES).contains(&offset.group.len()) {
        return Err("no group can have that name");
    } else if shard.groups().share(&offset.group).is_some() {
        return Err("that is a share group");
    }
    shard.catalog().topic_named(&offset.topic).ok_or("that topic does not exist")?;
    shard
        .catalog()
        .partition_named(&offset.topic, offset.partition)
        .map(drop)
        .ok_or("that partition does not exist")
}
