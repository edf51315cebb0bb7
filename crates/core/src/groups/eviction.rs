//! Empties every group after the log has lost its end (C-51). A member that is unknown cannot commit, and reloads the
//! group's offsets when it joins again.

use super::Groups;
use super::epochs;
use super::group::Group;
use crate::catalog::Catalog;
use ottla_types::Millis;
use ottla_types::record::{
    ClassicGroupUpdated, ConsumerGroupUpdated, GroupEpochs, LogRecord, StreamsGroupUpdated,
};

/// Members of consumer and streams groups keep their ids when they join again. A commit that still has an epoch of the
/// lost part must then be stale.
const SKIPPED_EPOCHS: i32 = 1_000_000;

impl Groups {
    /// The records that remove all members. The state must be replayed, so that nothing in it is volatile.
    pub(crate) fn evictions(&self, wall: Millis, catalog: &Catalog) -> Vec<LogRecord> {
        self.groups.values().filter_map(|group| eviction(group, wall, catalog)).collect()
    }
}

fn eviction(group: &Group, wall: Millis, catalog: &Catalog) -> Option<LogRecord> {
    match group {
        Group::Classic(_) | Group::Share(_) if group.is_empty() => None,
        Group::Classic(classic) => {
            let stored = classic.stored.clone()?;
            let emptied = ClassicGroupUpdated {
                generation: stored.generation.saturating_add(1),
                protocol: None,
                leader: None,
                members: Vec::new(),
                at: wall,
                ..stored
            };
            Some(emptied.into())
        }
        Group::Consumer(consumer) => {
            let ConsumerGroupUpdated { group_id, epochs, members, .. } = consumer.snapshot();
            let removed = members.into_iter().map(|member| member.member_id).collect();
            let epochs = skipped(epochs::after_removal(epochs, 0, true));
            Some(ConsumerGroupUpdated { group_id, epochs, removed, ..ConsumerGroupUpdated::default() }.into())
        }
        Group::Streams(streams) => {
            let members = streams.snapshot().members.into_iter();
            let removal = streams.removal(members.map(|(member, _)| member.member_id).collect());
            Some(StreamsGroupUpdated { epochs: skipped(removal.epochs), ..removal }.into())
        }
        Group::Share(share) => {
            let removed = share.members().map(|member| member.member_id.clone()).collect();
            Some(share.removal(removed, catalog).into())
        }
    }
}

fn skipped(epochs: GroupEpochs) -> GroupEpochs {
    let epoch = epochs.group_epoch.saturating_add(SKIPPED_EPOCHS);
    GroupEpochs { group_epoch: epoch, assignment_epoch: epoch, ..epochs }
}
