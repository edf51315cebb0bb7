//! What the log holds back so that a deletion can make room on a full disk: the end of its last segment for the
//! record, and a reserve for the snapshots.

use super::Log;
use crate::error::AppendError;
use crate::group_store::Reservation;
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord};

/// The bytes at the end of a full log that only deletions, starts and stops may use; at most a sixteenth of a segment.
/// It is also the least size of the reserve.
const HEADROOM: u64 = 256 << 10;

impl Log {
    /// Holds this many bytes of the disk for [`crate::Snapshotter::begin_with_reserve`]. The background thread
    /// allocates them.
    pub fn reserve_for_snapshots(&self, bytes: u64) {
        if self
            .core
            .reserves()
            .is_some_and(|reserves| reserves.snapshots.set_size(bytes.max(self.headroom())))
        {
            self.core.request_maintenance();
        }
    }

    /// Holds this many bytes of the disk for [`crate::LogReader::borrow_reserve`].
    pub fn reserve_for_flush(&self, bytes: u64) {
        if self.core.reserves().is_some_and(|reserves| reserves.flush.set_size(bytes)) {
            self.core.request_maintenance();
        }
    }

    /// Refuses a record of `len` bytes that would take the space of a later deletion.
    pub(super) fn check_headroom(&self, record: &LogRecord, end: u64, len: usize) -> Result<(), AppendError> {
        let headroom = match record {
            // The level of space stops batches much earlier.
            LogRecord::Partitions(PartitionRecord::BatchAppended(_))
            | LogRecord::Catalog(CatalogRecord::TopicDeleted(_)) => return Ok(()),
            // These free space or accompany a deletion, but there may be any number of them.
            LogRecord::Partitions(PartitionRecord::LogStartMoved(_) | PartitionRecord::PartsInstalled(_))
            | LogRecord::Catalog(CatalogRecord::TopicHidden(_))
            | LogRecord::ChangeNoted(_)
            | LogRecord::TimeMarked(_) => self.headroom() / 2,
            _ => self.headroom(),
        };
        match self.core.store.reservation(end + len as u64 + headroom) {
            Reservation::OutOfSpace => Err(AppendError::Full),
            Reservation::Ready | Reservation::Growing | Reservation::Pending => Ok(()),
        }
    }

    fn headroom(&self) -> u64 {
        HEADROOM.min(self.segment_size() / 16)
    }
}
