//! ShareGroupHeartbeat: a member joins, stays or leaves (G-100 to G-102).

use super::command::ShareHeartbeat;
use super::{ShareGroup, assignor, initialized_bytes, member_bytes};
use crate::catalog::{Catalog, Topic};
use crate::groups::command::consumer::MemberStatus;
use crate::groups::membership::MembershipError;
use crate::groups::turn::{Proposal, Turn};
use crate::groups::{epochs, member_epoch};
use crate::refusal::{Facts, Rejection};
use ottla_types::record::{ShareGroupUpdated, ShareMember};
use ottla_types::{Millis, Offset, TopicPartition};
use std::collections::BTreeSet;

impl ShareGroup {
    /// Decides about a heartbeat. The caller appends the record, and calls [`ShareGroup::heartbeat_accepted`].
    pub(in crate::groups) fn heartbeat(
        &self,
        request: &ShareHeartbeat,
        turn: &Turn,
    ) -> Result<Proposal<MemberStatus>, Rejection<MembershipError>> {
        let old = self.sender(request, turn.catalog)?;
        if request.member_epoch == member_epoch::LEAVE {
            let status = MemberStatus {
                member_epoch: member_epoch::LEAVE,
                heartbeat_interval: Millis(0),
                assignment: None,
            };
            return Ok(Proposal::of(
                status,
                Some(self.removal(vec![request.member_id.clone()], turn.catalog).into()),
            ));
        }
        let mut member = updated(old.cloned().unwrap_or_default(), request);
        let has_resubscribed = old.is_none_or(|old| old.topics != member.topics);
        let mut record = self.unchanged();
        if has_resubscribed || self.topics_checked != Some(turn.catalog.topic_changes()) {
            self.check_topics(&member, has_resubscribed, turn.catalog, &mut record);
        }
        let times = turn.catalog.group_config(&self.id).share_times();
        if epochs::is_assignment_due(record.epochs, times.assignment_interval, turn.wall) {
            record.targets = self.new_targets(&member, turn.catalog);
            record.epochs = epochs::assigned(record.epochs, turn.wall);
        }
        if has_resubscribed || member.epoch != record.epochs.assignment_epoch {
            self.reconcile(&mut member, &record, turn.catalog);
        }
        let is_known =
            old.is_some_and(|old| old.epoch == request.member_epoch && old.assigned == member.assigned);
        let assignment = (!is_known || request.topics.is_some()).then(|| member.assigned.clone());
        let reply = MemberStatus {
            member_epoch: member.epoch,
            heartbeat_interval: times.heartbeat_interval,
            assignment,
        };
        let added_bytes = member_bytes(&member).saturating_sub(old.map_or(0, member_bytes))
            + initialized_bytes(&record.initialized);
        record.members.extend((old != Some(&member)).then_some(member));
        Ok(Proposal { reply, record: (record != self.unchanged()).then(|| record.into()), added_bytes })
    }

    /// Notes the volatile effects of an accepted heartbeat.
    pub(in crate::groups) fn heartbeat_accepted(&mut self, request: &ShareHeartbeat, turn: &Turn) {
        if request.member_epoch != member_epoch::LEAVE {
            self.topics_checked = Some(turn.catalog.topic_changes());
            let timeout = turn.catalog.group_config(&self.id).share_times().session_timeout;
            self.timers.set_session(&request.member_id, Some(turn.now.after(timeout)));
        }
    }

    /// The record that removes the members with these sorted ids.
    pub(in crate::groups) fn removal(&self, removed: Vec<String>, catalog: &Catalog) -> ShareGroupUpdated {
        let remaining = self.members().filter(|member| removed.binary_search(&member.member_id).is_err());
        let topics_hash =
            epochs::topics_hash(&remaining.flat_map(|member| &member.topics).collect(), catalog);
        let epochs = epochs::after_removal(self.epochs, topics_hash, removed.len() == self.members.len());
        ShareGroupUpdated { epochs, removed, ..self.unchanged() }
    }

    /// The member that sent a heartbeat; none for a new one.
    fn sender(
        &self,
        request: &ShareHeartbeat,
        catalog: &Catalog,
    ) -> Result<Option<&ShareMember>, Rejection<MembershipError>> {
        let is_full = self.members.len() >= catalog.settings().groups.share_max_size;
        match (self.members.get(&request.member_id), request.member_epoch) {
            (None, 0..) if is_full => Err(MembershipError::GroupFull.by("G-100")),
            (None, member_epoch::JOIN) => Ok(None),
            (None, _) => Err(MembershipError::UnknownMember.by("G-100")),
            (Some(member), given @ 1..) if given != member.epoch && given != member.previous_epoch => {
                Err(Rejection::by(
                    "G-100",
                    MembershipError::FencedEpoch,
                    Facts::MemberEpoch { given, current: member.epoch },
                ))
            }
            (member, _) => Ok(member),
        }
    }

