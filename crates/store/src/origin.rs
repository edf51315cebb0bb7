//! Tells an original data directory from a copy, by the empty files that mark it.
//!
//! | file | meaning | written by |
//! | --- | --- | --- |
//! | `this-is-a-backup` | Nothing may write here. | `ottla backup` |
//! | `copied` | The original may have gone further, so its clients must be fenced (C-51). | commands that copy a log |
//! | `promoted` | The operator has declared that this directory replaces the original. | `ottla promote` |
//! | `born-STAMP` | The name has the file's own birth stamp, which no copy of the file shares. | each start |
//!
//! The marks stay until a broker has acted on them, so a crash cannot skip that.

use crate::error::OpenError;
use crate::medium::{Medium, is_shortage};
use crate::names::{
    BACKUP_END, BACKUP_MARK, COPY_MARK, IDENTITY, Listing, PROMOTION_MARK, birth_name, temporary,
};
use crate::options::Options;
use std::io;
use std::sync::Arc;

/// How a data directory relates to the one that its log was last served from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// It is that directory.
    Original,
    /// It replaces the original, and has all of its writes.
    Moved,
    /// It replaces the original, but may lack its last writes.
    Replacement,
    /// It may lack the original's last writes, and the original may still be in use.
    WorkingCopy,
    /// Another program has copied it, so it could be any of the last three.
    Undeclared,
}

impl Origin {
    /// Whether the original may have acknowledged writes that this directory lacks.
    pub fn may_lack_end(self) -> bool {
        !matches!(self, Origin::Original | Origin::Moved)
    }

    /// Whether the directory may use what belongs to the original: its archive, and the slots of its outboxes.
    pub fn owns_resources(self) -> bool {
        !matches!(self, Origin::WorkingCopy | Origin::Undeclared)
    }

    pub(crate) fn of(medium: &dyn Medium, listing: &Listing) -> Result<Origin, OpenError> {
        // A promotion holds only for the directory that the operator has named, not for a copy of that.
        let was_copied_by_hand = has_foreign_birth_mark(medium, listing)?;
        let is_promoted = listing.has_promotion_mark && !was_copied_by_hand;
        Ok(match (listing.is_copy(), is_promoted) {
            (true, true) => Origin::Replacement,
            (true, false) => Origin::WorkingCopy,
            (false, true) => Origin::Moved,
            (false, false) if was_copied_by_hand => Origin::Undeclared,
            (false, false) => Origin::Original,
        })
    }
}

/// Marks an empty medium, before a log is copied to it.
///
/// # Errors
/// The medium fails.
pub fn mark_as_copy(medium: &dyn Medium) -> Result<(), OpenError> {
    create(medium, COPY_MARK)
}

/// Marks a finished copy, after which its folder can only be opened for reading.
///
/// # Errors
/// The medium fails.
pub fn mark_as_backup(medium: &dyn Medium) -> Result<(), OpenError> {
    create(medium, BACKUP_MARK)
}

/// Declares that a directory replaces its original. `is_moved` says that it has all of the original's writes.
///
/// # Errors
/// The medium fails.
pub fn promote(medium: &dyn Medium, is_moved: bool) -> Result<(), OpenError> {
    let listing = Listing::of(medium.list().map_err(OpenError::medium(&medium.describe(), "listing"))?);
    // An interruption then leaves a copy whose clients are fenced, which is the safe side.
    create(medium, COPY_MARK)?;
    renew_birth_mark(medium, &listing.birth_stamps)?;
    create(medium, PROMOTION_MARK)?;
    if is_moved {
        remove(medium, BACKUP_END)?;
        remove(medium, COPY_MARK)?;
    }
    Ok(())
}

/// The marks of an open log.
pub struct OriginMarks {
    medium: Arc<dyn Medium>,
    birth_stamps: Vec<String>,
    /// What the marks say.
    pub origin: Origin,
    /// A random number, which differs each time that the log is opened.
    pub nonce: u64,
}

