//! Encodes the JSON of rows with the latest schemas of their topics' subjects, as `ottla produce --schema` does.

use super::halt::Halt;
use crate::context::Context;
use crate::registry::{Registry, RegistryCode, RegistryError, VersionChoice, Visibility};
use crate::work::{self, AnswerCharge, Pool, WorkClock};
use bytes::Bytes;
use ottla_outbox::{Format, OutboxConfig, Record};
use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::frame;
use ottla_types::registry::SchemaId;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

/// A record, or why its row cannot become one.
pub(super) type Encoded = Result<Record, String>;

struct LatestSchema {
    version: i32,
    id: SchemaId,
    schema: Arc<Schema>,
}

/// It asks the registry once for each subject.
struct Encoder {
    registry: Registry,
    subjects: BTreeMap<String, LatestSchema>,
    /// Of the key and the value.
    formats: [Format; 2],
}

enum Failure {
    Refused(String),
    Unavailable(RegistryError),
}

pub(super) fn uses_registry(config: &OutboxConfig) -> bool {
    [config.key_format, config.value_format].contains(&Format::Registry)
}

/// Stops at the first record that is refused, and leaves the rest as they are.
pub(super) async fn encode(
    ctx: &Arc<Context>,
    config: &OutboxConfig,
    mut records: Vec<Encoded>,
) -> Result<Vec<Encoded>, Halt> {
    // The batches are durable after all that these reads have seen.
    let mut encoder = Encoder {
        registry: Registry::new(ctx).unsettled(),
        subjects: BTreeMap::new(),
        formats: [config.key_format, config.value_format],
    };
    let mut clock = ctx.work.clock();
    let work = async move {
        work::move_to(Pool::Batches).await;
        for encoded in &mut records {
            let Ok(record) = encoded else { break };
            match encoder.encode_record(record, &mut clock).await {
                Ok(()) => {}
                Err(Failure::Unavailable(error)) => return Err(Halt::waiting(error)),
                Err(Failure::Refused(why)) => {
                    *encoded = Err(why);
                    break;
                }
            }
            clock.pause().await;
        }
        Ok(records)
    };
    ctx.work.run(Box::pin(work), AnswerCharge::default()).await.0
}

impl Encoder {
    async fn encode_record(&mut self, record: &mut Record, clock: &mut WorkClock) -> Result<(), Failure> {
        let sides = [("key", &mut record.key), ("value", &mut record.value)];
        for ((side, bytes), format) in sides.into_iter().zip(self.formats) {
            if let (Some(bytes), Format::Registry) = (bytes, format) {
                *bytes = self.encode(&record.topic, side, bytes, clock).await?;
            }
        }
        Ok(())
    }

    async fn encode(
        &mut self,
        topic: &str,
        side: &str,
        json: &[u8],
        clock: &mut WorkClock,
    ) -> Result<Bytes, Failure> {
        let subject = format!("{topic}-{side}");
        let LatestSchema { version, id, schema } = match self.subjects.entry(subject.clone()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                entry.insert(latest(&self.registry, &subject).await.map_err(|error| match error.code {
                    RegistryCode::Store | RegistryCode::NoLeader => Failure::Unavailable(error),
                    _ => Failure::Refused(format!(
                        "its {side} needs a schema under the subject {subject:?}: {error}"
                    )),
                })?)
            }
        };
        let text = String::from_utf8_lossy(json);
        let payload = clock.measure(|| catch_unwind(AssertUnwindSafe(|| schema.encode_text(&text, None))));
        match payload {
            Ok(Ok(payload)) => Ok(frame(*id, &payload).into()),
            Ok(Err(error)) => {
                Err(Failure::Refused(format!("its {side} does not match {subject}:{version}: {error}")))
            }
            Err(_) => Err(Failure::Refused(format!(
                "its {side} caused an internal error in Ottla: please report this as a bug"
            ))),
        }
    }
}

async fn latest(registry: &Registry, subject: &str) -> Result<LatestSchema, RegistryError> {
    let latest = registry.version(subject, VersionChoice::Latest, Visibility::Live).await?;
    let schema = registry.validator(&latest.schema).await?;
    Ok(LatestSchema { version: latest.version, id: latest.schema.id, schema })
}
