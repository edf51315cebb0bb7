//! One member of a consumer group.

use crate::groups::membership::StaticMember;
use crate::groups::reconcile::without_epochs;
use crate::groups::view::ConsumerView;
use crate::groups::{classic, member_epoch};
use crate::memory::text_bytes;
use ottla_types::TopicPartition;
use ottla_types::record::{ConsumerMember, MemberAssignment};

#[derive(Debug, Default)]
pub(super) struct Consumer {
    pub(super) metadata: ConsumerMember,
    pub(super) assignment: MemberAssignment,
    /// Its part of the target assignment, sorted.
    pub(super) target: Vec<TopicPartition>,
}

impl Consumer {
    pub(super) fn is_classic(&self) -> bool {
        self.metadata.classic.is_some()
    }

    /// The partitions that no other member may get.
    pub(super) fn owned(&self) -> impl Iterator<Item = TopicPartition> {
        self.assignment.assigned.iter().chain(&self.assignment.revoking).map(|(partition, _)| *partition)
    }

    pub(super) fn view(&self) -> ConsumerView<'_> {
        ConsumerView {
            metadata: &self.metadata,
            epoch: self.assignment.epoch,
            assigned: without_epochs(&self.assignment.assigned),
            revoking: without_epochs(&self.assignment.revoking),
            target: &self.target,
        }
    }
}

impl StaticMember for Consumer {
    fn instance_id(&self) -> Option<&str> {
        self.metadata.instance_id.as_deref()
    }

    fn is_replaceable(&self) -> bool {
        self.is_classic() || self.assignment.epoch == member_epoch::LEAVE_TEMPORARILY
    }
}

/// The approximate memory of a member without its partitions, in bytes.
pub(in crate::groups) fn bytes(member: &ConsumerMember) -> usize {
    let texts = [&member.member_id, &member.client_id, &member.regex].into_iter();
    let texts = texts.chain(&member.instance_id).chain(&member.rack_id).chain(&member.topics);
    let protocols = member.classic.as_ref().map_or(&[][..], |classic| &classic.protocols);
    // The group also counts its subscriptions and indexes its ids.
    classic::size(protocols) + 2 * text_bytes(texts)
}