impl std::fmt::Debug for OriginMarks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OriginMarks").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl OriginMarks {
    /// Call this before the log is written. It removes the file in which a copy records its end.
    pub(crate) fn of(
        medium: &Arc<dyn Medium>,
        listing: &Listing,
        options: &Options,
    ) -> Result<OriginMarks, OpenError> {
        let origin = Origin::of(&**medium, listing)?;
        if listing.has_backup_end {
            // The backups of older versions have no other mark.
            mark_as_copy(&**medium)?;
            remove(&**medium, BACKUP_END)?;
        }
        let nonce = options.copy_nonce.map_or_else(getrandom::u64, Ok);
        let nonce = nonce.map_err(|error| io::Error::other(error.to_string()));
        let nonce = nonce.map_err(OpenError::medium(COPY_MARK, "choosing a random number for"))?;
        Ok(OriginMarks {
            medium: Arc::clone(medium),
            birth_stamps: listing.birth_stamps.clone(),
            origin,
            nonce,
        })
    }

    /// The error that asks the operator what the directory is.
    pub fn refusal(&self) -> OpenError {
        OpenError::UndeclaredCopy { folder: self.medium.path() }
    }

    /// Makes the directory an original. Call this once the records that its origin calls for are durable.
    ///
    /// # Errors
    /// The medium fails.
    pub fn settle(self) -> Result<(), OpenError> {
        let medium = &*self.medium;
        if self.origin == Origin::Original {
            return match renew_birth_mark(medium, &self.birth_stamps) {
                // A broker must start on a full disk, and the previous mark still holds.
                Err(OpenError::Medium { source, .. }) if is_shortage(&source) => Ok(()),
                renewed => renewed,
            };
        }
        if self.origin == Origin::Replacement {
            // With this mark alone, a crash would leave a working copy.
            remove(medium, COPY_MARK)?;
        }
        // A new birth mark would validate a promotion that was copied along.
        remove(medium, PROMOTION_MARK)?;
        renew_birth_mark(medium, &self.birth_stamps)?;
        remove(medium, COPY_MARK)
    }
}

fn has_foreign_birth_mark(medium: &dyn Medium, listing: &Listing) -> Result<bool, OpenError> {
    for stamp in &listing.birth_stamps {
        let name = birth_name(stamp);
        if medium.birth_stamp(&name).map_err(OpenError::medium(&name, "inspecting"))?.as_ref() != Some(stamp)
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A copy over the original's own files keeps their birth stamps. With a new name at each start, an older copy brings
/// a mark that the original no longer has, so it is recognized too.
///
/// Nothing is synced, because the marks are valid in every state that a crash can leave.
fn renew_birth_mark(medium: &dyn Medium, old_stamps: &[String]) -> Result<(), OpenError> {
    let renew = || {
        let mut old_names = old_stamps.iter().map(|stamp| birth_name(stamp));
        if medium.birth_stamp(IDENTITY)?.is_none() {
            return old_names.try_for_each(|name| medium.remove(&name));
        }
        let unnamed = temporary("born");
        medium.create(&unnamed)?;
        let stamp = medium.birth_stamp(&unnamed)?.ok_or(io::ErrorKind::Unsupported)?;
        let name = birth_name(&stamp);
        medium.rename(&unnamed, &name)?;
        // Some file systems report the time of the last change instead.
        if medium.birth_stamp(&name)? != Some(stamp) {
            medium.remove(&name)?;
        }
        old_names.filter(|old| *old != name).try_for_each(|old| medium.remove(&old))
    };
    renew().map_err(OpenError::medium(&medium.path(), "marking the directory"))
}

fn create(medium: &dyn Medium, name: &str) -> Result<(), OpenError> {
    medium.create(name).and_then(|_| medium.sync_names()).map_err(OpenError::medium(name, "creating"))
}

fn remove(medium: &dyn Medium, name: &str) -> Result<(), OpenError> {
    match medium.remove(name) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| medium.sync_names()).map_err(OpenError::medium(name, "removing")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Fault, FaultMedium};

    fn marks_of(medium: &FaultMedium) -> OriginMarks {
        let listing = Listing::of(medium.list().unwrap());
        let medium: Arc<dyn Medium> = Arc::new(medium.clone());
        OriginMarks::of(&medium, &listing, &Options::disk()).unwrap()
    }

    #[test]
    fn a_crash_during_the_first_start_does_not_undo_a_promotion() {
        for is_moved in [false, true] {
            for step in 1.. {
                let medium = FaultMedium::new(step);
                promote(&medium, is_moved).unwrap();
                let marks = marks_of(&medium);
                medium.fail_at(medium.steps() + step, Fault::Crash);
                let has_settled = marks.settle().is_ok();
                for survivor in [medium.fork(0), medium.crash()] {
                    let origin = marks_of(&survivor).origin;
                    assert!(origin.owns_resources(), "{origin:?} after a crash at step {step}");
                }
                if has_settled {
                    break;
                }
            }
        }
    }
}
