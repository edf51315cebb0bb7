//! StreamsGroupHeartbeat: a member joins, stays or leaves (G-151 to G-158).

use super::StreamsGroup;
use super::assignor::{self, MemberSpec};
use super::member::{self, StreamThread, TaskProgress};
use super::topology::TopologyResolution;
use crate::groups::command::MemberError;
use crate::groups::command::streams::{StreamsRequest, StreamsResponse};
use crate::groups::membership::{self, MembershipError};
use crate::groups::reconcile::{Reconciliation, assignment_epoch, is_reconciled};
use crate::groups::turn::{Proposal, Turn};
use crate::groups::{epochs, member_epoch};
use crate::refusal::Rejection;
use ottla_types::record::{StreamsGroupUpdated, Task};
use std::collections::BTreeSet;

type Refusal = Rejection<MembershipError>;

/// The changes that one heartbeat makes to a group.
pub(super) struct Change<'a> {
    pub(super) group: &'a StreamsGroup,
    pub(super) request: &'a StreamsRequest,
    /// The sender before the heartbeat, or the static member that it replaces.
    pub(super) old: Option<&'a StreamThread>,
    pub(super) new: StreamThread,
    pub(super) record: StreamsGroupUpdated,
}

impl StreamsGroup {
    /// Decides about a heartbeat. The caller appends the record, and calls [`StreamsGroup::heartbeat_accepted`].
    pub(in crate::groups) fn heartbeat(
        &mut self,
        request: &StreamsRequest,
        turn: &Turn,
    ) -> Result<Proposal<StreamsResponse>, Refusal> {
        if request.member_epoch < 0 {
            return self.leave(request);
        }
        if self.topics_checked.replace(turn.catalog.topic_changes()) != Some(turn.catalog.topic_changes()) {
            *self.resolution = TopologyResolution::new(&self.topology, turn.catalog);
        }
        if self.is_empty() {
            self.delayed_until =
                turn.now.after(turn.catalog.group_config(&self.id).initial_rebalance_delay());
        }
        let old = if request.member_epoch == member_epoch::JOIN {
            self.admit(request, turn)?
        } else {
            Some(self.member(request)?)
        };
        let mut change = Change {
            group: self,
            request,
            old,
            new: old.cloned().unwrap_or_default().updated(request),
            record: self.unchanged(),
        };
        let owned = change.check_ownership()?;
        change.update_group(turn);
        change.reconcile(owned.as_ref());
        change.record_sender();
        let old_bytes = old.map_or(0, |old| member::bytes(&old.metadata));
        let progress_bytes =
            self.progress(&request.member_id).unwrap_or(&TaskProgress::default()).growth(request);
        Ok(Proposal {
            reply: change.response(turn.catalog),
            added_bytes: member::bytes(&change.new.metadata).saturating_sub(old_bytes) + progress_bytes,
            record: (change.record != self.unchanged()).then(|| change.record.into()),
        })
    }

    /// Notes the volatile effects of an accepted heartbeat.
    pub(in crate::groups) fn heartbeat_accepted(&mut self, request: StreamsRequest, turn: &Turn) {
        if request.requests_shutdown {
            self.shutdown_requester.get_or_insert_with(|| request.member_id.clone());
        }
        if request.member_epoch < 0 {
            return;
        }
        let timeout = turn.catalog.group_config(&self.id).streams_times().session_timeout;
        self.timers.set_session(&request.member_id, Some(turn.now.after(timeout)));
        let progress = self.progress.entry(request.member_id).or_default();
        if let Some(offsets) = request.task_offsets {
            progress.offsets = offsets;
        }
        if let Some(end_offsets) = request.task_end_offsets {
            progress.end_offsets = end_offsets;
        }
    }

    /// Checks a join. Returns the member that it continues or replaces.
    fn admit(&self, request: &StreamsRequest, turn: &Turn) -> Result<Option<&StreamThread>, Refusal> {
        let by_id = self.members.get(&request.member_id);
        let old = membership::rejoining(request.instance_id.as_deref(), by_id, self.static_member(request))?;
        if old.is_none() && self.members.len() >= turn.catalog.settings().groups.streams_max_size {
            return Err(MembershipError::GroupFull.by("G-151"));
        }
        if request
            .topology
            .as_ref()
            .is_some_and(|new| new.epoch >= self.topology.epoch && *new != self.topology)
        {
            return Err(MembershipError::ChangedTopology.by("G-152"));
        }
        Ok(old)
    }

