//! A folder on a disk, through the standard library: O_DIRECT where the file system allows it, and one process at a
//! time.

use super::sync_verdict::SyncVerdict;
use super::{FreeingPermit, Medium, MediumFile, RemovedFile, is_shortage, write_zeros};
use crate::error::OpenError;
use crate::names::{BACKUP_MARK, IDENTITY};
use ottla_disk_format::BLOCK;
use ottla_sync::Mutex;
use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};

const LOCK: &str = "lock";
/// The log holds records and the keys of users, so new folders and files are for their owner only.
const FOLDER_MODE: u32 = 0o700;
const FILE_MODE: u32 = 0o600;
/// Writes of at least this many bytes to segments bypass the page cache, even in a medium that uses it: the copy into
/// the cache and its later write-back cost more than the wait for the disk.
const LARGE_WRITE: usize = 256 << 10;

/// A data folder, locked for this process as long as the medium or one of its files exists.
#[derive(Debug)]
pub struct DiskMedium {
    folder: PathBuf,
    /// Why files are not written with O_DIRECT, if they are not: at the caller's request, or because the file system
    /// refused.
    buffered: Option<String>,
    /// With `buffered`: runs, and large writes to segments, bypass the page cache nevertheless.
    large_direct: bool,
    /// Whether files are opened for reading only.
    read_only: bool,
    lock: Arc<HeldLock>,
    /// The folder of a broker. While it is open, no other folder gets its inode.
    handle: Option<File>,
    /// The lock on the identity, while any thread frees storage. A second descriptor would be refused like a stranger.
    freeing: Mutex<Weak<HeldLock>>,
}

/// A locked file, which is unlocked when this is dropped.
///
/// Closing the file is not enough. While another thread of an embedding program starts a process, the child has a copy
/// of every descriptor until its exec, and the lock would last as long as that copy.
#[derive(Debug)]
struct HeldLock(File);

impl Drop for HeldLock {
    fn drop(&mut self) {
        // If this fails, closing the file still releases the lock.
        let _ = self.0.unlock();
    }
}

impl DiskMedium {
    /// Opens `folder`, makes it if it does not exist, and locks it.
    ///
    /// # Errors
    /// The folder is a backup or cannot be written to, or another process uses it.
    pub fn open(folder: &Path) -> Result<DiskMedium, OpenError> {
        let name = folder.display().to_string();
        if is_backup(folder) {
            return Err(OpenError::Backup { folder: name });
        }
        make_folder(folder, &mut sync_folder)
            .map_err(OpenError::medium(&name, "creating the data directory"))?;
        let path = folder.join(LOCK);
        let lock = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(FILE_MODE)
            .open(&path)
            .map_err(OpenError::medium(&path.display().to_string(), "opening the lock file"))?;
        check_locked(lock.try_lock(), &lock, name)?;
        write_pid(&lock).map_err(OpenError::medium(&path.display().to_string(), "writing the lock file"))?;
        let buffered = open_direct(&path, true).err().map(|error| format!("O_DIRECT failed: {error}"));
        Ok(DiskMedium {
            folder: folder.to_owned(),
            buffered,
            large_direct: false,
            read_only: false,
            lock: Arc::new(HeldLock(lock)),
            handle: File::open(folder).ok(),
            freeing: Mutex::default(),
        })
    }

    /// Opens `folder` for reading only, and locks it: nothing in it is changed, and no broker can start on it
    /// meanwhile.
    ///
    /// # Errors
    /// There is no such folder, or another process uses it.
    pub fn open_to_read(folder: &Path) -> Result<DiskMedium, OpenError> {
        let name = folder.display().to_string();
        std::fs::read_dir(folder).map_err(OpenError::medium(&name, "reading the data directory"))?;
        let lock = lock_for_reading(folder, name)?;
        let buffered = Some("it is opened read-only".to_owned());
        Ok(DiskMedium {
            folder: folder.to_owned(),
            buffered,
            large_direct: false,
            read_only: true,
            lock: Arc::new(HeldLock(lock)),
            handle: None,
            freeing: Mutex::default(),
        })
    }

