//! The commands of the registry, and their replies.

use super::subject::{Version, VersionChoice};
use super::view::Policy;
use crate::effect::Ticket;
use ottla_types::record::{SchemaContent, SchemaDigest, SubjectSettings};
use ottla_types::registry::{Mode, SchemaGuid, SchemaId};

/// Adds a version to a subject, unless it has a live one with this content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterSchema(pub Box<NewVersion>);

/// What [`RegisterSchema`] adds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewVersion {
    /// The subject; an alias is not followed.
    pub subject: String,
    /// The schema.
    pub content: SchemaContent,
    /// The hash of the content.
    pub digest: SchemaDigest,
    /// The id. The mode IMPORT needs it, and the others refuse it.
    pub id: Option<SchemaId>,
    /// The number. Without an id it must be the next one.
    pub version: Option<i32>,
    /// The GUID of an imported schema.
    pub guid: Option<SchemaGuid>,
    /// What the caller has judged the schema by.
    pub precondition: Precondition,
}

/// The state in which a schema was parsed and compared.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Precondition {
    /// The policy of the subject.
    pub policy: Policy,
    /// The [revision](super::Schemas::revision) of the subject; none if its versions did not matter.
    pub revision: Option<u64>,
    /// The subject and the number of each version that the schema uses, with its GUID if it exists.
    pub references: Vec<(String, i32, Option<SchemaGuid>)>,
}

/// The version that has the schema.
pub type RegisterSchemaReply = Result<Version, RegistryRefusal>;

/// What a deletion leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletion {
    /// The version is hidden, and its id still resolves.
    Soft,
    /// Nothing. It needs a soft deletion first.
    Permanent,
}

/// Deletes versions of a subject. It needs no memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteVersions {
    /// The subject, or an alias.
    pub subject: String,
    /// None for all.
    pub version: Option<VersionChoice>,
    /// How.
    pub deletion: Deletion,
}

/// What [`DeleteVersions`] has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeletedVersions {
    /// In ascending order.
    pub numbers: Vec<i32>,
    /// The subject has more versions than one command removes, so the command must be repeated.
    pub has_more: bool,
}

/// The deleted versions.
pub type DeleteVersionsReply = Result<DeletedVersions, RegistryRefusal>;

/// Changes the settings of a subject, a context or the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigureSubject {
    /// See [`super::names`].
    pub scope: String,
    /// The change.
    pub change: SettingsChange,
}

/// A change of settings. Repeating it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsChange {
    /// Sets the given fields except the mode, and keeps the others. An empty alias removes the alias.
    SetConfig(SubjectSettings),
    /// Removes all but the mode.
    RemoveConfig,
    /// Sets the mode.
    SetMode {
        /// The mode.
        mode: Mode,
        /// Allows IMPORT although the scope has live versions.
        force: bool,
    },
    /// Removes the mode.
    RemoveMode,
}

/// The settings of the scope before the change.
pub type ConfigureSubjectReply = Result<SubjectSettings, RegistryRefusal>;

/// A command for the registry, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryCommand {
    /// See [`RegisterSchema`].
    RegisterSchema(RegisterSchema, Ticket<RegisterSchemaReply>),
    /// See [`DeleteVersions`].
    DeleteVersions(DeleteVersions, Ticket<DeleteVersionsReply>),
    /// See [`ConfigureSubject`].
    ConfigureSubject(ConfigureSubject, Ticket<ConfigureSubjectReply>),
}

/// Why the registry refuses a command or finds nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryRefusal {
    /// The [`Precondition`] does not hold.
    Outdated,
    /// The cluster is below [`crate::nodes::REGISTRY_LEVEL`].
    ClusterLevel,
    /// The stored state has no room.
    NoMemory,
    /// There is no such subject.
    NoSubject,
    /// The subject has no such version.
    NoVersion(VersionChoice),
    /// All versions of the subject are soft-deleted already.
    SubjectSoftDeleted,
    /// The subject has live versions.
    SubjectNotSoftDeleted,
    /// This version is soft-deleted already.
    VersionSoftDeleted(i32),
    /// This version is live.
    VersionNotSoftDeleted(i32),
    /// The version with this number is a reference of the other version.
    Referenced(i32, Version),
    /// A reference names this version, which is soft-deleted.
    DeletedReference(Version),
    /// This mode allows no change.
    ReadOnly(Mode),
    /// The mode is IMPORT, and no id is given.
    IdRequired,
    /// An id is given, and the mode is not IMPORT.
    IdNotAllowed,
    /// The scope has live versions, and IMPORT is not forced.
    NotEmpty,
    /// Other content has this id.
    IdTaken(SchemaId),
    /// Other content has this GUID.
    GuidTaken(SchemaGuid),
    /// Other content has this version.
    VersionTaken(Version),
    /// This version has the content under another id.
    OtherId(Version),
    /// The given number is not this one, which is next.
    NotNextVersion(i32),
    /// The context has had the highest id, or the subject has the highest version.
    NumbersExhausted,
    /// There are [`super::MAX_CONTEXTS`] contexts.
    TooManyContexts,
}
