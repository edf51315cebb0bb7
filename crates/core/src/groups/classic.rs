//! One classic group: its state, its members, and what every event may change.
//!
//! ```text
//!               first member joins
//!      Empty ───────────────────────────────► Preparing ◄──────────────────────────┐
//!        ▲  ▲                                  │     ▲                             │
//!        │  │ all members left or were dropped │     │ member joins with news,     │ member joins with news,
//!        │  └──────────────────────────────────┤     │ leaves or expires;          │ leaves or expires;
//!        │                                     │     │ a member never synced       │ the leader joins;
//!        │                 all joined, or time │     │                             │ a member never synced
//!        │                 is up: new          ▼     │                             │
//!        │                 generation       Completing ──────────────────────► Stable
//!        │                                             the leader brings the assignment
//!        └── (Preparing only: a group empties by way of a generation without members)
//! ```
//!
//! Kafka marks a deleted group as Dead, whereas here it is simply removed. Each event has its own file, with a `match`
//! over all states: `join`, `sync`, `heartbeat` and `leave`. `expire` handles the timers for member sessions, promised
//! ids, the join phase and the sync phase.
//!
//! A step changes only volatile state: pending requests, heartbeat times, and a generation that is waiting for its
//! assignment. When a generation completes, changes or becomes empty, the step emits a record. Applying that record
//! updates the stored state and the live state derived from it.

pub(super) mod consumer_protocol;
mod expire;
mod heartbeat;
mod index;
mod invariants;
mod join;
mod leave;
mod member;
mod rebalance;
mod store;
mod sync;
mod upgrade;
mod view;

pub(super) use member::{join_bytes, size};

use super::command::{JoinError, JoinGroup, JoinGroupReply, MemberError, SyncError, SyncGroup};
use super::turn::Turn;
use crate::effect::{Ticket, TicketId};
use crate::memory::{TREES_BYTES, text_bytes};
use crate::refusal::Facts;
use index::MemberIndex;
use member::Member;
use ottla_types::Millis;
use ottla_types::record::ClassicGroupUpdated;
use std::collections::{BTreeMap, BTreeSet};

/// The first rebalance of a group waits for more members (group.initial.rebalance.delay.ms).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Initial {
    /// The length of the current wait.
    pub(super) delay: Millis,
    /// How much further the wait can be extended.
    pub(super) remaining: Millis,
    /// True if a member joined during this wait.
    pub(super) newcomer: bool,
}

/// The join phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct JoinPhase {
    /// Set if the group was empty. In that case the phase ends on a timer instead of when the last member joins.
    pub(super) initial: Option<Initial>,
    /// When the phase ends even if some members have not joined.
    pub(super) until: Millis,
}

/// The sync phase: members fetch their assignments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct SyncPhase {
    /// Members that have not sent SyncGroup.
    pub(super) missing: BTreeSet<String>,
    /// When they are dropped.
    pub(super) until: Millis,
}

/// The states, named as in Kafka.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// No members.
    Empty,
    /// PreparingRebalance: members (re)join.
    Preparing(JoinPhase),
    /// CompletingRebalance: all members have their generation, the leader's assignment is awaited.
    Completing(SyncPhase),
    /// Assigned.
    Stable(SyncPhase),
}

/// The live state of a group, and its stored state.
#[derive(Debug)]
pub(crate) struct ClassicGroup {
    pub(super) id: String,
    pub(super) state: State,
    pub(super) generation: i32,
    pub(super) protocol_type: Option<String>,
    pub(super) protocol: Option<String>,
    pub(super) leader: Option<String>,
    pub(super) members: BTreeMap<String, Member>,
    index: MemberIndex,
    /// Member ids that were handed out (KIP-394) and not used yet, and when each lapses.
    pub(super) promised: BTreeMap<String, Millis>,
    /// Topics the members subscribe to; none if that cannot be known.
    pub(super) subscribed: Option<BTreeSet<String>>,
    /// No timer is due before this.
    pub(super) next: Option<Millis>,
    /// The durable state; none for a group that was not stored yet.
    pub(super) stored: Option<ClassicGroupUpdated>,
    /// Set while a proposed record has not been applied. The group makes no further decisions until then.
    pub(super) proposed: bool,
}

impl ClassicGroup {
    /// Memory that its members take.
    pub(super) fn bytes(&self) -> usize {
        let texts = self.promised.keys().chain(self.subscribed.iter().flatten());
        let protocol = self.protocol_type.iter().chain(&self.protocol);
        let trees = if self.members.is_empty() { 0 } else { TREES_BYTES };
        trees
            + self.members.values().map(Member::bytes).sum::<usize>()
            + 2 * text_bytes(texts.chain(protocol))
    }

    /// By how many bytes a JoinGroup enlarges the group.
    pub(super) fn join_growth(&self, request: &JoinGroup) -> usize {
        let by_instance = || self.static_member(request.instance_id.as_deref()?);
        match self.members.get(&request.member_id).or_else(by_instance) {
            Some(member) => size(&request.protocols).saturating_sub(size(&member.facts.protocols)),
            None => join_bytes(request),
        }
    }

    /// By how many bytes the assignments of a SyncGroup enlarge the group.
    pub(super) fn sync_growth(&self, request: &SyncGroup) -> usize {
        if !matches!(self.state, State::Completing(_)) || !self.is_leader(&request.member.member_id) {
            return 0;
        }
        let new: usize = request.assignments.iter().map(|(_, assignment)| assignment.len()).sum();
        let stored = self.stored.iter().flat_map(|stored| &stored.members);
        new.saturating_sub(stored.map(|member| member.assignment.len()).sum())
    }