    fn static_member(&self, request: &StreamsRequest) -> Option<&StreamThread> {
        self.members.get(self.index.static_member(request.instance_id.as_deref()?)?)
    }

    /// The member that a request names. The instance id decides, if there is one.
    fn member(&self, request: &StreamsRequest) -> Result<&StreamThread, MemberError> {
        match self.members.get(&request.member_id) {
            Some(member)
                if request.instance_id.is_none() || member.metadata.instance_id == request.instance_id =>
            {
                Ok(member)
            }
            _ if self.static_member(request).is_some() => Err(MemberError::Fenced),
            _ => Err(MemberError::Unknown),
        }
    }

    fn leave(&self, request: &StreamsRequest) -> Result<Proposal<StreamsResponse>, Refusal> {
        let member = self.member(request)?;
        let record = if request.member_epoch == member_epoch::LEAVE_TEMPORARILY {
            let members = vec![(member.metadata.clone(), membership::while_away(&member.assignment))];
            StreamsGroupUpdated { members, ..self.unchanged() }
        } else {
            self.removal(vec![request.member_id.clone()])
        };
        let response = StreamsResponse { member_epoch: request.member_epoch, ..StreamsResponse::default() };
        Ok(Proposal::of(response, Some(record.into())))
    }
}

impl<'a> Change<'a> {
    /// All members except the sender.
    fn others(&self) -> impl Iterator<Item = &'a StreamThread> + use<'a> {
        let sender = self.old.map(|old| &old.metadata.member_id);
        self.group.members().filter(move |member| Some(&member.metadata.member_id) != sender)
    }

    /// Checks the epoch and the tasks of the request, and returns the tasks.
    fn check_ownership(&self) -> Result<Option<BTreeSet<Task>>, Refusal> {
        let current = &self.new.assignment;
        let was_assigned = |task: &Task| has(&current.assigned, *task) || has(&current.revoking, *task);
        let owned = self.request.owned.as_ref().map(|owned| self.group.parse_tasks(owned, was_assigned));
        let owned = owned.transpose().map_err(|error| error.by("G-152"))?;
        if self.request.member_epoch != member_epoch::JOIN {
            let is_promoted = |task: &Task| task.is_standby && has(&current.assigned, other_role(*task));
            let owned = owned.iter().flatten().copied().filter(|task| !is_promoted(task));
            membership::check_epoch(current, self.request.member_epoch, owned)?;
        }
        Ok(owned)
    }

    /// Updates the group epoch (G-153), and then the target assignment (G-44, G-156).
    fn update_group(&mut self, turn: &Turn) {
        let group = self.group;
        if group.epochs == epochs::INITIAL {
            self.record.topology = Some(Box::new(group.topology.clone()));
        }
        let config = turn.catalog.group_config(&group.id);
        let tags = config.rack_tags().flat_map(|tag| tag.bytes().chain([0]));
        let hash = epochs::extend_hash(
            group.resolution.topics_hash,
            tags.chain((config.standby_replicas() as u32).to_le_bytes()),
        );
        self.record.is_ready = group.resolution.obstacle.is_none();
        if hash != group.epochs.topics_hash || self.old.is_none_or(|old| self.new.needs_assignment(old)) {
            self.record.epochs = epochs::bumped(group.epochs, hash);
        }
        let is_due = epochs::is_assignment_due(
            self.record.epochs,
            config.streams_times().assignment_interval,
            turn.wall,
        );
        if is_due && turn.now >= group.delayed_until {
            self.compute_target(config.standby_replicas());
            self.record.epochs = epochs::assigned(self.record.epochs, turn.wall);
        }
    }

