//! Remembers where slices of large parts are in their runs, which never change.
//!
//! A consumer asks for the slices ahead of it with each Fetch. Searching their directories every time would cost about
//! as much as sending the response.

use ottla_sync::Mutex;
use ottla_types::Offset;
use ottla_types::record::RunPart;
use std::collections::BTreeMap;
use std::ops::Range;

/// Enough for the windows of hundreds of consumers.
const MAX_SLICES: usize = 4096;

/// The run, the place of the part in it, and the wanted offsets.
type Key = (u64, u64, Offset, Offset);
/// The bytes of the batches, and the offset at which they end.
type Place = (Range<u64>, Offset);

#[derive(Default)]
pub(crate) struct Slices(Mutex<BTreeMap<Key, Place>>);

impl Slices {
    pub(crate) fn get(&self, part: &RunPart, offsets: &Range<Offset>) -> Option<Place> {
        self.0.lock().get(&key(part, offsets)).cloned()
    }

    pub(crate) fn insert(&self, part: &RunPart, offsets: &Range<Offset>, place: Place) {
        let mut slices = self.0.lock();
        if slices.len() >= MAX_SLICES {
            slices.clear();
        }
        slices.insert(key(part, offsets), place);
    }
}

fn key(part: &RunPart, offsets: &Range<Offset>) -> Key {
    (part.run, part.data, offsets.start, offsets.end)
}