    /// Opens `folder` for reading while a broker may use it. That broker frees no storage as long as the medium exists.
    ///
    /// # Errors
    /// It is not a data folder.
    pub fn open_for_backup(folder: &Path) -> Result<DiskMedium, OpenError> {
        let path = folder.join(IDENTITY);
        let lock = File::open(&path).and_then(|file| file.lock_shared().map(|()| Arc::new(HeldLock(file))));
        let lock = lock.map_err(OpenError::medium(&path.display().to_string(), "opening"))?;
        // Direct reads leave no page in the cache that the broker is about to overwrite.
        Ok(DiskMedium {
            folder: folder.to_owned(),
            buffered: None,
            large_direct: false,
            read_only: true,
            lock,
            handle: None,
            freeing: Mutex::default(),
        })
    }

    /// Whether a new log can go into `folder`. A fresh ext4 volume has `lost+found`, which is no content.
    pub fn is_vacant(folder: &Path) -> bool {
        let mut entries = folder.read_dir().into_iter().flatten();
        entries.all(|entry| entry.is_ok_and(|entry| entry.file_name() == "lost+found"))
    }

    /// The same folder, written through the page cache: a write does not wait for the disk, a sync does. Runs, and
    /// large writes to segments, still bypass the cache where the file system allows that, because that is faster.
    #[must_use]
    pub fn through_page_cache(self) -> DiskMedium {
        let large_direct = self.buffered.is_none();
        DiskMedium { buffered: Some("that was requested".to_owned()), large_direct, ..self }
    }

    fn file(&self, name: &str, plain: File) -> Arc<dyn MediumFile> {
        // Only what is written in whole blocks gains from O_DIRECT.
        let in_blocks = ["segment-", "run-"].iter().any(|prefix| name.starts_with(prefix));
        let large_only = self.large_direct && name.starts_with("segment-");
        let wanted = (self.buffered.is_none() || self.large_direct) && in_blocks;
        let direct = wanted.then(|| open_direct(&self.folder.join(name), !self.read_only).ok()).flatten();
        Arc::new(DiskFile {
            plain,
            direct,
            large_only,
            syncs: SyncVerdict::default(),
            _lock: Arc::clone(&self.lock),
        })
    }
}

fn is_backup(folder: &Path) -> bool {
    folder.join(BACKUP_MARK).exists()
}

fn lock_for_reading(folder: &Path, name: String) -> Result<File, OpenError> {
    let path = folder.join(LOCK);
    let mut writable = OpenOptions::new();
    writable.read(true).write(true).create(true).truncate(false).mode(FILE_MODE);
    if !is_backup(folder)
        && let Ok(lock) = writable.open(&path)
    {
        check_locked(lock.try_lock(), &lock, name)?;
        // The process id only improves the error message of a process that finds the folder locked.
        let _ = write_pid(&lock);
        return Ok(lock);
    }
    // A copy may lack the lock file. NFS grants an exclusive lock only for a file that is open for writing.
    let lock = File::open(&path).or_else(|_| File::open(folder));
    let lock = lock.map_err(OpenError::medium(&name, "opening the lock file"))?;
    check_locked(lock.try_lock_shared(), &lock, name)?;
    Ok(lock)
}

fn check_locked(attempt: Result<(), TryLockError>, lock: &File, folder: String) -> Result<(), OpenError> {
    match attempt {
        Ok(()) => Ok(()),
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked { folder, pid: read_pid(lock) }),
        Err(TryLockError::Error(source)) => {
            Err(OpenError::Medium { file: folder, doing: "locking the data directory", source })
        }
    }
}

/// Makes the folder and those that lead to it. The name of each is durable only after a sync of its parent.
fn make_folder(folder: &Path, sync: &mut dyn FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    let folder = std::path::absolute(folder)?;
    let missing: Vec<&Path> = folder.ancestors().take_while(|ancestor| !ancestor.is_dir()).collect();
    DirBuilder::new().recursive(true).mode(FOLDER_MODE).create(&folder)?;
    missing.iter().filter_map(|made| made.parent()).try_for_each(sync)
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    match File::open(folder) {
        // A folder may let a user add entries, but not read them.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        opened => opened?.sync_all(),
    }
}

