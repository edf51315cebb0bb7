//! A consumer group (KIP-848): the broker computes a target assignment, and each member moves to its part of it with
//! its own heartbeats. No request waits for another member.
//!
//! ```text
//!             join           a heartbeat computes the target         all members have their target
//!   Empty ──────────▶ Assigning ─────────────────────────▶ Reconciling ───────────────────────────▶ Stable
//!     ▲                │     ▲                                  │                                     │
//!     └────────────────┘     └──────────────────────────────────┴─────────────────────────────────────┘
//!     the last member leaves      members, subscriptions or topics change: the group epoch increases
//! ```
//!
//! A step collects its changes in a [`change::Change`], which becomes one record. [`ConsumerGroup::apply`] is the only
//! function that changes durable state. Deadlines and the markers that track completed checks are volatile.

mod assignor;
mod change;
mod classic_members;
mod heartbeat;
mod invariants;
mod member;
mod migration;
mod subscriptions;
mod timers;

pub(super) use member::bytes as member_bytes;
pub(super) use migration::upgrade;

use super::classic::consumer_protocol::PROTOCOL_TYPE;
use super::command::MemberError;
use super::fencing::OffsetFence;
use super::member_timers::MemberTimers;
use super::view::{ConsumerGroupView, GroupListing, GroupState, GroupType};
use super::{epochs, reconcile};
use crate::catalog::Catalog;
use crate::memory::{TARGET_BYTES, TREES_BYTES};
use member::Consumer;
use ottla_types::TopicPartition;
use ottla_types::record::{ConsumerGroupUpdated, ConsumerMember, GroupEpochs};
use std::collections::{BTreeMap, BTreeSet};
use subscriptions::Subscriptions;

/// The record that creates a consumer group without members.
pub fn empty_consumer_group(group_id: String) -> ConsumerGroupUpdated {
    ConsumerGroupUpdated { group_id, epochs: epochs::INITIAL, ..ConsumerGroupUpdated::default() }
}

/// The state of one consumer group.
#[derive(Debug, Default)]
pub(crate) struct ConsumerGroup {
    id: String,
    epochs: GroupEpochs,
    members: BTreeMap<String, Consumer>,
    /// Member ids by instance id.
    static_members: BTreeMap<String, String>,
    subscriptions: Subscriptions,
    /// The partitions that are assigned to a member or being revoked from one (G-48).
    owned: BTreeSet<TopicPartition>,
    pub(super) timers: MemberTimers,
    /// The catalog's count of topic changes when the hash of the subscribed topics was last checked.
    topics_checked: Option<u64>,
    /// The `topics_version` at which each regular expression was last resolved.
    regex_versions: BTreeMap<String, u64>,
}

impl ConsumerGroup {
    /// A group without members, at the epochs with which every group begins (G-40).
    pub(super) fn new(id: &str) -> ConsumerGroup {
        ConsumerGroup { id: id.to_owned(), epochs: epochs::INITIAL, ..ConsumerGroup::default() }
    }

    pub(super) fn apply(&mut self, record: &ConsumerGroupUpdated) {
        self.epochs = record.epochs;
        record.removed.iter().for_each(|member_id| self.apply_removal(member_id));
        record.members.iter().for_each(|metadata| self.apply_metadata(metadata));
        for (member_id, assignment) in &record.assignments {
            let Some(member) = self.members.get_mut(member_id) else { continue };
            for partition in member.owned() {
                self.owned.remove(&partition);
            }
            if !member.is_classic() && !reconcile::is_still_revoking(&member.assignment, assignment) {
                self.timers.stop_rebalance(member_id);
            }
            member.assignment.clone_from(assignment);
            self.owned.extend(member.owned());
            if !assignment.revoking.is_empty() {
                self.timers.arm_later(member_id);
            }
        }
        for (member_id, target) in &record.targets {
            if let Some(member) = self.members.get_mut(member_id) {
                member.target.clone_from(target);
            }
        }
        self.subscriptions.update_resolutions(&record.regexes);
        self.regex_versions.retain(|regex, _| self.subscriptions.resolution(regex).is_some());
    }

    fn apply_removal(&mut self, member_id: &str) {
        let Some(member) = self.members.remove(member_id) else { return };
        for partition in member.owned() {
            self.owned.remove(&partition);
        }
        if let Some(instance_id) = &member.metadata.instance_id {
            self.static_members.remove(instance_id);
        }
        self.subscriptions.remove(&member.metadata);
        self.timers.remove(member_id);
    }

