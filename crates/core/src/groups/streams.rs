//! A streams group (KIP-1071): the broker derives the tasks of a Kafka Streams application from its topology, and
//! assigns them. Members reach their targets as those of a consumer group do.
//!
//! ```text
//!          join             all topics exist             target computed               all members have it
//!   Empty ──────▶ NotReady ─────────────────▶ Assigning ────────────────▶ Reconciling ────────────────────▶ Stable
//!                    ▲                           ▲ │                           │                              │
//!                    └───────────────────────────┴─┴───────────────────────────┴──────────────────────────────┘
//!                    a topic is deleted          members, partition counts or settings change
//! ```

mod assignor;
mod heartbeat;
mod index;
mod invariants;
mod member;
mod response;
mod tasks;
mod topology;

pub(super) use member::bytes as member_bytes;
pub use member::{StreamThread, TaskProgress};
pub use topology::TopologyResolution;
pub(super) use topology::check_topology;

use super::fencing::OffsetFence;
use super::member_timers::MemberTimers;
use super::turn::Turn;
use super::view::{GroupListing, GroupState, GroupType};
use super::{epochs, reconcile};
use crate::catalog::Catalog;
use crate::memory::{TARGET_BYTES, TREES_BYTES};
use index::MemberIndex;
use ottla_types::Millis;
use ottla_types::record::{GroupEpochs, StreamsGroupUpdated, Task, Topology};
use std::collections::BTreeMap;

/// The state of one streams group.
#[derive(Debug, Default)]
pub struct StreamsGroup {
    id: String,
    topology: Topology,
    epochs: GroupEpochs,
    is_ready: bool,
    endpoints_epoch: i32,
    members: BTreeMap<String, StreamThread>,
    index: Box<MemberIndex>,
    // The remaining fields are volatile (G-164).
    pub(super) timers: MemberTimers,
    resolution: Box<TopologyResolution>,
    /// The catalog's count of topic changes when the topology was resolved.
    topics_checked: Option<u64>,
    /// No target assignment is computed before this monotonic time (G-156).
    delayed_until: Millis,
    /// The member that has requested that the application stops.
    shutdown_requester: Option<String>,
    /// By member id.
    progress: BTreeMap<String, TaskProgress>,
}

impl StreamsGroup {
    pub(super) fn new(id: &str, topology: &Topology) -> StreamsGroup {
        StreamsGroup {
            id: id.to_owned(),
            topology: topology.clone(),
            epochs: epochs::INITIAL,
            ..StreamsGroup::default()
        }
    }

