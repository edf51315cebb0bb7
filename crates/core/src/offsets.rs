//! Offsets of groups: committed ones, and those staged in transactions that are still open.
//!
//! A staged offset becomes the committed offset when its transaction commits, unless a later log record has committed
//! another one in the meantime (T-185). It is discarded if the transaction aborts or the offset is deleted.

mod command;
mod expire;
mod group;
mod invariants;
mod judge;

pub use command::{
    CommitOffsets, CommitOffsetsReply, DeleteOffsets, DeleteOffsetsError, DeleteOffsetsReply, NewOffset,
    OffsetCommand, OffsetDeleteError, OffsetError, StageOffsets, StageOffsetsReply, TopicOffsets,
};

use crate::catalog::Catalog;
use crate::groups::Groups;
use crate::reach::Reach;
use crate::rewinds::Rewinds;
use crate::topic_index::{TopicIndex, all_partitions};
use crate::transactions::Transactions;
use group::{ByPartition, GroupOffsets, PositionedOffset};
use ottla_types::record::{
    CatalogRecord, CommittedOffset, GroupDeleted, GroupRecord, LogRecord, OffsetRecord, OffsetsCommitted,
    OffsetsDeleted, OffsetsRestored, OffsetsRetained, OffsetsStaged, SnapshotUnit, StagedRestored,
    TransactionRecord,
};
use ottla_types::{LogPosition, Millis, Offset, ProducerId, TopicId, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, RangeInclusive};

/// All offsets.
#[derive(Debug, Default)]
pub struct Offsets {
    groups: BTreeMap<String, GroupOffsets>,
    /// In which groups a producer has staged offsets.
    stagers: BTreeMap<ProducerId, BTreeSet<String>>,
    /// When the next scan for expired offsets is due. `None` until the first event after startup.
    next_expiry: Option<Millis>,
    /// The last group visited by the expiry scan, while one is in progress.
    expired_up_to: Option<String>,
    /// The groups that have an offset of each topic.
    by_topic: TopicIndex,
    /// The sum of [`GroupOffsets::bytes`].
    group_bytes: usize,
    /// The memory of the group ids in `stagers`.
    stager_bytes: usize,
}

/// What OffsetFetch finds for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetLookup<'a> {
    /// Nothing is committed.
    None,
    /// This is committed.
    Offset(&'a CommittedOffset),
    /// Stable offsets were asked for, and an open transaction has one staged (T-181).
    Unstable,
}

/// The other state machines that offset commands need.
pub(crate) struct Others<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) transactions: &'a Transactions,
    pub(crate) groups: &'a mut Groups,
    /// Wall time, for the records of commits.
    pub(crate) wall: Millis,
}

/// What the offsets of a transaction need besides [`Others`].
pub(crate) struct Rewinding<'a> {
    pub(crate) rewinds: &'a mut Rewinds,
    /// Whether the cluster's level allows the records of rewinds.
    pub(crate) may_record: bool,
}

impl Offsets {
    pub(crate) fn bytes(&self) -> usize {
        self.group_bytes + self.stager_bytes + self.by_topic.bytes()
    }

