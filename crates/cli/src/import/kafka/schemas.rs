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

use super::Importer;
use crate::connection::ClusterAccess;
use crate::failure::Failure;
use crate::registry::client::RegistryClient;
use crate::registry::locator::{Need, RegistryFlags};
use ottla_client::Client;
use ottla_core::registry::Schemas;
use ottla_wire::ErrorCode;

const DEFAULT_TOPIC: &str = "_schemas";
const RECORDS_PER_APPEND: usize = 64;

/// The flags that say where the schemas are.
#[derive(clap::Args)]
pub(super) struct SchemaFlags {
    /// Take the schemas from this topic of the source [default: _schemas, unless the URL of a registry is given]
    #[arg(long, value_name = "NAME", conflicts_with = "registry", help_heading = "Schema registry")]
    schemas_topic: Option<String>,
    /// Copy no schemas.
    #[arg(long, conflicts_with_all = ["registry", "schemas_topic"], help_heading = "Schema registry")]
    no_schemas: bool,
    #[command(flatten)]
    registry: RegistryFlags,
}

/// Where the source keeps its schemas.
pub(super) enum SchemaOrigin {
    /// The schemas of the copy stay as they are.
    Ignored,
    /// It need not exist.
    DefaultTopic,
    Topic(String),
    Registry(RegistryClient),
}

/// The registry of the source at one time.
#[derive(Default)]
struct SourceSchemas {
    /// None if no registry was read.
    state: Option<Schemas>,
    /// What the copy lacks, or has in another way.
    warnings: Vec<String>,
}

impl SchemaFlags {
    pub(super) async fn origin(&self, cluster: &ClusterAccess) -> Result<SchemaOrigin, Failure> {
        if self.no_schemas {
            return Ok(SchemaOrigin::Ignored);
        }
        if let Some(name) = &self.schemas_topic {
            return Ok(SchemaOrigin::Topic(name.clone()));
        }
        let locator = self.registry.locator(cluster)?;
        match locator.is_named()? {
            true => Ok(SchemaOrigin::Registry(locator.connect(Need::Required).await?)),
            false => Ok(SchemaOrigin::DefaultTopic),
        }
    }
}

impl SchemaOrigin {
    async fn read(&self, client: &Client) -> Result<SourceSchemas, Failure> {
        let contents = match self {
            SchemaOrigin::Ignored => return Ok(SourceSchemas::default()),
            SchemaOrigin::DefaultTopic => match topic::read(client, DEFAULT_TOPIC).await {
                Err(failure) if failure.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
                    return Ok(SourceSchemas::default());
                }
                Err(failure) if failure.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {
                    let warning = format!(
                        "no schemas are copied, because the user may not read topic {DEFAULT_TOPIC:?}"
                    );
                    return Ok(SourceSchemas { state: None, warnings: vec![warning] });
                }
                contents => contents?,
            },
            SchemaOrigin::Topic(name) => topic::read(client, name).await?,
            SchemaOrigin::Registry(registry) => rest::read(registry).await?,
        };
        let (state, warnings) = contents.into_state();
        Ok(SourceSchemas { state: Some(state), warnings })
    }
}

impl Importer {
    /// Makes the registry of the copy equal to that of the source.
    pub(super) async fn copy_schemas(&mut self) -> Result<(), Failure> {
        let SourceSchemas { state, warnings } = self.schemas.read(&self.source.client).await?;
        self.report.schema_warnings = warnings;
        let Some(goal) = state else {
            let has_schemas = self.target.read(|shard| shard.registry().counts().schemas > 0).await?;
            if has_schemas && !matches!(self.schemas, SchemaOrigin::Ignored) {
                return Err(Failure::new(
                    "the copy has schemas, and this run cannot read those of the source",
                )
                .remedy(
                    "Repeat --registry or --schemas-topic, or keep them as they are with --no-schemas.",
                ));
            }
            return Ok(());
        };
        let records = self.target.read(move |shard| shard.registry().records_towards(&goal)).await?;
        for records in records.chunks(RECORDS_PER_APPEND) {
            self.target.append(records.to_vec()).await?;
        }
        Ok(())
    }
}
