//! Which member a heartbeat belongs to, and why heartbeats of consumer, share and streams groups are refused.

use super::member_epoch;
use super::reconcile::assignment_epoch;
use crate::memory::NO_MEMORY_FOR_GROUPS;
use crate::refusal::{Facts, Rejection, words};
use ottla_types::record::MemberAssignment;
use std::fmt::{self, Display};

/// Why a heartbeat is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the text of each variant says what it means")]
pub enum MembershipError {
    UnknownAssignor,
    UnknownGroup,
    UpgradeDisabled,
    UpgradeImpossible,
    GroupFull,
    NoMemory,
    UnknownMember,
    FencedEpoch,
    FencedInstance,
    UnreleasedInstance,
    ChangedInstance,
    InvalidTopology(&'static str),
    ChangedTopology,
    UnknownTask,
}

words! { MembershipError:
    MembershipError::UnknownAssignor => "the assignor is not in the broker's group.consumer.assignors",
    MembershipError::UnknownGroup => "there is no group of this type with this id",
    MembershipError::UpgradeDisabled => {
        "the group is a classic group with members, and group.consumer.migration.policy forbids its upgrade"
    },
    MembershipError::UpgradeImpossible => {
        "the classic group cannot be upgraded: it has too many members, or they are not consumers, or they \
         use an assignor with user data"
    },
    MembershipError::GroupFull => "the group has reached the broker's group.<type>.max.size",
    MembershipError::NoMemory => NO_MEMORY_FOR_GROUPS,
    MembershipError::UnknownMember => "the member is not in the group",
    MembershipError::FencedEpoch => "the member must release its partitions and rejoin",
    MembershipError::FencedInstance => "another member has taken over the instance id",
    MembershipError::UnreleasedInstance => "another member has the instance id and has not left",
    MembershipError::ChangedInstance => "the member joined with a different instance id",
    MembershipError::InvalidTopology(why) => why,
    MembershipError::ChangedTopology => {
        "the group has a different topology: use a new application.id, or delete the group"
    },
    MembershipError::UnknownTask => "the member owns a task that is not in the topology",
}

impl MembershipError {
    pub(super) fn by(self, rule: &'static str) -> Rejection<MembershipError> {
        Rejection::by(rule, self, Facts::None)
    }
}

/// A member that may have a static id.
pub(super) trait StaticMember {
    fn instance_id(&self) -> Option<&str>;
    /// Whether a member with another member id may take over its instance id.
    fn is_replaceable(&self) -> bool;
}

/// The member that a join continues or replaces; none for a new member (G-24 to G-26). The candidates are the member
/// with the request's member id, and the one with its instance id.
pub(super) fn rejoining<'a, M: StaticMember>(
    instance_id: Option<&str>,
    by_id: Option<&'a M>,
    by_instance: Option<&'a M>,
) -> Result<Option<&'a M>, Rejection<MembershipError>> {
    match (by_id, by_instance) {
        (Some(member), _) if instance_id.is_none() || member.instance_id() == instance_id => Ok(Some(member)),
        (_, Some(holder)) if !holder.is_replaceable() => Err(MembershipError::UnreleasedInstance.by("G-25")),
        (Some(_), _) => Err(MembershipError::ChangedInstance.by("G-26")),
        (None, holder) => Ok(holder),
    }
}

/// Accepts the member epoch, or the previous one if the member owns only what is assigned to it (G-27). The epoch
/// advances only after a confirmed revocation, so a member that lists no partitions has no others.
pub(super) fn check_epoch<T: Ord>(
    current: &MemberAssignment<T>,
    given: i32,
    mut owned: impl Iterator<Item = T>,
) -> Result<(), Rejection<MembershipError>> {
    let is_assigned = |item| assignment_epoch(&current.assigned, &item).is_some();
    if given == current.epoch || (given == current.previous_epoch && owned.all(is_assigned)) {
        return Ok(());
    }
    Err(Rejection::by(
        "G-27",
        MembershipError::FencedEpoch,
        Facts::MemberEpoch { given, current: current.epoch },
    ))
}

/// The assignment that a static member keeps while it is away (G-29).
pub(super) fn while_away<T: Copy>(current: &MemberAssignment<T>) -> MemberAssignment<T> {
    let assigned = current.assigned.iter().map(|(item, _)| (*item, 0)).collect();
    MemberAssignment { epoch: member_epoch::LEAVE_TEMPORARILY, assigned, ..MemberAssignment::default() }
}
