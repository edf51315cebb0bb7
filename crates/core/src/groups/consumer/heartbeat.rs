//! ConsumerGroupHeartbeat: a member joins, stays or leaves (G-23 to G-31).

use super::ConsumerGroup;
use super::change::Change;
use super::member::Consumer;
use crate::groups::command::consumer::{ConsumerHeartbeat, HeartbeatOutcome, MemberStatus};
use crate::groups::member_epoch;
use crate::groups::membership::{self, MembershipError};
use crate::groups::reconcile::without_epochs;
use crate::groups::turn::{Proposal, Turn};
use crate::refusal::Rejection;
use ottla_types::record::ConsumerMember;
use ottla_types::{Millis, TopicPartition};

impl ConsumerGroup {
    /// Decides about a heartbeat. The caller appends the record, and calls [`ConsumerGroup::heartbeat_accepted`].
    pub(in crate::groups) fn heartbeat(
        &self,
        request: &ConsumerHeartbeat,
        turn: &Turn,
    ) -> Result<Proposal<HeartbeatOutcome>, Rejection<MembershipError>> {
        if request.member_epoch < 0 {
            return self.leave(request, turn);
        }
        if !self.has_room_for(&request.member_id, request.instance_id.as_deref(), turn.catalog) {
            return Err(MembershipError::GroupFull.by("G-23"));
        }
        let old = self.sender(request)?;
        let mut change = Change::new(self, turn.catalog);
        if let Some(metadata) = new_metadata(old.map(|old| &old.metadata), request) {
            change.put_member(old, metadata);
        }
        let regex = request.regex.as_ref().or(old.map(|old| &old.metadata.regex));
        match (regex.filter(|regex| !regex.is_empty()), &request.resolution) {
            (Some(regex), Some((resolved, topics))) if regex == resolved => change.resolve(regex, topics),
            (Some(regex), _) if self.regex_versions.get(regex) != Some(&request.topics_version) => {
                return Ok(Proposal::of(HeartbeatOutcome::ResolveRegex(regex.clone()), None));
            }
            _ => {}
        }
        change.advance(&request.member_id, &|partition| request.may_own(partition), turn.wall);
        let new = change.assignment(&request.member_id);
        // A member that knows its assignment is not sent it again (G-30). One with an older epoch has missed a
        // response (G-27).
        let is_known = old.is_some_and(|old| {
            old.assignment.epoch == request.member_epoch && old.assignment.assigned == new.assigned
        });
        let status = MemberStatus {
            member_epoch: new.epoch,
            heartbeat_interval: turn.catalog.group_config(&self.id).consumer_times().heartbeat_interval,
            assignment: (!is_known || request.is_full()).then(|| without_epochs(&new.assigned)),
        };
        Ok(Proposal {
            reply: HeartbeatOutcome::Accepted(status),
            added_bytes: change.added_bytes,
            record: change.into_record().map(Into::into),
        })
    }

    /// Notes the volatile effects of an accepted heartbeat (G-31).
    pub(in crate::groups) fn heartbeat_accepted(&mut self, request: &ConsumerHeartbeat, turn: &Turn) {
        if request.member_epoch < 0 {
            return;
        }
        self.topics_checked = Some(turn.catalog.topic_changes());
        let regex = || {
            request
                .regex
                .as_ref()
                .or(self.members.get(&request.member_id).map(|member| &member.metadata.regex))
        };
        if let Some((resolved, _)) =
            request.resolution.as_ref().filter(|(resolved, _)| Some(resolved) == regex())
        {
            self.regex_versions.insert(resolved.clone(), request.topics_version);
        }
        self.renew_session(&request.member_id, turn.now, turn.catalog);
    }

    /// The member that a heartbeat continues or replaces; none for a new member (G-24 to G-27).
    fn sender(&self, request: &ConsumerHeartbeat) -> Result<Option<&Consumer>, Rejection<MembershipError>> {
        let instance_id = request.instance_id.as_deref();
        if request.member_epoch == member_epoch::JOIN {
            return membership::rejoining(
                instance_id,
                self.members.get(&request.member_id),
                self.static_member(instance_id),
            );
        }
        let member = self.member(&request.member_id, instance_id)?;
        let owned = request.owned.iter().flatten().flat_map(|(&topic, partitions)| {
            partitions.iter().map(move |&partition| TopicPartition { topic, partition })
        });
        membership::check_epoch(&member.assignment, request.member_epoch, owned).map(|()| Some(member))
    }

    /// Removes a member, or keeps the partitions of a static one that leaves temporarily (G-29).
    fn leave(
        &self,
        request: &ConsumerHeartbeat,
        turn: &Turn,
    ) -> Result<Proposal<HeartbeatOutcome>, Rejection<MembershipError>> {
        let member = self.member(&request.member_id, request.instance_id.as_deref())?;
        let member_epoch = request.member_epoch;
        let record = if member_epoch == member_epoch::LEAVE_TEMPORARILY {
            let mut change = Change::new(self, turn.catalog);
            change.set_assignment(&request.member_id, membership::while_away(&member.assignment));
            change.into_record().map(Into::into)
        } else {
            self.removal(&[member], turn)
        };
        let status = MemberStatus { member_epoch, heartbeat_interval: Millis(0), assignment: None };
        Ok(Proposal::of(HeartbeatOutcome::Accepted(status), record))
    }
}

/// The member with the fields that a heartbeat has (G-28); none if the heartbeat has no field that could change it.
fn new_metadata(old: Option<&ConsumerMember>, request: &ConsumerHeartbeat) -> Option<ConsumerMember> {
    let ConsumerHeartbeat {
        member_id,
        client_id,
        client_host,
        rack_id,
        rebalance_timeout,
        topics,
        regex,
        assignor,
        ..
    } = request;
    let is_same_client = old.is_some_and(|old| {
        (&old.member_id, &old.client_id, &old.client_host, &old.classic)
            == (member_id, client_id, client_host, &None)
    });
    if is_same_client
        && matches!((rack_id, rebalance_timeout, topics, regex, assignor), (None, None, None, None, None))
    {
        return None;
    }
    let old = old.cloned().unwrap_or_default();
    Some(ConsumerMember {
        member_id: member_id.clone(),
        instance_id: request.instance_id.clone().or(old.instance_id),
        rack_id: rack_id.clone().or(old.rack_id),
        client_id: client_id.clone(),
        client_host: client_host.clone(),
        rebalance_timeout: rebalance_timeout.unwrap_or(old.rebalance_timeout),
        topics: topics.clone().unwrap_or(old.topics),
        regex: regex.clone().unwrap_or(old.regex),
        assignor: assignor.clone().or(old.assignor),
        classic: None,
    })
}
