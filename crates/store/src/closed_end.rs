//! The empty file whose name says how far a log reached when it was closed. Without it, a truncated copy of the folder
//! would look like a log that a crash has ended.

use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{Listing, closed_name};

/// The file needs no sync: the log is already durable up to `position`, so it is safe to keep or lose it in a crash.
pub(crate) fn write(medium: &dyn Medium, position: u64) {
    if let Err(error) = medium.create(&closed_name(position)) {
        tracing::debug!(%error, "the end of the closed log was not recorded");
    }
}

/// Checks that a log that ends at `end` has not been truncated since it was closed.
pub(crate) fn check(listing: &Listing, end: u64) -> Result<(), OpenError> {
    match listing.closed_ends.last() {
        Some(&reached) if end < reached => Err(OpenError::Truncated { end, reached }),
        _ => Ok(()),
    }
}

pub(crate) fn remove(medium: &dyn Medium, listing: &Listing) -> Result<(), OpenError> {
    let mut names = listing.closed_ends.iter().copied().map(closed_name);
    names.try_for_each(|name| medium.remove(&name).map_err(OpenError::medium(&name, "removing")))
}
