//! Snapshots and runs as objects. Their keys contain the epoch, so no two nodes write the same key. An object is
//! visible as soon as it is sealed, and always whole.

use super::epoch::Epoch;
use crate::blob::{Blob, BlobStore, BlobWriter, Existing};
use crate::buffer::{Buffer, Pool};
use crate::medium::not_found;
use crate::names::{
    manifest_name, manifest_position, run_name, run_number, snapshot_name, snapshot_position,
};
use bytes::Bytes;
use ottla_bucket::{Client, Creation, Object, PagedListing, Upload};
use ottla_disk_format::slots::{Claim, SNAPSHOT_FOLDER};
use ottla_sync::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

const RUN_FOLDER: &str = "run/";
/// The key of a manifest is that of its snapshot with this suffix, so one listing finds both.
const MANIFEST_SUFFIX: &str = ".history";
const PART_BYTES: usize = 8 << 20;
/// This many bytes are collected and then uploaded in parallel. A smaller blob needs no multipart upload.
const BUFFER_BYTES: usize = 4 * PART_BYTES;
/// A blob that exceeds this size gets the whole buffer at once. Only the pages that it fills take memory.
const SMALL_BLOB_BYTES: usize = 512 << 10;

#[derive(Clone)]
pub(crate) struct BucketBlobs {
    client: Client,
    /// None for a node that does not lead: it writes no snapshot, and deletes nothing.
    epoch: Option<Arc<Epoch>>,
    /// Keyed by the name that the blob would have in a data directory.
    objects: Arc<Mutex<BTreeMap<String, Object>>>,
}

impl BucketBlobs {
    pub(crate) fn load(client: &Client, epoch: Option<Arc<Epoch>>) -> io::Result<BucketBlobs> {
        let listings =
            client.in_parallel(&[SNAPSHOT_FOLDER, RUN_FOLDER], |folder| client.list(folder, ""))?;
        Ok(BucketBlobs::of_listing(client, epoch, listings.concat()))
    }

    /// As [`BucketBlobs::load`], without the listing of the runs, which grows with the data. They can still be opened.
    pub(crate) fn load_snapshots(client: &Client) -> io::Result<BucketBlobs> {
        Ok(BucketBlobs::of_listing(client, None, client.list(SNAPSHOT_FOLDER, "")?))
    }

    /// A leader ignores the blobs of later epochs. It may already be deposed, and would otherwise delete its
    /// successor's runs as orphans (C-30).
    pub(crate) fn of_listing(
        client: &Client,
        epoch: Option<Arc<Epoch>>,
        listing: Vec<Object>,
    ) -> BucketBlobs {
        let (max_position, max_run) =
            epoch.as_ref().map_or((u64::MAX, u64::MAX), |epoch| (epoch.first.position, epoch.run_base()));
        let name = |key: &str| match key.strip_prefix(RUN_FOLDER) {
            Some(number) => number.parse().ok().filter(|number| *number < max_run).map(run_name),
            None => Some(Claim::parse_snapshot_key(key.trim_end_matches(MANIFEST_SUFFIX))?.1)
                .filter(|position| *position <= max_position)
                .map(if key.ends_with(MANIFEST_SUFFIX) { manifest_name } else { snapshot_name }),
        };
        let objects = listing.into_iter().filter_map(|object| Some((name(&object.key)?, object))).collect();
        BucketBlobs { client: client.clone(), epoch, objects: Arc::new(Mutex::new(objects)) }
    }

    /// The same blobs for an import, which writes a snapshot and must see the runs of its own epoch.
    pub(crate) fn writing_in(self, epoch: Arc<Epoch>) -> BucketBlobs {
        BucketBlobs { epoch: Some(epoch), ..self }
    }

    /// The claim whose leader wrote a snapshot.
    pub(crate) fn claim_of_snapshot(&self, position: u64) -> Option<Claim> {
        Some(Claim::parse_snapshot_key(&self.objects.lock().get(&snapshot_name(position))?.key)?.0)
    }

