//! Members of a consumer group that use the classic protocol (G-70 to G-74).
//!
//! The broker acts as their leader. The generation of a member is its member epoch. Heartbeat tells it to join again
//! when its assignment has to change, JoinGroup reconciles it, and SyncGroup returns its partitions.

use super::ConsumerGroup;
use super::change::Change;
use super::member::Consumer;
use super::migration::{downgrade, to_consumer};
use crate::groups::classic::consumer_protocol::{PROTOCOL_TYPE, encode_assignment};
use crate::groups::command::{
    Assignment, HeartbeatError, HeartbeatReply, JoinError, JoinGroup, LeavingMember, MemberError, MemberRef,
    Membership, SyncError, SyncGroup, SyncGroupReply,
};
use crate::groups::common_protocols::common_protocols;
use crate::groups::reconcile::without_epochs;
use crate::groups::turn::{Proposal, Turn};
use crate::refusal::{Facts, Rejection};
use ottla_types::record::ClassicProtocols;

impl ConsumerGroup {
    /// Decides about a JoinGroup. The caller appends the record, and calls [`ConsumerGroup::join_accepted`].
    pub(in crate::groups) fn classic_join(
        &self,
        request: &JoinGroup,
        turn: &Turn,
    ) -> Result<Proposal<Membership>, JoinError> {
        self.check_join(request, turn)?;
        let member_id = if request.member_id.is_empty() { &request.proposed_id } else { &request.member_id };
        let (mut metadata, owned) = to_consumer(request.to_member(member_id.clone()), turn.catalog)
            .ok_or(JoinError::InconsistentProtocol)?;
        let old = match request.instance_id.as_deref() {
            None => self.members.get(member_id),
            instance_id if request.member_id.is_empty() => self.static_member(instance_id),
            instance_id => Some(self.member(member_id, instance_id)?),
        };
        if let Some(old) = old {
            metadata.instance_id.clone_from(&old.metadata.instance_id);
            metadata.assignor.clone_from(&old.metadata.assignor);
        }
        let mut change = Change::new(self, turn.catalog);
        change.put_member(old, metadata);
        change.advance(member_id, &|partition| owned.contains(partition), turn.wall);
        let generation = change.assignment(member_id).epoch;
        let replaced_consumer = old.filter(|old| !old.is_classic());
        let downgraded = replaced_consumer.and_then(|_| downgrade(&change, change.epochs.group_epoch, turn));
        let reply = Membership {
            generation,
            protocol_type: Some(PROTOCOL_TYPE.to_owned()),
            protocol: match &downgraded {
                Some(group) => group.protocol.clone(),
                None => request.protocols.first().map(|(name, _)| name.clone()),
            },
            leader: String::new(),
            member_id: member_id.clone(),
            skip_assignment: false,
            members: Vec::new(),
        };
        let added_bytes = change.added_bytes;
        let record = downgraded.map(Into::into).or_else(|| change.into_record().map(Into::into));
        Ok(Proposal { reply, record, added_bytes })
    }

    fn check_join(&self, request: &JoinGroup, turn: &Turn) -> Result<(), JoinError> {
        let settings = &turn.catalog.settings().groups;
        if !settings.may_upgrade && !settings.may_downgrade {
            return Err(JoinError::InconsistentProtocol);
        }
        if !self.has_room_for(&request.member_id, request.instance_id.as_deref(), turn.catalog) {
            return Err(JoinError::GroupFull);
        }
        // The classic members need a common protocol after a downgrade.
        let others = self.members.values().filter_map(|member| member.metadata.classic.as_ref());
        let common = common_protocols(&request.protocols, others.map(|other| &other.protocols));
        if request.protocol_type != PROTOCOL_TYPE || common.is_empty() {
            return Err(JoinError::InconsistentProtocol);
        }
        if request.require_known_member && request.member_id.is_empty() && request.instance_id.is_none() {
            return Err(JoinError::MemberIdRequired);
        }
        Ok(())
    }

    /// The member has its rebalance timeout to send SyncGroup.
    pub(in crate::groups) fn join_accepted(&mut self, member_id: &str, turn: &Turn) {
        self.renew_session(member_id, turn.now, turn.catalog);
        self.timers.stop_rebalance(member_id);
        self.start_rebalance_timer(member_id, turn.now);
    }

