//! The one error of a store that is never repeated.

use std::io;

/// The WAL has gone back in time. Repeating the request cannot help.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "the WAL has lost acknowledged writes: it lacks {key}. A failover to an asynchronous standby does that, and so does \
     a database from a backup. Bring back the server that has them; or save the rest with `ottla restore`, and make a \
     new cluster of it with `ottla import folder`"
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
