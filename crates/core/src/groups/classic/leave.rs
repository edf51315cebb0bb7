//! LeaveGroup: members leave at once, instead of by session timeout.

use super::{ClassicGroup, State, Turn};
use crate::groups::command::{LeavingMember, MemberError};

impl ClassicGroup {
    pub(in crate::groups) fn leave(
        &mut self,
        leaving: &[LeavingMember],
        turn: &mut Turn,
    ) -> Vec<Result<(), MemberError>> {
        let results: Vec<_> = leaving.iter().map(|member| self.leave_one(member, turn)).collect();
        if results.iter().any(Result::is_ok) {
            match self.state {
                State::Completing(_) | State::Stable(_) => self.rebalance(turn),
                State::Preparing(_) => self.complete_if_all_joined(turn),
                State::Empty => {}
            }
        }
        results
    }

    /// Ends the generation, and turns away the members that are joining the next one.
    pub(in crate::groups) fn remove_all(&mut self, turn: &mut Turn) {
        for member_id in Vec::from_iter(self.members.keys().cloned()) {
            self.remove(&member_id, turn);
        }
        self.complete(turn);
    }

    fn leave_one(&mut self, leaving: &LeavingMember, turn: &mut Turn) -> Result<(), MemberError> {
        let member_id = match (leaving.member_id.as_str(), leaving.instance_id.as_deref()) {
            ("", None) => return Err(MemberError::Unknown),
            (member_id, _) if self.promised.contains_key(member_id) => member_id,
            (member_id, None) => self.check_member(member_id, None).map(|()| member_id)?,
            (member_id, Some(instance_id)) => {
                let known = &self.static_member(instance_id).ok_or(MemberError::Unknown)?.facts.member_id;
                // An administrator removes a static member by its static id alone.
                if !member_id.is_empty() && member_id != known {
                    return Err(MemberError::Fenced);
                }
                known
            }
        };
        let member_id = member_id.to_owned();
        self.remove(&member_id, turn);
        Ok(())
    }
}
