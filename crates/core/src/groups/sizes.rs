//! The memory of all groups.
//!
//! Counting a group takes as long as it is large. So each change only adds its own size to the group's estimate, and
//! the group is counted again when the changes amount to a quarter of it. The estimate is never too low.
//!
//! `ottla.group.bytes` limits only what members bring. The fixed cost of a group does not count there, so groups that
//! only have offsets cannot use up that limit.

use super::group::Group;
use super::{Groups, consumer, share, streams};
use crate::effect::Effects;
use crate::memory::{Growth, TARGET_BYTES, TREES_BYTES, text_bytes};
use crate::name_family::is_one_of_many;
use crate::refusal::{Facts, Rejection};
use ottla_types::record::{GroupRecord, LogRecord};
use std::collections::BTreeMap;

/// What the removal of a member or of a topic counts as a change, in bytes.
const REMOVAL_BYTES: usize = 1024;

/// The memory of a group without members and offsets, in bytes.
pub(crate) fn empty_group_bytes(group_id: &str) -> usize {
    1536 + 8 * group_id.len()
}

/// The estimate of each group, and their sum.
#[derive(Debug)]
pub(super) struct GroupSizes {
    by_id: BTreeMap<String, GroupSize>,
    total: usize,
    /// The part of `total` that share groups take.
    share_total: usize,
    /// The part of `total` that counts against `members_limit`.
    members_total: usize,
    /// `ottla.group.bytes`.
    members_limit: Option<usize>,
}

#[derive(Clone, Copy, Debug, Default)]
struct GroupSize {
    counted: usize,
    /// The part of `counted` that is not the fixed cost of a group.
    of_members: usize,
    /// The bytes of the changes since it was counted.
    changed: usize,
    has_members: bool,
    is_share: bool,
}

impl GroupSize {
    fn share_bytes(&self) -> usize {
        if self.is_share { self.counted + self.changed } else { 0 }
    }
}

impl GroupSizes {
    pub(super) fn new(members_limit: Option<usize>) -> GroupSizes {
        GroupSizes { by_id: BTreeMap::new(), total: 0, share_total: 0, members_total: 0, members_limit }
    }

    /// Notes a change of `bytes`, after it has happened; with `usize::MAX` the group is counted in any case.
    fn note(&mut self, group_id: &str, group: Option<&Group>, bytes: usize) {
        let Some(group) = group else { return self.remove(group_id) };
        let size = match self.by_id.get_mut(group_id) {
            Some(size) => size,
            None => self.by_id.entry(group_id.to_owned()).or_default(),
        };
        self.total -= size.counted + size.changed;
        self.share_total -= size.share_bytes();
        self.members_total -= size.of_members + size.changed;
        size.changed = size.changed.saturating_add(bytes);
        // The error must stay small next to the smallest figure that is compared with a limit.
        let compared = if self.members_limit.is_some() { size.of_members } else { size.counted };
        // An abandoned group does not change again, so an estimate that includes its last member would stay.
        let was_abandoned = size.has_members && group.is_empty();
        size.has_members = !group.is_empty();
        if was_abandoned || size.changed >= compared / 4 {
            let bytes = group.bytes();
            // A share group keeps its progress when its members have left.
            let progress = if let Group::Share(group) = group { group.partitions().bytes() } else { 0 };
            *size = GroupSize {
                counted: empty_group_bytes(group_id) + bytes,
                of_members: bytes.saturating_sub(TREES_BYTES + progress),
                changed: 0,
                has_members: size.has_members,
                is_share: matches!(group, Group::Share(_)),
            };
        }
        self.total += size.counted + size.changed;
        self.share_total += size.share_bytes();
        self.members_total += size.of_members + size.changed;
    }

    pub(super) fn remove(&mut self, group_id: &str) {
        if let Some(size) = self.by_id.remove(group_id) {
            self.total -= size.counted + size.changed;
            self.share_total -= size.share_bytes();
            self.members_total -= size.of_members + size.changed;
        }
    }

    /// The facts of the refusal, if `bytes` more would exceed `ottla.group.bytes`.
    fn excess(&self, bytes: usize) -> Option<Facts> {
        let after = self.members_total.saturating_add(bytes);
        let limit = self.members_limit.filter(|limit| bytes > 0 && after > *limit)?;
        let number = |bytes| i64::try_from(bytes).unwrap_or(i64::MAX);
        Some(Facts::Most { given: number(after), most: number(limit) })
    }
}

impl Groups {
    pub(crate) fn bytes(&self) -> usize {
        self.sizes.total + self.share_topics.bytes()
    }

    /// The part of [`Groups::bytes`] that share groups take.
    pub(crate) fn share_bytes(&self) -> usize {
        self.sizes.share_total + self.share_topics.bytes()
    }