    /// All members, with the new state of one.
    fn members_with<'a>(&'a self, sender: &'a ShareMember) -> impl Iterator<Item = &'a ShareMember> {
        self.members().filter(|member| member.member_id != sender.member_id).chain([sender])
    }

    /// Increases the group epoch for a change of the subscribed topics, and again for new partitions (G-101).
    fn check_topics(
        &self,
        sender: &ShareMember,
        has_resubscribed: bool,
        catalog: &Catalog,
        record: &mut ShareGroupUpdated,
    ) {
        let names: BTreeSet<&String> = self.members_with(sender).flat_map(|member| &member.topics).collect();
        let topics_hash = epochs::topics_hash(&names, catalog);
        if has_resubscribed || topics_hash != self.epochs.topics_hash {
            record.epochs = epochs::bumped(record.epochs, topics_hash);
        }
        for topic in names.into_iter().filter_map(|name| catalog.topic_named(name)) {
            // Every record of an added partition was written after the group began to read the topic (G-102).
            let start = if self.has_topic(topic.id) { Offset(0) } else { Offset::NONE };
            let new = partitions_of(topic).filter(|at| self.partitions.get(*at).is_none());
            record.initialized.extend(new.map(|at| (at, start)));
        }
        if !record.initialized.is_empty() {
            record.epochs = epochs::bumped(record.epochs, topics_hash);
        }
    }

    /// The targets that change. Equal subscriptions are balanced over all topics, different ones topic by topic.
    fn new_targets(&self, sender: &ShareMember, catalog: &Catalog) -> Vec<(String, Vec<TopicPartition>)> {
        let members: Vec<&ShareMember> = self.members_with(sender).collect();
        let names: BTreeSet<&String> = members.iter().flat_map(|member| &member.topics).collect();
        let mut topics: Vec<&Topic> =
            names.into_iter().filter_map(|name| catalog.topic_named(name)).collect();
        topics.sort_by_key(|topic| topic.id);
        let is_uniform = members.iter().all(|member| member.topics == sender.topics);
        let previous =
            |index: usize| self.targets.get(&members[index].member_id).map_or(&[][..], Vec::as_slice);
        let mut targets = vec![Vec::new(); members.len()];
        for topics in topics.chunk_by(|_, _| is_uniform) {
            let mut subscribers: Vec<usize> = (0..members.len())
                .filter(|&index| members[index].topics.binary_search(&topics[0].name).is_ok())
                .collect();
            subscribers.sort_by_key(|&index| targets[index].len());
            let partitions: Vec<_> = topics.iter().copied().flat_map(partitions_of).collect();
            let parts =
                assignor::assign(&partitions, &subscribers.iter().copied().map(previous).collect::<Vec<_>>());
            subscribers.into_iter().zip(parts).for_each(|(index, part)| targets[index].extend(part));
        }
        let changed = targets.into_iter().enumerate().filter(|(index, target)| target != previous(*index));
        changed.map(|(index, target)| (members[index].member_id.clone(), target)).collect()
    }

    /// Gives a member its target at once, without the topics that it has unsubscribed from since.
    fn reconcile(&self, member: &mut ShareMember, record: &ShareGroupUpdated, catalog: &Catalog) {
        let new = record.targets.iter().find_map(|(id, target)| (*id == member.member_id).then_some(target));
        let target = new.or(self.targets.get(&member.member_id)).into_iter().flatten();
        let is_subscribed = |topic: &Topic| member.topics.binary_search(&topic.name).is_ok();
        member.assigned =
            target.filter(|at| catalog.topic(at.topic).is_some_and(is_subscribed)).copied().collect();
        if member.epoch != record.epochs.assignment_epoch {
            member.previous_epoch = member.epoch;
            member.epoch = record.epochs.assignment_epoch;
        }
    }
}

fn partitions_of(topic: &Topic) -> impl Iterator<Item = TopicPartition> {
    (0..topic.partitions).map(|partition| TopicPartition { topic: topic.id, partition })
}

fn updated(old: ShareMember, request: &ShareHeartbeat) -> ShareMember {
    let ShareHeartbeat { member_id, rack_id, client_id, client_host, topics, .. } = request.clone();
    ShareMember {
        member_id,
        rack_id: rack_id.or(old.rack_id),
        client_id,
        client_host,
        topics: topics.unwrap_or(old.topics),
        ..old
    }
}
