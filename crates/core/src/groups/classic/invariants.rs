//! The invariants of a classic group.

use super::index::MemberIndex;
use super::{ClassicGroup, State};
use ottla_types::debug_check;

impl ClassicGroup {
    pub(in crate::groups) fn check_state(&self) {
        let id = &self.id;
        let mut index = MemberIndex::default();
        for (member_id, member) in &self.members {
            index.add(member);
            // A request that waits in another phase would never be answered.
            debug_check!(
                member.joining.is_none() || matches!(self.state, State::Preparing(_)),
                "a JoinGroup waits outside the join phase: {member_id} of {id}"
            );
            debug_check!(
                member.syncing.is_none() || matches!(self.state, State::Completing(_)),
                "a SyncGroup waits outside the sync phase: {member_id} of {id}"
            );
            let instance_id = member.facts.instance_id.as_deref();
            debug_check!(
                instance_id.is_none_or(|instance| self.index.static_member(instance) == Some(member_id)),
                "two members of {id} have the instance id {instance_id:?}"
            );
        }
        debug_check!(self.index == index, "the index of the members of {id} is out of date");
        let has_leader = self.leader.as_ref().is_some_and(|leader| self.members.contains_key(leader));
        match &self.state {
            State::Empty => debug_check!(self.members.is_empty(), "the empty group {id} has members"),
            State::Preparing(_) => {}
            State::Completing(sync) | State::Stable(sync) => {
                debug_check!(has_leader, "the leader of {id} is not a member");
                debug_check!(
                    sync.missing.iter().all(|member_id| self.members.contains_key(member_id)),
                    "{id} waits for the SyncGroup of a member that has left"
                );
            }
        }
    }
}
