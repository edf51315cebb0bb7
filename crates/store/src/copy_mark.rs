//! The empty file that marks a data directory as a copy, whose original may have gone further. It stays until a broker
//! has fenced the original's clients (C-51), so a crash cannot skip that.

use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{BACKUP_END, COPY_MARK, Listing};
use crate::options::Options;
use std::io;
use std::sync::Arc;

/// Marks an empty medium, before a log is copied to it.
///
/// # Errors
/// The medium fails.
pub fn mark_as_copy(medium: &dyn Medium) -> Result<(), OpenError> {
    let created = medium.create(COPY_MARK).and_then(|_| medium.sync_names());
    created.map_err(OpenError::medium(COPY_MARK, "creating"))
}

/// The mark of an open log.
pub struct CopyMark {
    medium: Arc<dyn Medium>,
    /// A random number, which differs each time that a copy is opened.
    pub nonce: u64,
}

impl std::fmt::Debug for CopyMark {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CopyMark").field("nonce", &self.nonce).finish_non_exhaustive()
    }
}

impl CopyMark {
    /// Call this before the log is written. It removes the file in which a backup records its end.
    pub(crate) fn of(
        medium: &Arc<dyn Medium>,
        listing: &Listing,
        options: &Options,
    ) -> Result<Option<CopyMark>, OpenError> {
        if !listing.is_copy() {
            return Ok(None);
        }
        // The backups of older versions have only the other file.
        if !listing.has_copy_mark {
            mark_as_copy(&**medium)?;
        }
        if listing.has_backup_end {
            remove(&**medium, BACKUP_END)?;
        }
        let nonce = options.copy_nonce.map_or_else(getrandom::u64, Ok);
        let nonce = nonce.map_err(|error| io::Error::other(error.to_string()));
        let nonce = nonce.map_err(OpenError::medium(COPY_MARK, "choosing a random number for"))?;
        Ok(Some(CopyMark { medium: Arc::clone(medium), nonce }))
    }

    /// Call this once the records that fence the clients are durable.
    ///
    /// # Errors
    /// The medium fails.
    pub fn remove(self) -> Result<(), OpenError> {
        remove(&*self.medium, COPY_MARK)
    }
}

fn remove(medium: &dyn Medium, name: &str) -> Result<(), OpenError> {
    medium.remove(name).and_then(|()| medium.sync_names()).map_err(OpenError::medium(name, "removing"))
}
