//! The schema registry, without authorization. Every node answers; a call sees each change that was answered before it.

mod terms;

pub use terms::{
    Deletion, RegisteredSchema, Registration, RegistryCode, RegistryError, SchemaBody, SubjectConfig,
    SubjectFilter, SubjectVersion, VersionChoice, Visibility,
};

use crate::context::Context;
use ottla_formats::Schema;
use ottla_formats::framing::SchemaKey;
use ottla_types::registry::{Mode, SchemaId};
use std::sync::Arc;

/// The schema registry of a broker. The name of a subject may begin with a context: `:.context:name`.
#[derive(Clone)]
pub struct Registry {
    ctx: Arc<Context>,
}

impl Registry {
    /// The registry of this broker.
    pub fn new(ctx: &Arc<Context>) -> Registry {
        Registry { ctx: Arc::clone(ctx) }
    }

    fn missing<T>(&self, call: impl std::fmt::Debug) -> Result<T, RegistryError> {
        let message = format!("{call:?} is not implemented on {}", self.ctx.cluster_id());
        Err(RegistryError { code: RegistryCode::Store, message })
    }

    /// The names of the contexts; the default is `.`.
    pub async fn contexts(&self) -> Result<Vec<String>, RegistryError> {
        self.missing(("contexts",))
    }

    /// The names of subjects, sorted.
    pub async fn subjects(&self, filter: &SubjectFilter) -> Result<Vec<String>, RegistryError> {
        self.missing(("subjects", filter))
    }

    /// The versions of many subjects, sorted; with `Some(VersionChoice::Latest)` only the highest of each.
    pub async fn list(
        &self,
        filter: &SubjectFilter,
        only: Option<VersionChoice>,
    ) -> Result<Vec<SubjectVersion>, RegistryError> {
        self.missing(("list", filter, only))
    }

    /// The numbers of the versions of a subject.
    pub async fn versions(&self, subject: &str, visibility: Visibility) -> Result<Vec<i32>, RegistryError> {
        self.missing(("versions", subject, visibility))
    }

    /// A version of a subject.
    pub async fn version(
        &self,
        subject: &str,
        version: VersionChoice,
        visibility: Visibility,
    ) -> Result<SubjectVersion, RegistryError> {
        self.missing(("version", subject, version, visibility))
    }

    /// The ids of the schemas that refer to a version.
    pub async fn referenced_by(
        &self,
        subject: &str,
        version: VersionChoice,
    ) -> Result<Vec<SchemaId>, RegistryError> {
        self.missing(("referenced_by", subject, version))
    }

    /// The schema with an id or a GUID. `subject` chooses the context of an id, and may be empty.
    pub async fn schema(&self, key: SchemaKey, subject: &str) -> Result<RegisteredSchema, RegistryError> {
        self.missing(("schema", key, subject))
    }

    /// The versions that have this schema; for a GUID, in all contexts.
    pub async fn uses(
        &self,
        key: SchemaKey,
        subject: &str,
        visibility: Visibility,
    ) -> Result<Vec<SubjectVersion>, RegistryError> {
        self.missing(("uses", key, subject, visibility))
    }

    /// The highest id of the context of a subject; 0 if it has none.
    pub async fn max_id(&self, subject: &str) -> Result<SchemaId, RegistryError> {
        self.missing(("max_id", subject))
    }

    /// A schema parsed with its references, from a cache.
    pub async fn parsed(&self, schema: &RegisteredSchema) -> Result<Arc<Schema>, RegistryError> {
        self.missing(("parsed", schema))
    }

    /// The version of a subject that has this schema.
    pub async fn look_up(
        &self,
        subject: &str,
        request: Registration,
        visibility: Visibility,
    ) -> Result<SubjectVersion, RegistryError> {
        self.missing(("look_up", subject, request, visibility))
    }

    /// Why a schema is not compatible with a version, or without one with those that the subject's level names.
    pub async fn check(
        &self,
        subject: &str,
        request: Registration,
        version: Option<VersionChoice>,
    ) -> Result<Vec<String>, RegistryError> {
        self.missing(("check", subject, request, version))
    }

    /// Registers a schema, unless the subject has it. The answer is durable.
    pub async fn register(
        &self,
        subject: &str,
        request: Registration,
    ) -> Result<SubjectVersion, RegistryError> {
        self.missing(("register", subject, request))
    }

    /// Deletes all versions of a subject, and returns their numbers.
    pub async fn delete_subject(&self, subject: &str, deletion: Deletion) -> Result<Vec<i32>, RegistryError> {
        self.missing(("delete_subject", subject, deletion))
    }

    /// Deletes a version, and returns its number.
    pub async fn delete_version(
        &self,
        subject: &str,
        version: VersionChoice,
        deletion: Deletion,
    ) -> Result<i32, RegistryError> {
        self.missing(("delete_version", subject, version, deletion))
    }

    /// The configuration of a subject, of a context (`:.context:`), or of the registry (empty). With `inherits`, the one in force.
    pub async fn config(&self, subject: &str, inherits: bool) -> Result<SubjectConfig, RegistryError> {
        self.missing(("config", subject, inherits))
    }

    /// Sets the fields that are given, and keeps the others.
    pub async fn set_config(&self, subject: &str, config: SubjectConfig) -> Result<(), RegistryError> {
        self.missing(("set_config", subject, config))
    }

    /// Removes a configuration, and returns it.
    pub async fn delete_config(&self, subject: &str) -> Result<SubjectConfig, RegistryError> {
        self.missing(("delete_config", subject))
    }

    /// The mode of a subject, of a context, or of the registry. With `inherits`, the one in force.
    pub async fn mode(&self, subject: &str, inherits: bool) -> Result<Mode, RegistryError> {
        self.missing(("mode", subject, inherits))
    }

    /// Sets a mode. IMPORT needs `force` where schemas exist.
    pub async fn set_mode(&self, subject: &str, mode: Mode, force: bool) -> Result<(), RegistryError> {
        self.missing(("set_mode", subject, mode, force))
    }

    /// Removes a mode, and returns it.
    pub async fn delete_mode(&self, subject: &str) -> Result<Mode, RegistryError> {
        self.missing(("delete_mode", subject))
    }
}