    /// Its id, state and size.
    pub fn listing(&self) -> GroupListing<'_> {
        let members = self.members.values().map(|member| (&member.assignment, &member.target[..]));
        let is_ready = self.is_ready || self.is_empty();
        GroupListing {
            group_id: &self.id,
            group_type: GroupType::Streams,
            protocol_type: GroupType::Streams.name(),
            state: if is_ready { reconcile::group_state(self.epochs, members) } else { GroupState::NotReady },
            members: self.members.len(),
        }
    }

    /// The group epoch and the assignment epoch.
    pub fn epochs(&self) -> GroupEpochs {
        self.epochs
    }

    /// The topology as its first member has sent it.
    pub fn topology(&self) -> &Topology {
        &self.topology
    }

    /// The members, by id.
    pub fn members(&self) -> impl Iterator<Item = &StreamThread> {
        self.members.values()
    }

    /// What a member has last reported about its local state.
    pub fn progress(&self, member_id: &str) -> Option<&TaskProgress> {
        self.progress.get(member_id)
    }

    pub(super) fn has_member_at(&self, client_host: &str) -> bool {
        self.members.values().any(|member| member.metadata.client_host == client_host)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Whether the group has members and reads the topic, so that its offsets may not be deleted (G-85).
    pub(super) fn is_subscribed(&self, topic: &str) -> bool {
        !self.is_empty()
            && self.topology.subtopologies.iter().flat_map(topology::inputs).any(|name| name == topic)
    }

    pub(super) fn offset_fence(&self, member_id: &str) -> OffsetFence<'_, Task> {
        let assignment = self.members.get(member_id).map(|member| &member.assignment);
        OffsetFence { is_group_empty: self.is_empty(), assignment, is_classic_member: false }
    }

    pub(super) fn bytes(&self) -> usize {
        let members =
            self.members().map(|thread| member::bytes(&thread.metadata) + thread.target.len() * TARGET_BYTES);
        // The resolution of the topology is as large as the topology.
        TREES_BYTES
            + 2 * topology::bytes(&self.topology)
            + members.chain(self.progress.values().map(TaskProgress::bytes)).sum::<usize>()
    }

    pub(super) fn target_len(&self, member_id: &str) -> usize {
        self.members.get(member_id).map_or(0, |member| member.target.len())
    }

    pub(super) fn apply(&mut self, record: &StreamsGroupUpdated) {
        self.epochs = record.epochs;
        self.is_ready = record.is_ready;
        self.endpoints_epoch = record.endpoints_epoch;
        for member_id in &record.removed {
            if let Some(member) = self.members.remove(member_id) {
                self.index.remove(&member);
            }
            self.progress.remove(member_id);
            self.timers.remove(member_id);
        }
        for (metadata, assignment) in &record.members {
            let member = self.members.entry(metadata.member_id.clone()).or_default();
            if !reconcile::is_still_revoking(&member.assignment, assignment) {
                self.timers.stop_rebalance(&metadata.member_id);
            }
            self.index.remove(member);
            member.metadata = metadata.clone();
            member.assignment = assignment.clone();
            self.index.add(member);
            self.timers.arm_later(&metadata.member_id);
        }
        for (member_id, target) in &record.targets {
            if let Some(member) = self.members.get_mut(member_id) {
                member.target.clone_from(target);
            }
        }
        if !record.removed.is_empty() {
            self.shutdown_requester.take_if(|_| self.members.is_empty());
        }
    }

    pub(super) fn snapshot(&self) -> StreamsGroupUpdated {
        StreamsGroupUpdated {
            topology: Some(Box::new(self.topology.clone())),
            members: self
                .members()
                .map(|member| (member.metadata.clone(), member.assignment.clone()))
                .collect(),
            targets: self.members.iter().map(|(id, member)| (id.clone(), member.target.clone())).collect(),
            ..self.unchanged()
        }
    }

    /// The record that changes nothing.
    fn unchanged(&self) -> StreamsGroupUpdated {
        let StreamsGroup { epochs, is_ready, endpoints_epoch, .. } = *self;
        StreamsGroupUpdated {
            group_id: self.id.clone(),
            epochs,
            is_ready,
            endpoints_epoch,
            ..StreamsGroupUpdated::default()
        }
    }

    /// The record that removes these members.
    pub(super) fn removal(&self, removed: Vec<String>) -> StreamsGroupUpdated {
        let had_endpoint = removed
            .iter()
            .filter_map(|id| self.members.get(id))
            .any(|member| member.metadata.endpoint.is_some());
        StreamsGroupUpdated {
            epochs: epochs::after_removal(
                self.epochs,
                self.epochs.topics_hash,
                removed.len() == self.members.len(),
            ),
            endpoints_epoch: self.endpoints_epoch.wrapping_add(had_endpoint.into()),
            removed,
            ..self.unchanged()
        }
    }

    pub(super) fn start_timers(&mut self, now: Millis, catalog: &Catalog) {
        let session_timeout = catalog.group_config(&self.id).streams_times().session_timeout;
        self.timers.arm(now, |member_id| {
            let StreamThread { metadata, assignment, .. } = self.members.get(member_id)?;
            Some((session_timeout, (!assignment.revoking.is_empty()).then_some(metadata.rebalance_timeout)))
        });
    }

    /// Removes the members whose deadline has passed.
    pub(super) fn expire(&mut self, turn: &mut Turn) {
        let expired = self.timers.expired(turn.now);
        if !expired.is_empty() {
            turn.out.append(self.removal(expired));
        }
    }
}
