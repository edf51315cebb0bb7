//! The schemas of the source: where they are, and the records that bring them into the copy.
//!
//! ```text
//!   topic ──┐
//!           ├──▶ contents, as the source wrote them ──print again──▶ state ──difference to the copy──▶ records
//!   rest ───┘
//! ```

mod contents;
mod rest;
mod topic;

pub use rest::{RegistryApi, RegistryFailure, RegistryRequest};

use super::Importer;
use crate::failure::ImportFailure;
use ottla_client::Client;
use ottla_core::registry::Schemas;
use ottla_types::record::LogRecord;
use ottla_wire::ErrorCode;

const DEFAULT_TOPIC: &str = "_schemas";
const RECORDS_PER_APPEND: usize = 64;

/// Where the source keeps its schemas.
pub enum SchemaOrigin {
    /// The schemas of the copy stay as they are.
    Ignored,
    /// The topic `_schemas`, which need not exist.
    DefaultTopic,
    /// This topic.
    Topic(String),
    /// A registry with this REST API.
    Registry(Box<dyn RegistryApi>),
}

/// The registry of the source at one time.
#[derive(Default)]
struct SourceSchemas {
    /// None if no registry was read.
    state: Option<Schemas>,
    /// What the copy lacks, or has in another way.
    warnings: Vec<String>,
    /// The user may not read the default topic, which may or may not exist.
    is_denied: bool,
}

impl SchemaOrigin {
    async fn read(&self, client: &Client) -> Result<SourceSchemas, ImportFailure> {
        let contents = match self {
            SchemaOrigin::Ignored => return Ok(SourceSchemas::default()),
            SchemaOrigin::DefaultTopic => match topic::read(client, DEFAULT_TOPIC).await {
                Err(failure) if failure.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    return Ok(SourceSchemas::default());
                }
                Err(failure) if failure.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {
                    return Ok(SourceSchemas { is_denied: true, ..SourceSchemas::default() });
                }
                contents => contents?,
            },
            SchemaOrigin::Topic(name) => topic::read(client, name).await?,
            SchemaOrigin::Registry(registry) => rest::read(&**registry).await?,
        };
        let (state, warnings) = contents.into_state();
        Ok(SourceSchemas { state: Some(state), warnings, is_denied: false })
    }
}

impl Importer {
    /// Makes the registry of the copy equal to that of the source.
    pub(super) async fn copy_schemas(&mut self) -> Result<(), ImportFailure> {
        for records in self.schema_changes().await?.chunks(RECORDS_PER_APPEND) {
            self.target.append(records.to_vec()).await?;
        }
        Ok(())
    }

    /// The records that would do so.
    pub(super) async fn schema_changes(&mut self) -> Result<Vec<LogRecord>, ImportFailure> {
        let SourceSchemas { state, warnings, is_denied } = self.schemas.read(&self.source.client).await?;
        self.report.schema_warnings = warnings;
        if is_denied {
            // An empty registry would give the ids in the copied records to other schemas.
            let why = format!(
                "the user may not read topic {DEFAULT_TOPIC:?}; use --registry, or --no-schemas if none are needed"
            );
            self.report.miss("the schemas".to_owned(), why);
        }
        let Some(goal) = state else {
            let has_schemas = self.target.read(|shard| shard.registry().counts().schemas > 0).await?;
            if has_schemas && !matches!(self.schemas, SchemaOrigin::Ignored) {
                return Err(ImportFailure::new(
                    "the copy has schemas, but this run cannot read the source's schemas",
                )
                .remedy(
                    "Repeat --registry or --schemas-topic, or keep them as they are with --no-schemas.",
                ));
            }
            return Ok(Vec::new());
        };
        self.target.read(move |shard| shard.registry().records_towards(&goal)).await
    }
}