    fn compute_target(&mut self, standby_replicas: usize) {
        let group = self.group;
        let members = self
            .others()
            .map(|member| (member, None))
            .chain([(&self.new, self.request.task_offsets.as_ref())]);
        let members = members.map(|(member, reported)| {
            let offsets =
                reported.or(group.progress(&member.metadata.member_id).map(|progress| &progress.offsets));
            let offsets = offsets
                .into_iter()
                .flatten()
                .filter_map(|one| Some((group.task_named(&one.subtopology, one.partition)?, one.offset)));
            MemberSpec {
                process_id: &member.metadata.process_id,
                previous: member.assignment.assigned.iter().map(|(task, _)| *task).collect(),
                offsets: offsets.collect(),
            }
        });
        let standbys = group
            .topology
            .subtopologies
            .iter()
            .map(|one| if one.changelogs.is_empty() { 0 } else { standby_replicas });
        let subtopologies: Vec<_> = group.resolution.tasks.iter().copied().zip(standbys).collect();
        let mut targets = assignor::assign(&subtopologies, &members.collect::<Vec<_>>());
        self.new.target = targets.pop().unwrap_or_default();
        let changed = self.others().zip(targets).filter(|(member, target)| member.target != *target);
        self.record.targets =
            changed.map(|(member, target)| (member.metadata.member_id.clone(), target)).collect();
    }

    /// Moves the sender towards its target (G-158).
    fn reconcile(&mut self, owned: Option<&BTreeSet<Task>>) {
        let StreamThread { assignment: current, target, .. } = &self.new;
        let target_epoch = self.record.epochs.assignment_epoch;
        if is_reconciled(current, target, target_epoch) {
            return;
        }
        let is_promoted = |task: &Task| {
            task.is_standby
                && has(&current.assigned, *task)
                && target.binary_search(&other_role(*task)).is_ok()
        };
        let reconciliation = Reconciliation {
            target,
            target_epoch,
            is_taken: &|task| self.is_taken(*task),
            is_subscribed: &|_| true,
            may_own: &|task| !is_promoted(task) && owned.is_none_or(|owned| owned.contains(task)),
        };
        let mut next = reconciliation.next(current, false);
        // A task that changes its role within the member stays open: it is a standby whenever it cannot be active.
        next.revoking.retain(|(task, _)| !is_promoted(task));
        let waiting = current
            .assigned
            .iter()
            .filter(|(task, _)| is_promoted(task) && !has(&next.assigned, other_role(*task)));
        let demoted = next.revoking.iter().map(|&(task, epoch)| (other_role(task), epoch));
        let demoted = demoted.filter(|(task, _)| task.is_standby && target.binary_search(task).is_ok());
        let standbys: Vec<_> =
            waiting.copied().chain(demoted).filter(|(task, _)| !has(&next.assigned, *task)).collect();
        next.assigned.extend(standbys);
        next.assigned.sort_unstable();
        self.new.assignment = next;
    }

    /// Whether the sender cannot have a task yet. An active task has one owner in the group. A process has a task in
    /// one role only, because the roles use the same state directory.
    fn is_taken(&self, task: Task) -> bool {
        let index = &self.group.index;
        let process_id = &self.new.metadata.process_id;
        let by_sender = |task: Task| {
            self.old.map_or(0, |old| {
                u32::from(has(&old.assignment.assigned, task))
                    + u32::from(has(&old.assignment.revoking, task))
            })
        };
        let was_in_process = self.old.is_some_and(|old| old.metadata.process_id == *process_id);
        let by_other_thread =
            |task: Task| index.owners_in(process_id, task) > if was_in_process { by_sender(task) } else { 0 };
        (!task.is_standby && index.owners(task) > by_sender(task))
            || by_other_thread(task)
            || by_other_thread(other_role(task))
    }

    fn record_sender(&mut self) {
        let Change { old, new, record, .. } = self;
        if *old == Some(new) {
            return;
        }
        let member_id = &new.metadata.member_id;
        record.removed.extend(old.map(|old| old.metadata.member_id.clone()).filter(|id| id != member_id));
        record.members.push((new.metadata.clone(), new.assignment.clone()));
        record.targets.push((member_id.clone(), new.target.clone()));
        let served = |member: &StreamThread| {
            Some((member.metadata.endpoint.clone()?, member.assignment.assigned.clone()))
        };
        if old.and_then(served) != served(new) {
            record.endpoints_epoch = record.endpoints_epoch.wrapping_add(1);
        }
    }
}

fn other_role(task: Task) -> Task {
    Task { is_standby: !task.is_standby, ..task }
}

fn has(list: &[(Task, i32)], task: Task) -> bool {
    assignment_epoch(list, &task).is_some()
}
