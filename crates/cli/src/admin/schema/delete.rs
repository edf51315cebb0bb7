//! `ottla schema delete`: deletes a subject or one version, softly or permanently.

use crate::failure::Failure;
use crate::output::out::{Out, numbers};
use crate::registry::client::{RegistryClient, RegistryError, Request, code};
use crate::registry::subject::{Version, VersionName};
use clap::Args;
use reqwest::Method;
use serde::de::IgnoredAny;
use serde_json::json;

/// Delete a subject with all its versions, or a single version.
///
/// This is a soft delete: the versions are hidden, but records that use their ids can still be read.
#[derive(Args)]
pub(super) struct Delete {
    /// The subject, or one of its versions.
    #[arg(value_name = "SUBJECT[:VERSION]")]
    name: VersionName,
    /// Delete permanently. Records that use the schema become unreadable, unless another subject has the same schema.
    #[arg(long)]
    permanent: bool,
    /// Do nothing if the subject or version does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show which versions would be deleted without deleting them.
    #[arg(long)]
    dry_run: bool,
}

impl Delete {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let subject = &self.name.subject;
        let versions = match self.versions(client).await {
            Ok(versions) => versions,
            Err(error) if self.if_exists && error.is_not_found() => Vec::new(),
            Err(error) => return Err(client.explain(subject, error).await),
        };
        let deletes = !self.dry_run && !versions.is_empty();
        if deletes {
            self.delete(client, versions.first().filter(|_| self.name.version.is_some())).await?;
        }
        if json {
            let object = json!({ "subject": subject, "versions": versions, "deleted": deletes, "permanent": self.permanent });
            return Ok(out.json(&object)?);
        }
        let noun = if versions.len() == 1 { "version" } else { "versions" };
        let verb = if deletes { "deleted" } else { "would be deleted" };
        let manner = if self.permanent { " permanently" } else { "" };
        Ok(out.line(match versions.is_empty() {
            true => format!("subject {subject} has nothing to delete"),
            false => format!("subject {subject} {noun} {} {verb}{manner}", numbers(&versions)),
        })?)
    }

    /// The versions that are to be deleted. `latest` never means a soft-deleted one.
    async fn versions(&self, client: &RegistryClient) -> Result<Vec<i32>, RegistryError> {
        let subject = &self.name.subject;
        let Some(version) = self.name.version else {
            return client
                .call(Request::get(&["subjects", subject, "versions"]).flag("deleted", self.permanent))
                .await;
        };
        Ok(vec![
            client.version(subject, version, self.permanent && version != Version::Latest).await?.version,
        ])
    }

    /// A permanent deletion needs a soft one first.
    async fn delete(&self, client: &RegistryClient, version: Option<&i32>) -> Result<(), RegistryError> {
        let version = version.map(i32::to_string);
        let mut path = vec!["subjects", &self.name.subject];
        path.extend(version.iter().flat_map(|version| ["versions", version]));
        let soft = client.call::<IgnoredAny>(Request::new(Method::DELETE, &path)).await;
        // Registries differ in how they say that the soft deletion has happened before.
        let before =
            [code::SUBJECT_SOFT_DELETED, code::VERSION_SOFT_DELETED, code::NO_SUBJECT, code::NO_VERSION];
        match soft {
            Err(error) if !(self.permanent && error.code().is_some_and(|code| before.contains(&code))) => {
                Err(error)
            }
            _ if !self.permanent => Ok(()),
            _ => client
                .call::<IgnoredAny>(Request::new(Method::DELETE, &path).flag("permanent", true))
                .await
                .map(drop),
        }
    }
}
