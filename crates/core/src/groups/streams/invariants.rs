//! The invariants of a streams group.

use super::StreamsGroup;
use super::index::MemberIndex;
use crate::groups::reconcile;
use ottla_types::debug_check;

impl StreamsGroup {
    pub(in crate::groups) fn check_state(&self) {
        let id = &self.id;
        let mut index = MemberIndex::default();
        for (member_id, member) in &self.members {
            index.add(member);
            reconcile::check_member(member_id, &member.assignment, &member.target, self.epochs);
            for (task, _) in member.assignment.assigned.iter().chain(&member.assignment.revoking) {
                debug_check!(
                    task.is_standby || index.owners(*task) == 1,
                    "a task is active on two members: {task:?} in {id}"
                );
            }
        }
        debug_check!(*self.index == index, "the index of the members of {id} is out of date");
    }
}
