//! Writes and reads the data objects of a cluster.
//!
//! Most readers want the newest batches, often different ones from the same object. The most recently referenced
//! objects are therefore downloaded once, in full, and cached. For older objects, only the requested ranges are read.

use crate::medium::{ReadMode, not_found};
use bytes::Bytes;
use ottla_bucket::{Client, Creation};
use ottla_disk_format::data_object::{encode, key};
use ottla_disk_format::record::patch_header;
use ottla_disk_format::run::BatchHead;
use ottla_sync::Mutex;
use ottla_types::ObjectAddress;
use ottla_types::record::{BatchPlace, StoredBatch};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Two batches of an object are read by one request if at most this many bytes lie between them.
const MAX_GAP_BYTES: u64 = 256 << 10;

/// The data objects of one log.
pub struct DataObjects {
    client: Client,
    log_id: u64,
    cache: Mutex<Cache>,
}

impl std::fmt::Debug for DataObjects {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DataObjects").finish_non_exhaustive()
    }
}

/// The bytes of an object, once they are read. The reader holds the lock, so that others wait for it.
type Content = Arc<Mutex<Option<Bytes>>>;

#[derive(Default)]
struct Cache {
    max_bytes: u64,
    /// The sum of the sizes.
    bytes: u64,
    /// By number, with the size as far as it is known.
    objects: BTreeMap<u64, (Content, u64)>,
    /// Oldest first.
    order: VecDeque<u64>,
}

impl Cache {
    /// Notes that an object has at least `size` bytes, and drops the oldest objects that no longer fit.
    fn note(&mut self, number: u64, size: u64) {
        let (_, known) = self.objects.entry(number).or_insert_with(|| {
            self.order.push_back(number);
            Default::default()
        });
        self.bytes += size.saturating_sub(*known);
        *known = size.max(*known);
        while let Some(oldest) = self.order.pop_front_if(|_| self.bytes > self.max_bytes) {
            self.bytes -= self.objects.remove(&oldest).map_or(0, |(_, size)| size);
        }
    }

    fn content(&self, number: u64) -> Option<Content> {
        self.objects.get(&number).map(|(content, _)| Arc::clone(content))
    }
}

/// A batch that is wanted, with its index among the results.
struct WantedBatch<'a> {
    index: usize,
    batch: &'a StoredBatch,
    object: u64,
    range: Range<u64>,
    has_append_time: bool,
}

impl WantedBatch<'_> {
    /// None if the batch is not in a data object.
    fn new(index: usize, batch: &StoredBatch) -> Option<WantedBatch<'_>> {
        let BatchPlace::Object { address, size, has_append_time } = batch.place else { return None };
        let range = address.offset()..address.offset() + u64::from(size);
        Some(WantedBatch { index, batch, object: address.object(), range, has_append_time })
    }
}

impl DataObjects {
    pub(crate) fn new(client: Client, log_id: u64, cache_bytes: u64) -> DataObjects {
        DataObjects {
            client,
            log_id,
            cache: Mutex::new(Cache { max_bytes: cache_bytes, ..Cache::default() }),
        }
    }

    /// Whether the slots are kept in a WAL, which bulk traffic should bypass.
    pub fn has_wal(&self) -> bool {
        self.client.bucket.has_wal()
    }

    /// Creates an object under a number that was reserved for this node, and returns the address of each batch.
    /// Blocks.
    ///
    /// # Errors
    /// The batches exceed [`crate::OBJECT_CAPACITY`], or the upload was not confirmed. The object may then not exist,
    /// so nothing may refer to it (C-22).
    pub fn create(&self, number: u64, batches: &[&[u8]]) -> io::Result<Vec<ObjectAddress>> {
        let (bytes, addresses) = encode(self.log_id, number, batches).ok_or(io::ErrorKind::FileTooLarge)?;
        let key = key(number);
        let bytes = Bytes::from(bytes);
        self.client.retry(|bucket| match bucket.create_hedged(&key, &bytes)? {
            Creation::Created => Ok(()),
            // No other node has this number, so an object there is from an earlier attempt (C-04).
            Creation::Exists => bucket.get(&key, Some(0..1))?.map(drop).ok_or_else(|| not_found(&key)),
        })?;
        let mut cache = self.cache.lock();
        cache.note(number, bytes.len() as u64);
        if let Some((content, _)) = cache.objects.get_mut(&number) {
            *content = Arc::new(Mutex::new(Some(bytes)));
        }
        Ok(addresses)
    }

