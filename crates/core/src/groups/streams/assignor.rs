//! The assignor `sticky` (G-160): balances tasks over processes and their members, and keeps them where their state is.

use ottla_types::Offset;
use ottla_types::record::Task;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct MemberSpec<'a> {
    pub(super) process_id: &'a str,
    /// The tasks that it has. A task of its target that it has not received yet is none of them, as in Kafka.
    pub(super) previous: Vec<Task>,
    /// The local state that it has reported, by active task.
    pub(super) offsets: Vec<(Task, Offset)>,
}

/// Why a member should get a task. Better reasons sort first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Affinity {
    WasActive,
    WasStandby,
    HasState(Reverse<Offset>),
}

/// The sorted tasks of each member. `subtopologies` has the number of tasks of each, and of standbys for a task.
pub(super) fn assign(subtopologies: &[(i32, usize)], members: &[MemberSpec]) -> Vec<Vec<Task>> {
    let mut placement = Placement::new(members);
    let other_processes = placement.processes.len().saturating_sub(1);
    let mut active = BTreeMap::new();
    let mut standby = BTreeMap::new();
    for (subtopology, &(count, standbys)) in (0..).zip(subtopologies) {
        for task in (0..count).map(|partition| Task { is_standby: false, subtopology, partition }) {
            active.insert(task, 1);
            standby.insert(Task { is_standby: true, ..task }, standbys.min(other_processes));
        }
    }
    let total = active.len() + standby.values().sum::<usize>();
    let claims = claims(members);
    placement.set_quotas(active.len(), |member| {
        members[member].previous.iter().filter(|task| !task.is_standby).count()
    });
    placement.place(active, &claims, false);
    placement.quotas.fill(total.div_ceil(members.len().max(1)));
    placement.place(standby, &claims, true);
    placement.targets.iter_mut().for_each(|target| target.sort_unstable());
    placement.targets
}

/// Which member has state of which task, best first. Equal claims are ordered by partition, so that a member that keeps
/// only some tasks keeps some of each subtopology.
fn claims(members: &[MemberSpec]) -> Vec<(Affinity, Task, usize)> {
    let mut claims = Vec::new();
    for (index, member) in members.iter().enumerate() {
        let role = |task: &Task| if task.is_standby { Affinity::WasStandby } else { Affinity::WasActive };
        claims.extend(member.previous.iter().map(|task| (role(task), *task, index)));
        claims.extend(
            member.offsets.iter().map(|&(task, offset)| (Affinity::HasState(Reverse(offset)), task, index)),
        );
    }
    claims.sort_by_key(|&(affinity, task, _)| (affinity, task.partition, task.subtopology));
    claims
}

/// An assignment under construction. Members and processes are indexes.
struct Placement {
    processes: Vec<Process>,
    process_of: Vec<usize>,
    quotas: Vec<usize>,
    targets: Vec<Vec<Task>>,
}

/// The order in which members receive tasks of which they have no state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Load {
    is_full: bool,
    /// The tasks of its process for each member, times the members of the group.
    of_process: usize,
    /// Processes with equal loads are in the order of their ids.
    process: usize,
    tasks: usize,
    member: usize,
}

#[derive(Default)]
struct Process {
    members: Vec<usize>,
    /// Subtopology and partition of its tasks in both roles.
    tasks: BTreeSet<(u32, i32)>,
}

impl Process {
    fn has(&self, task: Task) -> bool {
        self.tasks.contains(&(task.subtopology, task.partition))
    }
}

impl Placement {
    fn new(members: &[MemberSpec]) -> Placement {
        let mut by_id: BTreeMap<&str, Process> = BTreeMap::new();
        members
            .iter()
            .zip(0..)
            .for_each(|(member, index)| by_id.entry(member.process_id).or_default().members.push(index));
        let mut process_of = vec![0; members.len()];
        for (index, process) in by_id.values().enumerate() {
            process.members.iter().for_each(|&member| process_of[member] = index);
        }
        Placement {
            processes: by_id.into_values().collect(),
            process_of,
            quotas: vec![0; members.len()],
            targets: vec![Vec::new(); members.len()],
        }
    }

