//! A bucket in memory with a virtual clock, for tests and simulation. Its faults follow from a seed: requests fail,
//! responses are lost, writes arrive twice or after later requests, ranges are cut short, and listings are unsorted.
//! On request, listings begin with an empty page, responses have wrong dates, and objects cannot be deleted.

use crate::bucket::{Bucket, Creation, Object, Page, Properties, Undeleted, Upload};
use crate::client::Client;
use crate::clock::Clock;
use crate::dates::Dates;
use bytes::Bytes;
use ottla_sync::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

/// As in S3.
const PAGE_KEYS: usize = 1000;

/// One process's connection to a bucket in memory. Clones share the connection.
#[derive(Clone)]
pub struct MemoryBucket {
    store: Arc<Mutex<Store>>,
    remaining_requests: Arc<AtomicI64>,
    delay: Arc<dyn Fn(&str) + Send + Sync>,
    gateways: Option<Arc<Gateways>>,
}

/// Gateways in front of the store, one of which has a wrong clock, as one process sees them.
struct Gateways {
    wrong_date: SystemTime,
    process_clock: Arc<dyn Clock>,
    /// Their steady time is always zero, because the store's date does not advance.
    dates: Mutex<Dates>,
}

/// A defect for which the probe must reject a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A create replaces an existing object.
    IgnoresCondition,
    /// Listings lack objects.
    StaleListing,
    /// A read of a range begins at the start of the object.
    IgnoresOffset,
    /// Deleted objects remain.
    IgnoresDeletes,
    /// A lifecycle rule deletes objects.
    ExpiresObjects,
    /// The clock shows 1970.
    WrongClock,
}

struct Store {
    objects: BTreeMap<String, Bytes>,
    /// Creates that take effect later.
    late: Vec<(String, Bytes)>,
    random: fastrand::Rng,
    faults_per_mille: u64,
    flaw: Option<Flaw>,
    /// The keys that cannot be deleted.
    held: Vec<String>,
    held_per_mille: u64,
    seed: u64,
    sends_empty_pages: bool,
    date: Option<SystemTime>,
    now: Duration,
    requests: BTreeMap<&'static str, u64>,
}

impl Store {
    fn has_fault(&mut self) -> bool {
        self.random.u64(..1000) < self.faults_per_mille
    }

    fn is_held(&self, key: &str) -> bool {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((self.seed, key));
        self.held.iter().any(|held| held == key)
            || (hash % 1000 < self.held_per_mille && self.objects.contains_key(key))
    }

    fn create(&mut self, key: String, bytes: Bytes) -> Creation {
        if self.objects.contains_key(&key) && self.flaw != Some(Flaw::IgnoresCondition) {
            return Creation::Exists;
        }
        self.objects.insert(key, bytes);
        Creation::Created
    }
}

impl MemoryBucket {
    /// An empty bucket without faults.
    pub fn new(seed: u64) -> MemoryBucket {
        let store = Store {
            objects: BTreeMap::new(),
            late: Vec::new(),
            random: fastrand::Rng::with_seed(seed),
            faults_per_mille: 0,
            flaw: None,
            held: Vec::new(),
            held_per_mille: 0,
            seed,
            sends_empty_pages: false,
            date: None,
            now: Duration::ZERO,
            requests: BTreeMap::new(),
        };
        MemoryBucket {
            store: Arc::new(Mutex::new(store)),
            remaining_requests: Arc::new(i64::MAX.into()),
            delay: Arc::new(|_| {}),
            gateways: None,
        }
    }

    /// Another connection. `delay` is called with the key before each request takes effect, and again after it.
    pub fn connect(&self, delay: impl Fn(&str) + Send + Sync + 'static) -> MemoryBucket {
        MemoryBucket {
            store: Arc::clone(&self.store),
            remaining_requests: Arc::new(i64::MAX.into()),
            delay: Arc::new(delay),
            gateways: None,
        }
    }

