//! Why the registry refuses.

use super::subject::{Version, VersionChoice};
use ottla_types::registry::{Mode, SchemaGuid, SchemaId};

/// Why the registry refuses a command or finds nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryRefusal {
    /// The [`super::Precondition`] does not hold.
    Outdated,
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
