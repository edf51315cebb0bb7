//! Finds or creates the share group that a command names.

use crate::catalog::Catalog;
use crate::effect::Effects;
use crate::groups::group::Group;
use crate::groups::membership::MembershipError;
use crate::groups::share::{
    DeleteShareOffsets, DeleteShareOffsetsReply, SetStartOffsets, SetStartOffsetsReply, ShareCommand,
    ShareGroup, ShareHeartbeat, ShareHeartbeatReply, ShareOffsetsError,
};
use crate::groups::turn::Turn;
use crate::groups::{Groups, member_epoch};
use ottla_types::record::ShareGroupUpdated;
use ottla_types::{Millis, Offset, TopicId, TopicPartition};

impl Groups {
    /// The share group with this id.
    pub fn share(&self, group_id: &str) -> Option<&ShareGroup> {
        let Group::Share(group) = self.groups.get(group_id)? else { return None };
        Some(group)
    }

    /// The share groups that read a partition, each with its start offset.
    pub(crate) fn share_starts_in(&self, at: TopicPartition) -> impl Iterator<Item = (&str, Offset)> {
        let start = move |id| Some((id, self.share(id)?.partitions().get(at)?.start()));
        self.share_topics.groups_of(at.topic).filter_map(start)
    }

    /// The number of share groups that read a topic.
    pub(crate) fn share_group_count_of(&self, topic: TopicId) -> usize {
        self.share_topics.groups_of(topic).count()
    }

    /// All share groups, by id.
    pub fn share_groups(&self) -> impl Iterator<Item = &ShareGroup> {
        self.groups
            .values()
            .filter_map(|group| if let Group::Share(group) = group { Some(group) } else { None })
    }

    pub(crate) fn step_share(
        &mut self,
        now: Millis,
        wall: Millis,
        command: ShareCommand,
        catalog: &Catalog,
        out: &mut Effects,
    ) {
        self.start_timers(now, catalog);
        let turn = &mut Turn { now, wall, rules: self.rules, catalog, out };
        match command {
            ShareCommand::ShareHeartbeat(command, ticket) => {
                let reply = self.share_heartbeat(&command, turn);
                turn.out.reply(ticket, reply);
            }
            ShareCommand::Acquire(command, ticket) => {
                let reply = self.with_share(&command.group_id.clone(), |group| group.acquire(command, turn));
                turn.out.reply(ticket, reply);
            }
            ShareCommand::Acknowledge(command, ticket) => {
                let reply = self.with_share(&command.group_id, |group| group.acknowledge(&command, turn));
                turn.out.reply(ticket, reply);
            }
            ShareCommand::ArchiveDeadLetters(command, ticket) => {
                self.with_share(&command.group_id, |group| group.archive_dead_letters(&command, turn));
                turn.out.reply(ticket, ());
            }
            ShareCommand::SetStartOffsets(command, ticket) => {
                let reply = self.set_start_offsets(command, turn);
                turn.out.reply(ticket, reply);
            }
            ShareCommand::DeleteShareOffsets(command, ticket) => {
                let reply = self.delete_share_offsets(&command, turn);
                turn.out.reply(ticket, reply);
            }
        }
    }

    /// Runs an event on a share group. A group that does not exist behaves like one without partitions.
    fn with_share<T>(&mut self, group_id: &str, event: impl FnOnce(&mut ShareGroup) -> T) -> T {
        let Some(Group::Share(group)) = self.groups.get_mut(group_id) else {
            return event(&mut ShareGroup::new(group_id));
        };
        let before = group.next_timer();
        let result = event(group);
        let next = group.next_timer();
        self.move_timer(group_id, before, next);
        result
    }

    fn share_heartbeat(&mut self, request: &ShareHeartbeat, turn: &mut Turn) -> ShareHeartbeatReply {
        let proposal = match self.groups.get(&request.group_id) {
            Some(Group::Share(group)) => group.heartbeat(request, turn)?,
            None if request.member_epoch == member_epoch::JOIN => {
                ShareGroup::new(&request.group_id).heartbeat(request, turn)?
            }
            _ => return Err(MembershipError::UnknownGroup.by("G-100")),
        };
        let status = self.adopt(&request.group_id, proposal, MembershipError::NoMemory, turn.out)?;
        self.with_share(&request.group_id, |group| group.heartbeat_accepted(request, turn));
        Ok(status)
    }

    fn set_start_offsets(&mut self, command: SetStartOffsets, turn: &mut Turn) -> SetStartOffsetsReply {
        let SetStartOffsets { group_id, mut starts, is_reset } = command;
        starts.retain(|(at, _)| turn.catalog.topic(at.topic).is_some_and(|topic| topic.has(at.partition)));
        let proposal = if !is_reset {
            let group = self.share(&group_id).ok_or(ShareOffsetsError::UnknownGroup)?;
            starts
                .retain(|(at, _)| group.partitions().get(*at).is_some_and(|one| one.start() == Offset::NONE));
            group.initialize(starts)
        } else if group_id.is_empty() || self.groups.contains_key(&group_id) {
            self.empty_share_group(&group_id)?.initialize(starts)
        } else {
            ShareGroup::new(&group_id).initialize(starts)
        };
        self.adopt(&group_id, proposal, ShareOffsetsError::NoMemory, turn.out)
    }

    fn delete_share_offsets(&self, command: &DeleteShareOffsets, turn: &mut Turn) -> DeleteShareOffsetsReply {
        let group = self.empty_share_group(&command.group_id)?;
        let id_of = |name: &String| {
            turn.catalog.topic_named(name).map(|topic| topic.id).filter(|id| group.has_topic(*id))
        };
        let ids: Vec<_> = command.topics.iter().map(id_of).collect();
        turn.out.append(ShareGroupUpdated {
            deleted: ids.iter().flatten().copied().collect(),
            ..group.unchanged()
        });
        Ok(ids)
    }

    fn empty_share_group(&self, group_id: &str) -> Result<&ShareGroup, ShareOffsetsError> {
        match self.share(group_id) {
            _ if group_id.is_empty() => Err(ShareOffsetsError::InvalidGroupId),
            None => Err(ShareOffsetsError::UnknownGroup),
            Some(group) if group.is_empty() => Ok(group),
            Some(_) => Err(ShareOffsetsError::NotEmpty),
        }
    }
}
