//! What the calls of the schema registry share. It takes no memory until it is used.

use ottla_registry_formats::{Schema, SchemaError};
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tokio::sync::{MutexGuard, OwnedMutexGuard, Semaphore, SemaphorePermit};

/// The cache of parsed schemas takes this fraction of the memory limit, up to [`MAX_CACHE_BYTES`].
const CACHE_SHARE: usize = 8;
const MAX_CACHE_BYTES: usize = 512 << 20;
/// Parsing or compiling one schema may take this fraction of the memory limit.
const LARGE_SCHEMA_SHARE: usize = 4;
/// A schema that takes at most this fraction is small, and need not wait for others.
const SMALL_SCHEMA_SHARE: usize = 64;
/// The memory of an entry of the cache without its texts and its schema, in bytes.
const ENTRY_BYTES: usize = 256;
/// The most schemas of requests that are parsed or compared at a time.
const MAX_EXAMINATIONS: usize = 8;
/// The most changes that a replica forwards at a time. Each has a connection to the leader.
const MAX_FORWARDED: usize = 64;

/// A stored schema after parsing.
pub(crate) type ParseOutcome = Result<Arc<Schema>, SchemaError>;

#[derive(Debug)]
pub(crate) struct RegistryResources {
    pub(crate) cache: SchemaCache,
    memory_limit: usize,
    /// Each lets one large schema through: of a request, out of the store, and into a validator. A task may hold the
    /// first or the last while it waits for the second.
    large_candidate: Arc<tokio::sync::Mutex<()>>,
    large_stored: tokio::sync::Mutex<()>,
    large_validator: tokio::sync::Mutex<()>,
    examinations: Semaphore,
    forwarded: Semaphore,
    subjects: Mutex<BTreeMap<String, Weak<tokio::sync::Mutex<()>>>>,
}

impl RegistryResources {
    pub(super) fn new(memory_limit: u64) -> RegistryResources {
        let memory_limit = usize::try_from(memory_limit).unwrap_or(usize::MAX);
        RegistryResources {
            cache: SchemaCache::new(MAX_CACHE_BYTES.min(memory_limit / CACHE_SHARE)),
            memory_limit,
            large_candidate: Arc::default(),
            large_stored: tokio::sync::Mutex::default(),
            large_validator: tokio::sync::Mutex::default(),
            examinations: Semaphore::new(MAX_EXAMINATIONS),
            forwarded: Semaphore::new(MAX_FORWARDED),
            subjects: Mutex::default(),
        }
    }

    /// The memory that a schema may take without waiting for its turn, in bytes.
    pub(crate) fn small_schema_bytes(&self) -> usize {
        self.memory_limit / SMALL_SCHEMA_SHARE
    }

    /// The memory that a schema may take in its turn, in bytes.
    pub(crate) fn large_schema_bytes(&self) -> usize {
        self.memory_limit / LARGE_SCHEMA_SHARE
    }

    pub(crate) async fn large_candidate_turn(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.large_candidate).lock_owned().await
    }

    pub(crate) async fn large_stored_turn(&self) -> MutexGuard<'_, ()> {
        self.large_stored.lock().await
    }

    pub(crate) async fn large_validator_turn(&self) -> MutexGuard<'_, ()> {
        self.large_validator.lock().await
    }

    /// Waits until the call may parse the schema of its request.
    pub(crate) async fn examination_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.examinations.acquire().await.ok()
    }

    /// Waits until the call may connect to the leader.
    pub(crate) async fn forwarding_permit(&self) -> Option<SemaphorePermit<'_>> {
        self.forwarded.acquire().await.ok()
    }

    /// Waits for the earlier registrations of a subject, so that they do not outdate each other's comparisons.
    pub(crate) async fn lock_subject(&self, subject: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut subjects = self.subjects.lock();
            subjects.retain(|_, lock| lock.strong_count() > 0);
            let lock = subjects.get(subject).and_then(Weak::upgrade).unwrap_or_default();
            subjects.insert(subject.to_owned(), Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }
}

