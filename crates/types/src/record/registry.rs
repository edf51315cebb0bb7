//! The records of the schema registry. A subject outside the default context is written `:.context:name`.

use crate::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};
use std::sync::Arc;

/// A record of the schema registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegistryRecord {
    /// A subject has a new version.
    VersionRegistered(VersionRegistered),
    /// Versions were soft-deleted.
    VersionsDeleted(VersionsDeleted),
    /// Versions were deleted permanently.
    VersionsRemoved(VersionsRemoved),
    /// The configuration and the mode of a subject, a context or the registry were replaced.
    SubjectConfigured(SubjectConfigured),
    /// See [`ContractConfigured`].
    ContractConfigured(ContractConfigured),
    /// Snapshot row: a schema.
    SchemaRestored(SchemaRestored),
    /// Snapshot row: a context.
    ContextRestored(ContextRestored),
}

/// All that makes two schemas the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaContent {
    /// Its language.
    pub schema_type: SchemaType,
    /// Its text.
    pub text: Arc<str>,
    /// The versions that it uses. A subject without a context is in the context of the schema.
    pub references: Vec<SchemaReference>,
    /// The field `metadata` of the REST API, as JSON.
    pub metadata: Option<String>,
    /// The field `ruleSet`, as JSON.
    pub rule_set: Option<String>,
}

/// A hash of a [`SchemaContent`]. Different contents may have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaDigest(pub [u8; 16]);

/// A schema with its names. It never changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSchema {
    /// The context of its id, such as `.` or `.staging`.
    pub context: String,
    /// Its id.
    pub id: SchemaId,
    /// Its GUID: the digest, unless it was imported or another schema has that GUID.
    pub guid: SchemaGuid,
    /// The hash of its content.
    pub digest: SchemaDigest,
    /// Its content.
    pub content: SchemaContent,
}

/// A version of a subject. It replaces a version with the same number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRegistered {
    /// The subject.
    pub subject: String,
    /// The number.
    pub version: i32,
    /// The id of its schema, in the context of the subject.
    pub id: SchemaId,
    /// Whether it is soft-deleted; only in a snapshot or an import.
    pub is_deleted: bool,
    /// The schema, if the context does not have it yet.
    pub schema: Option<Arc<StoredSchema>>,
}

/// The soft deletion of a range of versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionsDeleted {
    /// The subject.
    pub subject: String,
    /// The lowest number.
    pub first: i32,
    /// The highest number.
    pub last: i32,
}

/// The permanent deletion of versions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionsRemoved {
    /// The subject.
    pub subject: String,
    /// The numbers.
    pub versions: Vec<i32>,
    /// The schemas that no version has afterwards. They are removed too.
    pub ids: Vec<SchemaId>,
}

/// What is set for a subject, a context or the registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubjectSettings {
    /// What a new version must be compatible with.
    pub compatibility: Option<Compatibility>,
    /// Whether schemas are normalized without being asked.
    pub normalize: Option<bool>,
    /// The subject that this name stands for.
    pub alias: Option<String>,
    /// Which changes are accepted.
    pub mode: Option<Mode>,
}

/// The settings of one scope, replaced whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectConfigured {
    /// A subject, a context as `:.context:`, or empty for the registry.
    pub scope: String,
    /// Nothing remains of the scope if none is set.
    pub settings: SubjectSettings,
}

/// The settings for the metadata and the rules of new versions. Metadata and rule sets are compact JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contract {
    /// A property of the metadata. Only versions with the same value of it must be compatible.
    pub compatibility_group: Option<String>,
    /// What a version's own metadata is merged into.
    pub default_metadata: Option<String>,
    /// What is merged into a version's own metadata.
    pub override_metadata: Option<String>,
    /// What a version's own rules are merged into.
    pub default_rule_set: Option<String>,
    /// What is merged into a version's own rules.
    pub override_rule_set: Option<String>,
    /// Whether the names that the metadata reserves are refused as fields.
    pub validate_fields: Option<bool>,
}

impl Contract {
    /// Its own settings, and those of `fallback` where it has none.
    pub fn or(self, fallback: &Contract) -> Contract {
        let or = |own: Option<String>, other: &Option<String>| own.or_else(|| other.clone());
        Contract {
            compatibility_group: or(self.compatibility_group, &fallback.compatibility_group),
            default_metadata: or(self.default_metadata, &fallback.default_metadata),
            override_metadata: or(self.override_metadata, &fallback.override_metadata),
            default_rule_set: or(self.default_rule_set, &fallback.default_rule_set),
            override_rule_set: or(self.override_rule_set, &fallback.override_rule_set),
            validate_fields: self.validate_fields.or(fallback.validate_fields),
        }
    }

    /// The settings that are text.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let metadata = [&self.default_metadata, &self.override_metadata];
        let rule_sets = [&self.default_rule_set, &self.override_rule_set];
        self.compatibility_group.iter().chain(metadata.into_iter().chain(rule_sets).flatten())
    }

    /// The same without empty texts, with which a change removes a setting.
    pub fn without_empty(self) -> Contract {
        let kept = |text: Option<String>| text.filter(|text| !text.is_empty() && text != "{}");
        Contract {
            compatibility_group: kept(self.compatibility_group),
            default_metadata: kept(self.default_metadata),
            override_metadata: kept(self.override_metadata),
            default_rule_set: kept(self.default_rule_set),
            override_rule_set: kept(self.override_rule_set),
            validate_fields: self.validate_fields,
        }
    }
}

/// The contract of one scope, replaced whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContractConfigured {
    /// As in [`SubjectConfigured`].
    pub scope: String,
    /// Nothing remains of it if none of its settings is set.
    pub contract: Arc<Contract>,
}

/// A schema in a snapshot. Its versions follow in later rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaRestored {
    /// The schema.
    pub schema: Arc<StoredSchema>,
}

/// A context in a snapshot, an import or a recovery. It outlasts its schemas, so that no id is given twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContextRestored {
    /// Its name. If it is empty, new ids are higher than `max_id` in every context.
    pub context: String,
    /// The highest id that it has ever had.
    pub max_id: SchemaId,
}
