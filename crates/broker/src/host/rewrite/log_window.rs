//! Reads a job's batches from the log into memory in one pass, so that they can be written in any order.

use super::error::JobError;
use super::pace::Steps;
use ottla_core::maintenance::Task;
use ottla_core::partitions::TailRange;
use ottla_store::{JobMemory, LogReader};
use ottla_sync::Mutex;
use ottla_types::LogPosition;
use ottla_types::record::{BatchPlace, StoredBatch};
use std::sync::Arc;

/// A gap of up to this size between two batches is read with them. A cloud's volume allows about as many bytes for
/// each operation.
const DISK_GAP_BYTES: u64 = 32 << 10;
/// The same in a bucket, where a request costs more.
const BUCKET_GAP_BYTES: u64 = 256 << 10;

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

/// Some batches of the log.
#[derive(Default)]
pub(super) struct LogWindow {
    memory: JobMemory,
    /// Sorted by position.
    places: Vec<Place>,
}

impl LogWindow {
    /// Chooses the batches for the next [`LogWindow::load`], ignoring those that are not in the log.
    pub(super) fn select<'a>(&mut self, batches: impl Iterator<Item = &'a StoredBatch>) {
        self.places.clear();
        let mut at = 0;
        for batch in batches {
            if let BatchPlace::Log { position, size } = batch.place {
                self.places.push(Place { position: position.0, size: size as usize, at });
                at += size as usize;
            }
        }
        self.places.sort_unstable_by_key(|place| place.position);
    }

    pub(super) fn load(&mut self, reader: &LogReader, pace: &mut Steps) -> Result<(), JobError> {
        let bytes = self.places.iter().map(|place| place.size).sum();
        if self.memory.len() < bytes {
            // The old buffer is dropped first, because both at once would take too much memory.
            self.memory = JobMemory::default();
            self.memory = JobMemory::new(bytes);
        }
        let mut remaining = &self.places[..];
        scan(reader, &self.places, pace, |position, piece| {
            remaining = copy(remaining, position.0, piece, &mut self.memory);
        })
    }

    /// The bytes of the batch at `position`. They are empty if the window does not hold it.
    pub(super) fn get(&self, position: LogPosition) -> &[u8] {
        let index = self.places.binary_search_by_key(&position.0, |place| place.position).ok();
        let place = index.and_then(|index| self.places.get(index));
        place.and_then(|place| self.memory.get(place.at..place.at + place.size)).unwrap_or_default()
    }
}

/// Loads batches into the page cache in the order of the log, for a job that then reads them in several passes.
pub(super) fn preload(reader: &LogReader, ranges: &[TailRange], pace: &mut Steps) -> Result<(), JobError> {
    let mut window = LogWindow::default();
    window.select(ranges.iter().flat_map(|range| &range.batches));
    scan(reader, &window.places, pace, |_, _| {})
}

/// Passes the pieces of the log that hold these places to `show`.
fn scan(
    reader: &LogReader,
    places: &[Place],
    pace: &mut Steps,
    mut show: impl FnMut(LogPosition, &[u8]),
) -> Result<(), JobError> {
    let gap = if reader.data_objects().is_some() { BUCKET_GAP_BYTES } else { DISK_GAP_BYTES };
    let segment = |place: &Place| reader.segment_of(LogPosition(place.position));
    let is_near =
        |one: &Place, next: &Place| next.position <= one.end() + gap && segment(one) == segment(next);
    let range = |near: &[Place]| Some(LogPosition(near.first()?.position)..LogPosition(near.last()?.end()));
    let ranges: Vec<_> = places.chunk_by(is_near).filter_map(range).collect();
    let mut paced = Ok(());
    let scanned = reader.scan(&ranges, &mut |position, piece| {
        show(position, piece);
        paced = pace.step(piece.len() as u64);
        if paced.is_err() { Err(std::io::ErrorKind::Interrupted.into()) } else { Ok(()) }
    });
    paced?;
    Ok(scanned?)
}

/// All the batches that a job takes from the log. The first thread that needs them loads them for the others, so a
/// leader whose replicas do the work reads nothing.
#[derive(Clone)]
pub(super) struct SharedWindow(Arc<Mutex<SharedState>>);

enum SharedState {
    Selected(LogWindow),
    Loaded(Arc<LogWindow>),
}

impl SharedWindow {
    /// Returns none unless the task copies batches, and those in the log fit into `memory_bytes`.
    pub(super) fn for_task(task: &Task, memory_bytes: u64) -> Option<SharedWindow> {
        let Task::Tail(ranges) = task else { return None };
        if ranges.iter().map(TailRange::log_bytes).sum::<u64>() > memory_bytes {
            return None;
        }
        let mut window = LogWindow::default();
        window.select(ranges.iter().flat_map(|range| &range.batches));
        Some(SharedWindow(Arc::new(Mutex::new(SharedState::Selected(window)))))
    }

    pub(super) fn load(&self, reader: &LogReader, pace: &mut Steps) -> Result<Arc<LogWindow>, JobError> {
        let mut state = self.0.lock();
        let loaded = match &mut *state {
            SharedState::Loaded(window) => return Ok(Arc::clone(window)),
            SharedState::Selected(window) => {
                window.load(reader, pace)?;
                Arc::new(std::mem::take(window))
            }
        };
        *state = SharedState::Loaded(Arc::clone(&loaded));
        Ok(loaded)
    }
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
