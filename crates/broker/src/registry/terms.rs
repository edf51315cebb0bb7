//! What the calls of the registry take and give.

pub use ottla_core::registry::{Deletion, VersionChoice, Visibility};
pub use ottla_types::record::Contract;

use crate::host::HostError;
use ottla_core::registry::Version;
use ottla_types::record::{SchemaContent, StoredSchema};
use ottla_types::registry::{Compatibility, SchemaGuid, SchemaId, SchemaReference, SchemaType};
use std::sync::Arc;

/// A schema as a client sends it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaBody {
    /// Its language.
    pub schema_type: SchemaType,
    /// Its text; the registry gives it as it has printed it again.
    pub text: Arc<str>,
    /// The versions that it uses.
    pub references: Vec<SchemaReference>,
    /// The field `metadata` as compact JSON. It is part of the schema's identity. A registration without it inherits
    /// that of the latest version, and one with `{}` does not.
    pub metadata: Option<String>,
    /// The field `ruleSet`, in the same way. Clients execute the rules.
    pub rule_set: Option<String>,
}

impl From<SchemaBody> for SchemaContent {
    fn from(SchemaBody { schema_type, text, references, metadata, rule_set }: SchemaBody) -> SchemaContent {
        SchemaContent { schema_type, text, references, metadata, rule_set }
    }
}

/// A schema that the registry has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisteredSchema {
    /// The context of its id, such as `.` or `.staging`.
    pub context: String,
    /// Its id.
    pub id: SchemaId,
    /// Its GUID.
    pub guid: SchemaGuid,
    /// Its content.
    pub body: SchemaBody,
}

impl From<&StoredSchema> for RegisteredSchema {
    fn from(stored: &StoredSchema) -> RegisteredSchema {
        let SchemaContent { schema_type, text, references, metadata, rule_set } = stored.content.clone();
        let body = SchemaBody { schema_type, text, references, metadata, rule_set };
        RegisteredSchema { context: stored.context.clone(), id: stored.id, guid: stored.guid, body }
    }
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectVersion {
    /// The subject; `:.context:name` outside the default context.
    pub subject: String,
    /// The number, from 1.
    pub version: i32,
    /// Whether it is soft-deleted.
    pub is_deleted: bool,
    /// Its schema.
    pub schema: RegisteredSchema,
}

impl From<Version> for SubjectVersion {
    fn from(Version { subject, number, is_deleted, schema }: Version) -> SubjectVersion {
        SubjectVersion {
            subject: subject.to_string(),
            version: number,
            is_deleted,
            schema: (&*schema).into(),
        }
    }
}

/// A request to register a schema.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registration {
    /// The schema.
    pub body: SchemaBody,
    /// Whether to store the normalized text; the subject's configuration may ask for that too.
    pub normalize: bool,
    /// The id, in the mode IMPORT.
    pub id: Option<SchemaId>,
    /// The version, in the mode IMPORT.
    pub version: Option<i32>,
    /// The GUID that another registry has given, in the mode IMPORT.
    pub guid: Option<SchemaGuid>,
}

/// Which subjects a list has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubjectFilter {
    /// How their names begin. It may name a context; `:*:` stands for all contexts.
    pub prefix: String,
    /// Whether soft-deleted ones count.
    pub visibility: Visibility,
}

/// The configuration of a subject, a context or the registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubjectConfig {
    /// What a new version must be compatible with.
    pub compatibility: Option<Compatibility>,
    /// Whether schemas are normalized without being asked.
    pub normalize: Option<bool>,
    /// The subject that this name stands for.
    pub alias: Option<String>,
    /// The settings for metadata and rules.
    pub contract: Contract,
}

/// Why the registry refuses or fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RegistryError {
    /// The kind.
    pub code: RegistryCode,
    /// What is wrong, and what to do.
    pub message: String,
}

impl From<HostError> for RegistryError {
    fn from(gone: HostError) -> RegistryError {
        RegistryError { code: RegistryCode::Store, message: gone.to_string() }
    }
}

/// The kinds of errors, with the numbers of the REST API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u16)]
pub enum RegistryCode {
    /// There is no such subject.
    NoSubject = 40401,
    /// There is no such version.
    NoVersion = 40402,
    /// There is no such schema.
    NoSchema = 40403,
    /// The subject is soft-deleted already.
    SubjectSoftDeleted = 40404,
    /// The subject must be soft-deleted first.
    SubjectNotSoftDeleted = 40405,
    /// The version is soft-deleted already.
    VersionSoftDeleted = 40406,
    /// The version must be soft-deleted first.
    VersionNotSoftDeleted = 40407,
    /// The subject has no configuration of its own.
    NoConfig = 40408,
    /// The subject has no mode of its own.
    NoMode = 40409,
    /// The schema is not compatible with the versions of its subject.
    Incompatible = 409,
    /// The schema or a reference is invalid.
    InvalidSchema = 42201,
    /// The number of a version is invalid.
    InvalidVersion = 42202,
    /// The compatibility level is unknown.
    InvalidCompatibility = 42203,
    /// The mode is unknown.
    InvalidMode = 42204,
    /// The mode, the level of the cluster or the memory limit forbids the change.
    NotPermitted = 42205,
    /// Another schema refers to the version.
    Referenced = 42206,
    /// The schema has another id.
    IdMismatch = 42207,
    /// The name of the subject is invalid.
    InvalidSubject = 42208,
    /// The schema exceeds a limit.
    TooLarge = 42209,
    /// The log has failed, or the broker stops.
    Store = 50001,
    /// The change was not confirmed in time. It may have happened.
    Timeout = 50002,
    /// The leader cannot be reached.
    Forwarding = 50003,
    /// The cluster has no leader.
    NoLeader = 50004,
}
