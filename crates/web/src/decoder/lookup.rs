//! Finds the schema that a record of a topic names, and the subject by which a user may read it.
//!
//! A record does not name the context of its id. So the id is looked up in the default context, and in each context
//! that has a subject of the topic.

use super::{RecordPart, SchemaLabel};
use crate::subject;
use crate::user::User;
use ottla_broker::registry::{Registry, RegistryCode, RegistryError, SubjectVersion, Visibility};
use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::SchemaId;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::timeout;

/// The longest wait for an answer of the registry.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(5);
/// The most contexts in which an id is looked up.
const MAX_CONTEXTS: usize = 16;
/// When the results of a request need more memory than this, they are forgotten.
const MAX_CACHE_BYTES: usize = 64 << 20;
/// What a result counts besides its schema. It limits the results to 4,096.
const ENTRY_BYTES: usize = MAX_CACHE_BYTES / 4096;

/// A schema that records of the topic name.
pub(super) struct TopicSchema {
    pub(super) label: SchemaLabel,
    /// Whether its subject is one of the topic, for this part of a record.
    pub(super) belongs_to_topic: bool,
    pub(super) parsed: Result<Arc<Schema>, String>,
}

/// The look-ups of one request, and their results.
#[derive(Clone)]
pub(super) struct SchemaLookup {
    registry: Registry,
    user: User,
    topic: String,
    runtime: Handle,
    /// Empty before the first look-up.
    contexts: Vec<IdRange>,
    cache: BTreeMap<(SchemaKey, RecordPart), Option<Arc<TopicSchema>>>,
    cache_bytes: usize,
    pub(super) failure: Option<String>,
}

/// The ids of a context. Most bytes that only look like a prefix have an id outside of them.
#[derive(Clone)]
struct IdRange {
    /// As a subject begins with it.
    context: String,
    highest: SchemaId,
}

impl SchemaLookup {
    pub(super) fn new(registry: Registry, user: User, topic: String) -> SchemaLookup {
        SchemaLookup {
            registry,
            user,
            topic,
            runtime: Handle::current(),
            contexts: Vec::new(),
            cache: BTreeMap::new(),
            cache_bytes: 0,
            failure: None,
        }
    }

    /// None if there is no such schema, if the user may read none of its subjects, or after a failure.
    pub(super) fn find(&mut self, key: SchemaKey, part: RecordPart) -> Option<Arc<TopicSchema>> {
        if self.failure.is_none() && !self.cache.contains_key(&(key, part)) {
            self.failure = self.resolve(key).err().map(|error| error.message);
        }
        self.cache.get(&(key, part))?.clone()
    }

    /// Adds the results for keys and for values to the cache, unless no context can have the id.
    fn resolve(&mut self, key: SchemaKey) -> Result<(), RegistryError> {
        let contexts = self.contexts_of(key)?;
        if contexts.is_empty() {
            return Ok(());
        }
        let mut versions = Vec::new();
        for context in contexts {
            versions.extend(self.uses(key, context)?);
        }
        if self.cache_bytes > MAX_CACHE_BYTES {
            self.cache.clear();
            self.cache_bytes = 0;
        }
        let mut schema_bytes = 0;
        for part in RecordPart::ALL {
            let schema =
                self.choose(key, &versions, part).map(|version| self.parse(version, part)).transpose()?;
            let parsed = schema.as_ref().and_then(|schema| schema.parsed.as_ref().ok());
            schema_bytes = schema_bytes.max(parsed.map_or(0, |parsed| parsed.memory()));
            self.cache.insert((key, part), schema.map(Arc::new));
        }
        self.cache_bytes += ENTRY_BYTES + schema_bytes;
        Ok(())
    }

