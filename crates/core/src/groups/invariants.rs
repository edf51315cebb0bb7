//! The invariants of the table of groups, and the epochs that a step may give a group.

use super::Groups;
use super::group::Group;
use ottla_types::record::GroupRecord;
use ottla_types::{debug_check, debug_check_eq};

impl Groups {
    pub(crate) fn check_state(&self) {
        for (at, group_id) in &self.timers {
            let expected = self.groups.get(group_id).and_then(Group::next_timer);
            debug_check_eq!(Some(*at), expected, "the timer of the group {group_id} is out of date");
        }
        let with_timer = self.groups.values().filter(|group| group.next_timer().is_some());
        debug_check_eq!(self.timers.len(), with_timer.count(), "the timer of a group is not scheduled");
        for (group_id, group) in &self.groups {
            // Without a timer, a member that has crashed would keep its partitions permanently.
            debug_check!(
                group.is_empty() || group.next_timer().is_some() || self.unarmed.contains(group_id),
                "the group {group_id} has members but no timer"
            );
            match group {
                Group::Classic(group) => group.check_state(),
                Group::Consumer(group) => group.check_state(),
                Group::Share(group) => group.check_state(),
                Group::Streams(group) => group.check_state(),
            }
        }
    }

    /// A group's epochs must never decrease, because the epochs that fence its members are derived from them.
    pub(crate) fn check_decision(&self, record: &GroupRecord) {
        let group_id = record.group_id();
        let (old, new) = match (self.groups.get(group_id), record) {
            (Some(Group::Consumer(group)), GroupRecord::ConsumerUpdated(new)) => (group.epochs(), new.epochs),
            (Some(Group::Share(group)), GroupRecord::ShareUpdated(new)) => (group.epochs(), new.epochs),
            // A record with a topology begins a new group.
            (Some(Group::Streams(group)), GroupRecord::StreamsUpdated(new)) if new.topology.is_none() => {
                (group.epochs(), new.epochs)
            }
            _ => return,
        };
        debug_check!(
            old.group_epoch <= new.group_epoch && old.assignment_epoch <= new.assignment_epoch,
            "an epoch of the group {group_id} decreases from {old:?} to {new:?}"
        );
        debug_check!(new.assignment_epoch <= new.group_epoch, "the target of {group_id} is ahead of it");
    }
}
