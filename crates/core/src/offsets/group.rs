//! The committed and staged offsets of one group. Each operation costs as much as the offsets that it names.

use super::OffsetLookup;
use ottla_types::record::CommittedOffset;
use ottla_types::{LogPosition, Millis, ProducerId, TopicId, TopicPartition, debug_check, debug_check_eq};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The memory of an offset without its metadata, in bytes.
const OFFSET_BYTES: usize = 240;
/// The memory of the first node of a tree of offsets, in bytes.
const TREE_BYTES: usize = 1024;

/// The memory of an offset, in bytes.
pub(super) fn offset_bytes(metadata: &str) -> usize {
    OFFSET_BYTES + metadata.len()
}

/// An offset, and where in the log it was set: the later record wins (T-185).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PositionedOffset {
    pub(super) value: CommittedOffset,
    pub(super) position: LogPosition,
    /// -1 if `offsets.retention.minutes` applies.
    pub(super) retention: Millis,
}

impl PositionedOffset {
    fn bytes(&self) -> usize {
        offset_bytes(&self.value.metadata)
    }
}

pub(super) type ByPartition = BTreeMap<TopicPartition, PositionedOffset>;

/// The offsets of one group.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct GroupOffsets {
    committed: ByPartition,
    /// None of these maps is empty.
    staged: BTreeMap<ProducerId, ByPartition>,
    /// The keys of `staged`, by partition.
    stagers: BTreeSet<(TopicPartition, ProducerId)>,
    /// The memory of the offsets.
    offset_bytes: usize,
}

impl GroupOffsets {
    pub(super) fn committed(&self) -> &ByPartition {
        &self.committed
    }

    pub(super) fn staged(&self) -> &BTreeMap<ProducerId, ByPartition> {
        &self.staged
    }

    pub(super) fn bytes(&self) -> usize {
        self.offset_bytes + TREE_BYTES * (self.staged.len() + usize::from(!self.committed.is_empty()))
    }

    pub(super) fn fetch(&self, partition: TopicPartition, require_stable: bool) -> OffsetLookup<'_> {
        if require_stable && self.is_staged(partition) {
            return OffsetLookup::Unstable;
        }
        self.committed
            .get(&partition)
            .map_or(OffsetLookup::None, |placed| OffsetLookup::Offset(&placed.value))
    }

    /// The producers that have staged an offset for one of these partitions, with the partition.
    pub(super) fn stagers(
        &self,
        partitions: RangeInclusive<TopicPartition>,
    ) -> impl Iterator<Item = (TopicPartition, ProducerId)> + use<'_> {
        let (first, last) = partitions.into_inner();
        self.stagers.range((first, ProducerId(i64::MIN))..=(last, ProducerId(i64::MAX))).copied()
    }

    pub(super) fn is_staged(&self, partition: TopicPartition) -> bool {
        self.stagers(partition..=partition).next().is_some()
    }

    /// Whether one of these partitions has an offset, committed or staged.
    pub(super) fn has(&self, partitions: RangeInclusive<TopicPartition>) -> bool {
        self.committed.range(partitions.clone()).next().is_some() || self.stagers(partitions).next().is_some()
    }

    /// The topic of each offset.
    pub(super) fn topics(&self) -> impl Iterator<Item = TopicId> {
        self.committed.keys().chain(self.stagers.iter().map(|(at, _)| at)).map(|at| at.topic)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.committed.is_empty() && self.staged.is_empty()
    }

    /// Commits an offset, or stages it for a producer. Returns true if it did not replace an existing offset.
    pub(super) fn put(
        &mut self,
        stager: Option<ProducerId>,
        at: TopicPartition,
        offset: PositionedOffset,
    ) -> bool {
        self.offset_bytes += offset.bytes();
        let offsets = match stager {
            None => &mut self.committed,
            Some(producer_id) => {
                self.stagers.insert((at, producer_id));
                self.staged.entry(producer_id).or_default()
            }
        };
        let old = offsets.insert(at, offset);
        self.offset_bytes -= old.as_ref().map_or(0, PositionedOffset::bytes);
        old.is_none()
    }

    pub(super) fn set_retention(&mut self, at: TopicPartition, retention: Millis) {
        if let Some(offset) = self.committed.get_mut(&at) {
            offset.retention = retention;
        }
    }

    /// The partitions whose committed offsets have a retention time of their own.
    pub(super) fn by_retention(&self) -> BTreeMap<Millis, Vec<TopicPartition>> {
        let mut partitions = BTreeMap::<_, Vec<_>>::new();
        for (at, offset) in self.committed.iter().filter(|(_, offset)| offset.retention != Millis::NONE) {
            partitions.entry(offset.retention).or_default().push(*at);
        }
        partitions
    }

    /// Drops the committed and staged offsets of these partitions. Returns the producers left with no staged offsets.
    pub(super) fn forget(&mut self, partitions: RangeInclusive<TopicPartition>) -> Vec<ProducerId> {
        for (_, offset) in self.committed.extract_if(partitions.clone(), |_, _| true) {
            self.offset_bytes -= offset.bytes();
        }
        let mut finished = Vec::new();
        for (at, producer_id) in self.stagers(partitions).collect::<Vec<_>>() {
            self.stagers.remove(&(at, producer_id));
            let Some(staged) = self.staged.get_mut(&producer_id) else { continue };
            self.offset_bytes -= staged.remove(&at).as_ref().map_or(0, PositionedOffset::bytes);
            if staged.is_empty() {
                self.staged.remove(&producer_id);
                finished.push(producer_id);
            }
        }
        finished
    }

    /// Ends a producer's transaction. On commit, each staged offset takes effect unless a later record has committed
    /// another (T-185). On abort, returns the topics of the discarded offsets.
    pub(super) fn end_transaction(&mut self, producer_id: ProducerId, commit: bool) -> Vec<TopicId> {
        let mut dropped = Vec::new();
        for (at, offset) in self.staged.remove(&producer_id).unwrap_or_default() {
            self.stagers.remove(&(at, producer_id));
            self.offset_bytes -= offset.bytes();
            if !commit {
                dropped.push(at.topic);
            } else if self.committed.get(&at).is_none_or(|current| current.position <= offset.position) {
                self.put(None, at, offset);
            }
        }
        dropped.dedup();
        dropped
    }

    pub(super) fn check_state(&self, group_id: &str) {
        debug_check!(!self.is_empty(), "{group_id} has an entry but no offsets");
        let mut stagers = BTreeSet::new();
        for (producer_id, offsets) in &self.staged {
            debug_check!(!offsets.is_empty(), "{producer_id:?} has an entry in {group_id} but no offsets");
            stagers.extend(offsets.keys().map(|at| (*at, *producer_id)));
        }
        debug_check!(self.stagers == stagers, "the index of unstable offsets is out of date: {group_id}");
        let offsets = self.staged.values().chain([&self.committed]).flat_map(BTreeMap::values);
        debug_check_eq!(self.offset_bytes, offsets.map(PositionedOffset::bytes).sum::<usize>());
    }
}
