//! The schema registry, without authorization. Every node answers; a call sees each change that was answered before it.
//!
//! A call on a subject that has an alias acts on the subject that the alias names, except for the calls on
//! configurations and modes.

mod candidate;
mod changes;
mod compatibility;
mod contract;
mod errors;
mod foreign;
mod forwarding;
mod messages;
mod parsing;
mod reading;
mod registering;
mod settings;
mod terms;
mod validation;

pub use foreign::reprint;
pub use ottla_core::registry::RegistryCounts;
pub use parsing::digest;
pub use terms::{
    Contract, Deletion, RegisteredSchema, Registration, RegistryCode, RegistryError, SchemaBody,
    SubjectConfig, SubjectFilter, SubjectVersion, VersionChoice, Visibility,
};

use crate::context::Context;
use errors::refused;
use messages::{ChangeRequest, VersionMessage};
use ottla_core::Author;
use ottla_core::registry::{DeleteVersions, Schemas, SubjectRange, Version, names};
use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::record::StoredSchema;
use ottla_types::registry::SchemaId;
use registering::GivenNames;
use std::sync::Arc;

/// The schema registry of a broker. The name of a subject may begin with a context: `:.context:name`.
#[derive(Clone)]
pub struct Registry {
    ctx: Arc<Context>,
    /// Whether reads wait for the leader and the log.
    is_settled: bool,
    author: Option<Author>,
}

impl Registry {
    /// The registry of this broker.
    pub fn new(ctx: &Arc<Context>) -> Registry {
        Registry { ctx: Arc::clone(ctx), is_settled: true, author: None }
    }

    /// The same registry for one client, which the history names for deletions and changes of settings.
    pub fn used_by(&self, author: Option<Author>) -> Registry {
        Registry { author, ..self.clone() }
    }

    /// The same registry with reads that never wait. On a replica they may miss the last changes. Elsewhere they may
    /// show what is not durable yet, so the caller must not answer a client before a later command or read returns.
    pub fn unsettled(&self) -> Registry {
        Registry { is_settled: false, ..self.clone() }
    }

    /// The size of the registry on this node. Like all metrics, it does not wait for the log.
    pub async fn counts(&self) -> Result<RegistryCounts, RegistryError> {
        self.peek(Schemas::counts).await
    }

    /// The subject on which a call with this name acts: the one that its alias names, or itself.
    pub async fn resolve(&self, subject: &str) -> Result<String, RegistryError> {
        let subject = validation::scope(subject)?;
        self.read(move |schemas| schemas.resolve(&subject)).await
    }

    /// The names of the contexts; the default is `.`.
    pub async fn contexts(&self) -> Result<Vec<String>, RegistryError> {
        Ok(self.read(Schemas::contexts).await?.iter().map(ToString::to_string).collect())
    }

    /// The names of subjects, sorted.
    pub async fn subjects(&self, filter: &SubjectFilter) -> Result<Vec<String>, RegistryError> {
        let range = SubjectRange::new(&filter.prefix);
        let visibility = filter.visibility;
        let latest =
            self.scan(move |schemas, after| schemas.list_subjects(&range, visibility, after)).await?;
        Ok(latest.iter().map(|version| version.subject.to_string()).collect())
    }

    /// The versions of many subjects, sorted; with `Some(VersionChoice::Latest)` only the highest of each.
    pub async fn list(
        &self,
        filter: &SubjectFilter,
        only: Option<VersionChoice>,
    ) -> Result<Vec<SubjectVersion>, RegistryError> {
        let range = SubjectRange::new(&filter.prefix);
        let visibility = filter.visibility;
        let versions = self.scan(move |schemas, after| match only {
            Some(choice) => schemas.list_chosen(&range, choice, visibility, after),
            None => schemas.list_all(&range, visibility, after),
        });
        Ok(to_rows(versions.await?).await)
    }

    /// The numbers of the versions of a subject.
    pub async fn versions(&self, subject: &str, visibility: Visibility) -> Result<Vec<i32>, RegistryError> {
        let subject = validation::subject(subject)?;
        let name = subject.clone();
        let versions = self
            .scan(move |schemas, after| schemas.list_versions(&schemas.resolve(&name), visibility, after))
            .await?;
        if versions.is_empty() {
            // A subject without soft-deleted versions has an empty list of them.
            let wider = if visibility == Visibility::Deleted { Visibility::All } else { visibility };
            let latest = self.find_version(&subject, VersionChoice::Latest, wider).await?;
            return Ok(visibility.shows(latest.is_deleted).then_some(latest.number).into_iter().collect());
        }
        Ok(versions.iter().map(|version| version.number).collect())
    }

