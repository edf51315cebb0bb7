//! The access of readers and jobs to adopted segments.

use super::LogReader;
use crate::adopted::{AdoptedSegments, SweepOutcome};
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
        self.adopted()?.write_index(segment, parts, others)
    }

    /// Punches out the batches of an adopted segment that belong to none of the `live` parts, as soon as the history
    /// allows. No state from `position` on may refer to them, and the segment must not be freed meanwhile.
    ///
    /// Returns none if it has to be called again: the log is not durable up to `position`, a replay needs the segment,
    /// a backup is running, or `proceed` has returned false.
    pub fn sweep(
        &self,
        segment: u64,
        live: &BTreeSet<LogPosition>,
        position: LogPosition,
        proceed: &mut dyn FnMut() -> bool,
    ) -> Result<Option<SweepOutcome>, RunError> {
        if self.durable() < position || segment >= self.first_replayed_segment() {
            return Ok(None);
        }
        self.sync_through(position)?;
        self.adopted()?.sweep(segment, live, position, self.history_start(), proceed)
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
