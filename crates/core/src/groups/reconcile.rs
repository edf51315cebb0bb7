//! Moves one member towards its target assignment (G-46 to G-49): of partitions in a consumer group, of tasks in a
//! streams group.
//!
//! ```text
//!                   the target lacks partitions that the member owns; its epoch stays
//!   Stable ────────────────────────────────────────────────────────────────────────▶ Revoking
//!    ▲  │ the target only adds partitions                                               │
//!    │  ▼                                                                               │
//!    │ Acquiring, at the epoch of the target ◀──── a heartbeat no longer lists them ────┘
//!    │  │
//!    └──┘ the previous owners have revoked all of them
//! ```
//!
//! The state is not stored: it follows from the epoch and the lists of the member's assignment.

use super::view::GroupState;
use ottla_types::debug_check;
use ottla_types::record::{GroupEpochs, MemberAssignment};

/// A list of a [`MemberAssignment`] without its epochs.
pub(super) fn without_epochs<T: Copy>(list: &[(T, i32)]) -> Vec<T> {
    list.iter().map(|(item, _)| *item).collect()
}

/// The epoch at which a partition was assigned, if it is in the list.
pub(super) fn assignment_epoch<T: Ord>(list: &[(T, i32)], item: &T) -> Option<i32> {
    list.binary_search_by(|(other, _)| other.cmp(item)).ok().map(|index| list[index].1)
}

/// Whether a member is Stable.
pub(super) fn is_reconciled<T: Eq>(current: &MemberAssignment<T>, target: &[T], target_epoch: i32) -> bool {
    current.epoch == target_epoch
        && current.revoking.is_empty()
        && current.assigned.iter().map(|(item, _)| item).eq(target)
}

/// Whether a revocation is still in progress, in which case its timer keeps running.
pub(super) fn is_still_revoking<T: Ord>(old: &MemberAssignment<T>, new: &MemberAssignment<T>) -> bool {
    old.revoking.iter().any(|(item, _)| assignment_epoch(&new.revoking, item).is_some())
}

/// The state of a group whose members have these assignments and targets (G-51).
pub(super) fn group_state<'a, T: Eq + 'a>(
    epochs: GroupEpochs,
    mut members: impl ExactSizeIterator<Item = (&'a MemberAssignment<T>, &'a [T])>,
) -> GroupState {
    if members.len() == 0 {
        GroupState::Empty
    } else if epochs.group_epoch > epochs.assignment_epoch {
        GroupState::Assigning
    } else if members.all(|(current, target)| is_reconciled(current, target, epochs.assignment_epoch)) {
        GroupState::Stable
    } else {
        GroupState::Reconciling
    }
}

/// Checks the invariants of one member. Its lists are searched by bisection, so they must be sorted.
pub(super) fn check_member<T: Ord>(
    member_id: &str,
    current: &MemberAssignment<T>,
    target: &[T],
    epochs: GroupEpochs,
) {
    debug_check!(current.epoch <= epochs.assignment_epoch, "the epoch of {member_id} is ahead of the target");
    let is_sorted = |list: &[(T, i32)]| list.is_sorted_by(|(one, _), (next, _)| one < next);
    debug_check!(
        is_sorted(&current.assigned) && is_sorted(&current.revoking),
        "the assignment of {member_id} is not sorted"
    );
    debug_check!(target.is_sorted_by(|one, next| one < next), "the target of {member_id} is not sorted");
}

/// What the next assignment of a member depends on.
pub(super) struct Reconciliation<'a, T> {
    pub(super) target: &'a [T],
    pub(super) target_epoch: i32,
    /// True if a member of the group owns the partition.
    pub(super) is_taken: &'a dyn Fn(&T) -> bool,
    /// The target may be older than the member's subscription (G-49).
    pub(super) is_subscribed: &'a dyn Fn(&T) -> bool,
    /// False if the member's request shows that it does not own the partition.
    pub(super) may_own: &'a dyn Fn(&T) -> bool,
}

impl<T: Ord + Copy> Reconciliation<'_, T> {
    /// The assignment after a heartbeat or JoinGroup.
    pub(super) fn next(&self, current: &MemberAssignment<T>, has_resubscribed: bool) -> MemberAssignment<T> {
        if self.may_own_any(&current.revoking) {
            // A newer target waits until this revocation is confirmed (G-47).
            let (assigned, mut revoking) = split(current, |at| !has_resubscribed || (self.is_subscribed)(at));
            if !self.may_own_any(&revoking) {
                revoking.clear();
            }
            revoking.extend(&current.revoking);
            revoking.sort_unstable();
            return MemberAssignment { assigned, revoking, ..*current };
        }
        let (assigned, revoking) =
            split(current, |at| self.target.binary_search(at).is_ok() && (self.is_subscribed)(at));
        if self.may_own_any(&revoking) {
            return MemberAssignment { assigned, revoking, ..*current };
        }
        self.acquire(current)
    }

    /// Gives the member every partition of its target that no other member owns.
    fn acquire(&self, current: &MemberAssignment<T>) -> MemberAssignment<T> {
        let assigned = self.target.iter().filter(|at| (self.is_subscribed)(at)).filter_map(|at| {
            let is_free = || !(self.is_taken)(at) || assignment_epoch(&current.revoking, at).is_some();
            let epoch =
                assignment_epoch(&current.assigned, at).or_else(|| is_free().then_some(self.target_epoch));
            Some((*at, epoch?))
        });
        let previous_epoch =
            if current.epoch == self.target_epoch { current.previous_epoch } else { current.epoch };
        MemberAssignment {
            epoch: self.target_epoch,
            previous_epoch,
            assigned: assigned.collect(),
            revoking: Vec::new(),
        }
    }

    fn may_own_any(&self, list: &[(T, i32)]) -> bool {
        list.iter().any(|(partition, _)| (self.may_own)(partition))
    }
}

type WithEpochs<T> = Vec<(T, i32)>;

/// The assigned partitions that the member keeps, and the others.
fn split<T: Copy>(
    current: &MemberAssignment<T>,
    keeps: impl Fn(&T) -> bool,
) -> (WithEpochs<T>, WithEpochs<T>) {
    current.assigned.iter().partition(|(partition, _)| keeps(partition))
}