    fn insert(&mut self, member: Member) {
        self.index.add(&member);
        self.members.insert(member.facts.member_id.clone(), member);
    }

    fn take(&mut self, member_id: &str) -> Option<Member> {
        self.members.remove(member_id).inspect(|member| self.index.remove(member))
    }

    /// Takes the ticket of a member's waiting JoinGroup.
    fn take_joining(&mut self, member_id: &str) -> Option<Ticket<JoinGroupReply>> {
        self.members.get_mut(member_id)?.joining.take().inspect(|_| self.index.joining -= 1)
    }

    /// The tickets of requests that wait for a reply.
    pub(super) fn tickets(&self) -> impl Iterator<Item = TicketId> {
        self.members.values().flat_map(Member::tickets)
    }

    pub(super) fn new(id: &str) -> ClassicGroup {
        ClassicGroup {
            id: id.to_owned(),
            state: State::Empty,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: BTreeMap::new(),
            index: MemberIndex::default(),
            promised: BTreeMap::new(),
            subscribed: None,
            next: None,
            stored: None,
            proposed: false,
        }
    }

    /// True if the group is in state Empty.
    pub(crate) fn is_empty(&self) -> bool {
        self.state == State::Empty
    }

    /// True if nothing would be lost by forgetting the group.
    pub(super) fn is_nothing(&self) -> bool {
        self.is_empty() && self.promised.is_empty() && self.stored.is_none() && !self.proposed
    }

    /// True if the members use the `consumer` protocol, whose topics and offsets the broker can interpret.
    pub(crate) fn is_consumer(&self) -> bool {
        self.protocol_type.as_deref() == Some("consumer")
    }

    /// Schedules a timer no later than `at`.
    pub(super) fn arm(&mut self, at: Millis) {
        self.next = Some(self.next.map_or(at, |next| next.min(at)));
    }

    /// The member sent a request: its session starts over.
    pub(super) fn touch(&mut self, member_id: &str, now: Millis) {
        if let Some(member) = self.members.get_mut(member_id) {
            let deadline = now.after(member.facts.session_timeout);
            member.deadline = Some(deadline);
            self.arm(deadline);
        }
    }

    /// The static member with this instance id.
    pub(super) fn static_member(&self, instance_id: &str) -> Option<&Member> {
        self.members.get(self.index.static_member(instance_id)?)
    }

    /// Checks a member's identity (KIP-345): first the instance id, if any, and then the member id.
    pub(super) fn check_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), MemberError> {
        if let Some(instance_id) = instance_id {
            let known = self.static_member(instance_id).ok_or(MemberError::Unknown)?;
            if known.facts.member_id != member_id {
                return Err(MemberError::Fenced);
            }
        }
        if self.members.contains_key(member_id) { Ok(()) } else { Err(MemberError::Unknown) }
    }

    /// The request's generation and the group's, for reporting in a rejection.
    pub(super) fn generation(&self, given: i32) -> Facts {
        Facts::Generation { given, current: self.generation }
    }

    pub(super) fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    pub(super) fn has_consumer_at(&self, client_host: &str) -> bool {
        self.is_consumer() && self.members.values().any(|member| member.facts.client_host == client_host)
    }

    /// The number of members with a pending JoinGroup.
    pub(super) fn joining_count(&self) -> usize {
        self.index.joining
    }

    /// True if the join phase waits for no member.
    pub(super) fn all_joined(&self) -> bool {
        self.promised.is_empty() && self.index.joining == self.members.len()
    }

    /// The longest rebalance timeout of its members, at least a millisecond.
    pub(super) fn rebalance_timeout(&self) -> Millis {
        let timeouts = self.members.values().map(|member| member.facts.rebalance_timeout);
        timeouts.max().unwrap_or_default().max(Millis(1))
    }

    /// Removes a member or withdraws a promised id. The member's pending requests are rejected.
    pub(super) fn remove(&mut self, member_id: &str, turn: &mut Turn) {
        self.promised.remove(member_id);
        if let State::Completing(syncing) | State::Stable(syncing) = &mut self.state {
            syncing.missing.remove(member_id);
        }
        let Some(member) = self.take(member_id) else { return };
        if let Some(ticket) = member.joining {
            turn.refuse_join(ticket, "", JoinError::UnknownMember);
        }
        if let Some(ticket) = member.syncing {
            turn.reply_sync(ticket, Err(SyncError::UnknownMember.into()));
        }
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
    }
}

/// Queries used by the offsets state machine.
impl ClassicGroup {
    /// True if the group is in state Stable.
    pub(crate) fn is_stable(&self) -> bool {
        matches!(self.state, State::Stable(_))
    }

    /// True if the group has no members and no client is about to join.
    pub(crate) fn is_idle(&self) -> bool {
        self.is_empty() && self.promised.is_empty()
    }

    /// True if the group's stored state is up to date.
    pub(crate) fn is_settled(&self) -> bool {
        !self.proposed
    }

    /// True if the topics its members subscribe to are known.
    pub(crate) fn knows_subscription(&self) -> bool {
        self.subscribed.is_some()
    }

    /// True if members subscribe to this topic. Also true if a consumer's metadata could not be parsed, since it might.
    pub(crate) fn is_subscribed(&self, topic: &str) -> bool {
        self.subscribed.as_ref().map_or(self.is_consumer(), |topics| topics.contains(topic))
    }
}