    /// Notes that a new record refers to a batch.
    pub(crate) fn note(&self, address: ObjectAddress, size: u32) {
        self.cache.lock().note(address.object(), address.offset() + u64::from(size));
    }

    /// Reads the batches that are in data objects, and skips the rest. Returns them in order, as clients see them.
    pub(crate) fn read(
        &self,
        batches: &[&StoredBatch],
        leader_epoch: i32,
        mode: ReadMode,
    ) -> io::Result<Vec<Bytes>> {
        let mut wanted = Vec::new();
        for batch in batches {
            wanted.extend(WantedBatch::new(wanted.len(), batch));
        }
        wanted.sort_unstable_by_key(|one| (one.object, one.range.start));
        let is_near = |one: &WantedBatch<'_>, next: &WantedBatch<'_>| {
            one.object == next.object && next.range.start <= one.range.end + MAX_GAP_BYTES
        };
        let mut results = vec![Bytes::new(); wanted.len()];
        let mut missing = Vec::new();
        for near in wanted.chunk_by(is_near) {
            let content = self.cache.lock().content(near[0].object);
            match content.and_then(|content| content.try_lock()?.clone()) {
                Some(bytes) => self
                    .complete(near, 0, &bytes, leader_epoch)?
                    .into_iter()
                    .for_each(|(index, batch)| results[index] = batch),
                None if mode == ReadMode::NonBlocking => return Err(io::ErrorKind::WouldBlock.into()),
                None => missing.push(near),
            }
        }
        let fetched = self.client.in_parallel(&missing, |near| {
            let (start, bytes) =
                self.fetch(near[0].object, near[0].range.start..near[near.len() - 1].range.end)?;
            self.complete(near, start, &bytes, leader_epoch)
        })?;
        fetched.into_iter().flatten().for_each(|(index, batch)| results[index] = batch);
        Ok(results)
    }

    /// Whether an object is among the newest, which are read whole.
    pub(crate) fn is_recent(&self, number: u64) -> bool {
        self.cache.lock().objects.contains_key(&number)
    }

    pub(crate) fn download(&self, number: u64, range: Range<u64>) -> io::Result<Bytes> {
        self.client.read(&key(number), Some(range))
    }

    /// A downloaded batch as clients see it; none if it is damaged.
    pub(crate) fn complete_one(
        &self,
        batch: &StoredBatch,
        bytes: &Bytes,
        leader_epoch: i32,
    ) -> Option<Bytes> {
        let wanted = WantedBatch::new(0, batch)?;
        let start = wanted.range.start;
        Some(self.complete(&[wanted], start, bytes, leader_epoch).ok()?.pop()?.1)
    }

    /// Reads an object into the cache, and returns its size.
    pub(crate) fn load(&self, number: u64) -> io::Result<u64> {
        self.cache.lock().note(number, 0);
        Ok(self.fetch(number, 0..1)?.1.len() as u64)
    }

    /// Bytes of an object that include the range, and their offset.
    fn fetch(&self, number: u64, range: Range<u64>) -> io::Result<(u64, Bytes)> {
        let Some(content) = self.cache.lock().content(number) else {
            return Ok((range.start, self.download(number, range)?));
        };
        let mut content = content.lock();
        if content.is_none() {
            let bytes = self.client.read(&key(number), None)?;
            self.cache.lock().note(number, bytes.len() as u64);
            *content = Some(bytes);
        }
        Ok((0, content.clone().unwrap_or_default()))
    }

    /// Copies batches out of bytes that begin at an offset, checks them (C-26), and completes their headers.
    fn complete(
        &self,
        wanted: &[WantedBatch<'_>],
        start: u64,
        bytes: &Bytes,
        leader_epoch: i32,
    ) -> io::Result<Vec<(usize, Bytes)>> {
        let complete = |WantedBatch { index, batch, object, range, has_append_time }: &WantedBatch<'_>| {
            let found =
                bytes.get((range.start - start) as usize..(range.end - start) as usize).unwrap_or_default();
            if !BatchHead::read(found).is_ok_and(|head| head.size == found.len() && head.matches(found)) {
                // Drop the cached copy, because the damage may have happened in transit.
                if let Some((content, _)) = self.cache.lock().objects.get_mut(object) {
                    *content = Content::default();
                }
                let why = format!("{}: the batch at byte {} is damaged", key(*object), range.start);
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
            let mut copy = found.to_vec();
            patch_header(
                &mut copy,
                batch.base_offset,
                leader_epoch,
                has_append_time.then_some(batch.max_timestamp),
            );
            Ok((*index, copy.into()))
        };
        wanted.iter().map(complete).collect()
    }
}
