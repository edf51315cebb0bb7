//! The interface of an object store.

use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::time::SystemTime;

/// The objects below one prefix of a bucket. Keys are relative to the prefix.
///
/// An error means that the outcome is unknown: the request may have taken effect, or may do so later (C-03).
pub trait Bucket: std::fmt::Debug + Send + Sync {
    /// The bucket and the prefix, for messages.
    fn url(&self) -> &str;
    /// Creates an object unless the key already exists (C-01).
    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation>;
    /// Like [`Bucket::create`], but may duplicate a slow request, so an existing object may be the caller's own.
    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.create(key, bytes)
    }
    /// Begins a multipart upload to a key that no other writer uses.
    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>>;
    /// Reads an object, or a non-empty range inside it. None if the key has no object.
    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>>;
    /// The size of a non-empty object in bytes. None if the key has no object. The default reads the whole object.
    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        Ok(self.get(key, None)?.map(|bytes| bytes.len() as u64))
    }
    /// Batches several [`Bucket::get`] calls into one request. `None` if the store does not support that.
    fn get_at_once(&self, _reads: &[ObjectRead]) -> io::Result<Option<Vec<Option<Bytes>>>> {
        Ok(None)
    }
    /// One page of the objects below `folder`, which ends with a slash, whose keys sort after `after`. The order is
    /// arbitrary, and a store without `start-after` returns the earlier keys too. `token` is from the previous page.
    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page>;
    /// All pages of [`Bucket::list_page`]. It suits short listings, because it fails as a whole if one page does.
    fn list(&self, folder: &str, after: &str) -> io::Result<Vec<Object>> {
        let Page { mut objects, mut next } = self.list_page(folder, after, None)?;
        while let Some(token) = next {
            let page = self.list_page(folder, after, Some(&token))?;
            objects.extend(page.objects);
            next = page.next;
        }
        Ok(objects)
    }
    /// Deletes up to 1,000 objects, and returns those that may still exist. A key without an object is no error.
    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>>;
    /// As [`Bucket::delete_each`], but fails unless all objects are gone.
    fn delete(&self, keys: &[String]) -> io::Result<()> {
        self.delete_each(keys)?.map_or(Ok(()), |undeleted| Err(undeleted.error))
    }
    /// What the responses so far have shown about the store.
    fn properties(&self) -> Properties;
    /// Whether the log's slots are kept in a second, fast store.
    fn has_wal(&self) -> bool {
        false
    }
    /// Whether that store is a database, whose requests cost nothing.
    fn has_database(&self) -> bool {
        false
    }
    /// Records that another node has seen this object as durable. If a database lacks it, all creates fail (C-41).
    fn note_durable(&self, _object: Object) {}
}

/// The arguments of [`Bucket::get`].
#[derive(Clone, Debug)]
pub struct ObjectRead {
    /// Relative to the prefix.
    pub key: String,
    /// None for the whole object.
    pub range: Option<Range<u64>>,
}

impl ObjectRead {
    /// Whether a response has as many bytes as were asked for.
    pub(crate) fn is_met_by(&self, bytes: &[u8]) -> bool {
        self.range.as_ref().is_none_or(|range| range.end - range.start == bytes.len() as u64)
    }
}

/// A multipart upload. Dropping it before it is complete aborts it.
pub trait Upload: Send + Sync {
    /// Uploads a part. Parts count from 0, and all but the last have at least 5 MiB.
    fn put_part(&self, number: usize, bytes: &Bytes) -> io::Result<()>;
    /// Makes the object visible.
    fn complete(&self) -> io::Result<()>;
    /// Discards the parts.
    fn abort(&self) -> io::Result<()>;
}

/// The known outcomes of [`Bucket::create`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Creation {
    /// HTTP 200.
    Created,
    /// HTTP 304, 409 or 412. After a 409 the key may still be free, so only a read can tell (C-04).
    Exists,
}

/// An entry of a listing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    /// Relative to the prefix.
    pub key: String,
    /// In bytes.
    pub size: u64,
}

/// A part of a listing.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// It may be empty although further pages follow.
    pub objects: Vec<Object>,
    /// The token of the next page; none on the last one.
    pub next: Option<String>,
}

/// The objects that a deletion has left behind.
#[derive(Debug)]
pub struct Undeleted {
    /// Never empty.
    pub keys: Vec<String>,
    /// The first error.
    pub error: io::Error,
}

/// What is known about a store from the requests so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties {
    /// The store's clock: the `Date` header of a recent response, plus the time that has passed since.
    pub date: Option<SystemTime>,
    /// A lifecycle rule will delete an object that was written or read.
    pub expires_objects: bool,
    /// Object lock retains an object that was read.
    pub locks_objects: bool,
    /// Deleted objects remain as versions.
    pub keeps_versions: bool,
    /// Objects are encrypted with SSE-KMS but without an S3 Bucket Key, so each read and write is a KMS request too.
    pub lacks_bucket_key: bool,
    /// The bucket's region, if the store has reported it in an error response.
    pub region: Option<String>,
    /// The number of requests by the class in which S3 bills them: `put`, `get`, `list` and `delete`.
    pub requests: std::collections::BTreeMap<&'static str, u64>,
    /// The number of throttling responses (HTTP 429 or 503).
    pub throttled_requests: u64,
    /// The bytes in the bodies of requests.
    pub sent_bytes: u64,
    /// The bytes in the bodies of responses, according to their `Content-Length`.
    pub received_bytes: u64,
}

impl Properties {
    /// A warning for each setting of the bucket that makes it cost more than it needs to.
    pub fn cost_warnings(&self) -> impl Iterator<Item = &'static str> {
        let versions = "the bucket has versioning enabled, so deleted objects continue to cost money, and deleted \
            records remain readable in them: turn it off, or expire noncurrent versions";
        let kms = "the bucket uses SSE-KMS without an S3 Bucket Key, so KMS bills every read and write too: \
            enable the Bucket Key";
        self.keeps_versions.then_some(versions).into_iter().chain(self.lacks_bucket_key.then_some(kms))
    }
}