/// The stored schemas that were parsed last. One that would fill more than half of it has a place of its own, so that
/// it does not push out the schemas of all other topics.
///
/// The key is the address of the stored text. Each stored schema has its own, and the entry keeps it allocated. So a
/// schema that is imported under the id of a deleted one never finds that one's entry.
#[derive(Debug)]
pub(crate) struct SchemaCache {
    max_bytes: usize,
    entries: Mutex<CacheEntries>,
}

#[derive(Debug, Default)]
struct CacheEntries {
    by_address: BTreeMap<usize, CacheEntry>,
    /// The addresses by the time of their last use.
    by_use: BTreeMap<u64, usize>,
    /// Counts the uses.
    time: u64,
    bytes: usize,
    /// With its address. It does not count towards `bytes`.
    oversized: Option<(usize, CacheEntry)>,
}

#[derive(Debug)]
struct CacheEntry {
    _text: Arc<str>,
    outcome: ParseOutcome,
    bytes: usize,
    last_use: u64,
}

impl SchemaCache {
    fn new(max_bytes: usize) -> SchemaCache {
        SchemaCache { max_bytes, entries: Mutex::default() }
    }

    pub(crate) fn max_bytes(&self) -> usize {
        self.max_bytes
    }

    /// Makes room for parsing another large schema.
    pub(crate) fn drop_oversized(&self) {
        let oversized = self.entries.lock().oversized.take();
        drop(oversized);
    }

    pub(crate) fn get(&self, text: &Arc<str>) -> Option<ParseOutcome> {
        let address = text.as_ptr().addr();
        let CacheEntries { by_address, by_use, time, oversized, .. } = &mut *self.entries.lock();
        if let Some((_, entry)) = oversized.as_ref().filter(|(own, _)| *own == address) {
            return Some(entry.outcome.clone());
        }
        let entry = by_address.get_mut(&address)?;
        if entry.last_use != *time {
            *time += 1;
            by_use.remove(&std::mem::replace(&mut entry.last_use, *time));
            by_use.insert(*time, address);
        }
        Some(entry.outcome.clone())
    }

    pub(crate) fn insert(&self, text: &Arc<str>, outcome: ParseOutcome) {
        let parsed = outcome.as_ref().map_or_else(|error| error.to_string().len(), |schema| schema.memory());
        let bytes = ENTRY_BYTES + text.len() + parsed;
        let address = text.as_ptr().addr();
        // Dropped after the lock is released.
        let mut evicted = Vec::new();
        let mut entries = self.entries.lock();
        if entries.by_address.contains_key(&address) {
            return;
        }
        if bytes > self.max_bytes / 2 {
            let entry = CacheEntry { _text: Arc::clone(text), outcome, bytes, last_use: 0 };
            evicted.extend(entries.oversized.replace((address, entry)).map(|(_, entry)| entry));
            return;
        }
        while entries.bytes + bytes > self.max_bytes
            && let Some((_, oldest)) = entries.by_use.pop_first()
            && let Some(entry) = entries.by_address.remove(&oldest)
        {
            entries.bytes -= entry.bytes;
            evicted.push(entry);
        }
        entries.time += 1;
        entries.bytes += bytes;
        let last_use = entries.time;
        entries.by_use.insert(last_use, address);
        entries.by_address.insert(address, CacheEntry { _text: Arc::clone(text), outcome, bytes, last_use });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_forgets_the_least_recently_used_schema_and_tells_equal_texts_apart() {
        let cache = SchemaCache::new(2 * (ENTRY_BYTES + 100));
        let texts: [Arc<str>; 4] = [100, 100, 100, 5000].map(|bytes| "x".repeat(bytes).into());
        let insert = |index: usize| cache.insert(&texts[index], Err(SchemaError::Invalid(String::new())));
        let kept = || texts.each_ref().map(|text| cache.get(text).is_some());
        insert(0);
        insert(1);
        assert!(cache.get(&texts[0]).is_some());
        insert(2);
        assert_eq!(kept(), [true, false, true, false]);
        insert(3);
        assert_eq!(kept(), [true, false, true, true]);
        cache.drop_oversized();
        assert_eq!(kept(), [true, false, true, false]);
    }
}