    /// Whether many groups have ids that were generated like this one.
    pub(crate) fn has_many_like(&self, group_id: &str) -> bool {
        is_one_of_many(group_id, &self.groups)
    }

    /// Notes that a group has changed by at most `bytes`.
    pub(super) fn note_change(&mut self, group_id: &str, bytes: usize) {
        self.sizes.note(group_id, self.groups.get(group_id), bytes);
    }

    /// Counts a group again.
    pub(super) fn recount(&mut self, group_id: &str) {
        self.note_change(group_id, usize::MAX);
    }

    /// Takes room for what a request adds to a group, which need not exist.
    pub(super) fn take_room<E>(
        &self,
        group_id: &str,
        bytes: usize,
        error: E,
        out: &mut Effects,
    ) -> Result<(), Rejection<E>> {
        if bytes == 0 && self.groups.contains_key(group_id) {
            return Ok(());
        }
        if let Some(facts) = self.sizes.excess(bytes) {
            out.room.has_refused = true;
            return Err(Rejection::on(error, facts));
        }
        let (growth, bytes) = match self.groups.contains_key(group_id) {
            true => (Growth::Existing, bytes),
            false => (
                out.room.growth_of_new_group(|| self.has_many_like(group_id)),
                bytes + empty_group_bytes(group_id),
            ),
        };
        out.room.take(growth, bytes).map_err(|_| error.into())
    }

    /// By how many bytes a record enlarges the targets of its group, and the topics that its patterns match. A
    /// rebalance only moves partitions, and adds nothing.
    pub(super) fn derived_growth(&self, record: Option<&LogRecord>) -> usize {
        let Some(LogRecord::Groups(record)) = record else { return 0 };
        let group = self.groups.get(record.group_id());
        let (members, new): (Vec<&String>, usize) = match record {
            GroupRecord::ConsumerUpdated(new) => {
                (ids(&new.targets, &new.removed), targets_bytes(&new.targets))
            }
            GroupRecord::ShareUpdated(new) => (ids(&new.targets, &new.removed), targets_bytes(&new.targets)),
            GroupRecord::StreamsUpdated(new) => {
                (ids(&new.targets, &new.removed), targets_bytes(&new.targets))
            }
            GroupRecord::ClassicUpdated(_) | GroupRecord::DeliveriesUpdated(_) | GroupRecord::Deleted(_) => {
                return 0;
            }
        };
        let old: usize = members.into_iter().map(|id| group.map_or(0, |group| group.target_len(id))).sum();
        let matches = match record {
            GroupRecord::ConsumerUpdated(new) => {
                new.regexes.iter().map(|(_, topics)| text_bytes(topics)).sum()
            }
            _ => 0,
        };
        new.saturating_sub(old * TARGET_BYTES) + matches
    }
}

fn ids<'a, T>(targets: &'a [(String, Vec<T>)], removed: &'a [String]) -> Vec<&'a String> {
    targets.iter().map(|(member_id, _)| member_id).chain(removed).collect()
}

fn targets_bytes<T>(targets: &[(String, Vec<T>)]) -> usize {
    targets.iter().map(|(_, target)| target.len() * TARGET_BYTES).sum()
}

/// By how many bytes a record changes its group at most.
pub(super) fn change_bytes(record: &GroupRecord) -> usize {
    match record {
        GroupRecord::ConsumerUpdated(record) => {
            record.members.iter().map(consumer::member_bytes).sum::<usize>()
                + record.regexes.iter().map(|(_, topics)| text_bytes(topics)).sum::<usize>()
                + targets_bytes(&record.targets)
                + record.removed.len() * REMOVAL_BYTES
        }
        GroupRecord::ShareUpdated(record) => {
            record.members.iter().map(share::member_bytes).sum::<usize>()
                + share::initialized_bytes(&record.initialized)
                + targets_bytes(&record.targets)
                + (record.removed.len() + record.deleted.len()) * REMOVAL_BYTES
        }
        GroupRecord::DeliveriesUpdated(record) => {
            record.partitions.iter().map(|one| share::deliveries_bytes(one.ranges.len())).sum()
        }
        GroupRecord::StreamsUpdated(record) if record.topology.is_none() => {
            record.members.iter().map(|(member, _)| streams::member_bytes(member)).sum::<usize>()
                + targets_bytes(&record.targets)
                + record.removed.len() * REMOVAL_BYTES
        }
        // These replace the group.
        GroupRecord::StreamsUpdated(_) | GroupRecord::ClassicUpdated(_) | GroupRecord::Deleted(_) => {
            usize::MAX
        }
    }
}
