//! The operations of a medium: a flat folder of named files. The other modules use only these, so that a medium with
//! faults can fail between any two of them.

#[cfg(unix)]
mod disk;
mod memory;
mod removed;
#[cfg(unix)]
mod sync_verdict;

#[cfg(unix)]
pub use disk::DiskMedium;
pub use memory::MemoryMedium;
pub use removed::RemovedFile;

use std::io;
use std::sync::Arc;

/// The guard that [`Medium::permit_freeing`] returns.
pub type FreeingPermit = Box<dyn Send>;

/// A flat folder of files.
///
/// After a crash a name has the state of some moment between the last [`Medium::sync_names`] and the crash.
pub trait Medium: Send + Sync + 'static {
    /// The names in the folder, in any order.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Opens an existing file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Arc<dyn MediumFile>>;
    /// Makes an empty file, in place of one with that name.
    fn create(&self, name: &str) -> io::Result<Arc<dyn MediumFile>>;
    /// Renames a file, in place of one with the new name.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Renames a file; fails with `AlreadyExists` if a file has the new name.
    fn rename_new(&self, from: &str, to: &str) -> io::Result<()> {
        match self.list()?.iter().any(|name| name == to) {
            true => Err(io::ErrorKind::AlreadyExists.into()),
            false => self.rename(from, to),
        }
    }
    /// Removes a file; open handles still read it.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Removes a file, and returns it if the caller can free its space gradually. Open handles then see it shrink.
    fn unlink(&self, name: &str) -> io::Result<Option<RemovedFile>> {
        self.remove(name).map(|()| None)
    }
    /// Makes the names durable as they are now.
    fn sync_names(&self) -> io::Result<()>;
    /// Bytes that can still be written, as far as known.
    fn free_space(&self) -> io::Result<u64>;
    /// Bytes that fit on the medium, used or not, if that is known.
    fn capacity(&self) -> io::Result<Option<u64>> {
        Ok(None)
    }
    /// Whether the files are memory of this process, which nothing is gained by allocating ahead.
    fn is_memory(&self) -> bool {
        false
    }
    /// Whether a write to allocated bytes takes new space, as on btrfs, ZFS and APFS.
    fn copies_on_write(&self) -> bool {
        false
    }
    /// Whether [`MediumFile::punch`] can be relied on to give space back. With copy-on-write, an extent may stay whole
    /// as long as any of it is in use.
    fn holes_free_space(&self) -> bool {
        !self.copies_on_write()
    }
    /// Permission to free storage, which keeps backups from beginning until it is dropped. None during a backup.
    /// Several threads can have it at once.
    fn permit_freeing(&self) -> Option<FreeingPermit> {
        Some(Box::new(()))
    }
    /// Whether the files have been taken away since the medium was opened. Open files still accept writes then. None
    /// if that cannot happen.
    fn is_gone(&self) -> Option<bool> {
        None
    }
    /// What the file system has noted about the creation of a file. No copy of the file has the same stamp. None if the
    /// medium notes nothing.
    fn birth_stamp(&self, _name: &str) -> io::Result<Option<String>> {
        Ok(None)
    }
    /// The folder as a command names it.
    fn path(&self) -> String {
        self.describe()
    }
    /// A short description for a log line.
    fn describe(&self) -> String;
}

/// A file of a medium. All methods work by offset, so that one handle serves many threads.
///
/// After a crash every 512-byte sector has the state of some moment between the last [`MediumFile::sync`] and the
/// crash.
pub trait MediumFile: Send + Sync {
    /// Reads into `buf` from `offset`; fewer bytes than asked for means that the file ends there.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Fills `buf` from `offset` if that needs no wait, and returns whether it did. If not, the content of `buf` is
    /// undefined. A medium that cannot know returns false.
    fn read_at_once(&self, _buf: &mut [u8], _offset: u64) -> bool {
        false
    }
    /// Writes all of `buf` at `offset`; the file grows as needed.
    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<()>;
    /// Like [`MediumFile::write_at`], but leaves a copy in the page cache.
    fn write_cached(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.write_at(buf, offset)
    }
    /// Makes everything written durable. After an error, what was written since the last sync may be lost for good, so
    /// on a disk every later sync of this handle fails too, and syncs of one handle wait for each other.
    fn sync(&self) -> io::Result<()>;
    /// Bytes in the file.
    fn size(&self) -> io::Result<u64>;
    /// Reserves space for `len` bytes from the start, so that writing them cannot fail for lack of space; the size
    /// stays.
    fn allocate(&self, len: u64) -> io::Result<()>;
    /// Gives back the space that [`MediumFile::allocate`] has reserved beyond the size.
    fn release_allocation(&self) -> io::Result<()> {
        Ok(())
    }
    /// Hints that `len` bytes from `offset` on will be read soon, so that several ranges can load at once.
    fn will_need(&self, _offset: u64, _len: u64) {}
    /// Gives back the space of `len` bytes from `offset` on, which read as zeros from now on; the size stays. A medium
    /// that cannot do that does nothing.
    fn punch(&self, _offset: u64, _len: u64) -> io::Result<()> {
        Ok(())
    }
}

/// Overwrites a range with zeros, through the page cache. The file keeps its size and its extents.
pub(crate) fn write_zeros(file: &dyn MediumFile, offset: u64, len: u64) -> io::Result<()> {
    const PIECE: u64 = 256 << 10;
    let end = offset.saturating_add(len);
    let mut buffer = vec![0; len.min(PIECE) as usize];
    for start in (offset..end).step_by(PIECE as usize) {
        let found = file.read_at(&mut buffer[..(end - start).min(PIECE) as usize], start)?;
        let piece = &mut buffer[..found];
        // A range that grows is erased again from its beginning, and a write would fill the holes in it.
        if let Some(first) = piece.iter().position(|byte| *byte != 0)
            && let Some(last) = piece.iter().rposition(|byte| *byte != 0)
        {
            piece.fill(0);
            file.write_cached(&piece[first..=last], start + first as u64)?;
        }
    }
    Ok(())
}

/// Whether a read may wait for the medium.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadMode {
    /// The read fails with `WouldBlock` if it would have to wait, so that the calling thread can do other work.
    NonBlocking,
    /// The read waits.
    Blocking,
}

/// True for errors that pass when resources are freed: no space, quota, too many open files.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    const TOO_MANY_OPEN_FILES: [i32; 2] = [23, 24];
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        || error.raw_os_error().is_some_and(|code| TOO_MANY_OPEN_FILES.contains(&code))
}

pub(crate) fn not_found(name: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{name} does not exist"))
}
