//! Erases the bytes that the file of a segment has from its earlier use. Groups overwrite most of them. Two ranges
//! remain: the end of a segment into which no further group fitted, and everything ahead of the writer.
//!
//! The second range is overwritten backwards. The writer has to wait for a piece that lies in its way, and on a busy
//! disk it is faster than the zeros. Going forwards, it would catch up and wait again for every piece.

use super::reserve::{PIECE, claim, write_zeros};
use super::{SegmentStore, failure};
use crate::buffer::Pool;
use crate::error::LogFailure;
use crate::group_store::MaintenanceStep;
use crate::medium::is_shortage;
use ottla_disk_format::align_up;
use std::io;

/// What is still to be erased.
#[derive(Debug, Default)]
pub(super) struct Remnants {
    /// The position after the last group of each segment that the writer has left.
    segment_ends: Vec<u64>,
    /// The bytes between the writer and this position. They are overwritten, because a hole would lose the reserved
    /// space.
    ahead_end: u64,
    /// Each spare holds nothing older than the segment that it was last. That is unknown after a start, and false if a
    /// segment was freed before its end was erased.
    are_tracked: bool,
}

impl Remnants {
    pub(super) fn segment_ended_at(&mut self, position: u64) {
        self.segment_ends.push(position);
    }

    pub(super) fn erase_up_to(&mut self, position: u64) {
        self.ahead_end = self.ahead_end.max(position);
    }

    pub(super) fn are_tracked(&self) -> bool {
        self.are_tracked && self.segment_ends.is_empty()
    }

    /// Returns the number below which the former segments of files must be erased, so that those below `below` are.
    pub(super) fn begin_erasure(&mut self, below: u64) -> u64 {
        let below = if self.are_tracked() { below } else { u64::MAX };
        self.are_tracked = true;
        below
    }
}

/// Erases a piece. Returns `None` if nothing remains. A piece that fails for lack of space is kept for the next call.
pub(super) fn step(store: &SegmentStore) -> Result<Option<MaintenanceStep>, LogFailure> {
    let mut remnants = store.remnants();
    let segment_end = remnants.segment_ends.pop();
    let ahead_end = remnants.ahead_end;
    drop(remnants);
    let geometry = store.geometry();
    let (number, outcome) = match segment_end {
        Some(position) => (geometry.segment_of(position), free_rest(store, position)),
        None if ahead_end <= store.preparation().begun => return Ok(None),
        None => (geometry.segment_of(ahead_end - 1), overwrite_before(store, ahead_end)?),
    };
    match outcome {
        Ok(()) => {}
        // The segment has been freed, so nothing in it or before it lies ahead of the writer.
        Err(_) if !store.files.is_live(number) => {
            let mut remnants = store.remnants();
            remnants.are_tracked &= segment_end.is_none();
            if remnants.ahead_end <= geometry.end_of(number) {
                remnants.ahead_end = 0;
            }
        }
        Err(error) if is_shortage(&error) => {
            store.remnants().segment_ends.extend(segment_end);
            return Ok(Some(MaintenanceStep::OutOfSpace));
        }
        Err(error) => return Err(failure(number, "erasing in", error)),
    }
    Ok(Some(MaintenanceStep::Done))
}

fn free_rest(store: &SegmentStore, position: u64) -> io::Result<()> {
    let geometry = store.geometry();
    let file = store.files.segment(geometry.segment_of(position))?;
    let offset = geometry.offset_of(position);
    match file.size()?.saturating_sub(offset) {
        0 => Ok(()),
        len => file.punch(offset, len),
    }
}

/// Writes a piece of zeros that ends at `end`, or at the end of its file, and notes where the next one ends. The errors
/// are those of [`write_zeros`].
fn overwrite_before(store: &SegmentStore, end: u64) -> Result<io::Result<()>, LogFailure> {
    let geometry = store.geometry();
    let number = geometry.segment_of(end - 1);
    let end = match store.files.segment(number).and_then(|file| file.size()) {
        Ok(size) => end.min(geometry.start_of(number) + align_up(size)),
        Err(error) => return Ok(Err(error)),
    };
    let start = end.saturating_sub(PIECE).max(geometry.first_group(number));
    let Some(range) = claim(store, start, PIECE, end) else {
        store.remnants().ahead_end = geometry.start_of(number);
        return Ok(Ok(()));
    };
    let mut zeros = Pool::new(0).take(PIECE as usize);
    zeros.resize((range.end - range.start) as usize);
    let written = write_zeros(store, &range, zeros.as_ref())?;
    // Only after the range is released, because the writer may be waiting for it.
    store.budget.spend(range.end - range.start);
    Ok(written.inspect(|()| store.remnants().ahead_end = range.start))
}
