//! One table of the groups of all kinds: classic, consumer (KIP-848), share (KIP-932) and streams (KIP-1071).
//!
//! A classic group's generation is durable once its leader has sent the assignment, or once it is empty. Pending
//! requests and heartbeat times are volatile. After a restart, a group resumes from its last complete generation, and
//! each member gets a full session timeout to send a heartbeat.

mod apply;
mod classic;
mod command;
mod common_protocols;
mod consumer;
mod epochs;
mod eviction;
mod fencing;
mod group;
mod invariants;
pub mod member_epoch;
mod member_timers;
mod membership;
mod reconcile;
mod requests;
pub mod share;
mod sizes;
pub mod streams;
mod turn;
mod view;

pub(crate) use command::CommitKind;
pub use command::consumer::{ConsumerHeartbeat, ConsumerHeartbeatReply, HeartbeatOutcome, MemberStatus};
pub use command::streams::{
    EndpointPartitions, NamedPartitions, OwnedTasks, StatusCode, StreamsHeartbeat, StreamsHeartbeatReply,
    StreamsRequest, StreamsResponse, TaskOffset,
};
pub use command::{
    Assignment, CommitFencing, DeleteGroupError, DeleteGroups, DeleteGroupsReply, GroupCommand, Heartbeat,
    HeartbeatError, HeartbeatReply, JoinError, JoinGroup, JoinGroupReply, JoinRefusal, JoinedMember,
    LeaveError, LeaveGroup, LeaveGroupReply, LeavingMember, MemberError, MemberRef, Membership, SyncError,
    SyncGroup, SyncGroupReply,
};
pub use consumer::empty_consumer_group;
pub(crate) use group::{Group, RetentionStart};
pub use membership::MembershipError;
pub(crate) use sizes::empty_group_bytes;
pub use view::{ConsumerGroupView, ConsumerView, GroupListing, GroupState, GroupType, GroupView, MemberView};

use crate::catalog::Catalog;
use crate::config::Settings;
use crate::effect::{Effects, Ticket};
use crate::refusal::{Facts, Rejection};
use crate::topic_index::TopicIndex;
use classic::ClassicGroup;
use ottla_types::record::{ClassicGroupUpdated, GroupDeleted, LogRecord};
use ottla_types::{Millis, TopicPartition};
use sizes::GroupSizes;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use turn::{Proposal, Rules, Turn};

/// The maximum number of groups whose timers run in one tick. The deadline stays in the past while more are due.
const MAX_GROUPS_PER_TICK: usize = 256;

/// All groups.
#[derive(Debug)]
pub struct Groups {
    rules: Rules,
    groups: BTreeMap<String, Group>,
    /// A new group with volatile state, which the record of the current step installs.
    successor: Option<Group>,
    /// Groups, ordered by the earliest time at which one of their timers may be due.
    timers: BTreeSet<(Millis, String)>,
    /// Groups with members whose timers have not started yet, because monotonic time is unavailable when a record is
    /// applied.
    unarmed: BTreeSet<String>,
    sizes: GroupSizes,
    /// The share groups that have partitions of each topic.
    share_topics: TopicIndex,
    /// Whether a recovery may have lost groups whose members are still running.
    pub(crate) may_lack_groups: bool,
}

impl Groups {
    pub(crate) fn new(settings: &Settings) -> Groups {
        let rules = Rules {
            initial_delay: settings.group_initial_rebalance_delay,
            min_session: settings.group_min_session_timeout,
            max_session: settings.group_max_session_timeout,
            max_size: settings.group_max_size,
        };
        Groups {
            rules,
            groups: BTreeMap::new(),
            successor: None,
            timers: BTreeSet::new(),
            unarmed: BTreeSet::new(),
            sizes: GroupSizes::new(settings.group_bytes),
            share_topics: TopicIndex::default(),
            may_lack_groups: false,
        }
    }

    /// Appends the record of a proposal, if the memory limit allows it.
    fn adopt<R, E>(
        &self,
        group_id: &str,
        proposal: Proposal<R>,
        no_memory: E,
        out: &mut Effects,
    ) -> Result<R, Rejection<E>> {
        self.take_room(
            group_id,
            proposal.added_bytes + self.derived_growth(proposal.record.as_ref()),
            no_memory,
            out,
        )?;
        if let Some(record) = proposal.record {
            out.append(record);
        }
        Ok(proposal.reply)
    }

