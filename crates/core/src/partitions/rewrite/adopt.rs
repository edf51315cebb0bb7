//! Adoption: large batches stay in their segments, because sorting them would gain readers little and would write
//! every byte twice. An adopted batch keeps its entry in memory. It is rewritten later only if its segment has become
//! sparse, or if its topic is compacted.

use super::{PartLimits, RetentionClass, TailPlan, TailRange};
use crate::catalog::Catalog;
use crate::partitions::batch_size::size;
use crate::partitions::{Partition, Partitions};
use ottla_types::record::{BatchPlace, BatchesAdopted, StoredBatch};
use ottla_types::{LogPosition, Offset, TopicPartition};
use std::collections::BTreeSet;
use std::ops::Range;

/// This many sparse segments are tolerated. Retention makes the oldest ones sparse shortly before it frees them.
const TOLERATED_SEGMENTS: usize = 2;
/// Two batches follow each other if at most this many bytes lie between them: padding and headers.
const MAX_GAP: u64 = 8 << 10;
/// The size of a plan for adopted batches, in segments.
const SEGMENTS_PER_PLAN: usize = 2;

/// Appends the records that [`TailPlan::adopt`] has made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdoptBatches(pub Vec<BatchesAdopted>);

/// When batches are adopted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdoptionLimits {
    /// The least average size of a partition's batches in the plan, in bytes.
    pub min_batch_bytes: u64,
    /// How many batches are adopted already.
    pub adopted_batches: u64,
    /// How many may be.
    pub max_batches: u64,
    /// The size of a segment.
    pub segment_bytes: u32,
}

impl AdoptionLimits {
    /// Whether a reader of the range would read long pieces of the log: its batches are large, or they are an eighth
    /// of that and follow each other. The second kind may use only half of the memory.
    fn finds_long_pieces(self, range: &TailRange) -> bool {
        let bytes = range.bytes();
        let batches = range.batches.len() as u64;
        let ends =
            range.batches.iter().filter_map(|batch| Some((position(batch)?.0, u64::from(size(batch)))));
        let gaps = ends
            .clone()
            .zip(ends.skip(1))
            .filter(|((start, size), (next, _))| *next > start + size + MAX_GAP);
        let is_contiguous = || bytes / 8 / (gaps.count() as u64 + 1) >= self.min_batch_bytes;
        bytes / batches >= self.min_batch_bytes
            || (bytes / batches >= self.min_batch_bytes / 8
                && self.adopted_batches < self.max_batches / 2
                && is_contiguous())
    }
}

impl TailPlan {
    /// Takes the ranges out of a complete plan that need no rewriting. It takes none if they would fill less than
    /// five eighths of their segments, which would soon be sparse, or if the plan ends inside a segment.
    pub fn adopt(&mut self, limits: AdoptionLimits) -> AdoptBatches {
        let segment_bytes = u64::from(limits.segment_bytes);
        let is_adoptable = |range: &TailRange| !range.class.compact && limits.finds_long_pieces(range);
        let adoptable = || self.ranges.iter().filter(|range| is_adoptable(range));
        let batches = || adoptable().flat_map(|range| &range.batches);
        let segments: BTreeSet<u64> = batches().filter_map(position).map(|at| at.0 / segment_bytes).collect();
        let is_worthwhile = self.below.0.is_multiple_of(segment_bytes)
            && limits.adopted_batches + batches().count() as u64 <= limits.max_batches
            && adoptable().map(TailRange::bytes).sum::<u64>()
                >= segments.len() as u64 * segment_bytes / 8 * 5;
        let record = |range: TailRange| BatchesAdopted {
            partition: range.partition,
            end: range.install().to.plus(1),
            segment_bytes: limits.segment_bytes,
        };
        AdoptBatches(
            self.ranges.extract_if(.., |range| is_worthwhile && is_adoptable(range)).map(record).collect(),
        )
    }
}

pub(super) fn position(batch: &StoredBatch) -> Option<LogPosition> {
    if let BatchPlace::Log { position, .. } = batch.place { Some(position) } else { None }
}

