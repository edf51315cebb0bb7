//! Rewriting of the tail: batches of the log go into runs. The log has them in the order of arrival, a run by
//! partition. So the job reads through the log, collects in memory as many of the next batches of the run as fit, and
//! then writes them in the run's order. While producers wait for the job, a second thread collects the next window
//! during that write.

use super::error::JobError;
use super::job::{BatchToWrite, Job, OpenPart, Output};
use super::overlap::read_and_write;
use super::pace::Steps;
use crate::host::stored::{marker_bytes, read_objects};
use bytes::Bytes;
use ottla_core::partitions::{Install, TailRange};
use ottla_store::{BatchHead, JobMemory, LogReader, PartCutter, ReadMode};
use ottla_types::LogPosition;
use ottla_types::record::{BatchPlace, StoredBatch};

/// A gap between two batches that is no longer than this is read too, because a seek costs more.
const GAP: u64 = 256 << 10;

/// A batch and the number of its range.
type RangedBatch<'a> = (usize, &'a StoredBatch);

/// Batches in the order of the run.
#[derive(Default)]
struct Window {
    memory: JobMemory,
    /// Where each batch ends in the memory.
    ends: Vec<usize>,
}

/// Where a batch lies in the log, and where it belongs in the memory.
#[derive(Clone, Copy)]
struct Place {
    position: u64,
    size: usize,
    at: usize,
}

impl Place {
    fn end(&self) -> u64 {
        self.position + self.size as u64
    }
}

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
        let reader = self.reader.clone();
        let mut pace = self.pace.clone();
        let urgency = self.pace.clone();
        read_and_write(
            &split(&all, self.buffer),
            || urgency.is_urgent(),
            |batches, window: &mut Window| window.gather(batches, &reader, &mut pace),
            |batches, window| self.write_window(batches, window, &mut output),
        )?;
        close(output.open, output.runs)
    }

    fn write_window(
        &mut self,
        batches: &[RangedBatch<'_>],
        window: &Window,
        TailOutput { ranges, runs, open }: &mut TailOutput<'_>,
    ) -> Result<(), JobError> {
        let stored: Vec<_> = batches.iter().map(|(_, batch)| *batch).collect();
        let mut in_objects = read_objects(&self.reader, &stored, ReadMode::Blocking)?.into_iter();
        for (index, (number, batch)) in batches.iter().enumerate() {
            if open.as_ref().is_none_or(|open| open.number != *number) {
                close(open.take(), runs)?;
                *open = ranges.get(*number).map(|range| begin(*number, range, runs)).transpose()?;
            }
            if let Some(open) = open {
                self.write(batch, window.get(index), &mut in_objects, open, runs)?;
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        batch: &StoredBatch,
        bytes: &[u8],
        in_objects: &mut impl Iterator<Item = Bytes>,
        open: &mut Open,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let owned;
        let bytes = match batch.place {
            BatchPlace::Log { position, .. } => {
                check(batch, bytes).map_err(|what| JobError::Damaged { position: position.0, what })?;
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
        self.pace.step(bytes.len() as u64)
    }
}

impl Window {
    /// Fills the window with the batches that lie in the log.
    fn gather(
        &mut self,
        wanted: &[RangedBatch<'_>],
        reader: &LogReader,
        pace: &mut Steps,
    ) -> Result<(), JobError> {
        let mut places = Vec::with_capacity(wanted.len());
        let mut at = 0;
        self.ends.clear();
        for (_, batch) in wanted {
            if let BatchPlace::Log { position, size } = batch.place {
                places.push(Place { position: position.0, size: size as usize, at });
                at += size as usize;
            }
            self.ends.push(at);
        }
        if self.memory.len() < at {
            // The old buffer is dropped first, and the new one is no larger than needed: both at once would take too
            // much memory.
            self.memory = JobMemory::default();
            self.memory = JobMemory::new(at);
        }
        places.sort_unstable_by_key(|place| place.position);
        let segment = |place: &Place| reader.segment_of(LogPosition(place.position));
        let is_near =
            |one: &Place, next: &Place| next.position <= one.end() + GAP && segment(one) == segment(next);
        let range =
            |near: &[Place]| Some(LogPosition(near.first()?.position)..LogPosition(near.last()?.end()));
        let ranges: Vec<_> = places.chunk_by(is_near).filter_map(range).collect();
        let mut remaining = &places[..];
        let mut paced = Ok(());
        let scanned = reader.scan(&ranges, &mut |position, piece| {
            remaining = copy(remaining, position.0, piece, &mut self.memory);
            paced = pace.step(piece.len() as u64);
            if paced.is_err() { Err(std::io::ErrorKind::Interrupted.into()) } else { Ok(()) }
        });
        paced?;
        Ok(scanned?)
    }

    /// The bytes of a batch; none for a batch without bytes in the log (a marker).
    fn get(&self, index: usize) -> &[u8] {
        let end = self.ends.get(index).copied().unwrap_or(0);
        let start = index.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0);
        self.memory.get(start..end).unwrap_or_default()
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

/// Copies what a piece of the log has of these batches, which come in the order of the log; returns those that are not
/// complete.
fn copy<'a>(batches: &'a [Place], position: u64, piece: &[u8], memory: &mut [u8]) -> &'a [Place] {
    let end = position + piece.len() as u64;
    let mut left = batches;
    for (number, place) in batches.iter().enumerate() {
        if place.position >= end {
            break;
        }
        let from = place.position.max(position);
        let to = place.end().min(end);
        let target = place.at + (from - place.position) as usize;
        let source = piece.get((from - position) as usize..(to - position) as usize);
        if let (Some(source), Some(target)) = (source, memory.get_mut(target..target + (to - from) as usize))
        {
            target.copy_from_slice(source);
        }
        if place.end() <= end {
            left = batches.get(number + 1..).unwrap_or_default();
        }
    }
    left
}

/// Whether these are the bytes of the batch, whole.
fn check(batch: &StoredBatch, bytes: &[u8]) -> Result<(), String> {
    let head = BatchHead::read(bytes).map_err(|fault| fault.to_string())?;
    let is_it = head.size == bytes.len()
        && (head.base_offset, head.last_offset) == (batch.base_offset, batch.last_offset);
    if !is_it {
        return Err(format!("it does not contain the batch at offset {}", batch.base_offset.0));
    }
    if head.matches(bytes) { Ok(()) } else { Err("the checksum of a batch does not match".to_owned()) }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_are_put_together_from_pieces_in_which_they_lie_by_chance() {
        let log: Vec<u8> = (0..=255).collect();
        let places = [
            Place { position: 3, size: 10, at: 20 },
            Place { position: 13, size: 1, at: 0 },
            Place { position: 20, size: 19, at: 1 },
        ];
        for piece in 1..40 {
            let mut memory = vec![0; 30];
            let mut left = &places[..];
            for (number, bytes) in log[3..39].chunks(piece).enumerate() {
                left = copy(left, 3 + (number * piece) as u64, bytes, &mut memory);
            }
            assert!(left.is_empty());
            let expected: Vec<u8> = (13..14).chain(20..39).chain(3..13).collect();
            assert_eq!(memory, expected, "pieces of {piece}");
        }
    }
}
