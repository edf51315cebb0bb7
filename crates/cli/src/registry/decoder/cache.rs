//! What a decoder remembers: the schemas, the ids that have none, and how many lookups have failed.

use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::SchemaKey;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::{Duration, Instant};

/// The cache is emptied when its entries exceed this.
const LARGEST_CACHE_BYTES: usize = 256 << 20;
/// What an entry or a subject counts besides its content.
const ENTRY_BYTES: usize = 1024;
/// After this time an unknown id is looked up again, because it may have been imported.
const UNKNOWN_LIFETIME: Duration = Duration::from_secs(60);
/// The failed lookups for the keys or the values of a topic after which their lookups are limited.
const FREE_MISSES: u32 = 20;
/// The time between two failed lookups from then on.
const MISS_INTERVAL: Duration = Duration::from_secs(1);

/// How a record names its schema. Each context has its own ids, and the subject decides which one is meant.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Lookup {
    pub(super) key: SchemaKey,
    /// `TOPIC-key` or `TOPIC-value`.
    pub(super) subject: String,
}

/// A schema of the registry.
pub(super) struct CachedSchema {
    /// None if the registry knows it only by its GUID.
    pub(super) id: Option<i32>,
    pub(super) schema: Schema,
    /// Its version in each subject that has it.
    pub(super) versions: BTreeMap<String, i32>,
}

#[derive(Default)]
pub(super) struct SchemaCache {
    entries: BTreeMap<Lookup, Entry>,
    bytes: usize,
}

enum Entry {
    Schema(Rc<CachedSchema>),
    UnknownSince(Instant),
}

/// The failed lookups, by their subject.
#[derive(Default)]
pub(super) struct Lookups(BTreeMap<String, Misses>);

struct Misses {
    count: u32,
    last: Instant,
    /// The schemas of the topic's subjects, which are looked up despite the limit.
    exempt: BTreeSet<SchemaKey>,
}

impl CachedSchema {
    /// The subject and version that fit the topic best. `part` is `key` or `value`.
    pub(super) fn usage(&self, topic: &str, part: &str) -> Option<(&str, i32)> {
        let prefix = format!("{topic}-");
        let of_topic =
            || self.versions.range(prefix.clone()..).next().filter(|(name, _)| name.starts_with(&prefix));
        let usage = self.versions.get_key_value(&format!("{prefix}{part}")).or_else(of_topic);
        usage.or(self.versions.first_key_value()).map(|(subject, version)| (subject.as_str(), *version))
    }
}

impl SchemaCache {
    /// None if the registry must be asked. The inner value is none if the registry has no such schema.
    pub(super) fn get(&self, lookup: &Lookup) -> Option<Option<Rc<CachedSchema>>> {
        match self.entries.get(lookup)? {
            Entry::Schema(schema) => Some(Some(Rc::clone(schema))),
            Entry::UnknownSince(time) => (time.elapsed() < UNKNOWN_LIFETIME).then_some(None),
        }
    }

    pub(super) fn insert(
        &mut self,
        lookup: Lookup,
        schema: Option<CachedSchema>,
    ) -> Option<Rc<CachedSchema>> {
        if self.bytes > LARGEST_CACHE_BYTES {
            *self = SchemaCache::default();
        }
        let schema = schema.map(Rc::new);
        let content = |cached: &CachedSchema| cached.schema.memory() + cached.versions.len() * ENTRY_BYTES;
        self.bytes += ENTRY_BYTES + schema.as_deref().map_or(0, content);
        self.entries.insert(
            lookup,
            schema.clone().map_or_else(|| Entry::UnknownSince(Instant::now()), Entry::Schema),
        );
        schema
    }
}

impl Lookups {
    pub(super) fn allows(&self, lookup: &Lookup) -> bool {
        self.0.get(&lookup.subject).is_none_or(|misses| {
            misses.count < FREE_MISSES
                || misses.exempt.contains(&lookup.key)
                || misses.last.elapsed() >= MISS_INTERVAL
        })
    }

    /// Calls `exempt` when the limit begins to apply.
    pub(super) async fn count_miss(
        &mut self,
        subject: &str,
        exempt: impl AsyncFnOnce() -> BTreeSet<SchemaKey>,
    ) {
        let none = Misses { count: 0, last: Instant::now(), exempt: BTreeSet::new() };
        let misses = self.0.entry(subject.to_owned()).or_insert(none);
        misses.count = misses.count.saturating_add(1);
        if misses.count == FREE_MISSES {
            misses.exempt = exempt().await;
        }
        misses.last = Instant::now();
    }
}