    /// The same connection, on which a third of the responses have `wrong_date` instead of the store's date.
    #[must_use]
    pub fn with_wrong_dates(&self, wrong_date: SystemTime, process_clock: Arc<dyn Clock>) -> MemoryBucket {
        let gateways = Gateways { wrong_date, process_clock, dates: Mutex::default() };
        MemoryBucket { gateways: Some(Arc::new(gateways)), ..self.clone() }
    }

    /// A client with the virtual clock and without threads.
    pub fn client(&self) -> Client {
        Client { bucket: Arc::new(self.clone()), clock: Arc::new(self.clone()), parallelism: 1 }
    }

    /// Sets the probability of each kind of fault, for all connections.
    pub fn set_faults(&self, per_mille: u64) {
        self.store().faults_per_mille = per_mille;
    }

    /// Gives the store a permanent defect.
    pub fn set_flaw(&self, flaw: Flaw) {
        self.store().flaw = Some(flaw);
    }

    /// Refuses to delete these keys, as if they had a legal hold.
    pub fn set_held(&self, keys: Vec<String>) {
        self.store().held = keys;
    }

    /// Refuses to delete this share of all objects. The seed decides which ones.
    pub fn set_held_share(&self, per_mille: u64) {
        self.store().held_per_mille = per_mille;
    }

    /// Whether the store refuses to delete this object.
    pub fn is_held(&self, key: &str) -> bool {
        self.store().is_held(key)
    }

    /// Makes every listing begin with an empty page, as Azure's may.
    pub fn send_empty_pages(&self) {
        self.store().sends_empty_pages = true;
    }

    /// Sets the time in the store's responses. This time does not advance.
    pub fn set_date(&self, date: SystemTime) {
        self.store().date = Some(date);
    }

    /// Lets this many more requests reach the store, the last one without a response. Later requests fail.
    pub fn disconnect_after(&self, requests: u32) {
        self.remaining_requests.store(requests.into(), Relaxed);
    }

    /// Whether the next request reaches the store.
    pub fn is_connected(&self) -> bool {
        self.remaining_requests.load(Relaxed) > 0
    }

    /// Applies all creates that have timed out but are still in flight.
    pub fn complete_late_writes(&self) {
        let mut store = self.store();
        while let Some((key, bytes)) = store.late.pop() {
            store.create(key, bytes);
        }
    }

    /// Reads or changes the objects without a request.
    pub fn with_objects<T>(&self, access: impl FnOnce(&mut BTreeMap<String, Bytes>) -> T) -> T {
        access(&mut self.store().objects)
    }

    fn store(&self) -> MutexGuard<'_, Store> {
        self.store.lock()
    }

    /// A request to another store, over this connection.
    pub(crate) fn round_trip<T>(&self, effect: impl FnOnce() -> T) -> io::Result<T> {
        self.request("other", "", |_| effect())
    }

    fn request<T>(
        &self,
        class: &'static str,
        key: &str,
        effect: impl FnOnce(&mut Store) -> T,
    ) -> io::Result<T> {
        (self.delay)(key);
        let mut store = self.store();
        if self.remaining_requests.fetch_sub(1, Relaxed) <= 0 || store.has_fault() {
            return Err(io::Error::other("503 Slow Down"));
        }
        *store.requests.entry(class).or_default() += 1;
        let index = store.random.usize(..40);
        if index < store.late.len() {
            let (key, bytes) = store.late.swap_remove(index);
            store.create(key, bytes);
        }
        let response = effect(&mut store);
        if let Some((gateways, date)) = self.gateways.as_ref().zip(store.date) {
            let date = if store.random.u8(..3) == 0 { gateways.wrong_date } else { date };
            gateways.dates.lock().add(date, Duration::ZERO, gateways.process_clock.wall());
        }
        let is_lost = store.has_fault() || !self.is_connected();
        drop(store);
        (self.delay)(key);
        if is_lost { Err(io::ErrorKind::TimedOut.into()) } else { Ok(response) }
    }
}