fn read_pid(mut lock: &File) -> Option<u32> {
    let mut text = String::new();
    lock.read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

/// Writes the process id to the lock file, for the error message of a second process.
fn write_pid(lock: &File) -> io::Result<()> {
    lock.write_all_at(format!("{:<10}\n", std::process::id()).as_bytes(), 0)
}

#[cfg(target_os = "linux")]
fn open_direct(path: &Path, is_writable: bool) -> io::Result<File> {
    let flag = rustix::fs::OFlags::DIRECT.bits() as i32;
    OpenOptions::new().read(true).write(is_writable).custom_flags(flag).open(path)
}

#[cfg(not(target_os = "linux"))]
fn open_direct(_path: &Path, _is_writable: bool) -> io::Result<File> {
    let _ = OpenOptions::custom_flags;
    Err(ErrorKind::Unsupported.into())
}

/// Linux lets no program set the birth time. The standard library does not report it with musl.
#[cfg(target_os = "linux")]
fn birth_stamp(path: &Path) -> io::Result<Option<String>> {
    use rustix::fs::{AtFlags, CWD, StatxFlags, statx};
    match statx(CWD, path, AtFlags::empty(), StatxFlags::BTIME) {
        Ok(found) if found.stx_mask & StatxFlags::BTIME.bits() != 0 => {
            Ok(Some(format!("{}.{:09}", found.stx_btime.tv_sec, found.stx_btime.tv_nsec)))
        }
        Ok(_) | Err(rustix::io::Errno::NOSYS) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// On macOS, a copy can keep the birth time, so the stamp includes the inode.
#[cfg(not(target_os = "linux"))]
fn birth_stamp(path: &Path) -> io::Result<Option<String>> {
    let metadata = path.metadata()?;
    let birth = metadata.created().ok().and_then(|time| time.duration_since(std::time::UNIX_EPOCH).ok());
    Ok(birth.map(|birth| format!("{}.{}", birth.as_secs(), metadata.ino())))
}

#[cfg(target_os = "linux")]
fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    use rustix::fs::{CWD, RenameFlags, renameat_with};
    use rustix::io::Errno;
    match renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
        // The file system cannot do it in one step.
        Err(Errno::INVAL | Errno::NOSYS) => rename_if_absent(from, to),
        other => Ok(other?),
    }
}

#[cfg(not(target_os = "linux"))]
fn rename_new(from: &Path, to: &Path) -> io::Result<()> {
    rename_if_absent(from, to)
}

/// The lock on the folder keeps other processes from making the file between the two steps.
fn rename_if_absent(from: &Path, to: &Path) -> io::Result<()> {
    match to.try_exists()? {
        true => Err(ErrorKind::AlreadyExists.into()),
        false => std::fs::rename(from, to),
    }
}

impl Medium for DiskMedium {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.folder)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        Ok(names)
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        let plain = OpenOptions::new().read(true).write(!self.read_only).open(self.folder.join(name))?;
        Ok(self.file(name, plain))
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn MediumFile>> {
        let plain = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(FILE_MODE)
            .open(self.folder.join(name))?;
        Ok(self.file(name, plain))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        std::fs::rename(self.folder.join(from), self.folder.join(to))
    }

    fn rename_new(&self, from: &str, to: &str) -> io::Result<()> {
        rename_new(&self.folder.join(from), &self.folder.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        std::fs::remove_file(self.folder.join(name))
    }

    fn unlink(&self, name: &str) -> io::Result<Option<RemovedFile>> {
        let file = OpenOptions::new().write(true).open(self.folder.join(name));
        self.remove(name).map(|()| file.ok().map(RemovedFile))
    }

    fn sync_names(&self) -> io::Result<()> {
        File::open(&self.folder)?.sync_all()
    }

    fn permit_freeing(&self) -> Option<FreeingPermit> {
        let mut freeing = self.freeing.lock();
        if let Some(lock) = freeing.upgrade() {
            return Some(Box::new(lock));
        }
        match OpenOptions::new().write(true).open(self.folder.join(IDENTITY)) {
            Ok(file) if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) => None,
            Ok(file) => {
                let lock = Arc::new(HeldLock(file));
                *freeing = Arc::downgrade(&lock);
                Some(Box::new(lock))
            }
            Err(error) if is_shortage(&error) => None,
            // Other errors must not fill the disk. A backup that misses a file fails its verification.
            Err(_) => Some(Box::new(())),
        }
    }

    fn holes_free_space(&self) -> bool {
        // The lock file ends long before this offset, so the probe changes nothing.
        !self.copies_on_write() && punch(&self.lock.0, 1 << 20, BLOCK).unwrap_or(true)
    }

    fn free_space(&self) -> io::Result<u64> {
        let stat = rustix::fs::statvfs(&self.folder)?;
        Ok(stat.f_bavail.saturating_mul(stat.f_frsize))
    }

    fn capacity(&self) -> io::Result<Option<u64>> {
        let stat = rustix::fs::statvfs(&self.folder)?;
        Ok(Some(stat.f_blocks.saturating_mul(stat.f_frsize)))
    }

    #[cfg(target_os = "linux")]
    fn copies_on_write(&self) -> bool {
        // The magic numbers of btrfs, ZFS and bcachefs.
        const KINDS: [u32; 3] = [0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e];
        rustix::fs::statfs(&self.folder).is_ok_and(|stat| KINDS.contains(&(stat.f_type as u32)))
    }

    #[cfg(not(target_os = "linux"))]
    fn copies_on_write(&self) -> bool {
        true
    }

    fn is_gone(&self) -> Option<bool> {
        let inode =
            |metadata: io::Result<std::fs::Metadata>| metadata.ok().map(|found| (found.dev(), found.ino()));
        let own = inode(self.handle.as_ref()?.metadata());
        let is_replaced = own.zip(inode(self.folder.metadata())).is_some_and(|(own, found)| own != found);
        // Another error may pass, and a write reports it if it does not.
        Some(is_replaced || matches!(self.folder.join(IDENTITY).try_exists(), Ok(false)))
    }

    fn birth_stamp(&self, name: &str) -> io::Result<Option<String>> {
        birth_stamp(&self.folder.join(name))
    }

    fn path(&self) -> String {
        self.folder.display().to_string()
    }

    fn describe(&self) -> String {
        let how = match &self.buffered {
            None => "O_DIRECT".to_owned(),
            Some(why) => format!("buffered, because {why}"),
        };
        format!("{} ({how})", self.folder.display())
    }
}