    /// Divides tasks among the processes by their number of members, and then among the members of each.
    fn set_quotas(&mut self, tasks: usize, previous: impl Fn(usize) -> usize) {
        let weights = self
            .processes
            .iter()
            .map(|process| (process.members.len(), process.members.iter().copied().map(&previous).sum()));
        for (process, share) in self.processes.iter().zip(apportion(tasks, &weights.collect::<Vec<_>>())) {
            let weights: Vec<_> = process.members.iter().map(|&member| (1, previous(member))).collect();
            process
                .members
                .iter()
                .zip(apportion(share, &weights))
                .for_each(|(&member, quota)| self.quotas[member] = quota);
        }
    }

    /// Places the given number of copies of each task: first in processes that have its state, then by load.
    fn place(
        &mut self,
        mut copies: BTreeMap<Task, usize>,
        claims: &[(Affinity, Task, usize)],
        is_standby: bool,
    ) {
        // For each process, the number of its first members that are full. A full member stays full.
        let mut full_members = vec![0; self.processes.len()];
        for with_siblings in [false, true] {
            for &(_, task, member) in claims {
                let task = Task { is_standby, ..task };
                let Some(remaining) = copies.get_mut(&task).filter(|remaining| **remaining > 0) else {
                    continue;
                };
                let process = &self.processes[self.process_of[member]];
                let candidate = if with_siblings {
                    let full = &mut full_members[self.process_of[member]];
                    *full +=
                        process.members[*full..].iter().take_while(|&&other| !self.has_room(other)).count();
                    process.members.get(*full).copied()
                } else {
                    self.has_room(member).then_some(member)
                };
                if let Some(member) = candidate.filter(|_| !process.has(task)) {
                    *remaining -= 1;
                    self.give(task, member);
                }
            }
        }
        self.place_by_load(
            copies.into_iter().flat_map(|(task, remaining)| std::iter::repeat_n(task, remaining)),
        );
    }

    /// Gives each task to the least loaded member of the least loaded process without it; to one below its quota if
    /// possible. A search skips only the processes with a copy of the task, so it does not grow with the group.
    fn place_by_load(&mut self, tasks: impl Iterator<Item = Task>) {
        let loads_of =
            |process: &Process| process.members.iter().map(|&member| self.member_load(member)).collect();
        let mut members: Vec<BTreeSet<Load>> = self.processes.iter().map(loads_of).collect();
        let mut processes: BTreeSet<Load> =
            members.iter().filter_map(|loads| self.process_load(loads)).collect();
        for task in tasks {
            let lacks_task = |load: &&Load| !self.processes[load.process].has(task);
            let Some(&least) = processes.iter().find(lacks_task) else { continue };
            let siblings = &mut members[least.process];
            processes.remove(&least);
            siblings.pop_first();
            self.give(task, least.member);
            siblings.insert(self.member_load(least.member));
            processes.extend(self.process_load(siblings));
        }
    }

    /// The rank of a member within its process.
    fn member_load(&self, member: usize) -> Load {
        Load {
            is_full: !self.has_room(member),
            of_process: 0,
            process: self.process_of[member],
            tasks: self.targets[member].len(),
            member,
        }
    }

    /// The rank of the first of the members of a process within the group.
    fn process_load(&self, members: &BTreeSet<Load>) -> Option<Load> {
        let first = members.first()?;
        let process = &self.processes[first.process];
        Some(Load { of_process: process.tasks.len() * self.targets.len() / process.members.len(), ..*first })
    }

    fn has_room(&self, member: usize) -> bool {
        self.targets[member].len() < self.quotas[member]
    }

    fn give(&mut self, task: Task, member: usize) {
        self.targets[member].push(task);
        self.processes[self.process_of[member]].tasks.insert((task.subtopology, task.partition));
    }
}

/// Divides a total among parties, each with a weight and its previous share. Those that had more are rounded up first.
fn apportion(total: usize, parties: &[(usize, usize)]) -> Vec<usize> {
    let weights: usize = parties.iter().map(|(weight, _)| weight).sum();
    let mut shares: Vec<usize> = parties.iter().map(|(weight, _)| total * weight / weights).collect();
    let remainder = |index: usize| total * parties[index].0 % weights;
    let mut rounded: Vec<usize> = (0..parties.len()).filter(|&index| remainder(index) > 0).collect();
    rounded.sort_by_key(|&index| Reverse((parties[index].1 > shares[index], remainder(index))));
    rounded.truncate(total - shares.iter().sum::<usize>());
    rounded.into_iter().for_each(|index| shares[index] += 1);
    shares
}

#[cfg(test)]
mod tests;
