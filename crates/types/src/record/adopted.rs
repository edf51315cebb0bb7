//! Adopted parts, whose batches stay in the log segments to which they were appended.

use super::{RunPart, StoredBatch};
use crate::{LogPosition, Millis};
use std::ops::Range;

/// Where an adopted part is. The index of each of its segments lists the part's batches there, if it has any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdoptedPlace {
    /// The position of its first batch, which also identifies the part in the indexes.
    pub start: LogPosition,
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
        let size = u64::from(self.segment_bytes.max(1));
        let first = self.start.0 / size;
        first..self.end.0.div_ceil(size).clamp(first, first.saturating_add(Self::MAX_SEGMENTS))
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
            pages: place.segment_bytes,
            ..self
        }
    }

    /// Its place in the log, or `None` if the part is in a run.
    pub fn adopted(&self) -> Option<AdoptedPlace> {
        (self.run == Self::NO_RUN).then_some(AdoptedPlace {
            start: LogPosition(self.data),
            end: LogPosition(self.directory),
            segment_bytes: self.pages,
        })
    }
}