    pub(in crate::groups) fn classic_sync(&mut self, request: &SyncGroup, turn: &Turn) -> SyncGroupReply {
        let member_id = &request.member.member_id;
        let (member, classic) = self.classic_member(&request.member, SyncError::IllegalGeneration)?;
        let protocol = classic.protocols.first().map(|(name, _)| name);
        if request.protocol_type.as_ref().is_some_and(|given| given != PROTOCOL_TYPE)
            || request.protocol.as_ref().is_some_and(|given| Some(given) != protocol)
        {
            return Err(SyncError::InconsistentProtocol.into());
        }
        if member.assignment.epoch < self.epochs.assignment_epoch && member.assignment.revoking.is_empty() {
            self.start_rebalance_timer(member_id, turn.now);
            return Err(SyncError::RebalanceInProgress.into());
        }
        let assignment =
            encode_assignment(&classic.protocols, &without_epochs(&member.assignment.assigned), turn.catalog);
        self.timers.stop_rebalance(member_id);
        self.renew_session(member_id, turn.now, turn.catalog);
        Ok(Assignment {
            protocol_type: request.protocol_type.clone(),
            protocol: request.protocol.clone(),
            assignment,
        })
    }

    pub(in crate::groups) fn classic_heartbeat(&mut self, sender: &MemberRef, turn: &Turn) -> HeartbeatReply {
        let (member, _) = self.classic_member(sender, HeartbeatError::IllegalGeneration)?;
        let must_rejoin = self.must_rejoin(member, turn);
        self.renew_session(&sender.member_id, turn.now, turn.catalog);
        if !must_rejoin {
            return Ok(());
        }
        self.start_rebalance_timer(&sender.member_id, turn.now);
        Err(HeartbeatError::RebalanceInProgress.into())
    }

    /// Whether a JoinGroup would change the epoch or the partitions of a classic member (G-73).
    fn must_rejoin(&self, member: &Consumer, turn: &Turn) -> bool {
        let current = &member.assignment;
        let free = member.target.iter().filter(|partition| !self.owned.contains(partition)).count();
        let can_complete = free > 0 && current.assigned.len() + free == member.target.len();
        // Without a member of the consumer protocol, only a JoinGroup computes a new target.
        let needs_target = || {
            self.members.values().all(Consumer::is_classic)
                && (self.is_assignment_due(self.epochs, turn.catalog, turn.wall)
                    || self.subscriptions.topics_hash(turn.catalog) != self.epochs.topics_hash)
        };
        current.epoch < self.epochs.assignment_epoch
            || !current.revoking.is_empty()
            || can_complete
            || needs_target()
    }

    /// LeaveGroup. Administrators use it for members of both protocols.
    pub(in crate::groups) fn classic_leave(
        &self,
        leaving: &[LeavingMember],
        turn: &mut Turn,
    ) -> Vec<Result<(), MemberError>> {
        let find =
            |leaving: &LeavingMember| match (leaving.member_id.as_str(), leaving.instance_id.as_deref()) {
                ("", instance_id) => self.static_member(instance_id).ok_or(MemberError::Unknown),
                (member_id, instance_id) => self.member(member_id, instance_id),
            };
        let found: Vec<Result<&Consumer, MemberError>> = leaving.iter().map(find).collect();
        if let Some(record) = self.removal(&found.iter().flatten().copied().collect::<Vec<_>>(), turn) {
            turn.out.append(record);
        }
        found.into_iter().map(|result| result.map(drop)).collect()
    }

    /// The classic member that sends a request, if the request has its generation.
    fn classic_member<E>(
        &self,
        sender: &MemberRef,
        illegal_generation: E,
    ) -> Result<(&Consumer, &ClassicProtocols), Rejection<E>>
    where
        Rejection<E>: From<MemberError>,
    {
        let member = self.member(&sender.member_id, sender.instance_id.as_deref())?;
        let classic = member.metadata.classic.as_ref().ok_or(MemberError::Unknown)?;
        let given = sender.generation;
        let current = member.assignment.epoch;
        if given != current {
            return Err(Rejection::by("G-72", illegal_generation, Facts::Generation { given, current }));
        }
        Ok((member, classic))
    }
}
