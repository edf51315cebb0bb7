//! The epochs of the groups whose assignment the broker computes (G-40 to G-44).

use crate::catalog::Catalog;
use ottla_types::Millis;
use ottla_types::record::GroupEpochs;
use std::collections::BTreeSet;

/// The multiplier of the 64-bit FNV-1a hash.
const FNV_PRIME: u64 = 0x100_0000_01b3;

/// The epochs of a new group (G-40).
pub(super) const INITIAL: GroupEpochs =
    GroupEpochs { group_epoch: 1, assignment_epoch: 1, assigned_at: Millis(0), topics_hash: 0 };

/// The epochs after the input of the assignor has changed.
pub(super) fn bumped(epochs: GroupEpochs, topics_hash: u64) -> GroupEpochs {
    GroupEpochs { group_epoch: epochs.group_epoch.saturating_add(1), topics_hash, ..epochs }
}

/// The epochs after the target was computed at this wall time.
pub(super) fn assigned(epochs: GroupEpochs, wall: Millis) -> GroupEpochs {
    GroupEpochs { assignment_epoch: epochs.group_epoch, assigned_at: wall, ..epochs }
}

/// The epochs after members have left. An empty group has its target, and its next member does not wait (G-44).
pub(super) fn after_removal(epochs: GroupEpochs, topics_hash: u64, is_empty: bool) -> GroupEpochs {
    let epochs = bumped(epochs, topics_hash);
    if is_empty { assigned(epochs, Millis(0)) } else { epochs }
}

/// Whether the target is out of date and old enough to be computed again (G-44).
pub(super) fn is_assignment_due(epochs: GroupEpochs, interval: Millis, wall: Millis) -> bool {
    let GroupEpochs { group_epoch, assignment_epoch, assigned_at, .. } = epochs;
    // A wall clock that was set back must not delay the group.
    let pause = assigned_at..assigned_at.after(interval);
    group_epoch > assignment_epoch && (assigned_at == Millis(0) || !pause.contains(&wall))
}

/// A hash of the ids and partition counts of those of the topics that exist; 0 if there are none.
pub(super) fn topics_hash(names: &BTreeSet<&String>, catalog: &Catalog) -> u64 {
    let topics = names.iter().filter_map(|name| catalog.topic_named(name));
    extend_hash(0, topics.flat_map(|topic| topic.id.0.into_iter().chain(topic.partitions.to_le_bytes())))
}

pub(super) fn extend_hash(hash: u64, bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(hash, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME))
}
