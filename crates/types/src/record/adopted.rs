//! Adopted parts, whose batches stay in the log segments to which they were appended.

use super::{RunPart, StoredBatch};
use crate::{LogPosition, Millis};
use std::ops::Range;

/// A segment's size is a multiple of this, which leaves the low bits of its field to [`AdoptedPlace::skipped`].
const SEGMENT_UNIT: u32 = 1 << 16;

/// Where an adopted part is. The index of each of its segments lists the part's batches there, if it has any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdoptedPlace {
    /// The position of the first batch that it ever had, which identifies the part in the indexes.
    pub start: LogPosition,
    /// How many segments, from that of `start` on, no longer belong to it. When a segment is evacuated, what follows it
    /// becomes a part of its own, but the indexes still list that under the old start.
    pub skipped: u16,
    /// The position after its last batch.
    pub end: LogPosition,
    /// The size of the log's segments.
    pub segment_bytes: u32,
}

impl AdoptedPlace {
    /// A part spans at most this many segments, which bounds every search through it.
    pub const MAX_SEGMENTS: u64 = 1024;

    /// The numbers of the segments that the part keeps alive.
    pub fn segments(&self) -> Range<u64> {
        let origin = self.segment_of(self.start);
        let first = origin.saturating_add(self.skipped.into());
        let end = self.end.0.div_ceil(u64::from(self.segment_bytes.max(1)));
        first..end.min(origin.saturating_add(Self::MAX_SEGMENTS)).max(first)
    }

    /// Whether the part may grow into this segment.
    pub fn can_reach(&self, segment: u64) -> bool {
        segment < self.segment_of(self.start).saturating_add(Self::MAX_SEGMENTS)
    }

    /// What remains of the place from one of its segments on.
    #[must_use]
    pub fn from_segment(self, segment: u64) -> AdoptedPlace {
        assert!(self.segments().contains(&segment), "{self:?} does not span segment {segment}");
        AdoptedPlace { skipped: (segment - self.segment_of(self.start)) as u16, ..self }
    }

    fn segment_of(&self, position: LogPosition) -> u64 {
        position.0 / u64::from(self.segment_bytes.max(1))
    }
}

impl RunPart {
    /// The [`RunPart::run`] of an adopted part. Runs are numbered from 1.
    pub const NO_RUN: u64 = 0;

    /// An adopted part that begins with this batch, before any batch has been added to it.
    pub fn starting_at(first: &StoredBatch) -> RunPart {
        RunPart {
            run: Self::NO_RUN,
            base_offset: first.base_offset,
            last_offset: first.last_offset,
            bytes: 0,
            max_timestamp: Millis::NONE,
            appended: Millis::NONE,
            data: 0,
            directory: 0,
            pages: 0,
            clean: false,
            horizon: Millis::NONE,
        }
    }

    /// The same part, adopted at `place`.
    #[must_use]
    pub fn adopted_at(self, place: AdoptedPlace) -> RunPart {
        RunPart {
            run: Self::NO_RUN,
            data: place.start.0,
            directory: place.end.0,
            pages: place.segment_bytes + u32::from(place.skipped),
            ..self
        }
    }

    /// Its place in the log, or `None` if the part is in a run.
    pub fn adopted(&self) -> Option<AdoptedPlace> {
        (self.run == Self::NO_RUN).then_some(AdoptedPlace {
            start: LogPosition(self.data),
            end: LogPosition(self.directory),
            skipped: (self.pages % SEGMENT_UNIT) as u16,
            segment_bytes: self.pages - self.pages % SEGMENT_UNIT,
        })
    }
}
