//! Judges the keys, or the values, of one batch.

use crate::registry::{RegisteredSchema, Registry, RegistryCode, RegistryError};
use crate::work::WorkClock;
use ottla_core::config::{SchemaValidation, SubjectStrategy};
use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::{self, FramedValue, KEY_HEADER, SchemaKey, VALUE_HEADER};
use ottla_wire::batch::Record;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};

/// One batch may parse schemas again that the cache has dropped, up to this multiple of the cache's size.
const MAX_RELOADS_PER_CACHE_SIZE: usize = 4;

/// The keys or the values.
#[derive(Clone, Copy)]
pub(super) enum Side {
    Key,
    Value,
}

/// Why a key or a value does not pass.
#[derive(Clone)]
enum Fault {
    /// The reason, which follows the words "the key" or "the value".
    Invalid(String),
    /// The registry gives no answer.
    Unavailable(RegistryError),
}

impl From<RegistryError> for Fault {
    fn from(error: RegistryError) -> Fault {
        match error.code {
            RegistryCode::Store | RegistryCode::NoLeader => Fault::Unavailable(error),
            _ => Fault::Invalid(format!("references a schema that cannot be used: {error}")),
        }
    }
}

/// A version that the topic accepts.
struct AcceptedVersion {
    subject: String,
    number: i32,
    /// None if payloads are not checked.
    schema: Option<SchemaHandle>,
}

/// A schema that a batch uses. Only the cache keeps it parsed, because a batch may name more than the memory holds.
struct SchemaHandle {
    registered: RegisteredSchema,
    /// Whether it checks payloads, and does not only name records.
    validates: bool,
    parsed: Option<Weak<Schema>>,
}

impl SchemaHandle {
    fn new(registered: RegisteredSchema, validates: bool) -> SchemaHandle {
        SchemaHandle { registered, validates, parsed: None }
    }

    /// `reloaded_bytes` counts the schemas that were parsed more than once for the batch.
    async fn get(&mut self, registry: &Registry, reloaded_bytes: &mut usize) -> Result<Arc<Schema>, Fault> {
        if let Some(schema) = self.parsed.as_ref().and_then(Weak::upgrade) {
            return Ok(schema);
        }
        if self.parsed.is_some() && *reloaded_bytes > MAX_RELOADS_PER_CACHE_SIZE * registry.cache_bytes() {
            let message = "the batch alternates between more schemas than fit in memory; send smaller \
                batches, or raise ottla.memory.limit.bytes";
            return Err(RegistryError { code: RegistryCode::Store, message: message.to_owned() }.into());
        }
        let schema = if self.validates {
            registry.validator(&self.registered).await?
        } else {
            registry.parsed(&self.registered).await?
        };
        if self.parsed.replace(Arc::downgrade(&schema)).is_some() {
            *reloaded_bytes += schema.memory();
        }
        Ok(schema)
    }
}

/// The check of one side. It asks the registry once for each schema.
pub(super) struct SideCheck<'a> {
    side: Side,
    topic: &'a str,
    strategy: SubjectStrategy,
    checks_payloads: bool,
    /// The schemas that give the names of records.
    named: BTreeMap<SchemaKey, Result<SchemaHandle, Fault>>,
    reloaded_bytes: usize,
    /// By schema, and by the name of the record if the strategy uses it.
    versions: BTreeMap<(SchemaKey, String), Result<AcceptedVersion, Fault>>,
}

impl Side {
    fn name(self) -> &'static str {
        match self {
            Side::Key => "key",
            Side::Value => "value",
        }
    }
}

