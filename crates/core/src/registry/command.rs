//! The commands of the registry, and their replies.

use super::policy::Policy;
use super::refusal::RegistryRefusal;
use super::subject::{Version, VersionChoice};
use crate::effect::Ticket;
use ottla_types::record::{Contract, SchemaContent, SchemaDigest, SubjectSettings};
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
    /// The contract in force for the subject; none if it did not matter.
    pub contract: Option<Contract>,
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
    /// Sets the given fields of the settings, except the mode, and of the contract. An empty text removes its field.
    SetConfig(SubjectSettings, Box<Contract>),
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
