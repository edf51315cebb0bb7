//! One member of a streams group.

use crate::groups::command::streams::{StreamsRequest, TaskOffset};
use crate::groups::member_epoch;
use crate::groups::membership::StaticMember;
use crate::memory::text_bytes;
use ottla_types::record::{StreamsMember, Task, TaskAssignment};

/// A member of a streams group: one thread of an instance of the application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamThread {
    /// What it has said about itself.
    pub metadata: StreamsMember,
    /// The tasks that it owns.
    pub assignment: TaskAssignment,
    /// Its part of the target assignment, sorted.
    pub target: Vec<Task>,
}

impl StreamThread {
    /// The member with the fields that a heartbeat has. A static member with a new id inherits the tasks (G-25).
    pub(super) fn updated(mut self, request: &StreamsRequest) -> StreamThread {
        let old = self.metadata;
        if old.member_id != request.member_id {
            self.assignment.epoch = 0;
            self.assignment.previous_epoch = 0;
        }
        let metadata = StreamsMember {
            member_id: request.member_id.clone(),
            instance_id: request.instance_id.clone().or(old.instance_id),
            rack_id: request.rack_id.clone().or(old.rack_id),
            client_id: request.client_id.clone(),
            client_host: request.client_host.clone(),
            rebalance_timeout: request.rebalance_timeout.unwrap_or(old.rebalance_timeout),
            topology_epoch: request.topology.as_ref().map_or(old.topology_epoch, |topology| topology.epoch),
            process_id: request.process_id.clone().unwrap_or(old.process_id),
            endpoint: request
                .endpoint
                .clone()
                .or(old.endpoint.filter(|_| request.member_epoch != member_epoch::JOIN)),
            tags: request.tags.clone().unwrap_or(old.tags),
        };
        StreamThread { metadata, ..self }
    }

    /// Whether the change from `old` increases the group epoch (G-153).
    pub(super) fn needs_assignment(&self, old: &StreamThread) -> bool {
        let new = &self.metadata;
        let old = &old.metadata;
        if new.instance_id.is_none() {
            return new != old;
        }
        (new.topology_epoch, &new.rack_id, &new.tags, &new.process_id)
            != (old.topology_epoch, &old.rack_id, &old.tags, &old.process_id)
    }
}

impl StaticMember for StreamThread {
    fn instance_id(&self) -> Option<&str> {
        self.metadata.instance_id.as_deref()
    }

    fn is_replaceable(&self) -> bool {
        self.assignment.epoch == member_epoch::LEAVE_TEMPORARILY
    }
}

/// How far the local state of a member has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TaskProgress {
    /// Its positions in the changelogs.
    pub offsets: Vec<TaskOffset>,
    /// The ends of the changelogs.
    pub end_offsets: Vec<TaskOffset>,
}

impl TaskProgress {
    pub(super) fn bytes(&self) -> usize {
        offsets_bytes(&self.offsets) + offsets_bytes(&self.end_offsets)
    }

    /// By how many bytes a heartbeat enlarges it at most.
    pub(super) fn growth(&self, request: &StreamsRequest) -> usize {
        let lists = [(&request.task_offsets, &self.offsets), (&request.task_end_offsets, &self.end_offsets)];
        lists
            .into_iter()
            .filter_map(|(new, old)| offsets_bytes(new.as_ref()?).checked_sub(offsets_bytes(old)))
            .sum()
    }
}

fn offsets_bytes(offsets: &[TaskOffset]) -> usize {
    offsets.iter().map(|offset| size_of::<TaskOffset>() + offset.subtopology.len()).sum()
}

/// The approximate memory of a member without its tasks, in bytes.
pub(in crate::groups) fn bytes(member: &StreamsMember) -> usize {
    let ids = [&member.member_id, &member.client_id, &member.process_id]
        .into_iter()
        .chain(&member.instance_id)
        .chain(&member.rack_id);
    let tags = member.tags.iter().flat_map(|(key, value)| [key, value]);
    // The index of the group has these ids again.
    let ids = ids.chain([&member.member_id, &member.process_id]).chain(&member.instance_id);
    3 * size_of::<StreamThread>()
        + text_bytes(ids.chain(tags).chain(member.endpoint.iter().map(|(host, _)| host)))
}