    /// A version of a subject.
    pub async fn version(
        &self,
        subject: &str,
        version: VersionChoice,
        visibility: Visibility,
    ) -> Result<SubjectVersion, RegistryError> {
        self.find_version(subject, version, visibility).await.map(SubjectVersion::from)
    }

    async fn find_version(
        &self,
        subject: &str,
        choice: VersionChoice,
        visibility: Visibility,
    ) -> Result<Version, RegistryError> {
        let name = validation::subject(subject)?;
        let choice = validation::version(choice)?;
        let version = self.read(move |schemas| schemas.version(&schemas.resolve(&name), choice, visibility));
        version.await?.map_err(|refusal| refused(subject, refusal))
    }

    /// The ids of the schemas that refer to a version. Those of soft-deleted versions do not count.
    pub async fn referenced_by(
        &self,
        subject: &str,
        version: VersionChoice,
    ) -> Result<Vec<SchemaId>, RegistryError> {
        let visibility = if version == VersionChoice::Latest { Visibility::Live } else { Visibility::All };
        let version = self.find_version(subject, version, visibility).await?;
        let referrers = self.scan(move |schemas, after| schemas.list_referrers(&version, after)).await?;
        Ok(referrers.iter().map(|schema| schema.id).collect())
    }

    /// The schema with an id or a GUID. `subject` chooses the context of an id, and may be empty. If it names no
    /// context, the id is also looked for outside the default one.
    pub async fn schema(&self, key: SchemaKey, subject: &str) -> Result<RegisteredSchema, RegistryError> {
        self.find_schema(key, subject).await.map(|schema| RegisteredSchema::from(&*schema))
    }

    async fn find_schema(&self, key: SchemaKey, subject: &str) -> Result<Arc<StoredSchema>, RegistryError> {
        validation::scope(subject)?;
        let subject = subject.to_owned();
        let schema = self.read(move |schemas| schema_for(schemas, key, &subject).cloned()).await?;
        schema.ok_or_else(|| RegistryCode::NoSchema.because(format!("schema with {key} not found")))
    }

    /// The versions that have this schema; for a GUID, in all contexts.
    pub async fn uses(
        &self,
        key: SchemaKey,
        subject: &str,
        visibility: Visibility,
    ) -> Result<Vec<SubjectVersion>, RegistryError> {
        validation::scope(subject)?;
        let name = subject.to_owned();
        let versions = self.scan(move |schemas, after| match key {
            SchemaKey::Id(id) => schemas.list_uses(schemas.schema(id, &name).into_iter(), visibility, after),
            SchemaKey::Guid(guid) => schemas.list_uses(schemas.schemas_with(guid), visibility, after),
        });
        let versions = versions.await?;
        if versions.is_empty() {
            self.find_schema(key, subject).await?;
        }
        Ok(to_rows(versions).await)
    }

    /// The version of one subject that has this schema: a live one, or else a soft-deleted one. Other contexts than
    /// the subject's are not searched.
    pub async fn version_with(
        &self,
        key: SchemaKey,
        subject: &str,
    ) -> Result<Option<SubjectVersion>, RegistryError> {
        let subject = validation::subject(subject)?;
        let version = self.read(move |schemas| {
            let subject = schemas.resolve(&subject);
            match key {
                SchemaKey::Id(id) => {
                    schemas.version_of(schemas.schema_in(names::context_of(&subject), id)?, &subject)
                }
                SchemaKey::Guid(guid) => {
                    let versions =
                        schemas.schemas_with(guid).filter_map(|one| schemas.version_of(one, &subject));
                    versions.max_by_key(|version| (!version.is_deleted, version.number))
                }
            }
        });
        Ok(version.await?.map(SubjectVersion::from))
    }

    /// The highest id that the context of a subject has ever had; 0 if it has had none.
    pub async fn max_id(&self, subject: &str) -> Result<SchemaId, RegistryError> {
        let subject = validation::scope(subject)?;
        self.read(move |schemas| schemas.max_id(names::context_of(&subject))).await
    }

    /// A schema parsed with its references, from a cache.
    pub async fn parsed(&self, schema: &RegisteredSchema) -> Result<Arc<Schema>, RegistryError> {
        if let Some(outcome) = self.ctx.registry.cache.get(&schema.body.text) {
            return Ok(outcome?);
        }
        let registry = self.clone();
        let RegisteredSchema { context, body, .. } = schema.clone();
        let parse = async move {
            registry.parse_stored(&context, &body.into(), &mut registry.ctx.work.clock()).await
        };
        Ok(self.in_pool(parse).await??)
    }

