//! Marks the errors of a WAL, so that messages do not blame the bucket for them.

use crate::lost_writes::LostWrites;
use std::io;

/// A request to the WAL has failed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct WalOutage(io::Error);

impl WalOutage {
    pub(super) fn mark(error: io::Error) -> io::Error {
        if LostWrites::of(&error).is_some() { error } else { io::Error::new(error.kind(), WalOutage(error)) }
    }

    /// Whether an error came from the WAL.
    pub fn has_caused(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|inner| inner.is::<WalOutage>())
    }

    /// The store that an error came from, for a message.
    pub fn store_of(error: &io::Error) -> &'static str {
        if WalOutage::has_caused(error) { "the WAL" } else { "the bucket" }
    }
}
