//! What is rewritten into runs, and what of that is taken in: plans as values, made from the partitions and nothing
//! else.
//!
//! ```text
//!   tail batches below a position ──▶ TailPlan ──▶ (the host writes runs) ──▶ InstallParts ──▶ PartsInstalled
//!   parts ──▶ MergeRange ──▶ (the host writes runs) ──▶ InstallParts ──▶ PartsInstalled
//! ```
//!
//! A run holds partitions of one retention class, sorted by topic id, partition and offset, so that it expires as a
//! whole.

mod erase;
mod install;
mod merge;
mod narrow;
mod unindexed;

pub use erase::Deletion;
pub use install::{Install, InstallParts};
pub use merge::MergeRange;

use super::{Partition, Partitions};
use crate::catalog::Catalog;
use crate::config::TopicSettings;
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset, TopicPartition};

/// Partitions whose records die at about the same time share a class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RetentionClass {
    /// The last record of each key stays.
    pub compact: bool,
    /// The power of two at or below `retention.ms`; [`RetentionClass::FOR_EVER`] if time deletes nothing.
    pub lifetime: u8,
    /// What deletes its records before they expire.
    pub trimming: Trimming,
    /// Set if the class has only topics with these very settings.
    pub exact: Option<ExactTimes>,
}

/// What deletes the records of a topic before they expire. The number is the magnitude of the topic's size, so that
/// trimming a small topic never causes a large one to be copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trimming {
    /// Nothing, as far as is known.
    None,
    /// `retention.bytes`.
    BySize(u8),
    /// DeleteRecords.
    ByClients(u8),
}

/// The settings that decide when the parts of a topic expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExactTimes {
    /// `retention.ms`; the largest value if time deletes nothing.
    pub retention: Millis,
    /// `segment.ms`.
    pub segment_ms: Millis,
}

impl RetentionClass {
    /// The lifetime of what time does not delete.
    pub const FOR_EVER: u8 = 63;

    /// The class of a topic with these settings.
    pub fn of(settings: &TopicSettings) -> RetentionClass {
        let kept = settings.retention.filter(|_| settings.delete);
        let power = |kept: Millis| kept.0.max(1).ilog2() as u8;
        RetentionClass::new(settings.compact, kept.map_or(Self::FOR_EVER, power))
    }

    /// The class of all topics with this policy and lifetime.
    pub fn new(compact: bool, lifetime: u8) -> RetentionClass {
        RetentionClass { compact, lifetime, trimming: Trimming::None, exact: None }
    }

    /// No topic of the class has a shorter `retention.ms`.
    pub(crate) fn shortest_retention(&self) -> Millis {
        self.exact.map_or(Millis(2_i64.saturating_pow(self.lifetime.into())), |times| times.retention)
    }
}

/// Where parts of a partition end: what `segment.bytes` and `segment.ms` say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartLimits {
    /// Bytes that a part has at most, but for one batch that is larger.
    pub bytes: u64,
    /// How far timestamps in a part lie behind those of its first batch, at most.
    pub span: Millis,
}

impl PartLimits {
    /// The cut of a topic with these settings.
    pub fn of(settings: &TopicSettings) -> PartLimits {
        PartLimits { bytes: settings.compaction.segment_bytes, span: settings.compaction.segment_ms }
    }
}

/// The batches of one partition that go into a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TailRange {
    /// The class of its run.
    pub class: RetentionClass,
    /// The partition.
    pub partition: TopicPartition,
    /// Where its parts end.
    pub cut: PartLimits,
    /// The batches and markers, by offset; never empty.
    pub batches: Vec<StoredBatch>,
}

impl TailRange {
    /// Bytes of the batches as clients see them.
    pub fn bytes(&self) -> u64 {
        self.batches.iter().map(|batch| u64::from(super::batch_size::size(batch))).sum()
    }

    /// Bytes of those batches that lie in the log.
    pub fn log_bytes(&self) -> u64 {
        let in_log = self.batches.iter().filter(|batch| matches!(batch.place, BatchPlace::Log { .. }));
        in_log.map(|batch| u64::from(super::batch_size::size(batch))).sum()
    }

    /// What is to be installed in place of the batches.
    pub fn install(&self) -> Install {
        let from = self.batches.first().map_or(Offset(0), |batch| batch.base_offset);
        let to = self.batches.last().map_or(Offset(0), |batch| batch.last_offset);
        Install { partition: self.partition, from, to, bytes: self.bytes(), parts: Vec::new() }
    }
}

