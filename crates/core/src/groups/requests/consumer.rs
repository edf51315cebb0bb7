//! The requests that may create a consumer group, enlarge it, or change the type of a group (G-22, G-70).

use crate::effect::Ticket;
use crate::groups::Groups;
use crate::groups::classic::ClassicGroup;
use crate::groups::command::consumer::{ConsumerHeartbeat, ConsumerHeartbeatReply, HeartbeatOutcome};
use crate::groups::command::{JoinError, JoinGroup, JoinGroupReply};
use crate::groups::consumer::{self, ConsumerGroup};
use crate::groups::group::Group;
use crate::groups::member_epoch;
use crate::groups::membership::MembershipError;
use crate::groups::turn::Turn;
use crate::refusal::{Facts, Rejection};

impl Groups {
    pub(in crate::groups) fn consumer_heartbeat(
        &mut self,
        request: &ConsumerHeartbeat,
        turn: &mut Turn,
    ) -> ConsumerHeartbeatReply {
        let refused = |rule, error| Rejection::by(rule, error, Facts::None);
        let assignors = &turn.catalog.settings().groups.assignors;
        if request.assignor.as_ref().is_some_and(|name| !assignors.contains(name)) {
            return Err(refused("G-21", MembershipError::UnknownAssignor));
        }
        let mut upgraded = None;
        let proposal = match self.groups.get(&request.group_id) {
            Some(Group::Consumer(group)) => group.heartbeat(request, turn)?,
            // Clients rejoin after this error, but give up on an unknown group.
            Some(Group::Classic(_)) | None
                if self.may_lack_groups && request.member_epoch > member_epoch::JOIN =>
            {
                return Err(refused("C-51", MembershipError::UnknownMember));
            }
            _ if request.member_epoch != member_epoch::JOIN => {
                return Err(refused("G-22", MembershipError::UnknownGroup));
            }
            Some(Group::Classic(classic)) if !classic.is_empty() => {
                let group =
                    consumer::upgrade(classic, turn.catalog).map_err(|error| refused("G-71", error))?;
                upgraded.insert(group).heartbeat(request, turn)?
            }
            Some(Group::Share(_) | Group::Streams(_)) => {
                return Err(refused("G-05", MembershipError::UnknownGroup));
            }
            Some(Group::Classic(_)) | None => {
                ConsumerGroup::new(&request.group_id).heartbeat(request, turn)?
            }
        };
        if let HeartbeatOutcome::ResolveRegex(_) = proposal.reply {
            return Ok(proposal.reply);
        }
        let bytes = proposal.added_bytes + self.derived_growth(proposal.record.as_ref());
        self.take_room(&request.group_id, bytes, MembershipError::NoMemory, turn.out)?;
        self.with(&request.group_id, |group| match (group, &upgraded) {
            (Group::Consumer(group), _) => group.heartbeat_accepted(request, turn),
            (Group::Classic(classic), Some(upgraded)) => {
                turn.out.append(upgraded.snapshot());
                classic.interrupt_rebalance(turn);
            }
            _ => {}
        });
        if let Some(record) = proposal.record {
            turn.out.append(record);
        }
        Ok(proposal.reply)
    }

    /// JoinGroup for a consumer group with members.
    pub(in crate::groups) fn join_consumer_group(
        &mut self,
        request: JoinGroup,
        ticket: Ticket<JoinGroupReply>,
        turn: &mut Turn,
    ) {
        let Some(Group::Consumer(group)) = self.groups.get_mut(&request.group_id) else { return };
        let proposal = match group.classic_join(&request, turn) {
            Ok(proposal) => proposal,
            Err(error @ JoinError::MemberIdRequired) => {
                return turn.refuse_join(ticket, &request.proposed_id, error);
            }
            Err(error) => return turn.refuse_join(ticket, "", error),
        };
        let bytes = proposal.added_bytes + self.derived_growth(proposal.record.as_ref());
        if let Err(refused) = self.take_room(&request.group_id, bytes, JoinError::NoMemory, turn.out) {
            return turn.refuse_join(ticket, "", refused);
        }
        self.with(&request.group_id, |group| {
            if let Group::Consumer(group) = group {
                group.join_accepted(&proposal.reply.member_id, turn);
            }
        });
        if let Some(record) = proposal.record {
            turn.out.append(record);
        }
        turn.reply_join(ticket, Ok(proposal.reply));
    }

    /// JoinGroup for an empty group of another type: appends the record of an empty classic group, and lets the client
    /// join the group that the record will install.
    pub(in crate::groups) fn replace_with_classic(
        &mut self,
        request: JoinGroup,
        ticket: Ticket<JoinGroupReply>,
        turn: &mut Turn,
    ) {
        if !request.member_id.is_empty() {
            return turn.refuse_join(ticket, &request.member_id, JoinError::UnknownMember);
        }
        let mut classic = ClassicGroup::new(&request.group_id);
        turn.out.append(classic.to_record(turn.wall));
        classic.join(request, ticket, turn);
        self.successor = Some(Group::Classic(classic));
    }
}
