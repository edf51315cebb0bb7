//! The index from log segments to the adopted parts that span them.

use super::Partitions;
use ottla_types::record::{AdoptedPlace, RunPart};
use ottla_types::{LogPosition, Offset, TopicPartition, debug_check_eq};
use std::collections::BTreeMap;
use std::ops::Range;

#[derive(Clone, Copy, Debug)]
struct Entry {
    partition: TopicPartition,
    base_offset: Offset,
    end: LogPosition,
}

#[derive(Debug, Default)]
pub(super) struct AdoptedParts {
    /// By [`AdoptedPlace::start`] and [`AdoptedPlace::skipped`].
    by_start: BTreeMap<(LogPosition, u16), Entry>,
    /// How many parts span each segment.
    segments: BTreeMap<u64, u32>,
    /// Known from the first part on.
    segment_bytes: u64,
    bytes: u64,
}

impl AdoptedParts {
    /// When a part grows or loses its end, its new version is added before the old one is removed.
    pub(super) fn add(&mut self, partition: TopicPartition, part: &RunPart, place: AdoptedPlace) {
        self.segment_bytes = place.segment_bytes.into();
        self.bytes += part.bytes;
        let Range { start, end } = place.segments();
        let entry = Entry { partition, base_offset: part.base_offset, end: place.end };
        let old = self.by_start.insert((place.start, place.skipped), entry);
        let old_end = old.map_or(start, |old| AdoptedPlace { end: old.end, ..place }.segments().end);
        for segment in old_end..end {
            *self.segments.entry(segment).or_default() += 1;
        }
        self.release(end..old_end.max(end));
    }

    pub(super) fn remove(&mut self, part: &RunPart, place: AdoptedPlace) {
        self.bytes -= part.bytes;
        let key = (place.start, place.skipped);
        // Otherwise its new version has taken over these segments.
        if self.by_start.get(&key).is_some_and(|entry| entry.end == place.end) {
            self.by_start.remove(&key);
            self.release(place.segments());
        }
    }

    fn release(&mut self, segments: Range<u64>) {
        let is_unused = |_: &u64, parts: &mut u32| {
            *parts -= 1;
            *parts == 0
        };
        self.segments.extract_if(segments, is_unused).for_each(drop);
    }

    /// Whether a part spans a segment that overlaps the log from `start` up to `end`.
    pub(super) fn any_in(&self, start: LogPosition, end: LogPosition) -> bool {
        let size = self.segment_bytes.max(1);
        start < end && self.segments.range(start.0 / size..end.0.div_ceil(size)).next().is_some()
    }
}

impl Partitions {
    /// The bytes of all adopted batches.
    pub fn adopted_bytes(&self) -> u64 {
        self.adopted.bytes + self.unindexed().bytes
    }

    /// The number of adopted parts.
    pub fn adopted_parts(&self) -> u64 {
        self.adopted.by_start.len() as u64
    }

    /// The segments that adopted parts span, in order. Each of them has an index.
    pub fn adopted_segments(&self) -> impl Iterator<Item = u64> {
        self.adopted.segments.keys().copied()
    }

    /// Whether adopted parts span all of these segments.
    pub(crate) fn are_adopted(&self, mut segments: Range<u64>) -> bool {
        segments.all(|segment| self.adopted.segments.contains_key(&segment))
    }

    /// The adopted parts that span a segment, in the order of the log.
    pub fn parts_in_segment(&self, segment: u64) -> impl Iterator<Item = (TopicPartition, &RunPart)> {
        let start_of = |segment: u64| LogPosition(segment.saturating_mul(self.adopted.segment_bytes));
        let starts =
            (start_of(segment.saturating_sub(AdoptedPlace::MAX_SEGMENTS)), 0)..(start_of(segment + 1), 0);
        let entries = self.adopted.by_start.range(starts).filter(move |((start, skipped), entry)| {
            *start < start_of((segment + 1).saturating_sub((*skipped).into()))
                && entry.end > start_of(segment)
        });
        entries.filter_map(|((start, _), entry)| {
            let part = self.stored(entry.partition).and_then(|one| one.parts_from(entry.base_offset).first());
            debug_check_eq!(part.and_then(RunPart::adopted).map(|place| place.start), Some(*start));
            Some((entry.partition, part?))
        })
    }

    /// A segment that is missing here would be freed, and a part that is missing would be swept away.
    pub(super) fn check_adopted(&self) {
        let mut expected = AdoptedParts::default();
        for (at, partition) in self.iter().filter(|(_, partition)| partition.has_adopted()) {
            for part in partition.parts() {
                part.adopted().into_iter().for_each(|place| expected.add(at, part, place));
            }
        }
        debug_check_eq!(self.adopted.segments, expected.segments);
        debug_check_eq!(self.adopted.by_start.len(), expected.by_start.len());
        debug_check_eq!(self.adopted.bytes, expected.bytes);
    }
}
