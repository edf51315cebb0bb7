//! What a heartbeat needs to know of all members of a streams group, so that it does not look at each of them.

use super::member::StreamThread;
use ottla_types::record::Task;
use std::collections::{BTreeMap, BTreeSet};

/// The number of owners of each task.
type Owners = BTreeMap<Task, u32>;

/// The index of a group's members. Remove a member before its metadata or assignment change, and add it again
/// afterwards.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct MemberIndex {
    /// Member ids by instance id.
    static_members: BTreeMap<String, String>,
    /// The ids of the members that have an endpoint.
    with_endpoint: BTreeSet<String>,
    in_group: Owners,
    /// By process id. A process without tasks has no entry.
    in_process: BTreeMap<String, Owners>,
}

impl MemberIndex {
    pub(super) fn add(&mut self, member: &StreamThread) {
        let metadata = &member.metadata;
        if let Some(instance_id) = &metadata.instance_id {
            self.static_members.insert(instance_id.clone(), metadata.member_id.clone());
        }
        if metadata.endpoint.is_some() {
            self.with_endpoint.insert(metadata.member_id.clone());
        }
        if owned(member).next().is_none() {
            return;
        }
        let in_process = self.in_process.entry(metadata.process_id.clone()).or_default();
        for task in owned(member) {
            *self.in_group.entry(task).or_default() += 1;
            *in_process.entry(task).or_default() += 1;
        }
    }

    pub(super) fn remove(&mut self, member: &StreamThread) {
        let metadata = &member.metadata;
        if let Some(instance_id) = &metadata.instance_id {
            self.static_members.remove(instance_id);
        }
        self.with_endpoint.remove(&metadata.member_id);
        let Some(in_process) = self.in_process.get_mut(&metadata.process_id) else { return };
        for task in owned(member) {
            release(&mut self.in_group, task);
            release(in_process, task);
        }
        if in_process.is_empty() {
            self.in_process.remove(&metadata.process_id);
        }
    }

    pub(super) fn static_member(&self, instance_id: &str) -> Option<&str> {
        self.static_members.get(instance_id).map(String::as_str)
    }

    /// The ids of the members that have an endpoint, in order.
    pub(super) fn with_endpoint(&self) -> impl Iterator<Item = &str> {
        self.with_endpoint.iter().map(String::as_str)
    }

    /// How many members own a task.
    pub(super) fn owners(&self, task: Task) -> u32 {
        self.in_group.get(&task).copied().unwrap_or(0)
    }

    /// How many members of a process own a task.
    pub(super) fn owners_in(&self, process_id: &str, task: Task) -> u32 {
        self.in_process.get(process_id).and_then(|owners| owners.get(&task)).copied().unwrap_or(0)
    }
}

/// A member owns a task until it has confirmed its revocation.
fn owned(member: &StreamThread) -> impl Iterator<Item = Task> {
    member.assignment.assigned.iter().chain(&member.assignment.revoking).map(|(task, _)| *task)
}

fn release(owners: &mut Owners, task: Task) {
    match owners.get_mut(&task) {
        Some(count) if *count > 1 => *count -= 1,
        _ => drop(owners.remove(&task)),
    }
}
