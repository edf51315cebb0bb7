//! Adopted segments: the indexes in which readers find the batches of adopted parts, and the erasure of dead batches.
//!
//! An index is about 0.3 % of its segment, so caching it is left to the operating system. It changes only if it has to
//! be rebuilt.

mod holes;
mod index_file;

pub use holes::{DeadStretches, SweepOutcome};

use crate::blob::{BlobStore, Existing, FileBlobs};
use crate::names::{Companion, index_name, segment_name};
use crate::runs::RunError;
use crate::segments::SegmentFiles;
use ottla_disk_format::segment_index::{IndexEntry, NO_PART, SegmentId};
use ottla_disk_format::segment_search::{SegmentContents, search_segment};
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

    /// Whether a segment's index has replaced a damaged one. It then lists only the parts that were live at that time,
    /// and may lack some of their offsets.
    pub fn is_rebuilt(&self, segment: u64) -> Result<bool, RunError> {
        let mut is_rebuilt = false;
        index_file::visit(self.files, self.id(segment), NO_PART, Offset(0), &mut |(_, first)| {
            is_rebuilt = first.log_range().is_some_and(|range| range.is_empty());
            false
        })?;
        Ok(is_rebuilt)
    }

    /// Whether the indexes may list less than the part once had.
    pub fn may_lack_offsets(&self, place: AdoptedPlace) -> bool {
        place.segments().any(|segment| self.is_rebuilt(segment).unwrap_or(false))
    }

    /// Finds the batches and markers of a segment without its index. `proceed` receives the size of each read.
    pub fn search(
        &self,
        segment: u64,
        proceed: &mut dyn FnMut(u64) -> bool,
    ) -> Result<SegmentContents, RunError> {
        if !self.files.is_live(segment) {
            return Ok(SegmentContents::default());
        }
        let geometry = self.files.identity.geometry;
        let mut search = || {
            let file = self.files.segment(segment)?;
            let end = geometry.start_of(segment) + file.size()?.min(geometry.segment_size());
            search_segment(geometry.first_group(segment)..end, |position, buffer| {
                if !proceed(buffer.len() as u64) {
                    return Err(io::ErrorKind::Interrupted.into());
                }
                file.read_at(buffer, geometry.offset_of(position)).map(drop)
            })
        };
        search().map_err(medium_error(segment_name(segment)))
    }

    pub(crate) fn write_index(
        &self,
        segment: u64,
        parts: &BTreeMap<LogPosition, Vec<StoredBatch>>,
        others: &[Range<u64>],
        existing: Existing,
    ) -> Result<(), RunError> {
        // A segment that erasure has ended early must not keep all of its preallocated space.
        let trimmed = self.files.segment(segment).and_then(|file| file.release_allocation());
        trimmed.map_err(medium_error(segment_name(segment)))?;
        let name = index_name(segment);
        let write = || {
            let mut file = FileBlobs::new(Arc::clone(&self.files.medium)).create(&name)?;
            file.append(&self.id(segment).encode_index(parts, others))?;
            file.seal()?;
            file.publish(existing)
        };
        self.files.add_companion(Companion::Index(segment));
        write().map_err(medium_error(name.clone()))
    }

    /// All entries of a segment's index, including those of dead parts.
    pub fn entries(&self, segment: u64) -> Result<Vec<IndexEntry>, RunError> {
        let mut entries = Vec::new();
        index_file::visit(self.files, self.id(segment), NO_PART, Offset(0), &mut |entry| {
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
        if self.may_lack_offsets(place) {
            return Ok(());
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
        index_file::visit(self.files, self.id(segment), place.start, from, &mut |(part, batch)| {
            part == place.start && visit(batch)
        })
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
