//! Offers each sealed segment of the tail for adoption, once.
//!
//! An index must also list the batches that left the tail earlier, or they could never be erased. The partitions have
//! forgotten those, so they are remembered here.

use super::adoption::{Candidate, may_adopt};
use super::context::Context;
use super::job::Adoption;
use super::limits::Limits;
use crate::partitions::{Partition, TailPlan};
use ottla_types::{LogPosition, Offset};
use std::collections::BTreeMap;
use std::ops::Range;

/// With more departed batches than this, their segments are copied instead.
const MAX_DEPARTED: usize = 65_536;

#[derive(Debug, Default)]
pub(super) struct Adopter {
    /// The end of the last segment that was begun before the start.
    replayed: LogPosition,
    /// No earlier segment is adopted.
    next_segment: u64,
    /// The end of each batch that has left the tail, by its start.
    departed: BTreeMap<u64, u64>,
    /// The last adopted segment that was large enough by itself.
    last_large: Option<u64>,
}

impl Adopter {
    /// Nothing says which batches before `replayed` have left the tail, so their segments are copied.
    pub(super) fn new(limits: &Limits, replayed: LogPosition) -> Adopter {
        let next_segment = replayed.0.div_ceil(limits.storage.segment_bytes);
        Adopter { replayed: limits.segment(next_segment).start, next_segment, ..Adopter::default() }
    }

    /// Where a plan that is about to be copied should end instead, so that a later segment gets its chance.
    pub(super) fn next_chance(&self, context: &Context<'_>, plan: &TailPlan) -> Option<LogPosition> {
        let limits = context.limits;
        let untried = limits.segment(self.next_segment).start.0..limits.segment_start(plan.below).0;
        if untried.is_empty() || !plan.has_all_batches() || !may_adopt(context) {
            return None;
        }
        let min_bytes = context.shard.catalog().settings().adopt_min_batch_bytes / 8;
        let batches =
            plan.ranges.iter().filter(|range| !range.class.compact).flat_map(|range| &range.batches);
        let mut bytes = BTreeMap::<LogPosition, u64>::new();
        for range in batches.filter_map(|batch| batch.log_range()) {
            if untried.contains(&range.start) && range.end - range.start >= min_bytes {
                *bytes.entry(limits.segment_start(LogPosition(range.start))).or_default() +=
                    range.end - range.start;
            }
        }
        bytes.into_iter().find(|(_, bytes)| *bytes > limits.storage.segment_bytes / 2).map(|(start, _)| start)
    }

    /// No segment that begins before `position` will be adopted.
    fn skip_to(&mut self, limits: &Limits, position: LogPosition) {
        self.next_segment = self.next_segment.max(position.0.div_ceil(limits.storage.segment_bytes));
        self.departed = self.departed.split_off(&limits.segment(self.next_segment).start.0);
    }

    /// The batches that end within `offsets` are about to leave the tail.
    pub(super) fn note_departures(
        &mut self,
        limits: &Limits,
        partition: &Partition,
        offsets: &Range<Offset>,
    ) {
        if limits.storage.has_bucket {
            return;
        }
        let batches = partition.tail_from(offsets.start).take_while(|batch| batch.last_offset < offsets.end);
        for range in batches.filter_map(|batch| batch.log_range()) {
            if range.start >= limits.segment(self.next_segment).start.0 {
                self.departed.insert(range.start, range.end);
            }
            if self.departed.len() > MAX_DEPARTED
                && let Some((_, oldest_end)) = self.departed.first_key_value()
            {
                self.skip_to(limits, LogPosition(*oldest_end));
            }
        }
    }

    /// Tries the first segment of a complete plan that has not been tried yet.
    pub(super) fn plan(&mut self, context: &Context<'_>, plan: &TailPlan) -> Option<Adoption> {
        let limits = context.limits;
        let oldest = context.shard.partitions().oldest_live().filter(|oldest| *oldest >= self.replayed)?;
        self.skip_to(limits, limits.segment_start(oldest));
        let segment = self.next_segment;
        let end = limits.segment(segment).end;
        if end > plan.below || !plan.has_all_batches() {
            return None;
        }
        let dead = self.departed.range(..end.0).map(|(start, end)| *start..*end).collect();
        self.skip_to(limits, end);
        // Erasure ends segments early. Copying a short one amid long ones would end the parts of all partitions.
        let large_bytes = limits.storage.segment_bytes / 8;
        let min_bytes = if self.last_large.is_some_and(|last| last + 1 == segment) { 0 } else { large_bytes };
        let adoption = Candidate { segment, ranges: &plan.ranges, dead, min_bytes }.adopt(context)?;
        if adoption.bytes() >= large_bytes {
            self.last_large = Some(segment);
        }
        Some(adoption)
    }
}
