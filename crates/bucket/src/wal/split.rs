//! A bucket and its WAL as one store.

use super::WalOutage;
use crate::bucket::{Bucket, Creation, Object, ObjectRead, Page, Properties, Undeleted, Upload};
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Sends the keys of one folder to the WAL, and all others to the bucket.
#[derive(Debug)]
pub struct SplitBucket {
    /// Stores the keys outside `folder`.
    pub bucket: Arc<dyn Bucket>,
    /// Stores the keys in `folder`.
    pub wal: Arc<dyn Bucket>,
    /// It ends with a slash.
    pub folder: &'static str,
}

impl SplitBucket {
    fn send<T>(&self, key: &str, request: impl FnOnce(&dyn Bucket) -> io::Result<T>) -> io::Result<T> {
        if key.starts_with(self.folder) {
            request(&*self.wal).map_err(WalOutage::mark)
        } else {
            request(&*self.bucket)
        }
    }
}

impl Bucket for SplitBucket {
    fn url(&self) -> &str {
        self.bucket.url()
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.send(key, |store| store.create(key, bytes))
    }

    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.send(key, |store| store.create_hedged(key, bytes))
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        self.send(key, |store| store.upload(key))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        self.send(key, |store| store.get(key, range))
    }

    fn get_at_once(&self, reads: &[ObjectRead]) -> io::Result<Option<Vec<Option<Bytes>>>> {
        let is_in_wal = reads.iter().all(|read| read.key.starts_with(self.folder));
        if is_in_wal { self.wal.get_at_once(reads).map_err(WalOutage::mark) } else { Ok(None) }
    }

    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        self.send(key, |store| store.size(key))
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        self.send(folder, |store| store.list_page(folder, after, token))
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        let (slots, others): (Vec<_>, Vec<_>) =
            keys.iter().cloned().partition(|key| key.starts_with(self.folder));
        let shares = [others, slots].into_iter().filter(|keys| !keys.is_empty());
        let failures =
            shares.filter_map(|keys| match self.send(&keys[0], |store| store.delete_each(&keys)) {
                Ok(undeleted) => undeleted,
                Err(error) => Some(Undeleted { keys, error }),
            });
        Ok(failures.reduce(|first, second| Undeleted {
            keys: [first.keys, second.keys].concat(),
            error: first.error,
        }))
    }

    fn properties(&self) -> Properties {
        let mut properties = self.bucket.properties();
        let wal = self.wal.properties();
        properties.throttled_requests += wal.throttled_requests;
        properties.sent_bytes += wal.sent_bytes;
        properties.received_bytes += wal.received_bytes;
        for (class, count) in wal.requests {
            *properties.requests.entry(class).or_default() += count;
        }
        properties
    }

    fn note_durable(&self, object: Object) {
        self.wal.note_durable(object);
    }

    fn has_wal(&self) -> bool {
        true
    }

    fn has_database(&self) -> bool {
        self.wal.has_database()
    }
}
