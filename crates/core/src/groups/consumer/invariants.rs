//! The invariants of a consumer group.

use super::ConsumerGroup;
use crate::groups::reconcile;
use ottla_types::debug_check;
use std::collections::BTreeSet;

impl ConsumerGroup {
    pub(in crate::groups) fn check_state(&self) {
        let id = &self.id;
        let mut owned = BTreeSet::new();
        let mut targeted = BTreeSet::new();
        let mut static_count = 0;
        for (member_id, member) in &self.members {
            reconcile::check_member(member_id, &member.assignment, &member.target, self.epochs);
            for at in member.owned() {
                let is_first_owner = owned.insert(at);
                debug_check!(is_first_owner, "a partition has two owners (G-48): {at:?} in {id}");
            }
            for at in &member.target {
                let is_first_target = targeted.insert(at);
                debug_check!(is_first_target, "a partition is in the targets of two members: {at:?} in {id}");
            }
            if let Some(instance_id) = &member.metadata.instance_id {
                static_count += 1;
                debug_check!(
                    self.static_members.get(instance_id) == Some(member_id),
                    "the instance id {instance_id} of {id} does not lead to its member"
                );
            }
        }
        debug_check!(self.static_members.len() == static_count, "{id} has an instance id without a member");
        debug_check!(self.owned == owned, "the index of owned partitions is out of date: {id}");
    }
}
