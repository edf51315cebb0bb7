//! What a pass carries from one range of a partition to the next.

use super::Keys;
use ottla_types::{Offset, ProducerId};
use std::collections::BTreeSet;

/// The memory of a pass. It is volatile: after a restart, a new pass begins with the parts that are still dirty.
#[derive(Debug)]
pub struct PassState {
    /// The keys of the dirty batches.
    pub keys: Keys,
    /// The keys of all batches up to and including this offset are known. Later batches are left as they are.
    pub collected: Offset,
    /// The keys of the next batch did not fit.
    pub is_full: bool,
    /// The collected keys include that of a tombstone.
    pub has_tombstones: bool,
    /// Whether a range has been cleaned, so that the next one does not begin the partition.
    pub has_cleaned: bool,
    /// The producers that have a surviving batch in a cleaned range, and their marker in a later one.
    pub open_transactions: BTreeSet<ProducerId>,
    /// The secret of the digests in `keys`, which the first job chooses.
    pub secret: Option<[u8; 16]>,
}

impl PassState {
    /// The state before the first key, with `key_bytes` of memory. `dirty` is the first offset that no pass has seen.
    pub fn new(key_bytes: usize, dirty: Offset) -> PassState {
        PassState {
            keys: Keys::within(key_bytes),
            collected: dirty.plus(-1),
            is_full: false,
            has_tombstones: false,
            has_cleaned: false,
            open_transactions: BTreeSet::new(),
            secret: None,
        }
    }
}
