//! The snapshots and runs of a data directory that has got its archive later.
//!
//! ```text
//!   in the directory ──upload──▶ in both places ──read back──▶ verified ──no checkpoint needs it──▶ in the bucket
//! ```
//! New blobs go to the bucket. Until the archive is complete, each new run is read back too, because it may replace a
//! segment. docs/decisions/0085-an-archive-is-backfilled.md has the reasons.

use super::blobs::BucketBlobs;
use crate::blob::{Blob, BlobStore, BlobWriter, Existing, FileBlobs};
use crate::medium::Medium;
use crate::names::{BackfillMark, Listing, manifest_name, run_name, run_number, snapshot_name};
use bytes::Bytes;
use ottla_sync::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

const CHUNK_BYTES: usize = 8 << 20;

pub(crate) struct Backfill {
    pub(crate) mark: BackfillMark,
    medium: Arc<dyn Medium>,
    files: Arc<FileBlobs>,
    bucket: BucketBlobs,
    local: Mutex<LocalBlobs>,
    is_complete: AtomicBool,
}

#[derive(Default)]
struct LocalBlobs {
    names: BTreeSet<String>,
    /// The sizes of the runs that have no verified copy, by their numbers.
    unverified: BTreeMap<u64, u64>,
}

impl Backfill {
    /// `is_complete` says that the bucket has a verified copy of everything that the present state needs.
    pub(crate) fn open(
        mark: BackfillMark,
        medium: &Arc<dyn Medium>,
        bucket: BucketBlobs,
        is_complete: bool,
    ) -> io::Result<Backfill> {
        let files = Arc::new(FileBlobs::new(Arc::clone(medium)));
        let Listing { runs, snapshots, manifests, .. } = Listing::of(files.list()?);
        let mut local = LocalBlobs::default();
        local.names.extend(runs.iter().copied().map(run_name));
        local.names.extend(snapshots.into_iter().map(snapshot_name));
        local.names.extend(manifests.into_iter().map(manifest_name));
        if !is_complete {
            for number in runs {
                local.unverified.insert(number, files.open(&run_name(number))?.size()?);
            }
        }
        let medium = Arc::clone(medium);
        Ok(Backfill {
            mark,
            medium,
            files,
            bucket,
            local: Mutex::new(local),
            is_complete: is_complete.into(),
        })
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete.load(SeqCst)
    }

    pub(crate) fn note_complete(&self) {
        self.is_complete.store(true, SeqCst);
    }

    /// The numbers and sizes of the runs that have no verified copy in the bucket.
    pub(crate) fn unverified_runs(&self) -> Vec<(u64, u64)> {
        self.local.lock().unverified.iter().map(|(number, size)| (*number, *size)).collect()
    }

    /// Copies a run to the bucket, and verifies the copy. It gives up as soon as `is_stopping` returns true.
    pub(crate) fn upload(&self, number: u64, is_stopping: &dyn Fn() -> bool) -> io::Result<()> {
        let name = run_name(number);
        let copied = self.copy(&name, is_stopping);
        let was_deleted = {
            let mut local = self.local.lock();
            if copied.is_ok() {
                local.unverified.remove(&number);
            }
            !local.names.contains(&name)
        };
        // The object may have arrived after its deletion.
        if was_deleted { self.bucket.delete(&name) } else { copied }
    }

    fn copy(&self, name: &str, is_stopping: &dyn Fn() -> bool) -> io::Result<()> {
        let file = self.files.open(name)?;
        let mut object = VerifyingWriter::create(&self.bucket, name)?;
        for range in chunks(file.size()?) {
            if is_stopping() {
                return Err(ErrorKind::Interrupted.into());
            }
            object.append(&file.read_range(range)?)?;
        }
        object.seal()?;
        object.publish(Existing::Keep)
    }

    /// Removes the files of the runs that have a verified copy.
    pub(crate) fn remove_verified_runs(&self) -> io::Result<()> {
        let verified = {
            let local = self.local.lock();
            let is_verified = |number| !local.unverified.contains_key(&number);
            Vec::from_iter(
                local.names.iter().filter(|name| run_number(name).is_some_and(is_verified)).cloned(),
            )
        };
        verified.iter().try_for_each(|name| self.remove_file(name))
    }

    /// Makes the directory an ordinary one with an archive, unless it still has a blob. Returns whether it did.
    pub(crate) fn remove_mark(&self) -> io::Result<bool> {
        if !self.local.lock().names.is_empty() {
            return Ok(false);
        }
        // Without the mark, nothing would look for a file that a crash has brought back.
        self.medium.sync_names()?;
        self.medium.remove(&self.mark.name()).map(|()| true)
    }

