//! Shows the bundles of a bucket as the slots that they hold, so that the log can be read without its WAL (C-44).

use crate::error::OpenError;
use bytes::Bytes;
use ottla_bucket::{Bucket, Client, Creation, Object, Page, Properties, Undeleted, Upload};
use ottla_disk_format::slots::{BundleName, LOG_FOLDER, Slot, decode_bundle};
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Slots up to this size stay in memory, because most are heartbeats that are not worth a request.
const MAX_KEPT_SLOT_BYTES: usize = 4096;
const MAX_KEPT_BYTES: usize = 256 << 20;

/// A bucket that can only be read.
pub(super) struct BundledLog {
    bucket: Arc<dyn Bucket>,
    slots: BTreeMap<Slot, Place>,
}

struct Place {
    bundle: BundleName,
    range: Range<u64>,
    content: Option<Bytes>,
}

impl BundledLog {
    /// Reads each bundle once, and returns the client for their log.
    pub(super) fn open(bucket: &Client, mut bundles: Vec<BundleName>) -> Result<Client, OpenError> {
        // Later leaders' slots must win, because an earlier leader may have written past their seal in another copy of
        // the WAL.
        bundles.sort_by_key(|name| name.writer);
        let mut slots = BTreeMap::new();
        let mut kept_bytes = 0;
        for some in bundles.chunks(bucket.parallelism) {
            for (slot, mut place) in
                bucket.in_parallel(some, |name| read_places(bucket, *name))?.into_iter().flatten()
            {
                kept_bytes += place.content.as_ref().map_or(0, Bytes::len);
                place.content.take_if(|_| kept_bytes > MAX_KEPT_BYTES);
                slots.insert(slot, place);
            }
        }
        Ok(Client {
            bucket: Arc::new(BundledLog { bucket: Arc::clone(&bucket.bucket), slots }),
            ..bucket.clone()
        })
    }
}

fn read_places(bucket: &Client, bundle: BundleName) -> Result<Vec<(Slot, Place)>, OpenError> {
    let key = bundle.key();
    // A leader may have deleted it since the listing.
    let Some(bytes) = bucket.retry(|bucket| bucket.get(&key, None))? else { return Ok(Vec::new()) };
    let slots = decode_bundle(&bytes);
    let slots = slots.ok_or(OpenError::Damaged {
        file: key,
        offset: 0,
        what: "its checksum does not match".to_owned(),
    })?;
    let place = |range: Range<usize>| Place {
        bundle,
        content: (range.len() <= MAX_KEPT_SLOT_BYTES).then(|| Bytes::copy_from_slice(&bytes[range.clone()])),
        range: range.start as u64..range.end as u64,
    };
    Ok(slots.into_iter().map(|(slot, range)| (slot, place(range))).collect())
}

fn read_only<T>() -> io::Result<T> {
    Err(io::ErrorKind::ReadOnlyFilesystem.into())
}

impl Bucket for BundledLog {
    fn url(&self) -> &str {
        self.bucket.url()
    }

    fn create(&self, _key: &str, _bytes: &Bytes) -> io::Result<Creation> {
        read_only()
    }

    fn upload(&self, _key: &str) -> io::Result<Box<dyn Upload>> {
        read_only()
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        let Some(slot) = Slot::parse_key(key) else { return self.bucket.get(key, range) };
        let Some(Place { bundle, range: whole, content }) = self.slots.get(&slot) else { return Ok(None) };
        let size = whole.end - whole.start;
        let range = range.map_or(0..size, |range| range.start.min(size)..range.end.min(size));
        if let Some(content) = content {
            return Ok(Some(content.slice(range.start as usize..range.end as usize)));
        }
        match self.bucket.get(&bundle.key(), Some(whole.start + range.start..whole.start + range.end))? {
            // A caller that reads the whole slot could not tell that the store has truncated the range.
            Some(bytes) if bytes.len() as u64 != range.end - range.start => {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
            found => Ok(found),
        }
    }

    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        match Slot::parse_key(key) {
            Some(slot) => Ok(self.slots.get(&slot).map(|place| place.range.end - place.range.start)),
            None => self.bucket.size(key),
        }
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        if !folder.starts_with(LOG_FOLDER) {
            return self.bucket.list_page(folder, after, token);
        }
        let slots = self.slots.range(Slot::parse_key(after).unwrap_or_default()..);
        let objects =
            slots.map(|(slot, place)| Object { key: slot.key(), size: place.range.end - place.range.start });
        Ok(Page { objects: objects.filter(|object| object.key.starts_with(folder)).collect(), next: None })
    }

    fn delete_each(&self, _keys: &[String]) -> io::Result<Option<Undeleted>> {
        read_only()
    }

    fn properties(&self) -> Properties {
        self.bucket.properties()
    }
}

impl std::fmt::Debug for BundledLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BundledLog").field("slots", &self.slots.len()).finish_non_exhaustive()
    }
}