    /// As [`Registry::parsed`], and ready to validate. Whatever must be compiled for that is compiled in the pool.
    pub async fn validator(&self, schema: &RegisteredSchema) -> Result<Arc<Schema>, RegistryError> {
        let cached = self.ctx.registry.cache.get(&schema.body.text).transpose()?;
        if let Some(ready) = cached.filter(|parsed| parsed.preparation_bytes() == 0) {
            return Ok(ready);
        }
        let RegisteredSchema { context, body, .. } = schema.clone();
        self.in_pool(self.clone().prepare(context, body.into())).await
    }

    /// The size of the cache of parsed schemas, in bytes.
    pub(crate) fn cache_bytes(&self) -> usize {
        self.ctx.registry.cache.max_bytes()
    }

    /// The version of a subject that has this schema.
    pub async fn look_up(
        &self,
        subject: &str,
        request: Registration,
        visibility: Visibility,
    ) -> Result<SubjectVersion, RegistryError> {
        match self.candidate(subject, &request, visibility).await? {
            (_, Some(version)) => Ok(version.into()),
            (candidate, None) => {
                self.examine(self.clone().find_parsed(candidate, visibility)).await.map(Into::into)
            }
        }
    }

    /// Why a schema is not compatible with a version, or without one with those that the subject's level names. A
    /// subject that does not exist has no latest version that a schema could conflict with.
    pub async fn check(
        &self,
        subject: &str,
        request: Registration,
        version: Option<VersionChoice>,
    ) -> Result<Vec<String>, RegistryError> {
        let version = version.map(validation::version).transpose()?;
        let (candidate, _) = self.candidate(subject, &request, Visibility::Live).await?;
        self.examine(self.clone().check_candidate(candidate, version)).await
    }

    /// Registers a schema, unless the subject has it. The answer is durable.
    pub async fn register(
        &self,
        subject: &str,
        request: Registration,
    ) -> Result<SubjectVersion, RegistryError> {
        let registry = Registry::new(&self.ctx);
        let given = GivenNames::of(&request);
        let (candidate, known) = registry.candidate(subject, &request, Visibility::Live).await?;
        if let Some(version) = known.filter(|_| given.id.is_none()) {
            return Ok(version.into());
        }
        if !self.ctx.is_replica() {
            return registry.register_here(candidate, given).await.map(Into::into);
        }
        let response = registry.forward(&ChangeRequest::register(subject, request)).await.response?;
        let version = response.version.and_then(VersionMessage::into_version);
        version.ok_or_else(|| RegistryCode::Forwarding.because("the leader's response has no version"))
    }

    /// Deletes all versions of a subject, and returns their numbers. A permanent deletion also removes its
    /// configuration and its mode.
    pub async fn delete_subject(&self, subject: &str, deletion: Deletion) -> Result<Vec<i32>, RegistryError> {
        self.delete(DeleteVersions { subject: validation::subject(subject)?, version: None, deletion }).await
    }

    /// Deletes a version, and returns its number.
    pub async fn delete_version(
        &self,
        subject: &str,
        version: VersionChoice,
        deletion: Deletion,
    ) -> Result<i32, RegistryError> {
        let subject = validation::subject(subject)?;
        let version = Some(validation::version(version)?);
        let number = self.delete(DeleteVersions { subject, version, deletion }).await?.pop();
        number.ok_or_else(|| RegistryCode::Forwarding.because("the leader's response has no version"))
    }
}

fn schema_for<'a>(schemas: &'a Schemas, key: SchemaKey, subject: &str) -> Option<&'a Arc<StoredSchema>> {
    match key {
        SchemaKey::Id(id) => schemas.schema(id, subject),
        SchemaKey::Guid(guid) => {
            let own = schemas.schemas_with(guid).find(|schema| schema.context == names::context_of(subject));
            own.or_else(|| schemas.schemas_with(guid).next())
        }
    }
}

/// Lets other tasks run while it converts a long list.
async fn to_rows(versions: Vec<Version>) -> Vec<SubjectVersion> {
    let mut rows = Vec::with_capacity(versions.len());
    for version in versions {
        rows.push(version.into());
        if rows.len().is_multiple_of(1024) {
            tokio::task::yield_now().await;
        }
    }
    rows
}