/// A file with a buffered handle and, where that is possible, one with O_DIRECT.
#[derive(Debug)]
struct DiskFile {
    plain: File,
    direct: Option<File>,
    /// Only large writes bypass the page cache.
    large_only: bool,
    syncs: SyncVerdict,
    _lock: Arc<HeldLock>,
}

impl DiskFile {
    /// The handle for an access: O_DIRECT if address, length and offset are multiples of a block.
    fn handle(&self, bytes: &[u8], offset: u64) -> &File {
        let numbers = [bytes.as_ptr().addr() as u64, bytes.len() as u64, offset];
        match &self.direct {
            Some(direct) if numbers.iter().all(|number| number.is_multiple_of(BLOCK)) => direct,
            _ => &self.plain,
        }
    }

    /// True for the error of a file system that opens files with O_DIRECT, but requires larger blocks or refuses the
    /// access.
    fn wants_plain(error: &io::Error) -> bool {
        error.kind() == ErrorKind::InvalidInput
    }

    fn read_some(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let handle = if self.large_only { &self.plain } else { self.handle(buf, offset) };
        match handle.read_at(buf, offset) {
            Err(error) if Self::wants_plain(&error) => self.plain.read_at(buf, offset),
            other => other,
        }
    }

    fn write_some(&self, buf: &[u8], offset: u64) -> io::Result<usize> {
        let is_small = self.large_only && buf.len() < LARGE_WRITE;
        let handle = if is_small { &self.plain } else { self.handle(buf, offset) };
        match handle.write_at(buf, offset) {
            Err(error) if Self::wants_plain(&error) => self.plain.write_at(buf, offset),
            other => other,
        }
    }
}

