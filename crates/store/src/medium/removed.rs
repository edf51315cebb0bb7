//! A file that has lost its name, but not yet its space.

use std::fs::{File, Metadata};

/// The last handle of a removed file, apart from those of its readers. Dropping it frees the rest of the file at once.
#[derive(Debug)]
pub struct RemovedFile(pub(super) File);

impl RemovedFile {
    /// Cuts up to `len` bytes off the end, and returns whether another call could cut more. Whatever remains is freed
    /// with the last handle, so a failure needs no report.
    pub(crate) fn shrink(&self, len: u64) -> bool {
        match self.0.metadata() {
            // A file that still has a name may be part of an operator's copy of the folder, made with hard links.
            Ok(metadata) if !may_have_name(&metadata) => {
                let remaining = metadata.len().saturating_sub(len);
                // A journal defers the discards until it commits. Without the sync, it would issue those of hundreds
                // of steps at once. The last step needs none, so that small files stay cheap to remove.
                self.0.set_len(remaining).is_ok() && remaining > 0 && self.0.sync_data().is_ok()
            }
            _ => false,
        }
    }
}

#[cfg(unix)]
fn may_have_name(metadata: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::nlink(metadata) > 0
}

#[cfg(not(unix))]
fn may_have_name(_metadata: &Metadata) -> bool {
    true
}

#[cfg(test)]
mod tests {
    use crate::{DiskMedium, Medium};

    #[test]
    fn a_file_shrinks_only_after_its_last_name_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let medium = DiskMedium::open(folder.path()).unwrap();
        let reader = medium.create("run-1").unwrap();
        reader.write_at(&[7; 25], 0).unwrap();
        std::fs::hard_link(folder.path().join("run-1"), folder.path().join("copy")).unwrap();
        let removed = medium.unlink("run-1").unwrap().unwrap();
        let shrink = || (removed.shrink(10), reader.size().unwrap());
        assert_eq!(shrink(), (false, 25));
        medium.remove("copy").unwrap();
        assert_eq!([shrink(), shrink(), shrink()], [(true, 15), (true, 5), (false, 0)]);
    }
}
