//! `ottla export yaml`: the file that declares what a cluster has.

use super::target::Target;
use super::{acls, outboxes, quotas, schemas, topics, users};
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use crate::registry::locator::{Need, RegistryFlags};
use clap::Args;
use serde_json::{Map, Value};

/// Print the topics, users, ACLs, quotas, schemas and outboxes of a cluster as a file for `ottla apply`.
///
/// No API reveals passwords, so the entries of users and outboxes have none.
#[derive(Args)]
pub(crate) struct ExportYaml {
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    connect: Connect,
}

impl ExportYaml {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let access = self.connect.access()?;
        let locator = self.registry.locator(&access)?;
        let target = Target::connect(access).await?;
        let schemas = match locator.connect(Need::Required).await {
            Ok(registry) => Some(schemas::entries(&registry).await?),
            Err(failure) if locator.is_named()? => return Err(failure),
            Err(failure) => {
                say(failure.within("the file has no schemas").to_string());
                None
            }
        };
        let sections = [
            ("topics", Some(topics::entries(&target, &target.metadata().await?).await?)),
            ("users", Some(users::entries(&target).await?)),
            ("acls", acls::entries(&target).await?),
            ("quotas", Some(quotas::entries(&target).await?)),
            ("schemas", schemas),
            ("outboxes", outboxes::entries(&target).await?),
        ];
        let known =
            sections.into_iter().filter_map(|(name, entries)| Some((name.to_owned(), entries?.into())));
        let document = Value::Object(Map::from_iter(known));
        if self.connect.is_json() {
            return Ok(out.json(&document)?);
        }
        let text = serde_saphyr::to_string(&document)
            .map_err(|error| Failure::new(format!("cannot write YAML: {error}")))?;
        Ok(out.text(&text)?)
    }
}
