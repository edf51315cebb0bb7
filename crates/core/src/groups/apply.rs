//! How records change the table of groups, and what is taken back when the log refuses one.

use super::Groups;
use super::consumer::ConsumerGroup;
use super::group::Group;
use super::share::ShareGroup;
use super::sizes::change_bytes;
use super::streams::StreamsGroup;
use crate::effect::TicketId;
use crate::reach::Reach;
use ottla_types::Millis;
use ottla_types::record::{CatalogRecord, ClassicGroupUpdated, GroupRecord, OffsetRecord, SnapshotUnit};

impl Groups {
    pub(crate) fn apply(&mut self, record: &GroupRecord, reach: &Reach) {
        let group_id = record.group_id();
        if !reach.covers(|| SnapshotUnit::Group(group_id.to_owned())) {
            return;
        }
        self.apply_record(record);
        self.note_change(group_id, change_bytes(record));
    }

    fn apply_record(&mut self, record: &GroupRecord) {
        let group_id = record.group_id();
        if let GroupRecord::ShareUpdated(updated) = record {
            let topics = updated.initialized.chunk_by(|(one, _), (other, _)| one.topic == other.topic);
            topics.for_each(|partitions| self.share_topics.insert(partitions[0].0.topic, group_id));
            updated.deleted.iter().for_each(|topic| self.share_topics.remove(*topic, group_id));
        }
        match record {
            GroupRecord::ClassicUpdated(updated) => return self.apply_updated(updated),
            GroupRecord::Deleted(_) => return self.remove(group_id),
            _ => self.create_for(record),
        }
        let is_unarmed = self.with(group_id, |group| {
            match (&mut *group, record) {
                (Group::Consumer(group), GroupRecord::ConsumerUpdated(updated)) => group.apply(updated),
                (Group::Share(group), GroupRecord::ShareUpdated(updated)) => group.apply(updated),
                (Group::Share(group), GroupRecord::DeliveriesUpdated(updated)) => {
                    group.apply_deliveries(updated)
                }
                (Group::Streams(group), GroupRecord::StreamsUpdated(updated)) => group.apply(updated),
                _ => {}
            }
            group.has_unarmed_timers()
        });
        if is_unarmed == Some(true) {
            self.unarmed.insert(group_id.to_owned());
        }
    }

    /// Installs a new group if the record is its first.
    fn create_for(&mut self, record: &GroupRecord) {
        let group_id = record.group_id();
        let new = match (record, self.groups.get(group_id)) {
            (GroupRecord::ConsumerUpdated(_), None | Some(Group::Classic(_))) => {
                Group::Consumer(ConsumerGroup::new(group_id))
            }
            (GroupRecord::ShareUpdated(_), None) => Group::Share(ShareGroup::new(group_id)),
            (GroupRecord::StreamsUpdated(updated), _) => {
                let Some(topology) = &updated.topology else { return };
                self.successor.take().unwrap_or_else(|| Group::Streams(StreamsGroup::new(group_id, topology)))
            }
            _ => return,
        };
        self.remove(group_id);
        self.groups.insert(group_id.to_owned(), new);
    }

    /// Share groups lose their state of a deleted topic (G-95).
    pub(crate) fn apply_catalog(&mut self, record: &CatalogRecord) {
        let CatalogRecord::TopicDeleted(deleted) = record else { return };
        for group_id in self.share_topics.groups_of(deleted.id).map(str::to_owned).collect::<Vec<_>>() {
            self.share_topics.remove(deleted.id, &group_id);
            if let Some(Group::Share(group)) = self.groups.get_mut(&group_id) {
                let bytes = group.apply_deletion(deleted.id);
                self.note_change(&group_id, bytes);
            }
        }
    }

    /// Storing offsets for an unknown group creates the group.
    pub(crate) fn apply_offsets(&mut self, record: &OffsetRecord, reach: &Reach) {
        let (group_id, offsets) = match record {
            OffsetRecord::OffsetsCommitted(committed) => (&committed.group_id, &committed.offsets),
            OffsetRecord::OffsetsStaged(staged) => (&staged.group_id, &staged.offsets),
            OffsetRecord::OffsetsRetained(_)
            | OffsetRecord::OffsetsDeleted(_)
            | OffsetRecord::OffsetsRestored(_)
            | OffsetRecord::StagedRestored(_) => return,
        };
        if reach.covers(|| SnapshotUnit::Group(group_id.clone())) {
            let at = offsets.first().map_or(Millis::NONE, |(_, offset)| offset.at);
            self.classic_or_new(group_id);
            self.with_classic(group_id, |group| group.apply_simple(at));
        }
    }

    fn apply_updated(&mut self, updated: &ClassicGroupUpdated) {
        if let Some(Group::Consumer(_) | Group::Streams(_)) = self.groups.get(&updated.group_id) {
            if let Some(Group::Classic(mut classic)) = self.successor.take() {
                classic.stored = Some(updated.clone());
                self.with(&updated.group_id, |group| *group = Group::Classic(classic));
                return;
            }
            self.remove(&updated.group_id);
        }
        self.classic_or_new(&updated.group_id);
        let proposed = self.groups.get(&updated.group_id).is_some_and(Group::has_proposed);
        self.with_classic(&updated.group_id, |group| group.apply(updated));
        if !proposed && !updated.members.is_empty() {
            self.unarmed.insert(updated.group_id.clone());
        }
    }

    /// Handles the log's rejection of a record from the last step. Each group with an unstored decision reverts to its
    /// last stored generation, as it would after a restart. Returns the tickets of those groups' pending requests.
    pub(crate) fn refused(&mut self) -> Vec<TicketId> {
        let undone = self.groups.extract_if(.., |_, group| group.has_proposed());
        let undone: Vec<(String, Group)> = undone.collect();
        let mut waiting = Vec::new();
        if let Some(Group::Classic(classic)) = self.successor.take() {
            waiting.extend(classic.tickets());
        }
        for group in self.groups.values_mut() {
            match group {
                Group::Consumer(group) => group.forget_checks(),
                Group::Share(group) => group.forget_checks(),
                Group::Classic(_) | Group::Streams(_) => {}
            }
        }
        for (group_id, group) in undone {
            let Group::Classic(group) = group else { continue };
            group.next.map(|at| self.timers.remove(&(at, group_id.clone())));
            waiting.extend(group.tickets());
            if let Some(stored) = &group.stored {
                self.apply_updated(stored);
            }
            self.recount(&group_id);
        }
        waiting
    }

    fn remove(&mut self, group_id: &str) {
        self.unarmed.remove(group_id);
        self.sizes.remove(group_id);
        let Some(group) = self.groups.remove(group_id) else { return };
        if let Some(at) = group.next_timer() {
            self.timers.remove(&(at, group_id.to_owned()));
        }
        if let Group::Share(group) = group {
            group.partitions().topics().for_each(|topic| self.share_topics.remove(topic, group_id));
        }
    }
}
