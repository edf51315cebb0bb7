//! When a segment is worth keeping although some of its batches are dead.
//!
//! Only a long stretch of dead batches becomes a hole. A short one is overwritten and keeps its space, because holes of
//! that size would fragment the volume for everything that is written later.
//!
//! Overwriting a stretch takes a read and a write, and a cloud's volume moves about 40 kB in the time of an operation.
//! With batches of 16 KiB, erasing a quarter of a segment that way costs as much as copying the rest. So the limit on
//! wasted space is also where the copy becomes cheaper in operations.

use super::limits::Storage;
use crate::shard::Shard;
use std::ops::Range;

/// A stretch is long from this multiple of `ottla.adopt.min.batch.bytes` on.
const LONG_STRETCH_FACTOR: u64 = 8;

/// Which dead stretches of a segment give their space back.
#[derive(Clone, Copy, Debug)]
pub struct HolePolicy {
    /// Shorter stretches are overwritten with zeros.
    pub min_punched_bytes: u64,
    holes_free_space: bool,
}

impl HolePolicy {
    pub(super) fn of(shard: &Shard, storage: Storage) -> HolePolicy {
        let large_bytes = shard.catalog().settings().adopt_min_batch_bytes;
        HolePolicy {
            min_punched_bytes: large_bytes.saturating_mul(LONG_STRETCH_FACTOR),
            holes_free_space: storage.holes_free_space,
        }
    }

    /// Whether erasing a stretch of this length frees its space.
    pub fn frees(&self, bytes: u64) -> bool {
        self.holes_free_space && bytes >= self.min_punched_bytes
    }

    /// What a segment with these dead stretches wastes.
    pub fn waste(&self, dead: &[Range<u64>], live_bytes: u64) -> Waste {
        let lengths = dead.iter().map(|stretch| stretch.end - stretch.start);
        Waste { live_bytes, dead_bytes: lengths.filter(|bytes| !self.frees(*bytes)).sum() }
    }
}

/// The space that a segment takes after its dead batches have been erased in place.
#[derive(Clone, Copy, Debug)]
pub struct Waste {
    pub(super) live_bytes: u64,
    dead_bytes: u64,
}

impl Waste {
    /// At most a fifth is dead. The margin keeps a segment from being evacuated after a small loss.
    pub(super) fn allows_adoption(self) -> bool {
        self.dead_bytes <= self.live_bytes / 4
    }

    /// More than a quarter is dead, so the live batches should be copied out.
    pub fn is_excessive(self) -> bool {
        self.dead_bytes > self.live_bytes / 3
    }

    /// A copy would help a nearly full disk.
    pub(super) fn is_noticeable(self) -> bool {
        self.dead_bytes > self.live_bytes / 16
    }
}
