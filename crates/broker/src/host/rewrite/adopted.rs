//! The jobs on adopted segments: writing an index, sweeping, and reading a part that is copied into a run after all.

use super::error::JobError;
use super::job::{Job, Output};
use crate::host::stored::{check_batch, read_unchecked};
use ottla_core::maintenance::{Adoption, Sweep, SweptSegment};
use ottla_core::partitions::size;
use ottla_store::{LogReader, PartBatch, ReadMode, RunError};
use ottla_types::LogPosition;
use ottla_types::record::{RunPart, StoredBatch};
use std::collections::VecDeque;
use std::time::Duration;

/// For pacing, erasing a stretch counts as moving this many bytes.
const BYTES_PER_HOLE: u64 = 64 << 10;
/// How often a job checks whether the deletions before it have become durable, and how many times.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
const MAX_POLLS: usize = 500;
/// A part is read in pieces of about this size.
const PIECE_BYTES: u64 = 1 << 20;

impl Job {
    pub(super) fn adopt(&self, adoption: &mut Adoption, output: &mut Output) -> Result<(), JobError> {
        self.reader.write_index(adoption.segment, &adoption.batches, &adoption.others)?;
        adoption.installs.drain(..).for_each(|install| output.installs(install));
        Ok(())
    }

    pub(super) fn sweep(&mut self, sweep: &Sweep, output: &mut Output) -> Result<(), JobError> {
        let &Sweep { segment, ref live, position, holes, may_evacuate } = sweep;
        let dead = self.reader.adopted()?.dead_stretches(segment, live)?;
        let waste = holes.waste(&dead.ranges, dead.live_bytes);
        if may_evacuate && waste.is_excessive() {
            output.report().swept = Some(SweptSegment { waste, kept_since: None });
            return Ok(());
        }
        self.await_durable(position)?;
        let proceed = &mut || self.pace.step(BYTES_PER_HOLE).is_ok();
        let outcome = self.reader.sweep(&dead, holes.min_punched_bytes, position, proceed)?;
        output.report().swept = outcome.map(|outcome| SweptSegment { waste, kept_since: outcome.kept_since });
        Ok(())
    }

    /// Gives the log a moment to become durable up to `position`.
    pub(super) fn await_durable(&self, position: LogPosition) -> Result<(), JobError> {
        for _ in (0..MAX_POLLS).take_while(|_| !self.reader.is_driven() && self.reader.durable() < position) {
            self.pace.check()?;
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

/// Returns the batches of an adopted part in order, each with its checksum verified.
pub(super) struct AdoptedScan {
    reader: LogReader,
    part: RunPart,
    /// None until the indexes have been read.
    unread: Option<VecDeque<StoredBatch>>,
    loaded: VecDeque<PartBatch>,
}

impl AdoptedScan {
    pub(super) fn new(reader: LogReader, part: RunPart) -> AdoptedScan {
        AdoptedScan { reader, part, unread: None, loaded: VecDeque::new() }
    }

    pub(super) fn next_batch(&mut self) -> Result<Option<PartBatch>, RunError> {
        if self.loaded.is_empty() {
            let mut unread = self.unread.take().map_or_else(|| self.list(), Ok)?;
            let mut piece = Vec::new();
            let mut bytes = 0;
            while let Some(batch) = unread.pop_front_if(|_| bytes < PIECE_BYTES) {
                bytes += u64::from(size(&batch));
                piece.push(batch);
            }
            self.unread = Some(unread);
            self.load(&piece)?;
        }
        Ok(self.loaded.pop_front())
    }

    fn list(&self) -> Result<VecDeque<StoredBatch>, RunError> {
        let mut batches = VecDeque::new();
        let adopted = self.reader.adopted()?;
        adopted.visit_part(&self.part, self.part.base_offset, &mut |batch| {
            batches.push_back(batch);
            true
        })?;
        let listed: u64 = batches.iter().map(|batch| u64::from(size(batch))).sum();
        if listed != self.part.bytes
            && !self.part.adopted().is_some_and(|place| adopted.may_lack_offsets(place))
        {
            let what =
                format!("the indexes list {listed} bytes of the part here, but it has {}", self.part.bytes);
            return Err(self.damaged(self.part.adopted().map_or(0, |place| place.start.0), what));
        }
        Ok(batches)
    }

    fn load(&mut self, batches: &[StoredBatch]) -> Result<(), RunError> {
        let position = |batch: &StoredBatch| batch.log_range().map_or(0, |range| range.start);
        let all =
            read_unchecked(&self.reader, &Vec::from_iter(batches), ReadMode::Blocking).map_err(|source| {
                let offset = batches.iter().map(position).max().unwrap_or(0);
                match source.kind() {
                    std::io::ErrorKind::UnexpectedEof => self.damaged(offset, source.to_string()),
                    _ => RunError::Medium { file: "the log".to_owned(), offset, source },
                }
            })?;
        for (batch, bytes) in batches.iter().zip(all) {
            check_batch(batch, &bytes).map_err(|what| self.damaged(position(batch), what))?;
            let StoredBatch { base_offset, last_offset, max_timestamp, .. } = *batch;
            self.loaded.push_back(PartBatch { base_offset, last_offset, max_timestamp, bytes });
        }
        Ok(())
    }

    fn damaged(&self, position: u64, what: String) -> RunError {
        let file = format!("segment-{:012}", self.reader.segment_of(LogPosition(position)));
        RunError::Damaged { file, offset: position % self.reader.segment_size(), what }
    }
}
