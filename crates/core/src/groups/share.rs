//! A share group (KIP-932): a queue over topics. Members acquire records for a limited time, and acknowledge each.
//!
//! Membership only tells each member which partitions to fetch from. No revocation is needed, because the locks in a
//! [`SharePartition`] stop two members from holding the same record. A group is therefore either Empty or Stable.

mod acknowledge;
mod acquire;
mod assignor;
mod command;
mod heartbeat;
mod invariants;
mod partition;
mod table;

pub use command::{
    Acknowledge, AcknowledgeError, AcknowledgeReply, AcknowledgeType, Acknowledgement, Acquire,
    AcquireLimits, AcquireReply, ArchiveDeadLetters, ArchiveDeadLettersReply, DeleteShareOffsets,
    DeleteShareOffsetsReply, LogBatch, PartitionBatches, SetStartOffsets, SetStartOffsetsReply, ShareCommand,
    ShareHeartbeat, ShareHeartbeatReply, ShareOffsetsError,
};
pub use partition::SharePartition;
pub use table::SharePartitions;
pub(super) use table::{deliveries_bytes, initialized_bytes};

use super::epochs;
use super::member_timers::{MemberTimers, next_look};
use super::turn::{Proposal, Turn};
use super::view::{GroupListing, GroupState, GroupType};
use crate::catalog::Catalog;
use crate::memory::{TARGET_BYTES, TREES_BYTES, text_bytes};
use ottla_types::record::{
    DeliveriesUpdated, DeliveryRange, GroupEpochs, LogRecord, PartitionDeliveries, RecordState,
    ShareGroupUpdated, ShareMember,
};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// New states of records, by partition.
type StateChanges = Vec<(TopicPartition, Vec<DeliveryRange>)>;

/// The state of one share group.
#[derive(Debug, Default)]
pub struct ShareGroup {
    id: String,
    epochs: GroupEpochs,
    members: BTreeMap<String, ShareMember>,
    /// The target assignment, by member id.
    targets: BTreeMap<String, Vec<TopicPartition>>,
    partitions: SharePartitions,
    pub(super) timers: MemberTimers,
    /// No lock expires before this.
    next_lock_expiry: Option<Millis>,
    /// The catalog's count of topic changes when the subscribed topics were last checked.
    topics_checked: Option<u64>,
}

impl ShareGroup {
    pub(super) fn new(id: &str) -> ShareGroup {
        ShareGroup { id: id.to_owned(), epochs: epochs::INITIAL, ..ShareGroup::default() }
    }

