//! Converts a group with members between the classic and the consumer protocol (G-71, G-75). Each conversion is one
//! record that replaces the group.

use super::ConsumerGroup;
use super::change::Change;
use super::member::Consumer;
use crate::catalog::Catalog;
use crate::groups::classic::ClassicGroup;
use crate::groups::classic::consumer_protocol::{
    PROTOCOL_TYPE, decode_assignment, decode_subscription, encode_assignment,
};
use crate::groups::common_protocols::common_protocols;
use crate::groups::membership::MembershipError;
use crate::groups::reconcile::without_epochs;
use crate::groups::turn::Turn;
use ottla_types::TopicPartition;
use ottla_types::record::{
    ClassicGroupUpdated, ClassicMember, ClassicProtocols, ConsumerGroupUpdated, ConsumerMember, GroupEpochs,
    LogRecord, MemberAssignment,
};
use std::collections::BTreeSet;

/// The consumer group that continues a classic group with members.
pub(in crate::groups) fn upgrade(
    classic: &ClassicGroup,
    catalog: &Catalog,
) -> Result<ConsumerGroup, MembershipError> {
    let settings = &catalog.settings().groups;
    if !settings.may_upgrade {
        return Err(MembershipError::UpgradeDisabled);
    }
    let is_possible = classic.is_consumer() && classic.members.len() <= settings.consumer_max_size;
    let record = is_possible.then(|| upgrade_record(classic, catalog)).flatten();
    let mut group = ConsumerGroup::new(&classic.id);
    group.apply(&record.ok_or(MembershipError::UpgradeImpossible)?);
    // The hash of the topics is still 0, so the heartbeat that causes the upgrade computes a new target, unless the
    // classic assignment is complete.
    let partition_counts = catalog
        .topics()
        .filter(|topic| group.is_subscribed(&topic.name))
        .map(|topic| topic.partitions as usize);
    if classic.is_stable()
        && partition_counts.sum::<usize>() == group.members.values().map(|member| member.target.len()).sum()
    {
        group.epochs.topics_hash = group.subscriptions.topics_hash(catalog);
    }
    Ok(group)
}

fn upgrade_record(classic: &ClassicGroup, catalog: &Catalog) -> Option<ConsumerGroupUpdated> {
    let epoch = classic.generation.max(1);
    let epochs = GroupEpochs { group_epoch: epoch, assignment_epoch: epoch, ..GroupEpochs::default() };
    let mut record = ConsumerGroupUpdated { epochs, ..ConsumerGroupUpdated::default() };
    let mut owned_in_group = BTreeSet::new();
    let mut claim = |partitions: BTreeSet<TopicPartition>| -> Vec<(TopicPartition, i32)> {
        partitions.into_iter().filter(|at| owned_in_group.insert(*at)).map(|at| (at, epoch)).collect()
    };
    let mut owned_at_join = Vec::new();
    for member in classic.members_with_assignments() {
        let assigned = claim(decode_assignment(&member.assignment, catalog)?);
        record.targets.push((member.member_id.clone(), without_epochs(&assigned)));
        record.assignments.push((
            member.member_id.clone(),
            MemberAssignment { epoch, previous_epoch: epoch, assigned, revoking: Vec::new() },
        ));
        let (member, owned) = to_consumer(member, catalog)?;
        record.members.push(member);
        owned_at_join.push(owned);
    }
    // A cooperative consumer may still be revoking what it owned when it joined (G-76).
    for ((_, assignment), owned) in record.assignments.iter_mut().zip(owned_at_join) {
        assignment.revoking = claim(owned);
    }
    Some(record)
}

/// A classic member as a member of a consumer group, and the partitions that it owned when it joined. None if its
/// subscription is malformed.
pub(super) fn to_consumer(
    member: ClassicMember,
    catalog: &Catalog,
) -> Option<(ConsumerMember, BTreeSet<TopicPartition>)> {
    let subscription = decode_subscription(&member.protocols.first()?.1, catalog)?;
    let consumer = ConsumerMember {
        member_id: member.member_id,
        instance_id: member.instance_id,
        rack_id: subscription.rack_id,
        client_id: member.client_id,
        client_host: member.client_host,
        rebalance_timeout: member.rebalance_timeout,
        topics: subscription.topics.into_iter().collect(),
        regex: String::new(),
        assignor: None,
        classic: Some(ClassicProtocols {
            session_timeout: member.session_timeout,
            protocols: member.protocols,
        }),
    };
    Some((consumer, subscription.owned))
}

impl ConsumerGroup {
    /// The record that removes members, which is a downgrade if only classic members remain; none without members.
    pub(super) fn removal(&self, members: &[&Consumer], turn: &Turn) -> Option<LogRecord> {
        members.first()?;
        let mut change = Change::new(self, turn.catalog);
        change.remove_members(members);
        downgrade(&change, self.epochs.group_epoch, turn)
            .map(Into::into)
            .or_else(|| change.into_record().map(Into::into))
    }
}

/// The record of the classic group that continues a consumer group after a change; none if it stays a consumer group.
pub(super) fn downgrade(change: &Change<'_>, generation: i32, turn: &Turn) -> Option<ClassicGroupUpdated> {
    if !turn.catalog.settings().groups.may_downgrade
        || change.members().any(|member| member.classic.is_none())
    {
        return None;
    }
    let mut members: Vec<ClassicMember> =
        change.members().filter_map(|member| to_classic(member, change)).collect();
    members.sort_by(|a, b| a.member_id.cmp(&b.member_id));
    let first = members.first().filter(|_| members.len() <= turn.rules.max_size)?;
    let common = common_protocols(&first.protocols, members.iter().map(|member| &member.protocols));
    let is_stable = change.epochs.group_epoch == change.epochs.assignment_epoch
        && members.iter().all(|member| change.is_reconciled(&member.member_id));
    Some(ClassicGroupUpdated {
        group_id: change.group.id.clone(),
        generation,
        protocol_type: Some(PROTOCOL_TYPE.to_owned()),
        protocol: first
            .protocols
            .iter()
            .map(|(name, _)| name)
            .find(|name| common.contains(name.as_str()))
            .cloned(),
        // A group without a leader rebalances, also if the broker restarts first.
        leader: is_stable.then(|| first.member_id.clone()),
        members,
        at: turn.wall,
    })
}

/// The member keeps what it owns, not its target: another upgrade may follow before the group has rebalanced (G-76).
fn to_classic(member: &ConsumerMember, change: &Change<'_>) -> Option<ClassicMember> {
    let ClassicProtocols { session_timeout, protocols } = member.classic.clone()?;
    let assigned = without_epochs(&change.assignment(&member.member_id).assigned);
    Some(ClassicMember {
        member_id: member.member_id.clone(),
        instance_id: member.instance_id.clone(),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout: member.rebalance_timeout,
        session_timeout,
        assignment: encode_assignment(&protocols, &assigned, change.catalog),
        protocols,
    })
}
