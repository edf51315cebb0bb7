//! The code and the words for each refusal of the state machine.

use super::terms::{RegistryCode, RegistryError, VersionChoice};
use ottla_core::NoMemory;
use ottla_core::nodes::REGISTRY_LEVEL;
use ottla_core::registry::{MAX_CONTEXTS, RegistryRefusal, Version};
use ottla_formats::SchemaError;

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
    use {RegistryCode as Code, RegistryRefusal as Refusal};
    let scope = scope_name(scope);
    let not_permitted = |why: String| Code::NotPermitted.because(why);
    match refusal {
        Refusal::Outdated => {
            Code::Timeout.because(format!("{scope} keeps changing; nothing was stored, try again"))
        }
        Refusal::ClusterLevel => not_permitted(format!(
            "the schema registry needs cluster level {REGISTRY_LEVEL}: upgrade all nodes, then run `ottla cluster level {REGISTRY_LEVEL}`"
        )),
        Refusal::NoMemory => {
            not_permitted(format!("{NoMemory}; deleting subjects permanently makes room too"))
        }
        Refusal::NoSubject => Code::NoSubject.because(format!("{scope} not found")),
        Refusal::NoVersion(VersionChoice::Number(number)) => {
            Code::NoVersion.because(format!("version {number} of {scope} not found"))
        }
        Refusal::NoVersion(VersionChoice::Latest) => {
            Code::NoVersion.because(format!("{scope} has no such version"))
        }
        Refusal::SubjectSoftDeleted => Code::SubjectSoftDeleted
            .because(format!("{scope} is soft-deleted; delete it permanently to remove it")),
        Refusal::SubjectNotSoftDeleted => Code::SubjectNotSoftDeleted
            .because(format!("{scope} must be soft-deleted before it is deleted permanently")),
        Refusal::VersionSoftDeleted(number) => Code::VersionSoftDeleted.because(format!(
            "version {number} of {scope} is soft-deleted; delete it permanently to remove it"
        )),
        Refusal::VersionNotSoftDeleted(number) => Code::VersionNotSoftDeleted.because(format!(
            "version {number} of {scope} must be soft-deleted before it is deleted permanently"
        )),
        Refusal::Referenced(number, user) => {
            let how = if user.is_deleted { " permanently" } else { "" };
            Code::Referenced.because(format!(
                "version {number} of {scope} is a reference of {}; delete that{how} first",
                version_name(&user)
            ))
        }
        Refusal::DeletedReference(version) => Code::InvalidSchema.because(format!(
            "a reference names {}, which is soft-deleted; refer to a live version",
            version_name(&version)
        )),
        Refusal::ReadOnly(mode) => {
            not_permitted(format!("{scope} is in the mode {mode}; set the mode READWRITE to change it"))
        }
        Refusal::IdRequired => {
            not_permitted(format!("{scope} is in the mode IMPORT; give an id, or set the mode READWRITE"))
        }
        Refusal::IdNotAllowed => {
            not_permitted(format!("{scope} is not in the mode IMPORT; leave out the id, or set that mode"))
        }
        Refusal::NotEmpty => not_permitted(format!("{scope} has schemas; the mode IMPORT then needs force")),
        Refusal::IdTaken(id) => {
            not_permitted(format!("id {id} belongs to another schema; import into another context"))
        }
        Refusal::GuidTaken(guid) => {
            not_permitted(format!("GUID {guid} belongs to another schema; import without the GUID"))
        }
        Refusal::VersionTaken(version) => not_permitted(format!(
            "{} has another schema; delete it permanently first",
            version_name(&version)
        )),
        Refusal::OtherId(version) => Code::IdMismatch.because(format!(
            "{} has this schema with id {}; delete it permanently first",
            version_name(&version),
            version.schema.id
        )),
        Refusal::NotNextVersion(number) => Code::InvalidSchema
            .because(format!("the next version of {scope} is {number}; give that number or none")),
        Refusal::NumbersExhausted => not_permitted(format!(
            "{scope} has no version or id left above the imported ones; use another context"
        )),
        Refusal::TooManyContexts => {
            not_permitted(format!("the registry has its limit of {MAX_CONTEXTS} contexts; use one of them"))
        }
    }
}
