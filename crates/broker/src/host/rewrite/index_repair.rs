//! Rebuilds the index of an adopted segment from its records.
//!
//! A marker has no place of its own. An index lists it with the batches that were adopted together with it, so its
//! record can be in a neighbouring segment, or erased along with dead batches. Only the marker of an abort matters to
//! consumers, and the state knows each of those.

use super::error::JobError;
use super::job::{Job, Output};
use ottla_core::maintenance::{IndexRepair, RepairedPart};
use ottla_store::{AdoptedSegments, SegmentContents};
use ottla_types::record::{AbortedTransaction, AdoptedPlace, Marker, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset, ProducerEpoch};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

impl Job {
    pub(super) fn repair_index(&mut self, repair: &IndexRepair, output: &mut Output) -> Result<(), JobError> {
        let segment = repair.segment;
        let adopted = self.reader.adopted()?;
        let mut search = |segment| adopted.search(segment, &mut |bytes| self.pace.step(bytes).is_ok());
        let contents = search(segment)?;
        let mut listings: Vec<_> =
            repair.parts.iter().filter_map(|live| Listing::new(adopted, segment, live, &contents)).collect();
        for neighbour in [Some(segment + 1), segment.checked_sub(1)].into_iter().flatten() {
            if listings.iter().any(|listing| listing.missing_offsets() > 0) {
                let contents = search(neighbour)?;
                listings.iter_mut().for_each(|listing| listing.add_markers(&contents));
            }
        }
        listings.iter_mut().for_each(Listing::add_aborts);

        let missing_offsets: i64 = listings.iter().map(Listing::missing_offsets).sum();
        let parts =
            listings.into_iter().map(|listing| (listing.start, listing.batches.into_values().collect()));
        let parts: BTreeMap<_, Vec<_>> = parts.collect();
        self.await_durable(repair.position)?;
        if self.reader.replace_index(segment, &parts, &others(contents, &parts), repair.position)? {
            output.report().is_repaired = true;
            let file = AdoptedSegments::index_name(segment);
            tracing::warn!(file, missing_offsets, "rebuilt a damaged or missing index from its segment");
        }
        Ok(())
    }
}

/// What the new index lists of one part.
struct Listing<'a> {
    live: &'a RepairedPart,
    start: LogPosition,
    /// The offsets that no other index lists.
    offsets: RangeInclusive<Offset>,
    batches: BTreeMap<Offset, StoredBatch>,
}

impl<'a> Listing<'a> {
    /// None if the part has nothing in the segment. If a neighbour's index is damaged too, the markers between the two
    /// are left to whichever is rebuilt later.
    fn new(
        adopted: AdoptedSegments<'_>,
        segment: u64,
        live: &'a RepairedPart,
        contents: &SegmentContents,
    ) -> Option<Listing<'a>> {
        let RepairedPart { partition, part, .. } = live;
        let place = part.adopted()?;
        let found = contents.partitions.get(partition).into_iter().flatten().filter(|batch| {
            batch.log_range().is_some_and(|range| place.start.0 <= range.start && range.end <= place.end.0)
                && part.base_offset <= batch.base_offset
                && batch.last_offset <= part.last_offset
        });
        let Range { start, end } = place.segments();
        let first = match nearest(adopted, place, (start..segment).rev()) {
            Some(earlier) => earlier.last().map_or(part.base_offset, |batch| batch.last_offset.plus(1)),
            None => found.clone().next()?.base_offset,
        };
        let last = match nearest(adopted, place, segment + 1..end) {
            Some(later) => later.first().map_or(part.last_offset, |batch| batch.base_offset.plus(-1)),
            None => found.clone().next_back()?.last_offset,
        };
        let mut listing =
            Listing { live, start: place.start, offsets: first..=last, batches: BTreeMap::new() };
        found.for_each(|batch| listing.add(*batch));
        listing.add_markers(contents);
        Some(listing)
    }

    /// Ignores a batch whose offsets are taken or belong to another index.
    fn add(&mut self, batch: StoredBatch) {
        let previous = self.batches.range(..=batch.last_offset).next_back();
        if self.offsets.contains(&batch.base_offset)
            && self.offsets.contains(&batch.last_offset)
            && previous.is_none_or(|(_, previous)| previous.last_offset < batch.base_offset)
        {
            self.batches.insert(batch.base_offset, batch);
        }
    }

    fn add_markers(&mut self, contents: &SegmentContents) {
        let all = contents.partitions.get(&self.live.partition).into_iter().flatten();
        all.filter(|batch| batch.log_range().is_none()).for_each(|marker| self.add(*marker));
    }

    fn add_aborts(&mut self) {
        for &AbortedTransaction { producer_id, marker_offset, .. } in &self.live.aborted {
            // Consumers use only the producer's id, and no search by time may stop here.
            let marker = Marker {
                commit: false,
                producer_id,
                producer_epoch: ProducerEpoch(0),
                coordinator_epoch: 0,
                at: Millis(0),
            };
            self.add(StoredBatch::marker(marker, marker_offset));
        }
    }

    fn missing_offsets(&self) -> i64 {
        let listed: i64 =
            self.batches.values().map(|batch| batch.last_offset.0 - batch.base_offset.0 + 1).sum();
        (self.offsets.end().0 - self.offsets.start().0 + 1).max(0) - listed
    }
}

/// What the first of these indexes that has the part lists of it. None if an index cannot be read before that.
fn nearest(
    adopted: AdoptedSegments<'_>,
    place: AdoptedPlace,
    mut segments: impl Iterator<Item = u64>,
) -> Option<Vec<StoredBatch>> {
    let mut batches = Vec::new();
    while batches.is_empty()
        && let Some(segment) = segments.next()
    {
        let mut collect = |batch| {
            batches.push(batch);
            true
        };
        adopted.visit_segment(segment, place, Offset(0), &mut collect).ok()?;
    }
    Some(batches)
}

/// What a sweep may erase: the batches of no live part, and the bytes that may be what is left of one.
fn others(contents: SegmentContents, parts: &BTreeMap<LogPosition, Vec<StoredBatch>>) -> Vec<Range<u64>> {
    let listed = parts.values().flatten().filter_map(StoredBatch::log_range);
    let listed: BTreeSet<u64> = listed.map(|range| range.start).collect();
    let all = contents.partitions.values().flatten().filter_map(StoredBatch::log_range);
    let mut others: Vec<_> =
        all.filter(|range| !listed.contains(&range.start)).chain(contents.unreadable).collect();
    others.sort_unstable_by_key(|range| range.start);
    others
}
