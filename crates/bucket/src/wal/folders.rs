//! A WAL in a second bucket. Each namespace is a folder.

use super::WalStore;
use crate::bucket::{Bucket, Creation, Object, Page, Properties, Undeleted, Upload};
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::Arc;

const OWNER: &str = "owner";

/// A bucket that has passed the probe, as a WAL.
#[derive(Debug)]
pub struct BucketWal(pub Arc<dyn Bucket>);

impl WalStore for BucketWal {
    fn url(&self) -> &str {
        self.0.url()
    }

    fn create(&self, id: u64, owner: &str) -> io::Result<()> {
        self.open(id).create(OWNER, &Bytes::from(owner.to_owned()))?;
        self.owner(id)?.map(drop).ok_or_else(|| io::Error::other("the object `owner` cannot be created"))
    }

    fn owner(&self, id: u64) -> io::Result<Option<String>> {
        Ok(self.open(id).get(OWNER, None)?.map(|owner| String::from_utf8_lossy(&owner).into_owned()))
    }

    fn open(&self, id: u64) -> Arc<dyn Bucket> {
        Arc::new(Folder { bucket: Arc::clone(&self.0), prefix: format!("wal-{id:016x}/") })
    }

    fn remove(&self, id: u64) -> io::Result<()> {
        self.open(id).delete(&[OWNER.to_owned()])
    }
}

#[derive(Debug)]
struct Folder {
    bucket: Arc<dyn Bucket>,
    prefix: String,
}

impl Folder {
    fn key(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }

    /// The inverse of [`Folder::key`].
    fn own_key(&self, key: &str) -> Option<String> {
        key.strip_prefix(&self.prefix).map(str::to_owned)
    }
}

impl Bucket for Folder {
    fn url(&self) -> &str {
        self.bucket.url()
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.bucket.create(&self.key(key), bytes)
    }

    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.bucket.create_hedged(&self.key(key), bytes)
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        self.bucket.upload(&self.key(key))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        self.bucket.get(&self.key(key), range)
    }

    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        self.bucket.size(&self.key(key))
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        let after = if after.is_empty() { String::new() } else { self.key(after) };
        let Page { objects, next } = self.bucket.list_page(&self.key(folder), &after, token)?;
        let inside = |object: Object| Some(Object { key: self.own_key(&object.key)?, ..object });
        Ok(Page { objects: objects.into_iter().filter_map(inside).collect(), next })
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        let undeleted = self.bucket.delete_each(&Vec::from_iter(keys.iter().map(|key| self.key(key))))?;
        Ok(undeleted.map(|Undeleted { keys, error }| Undeleted {
            keys: keys.iter().filter_map(|key| self.own_key(key)).collect(),
            error,
        }))
    }

    fn properties(&self) -> Properties {
        self.bucket.properties()
    }
}