impl MediumFile for DiskFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut done = 0;
        while done < buf.len() {
            match self.read_some(&mut buf[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(count) => done += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn read_at_once(&self, buf: &mut [u8], offset: u64) -> bool {
        read_cached(&self.plain, buf, offset)
    }

    fn write_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buf.len() {
            match self.write_some(&buf[done..], offset + done as u64) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => done += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn write_cached(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.plain.write_all_at(buf, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.syncs.run(|| self.plain.sync_data())
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.plain.metadata()?.len())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        allocate(&self.plain, len)
    }

    fn release_allocation(&self) -> io::Result<()> {
        self.plain.set_len(self.size()?)
    }

    #[cfg(target_os = "linux")]
    fn will_need(&self, offset: u64, len: u64) {
        // No length would mean the whole file. If the hint fails, the read loads the bytes itself.
        if let len @ Some(_) = std::num::NonZeroU64::new(len) {
            let _ = rustix::fs::fadvise(&self.plain, offset, len, rustix::fs::Advice::WillNeed);
        }
    }

    fn punch(&self, offset: u64, len: u64) -> io::Result<()> {
        if len == 0 || punch(&self.plain, offset, len)? {
            return Ok(());
        }
        // Where a file cannot have holes, the bytes are at least erased.
        write_zeros(self, offset, len.min(self.size()?.saturating_sub(offset)))
    }
}

/// Reads what lies in the page cache.
#[cfg(target_os = "linux")]
fn read_cached(file: &File, buf: &mut [u8], offset: u64) -> bool {
    use rustix::io::{ReadWriteFlags, preadv2};
    let len = buf.len();
    let found = preadv2(file, &mut [io::IoSliceMut::new(buf)], offset, ReadWriteFlags::NOWAIT);
    found.is_ok_and(|found| found == len)
}

#[cfg(not(target_os = "linux"))]
fn read_cached(_file: &File, _buf: &mut [u8], _offset: u64) -> bool {
    false
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, len: u64) -> io::Result<()> {
    use rustix::io::Errno;
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::KEEP_SIZE, 0, len) {
        // Such a file system cannot reserve space: the write reports the shortage.
        Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Returns false if the file system has no holes.
#[cfg(target_os = "linux")]
fn punch(file: &File, offset: u64, len: u64) -> io::Result<bool> {
    use rustix::fs::FallocateFlags;
    use rustix::io::Errno;
    match rustix::fs::fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, len) {
        Ok(()) => Ok(true),
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(not(target_os = "linux"))]
fn punch(_file: &File, _offset: u64, _len: u64) -> io::Result<bool> {
    Ok(false)
}

#[cfg(not(target_os = "linux"))]
fn allocate(_file: &File, _len: u64) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_has_one_owner_and_the_second_is_told_who() {
        let folder = tempfile::tempdir().unwrap();
        let first = DiskMedium::open(folder.path()).unwrap();
        let error = DiskMedium::open(folder.path()).unwrap_err().to_string();
        let owner = format!("is in use by process {}: stop it", std::process::id());
        assert!(error.contains(&owner), "{error}");
        assert!(error.contains(&folder.path().display().to_string()), "{error}");
        drop(first);
        DiskMedium::open(folder.path()).unwrap();
    }

    #[test]
    fn readers_of_a_backup_share_its_lock_and_write_nothing() {
        let folder = tempfile::tempdir().unwrap();
        File::create(folder.path().join(BACKUP_MARK)).unwrap();
        let _first = DiskMedium::open_to_read(folder.path()).unwrap();
        let second = DiskMedium::open_to_read(folder.path()).unwrap();
        assert!(matches!(DiskMedium::open(folder.path()), Err(OpenError::Backup { .. })));
        assert_eq!(second.list().unwrap(), [BACKUP_MARK]);
    }

    #[test]
    fn the_parent_of_each_new_folder_is_synced() {
        let root = tempfile::tempdir().unwrap();
        let mut synced = Vec::new();
        let mut sync = |folder: &Path| {
            synced.push(folder.to_owned());
            Ok(())
        };
        make_folder(&root.path().join("a/b/c"), &mut sync).unwrap();
        make_folder(&root.path().join("a/b/c"), &mut sync).unwrap();
        assert_eq!(synced, [root.path().join("a/b"), root.path().join("a"), root.path().to_owned()]);
    }

    #[test]
    fn zeros_replace_a_range_and_do_not_extend_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = DiskMedium::open(folder.path()).unwrap().create("a").unwrap();
        file.write_at(b"0123456789", 0).unwrap();
        write_zeros(&*file, 2, 3).unwrap();
        write_zeros(&*file, 8, 100).unwrap();
        let text = std::fs::read_to_string(folder.path().join("a")).unwrap();
        assert_eq!(text.replace('\0', "_"), "01___567__");
    }

    #[test]
    fn threads_share_the_permit_to_free_and_a_backup_waits_for_the_last_one() {
        let folder = tempfile::tempdir().unwrap();
        let medium = DiskMedium::open(folder.path()).unwrap();
        let backup = File::create(folder.path().join(IDENTITY)).unwrap();
        let first = medium.permit_freeing().unwrap();
        let second = medium.permit_freeing().unwrap();
        drop(first);
        assert!(backup.try_lock_shared().is_err());
        drop(second);
        backup.try_lock_shared().unwrap();
        assert!(medium.permit_freeing().is_none());
    }

    #[test]
    fn reads_what_was_written_aligned_or_not() {
        let folder = tempfile::tempdir().unwrap();
        let medium = DiskMedium::open(folder.path()).unwrap();
        let file = medium.create("segment-1").unwrap();
        file.allocate(1 << 20).unwrap();
        assert_eq!(file.size().unwrap(), 0);
        let mut block = crate::buffer::Pool::new(0).take(8192);
        block.resize(8192);
        block.as_mut().fill(7);
        file.write_at(block.as_ref(), 4096).unwrap();
        file.write_at(b"odd", 100).unwrap();
        file.sync().unwrap();
        let mut back = vec![0; 20_000];
        assert_eq!(file.read_at(&mut back, 0).unwrap(), 12_288);
        assert_eq!(&back[100..103], b"odd");
        assert_eq!(back[4096..12_288], [7; 8192]);
        medium.sync_names().unwrap();
        assert!(medium.list().unwrap().contains(&"segment-1".to_owned()));
        assert!(medium.free_space().unwrap() > 0);
    }

    #[test]
    fn a_descriptor_that_a_child_process_has_inherited_does_not_keep_the_lock() {
        let folder = tempfile::tempdir().unwrap();
        let medium = DiskMedium::open(folder.path()).unwrap();
        let _inherited = medium.lock.0.try_clone().unwrap();
        assert!(matches!(DiskMedium::open(folder.path()), Err(OpenError::Locked { .. })));
        drop(medium);
        DiskMedium::open(folder.path()).unwrap();
    }

    #[test]
    fn small_and_large_writes_of_a_medium_with_page_cache_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let medium = DiskMedium::open(folder.path()).unwrap().through_page_cache();
        let file = medium.create("segment-1").unwrap();
        let mut large = crate::buffer::Pool::new(0).take(LARGE_WRITE);
        large.resize(LARGE_WRITE);
        large.as_mut().fill(7);
        file.write_at(&[1; 8192], 0).unwrap();
        file.write_at(large.as_ref(), 8192).unwrap();
        file.write_at(&[2; 4096], 8192 + LARGE_WRITE as u64).unwrap();
        let mut back = vec![0; LARGE_WRITE + 12_288];
        assert_eq!(file.read_at(&mut back, 0).unwrap(), back.len());
        assert!(back[..8192].iter().all(|byte| *byte == 1));
        assert!(back[8192..8192 + LARGE_WRITE].iter().all(|byte| *byte == 7));
        assert!(back[8192 + LARGE_WRITE..].iter().all(|byte| *byte == 2));
    }
}