    /// Its id, state and size.
    pub fn listing(&self) -> GroupListing<'_> {
        GroupListing {
            group_id: &self.id,
            group_type: GroupType::Share,
            protocol_type: GroupType::Share.name(),
            state: if self.is_empty() { GroupState::Empty } else { GroupState::Stable },
            members: self.members.len(),
        }
    }

    /// The group epoch and the assignment epoch.
    pub fn epochs(&self) -> GroupEpochs {
        self.epochs
    }

    /// The members, by id. Their assignments may have partitions of deleted topics.
    pub fn members(&self) -> impl Iterator<Item = &ShareMember> {
        self.members.values()
    }

    /// The partitions that a member has subscribed to, or that were given a start offset.
    pub fn partitions(&self) -> &SharePartitions {
        &self.partitions
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn has_topic(&self, topic: TopicId) -> bool {
        self.partitions.has_topic(topic)
    }

    pub(super) fn bytes(&self) -> usize {
        let members = self.members().map(member_bytes);
        let targets = self.targets.values().map(|target| target.len() * TARGET_BYTES);
        let trees = if self.is_empty() { TREES_BYTES / 4 } else { TREES_BYTES };
        trees + members.chain(targets).sum::<usize>() + self.partitions.bytes()
    }

    pub(super) fn target_len(&self, member_id: &str) -> usize {
        self.targets.get(member_id).map_or(0, Vec::len)
    }

    pub(super) fn apply(&mut self, record: &ShareGroupUpdated) {
        self.epochs = record.epochs;
        for member_id in &record.removed {
            self.members.remove(member_id);
            self.targets.remove(member_id);
            self.timers.remove(member_id);
        }
        for member in &record.members {
            self.members.insert(member.member_id.clone(), member.clone());
            self.timers.arm_later(&member.member_id);
        }
        self.targets.extend(record.targets.iter().cloned());
        self.partitions.initialize(&record.initialized);
        for topic in &record.deleted {
            self.apply_deletion(*topic);
        }
    }

    pub(super) fn apply_deliveries(&mut self, record: &DeliveriesUpdated) {
        for update in &record.partitions {
            let Some(partition) = self.partitions.get_mut(update.partition) else { continue };
            partition.apply(update);
            // Replay finds acquired records without locks. The first tick releases them (G-131).
            let is_unlocked = |range: &DeliveryRange| {
                range.delivery.state == RecordState::Acquired && partition.lock_of(range.first).is_none()
            };
            if update.ranges.iter().any(is_unlocked) {
                self.next_lock_expiry = Some(Millis(0));
            }
        }
    }

    /// Drops the partitions of a topic, and returns their memory in bytes.
    pub(super) fn apply_deletion(&mut self, topic: TopicId) -> usize {
        self.partitions.remove_topic(topic)
    }

    pub(super) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.push(LogRecord::from(ShareGroupUpdated {
            members: self.members().cloned().collect(),
            targets: self.targets.clone().into_iter().collect(),
            initialized: self.partitions.iter().map(|(at, partition)| (at, partition.start())).collect(),
            ..self.unchanged()
        }));
        for (at, partition) in self.partitions.iter() {
            rows.extend(self.deliveries_record(vec![(at, partition.in_flight().collect())]));
        }
    }

    /// The record that changes nothing.
    pub(super) fn unchanged(&self) -> ShareGroupUpdated {
        ShareGroupUpdated { group_id: self.id.clone(), epochs: self.epochs, ..ShareGroupUpdated::default() }
    }

    /// Proposes these start offsets for the partitions.
    pub(super) fn initialize(&self, initialized: Vec<(TopicPartition, Offset)>) -> Proposal<()> {
        let new: Vec<_> =
            initialized.iter().copied().filter(|(at, _)| self.partitions.get(*at).is_none()).collect();
        let record = ShareGroupUpdated { initialized, ..self.unchanged() };
        Proposal { reply: (), record: Some(record.into()), added_bytes: initialized_bytes(&new) }
    }

    /// None if nothing changes.
    fn deliveries_record(&self, changes: StateChanges) -> Option<LogRecord> {
        let changed = changes.into_iter().filter(|(_, ranges)| !ranges.is_empty());
        let partitions: Vec<_> = changed
            .map(|(partition, ranges)| PartitionDeliveries { partition, start: Offset::NONE, ranges })
            .collect();
        (!partitions.is_empty()).then(|| DeliveriesUpdated { group_id: self.id.clone(), partitions }.into())
    }

    /// Appends a record for the deliveries that ended, and wakes fetches that can acquire more as a result (G-114).
    fn end_deliveries(&self, changes: StateChanges, turn: &mut Turn) {
        let window = turn.catalog.group_config(&self.id).share().window;
        let unblocks = |(at, ranges): &&(TopicPartition, Vec<DeliveryRange>)| {
            let was_full = self.partitions.get(*at).is_some_and(|partition| partition.is_window_full(window));
            ranges.iter().any(|range| was_full || range.delivery.state == RecordState::Available)
        };
        let unblocked: Vec<TopicPartition> = changes.iter().filter(unblocks).map(|(at, _)| *at).collect();
        if let Some(record) = self.deliveries_record(changes) {
            turn.out.append(record);
        }
        unblocked.into_iter().for_each(|at| turn.out.advanced(at));
    }

    /// Forces the checks to run again after the log rejects a record, because their results may not have been stored.
    pub(super) fn forget_checks(&mut self) {
        self.topics_checked = None;
    }

    pub(super) fn next_timer(&self) -> Option<Millis> {
        self.timers.next().into_iter().chain(self.next_lock_expiry).min()
    }

    pub(super) fn start_timers(&mut self, now: Millis, catalog: &Catalog) {
        let timeout = catalog.group_config(&self.id).share_times().session_timeout;
        self.timers.arm(now, |_| Some((timeout, None)));
    }

    /// The deadline of a lock that begins now.
    fn lock_deadline(&mut self, turn: &Turn) -> Millis {
        let deadline = turn.now.after(turn.catalog.group_config(&self.id).share().lock_duration);
        self.next_lock_expiry = self.next_lock_expiry.into_iter().chain([deadline]).min();
        deadline
    }

    /// Removes silent members (G-104), and releases records whose lock has expired (G-124).
    pub(super) fn expire(&mut self, turn: &mut Turn) {
        let now = turn.now;
        let expired = self.timers.expired(now);
        if !expired.is_empty() {
            turn.out.append(self.removal(expired, turn.catalog));
        }
        let config = turn.catalog.group_config(&self.id).share();
        let released = self
            .partitions
            .iter()
            .map(|(at, partition)| (at, partition.release(&config, |lock| lock.deadline <= now)));
        self.end_deliveries(released.collect(), turn);
        self.next_lock_expiry =
            next_look(self.partitions.iter().flat_map(|(_, partition)| partition.lock_deadlines()), now);
    }
}

pub(super) fn member_bytes(member: &ShareMember) -> usize {
    let texts =
        [&member.member_id, &member.client_id].into_iter().chain(&member.rack_id).chain(&member.topics);
    4 * size_of::<ShareMember>() + text_bytes(texts)
}