impl Bucket for MemoryBucket {
    fn url(&self) -> &str {
        "a bucket in memory"
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.request("put", key, |store| {
            if !store.has_fault() {
                return Ok(store.create(key.to_owned(), bytes.clone()));
            }
            if store.random.bool() {
                // HTTP 409, because of a concurrent request that then fails.
                return Ok(Creation::Exists);
            }
            store.late.push((key.to_owned(), bytes.clone()));
            Err(io::ErrorKind::TimedOut.into())
        })?
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        self.request("put", key, |_| {})?;
        Ok(Box::new(MemoryUpload { bucket: self.clone(), key: key.to_owned(), parts: Mutex::default() }))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        self.request("get", key, |store| {
            let bytes = store.objects.get(key)?.clone();
            let Some(range) = range else { return Some(bytes) };
            let start = if store.flaw == Some(Flaw::IgnoresOffset) { 0 } else { range.start as usize };
            let end = start + range.count() - usize::from(store.has_fault());
            Some(bytes.slice(start.min(bytes.len())..end.min(bytes.len())))
        })
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        self.request("list", folder, |store| {
            if store.sends_empty_pages && token.is_none() {
                return Page { objects: Vec::new(), next: Some(after.max(folder).to_owned()) };
            }
            let start = Bound::Excluded(token.unwrap_or(after.max(folder)));
            let found = store.objects.range::<str, _>((start, Bound::Unbounded));
            let found = found.take_while(|(key, _)| key.starts_with(folder));
            let mut found = found.skip(usize::from(store.flaw == Some(Flaw::StaleListing)));
            let page = found.by_ref().take(PAGE_KEYS);
            let mut objects: Vec<_> =
                page.map(|(key, bytes)| Object { key: key.clone(), size: bytes.len() as u64 }).collect();
            let next = found.next().and(objects.last()).map(|last| last.key.clone());
            store.random.shuffle(&mut objects);
            Page { objects, next }
        })
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        self.request("delete", "", |store| {
            let (held, others): (Vec<_>, Vec<_>) = keys.iter().cloned().partition(|key| store.is_held(key));
            for key in others.iter().filter(|_| store.flaw != Some(Flaw::IgnoresDeletes)) {
                store.objects.remove(key);
            }
            (!held.is_empty())
                .then(|| Undeleted { keys: held, error: io::ErrorKind::PermissionDenied.into() })
        })
    }

    fn properties(&self) -> Properties {
        let store = self.store();
        let date = match &self.gateways {
            Some(gateways) => gateways.dates.lock().current(Duration::ZERO, gateways.process_clock.wall()),
            None => store.date,
        };
        Properties {
            date: (store.flaw == Some(Flaw::WrongClock)).then_some(SystemTime::UNIX_EPOCH).or(date),
            expires_objects: store.flaw == Some(Flaw::ExpiresObjects),
            requests: store.requests.clone(),
            ..Properties::default()
        }
    }
}

impl Clock for MemoryBucket {
    fn now(&self) -> Duration {
        self.store().now
    }

    fn sleep(&self, span: Duration) {
        self.store().now += span;
    }
}

impl std::fmt::Debug for MemoryBucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.url())
    }
}

struct MemoryUpload {
    bucket: MemoryBucket,
    key: String,
    parts: Mutex<BTreeMap<usize, Bytes>>,
}

impl Upload for MemoryUpload {
    fn put_part(&self, number: usize, bytes: &Bytes) -> io::Result<()> {
        self.bucket.request("put", &self.key, |_| {
            self.parts.lock().insert(number, bytes.clone());
        })
    }

    fn complete(&self) -> io::Result<()> {
        let parts: Vec<_> = self.parts.lock().values().cloned().collect();
        self.bucket.request("put", &self.key, |store| {
            drop(store.objects.insert(self.key.clone(), parts.concat().into()))
        })
    }

    fn abort(&self) -> io::Result<()> {
        self.bucket.request("delete", &self.key, |_| {})
    }
}
