//! Retries and parallel requests.

use crate::bucket::{Bucket, Object, ObjectRead, Undeleted};
use crate::clock::{Clock, ClockSkew, SystemClock};
use crate::listing::PagedListing;
use crate::lost_writes::LostWrites;
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// How long a request is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// Some stores accept only one write per second to a key (C-05).
const MAX_PAUSE: Duration = Duration::from_millis(1100);
/// After a database failover, the leader must write again before a replica considers it unresponsive.
const MAX_PAUSE_WITH_DATABASE: Duration = Duration::from_millis(250);

/// Wraps a bucket and retries failed requests for ten seconds.
#[derive(Clone, Debug)]
pub struct Client {
    /// Makes single attempts.
    pub bucket: Arc<dyn Bucket>,
    /// Measures pauses and leases.
    pub clock: Arc<dyn Clock>,
    /// The number of threads of [`Client::in_parallel`]. With 1, requests have a fixed order.
    pub parallelism: usize,
}

impl Client {
    /// A client with the system's clock.
    pub fn new(bucket: Arc<dyn Bucket>) -> Client {
        Client { bucket, clock: Arc::new(SystemClock), parallelism: 32 }
    }

    /// Starts the backoff for a new series of attempts.
    pub fn backoff(&self) -> Backoff<'_> {
        let max_pause = if self.bucket.has_database() { MAX_PAUSE_WITH_DATABASE } else { MAX_PAUSE };
        Backoff {
            clock: &*self.clock,
            deadline: self.clock.now() + RETRY_TIMEOUT,
            pause: FIRST_PAUSE,
            max_pause,
        }
    }

    /// Repeats an attempt until it succeeds. After the timeout, returns its last error.
    pub fn retry<T>(&self, attempt: impl Fn(&dyn Bucket) -> io::Result<T>) -> io::Result<T> {
        let mut backoff = self.backoff();
        loop {
            match attempt(&*self.bucket) {
                Err(error) if !backoff.has_timed_out() && LostWrites::of(&error).is_none() => backoff.pause(),
                result => return result,
            }
        }
    }

    /// Like [`Client::retry`], but returns configuration errors immediately.
    pub fn retry_transient<T>(&self, attempt: impl Fn(&dyn Bucket) -> io::Result<T>) -> io::Result<T> {
        self.retry(|bucket| match attempt(bucket) {
            Err(error) if !is_refusal(&error) => Err(error),
            result => Ok(result),
        })?
    }

    /// Reads an object that must exist. A range that the store returns incompletely is read again.
    pub fn read(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Bytes> {
        let found = self.retry(|bucket| match (bucket.get(key, range.clone())?, &range) {
            (Some(bytes), Some(range)) if bytes.len() as u64 != range.end - range.start => {
                Err(io::Error::other(format!("{key}: {} bytes were returned for {range:?}", bytes.len())))
            }
            (found, _) => Ok(found),
        });
        found?.ok_or_else(|| not_found(key))
    }

    /// As [`Client::read`], in one request or in parallel ones.
    pub fn read_all(&self, reads: &[ObjectRead]) -> io::Result<Vec<Bytes>> {
        let Some(found) = self.retry(|bucket| bucket.get_at_once(reads))? else {
            return self.in_parallel(reads, |read| self.read(&read.key, read.range.clone()));
        };
        reads
            .iter()
            .zip(found)
            .map(|(read, bytes)| {
                bytes.filter(|bytes| read.is_met_by(bytes)).ok_or_else(|| not_found(&read.key))
            })
            .collect()
    }

    /// As [`Client::read_all`], for objects that need not exist.
    pub fn get_all(&self, reads: &[ObjectRead]) -> io::Result<Vec<Option<Bytes>>> {
        match self.retry(|bucket| bucket.get_at_once(reads))? {
            Some(found) => Ok(found),
            None => {
                self.in_parallel(reads, |read| self.retry(|bucket| bucket.get(&read.key, read.range.clone())))
            }
        }
    }

    /// Like [`Bucket::list`], but sorted by key (C-35). Each page is retried separately.
    pub fn list(&self, folder: &str, after: &str) -> io::Result<Vec<Object>> {
        let mut listing = PagedListing::new(folder, after);
        loop {
            if let Some(objects) = self.advance(&mut listing)? {
                return Ok(objects);
            }
        }
    }

    /// Requests the next page. After the last page, returns all objects. The listing can be resumed after an error.
    pub fn advance(&self, listing: &mut PagedListing) -> io::Result<Option<Vec<Object>>> {
        let PagedListing { folder, after, token, .. } = &*listing;
        let page = self.retry(|bucket| bucket.list_page(folder, after, token.as_deref()))?;
        Ok(listing.add(page))
    }

    /// Like [`Bucket::delete_each`], but retries the keys that failed. Configuration errors are not retried.
    pub fn delete_each(&self, mut keys: Vec<String>) -> Option<Undeleted> {
        let mut backoff = self.backoff();
        loop {
            let undeleted = match self.bucket.delete_each(&keys) {
                Ok(undeleted) => undeleted?,
                Err(error) => Undeleted { keys, error },
            };
            if backoff.has_timed_out() || is_refusal(&undeleted.error) {
                return Some(undeleted);
            }
            keys = undeleted.keys;
            backoff.pause();
        }
    }

    /// How this machine's clock differs from the store's. None until a response has shown the store's time.
    pub fn clock_skew(&self) -> Option<ClockSkew> {
        Some(ClockSkew::between(self.clock.wall(), self.bucket.properties().date?))
    }

    /// Calls `request` for all items, and returns the results in their order, or the first error.
    pub fn in_parallel<I: Sync, T: Send, E: Send + From<io::Error>>(
        &self,
        items: &[I],
        request: impl Fn(&I) -> Result<T, E> + Sync,
    ) -> Result<Vec<T>, E> {
        let run = |share: &[I]| share.iter().map(&request).collect::<Result<Vec<T>, E>>();
        if self.parallelism.min(items.len()) <= 1 {
            return run(items);
        }
        std::thread::scope(|scope| {
            let shares = items.chunks(items.len().div_ceil(self.parallelism));
            let threads =
                shares.map(|share| std::thread::Builder::new().spawn_scoped(scope, move || run(share)));
            let mut results = Vec::with_capacity(items.len());
            for thread in threads.collect::<io::Result<Vec<_>>>()? {
                results.extend(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
            }
            Ok(results)
        })
    }
}

/// Whether the configuration causes the error, so that another attempt would fail too.
fn is_refusal(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidInput, NotFound, PermissionDenied, Unsupported};
    matches!(error.kind(), NotFound | PermissionDenied | Unsupported | InvalidInput)
}

fn not_found(key: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{key} is not in the bucket"))
}

/// Pauses that double from 20 ms to at most 1.1 s, before jitter.
#[derive(Debug)]
pub struct Backoff<'a> {
    clock: &'a dyn Clock,
    deadline: Duration,
    pause: Duration,
    max_pause: Duration,
}

impl Backoff<'_> {
    /// Whether ten seconds have passed since the first attempt, with at least one retry.
    pub fn has_timed_out(&self) -> bool {
        self.pause > FIRST_PAUSE && self.clock.now() >= self.deadline
    }

    /// Sleeps until the next attempt.
    pub fn pause(&mut self) {
        self.clock.sleep(self.clock.with_jitter(self.pause));
        self.pause = (self.pause * 2).min(self.max_pause);
    }
}
