//! LeaveGroup: members leave at once, instead of by session timeout.

use super::{ClassicGroup, State, Turn};
use crate::groups::command::{LeavingMember, MemberError};
use std::collections::BTreeMap;

/// The member id of each static member that a request names, by its instance id.
type StaticMembers<'a> = BTreeMap<&'a str, Option<String>>;

impl ClassicGroup {
    pub(in crate::groups) fn leave(
        &mut self,
        leaving: &[LeavingMember],
        turn: &mut Turn,
    ) -> Vec<Result<(), MemberError>> {
        let statics = self.static_members(leaving);
        let results: Vec<_> = leaving.iter().map(|member| self.leave_one(member, &statics, turn)).collect();
        if results.iter().any(Result::is_ok) {
            match self.state {
                State::Completing(_) | State::Stable(_) => self.rebalance(turn),
                State::Preparing(_) => self.complete_if_all_joined(turn),
                State::Empty => {}
            }
        }
        results
    }

    /// Looks up all instance ids in one pass over the members.
    fn static_members<'a>(&self, leaving: &'a [LeavingMember]) -> StaticMembers<'a> {
        let mut statics: StaticMembers<'a> =
            leaving.iter().filter_map(|member| Some((member.instance_id.as_deref()?, None))).collect();
        if statics.is_empty() {
            return statics;
        }
        for member in self.members.values() {
            if let Some(found) = member.facts.instance_id.as_deref().and_then(|id| statics.get_mut(id)) {
                *found = Some(member.facts.member_id.clone());
            }
        }
        statics
    }

    fn leave_one(
        &mut self,
        leaving: &LeavingMember,
        statics: &StaticMembers<'_>,
        turn: &mut Turn,
    ) -> Result<(), MemberError> {
        let member_id = match (leaving.member_id.as_str(), leaving.instance_id.as_deref()) {
            ("", None) => return Err(MemberError::Unknown),
            (member_id, _) if self.promised.contains_key(member_id) => member_id,
            (member_id, None) => self.check_member(member_id, None).map(|()| member_id)?,
            (member_id, Some(instance_id)) => {
                let known = statics.get(instance_id).and_then(Option::as_deref);
                // An earlier entry of the request may have removed the member.
                let known = known.filter(|id| self.members.contains_key(*id)).ok_or(MemberError::Unknown)?;
                // An administrator removes a static member by its static id alone.
                if !member_id.is_empty() && member_id != known {
                    return Err(MemberError::Fenced);
                }
                known
            }
        };
        self.remove(member_id, turn);
        Ok(())
    }
}