    /// One partition's offset (OffsetFetch). An unknown group has none (T-184).
    pub fn fetch(&self, group_id: &str, partition: TopicPartition, require_stable: bool) -> OffsetLookup<'_> {
        let Some(group) = self.groups.get(group_id) else { return OffsetLookup::None };
        group.fetch(partition, require_stable)
    }

    /// All partitions that have a committed offset (OffsetFetch without topics, T-182).
    pub fn fetch_all(
        &self,
        group_id: &str,
        require_stable: bool,
    ) -> impl Iterator<Item = (TopicPartition, OffsetLookup<'_>)> {
        self.fetch_from(group_id, None, require_stable)
    }

    /// As [`Offsets::fetch_all`], without the partitions before `first`.
    pub fn fetch_from(
        &self,
        group_id: &str,
        first: Option<TopicPartition>,
        require_stable: bool,
    ) -> impl Iterator<Item = (TopicPartition, OffsetLookup<'_>)> {
        let group = self.groups.get(group_id);
        group.into_iter().flat_map(move |group| {
            let committed =
                group.committed().range((first.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded));
            committed.map(move |(partition, _)| (*partition, group.fetch(*partition, require_stable)))
        })
    }

    /// The groups that have committed an offset of a partition.
    pub(crate) fn committed_in(&self, at: TopicPartition) -> impl Iterator<Item = (&str, Offset)> {
        let committed = move |id| Some((id, self.groups.get::<str>(id)?.committed().get(&at)?.value.offset));
        self.by_topic.groups_of(at.topic).filter_map(committed)
    }

    /// The number of groups that have offsets of a topic.
    pub(crate) fn group_count_of(&self, topic: TopicId) -> usize {
        self.by_topic.groups_of(topic).count()
    }

    /// A value that changes whenever the committed offsets of a group do.
    pub fn version(&self, group_id: &str) -> (usize, u64) {
        let committed = self.groups.get(group_id).into_iter().flat_map(|group| group.committed().values());
        committed.fold((0, 0), |(count, sum), offset| (count + 1, sum.wrapping_add(offset.position.0)))
    }

    /// The committed offsets of a group from the partition `first` on, each with the position of the log record that
    /// has set it. That position changes whenever the offset does.
    pub fn positioned_from(
        &self,
        group_id: &str,
        first: Option<TopicPartition>,
    ) -> impl Iterator<Item = (TopicPartition, &CommittedOffset, LogPosition)> {
        let range = (first.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded);
        let committed =
            self.groups.get(group_id).into_iter().flat_map(move |group| group.committed().range(range));
        committed.map(|(at, placed)| (*at, &placed.value, placed.position))
    }

    /// The producers whose open transactions have staged an offset for a group.
    pub fn stagers_of(&self, group_id: &str) -> impl Iterator<Item = ProducerId> {
        self.groups.get(group_id).into_iter().flat_map(|group| group.staged().keys().copied())
    }

    /// What a producer's open transaction has staged: group, partition, offset. It takes effect when the transaction
    /// commits.
    pub fn staged(
        &self,
        producer_id: ProducerId,
    ) -> impl Iterator<Item = (&str, TopicPartition, &CommittedOffset)> {
        let groups = self.stagers.get(&producer_id).into_iter().flatten();
        let staged = groups.filter_map(move |group_id| {
            Some((group_id.as_str(), self.groups.get(group_id)?.staged().get(&producer_id)?))
        });
        staged.flat_map(|(group_id, offsets)| {
            offsets.iter().map(move |(at, placed)| (group_id, *at, &placed.value))
        })
    }

    /// The producers whose open transactions have an offset staged for this partition of a group.
    pub fn stagers(&self, group_id: &str, partition: TopicPartition) -> impl Iterator<Item = ProducerId> {
        let group = self.groups.get(group_id).into_iter();
        group.flat_map(move |group| group.stagers(partition..=partition)).map(|(_, producer_id)| producer_id)
    }

    pub(crate) fn apply(&mut self, position: LogPosition, record: &OffsetRecord, reach: &Reach) {
        let covers = |group_id: &String| reach.covers(|| SnapshotUnit::Offsets(group_id.clone()));
        match record {
            OffsetRecord::OffsetsCommitted(OffsetsCommitted { group_id, offsets }) => {
                if covers(group_id) {
                    self.put(group_id, None, offsets.iter().map(|(at, value)| (*at, value, position)));
                }
            }
            OffsetRecord::OffsetsStaged(OffsetsStaged { group_id, producer_id, offsets, .. }) => {
                if covers(group_id) {
                    self.put(
                        group_id,
                        Some(*producer_id),
                        offsets.iter().map(|(at, value)| (*at, value, position)),
                    );
                }
            }
            OffsetRecord::OffsetsDeleted(deleted) => self.apply_deleted(deleted),
            OffsetRecord::OffsetsRetained(OffsetsRetained { group_id, retention, partitions }) => {
                if let Some(group) = self.groups.get_mut(group_id) {
                    partitions.iter().for_each(|at| group.set_retention(*at, *retention));
                }
            }
            OffsetRecord::OffsetsRestored(OffsetsRestored { group_id, offsets }) => {
                self.put(group_id, None, offsets.iter().map(|(at, value, position)| (*at, value, *position)));
            }
            OffsetRecord::StagedRestored(StagedRestored { group_id, producer_id, offsets }) => {
                let offsets = offsets.iter().map(|(at, value, position)| (*at, value, *position));
                self.put(group_id, Some(*producer_id), offsets);
            }
        }
    }

    /// The offsets of a deleted topic's partitions are deleted (T-191).
    pub(crate) fn apply_catalog(&mut self, record: &CatalogRecord) {
        match record {
            CatalogRecord::TopicDeleted(deleted) => self.apply_topic_deleted(deleted.id),
            CatalogRecord::ClusterCreated(_)
            | CatalogRecord::TopicCreated(_)
            | CatalogRecord::PartitionsAdded(_)
            | CatalogRecord::TopicHidden(_)
            | CatalogRecord::TopicUndeleted(_)
            | CatalogRecord::HiddenTopicRestored(_)
            | CatalogRecord::TopicConfigured(_)
            | CatalogRecord::BrokerConfigured(_)
            | CatalogRecord::GroupConfigured(_)
            | CatalogRecord::ClientMetricsConfigured(_) => {}
        }
    }

    /// Commits or discards a transaction's staged offsets when it ends (T-180).
    pub(crate) fn apply_transaction(&mut self, record: &TransactionRecord) {
        match record {
            TransactionRecord::TransactionEnded(ended) => {
                self.end_transaction(ended.marker.producer_id, ended.marker.commit);
            }
            TransactionRecord::ProducerIdsReserved(_)
            | TransactionRecord::TransactionUpdated(_)
            | TransactionRecord::TransactionExtended(_)
            | TransactionRecord::TransactionForgotten(_)
            | TransactionRecord::PermitChanged(_)
            | TransactionRecord::WitnessChanged(_) => {}
        }
    }

    /// The offsets of a deleted group are deleted.
    pub(crate) fn apply_group(&mut self, record: &GroupRecord) {
        match record {
            GroupRecord::Deleted(deleted) => self.apply_group_deleted(deleted),
            GroupRecord::ClassicUpdated(_)
            | GroupRecord::ConsumerUpdated(_)
            | GroupRecord::ShareUpdated(_)
            | GroupRecord::DeliveriesUpdated(_)
            | GroupRecord::StreamsUpdated(_) => {}
        }
    }

    fn apply_deleted(&mut self, OffsetsDeleted { group_id, partitions }: &OffsetsDeleted) {
        partitions.iter().for_each(|at| self.forget(group_id, *at..=*at));
    }

    fn apply_group_deleted(&mut self, GroupDeleted { group_id }: &GroupDeleted) {
        let topics: BTreeSet<_> =
            self.groups.get(group_id).into_iter().flat_map(GroupOffsets::topics).collect();
        topics.into_iter().for_each(|topic| self.forget(group_id, all_partitions(topic)));
    }

    /// Deletes all offsets for a deleted topic (T-191).
    fn apply_topic_deleted(&mut self, topic: TopicId) {
        for group_id in self.by_topic.groups_of(topic).map(str::to_owned).collect::<Vec<_>>() {
            self.forget(&group_id, all_partitions(topic));
        }
    }

    /// Commits or discards the offsets that a producer's transaction staged (T-180). Does nothing if there are none
    /// (T-192).
    fn end_transaction(&mut self, producer_id: ProducerId, commit: bool) {
        for group_id in self.stagers.remove(&producer_id).unwrap_or_default() {
            self.stager_bytes -= group_id.len();
            self.shrink(&group_id, |group| group.end_transaction(producer_id, commit));
        }
    }

    /// The group with offsets that follows this one, or the first.
    pub(crate) fn after(&self, after: Option<&str>) -> Option<&str> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.groups.range::<str, _>((from, Bound::Unbounded)).next().map(|(id, _)| id.as_str())
    }

    pub(crate) fn snapshot_of(&self, group_id: &str, rows: &mut Vec<LogRecord>) {
        let triples = |offsets: &ByPartition| -> Vec<(TopicPartition, CommittedOffset, LogPosition)> {
            offsets.iter().map(|(partition, at)| (*partition, at.value.clone(), at.position)).collect()
        };
        let Some(group) = self.groups.get(group_id) else { return };
        if !group.committed().is_empty() {
            let offsets = triples(group.committed());
            rows.push(LogRecord::Offsets(OffsetRecord::OffsetsRestored(OffsetsRestored {
                group_id: group_id.to_owned(),
                offsets,
            })));
        }
        for (retention, partitions) in group.by_retention() {
            rows.push(OffsetsRetained { group_id: group_id.to_owned(), retention, partitions }.into());
        }
        for (producer_id, staged) in group.staged() {
            rows.push(LogRecord::Offsets(OffsetRecord::StagedRestored(StagedRestored {
                group_id: group_id.to_owned(),
                producer_id: *producer_id,
                offsets: triples(staged),
            })));
        }
    }

    /// Commits offsets, or stages them for a producer.
    fn put<'a>(
        &mut self,
        group_id: &str,
        stager: Option<ProducerId>,
        offsets: impl Iterator<Item = (TopicPartition, &'a CommittedOffset, LogPosition)>,
    ) {
        let mut offsets = offsets.peekable();
        if offsets.peek().is_none() {
            return;
        }
        if stager.is_some_and(|producer_id| {
            self.stagers.entry(producer_id).or_default().insert(group_id.to_owned())
        }) {
            self.stager_bytes += group_id.len();
        }
        let group = self.groups.entry(group_id.to_owned()).or_default();
        self.group_bytes -= group.bytes();
        for (at, value, position) in offsets {
            if group.put(
                stager,
                at,
                PositionedOffset { value: value.clone(), position, retention: Millis::NONE },
            ) {
                self.by_topic.insert(at.topic, group_id);
            }
        }
        self.group_bytes += group.bytes();
    }

    /// Drops the committed and staged offsets of some partitions of one topic.
    fn forget(&mut self, group_id: &str, partitions: RangeInclusive<TopicPartition>) {
        let mut finished = Vec::new();
        self.shrink(group_id, |group| {
            finished = group.forget(partitions.clone());
            vec![partitions.start().topic]
        });
        for producer_id in finished {
            let Some(groups) = self.stagers.get_mut(&producer_id) else { continue };
            if groups.remove(group_id) {
                self.stager_bytes -= group_id.len();
            }
            if groups.is_empty() {
                self.stagers.remove(&producer_id);
            }
        }
    }

    /// Runs `change`, which returns the topics it removed offsets from, and then drops any entries that became empty.
    fn shrink(&mut self, group_id: &str, change: impl FnOnce(&mut GroupOffsets) -> Vec<TopicId>) {
        let Some(group) = self.groups.get_mut(group_id) else { return };
        self.group_bytes -= group.bytes();
        let topics = change(group);
        self.group_bytes += group.bytes();
        for topic in topics.into_iter().filter(|topic| !group.has(all_partitions(*topic))) {
            self.by_topic.remove(topic, group_id);
        }
        if group.is_empty() {
            self.groups.remove(group_id);
        }
    }
}