    fn contexts_of(&mut self, key: SchemaKey) -> Result<Vec<String>, RegistryError> {
        let id = match key {
            SchemaKey::Guid(_) => return Ok(vec![String::new()]),
            SchemaKey::Id(id) if id.0 < 0 => return Ok(Vec::new()),
            SchemaKey::Id(id) => id,
        };
        if self.contexts.is_empty() {
            self.contexts = self.wait(id_ranges(self.registry.clone(), self.topic.clone()))?;
        }
        let ranges = self.contexts.iter().filter(|range| id <= range.highest);
        Ok(ranges.map(|range| range.context.clone()).collect())
    }

    fn uses(&self, key: SchemaKey, context: String) -> Result<Vec<SubjectVersion>, RegistryError> {
        let registry = self.registry.clone();
        match self.wait(async move { registry.uses(key, &context, Visibility::All).await }) {
            Err(error) if error.code == RegistryCode::NoSchema => Ok(Vec::new()),
            result => result,
        }
    }

    /// The version that names the schema best, of those that the user may read.
    fn choose<'a>(
        &self,
        key: SchemaKey,
        versions: &'a [SubjectVersion],
        part: RecordPart,
    ) -> Option<&'a SubjectVersion> {
        let is_default = |version: &SubjectVersion| subject::split_context(&version.subject).0.is_empty();
        let is_guid = matches!(key, SchemaKey::Guid(_));
        let mut candidates: Vec<_> = versions
            .iter()
            .filter(|version| is_guid || is_default(version) || self.belongs(version, part))
            .collect();
        candidates.sort_by_cached_key(|version| {
            let fit = (!self.belongs(version, part), part.excludes(&version.subject));
            (fit, !is_default(version), version.is_deleted, version.subject.clone(), Reverse(version.version))
        });
        // The same id in another context is another schema, so it is no substitute for one that is hidden.
        let guid = candidates.first()?.schema.guid;
        candidates
            .into_iter()
            .find(|version| version.schema.guid == guid && self.user.sees_subject(&version.subject))
    }

    fn belongs(&self, version: &SubjectVersion, part: RecordPart) -> bool {
        subject::split_topic(&version.subject).is_some_and(|(topic, _)| topic == self.topic)
            && !part.excludes(&version.subject)
    }

    fn parse(&self, version: &SubjectVersion, part: RecordPart) -> Result<TopicSchema, RegistryError> {
        let registry = self.registry.clone();
        let schema = version.schema.clone();
        let parsed = self.wait(async move { Ok(registry.parsed(&schema).await) })?;
        Ok(TopicSchema {
            label: SchemaLabel {
                subject: version.subject.clone(),
                version: version.version,
                id: version.schema.id.0,
                schema_type: version.schema.body.schema_type.name(),
            },
            belongs_to_topic: self.belongs(version, part),
            parsed: parsed.map_err(|error| format!("the schema cannot be read: {error}")),
        })
    }

    /// Blocks until a call of the registry ends. The call is a task, so that a runtime that stops cancels it.
    fn wait<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<T, RegistryError>> + Send + 'static,
    ) -> Result<T, RegistryError> {
        let task = self.runtime.spawn(async move { timeout(REGISTRY_TIMEOUT, call).await });
        self.runtime.block_on(task).ok().and_then(Result::ok).unwrap_or_else(|| {
            let message = "the registry is not responding".to_owned();
            Err(RegistryError { code: RegistryCode::Timeout, message })
        })
    }
}

async fn id_ranges(registry: Registry, topic: String) -> Result<Vec<IdRange>, RegistryError> {
    let subjects = subject::of_topic(&registry, &topic, Visibility::All).await?;
    let contexts: BTreeSet<&str> =
        subjects.iter().map(|name| subject::split_context(name).0).chain([""]).collect();
    let contexts: Vec<String> = contexts.into_iter().take(MAX_CONTEXTS).map(str::to_owned).collect();
    let mut ranges = Vec::new();
    for context in contexts {
        ranges.push(IdRange { highest: registry.max_id(&context).await?, context });
    }
    Ok(ranges)
}