    /// The ids of all groups, in order.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        self.groups.keys().map(String::as_str)
    }

    /// The last complete generation of a classic group.
    pub fn stored_generation(&self, group_id: &str) -> Option<&ClassicGroupUpdated> {
        let Group::Classic(group) = self.groups.get(group_id)? else { return None };
        group.stored.as_ref()
    }

    /// All groups, by id (ListGroups).
    pub fn list(&self) -> impl Iterator<Item = GroupListing<'_>> {
        self.groups.values().map(Group::listing)
    }

    /// The groups whose id is `first` or a later one, by id.
    pub fn list_from(&self, first: &str) -> impl Iterator<Item = GroupListing<'_>> {
        self.groups
            .range::<str, _>((Bound::Included(first), Bound::Unbounded))
            .map(|(_, group)| group.listing())
    }

    /// One classic group (DescribeGroups); none if there is no such group.
    pub fn describe(&self, group_id: &str) -> Option<GroupView> {
        let Group::Classic(group) = self.groups.get(group_id)? else { return None };
        Some(group.describe())
    }

    /// One consumer group (ConsumerGroupDescribe); none if there is no such group.
    pub fn describe_consumer<'a>(
        &'a self,
        group_id: &str,
        catalog: &'a Catalog,
    ) -> Option<ConsumerGroupView<'a>> {
        let Group::Consumer(group) = self.groups.get(group_id)? else { return None };
        Some(group.describe(catalog))
    }

    /// Handles a command. The replies to JoinGroup and SyncGroup may come from a later step.
    pub(crate) fn step(
        &mut self,
        now: Millis,
        wall: Millis,
        command: GroupCommand,
        catalog: &Catalog,
        out: &mut Effects,
    ) {
        self.start_timers(now, catalog);
        let mut turn = Turn { now, wall, rules: self.rules, catalog, out };
        match command {
            GroupCommand::JoinGroup(command, ticket) => self.join(command, ticket, &mut turn),
            GroupCommand::SyncGroup(command, ticket) => self.sync(command, ticket, &mut turn),
            GroupCommand::Heartbeat(command, ticket) => {
                let reply = self.heartbeat(&command, &turn);
                turn.out.reply(ticket, reply);
            }
            GroupCommand::ConsumerHeartbeat(command, ticket) => {
                let reply = self.consumer_heartbeat(&command, &mut turn);
                turn.out.reply(ticket, reply);
            }
            GroupCommand::StreamsHeartbeat(command, ticket) => {
                let reply = self.streams_heartbeat(*command.0, &mut turn);
                turn.out.reply(ticket, reply);
            }
            GroupCommand::LeaveGroup(command, ticket) => {
                let reply = self.leave(&command, &mut turn);
                turn.out.reply(ticket, reply);
            }
            GroupCommand::DeleteGroups(command, ticket) => {
                let reply = self.delete(command, turn.out);
                turn.out.reply(ticket, reply);
            }
        }
    }

    fn join(&mut self, command: JoinGroup, ticket: Ticket<JoinGroupReply>, turn: &mut Turn) {
        if command.group_id.is_empty() {
            return turn.refuse_join(ticket, &command.member_id, JoinError::InvalidGroupId);
        }
        if !(self.rules.min_session..=self.rules.max_session).contains(&command.session_timeout) {
            let least = self.rules.min_session.0;
            let most = self.rules.max_session.0;
            let facts = Facts::Bounds { given: command.session_timeout.0, least, most };
            let refused = Rejection::on(JoinError::InvalidSessionTimeout, facts);
            return turn.refuse_join(ticket, &command.member_id, refused);
        }
        let known = self.groups.contains_key(&command.group_id);
        if !known && !command.member_id.is_empty() {
            return turn.refuse_join(ticket, &command.member_id, JoinError::UnknownMember);
        }
        let bytes = match self.groups.get(&command.group_id) {
            Some(Group::Classic(group)) => group.join_growth(&command),
            // A consumer group accounts for the added memory in its proposal.
            Some(Group::Consumer(group)) if !group.is_empty() => 0,
            _ => classic::join_bytes(&command),
        };
        if let Err(refused) = self.take_room(&command.group_id, bytes, JoinError::NoMemory, turn.out) {
            return turn.refuse_join(ticket, &command.member_id, refused);
        }
        match self.groups.get(&command.group_id) {
            Some(Group::Classic(_)) | None => {}
            Some(group) if group.is_empty() && group.has_offsets() => {
                return self.replace_with_classic(command, ticket, turn);
            }
            Some(Group::Consumer(_)) => return self.join_consumer_group(command, ticket, turn),
            Some(Group::Share(_) | Group::Streams(_)) => {
                return turn.refuse_join(ticket, "", JoinError::InconsistentProtocol);
            }
        }
        let group_id = command.group_id.clone();
        self.classic_or_new(&group_id);
        self.with_classic(&group_id, |group| group.join(command, ticket, turn));
        self.note_change(&group_id, bytes);
    }

    fn sync(&mut self, command: SyncGroup, ticket: Ticket<SyncGroupReply>, turn: &mut Turn) {
        let group_id = command.member.group_id.clone();
        if group_id.is_empty() {
            return turn.reply_sync(ticket, Err(SyncError::InvalidGroupId.into()));
        }
        if let Some(Group::Classic(group)) = self.groups.get(&group_id)
            && let Err(refused) =
                self.take_room(&group_id, group.sync_growth(&command), SyncError::NoMemory, turn.out)
        {
            return turn.reply_sync(ticket, Err(refused));
        }
        let found = self.with(&group_id, |group| match group {
            Group::Classic(group) => group.sync(command, ticket, turn),
            Group::Consumer(group) => turn.reply_sync(ticket, group.classic_sync(&command, turn)),
            Group::Share(_) | Group::Streams(_) => {
                turn.reply_sync(ticket, Err(SyncError::UnknownMember.into()))
            }
        });
        if found.is_none() {
            turn.reply_sync(ticket, Err(SyncError::UnknownMember.into()));
        }
    }

    fn heartbeat(&mut self, ask: &Heartbeat, turn: &Turn) -> HeartbeatReply {
        if ask.member.group_id.is_empty() {
            return Err(HeartbeatError::InvalidGroupId.into());
        }
        let judged = self.with(&ask.member.group_id, |group| match group {
            Group::Classic(group) => group.heartbeat(turn.now, &ask.member),
            Group::Consumer(group) => group.classic_heartbeat(&ask.member, turn),
            Group::Share(_) | Group::Streams(_) => Err(HeartbeatError::UnknownMember.into()),
        });
        judged.unwrap_or(Err(HeartbeatError::UnknownMember.into()))
    }

    fn leave(&mut self, ask: &LeaveGroup, turn: &mut Turn) -> LeaveGroupReply {
        if ask.group_id.is_empty() {
            return Err(LeaveError::InvalidGroupId);
        }
        let results = self.with(&ask.group_id, |group| match group {
            Group::Classic(group) => Some(group.leave(&ask.members, turn)),
            Group::Consumer(group) => Some(group.classic_leave(&ask.members, turn)),
            Group::Share(_) | Group::Streams(_) => None,
        });
        self.note_change(&ask.group_id, ask.members.len() * classic::size(&[]));
        results.flatten().ok_or(LeaveError::UnknownGroup)
    }

    fn delete(&self, ask: DeleteGroups, out: &mut Effects) -> DeleteGroupsReply {
        let mut results = Vec::with_capacity(ask.groups.len());
        for group_id in ask.groups {
            let judged = match self.groups.get(&group_id) {
                None => Err(DeleteGroupError::NotFound),
                Some(group) if !group.is_empty() => Err(DeleteGroupError::NotEmpty),
                Some(_) => Ok(()),
            };
            if judged.is_ok() {
                out.append(GroupDeleted { group_id });
            }
            results.push(judged);
        }
        results
    }

    /// Checks that the member may commit offsets for these partitions (T-165, G-80). In a classic group, a
    /// non-transactional commit also renews the member's session.
    pub(crate) fn admit_commit(
        &mut self,
        now: Millis,
        catalog: &Catalog,
        member: &MemberRef,
        kind: CommitKind,
        partitions: impl Iterator<Item = TopicPartition>,
    ) -> Result<(), Rejection<CommitFencing>> {
        let plain = kind != CommitKind::Transactional;
        let judged = self.with(&member.group_id, |group| match group {
            Group::Classic(group) => {
                group.check_commit(member, plain)?;
                if plain {
                    group.committed(now, &member.member_id);
                }
                Ok(())
            }
            Group::Consumer(group) => {
                group.offset_fence(&member.member_id).check_commit(member, kind, partitions.map(Some))
            }
            Group::Streams(group) => {
                let tasks = partitions.map(|at| group.task_of(at, catalog));
                group.offset_fence(&member.member_id).check_commit(member, kind, tasks)
            }
            Group::Share(_) => Err(Rejection::by("G-80", CommitFencing::ShareGroup, Facts::None)),
        });
        match judged {
            Some(judged) => judged,
            None if member.generation < 0 => Ok(()),
            None => Err(command::refuse_commit(CommitFencing::UnknownGroup, Facts::None)),
        }
    }

    /// Validates the member id and epoch of an OffsetFetch (G-83). Classic groups do not check them (T-184).
    ///
    /// # Errors
    /// The group does not know the member, or the epoch is stale.
    pub fn check_offset_fetch(
        &self,
        group_id: &str,
        member_id: Option<&str>,
        epoch: i32,
    ) -> Result<(), Rejection<CommitFencing>> {
        if member_id.is_none() && epoch < 0 {
            return Ok(());
        }
        let member_id = member_id.unwrap_or_default();
        match self.groups.get(group_id) {
            Some(Group::Consumer(group)) => group.offset_fence(member_id).check_fetch(epoch),
            Some(Group::Streams(group)) => group.offset_fence(member_id).check_fetch(epoch),
            Some(Group::Classic(_) | Group::Share(_)) | None => Ok(()),
        }
    }

    pub(crate) fn get(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    pub(crate) fn tick(&mut self, now: Millis, wall: Millis, catalog: &Catalog, out: &mut Effects) {
        self.start_timers(now, catalog);
        let due = self.timers.iter().take_while(|(at, _)| *at <= now).take(MAX_GROUPS_PER_TICK);
        let due: Vec<String> = due.map(|(_, group_id)| group_id.clone()).collect();
        for group_id in due {
            let mut turn = Turn { now, wall, rules: self.rules, catalog, out };
            self.with(&group_id, |group| group.expire(&mut turn));
            self.recount(&group_id);
        }
    }

    /// The earliest timer of any group. Due immediately if some timers have not been started yet.
    pub(crate) fn deadline(&self) -> Option<Millis> {
        if !self.unarmed.is_empty() {
            return Some(Millis(0));
        }
        self.timers.first().map(|(at, _)| *at)
    }

    /// The next group id after `after`, or the first for `None`. Includes groups that have no stored state.
    pub(crate) fn after(&self, after: Option<&str>) -> Option<&str> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.groups.range::<str, _>((from, Bound::Unbounded)).next().map(|(id, _)| id.as_str())
    }

    pub(crate) fn snapshot_of(&self, group_id: &str, rows: &mut Vec<LogRecord>) {
        if let Some(group) = self.groups.get(group_id) {
            group.snapshot(rows);
        }
    }

    /// The groups with stored state, in id order, starting after `after` if it is set.
    pub(crate) fn stored_after(
        &self,
        after: Option<&str>,
    ) -> impl Iterator<Item = (&String, &Group)> + use<'_> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.groups.range::<str, _>((from, Bound::Unbounded)).filter(|(_, group)| group.is_stored())
    }

    /// Creates a classic group unless a group with this id already exists.
    fn classic_or_new(&mut self, group_id: &str) {
        if !self.groups.contains_key(group_id) {
            let group = Group::Classic(ClassicGroup::new(group_id));
            self.groups.insert(group_id.to_owned(), group);
            self.recount(group_id);
        }
    }

    /// Runs an event on a classic group; see [`Groups::with`].
    fn with_classic(&mut self, group_id: &str, event: impl FnOnce(&mut ClassicGroup)) {
        self.with(group_id, |group| {
            if let Group::Classic(group) = group {
                event(group);
            }
        });
    }

    /// Runs an event on a group, then updates the table of timers. None if there is no such group.
    fn with<T>(&mut self, group_id: &str, event: impl FnOnce(&mut Group) -> T) -> Option<T> {
        let group = self.groups.get_mut(group_id)?;
        let before = group.next_timer();
        let result = event(group);
        let is_nothing = group.is_nothing();
        let next = group.next_timer().filter(|_| !is_nothing);
        self.move_timer(group_id, before, next);
        if is_nothing {
            self.groups.remove(group_id);
            self.sizes.remove(group_id);
        }
        Some(result)
    }

    fn move_timer(&mut self, group_id: &str, before: Option<Millis>, next: Option<Millis>) {
        if next != before {
            before.map(|at| self.timers.remove(&(at, group_id.to_owned())));
            next.map(|at| self.timers.insert((at, group_id.to_owned())));
        }
    }

    /// Starts the timers of members that records have added. Call it before each event.
    pub(crate) fn start_timers(&mut self, now: Millis, catalog: &Catalog) {
        while let Some(group_id) = self.unarmed.pop_first() {
            self.with(&group_id, |group| group.start_timers(now, catalog));
        }
    }
}
