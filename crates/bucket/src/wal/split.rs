//! A bucket and its WAL as one store.

use crate::bucket::{Bucket, Creation, Object, ObjectRead, Properties, Upload};
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Sends the keys of one folder to the WAL, and all others to the bucket.
#[derive(Debug)]
pub struct SplitBucket {
    /// Has the other keys.
    pub bucket: Arc<dyn Bucket>,
    /// Has the keys of the folder.
    pub wal: Arc<dyn Bucket>,
    /// It ends with a slash.
    pub folder: &'static str,
}

impl SplitBucket {
    fn store_of(&self, key: &str) -> &dyn Bucket {
        if key.starts_with(self.folder) { &*self.wal } else { &*self.bucket }
    }
}

impl Bucket for SplitBucket {
    fn url(&self) -> &str {
        self.bucket.url()
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.store_of(key).create(key, bytes)
    }

    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.store_of(key).create_hedged(key, bytes)
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        self.store_of(key).upload(key)
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        self.store_of(key).get(key, range)
    }

    fn get_at_once(&self, reads: &[ObjectRead]) -> io::Result<Option<Vec<Option<Bytes>>>> {
        let is_in_wal = reads.iter().all(|read| read.key.starts_with(self.folder));
        if is_in_wal { self.wal.get_at_once(reads) } else { Ok(None) }
    }

    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        self.store_of(key).size(key)
    }

    fn list(&self, folder: &str, after: &str) -> io::Result<Vec<Object>> {
        self.store_of(folder).list(folder, after)
    }

    fn delete(&self, keys: &[String]) -> io::Result<()> {
        let (slots, others): (Vec<_>, Vec<_>) =
            keys.iter().cloned().partition(|key| key.starts_with(self.folder));
        let mut shares = [others, slots].into_iter().filter(|keys| !keys.is_empty());
        shares.try_for_each(|keys| self.store_of(&keys[0]).delete(&keys))
    }

    fn properties(&self) -> Properties {
        let mut properties = self.bucket.properties();
        for (class, count) in self.wal.properties().requests {
            *properties.requests.entry(class).or_default() += count;
        }
        properties
    }

    fn note_durable(&self, object: Object) {
        self.store_of(&object.key).note_durable(object);
    }

    fn has_wal(&self) -> bool {
        true
    }

    fn has_database(&self) -> bool {
        self.wal.has_database()
    }
}
