//! The code and the words for each refusal of the state machine.

use super::terms::{RegistryCode, RegistryError, VersionChoice};
use ottla_core::registry::{MAX_CONTEXTS, RegistryRefusal, Version};
use ottla_registry_formats::SchemaError;

impl RegistryCode {
    /// Every code.
    pub const ALL: [RegistryCode; 23] = {
        use RegistryCode::*;
        [
            NoSubject,
            NoVersion,
            NoSchema,
            SubjectSoftDeleted,
            SubjectNotSoftDeleted,
            VersionSoftDeleted,
            VersionNotSoftDeleted,
            NoConfig,
            NoMode,
            Incompatible,
            InvalidSchema,
            InvalidVersion,
            InvalidCompatibility,
            InvalidMode,
            NotPermitted,
            Referenced,
            IdMismatch,
            InvalidSubject,
            TooLarge,
            Store,
            Timeout,
            Forwarding,
            NoLeader,
        ]
    };

    pub(super) fn because(self, message: impl Into<String>) -> RegistryError {
        RegistryError { code: self, message: message.into() }
    }
}

impl From<SchemaError> for RegistryError {
    fn from(error: SchemaError) -> RegistryError {
        match error {
            SchemaError::Invalid(why) => {
                RegistryCode::InvalidSchema.because(format!("invalid schema: {why}"))
            }
            SchemaError::TooLarge(why) => RegistryCode::TooLarge.because(why),
            SchemaError::NoRoom { .. } => RegistryCode::TooLarge.because(format!(
                "{error}, a quarter of ottla.memory.limit.bytes; raise that limit, or make the schema smaller"
            )),
        }
    }
}

/// How a message names a subject, a context or the registry.
pub(super) fn scope_name(scope: &str) -> String {
    match ottla_core::registry::names::split(scope) {
        (None, "") => "the registry".to_owned(),
        (Some(context), "") => format!("context '{context}'"),
        _ => format!("subject '{scope}'"),
    }
}

fn version_name(version: &Version) -> String {
    format!("version {} of subject '{}'", version.number, version.subject)
}

/// The error for a refusal of a call on `scope`.
pub(super) fn refused(scope: &str, refusal: RegistryRefusal) -> RegistryError {
    code_of(&refusal).because(message(&scope_name(scope), refusal))
}

fn code_of(refusal: &RegistryRefusal) -> RegistryCode {
    use RegistryRefusal::*;
    match refusal {
        Outdated => RegistryCode::Timeout,
        NoSubject => RegistryCode::NoSubject,
        NoVersion(_) => RegistryCode::NoVersion,
        SubjectSoftDeleted => RegistryCode::SubjectSoftDeleted,
        SubjectNotSoftDeleted => RegistryCode::SubjectNotSoftDeleted,
        VersionSoftDeleted(_) => RegistryCode::VersionSoftDeleted,
        VersionNotSoftDeleted(_) => RegistryCode::VersionNotSoftDeleted,
        Referenced(..) => RegistryCode::Referenced,
        DeletedReference(_) | NotNextVersion(_) => RegistryCode::InvalidSchema,
        OtherId(_) => RegistryCode::IdMismatch,
        NoMemory | ReadOnly(_) | IdRequired | IdNotAllowed | NotEmpty | IdTaken(_) | GuidTaken(_)
        | VersionTaken(_) | NumbersExhausted | TooManyContexts => RegistryCode::NotPermitted,
    }
}

fn message(scope: &str, refusal: RegistryRefusal) -> String {
    use RegistryRefusal::*;
    match refusal {
        Outdated => format!("{scope} keeps changing; nothing was stored, try again"),
        NoMemory => format!("{}; permanently deleting subjects also frees memory", ottla_core::NoMemory),
        NoSubject => format!("{scope} not found"),
        NoVersion(VersionChoice::Number(number)) => format!("version {number} of {scope} not found"),
        NoVersion(VersionChoice::Latest) => format!("{scope} has no such version"),
        SubjectSoftDeleted => format!("{scope} is soft-deleted; delete it permanently to remove it"),
        SubjectNotSoftDeleted => format!("{scope} must be soft-deleted before it is deleted permanently"),
        VersionSoftDeleted(number) => {
            format!("version {number} of {scope} is soft-deleted; delete it permanently to remove it")
        }
        VersionNotSoftDeleted(number) => {
            format!("version {number} of {scope} must be soft-deleted before it is deleted permanently")
        }
        Referenced(number, user) => {
            let how = if user.is_deleted { " permanently" } else { "" };
            let user = version_name(&user);
            format!("version {number} of {scope} is referenced by {user}; delete that{how} first")
        }
        DeletedReference(version) => format!(
            "a reference names {}, which is soft-deleted; refer to a live version",
            version_name(&version)
        ),
        ReadOnly(mode) => format!("{scope} is in {mode} mode; set the mode to READWRITE to change it"),
        IdRequired => format!("{scope} is in IMPORT mode; specify an id, or set the mode to READWRITE"),
        IdNotAllowed => format!("{scope} is not in IMPORT mode; omit the id, or set the mode to IMPORT"),
        NotEmpty => format!("{scope} already has schemas, so switching to IMPORT mode requires force"),
        IdTaken(id) => format!("id {id} belongs to another schema; import into another context"),
        GuidTaken(guid) => format!("GUID {guid} belongs to another schema; import without the GUID"),
        VersionTaken(version) => {
            format!("{} has a different schema; delete it permanently first", version_name(&version))
        }
        OtherId(version) => {
            let id = version.schema.id;
            format!("{} has this schema with id {id}; delete it permanently first", version_name(&version))
        }
        NotNextVersion(number) => {
            format!("the next version of {scope} is {number}; specify that number or omit it")
        }
        NumbersExhausted => {
            format!("{scope} has no version or id left above the imported ones; use another context")
        }
        TooManyContexts => {
            format!("the registry has reached its limit of {MAX_CONTEXTS} contexts; use an existing one")
        }
    }
}
