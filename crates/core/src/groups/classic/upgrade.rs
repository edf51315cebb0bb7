//! What a classic group contributes when it becomes a consumer group (G-71).

use super::{ClassicGroup, Turn};
use crate::groups::command::{JoinError, SyncError};
use ottla_types::record::ClassicMember;
use std::collections::BTreeMap;

impl ClassicGroup {
    /// The members, each with the last assignment that the leader gave it. A rebalance clears the live assignments,
    /// although cooperative consumers keep their partitions.
    pub(in crate::groups) fn members_with_assignments(&self) -> Vec<ClassicMember> {
        let stored = self.stored.iter().flat_map(|stored| &stored.members);
        let stored: BTreeMap<_, _> = stored.map(|member| (&member.member_id, &member.assignment)).collect();
        let members = self.members.iter().map(|(id, member)| {
            let assignment = stored.get(id).copied().unwrap_or(&member.facts.assignment).clone();
            ClassicMember { assignment, ..member.facts.clone() }
        });
        members.collect()
    }

    /// Answers every waiting request: its member has to join again.
    pub(in crate::groups) fn interrupt_rebalance(&self, turn: &mut Turn) {
        for (member_id, member) in &self.members {
            if let Some(ticket) = member.joining {
                turn.refuse_join(ticket, member_id, JoinError::GroupUpgraded);
            }
            if let Some(ticket) = member.syncing {
                turn.reply_sync(ticket, Err(SyncError::RebalanceInProgress.into()));
            }
        }
    }
}
