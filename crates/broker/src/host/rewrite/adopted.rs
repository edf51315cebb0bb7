//! The jobs on adopted segments: writing an index, sweeping, and reading a part that is copied into a run after all.

use super::error::{JobError, is_damage};
use super::job::{Job, Output};
use crate::host::stored::{check_batch, read_unchecked};
use ottla_core::maintenance::{Adoption, Sweep, SweptSegment};
use ottla_core::partitions::size;
use ottla_store::{LogReader, PartBatch, ReadMode, RunError, SweepOutcome};
use ottla_types::LogPosition;
use ottla_types::record::{RunPart, StoredBatch};
use std::collections::VecDeque;
use std::time::Duration;

/// For pacing, punching a hole counts as moving this many bytes.
const BYTES_PER_HOLE: u64 = 64 << 10;
/// How often a sweep checks whether the deletions before it have become durable, and how many times.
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
        let Job { reader, pace, .. } = self;
        let &Sweep { segment, ref live, position } = sweep;
        for _ in (0..MAX_POLLS).take_while(|_| !reader.is_driven() && reader.durable() < position) {
            pace.check()?;
            std::thread::sleep(POLL_INTERVAL);
        }
        let outcome = match reader.sweep(segment, live, position, &mut || pace.step(BYTES_PER_HOLE).is_ok()) {
            Err(error) if is_damage(&error) => {
                return Err(JobError::Damaged {
                    position: segment * reader.segment_size(),
                    what: error.to_string(),
                });
            }
            other => other?,
        };
        output.report().swept = outcome.map(|SweepOutcome { live_bytes, used_bytes, kept_since }| {
            SweptSegment { segment, live_bytes, used_bytes, kept_since }
        });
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
        self.reader.adopted()?.visit_part(&self.part, self.part.base_offset, &mut |batch| {
            batches.push_back(batch);
            true
        })?;
        let listed: u64 = batches.iter().map(|batch| u64::from(size(batch))).sum();
        if listed != self.part.bytes {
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
