//! How much a sync hands to the device at once. On a real disk, the log's syncs wait for all of it.

use super::SECTOR;

/// The size of a sync.
#[derive(Clone, Copy, Debug, Default)]
pub struct SyncLoad {
    /// The bytes of its dirty sectors.
    pub bytes: usize,
    /// The number of contiguous ranges that they form, each of which takes at least one operation.
    pub ranges: usize,
}

impl SyncLoad {
    /// Raises each figure to that of a sync of these sectors, which are in ascending order.
    pub(super) fn raise_to(&mut self, sectors: impl Iterator<Item = usize>) {
        let sectors = Vec::from_iter(sectors);
        self.bytes = self.bytes.max(sectors.len() * SECTOR);
        self.ranges = self.ranges.max(sectors.chunk_by(|one, next| one + 1 == *next).count());
    }
}
