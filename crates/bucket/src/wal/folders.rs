//! A WAL in a second bucket. Each namespace is a folder.

use super::WalStore;
use crate::bucket::{Bucket, Creation, Object, Properties, Upload};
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

    fn list(&self, folder: &str, after: &str) -> io::Result<Vec<Object>> {
        let after = if after.is_empty() { String::new() } else { self.key(after) };
        let objects = self.bucket.list(&self.key(folder), &after)?.into_iter();
        let inside = |object: Object| {
            Some(Object { key: object.key.strip_prefix(&self.prefix)?.to_owned(), ..object })
        };
        Ok(objects.filter_map(inside).collect())
    }

    fn delete(&self, keys: &[String]) -> io::Result<()> {
        self.bucket.delete(&Vec::from_iter(keys.iter().map(|key| self.key(key))))
    }

    fn properties(&self) -> Properties {
        self.bucket.properties()
    }
}
