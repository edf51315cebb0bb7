//! Copies batches from the log and from data objects into runs.
//!
//! The log holds batches in the order of their arrival, and a run holds them by partition. A flush is planned so that
//! all its batches from the log fit into memory, and reads them in one pass. Any larger job makes a pass for each
//! buffer that it fills. Data objects are sorted already, so they are always read one buffer at a time.

use super::error::JobError;
use super::job::{BatchToWrite, Job, OpenPart, Output};
use super::log_window::LogWindow;
use crate::host::stored::{check_batch, marker_bytes, read_objects};
use bytes::Bytes;
use ottla_core::partitions::{Install, TailRange};
use ottla_store::{PartCutter, ReadMode};
use ottla_types::record::{BatchPlace, StoredBatch};

/// A batch and the number of its range.
type RangedBatch<'a> = (usize, &'a StoredBatch);

/// The range that is being written.
struct Open {
    number: usize,
    install: Install,
    part: OpenPart,
}

/// The runs that a job has written so far.
struct TailOutput<'a> {
    ranges: &'a [TailRange],
    runs: &'a mut Output,
    open: Option<Open>,
}

impl Job {
    pub(super) fn write_tail(&mut self, ranges: &[TailRange], runs: &mut Output) -> Result<(), JobError> {
        let all = ranges.iter().enumerate();
        let all: Vec<RangedBatch<'_>> =
            all.flat_map(|(number, range)| range.batches.iter().map(move |batch| (number, batch))).collect();
        let mut output = TailOutput { ranges, runs, open: None };
        let mut own = LogWindow::default();
        let shared =
            self.window.as_ref().map(|window| window.load(&self.reader, &mut self.pace)).transpose()?;
        for batches in split(&all, self.buffer) {
            if shared.is_none() {
                own.select(batches.iter().map(|(_, batch)| *batch));
                own.load(&self.reader, &mut self.pace)?;
            }
            self.write_window(batches, shared.as_deref().unwrap_or(&own), &mut output)?;
        }
        close(output.open, output.runs)
    }

    fn write_window(
        &mut self,
        batches: &[RangedBatch<'_>],
        window: &LogWindow,
        TailOutput { ranges, runs, open }: &mut TailOutput<'_>,
    ) -> Result<(), JobError> {
        let stored: Vec<_> = batches.iter().map(|(_, batch)| *batch).collect();
        let mut in_objects = read_objects(&self.reader, &stored, ReadMode::Blocking)?.into_iter();
        for (number, batch) in batches {
            if open.as_ref().is_none_or(|open| open.number != *number) {
                close(open.take(), runs)?;
                *open = ranges.get(*number).map(|range| begin(*number, range, runs)).transpose()?;
            }
            if let Some(open) = open {
                self.write(batch, window, &mut in_objects, open, runs)?;
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        batch: &StoredBatch,
        window: &LogWindow,
        in_objects: &mut impl Iterator<Item = Bytes>,
        open: &mut Open,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let owned;
        let bytes = match batch.place {
            BatchPlace::Log { position, .. } => {
                let bytes = window.get(position);
                check_batch(batch, bytes).map_err(|what| JobError::Damaged { position: position.0, what })?;
                bytes
            }
            BatchPlace::Marker(says) => {
                owned = marker_bytes(&says, batch.base_offset.0).unwrap_or_default();
                &owned
            }
            BatchPlace::Object { .. } => {
                owned = in_objects.next().unwrap_or_default();
                &owned
            }
        };
        let StoredBatch { base_offset, last_offset, max_timestamp, appended, .. } = *batch;
        let moved = BatchToWrite { bytes, base_offset, last_offset, max_timestamp, appended };
        output.push(&mut open.part, &mut open.install, moved)?;
        self.pace.step_after_copy(bytes.len() as u64)
    }
}

/// Splits the batches into windows of at most `most` bytes, or of one batch.
fn split<'a, 'b>(mut batches: &'a [RangedBatch<'b>], most: u64) -> Vec<&'a [RangedBatch<'b>]> {
    let mut windows = Vec::new();
    while !batches.is_empty() {
        let window;
        (window, batches) = batches.split_at(fitting(batches, most));
        windows.push(window);
    }
    windows
}

/// How many of the first batches fit into `most` bytes; at least one, if there is one.
fn fitting(batches: &[RangedBatch<'_>], most: u64) -> usize {
    let mut bytes = 0;
    let mut fits = |(_, batch): &RangedBatch<'_>| {
        bytes += match batch.place {
            BatchPlace::Log { size, .. } | BatchPlace::Object { size, .. } => u64::from(size),
            BatchPlace::Marker(_) => 0,
        };
        bytes <= most
    };
    batches.iter().take_while(|batch| fits(batch)).count().max(1).min(batches.len())
}

fn begin(number: usize, range: &TailRange, output: &mut Output) -> Result<Open, JobError> {
    let cutter = PartCutter::new(range.cut.bytes, range.cut.span);
    Ok(Open { number, install: range.install(), part: output.begin(range.class, cutter)? })
}

fn close(open: Option<Open>, output: &mut Output) -> Result<(), JobError> {
    if let Some(Open { mut install, mut part, .. }) = open {
        output.end(&mut part, &mut install)?;
        output.installs(install);
    }
    Ok(())
}