impl Partitions {
    /// The adopted batches that must be rewritten after all: those in sparse segments, and those of compacted topics.
    /// If space `is_scarce`, fuller segments count as sparse. The `damaged` segments are passed over.
    pub(crate) fn plan_adopted(
        &self,
        catalog: &Catalog,
        is_scarce: bool,
        damaged: &BTreeSet<u64>,
    ) -> Vec<TailRange> {
        if self.adopted().batches == 0 {
            return Vec::new();
        }
        let sparse = self.live.sparse_segments(if is_scarce { 7 } else { 4 });
        let sparse = sparse.filter(|(segment, _)| !damaged.contains(segment));
        // With little space, a job takes only the segment that needs the smallest run.
        let sparse: BTreeSet<u64> = match is_scarce {
            true => sparse.min_by_key(|(_, bytes)| *bytes).map(|(segment, _)| segment).into_iter().collect(),
            false => sparse
                .skip(TOLERATED_SEGMENTS)
                .take(2 * SEGMENTS_PER_PLAN)
                .map(|(segment, _)| segment)
                .collect(),
        };
        self.plan_segments(catalog, &sparse)
    }

    /// The adopted batches in these segments and those of compacted topics, as many as one job takes.
    pub(super) fn plan_segments(&self, catalog: &Catalog, sparse: &BTreeSet<u64>) -> Vec<TailRange> {
        let mut ranges = Vec::new();
        let mut allowance = i64::from(self.live.segment_bytes) * SEGMENTS_PER_PLAN as i64;
        for topic in catalog.stored_topics().filter(|topic| topic.settings.compact || !sparse.is_empty()) {
            let class = RetentionClass::of(&topic.settings);
            let cut = PartLimits::of(&topic.settings);
            for partition in
                (0..topic.partitions).map(|partition| TopicPartition { topic: topic.id, partition })
            {
                let Some(state) = self.stored(partition) else { continue };
                let batches = self.select_adopted(state, (!class.compact).then_some(sparse), &mut allowance);
                let consecutive = batches.chunk_by(|one, next| one.last_offset.plus(1) == next.base_offset);
                ranges.extend(consecutive.map(|batches| TailRange {
                    class,
                    partition,
                    cut,
                    batches: batches.to_vec(),
                }));
            }
        }
        ranges.sort_by_key(|range| (range.class, range.partition));
        ranges
    }

    /// The adopted batches in these segments, or in any, until the allowance in bytes is used up. A marker goes with
    /// the batch before it.
    fn select_adopted(
        &self,
        partition: &Partition,
        segments: Option<&BTreeSet<u64>>,
        allowance: &mut i64,
    ) -> Vec<StoredBatch> {
        let start_of = |segment: u64| {
            partition.first_adopted_from(LogPosition(segment * u64::from(self.live.segment_bytes)))
        };
        let ranges: Vec<Range<Offset>> = match segments {
            Some(segments) => {
                segments.iter().map(|segment| start_of(*segment)..start_of(segment + 1)).collect()
            }
            None => std::iter::once(Offset(0)..partition.index.adopted_end).collect(),
        };
        let mut selected = Vec::new();
        for range in ranges {
            for batch in partition.tail_from(range.start).take_while(|batch| batch.last_offset < range.end) {
                if *allowance <= 0 {
                    return selected;
                }
                *allowance -= i64::from(size(&batch));
                selected.push(batch);
            }
        }
        selected
    }
}

impl Partition {
    /// The offset of the first adopted batch at or after a position, or else the end of the adopted batches. Positions
    /// grow with offsets, so this is a binary search.
    fn first_adopted_from(&self, wanted: LogPosition) -> Offset {
        let mut found = self.index.adopted_end;
        let mut candidates = 0..found.0;
        while !candidates.is_empty() {
            let middle = candidates.start.midpoint(candidates.end);
            let end = Offset(candidates.end);
            let mut later = self.tail_from(Offset(middle)).take_while(|batch| batch.base_offset < end);
            match later.find(|batch| position(batch).is_some()) {
                Some(batch) if position(&batch) < Some(wanted) => candidates.start = batch.last_offset.0 + 1,
                Some(batch) => {
                    found = batch.base_offset;
                    candidates.end = middle.min(found.0);
                }
                None => candidates.end = middle,
            }
        }
        found
    }
}
