//! Adopted segments: the indexes in which readers find the batches of adopted parts, and the holes that replace dead
//! batches.
//!
//! An index is about 0.3 % of its segment and never changes, so caching it is left to the operating system.

mod holes;
mod index_file;

pub use holes::SweepOutcome;

use crate::blob::{BlobStore, Existing, FileBlobs};
use crate::names::{Companion, index_name, segment_name};
use crate::runs::RunError;
use crate::segments::SegmentFiles;
use index_file::IndexFile;
use ottla_disk_format::segment_index::{IndexEntry, NO_PART, SegmentId};
use ottla_types::record::{AdoptedPlace, RunPart, StoredBatch};
use ottla_types::{LogPosition, Offset};
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// The adopted segments of a data directory. All methods block.
#[derive(Clone, Copy)]
pub struct AdoptedSegments<'a> {
    files: &'a SegmentFiles,
}

impl std::fmt::Debug for AdoptedSegments<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AdoptedSegments").finish_non_exhaustive()
    }
}

impl<'a> AdoptedSegments<'a> {
    pub(crate) fn new(files: &'a SegmentFiles) -> AdoptedSegments<'a> {
        AdoptedSegments { files }
    }

    fn id(&self, segment: u64) -> SegmentId {
        SegmentId { log_id: self.files.identity.log_id, segment }
    }

    /// The name of a segment's index.
    pub fn index_name(segment: u64) -> String {
        index_name(segment)
    }

    /// Whether the segment has an index file.
    pub fn has_index(&self, segment: u64) -> bool {
        self.files.has_companion(Companion::Index(segment))
    }

    /// Fails if the segment has an index already, because a state in the history may depend on that one.
    pub(crate) fn write_index(
        &self,
        segment: u64,
        parts: &BTreeMap<LogPosition, Vec<StoredBatch>>,
        others: &[Range<u64>],
    ) -> Result<(), RunError> {
        // A segment that erasure has ended early must not keep all of its preallocated space.
        let trimmed = self.files.segment(segment).and_then(|file| file.release_allocation());
        trimmed.map_err(medium_error(segment_name(segment)))?;
        let name = index_name(segment);
        let write = || {
            let mut file = FileBlobs::new(Arc::clone(&self.files.medium)).create(&name)?;
            file.append(&self.id(segment).encode_index(parts, others))?;
            file.seal()?;
            file.publish(Existing::Keep)
        };
        self.files.add_companion(Companion::Index(segment));
        write().map_err(medium_error(name.clone()))
    }

    /// All entries of a segment's index, including those of dead parts.
    pub fn entries(&self, segment: u64) -> Result<Vec<IndexEntry>, RunError> {
        let mut entries = Vec::new();
        IndexFile::open(self.files, self.id(segment))?.visit(NO_PART, Offset(0), &mut |entry| {
            entries.push(entry);
            true
        })?;
        Ok(entries)
    }

    /// Passes the batches and markers of an adopted part to `visit`, from the one that holds or follows `from`, until
    /// it returns false.
    pub fn visit_part(
        &self,
        part: &RunPart,
        from: Offset,
        visit: &mut dyn FnMut(StoredBatch) -> bool,
    ) -> Result<(), RunError> {
        let Some(place) = part.adopted().filter(|_| from <= part.last_offset) else { return Ok(()) };
        let Range { start, end } = place.segments();
        for segment in (if from > part.base_offset { self.find(place, from) } else { start })..end {
            let mut wants_more = true;
            self.visit_segment(segment, place, from, &mut |batch| {
                wants_more = visit(batch) && batch.last_offset < part.last_offset;
                wants_more
            })?;
            if !wants_more {
                return Ok(());
            }
        }
        let what = format!("it does not list offset {} of its part", part.last_offset.0);
        Err(RunError::Damaged { file: index_name(end.saturating_sub(1)), offset: 0, what })
    }

    /// Like [`AdoptedSegments::visit_part`], but only for the batches in one segment.
    pub fn visit_segment(
        &self,
        segment: u64,
        place: AdoptedPlace,
        from: Offset,
        visit: &mut dyn FnMut(StoredBatch) -> bool,
    ) -> Result<(), RunError> {
        let index = IndexFile::open(self.files, self.id(segment))?;
        index.visit(place.start, from, &mut |(part, batch)| part == place.start && visit(batch))
    }

    /// The last segment in which the part's batches begin at or before `offset`. This is a binary search that steps
    /// over the segments without any.
    fn find(&self, place: AdoptedPlace, offset: Offset) -> u64 {
        let first_offset = |segment| {
            let mut first = None;
            // An unreadable index counts as empty, so that only the reads that need it fail.
            let _ = self.visit_segment(segment, place, Offset(0), &mut |batch| {
                first = Some((segment, batch.base_offset));
                false
            });
            first
        };
        let mut candidates = place.segments();
        while candidates.end - candidates.start > 1 {
            let middle = candidates.start.midpoint(candidates.end);
            match (middle..candidates.end).find_map(first_offset) {
                Some((segment, first)) if first <= offset => candidates.start = segment,
                _ => candidates.end = middle,
            }
        }
        candidates.start
    }
}

fn medium_error(file: String) -> impl FnOnce(io::Error) -> RunError {
    |source| RunError::Medium { file, offset: 0, source }
}
