//! The checks of the probe, one for each step.

use super::error::ProbeError;
use crate::bucket::{Bucket, Creation, Upload};
use crate::client::Client;
use crate::scratch;
use crate::service::Right;
use bytes::Bytes;
use std::io::{self, ErrorKind};
use std::ops::Range;

const DELETION_ATTEMPTS: usize = 4;
/// The same part size as in run uploads.
const PART_BYTES: usize = 8 << 20;

pub(super) struct Checks<'a> {
    pub(super) client: &'a Client,
    other_endpoints: &'a [Client],
    pub(super) folder: String,
    /// The keys that may have an object.
    pub(super) keys: Vec<String>,
    /// The store has accepted an object.
    pub(super) has_written: bool,
}

impl<'a> Checks<'a> {
    pub(super) fn new(client: &'a Client, other_endpoints: &'a [Client]) -> Checks<'a> {
        Checks {
            client,
            other_endpoints,
            folder: scratch::new_folder(),
            keys: Vec::new(),
            has_written: false,
        }
    }

    fn new_key(&mut self, name: &str) -> String {
        let key = format!("{}{name}", self.folder);
        self.keys.push(key.clone());
        key
    }

    pub(super) fn create_first(&mut self) -> Result<(), ProbeError> {
        let key = self.new_key("0");
        let body = Bytes::from_static(b"0123456789");
        let created = self.client.retry_transient(|bucket| bucket.create(&key, &body));
        self.has_written = created.is_ok();
        let properties = self.client.bucket.properties();
        if created.is_err() {
            // A wrong clock also makes signatures invalid.
            self.clock()?;
        }
        match (created, properties.region) {
            (Err(error), Some(region)) if error.kind() == ErrorKind::InvalidInput => {
                Err(ProbeError::Setting(format!(
                    "the bucket is in the region {region}: set AWS_REGION={region} ({error})"
                )))
            }
            (created, _) => Ok(created.map(drop)?),
        }
    }

    pub(super) fn read_and_list(&mut self) -> Result<(), ProbeError> {
        let client = self.client;
        let first = format!("{}0", self.folder);
        let second = self.new_key("1");
        let is_listed = |key: &str, after: &str| {
            let listing = client.retry_transient(|bucket| bucket.list(&self.folder, after));
            let listing = listing.map_err(|error| ProbeError::of(error, "listing", Right::List))?;
            Ok::<_, ProbeError>(listing.iter().any(|object| object.key == key))
        };
        require(is_listed(&first, "")?, "a new object was not listed")?;
        let range = get(client, &first, Some(3..6))?;
        require(range.as_deref() == Some(b"345"), "a range read returned the wrong bytes")?;
        let missing = client
            .retry_transient(|bucket| bucket.get(&second, None))
            .map_err(|error| ProbeError::of(error, "reading a nonexistent key", Right::ReadMissing))?;
        require(missing.is_none(), "reading a nonexistent key returned an object")?;
        let other = Bytes::from_static(b"other");
        create(client, &second, &other)?;
        // A store that ignores start-after does no harm, because the client filters.
        require(is_listed(&second, &first)?, "a listing with start-after omitted a later object")?;
        require(create(client, &first, &other)? == Creation::Exists, "a conditional PUT replaced an object")
    }

    /// A create or delete that timed out may still take effect later, so even a correct store can fail an attempt. Each
    /// attempt therefore uses its own key, and a store is only rejected if it fails them all.
    pub(super) fn delete(&mut self) -> Result<(), ProbeError> {
        let [first, second] = [b"1", b"2"].map(|body| Bytes::from_static(body));
        for attempt in 0..DELETION_ATTEMPTS {
            let key = self.new_key(&format!("deleted-{attempt}"));
            create(self.client, &key, &first)?;
            // The log deletes many keys at once, and some of them twice.
            let keys = [format!("{key}-absent"), key.clone()];
            let deleted = self.client.retry_transient(|bucket| bucket.delete(&keys));
            deleted.map_err(|error| ProbeError::of(error, "deleting objects", Right::Delete))?;
            create(self.client, &key, &second)?;
            if get(self.client, &key, None)?.as_ref() == Some(&second) {
                return Ok(());
            }
        }
        Err(ProbeError::Guarantee("a deleted key could not be created again".to_owned()))
    }

    pub(super) fn upload(&mut self, size: usize) -> Result<(), ProbeError> {
        let key = self.new_key("upload");
        // The pattern's period is prime, so reordering the parts changes the content.
        let period: Vec<u8> = (0..251).collect();
        let body = Bytes::from(period.repeat(size.div_ceil(period.len()))).slice(..size);
        let upload = self.upload_parts(&key, &body)?;
        let completed = self.client.retry_transient(|_| upload.complete());
        completed.map_err(|error| ProbeError::of(error, "completing a multipart upload", Right::Upload))?;
        // Read across each part boundary, and at the end of the object.
        for end in (PART_BYTES..size).step_by(PART_BYTES).chain([size]) {
            let range = end.saturating_sub(8)..size.min(end + 8);
            let found = get(self.client, &key, Some(range.start as u64..range.end as u64))?;
            require(found == Some(body.slice(range)), "reading a multipart upload returned the wrong bytes")?;
        }
        Ok(())
    }

    pub(super) fn abort(&mut self) -> Result<(), ProbeError> {
        let key = self.new_key("aborted");
        let upload = self.upload_parts(&key, &Bytes::new())?;
        let aborted = self.client.retry_transient(|_| upload.abort());
        aborted.map_err(|error| ProbeError::of(error, "aborting a multipart upload", Right::Abort))
    }

    fn upload_parts(&self, key: &str, body: &Bytes) -> Result<Box<dyn Upload>, ProbeError> {
        let refused = |error| ProbeError::of(error, "a multipart upload", Right::Upload);
        let upload = self.client.retry_transient(|bucket| bucket.upload(key)).map_err(refused)?;
        let parts: Vec<_> = body.chunks(PART_BYTES).map(|part| body.slice_ref(part)).enumerate().collect();
        let put =
            |(number, part): &(usize, Bytes)| self.client.retry_transient(|_| upload.put_part(*number, part));
        self.client.in_parallel(&parts, put).map_err(refused)?;
        Ok(upload)
    }

    /// Several compatible stores have accepted `If-None-Match` without making it atomic, so writers race for one key.
    pub(super) fn race(&mut self, number: usize, writers: u8, size: usize) -> Result<(), ProbeError> {
        let key = self.new_key(&format!("race-{number}"));
        let endpoints = std::iter::once(self.client).chain(self.other_endpoints);
        let bodies = (0..writers).map(|writer| Bytes::from(vec![writer; size]));
        let writers: Vec<_> = bodies.zip(endpoints.clone().cycle()).collect();
        let outcomes = self.client.in_parallel(&writers, |(body, endpoint)| {
            // The first writer retries when it is throttled, so that the race has a winner.
            let may_lose = body[0] > 0;
            endpoint.retry_transient(|bucket| create_in_race(bucket, &key, body, may_lose))
        })?;
        // The list is empty if the winner's response was lost.
        let winners: Vec<_> =
            writers.iter().zip(outcomes).filter(|(_, outcome)| *outcome == Creation::Created).collect();
        require(winners.len() <= 1, &format!("{} concurrent creates of one key succeeded", winners.len()))?;
        for (((body, _), _), endpoint) in winners.iter().cycle().zip(endpoints) {
            let found = get(endpoint, &key, None)?;
            require(found.as_ref() == Some(body), "a read did not return the object that was created")?;
        }
        Ok(())
    }

    pub(super) fn clock(&self) -> Result<(), ProbeError> {
        match self.client.clock_skew().filter(|skew| skew.is_excessive()) {
            Some(skew) => Err(ProbeError::Setting(format!("{skew}: synchronize the clocks"))),
            None => Ok(()),
        }
    }

    /// Rejects a bucket whose lifecycle rules delete objects, or whose object lock retains them (C-36).
    pub(super) fn settings(&self) -> Result<(), ProbeError> {
        let properties = self.client.bucket.properties();
        let why = if properties.expires_objects {
            "a lifecycle rule deletes objects under this prefix: remove it, and use retention.ms to limit the data"
        } else if properties.locks_objects {
            "object lock prevents deleting objects: choose a bucket without default retention"
        } else {
            return Ok(());
        };
        Err(ProbeError::Setting(why.to_owned()))
    }
}

/// Some stores accept only one write per second to a key, and reject the others with HTTP 429.
fn create_in_race(bucket: &dyn Bucket, key: &str, body: &Bytes, may_lose: bool) -> io::Result<Creation> {
    match bucket.create(key, body) {
        Err(error) if may_lose && error.kind() == ErrorKind::ResourceBusy => Ok(Creation::Exists),
        result => result,
    }
}

fn create(client: &Client, key: &str, bytes: &Bytes) -> io::Result<Creation> {
    client.retry_transient(|bucket| bucket.create(key, bytes))
}

fn get(client: &Client, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>, ProbeError> {
    let found = client.retry_transient(|bucket| bucket.get(key, range.clone()));
    found.map_err(|error| ProbeError::of(error, "reading an object", Right::Read))
}

fn require(holds: bool, violation: &str) -> Result<(), ProbeError> {
    if holds { Ok(()) } else { Err(ProbeError::Guarantee(violation.to_owned())) }
}