    fn is_local(&self, name: &str) -> bool {
        self.local.lock().names.contains(name)
    }

    fn remove_file(&self, name: &str) -> io::Result<()> {
        match self.files.delete(name) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut local = self.local.lock();
        local.names.remove(name);
        if let Some(number) = run_number(name) {
            local.unverified.remove(&number);
        }
        Ok(())
    }
}

impl BlobStore for Backfill {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = self.local.lock().names.clone();
        names.extend(self.bucket.list()?);
        Ok(names.into_iter().collect())
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn BlobWriter>> {
        if self.is_complete() || run_number(name).is_none() {
            return self.bucket.create(name);
        }
        Ok(Box::new(VerifyingWriter::create(&self.bucket, name)?))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn Blob>> {
        match (self.is_local(name), run_number(name)) {
            (false, _) => self.bucket.open(name),
            (true, None) => self.files.open(name),
            (true, Some(_)) => Ok(Arc::new(MovingRun {
                files: Arc::clone(&self.files),
                bucket: self.bucket.clone(),
                name: name.to_owned(),
            })),
        }
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        if self.is_local(name) {
            self.remove_file(name)?;
        }
        self.bucket.delete(name)
    }

    fn delete_durably(&self, name: &str) -> io::Result<()> {
        if !self.is_local(name) {
            return self.bucket.delete_durably(name);
        }
        self.delete(name)?;
        self.medium.sync_names()
    }

    fn is_remote(&self) -> bool {
        true
    }
}

fn chunks(size: u64) -> impl Iterator<Item = Range<u64>> {
    (0..size).step_by(CHUNK_BYTES).map(move |start| start..size.min(start + CHUNK_BYTES as u64))
}

/// A run that is read from its file for as long as that exists. It holds no handle, which would keep the file's space.
struct MovingRun {
    files: Arc<FileBlobs>,
    bucket: BucketBlobs,
    name: String,
}

impl MovingRun {
    fn current(&self) -> io::Result<Arc<dyn Blob>> {
        match self.files.open(&self.name) {
            Err(error) if error.kind() == ErrorKind::NotFound => self.bucket.open(&self.name),
            opened => opened,
        }
    }
}

impl Blob for MovingRun {
    fn size(&self) -> io::Result<u64> {
        self.current()?.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.current()?.read_at(buf, offset)
    }

    fn read_range(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.current()?.read_range(range)
    }

    fn try_read_at(&self, _buf: &mut [u8], _offset: u64) -> bool {
        false
    }

    fn free_range(&self, _range: Range<u64>) -> io::Result<()> {
        Ok(())
    }
}

/// Writes an object, and fails unless the bucket returns the same bytes.
struct VerifyingWriter {
    bucket: BucketBlobs,
    name: String,
    object: Box<dyn BlobWriter>,
    size: u64,
    checksum: u32,
}

impl VerifyingWriter {
    fn create(bucket: &BucketBlobs, name: &str) -> io::Result<VerifyingWriter> {
        let object = bucket.create(name)?;
        Ok(VerifyingWriter { bucket: bucket.clone(), name: name.to_owned(), object, size: 0, checksum: 0 })
    }

    fn matches(&self, stored: &dyn Blob) -> io::Result<bool> {
        if stored.size()? != self.size {
            return Ok(false);
        }
        let mut checksum = 0;
        for range in chunks(self.size) {
            checksum = crc32c::crc32c_append(checksum, &stored.read_range(range)?);
        }
        Ok(checksum == self.checksum)
    }
}

impl BlobWriter for VerifyingWriter {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.size += bytes.len() as u64;
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
        self.object.append(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.object.sync()
    }

    fn seal(&mut self) -> io::Result<Arc<dyn Blob>> {
        let stored = self.object.seal()?;
        if self.matches(&*stored)? {
            return Ok(stored);
        }
        // No object is ever overwritten, so the next attempt needs the key to be free.
        self.object.publish(Existing::Keep)?;
        self.bucket.delete_durably(&self.name)?;
        let what = format!("the bucket's copy of {} differs from what was uploaded", self.name);
        Err(io::Error::new(ErrorKind::InvalidData, what))
    }

    fn publish(&mut self, existing: Existing) -> io::Result<()> {
        self.object.publish(existing)
    }
}
