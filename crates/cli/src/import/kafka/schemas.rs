//! Where `ottla import kafka` finds the schemas of the source.

use crate::connection::ClusterAccess;
use crate::failure::Failure;
use crate::registry::client::{RegistryClient, RegistryError, Request};
use crate::registry::locator::{Need, RegistryFlags};
use ottla_import::{RegistryApi, RegistryFailure, RegistryRequest, SchemaOrigin};
use serde_json::Value;
use std::pin::Pin;

/// The flags that say where the schemas are.
#[derive(clap::Args)]
pub(super) struct SchemaFlags {
    /// Read the schemas from this topic in the source [default: _schemas, unless a registry URL is given]
    #[arg(long, value_name = "NAME", conflicts_with = "registry", help_heading = "Schema registry")]
    schemas_topic: Option<String>,
    /// Do not copy schemas.
    #[arg(long, conflicts_with_all = ["registry", "schemas_topic"], help_heading = "Schema registry")]
    no_schemas: bool,
    #[command(flatten)]
    registry: RegistryFlags,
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
            true => Ok(SchemaOrigin::Registry(Box::new(locator.connect(Need::Required).await?))),
            false => Ok(SchemaOrigin::DefaultTopic),
        }
    }
}

impl RegistryApi for RegistryClient {
    fn get(
        &self,
        request: RegistryRequest,
    ) -> Pin<Box<dyn Future<Output = Result<Value, RegistryFailure>> + '_>> {
        let path = Request::get(&Vec::from_iter(request.path.iter().map(String::as_str)));
        let request = request.query.iter().fold(path, |request, (name, value)| request.query(name, value));
        Box::pin(async move { self.call(request).await.map_err(classify) })
    }
}

fn classify(error: RegistryError) -> RegistryFailure {
    let kind = match error.code() {
        _ if error.is_not_found() || error.is_unknown_route() => RegistryFailure::NotFound,
        Some(_) => RegistryFailure::Refusal,
        None => RegistryFailure::Other,
    };
    kind(Failure::from(error).into())
}
