//! The access of readers and jobs to adopted segments.

use super::LogReader;
use crate::adopted::{AdoptedSegments, DeadStretches, SweepOutcome};
use crate::blob::Existing;
use crate::runs::RunError;
use ottla_types::LogPosition;
use ottla_types::record::StoredBatch;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

impl LogReader {
    /// # Errors
    /// The log is in a bucket, where nothing is adopted.
    pub fn adopted(&self) -> Result<AdoptedSegments<'_>, RunError> {
        let files = self.core.store.segment_files();
        files.map(AdoptedSegments::new).ok_or_else(|| log_error(io::ErrorKind::Unsupported.into()))
    }

    /// Whether dead batches may have been punched out of the segment that holds `position`.
    pub fn may_have_holes(&self, position: LogPosition) -> bool {
        let files = self.core.store.segment_files();
        files.is_some_and(|files| AdoptedSegments::new(files).may_have_holes(self.segment_of(position)))
    }

    /// The segments whose index could not be read since the last call.
    pub fn take_damaged_indexes(&self) -> BTreeSet<u64> {
        let files = self.core.store.segment_files();
        files.map(|files| std::mem::take(&mut *files.damaged_indexes.lock())).unwrap_or_default()
    }

    /// A start reads no groups of the segments before this one, whichever snapshot it uses.
    pub fn first_replayed_segment(&self) -> u64 {
        self.core.lock().first_replayed_segment(&*self.core.store)
    }

    /// Storage that was released up to this position may be freed. Without a history, it is the largest position.
    pub fn history_start(&self) -> LogPosition {
        LogPosition(self.core.history.lock().horizon())
    }

    /// Makes the index of a sealed segment durable. `parts` has its batches by the start of their part, and `others`
    /// has the positions of all its other batches.
    pub fn write_index(
        &self,
        segment: u64,
        parts: &BTreeMap<LogPosition, Vec<StoredBatch>>,
        others: &[Range<u64>],
    ) -> Result<(), RunError> {
        // If a power failure took the end of the segment, the log would continue under an index of other batches.
        self.sync_through(LogPosition((segment + 1) * self.core.store.segment_size()))?;
        // A state in the history may depend on an index that exists already.
        self.adopted()?.write_index(segment, parts, others, Existing::Keep)
    }

    /// Replaces a damaged index with one that lists the parts that are live at `position`. Returns false if it has to
    /// be called again, because the log is not durable up to there or a backup is running: both have an earlier state.
    pub fn replace_index(
        &self,
        segment: u64,
        parts: &BTreeMap<LogPosition, Vec<StoredBatch>>,
        others: &[Range<u64>],
        position: LogPosition,
    ) -> Result<bool, RunError> {
        let permit = self.core.store.permit_freeing();
        if self.durable() < position || permit.is_none() {
            return Ok(false);
        }
        self.sync_through(position)?;
        // An empty range in front marks the index as rebuilt.
        let start = segment * self.core.store.segment_size();
        let others: Vec<_> = std::iter::once(start..start).chain(others.iter().cloned()).collect();
        self.adopted()?.write_index(segment, parts, &others, Existing::Replace).map(|()| true)
    }

    /// Erases the dead batches of an adopted segment, as soon as the history allows. No state from `position` on may
    /// refer to them, and the segment must not be freed meanwhile. Shorter stretches than `min_punched_bytes` keep
    /// their space.
    ///
    /// Returns none if it has to be called again: the log is not durable up to `position`, a replay needs the segment,
    /// a backup is running, or `proceed` has returned false.
    pub fn sweep(
        &self,
        dead: &DeadStretches,
        min_punched_bytes: u64,
        position: LogPosition,
        proceed: &mut dyn FnMut() -> bool,
    ) -> Result<Option<SweepOutcome>, RunError> {
        if self.durable() < position || dead.segment >= self.first_replayed_segment() {
            return Ok(None);
        }
        self.sync_through(position)?;
        self.adopted()?.sweep(dead, min_punched_bytes, position, self.history_start(), proceed)
    }

    /// Makes the written log before `position` survive a power failure, whatever its durability. It may block.
    pub fn sync_through(&self, position: LogPosition) -> Result<(), RunError> {
        // After a failed sync, the next one could succeed without having stored anything.
        let failed = self.core.lock().failed.clone();
        let synced = failed.map_or_else(|| self.core.store.sync(position.0), Err);
        synced.map_err(|failure| {
            self.core.fail(failure.clone());
            log_error(io::Error::other(failure))
        })
    }
}

fn log_error(source: io::Error) -> RunError {
    RunError::Medium { file: "the log".to_owned(), offset: 0, source }
}