    fn apply_metadata(&mut self, metadata: &ConsumerMember) {
        let member = self.members.entry(metadata.member_id.clone()).or_default();
        self.subscriptions.remove(&member.metadata);
        self.subscriptions.add(metadata);
        member.metadata.clone_from(metadata);
        self.timers.set_session(&metadata.member_id, None);
        self.timers.arm_later(&metadata.member_id);
        if let Some(instance_id) = &metadata.instance_id {
            self.static_members.insert(instance_id.clone(), metadata.member_id.clone());
        }
    }

    /// The durable state as one record (G-52).
    pub(super) fn snapshot(&self) -> ConsumerGroupUpdated {
        ConsumerGroupUpdated {
            group_id: self.id.clone(),
            epochs: self.epochs,
            removed: Vec::new(),
            members: self.members.values().map(|member| member.metadata.clone()).collect(),
            assignments: self
                .members
                .iter()
                .map(|(id, member)| (id.clone(), member.assignment.clone()))
                .collect(),
            targets: self.members.iter().map(|(id, member)| (id.clone(), member.target.clone())).collect(),
            regexes: self.subscriptions.resolutions(),
        }
    }

    /// Forces the checks to run again after the log rejects a record, because their results may not have been stored.
    pub(super) fn forget_checks(&mut self) {
        self.topics_checked = None;
        self.regex_versions.clear();
    }

    pub(super) fn epochs(&self) -> GroupEpochs {
        self.epochs
    }

    pub(super) fn has_member_at(&self, client_host: &str) -> bool {
        self.members.values().any(|member| member.metadata.client_host == client_host)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn is_subscribed(&self, topic: &str) -> bool {
        self.subscriptions.has_topic(topic)
    }

    /// The memory of the members, their partitions and the topics that their patterns match, in bytes.
    pub(super) fn bytes(&self) -> usize {
        let bytes = |member: &Consumer| {
            let partitions = member.target.len().max(member.assignment.assigned.len());
            member::bytes(&member.metadata) + partitions * TARGET_BYTES
        };
        self.members.values().map(bytes).sum::<usize>()
            + self.subscriptions.resolution_bytes()
            + if self.is_empty() { 0 } else { TREES_BYTES }
    }

    pub(super) fn target_len(&self, member_id: &str) -> usize {
        self.members.get(member_id).map_or(0, |member| member.target.len())
    }

    pub(super) fn offset_fence(&self, member_id: &str) -> OffsetFence<'_, TopicPartition> {
        let member = self.members.get(member_id);
        OffsetFence {
            is_group_empty: self.is_empty(),
            assignment: member.map(|member| &member.assignment),
            is_classic_member: member.is_some_and(Consumer::is_classic),
        }
    }

    fn static_member(&self, instance_id: Option<&str>) -> Option<&Consumer> {
        self.members.get(self.static_members.get(instance_id?)?)
    }

    /// The member that a request refers to. The instance id takes precedence, if there is one.
    fn member(&self, member_id: &str, instance_id: Option<&str>) -> Result<&Consumer, MemberError> {
        let member =
            if instance_id.is_some() { self.static_member(instance_id) } else { self.members.get(member_id) };
        let member = member.ok_or(MemberError::Unknown)?;
        if member.metadata.member_id == member_id { Ok(member) } else { Err(MemberError::Fenced) }
    }

    /// A full group admits only a member id or an instance id that it knows (G-23).
    fn has_room_for(&self, member_id: &str, instance_id: Option<&str>, catalog: &Catalog) -> bool {
        self.members.len() < catalog.settings().groups.consumer_max_size
            || self.members.contains_key(member_id)
            || self.static_member(instance_id).is_some()
    }

    /// Empty, Assigning, Reconciling or Stable: it follows from the epochs and the assignments (G-51).
    fn state(&self) -> GroupState {
        reconcile::group_state(
            self.epochs,
            self.members.values().map(|member| (&member.assignment, &member.target[..])),
        )
    }

    pub(super) fn listing(&self) -> GroupListing<'_> {
        GroupListing {
            group_id: &self.id,
            group_type: GroupType::Consumer,
            protocol_type: PROTOCOL_TYPE,
            state: self.state(),
            members: self.members.len(),
        }
    }

    pub(super) fn describe<'a>(&'a self, catalog: &'a Catalog) -> ConsumerGroupView<'a> {
        ConsumerGroupView {
            state: self.state(),
            group_epoch: self.epochs.group_epoch,
            assignment_epoch: self.epochs.assignment_epoch,
            assignor: self.subscriptions.assignor(catalog),
            members: self.members.values().map(Consumer::view).collect(),
        }
    }
}