/// What goes from the log into runs. Made in pieces, so that many partitions do not hold up other
/// commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TailPlan {
    /// Batches that end at or before this position are rewritten.
    pub below: LogPosition,
    /// By class, topic id and partition once the plan is complete.
    pub ranges: Vec<TailRange>,
    /// Batches and markers in it.
    pub batches: usize,
    most: usize,
    bytes: u64,
    max_bytes: u64,
    /// The plan has reached one of its limits.
    is_full: bool,
    is_remainder: bool,
    after: Option<TopicPartition>,
}

impl TailPlan {
    /// An empty plan for what ends at or before `below`, of about `most` batches: the last partition is taken whole.
    pub fn new(below: LogPosition, most: usize) -> TailPlan {
        TailPlan {
            below,
            ranges: Vec::new(),
            batches: 0,
            most,
            bytes: 0,
            max_bytes: u64::MAX,
            is_full: false,
            is_remainder: false,
            after: None,
        }
    }

    /// Limits the plan to `max_bytes`, or to one batch if that is larger.
    pub(crate) fn within(self, max_bytes: u64) -> TailPlan {
        TailPlan { max_bytes, ..self }
    }

    /// An empty plan for the partitions that this one had no room for.
    pub(crate) fn remainder(&self) -> Option<TailPlan> {
        self.is_full.then(|| TailPlan {
            after: self.after,
            is_remainder: true,
            ..TailPlan::new(self.below, self.most)
        })
    }

    /// Whether a complete plan has had room for everything below its position.
    pub(crate) fn has_all_batches(&self) -> bool {
        !self.is_full && !self.is_remainder
    }

    pub(crate) fn is_remainder(&self) -> bool {
        self.is_remainder
    }

    /// Adds the tail of a partition up to and including offset `last`, as far as it fits.
    fn add(&mut self, catalog: &Catalog, at: TopicPartition, partition: &Partition, last: Offset) {
        let mut batches = Vec::new();
        for batch in partition.tail_from(partition.index.unindexed_end) {
            if batch.last_offset > last || !ends_by(&batch, self.below) {
                break;
            }
            let bytes = self.bytes + u64::from(super::batch_size::size(&batch));
            if self.bytes > 0 && bytes > self.max_bytes {
                self.is_full = true;
                break;
            }
            self.bytes = bytes;
            batches.push(batch);
        }
        // A partition that got nothing for lack of room is the first of the remainder.
        if !self.is_full || !batches.is_empty() {
            self.after = Some(at);
        }
        if !batches.is_empty()
            && let Some(topic) = catalog.stored_topic(at.topic)
        {
            self.batches += batches.len();
            self.is_full |= self.batches >= self.most;
            let class = RetentionClass::of(&topic.settings);
            self.ranges.push(TailRange {
                class,
                partition: at,
                cut: PartLimits::of(&topic.settings),
                batches,
            });
        }
    }
}

impl Partitions {
    /// See [`crate::Shard::plan_tail`].
    pub(crate) fn plan_tail(&self, catalog: &Catalog, plan: &mut TailPlan, partitions: usize) -> bool {
        const ENOUGH: usize = 4096;
        let before = plan.batches;
        for (at, partition) in self.table.after(plan.after).take(partitions) {
            if plan.is_full {
                break;
            }
            if plan.batches - before >= ENOUGH {
                return false;
            }
            plan.add(catalog, at, partition, Offset(i64::MAX));
        }
        let complete = plan.is_full || self.table.after(plan.after).next().is_none();
        if complete {
            plan.ranges.sort_by_key(|range| (range.class, range.partition));
        }
        complete
    }

    /// Adds the tail of one partition to a plan, up to and including offset `last`.
    pub(crate) fn plan_tail_through(
        &self,
        catalog: &Catalog,
        plan: &mut TailPlan,
        at: TopicPartition,
        last: Offset,
    ) {
        if let Some(partition) = self.stored(at).filter(|_| !plan.is_full) {
            plan.add(catalog, at, partition, last);
        }
    }
}

/// Markers and batches in data objects have no position: they go with the batches before them.
fn ends_by(batch: &StoredBatch, below: LogPosition) -> bool {
    match batch.place {
        BatchPlace::Log { position, size } => position.0.saturating_add(u64::from(size)) <= below.0,
        BatchPlace::Marker(_) | BatchPlace::Object { .. } => true,
    }
}

fn position(batch: &StoredBatch) -> Option<LogPosition> {
    batch.log_range().map(|range| LogPosition(range.start))
}