impl<'a> SideCheck<'a> {
    /// None if the topic does not check this side.
    pub(super) fn new(side: Side, topic: &'a str, validation: SchemaValidation) -> Option<SideCheck<'a>> {
        let strategy = match side {
            Side::Key => validation.key?,
            Side::Value => validation.value?,
        };
        let checks_payloads = validation.checks_payloads;
        Some(SideCheck {
            side,
            topic,
            strategy,
            checks_payloads,
            named: BTreeMap::new(),
            reloaded_bytes: 0,
            versions: BTreeMap::new(),
        })
    }

    /// Why this side of a record is refused, if it is.
    pub(super) async fn fault(
        &mut self,
        record: &Record<'_>,
        registry: &Registry,
        clock: &mut WorkClock,
    ) -> Result<Option<String>, RegistryError> {
        let (bytes, header_name) = match self.side {
            Side::Key => (record.key, KEY_HEADER),
            Side::Value => (record.value, VALUE_HEADER),
        };
        let Some(bytes) = bytes else { return Ok(None) };
        let framed = clock.measure(|| {
            let header = record.headers.clone().filter(|header| header.key == header_name.as_bytes()).last();
            framing::unframe(bytes, header.and_then(|header| header.value))
        });
        let verdict = match framed {
            Some(framed) => self.judge(&framed, registry, clock).await,
            None => Err(Fault::Invalid(
                "does not reference a schema: write it with a schema registry serializer".to_owned(),
            )),
        };
        match verdict {
            Ok(()) => Ok(None),
            Err(Fault::Invalid(why)) => Ok(Some(format!("the {} {why}", self.side.name()))),
            Err(Fault::Unavailable(error)) => Err(error),
        }
    }

    async fn judge(
        &mut self,
        framed: &FramedValue<'_>,
        registry: &Registry,
        clock: &mut WorkClock,
    ) -> Result<(), Fault> {
        let record_name = match self.strategy {
            SubjectStrategy::TopicName => String::new(),
            _ => self.record_name(framed, registry, clock).await?,
        };
        let version = match self.versions.entry((framed.key, record_name)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let (key, record_name) = entry.key();
                let subject = match self.strategy {
                    SubjectStrategy::TopicName => format!("{}-{}", self.topic, self.side.name()),
                    SubjectStrategy::RecordName => record_name.clone(),
                    SubjectStrategy::TopicRecordName => format!("{}-{record_name}", self.topic),
                };
                let version = accepted_version(registry, *key, subject, self.checks_payloads).await;
                entry.insert(version)
            }
        };
        let AcceptedVersion { subject, number, schema } = version.as_mut().map_err(|fault| fault.clone())?;
        let Some(schema) = schema else { return Ok(()) };
        let schema = schema.get(registry, &mut self.reloaded_bytes).await?;
        guarded(clock, || schema.validate(&framed.payload))?.map_err(|error| {
            Fault::Invalid(format!("does not conform to version {number} of subject '{subject}': {error}"))
        })
    }

    async fn record_name(
        &mut self,
        framed: &FramedValue<'_>,
        registry: &Registry,
        clock: &mut WorkClock,
    ) -> Result<String, Fault> {
        let key = framed.key;
        let schema = match self.named.entry(key) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(match registry.schema(key, "").await {
                Ok(schema) => Ok(SchemaHandle::new(schema, false)),
                Err(error) if error.code == RegistryCode::NoSchema => Err(Fault::Invalid(format!(
                    "references the schema with {key}, which is not in the registry"
                ))),
                Err(error) => Err(error.into()),
            }),
        };
        let schema =
            schema.as_mut().map_err(|fault| fault.clone())?.get(registry, &mut self.reloaded_bytes).await?;
        guarded(clock, || schema.record_name(&framed.payload))?.ok_or_else(|| {
            Fault::Invalid(format!(
                "is not one of the named types in the schema with {key}, so it has no subject"
            ))
        })
    }
}

async fn accepted_version(
    registry: &Registry,
    key: SchemaKey,
    subject: String,
    is_parsed: bool,
) -> Result<AcceptedVersion, Fault> {
    let why = match registry.version_with(key, &subject).await? {
        Some(version) if !version.is_deleted => {
            let schema = is_parsed.then(|| SchemaHandle::new(version.schema, true));
            return Ok(AcceptedVersion { subject, number: version.version, schema });
        }
        Some(version) => format!("is the deleted version {} of subject '{subject}'", version.version),
        None => format!("is not a version of subject '{subject}'"),
    };
    Err(Fault::Invalid(format!("references the schema with {key}, which {why}: register it there")))
}

/// Calls the code of a language and counts its time. A panic refuses the record.
fn guarded<T>(clock: &mut WorkClock, work: impl FnOnce() -> T) -> Result<T, Fault> {
    let result = clock.measure(|| catch_unwind(AssertUnwindSafe(work)));
    result.map_err(|_| {
        Fault::Invalid("caused an internal error in Ottla: please report this as a bug".to_owned())
    })
}
