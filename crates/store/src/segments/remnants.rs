//! Erases the bytes that the file of a segment has from its earlier use. Groups overwrite most of them. Two ranges
//! remain: the end of a segment into which no further group fitted, and everything ahead of the writer.

use super::reserve::{PIECE, claim};
use super::{SegmentStore, failure};
use crate::buffer::Pool;
use crate::error::LogFailure;
use crate::medium::is_shortage;
use ottla_disk_format::align_up;
use std::io;
use std::ops::Range;

/// What is still to be erased.
#[derive(Debug, Default)]
pub(super) struct Remnants {
    /// The position after the last group of each segment that the writer has left.
    segment_ends: Vec<u64>,
    /// Positions ahead of the writer. They are overwritten, because a hole would lose the reserved space.
    ahead: Range<u64>,
}

impl Remnants {
    pub(super) fn segment_ended_at(&mut self, position: u64) {
        self.segment_ends.push(position);
    }

    pub(super) fn erase_up_to(&mut self, position: u64) {
        self.ahead = 0..position;
    }
}

/// Erases a piece. Returns false if nothing remains.
pub(super) fn step(store: &SegmentStore) -> Result<bool, LogFailure> {
    let mut remnants = store.remnants();
    let segment_end = remnants.segment_ends.pop();
    let ahead = remnants.ahead.clone();
    drop(remnants);
    let (position, outcome) = match segment_end {
        Some(position) => (position, free_rest(store, position)),
        None => {
            let position = ahead.start.max(store.preparation().begun);
            if position >= ahead.end {
                return Ok(false);
            }
            (position, overwrite(store, position))
        }
    };
    let number = store.geometry().segment_of(position);
    match outcome {
        Err(error) if store.files.is_live(number) && !is_shortage(&error) => {
            Err(failure(number, "erasing in", error))
        }
        _ => Ok(true),
    }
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

/// Writes a piece of zeros, and notes where the next one begins. After an error, that is in the next segment.
fn overwrite(store: &SegmentStore, position: u64) -> io::Result<()> {
    let geometry = store.geometry();
    let number = geometry.segment_of(position);
    store.remnants().ahead.start = geometry.end_of(number);
    let file = store.files.segment(number)?;
    let file_end = geometry.end_of(number).min(geometry.start_of(number) + align_up(file.size()?));
    let Some(range) = claim(store, position.max(geometry.first_group(number)), PIECE, file_end) else {
        return Ok(());
    };
    let mut zeros = Pool::new(0).take(PIECE as usize);
    zeros.resize((range.end - range.start) as usize);
    let written = file.write_at(zeros.as_ref(), geometry.offset_of(range.start)).and_then(|()| file.sync());
    store.preparation().zeroing = None;
    store.released.notify_all();
    // Only after the range is released, because the writer may be waiting for it.
    store.budget.spend(range.end - range.start);
    written.inspect(|()| store.remnants().ahead.start = range.end)
}