    fn epoch(&self) -> io::Result<&Epoch> {
        self.epoch.as_deref().ok_or_else(|| io::ErrorKind::ReadOnlyFilesystem.into())
    }

    /// Looks for a run that another node has written after the listing.
    fn find_run(&self, number: u64) -> io::Result<Option<Object>> {
        let key = run_key(number);
        let found = self.client.retry(|bucket| bucket.size(&key))?.map(|size| Object { key, size });
        self.objects.lock().extend(found.clone().map(|object| (run_name(number), object)));
        Ok(found)
    }

    /// Snapshots are downloaded in full, because they are read twice and in small pieces.
    fn open_object(&self, object: Object) -> io::Result<Arc<dyn Blob>> {
        let content = object
            .key
            .starts_with(SNAPSHOT_FOLDER)
            .then(|| self.client.read(&object.key, None))
            .transpose()?;
        Ok(Arc::new(ObjectBlob { client: self.client.clone(), object, content }))
    }
}

fn small_buffer() -> Buffer {
    Pool::with_huge_pages(0, usize::MAX).take(0)
}

fn run_key(number: u64) -> String {
    format!("{RUN_FOLDER}{number:020}")
}

impl BlobStore for BucketBlobs {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.objects.lock().keys().cloned().collect())
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn BlobWriter>> {
        let key = match (snapshot_position(name), manifest_position(name)) {
            (Some(position), _) => self.epoch()?.first.claim.snapshot_key(position),
            (_, Some(position)) => self.epoch()?.first.claim.snapshot_key(position) + MANIFEST_SUFFIX,
            (None, None) => run_key(run_number(name).ok_or(io::ErrorKind::InvalidFilename)?),
        };
        let blobs = self.clone();
        let name = name.to_owned();
        Ok(Box::new(ObjectWriter {
            existing: self.objects.lock().get(&name).filter(|_| run_number(&name).is_some()).cloned(),
            blobs,
            name,
            object: Object { key, size: 0 },
            buffer: small_buffer(),
            upload: None,
        }))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn Blob>> {
        let known = self.objects.lock().get(name).cloned();
        let object = match (known, run_number(name)) {
            (None, Some(number)) => self.find_run(number)?,
            (known, _) => known,
        };
        self.open_object(object.ok_or_else(|| not_found(name))?)
    }

    fn delete(&self, name: &str) -> io::Result<()> {
        let object = self.objects.lock().remove(name);
        // A replica only forgets the object (C-27).
        if let Some(epoch) = &self.epoch {
            epoch
                .deletions
                .schedule(object.map(|object| object.key).or_else(|| run_number(name).map(run_key)));
        }
        Ok(())
    }

    fn delete_durably(&self, name: &str) -> io::Result<()> {
        let object = self.objects.lock().get(name).cloned();
        let key = object.ok_or_else(|| not_found(name))?.key;
        if !self.epoch()?.deletions.delete_now(key) {
            return Err(io::Error::other("the bucket has not deleted the object"));
        }
        self.objects.lock().remove(name);
        Ok(())
    }

    fn is_remote(&self) -> bool {
        true
    }
}

/// The listing of the runs of earlier epochs, which a leader makes in the background.
pub(crate) struct RunListing {
    blobs: BucketBlobs,
    pages: PagedListing,
}

impl RunListing {
    pub(crate) fn new(blobs: BucketBlobs) -> RunListing {
        RunListing { blobs, pages: PagedListing::new(RUN_FOLDER, "") }
    }

    /// Requests the next page. After the last page, returns the run numbers.
    pub(crate) fn advance(&mut self) -> io::Result<Option<BTreeSet<u64>>> {
        let BucketBlobs { client, epoch, objects } = &self.blobs;
        let Some(listing) = client.advance(&mut self.pages)? else { return Ok(None) };
        let mut found =
            std::mem::take(&mut *BucketBlobs::of_listing(client, epoch.clone(), listing).objects.lock());
        let numbers = found.keys().filter_map(|name| run_number(name)).collect();
        objects.lock().append(&mut found);
        Ok(Some(numbers))
    }
}

