//! Decides which groups are written through the page cache.
//!
//! Direct writes take less CPU, but a consumer that is further behind than the broker's own memory reaches has to read
//! every byte back from the device. On a slow volume it may then never catch up. A flush that copies batches reads
//! them back too. So as long as such a reader is around, the log leaves a copy in the page cache, which only uses
//! memory that is free.

use super::reserve::LARGE_GROUP;
use std::ops::Range;

/// A reader follows the log if it is at most this far behind. Caching lasts for as many bytes after its last read.
const FOLLOWING_BYTES: u64 = 1 << 30;
/// Groups of these sizes mostly extend their file. On ext4, a direct write that does so adds a third to the journal's
/// bytes for each sync, which costs more than their copy.
const EXTENDING_GROUPS: Range<u64> = LARGE_GROUP + 1..128 << 10;

#[derive(Debug, Default)]
pub(super) struct WriteCaching {
    /// The latest stretch of the log that is written through the cache. It can end in the future.
    stretch: Range<u64>,
}

impl WriteCaching {
    /// Notes a read that the broker's memory could not serve. Returns whether the page cache probably can.
    pub(super) fn note_read(&mut self, position: u64, written: u64) -> bool {
        if written.saturating_sub(position) > FOLLOWING_BYTES {
            return false;
        }
        if self.stretch.end <= written {
            self.stretch.start = written;
        }
        self.stretch.end = written + FOLLOWING_BYTES;
        self.covers(position)
    }

    /// Whether a group with these positions is written through the cache.
    pub(super) fn caches(&self, group: &Range<u64>) -> bool {
        self.covers(group.start) || EXTENDING_GROUPS.contains(&(group.end - group.start))
    }

    fn covers(&self, position: u64) -> bool {
        self.stretch.contains(&position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn caching_begins_and_ends_with_a_reader_near_the_end() {
        let mut caching = WriteCaching::default();
        assert!(!caching.note_read(0, 2000 * MIB) && !caching.covers(2000 * MIB));
        assert!(!caching.note_read(1900 * MIB, 2000 * MIB) && caching.covers(2000 * MIB));
        assert!(caching.note_read(2000 * MIB, 2900 * MIB) && caching.covers(3900 * MIB));
        assert!(!caching.covers(4000 * MIB));
        assert!(!caching.note_read(4000 * MIB, 4100 * MIB) && caching.covers(4100 * MIB));
    }
}
