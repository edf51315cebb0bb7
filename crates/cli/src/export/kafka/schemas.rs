//! Copies schemas with their ids and versions, because records name their schemas by id.

use crate::failure::Failure;
use crate::registry::client::{RegistryClient, Request, call_all, if_found};
use crate::registry::locator::{Locator, Need};
use crate::registry::schemas::SubjectVersion;
use crate::registry::subject::Version;
use reqwest::Method;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The prefix of the subjects of all contexts.
const ALL_CONTEXTS: &str = ":*:";
const IMPORT_MODE: &str = "IMPORT";

pub(super) struct Registries {
    source: RegistryClient,
    /// None is needed as long as the source has no schemas.
    destination: Option<RegistryClient>,
}

impl Registries {
    pub(super) async fn connect(source: &Locator, destination: &Locator) -> Result<Registries, Failure> {
        let source = source
            .connect(Need::Required)
            .await
            .map_err(|failure| failure.also("If there are no schemas, add --no-schemas."))?;
        let destination =
            if destination.is_named()? { Some(destination.connect(Need::Required).await?) } else { None };
        Ok(Registries { source, destination })
    }

    /// Adds the versions that the destination lacks. Soft-deleted ones count, because old records may use them.
    pub(super) async fn copy(&self) -> Result<(), Failure> {
        let request = Request::get(&["subjects"]).flag("deleted", true).query("subjectPrefix", ALL_CONTEXTS);
        let subjects: Vec<String> = self.source.call(request).await?;
        if subjects.is_empty() {
            return Ok(());
        }
        let Some(destination) = &self.destination else {
            return Err(Failure::new("this cluster has schemas, without which its records cannot be read")
                .remedy("Name the destination's registry with --to-registry, or add --no-schemas."));
        };
        let lacking =
            call_all(subjects.iter().map(|subject| self.missing_versions(destination, subject))).await?;
        // By id, so that a schema follows those that it refers to.
        let mut missing = BTreeMap::new();
        for (subject, versions) in subjects.iter().zip(lacking) {
            missing.extend(
                versions.into_iter().map(|version| ((version.id, subject, version.version), version)),
            );
        }
        for ((_, subject, number), version) in missing {
            let place = format!("the destination's registry refuses version {number} of subject {subject:?}");
            import(destination, subject, &version).await.map_err(|failure| failure.within(&place))?;
        }
        call_all(subjects.iter().map(|subject| self.copy_state(destination, subject))).await.map(drop)
    }

    async fn missing_versions(
        &self,
        destination: &RegistryClient,
        subject: &str,
    ) -> Result<Vec<SubjectVersion>, Failure> {
        let copied = versions(destination, subject, true).await?;
        let mut missing = Vec::new();
        for number in versions(&self.source, subject, true).await? {
            let version = self.source.version(subject, Version::Number(number), true).await?;
            if !copied.contains(&number) {
                missing.push(version);
            } else if destination.version(subject, Version::Number(number), true).await?.id != version.id {
                return Err(Failure::new(format!(
                    "version {number} of the destination's subject {subject:?} has another id"
                ))
                .remedy("Use an empty registry."));
            }
        }
        Ok(missing)
    }

    /// Copies the deletions and the compatibility level of a subject, and ends its import.
    async fn copy_state(&self, destination: &RegistryClient, subject: &str) -> Result<(), Failure> {
        let mode = if_found(destination.call::<Value>(Request::get(&["mode", subject])).await)?;
        if mode.is_some_and(|mode| mode["mode"] == IMPORT_MODE) {
            destination.call::<IgnoredAny>(Request::new(Method::DELETE, &["mode", subject])).await?;
        }
        let live = versions(&self.source, subject, false).await?;
        for number in versions(destination, subject, false).await?.difference(&live) {
            let request =
                Request::new(Method::DELETE, &["subjects", subject, "versions", &number.to_string()]);
            destination.call::<IgnoredAny>(request).await?;
        }
        let level = compatibility(&self.source, subject).await?;
        if !live.is_empty() && level != compatibility(destination, subject).await? {
            let request =
                Request::new(Method::PUT, &["config", subject]).body(&json!({ "compatibility": level }));
            destination.call::<IgnoredAny>(request).await?;
        }
        Ok(())
    }
}

async fn versions(
    registry: &RegistryClient,
    subject: &str,
    with_deleted: bool,
) -> Result<BTreeSet<i32>, Failure> {
    let request = Request::get(&["subjects", subject, "versions"]).flag("deleted", with_deleted);
    Ok(if_found(registry.call(request).await)?.unwrap_or_default())
}

/// The level that is in effect for a subject.
async fn compatibility(registry: &RegistryClient, subject: &str) -> Result<Value, Failure> {
    let request = Request::get(&["config", subject]).flag("defaultToGlobal", true);
    Ok(if_found(registry.call::<Value>(request).await)?.unwrap_or_default()["compatibilityLevel"].take())
}

async fn import(registry: &RegistryClient, subject: &str, version: &SubjectVersion) -> Result<(), Failure> {
    let mode = Request::new(Method::PUT, &["mode", subject])
        .flag("force", true)
        .body(&json!({ "mode": IMPORT_MODE }));
    registry.call::<IgnoredAny>(mode).await?;
    let mut body = version.body.to_json();
    body["id"] = version.id.into();
    body["version"] = version.version.into();
    for (name, value) in [("metadata", &version.body.metadata), ("ruleSet", &version.body.rule_set)] {
        value.iter().for_each(|value| body[name] = value.clone());
    }
    let stored: Value =
        registry.call(Request::new(Method::POST, &["subjects", subject, "versions"]).body(&body)).await?;
    if stored["id"] != version.id {
        return Err(Failure::new(format!(
            "it has assigned the id {} instead of {}",
            stored["id"], version.id
        )));
    }
    Ok(())
}