/// If it fails after its upload, the object remains until the next leader deletes it.
struct ObjectWriter {
    blobs: BucketBlobs,
    name: String,
    /// The same run, if an interrupted import has already stored it. In that case, nothing is uploaded.
    existing: Option<Object>,
    /// Its size does not count the buffer.
    object: Object,
    buffer: Buffer,
    upload: Option<Box<dyn Upload>>,
}

impl ObjectWriter {
    fn upload_buffer(&mut self) -> io::Result<&dyn Upload> {
        let client = &self.blobs.client;
        let upload =
            self.upload.take().map_or_else(|| client.retry(|bucket| bucket.upload(&self.object.key)), Ok)?;
        let first_part = self.object.size as usize / PART_BYTES;
        self.buffer.lend(|bytes| {
            let parts: Vec<_> = (first_part..).zip(bytes.chunks(PART_BYTES)).collect();
            client.in_parallel(&parts, |(number, part)| {
                client.retry(|_| upload.put_part(*number, &bytes.slice_ref(part)))
            })
        })?;
        self.object.size += self.buffer.len() as u64;
        self.buffer.resize(0);
        Ok(&**self.upload.insert(upload))
    }
}

impl BlobWriter for ObjectWriter {
    fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        if self.existing.is_some() {
            return Ok(());
        }
        if self.buffer.len() + bytes.len() > SMALL_BLOB_BYTES {
            self.buffer.reserve(BUFFER_BYTES);
        }
        while let Some((fitting, rest)) = bytes.split_at_checked(BUFFER_BYTES - self.buffer.len()) {
            self.buffer.write(fitting);
            self.upload_buffer()?;
            bytes = rest;
        }
        self.buffer.write(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn seal(&mut self) -> io::Result<Arc<dyn Blob>> {
        let client = self.blobs.client.clone();
        // A second snapshot of one position is as good as the first, and nothing is overwritten (C-01).
        let existing = self.blobs.objects.lock().get(&self.name).cloned();
        if let Some(existing) = existing.or(self.existing.take()) {
            self.object = existing;
        } else if self.upload.is_some() {
            let upload = self.upload_buffer()?;
            client.retry(|_| upload.complete())?;
        } else {
            let key = &self.object.key;
            self.buffer.lend(|bytes| {
                client.retry(|bucket| match bucket.create(key, bytes)? {
                    Creation::Created => Ok(()),
                    Creation::Exists => bucket.get(key, Some(0..1))?.map(drop).ok_or_else(|| not_found(key)),
                })
            })?;
            self.object.size = self.buffer.len() as u64;
        }
        self.buffer = small_buffer();
        self.blobs.open_object(self.object.clone())
    }

    fn publish(&mut self, _existing: Existing) -> io::Result<()> {
        self.blobs.objects.lock().insert(self.name.clone(), self.object.clone());
        Ok(())
    }
}

struct ObjectBlob {
    client: Client,
    object: Object,
    content: Option<Bytes>,
}

impl Blob for ObjectBlob {
    fn size(&self) -> io::Result<u64> {
        Ok(self.content.as_ref().map_or(self.object.size, |content| content.len() as u64))
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let bytes = self.read_range(offset..offset.saturating_add(buf.len() as u64))?;
        buf[..bytes.len()].copy_from_slice(&bytes);
        Ok(bytes.len())
    }

    fn read_range(&self, range: Range<u64>) -> io::Result<Bytes> {
        let range = range.start..range.end.min(self.size()?);
        match &self.content {
            _ if range.is_empty() => Ok(Bytes::new()),
            Some(content) => Ok(content.slice(range.start as usize..range.end as usize)),
            None => self.client.read(&self.object.key, Some(range)),
        }
    }

    fn try_read_at(&self, _buf: &mut [u8], _offset: u64) -> bool {
        false
    }

    fn free_range(&self, _range: Range<u64>) -> io::Result<()> {
        Ok(())
    }
}
