//! The one error of a store that is never repeated.

use std::io;

/// The WAL has gone back in time. Repeating the request cannot help.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "the WAL has lost acknowledged writes: {key} is missing. It may be a copy of the database, a backup, or \
     a standby that was promoted without the latest commits. Point --wal at the server that has them; if \
     that is gone, stop all nodes and run `ottla wal recover` with their --bucket and --wal"
)]
pub struct LostWrites {
    /// A missing object.
    pub key: String,
}

impl LostWrites {
    /// The loss that an error of a request reports.
    pub fn of(error: &io::Error) -> Option<&LostWrites> {
        error.get_ref()?.downcast_ref()
    }
}
