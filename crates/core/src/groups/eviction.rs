//! Empties groups: all of them after the log has lost its end (C-51), and one for a rewind (T-311). A member that is
//! unknown cannot commit, and reloads the group's offsets when it joins again.

use super::Groups;
use super::epochs;
use super::group::Group;
use super::turn::Turn;
use crate::catalog::Catalog;
use crate::effect::Effects;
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
        self.groups.values().filter_map(|group| eviction(group, wall, SKIPPED_EPOCHS, catalog)).collect()
    }

    /// Removes the members of a group. Afterwards the group is stored, even if it did not exist.
    pub(crate) fn evict(
        &mut self,
        now: Millis,
        wall: Millis,
        group_id: &str,
        catalog: &Catalog,
        out: &mut Effects,
    ) {
        self.start_timers(now, catalog);
        self.classic_or_new(group_id);
        let mut turn = Turn { now, wall, rules: self.rules, catalog, out };
        self.with(group_id, |group| match group {
            _ if group.is_empty() && group.is_stored() => {}
            Group::Classic(classic) => classic.remove_all(&mut turn),
            _ => eviction(group, wall, 0, catalog).into_iter().for_each(|record| turn.out.append(record)),
        });
    }

    /// Whether there is a group with this id.
    pub fn exists(&self, group_id: &str) -> bool {
        self.groups.contains_key(group_id)
    }

    /// The number of members of a group.
    pub fn member_count(&self, group_id: &str) -> u32 {
        self.groups.get(group_id).map_or(0, |group| group.listing().members.try_into().unwrap_or(u32::MAX))
    }

    /// The groups in which a member at this host commits offsets.
    pub(crate) fn with_consumer_at<'a>(&'a self, client_host: &'a str) -> impl Iterator<Item = &'a str> {
        let has_one = move |group: &Group| match group {
            Group::Classic(group) => group.has_consumer_at(client_host),
            Group::Consumer(group) => group.has_member_at(client_host),
            Group::Streams(group) => group.has_member_at(client_host),
            Group::Share(_) => false,
        };
        self.groups.iter().filter(move |(_, group)| has_one(group)).map(|(group_id, _)| group_id.as_str())
    }
}

fn eviction(group: &Group, wall: Millis, skipped_epochs: i32, catalog: &Catalog) -> Option<LogRecord> {
    let skipped = |epochs: GroupEpochs| {
        let epoch = epochs.group_epoch.saturating_add(skipped_epochs);
        GroupEpochs { group_epoch: epoch, assignment_epoch: epoch, ..epochs }
    };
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
