//! Collects what another registry has, from the JSON that its topic and its REST API have in common.

use crate::failure::ImportFailure;
use ottla_broker::registry::{digest, reprint};
use ottla_core::registry::{ForeignSchema, ForeignVersion, Schemas, names};
use ottla_types::record::{
    ContextRestored, Contract, ContractConfigured, SchemaContent, SchemaDigest, SubjectConfigured,
    SubjectSettings,
};
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const MAX_MEBIBYTES: usize = 512;
/// About the memory of a version, a reference or the settings of a scope, without its texts.
const ENTRY_BYTES: usize = 256;
const MAX_WARNINGS: usize = 100;
const MAX_WARNING_CHARS: usize = 400;
const CONFIG_FIELDS: [&str; 11] = [
    "subject",
    "compatibilityLevel",
    "compatibility",
    "normalize",
    "alias",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
    "validateFields",
];
/// Fields that say where a record of the topic is, and configure nothing.
const RECORD_FIELDS: [&str; 3] = ["offset", "ts", "timestamp"];

/// The contents of a registry as it has written them.
#[derive(Default)]
pub(super) struct RegistryContents {
    /// By subject and number.
    versions: BTreeMap<String, BTreeMap<i32, VersionEntry>>,
    /// By id and context, so that a schema usually follows its references. Their lists of versions are empty.
    schemas: BTreeMap<(SchemaId, String), ForeignSchema>,
    settings: BTreeMap<String, SubjectSettings>,
    contracts: BTreeMap<String, Contract>,
    /// By scope.
    unsupported_settings: BTreeMap<String, Vec<String>>,
    max_ids: BTreeMap<String, SchemaId>,
    warnings: BTreeSet<String>,
    bytes: usize,
}

struct VersionEntry {
    id: SchemaId,
    digest: SchemaDigest,
    is_deleted: bool,
}

impl RegistryContents {
    /// Notes something that the copy lacks, or has in another way.
    pub(super) fn warn(&mut self, text: &str) {
        let text =
            if self.warnings.len() < MAX_WARNINGS { text } else { "there are more warnings about schemas" };
        self.warnings.insert(text.chars().take(MAX_WARNING_CHARS).collect());
    }

    /// Counts memory that the caller keeps, and fails if the registry is too large.
    pub(super) fn reserve(&mut self, bytes: usize) -> Result<(), ImportFailure> {
        self.bytes += bytes;
        if self.bytes > MAX_MEBIBYTES << 20 {
            let failure = ImportFailure::new(format!("the schemas of the source exceed {MAX_MEBIBYTES} MiB"));
            return Err(failure.remedy("Skip them with --no-schemas."));
        }
        Ok(())
    }

    /// Adds or replaces a version. `body` has its id and its schema.
    pub(super) fn set_version(&mut self, version: ForeignVersion, body: &Value) {
        let ForeignVersion { subject, number, is_deleted } = version;
        let context = names::context_of(&subject).to_owned();
        let id = integer(&body["id"]).filter(|id| *id >= 0).map(SchemaId);
        id.into_iter().for_each(|id| self.raise_max_id(&context, id));
        let id = id.filter(|_| number > 0).ok_or_else(|| "its id or version number is not valid".to_owned());
        let schema = match id.and_then(|id| schema_of(id, body)) {
            Ok(schema) => schema,
            Err(why) => {
                return self.warn(&format!("version {number} of subject {subject:?} is skipped: {why}"));
            }
        };
        self.bytes += ENTRY_BYTES + subject.len() + size(&schema.content);
        let entry = VersionEntry { id: schema.id, digest: schema.digest, is_deleted };
        self.versions.entry(subject).or_default().insert(number, entry);
        let key = (schema.id, context);
        let earlier = self.schemas.remove(&key).inspect(|earlier| self.bytes -= size(&earlier.content));
        let guid = schema.guid.or_else(|| earlier.filter(|earlier| earlier.digest == schema.digest)?.guid);
        self.schemas.insert(key, ForeignSchema { guid, ..schema });
    }

    pub(super) fn remove_version(&mut self, subject: &str, number: i32) {
        self.versions.get_mut(subject).and_then(|versions| versions.remove(&number));
    }

    pub(super) fn soft_delete_up_to(&mut self, subject: &str, last: i32) {
        if let Some(versions) = self.versions.get_mut(subject) {
            versions.range_mut(..=last).for_each(|(_, version)| version.is_deleted = true);
        }
    }

    /// Removes the soft-deleted versions of a subject or of a context.
    pub(super) fn remove_soft_deleted(&mut self, scope: &str) {
        let following = self.versions.range_mut(scope.to_owned()..);
        for (subject, versions) in following.take_while(|(subject, _)| subject.starts_with(scope)) {
            if subject == scope || names::join(names::context_of(subject), "") == scope {
                versions.retain(|_, version| !version.is_deleted);
            }
        }
    }

    pub(super) fn raise_max_id(&mut self, context: &str, id: SchemaId) {
        self.bytes += context.len();
        let max_id = self.max_ids.entry(context.to_owned()).or_insert(id);
        *max_id = id.max(*max_id);
    }

    pub(super) fn max_id(&self, context: &str) -> Option<SchemaId> {
        self.max_ids.get(context).copied()
    }

    /// Replaces the configuration of a scope. Null removes it.
    pub(super) fn set_config(&mut self, scope: &str, config: &Value) {
        let level = config["compatibilityLevel"].as_str().or(config["compatibility"].as_str());
        let compatibility = level.and_then(Compatibility::from_name);
        let fields = config.as_object().into_iter().flatten().filter(|(_, value)| is_set(value));
        let unsupported = fields
            .map(|(name, _)| name.as_str())
            .filter(|name| !CONFIG_FIELDS.contains(name) && !RECORD_FIELDS.contains(name))
            .chain(level.filter(|_| compatibility.is_none()));
        self.unsupported_settings.insert(scope.to_owned(), unsupported.map(str::to_owned).collect());
        self.bytes += config.to_string().len();
        let contract = Contract {
            compatibility_group: config["compatibilityGroup"].as_str().map(str::to_owned),
            default_metadata: sorted_json(&config["defaultMetadata"]),
            override_metadata: sorted_json(&config["overrideMetadata"]),
            default_rule_set: sorted_json(&config["defaultRuleSet"]),
            override_rule_set: sorted_json(&config["overrideRuleSet"]),
            validate_fields: config["validateFields"].as_bool(),
        };
        self.contracts.insert(scope.to_owned(), contract.without_empty());
        let settings = self.settings_mut(scope);
        settings.compatibility = compatibility;
        settings.normalize = config["normalize"].as_bool();
        settings.alias = config["alias"].as_str().filter(|alias| !alias.is_empty()).map(str::to_owned);
    }

    /// Replaces the mode of a scope. Null removes it.
    pub(super) fn set_mode(&mut self, scope: &str, body: &Value) {
        let name = body["mode"].as_str();
        let mode = name.and_then(Mode::from_name);
        if let (Some(name), None) = (name, mode) {
            self.warn(&format!("the mode {name:?} of {} is not supported", describe(scope)));
        }
        self.settings_mut(scope).mode = mode;
    }

    fn settings_mut(&mut self, scope: &str) -> &mut SubjectSettings {
        self.bytes += ENTRY_BYTES + scope.len();
        self.settings.entry(scope.to_owned()).or_default()
    }

    /// The state that the copy must have, and the warnings.
    pub(super) fn into_state(mut self) -> (Schemas, Vec<String>) {
        for (scope, names) in std::mem::take(&mut self.unsupported_settings) {
            for name in names {
                self.warn(&format!("the setting {name:?} of {} is not supported", describe(&scope)));
            }
        }
        let mut schemas = self.take_schemas();
        let as_written = self.state_with(schemas.clone());
        for schema in &mut schemas {
            if let (Err(error), Some(version)) = (reprint(schema, &as_written), schema.versions.first()) {
                self.warn(&format!(
                    "schema {} of subject {:?} is copied unparsed, so lookups only match its exact text: {error}",
                    schema.id, version.subject
                ));
            }
        }
        let contracts = std::mem::take(&mut self.contracts).into_iter();
        let contracts =
            contracts.map(|(scope, contract)| ContractConfigured { scope, contract: contract.into() });
        let state = self.state_with(schemas).with_contracts(contracts);
        self.warn_of_equal_versions(&state);
        (state, self.warnings.into_iter().collect())
    }

    /// The schemas with their versions.
    fn take_schemas(&mut self) -> Vec<ForeignSchema> {
        let mut schemas = std::mem::take(&mut self.schemas);
        for (subject, versions) in std::mem::take(&mut self.versions) {
            for (number, VersionEntry { id, digest, is_deleted }) in versions {
                let Some(schema) = schemas.get_mut(&(id, names::context_of(&subject).to_owned())) else {
                    continue;
                };
                if schema.digest != digest {
                    self.warn(&format!(
                        "the source has several schemas with the id {id}; version {number} of subject {subject:?} gets the last one"
                    ));
                }
                schema.versions.push(ForeignVersion { subject: subject.clone(), number, is_deleted });
            }
        }
        schemas.into_values().collect()
    }

    fn state_with(&self, schemas: Vec<ForeignSchema>) -> Schemas {
        let settings =
            self.settings.clone().into_iter().map(|(scope, settings)| SubjectConfigured { scope, settings });
        let contexts =
            self.max_ids.clone().into_iter().map(|(context, max_id)| ContextRestored { context, max_id });
        Schemas::of_foreign(schemas, settings, contexts)
    }

    /// Texts that the source tells apart may be printed alike.
    fn warn_of_equal_versions(&mut self, state: &Schemas) {
        let mut ids = BTreeMap::new();
        for version in state.all_versions().filter(|version| !version.is_deleted) {
            let id = version.schema.id;
            let earlier = ids.insert((version.subject.clone(), version.schema.digest), id);
            if let Some(earlier) = earlier.filter(|earlier| *earlier != id) {
                self.warn(&format!(
                    "schemas {earlier} and {id} of subject {:?} are identical; both ids resolve, and a \
                     lookup returns the later one",
                    version.subject
                ));
            }
        }
    }
}

pub(super) fn integer(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

pub(super) fn describe(scope: &str) -> String {
    if scope.is_empty() { "the schema registry".to_owned() } else { format!("subject {scope:?}") }
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => true,
    }
}

fn size(content: &SchemaContent) -> usize {
    let references = content.references.iter().map(|one| ENTRY_BYTES + one.name.len() + one.subject.len());
    let extras = content.metadata.iter().chain(&content.rule_set).map(String::len);
    content.text.len() + references.chain(extras).sum::<usize>()
}

fn schema_of(id: SchemaId, body: &Value) -> Result<ForeignSchema, String> {
    let schema_type = match body["schemaType"].as_str() {
        None | Some("") => SchemaType::default(),
        Some(name) => {
            SchemaType::from_name(name).ok_or_else(|| format!("the type {name:?} is not supported"))?
        }
    };
    let references = body["references"].as_array().into_iter().flatten().map(reference_of);
    let content = SchemaContent {
        schema_type,
        text: body["schema"].as_str().ok_or("it has no text")?.into(),
        references: references.collect::<Option<_>>().ok_or("a reference is incomplete")?,
        metadata: sorted_json(&body["metadata"]),
        rule_set: sorted_json(&body["ruleSet"]),
    };
    let guid = body["guid"].as_str().and_then(SchemaGuid::parse);
    Ok(ForeignSchema { id, guid, digest: digest(&content), content, versions: Vec::new() })
}

fn reference_of(reference: &Value) -> Option<SchemaReference> {
    Some(SchemaReference {
        name: reference["name"].as_str()?.to_owned(),
        subject: reference["subject"].as_str()?.to_owned(),
        version: integer(&reference["version"])?,
    })
}

/// As the REST API stores an object that is part of a schema's identity.
fn sorted_json(value: &Value) -> Option<String> {
    let mut value = Some(value).filter(|value| value.is_object() && is_set(value))?.clone();
    value.sort_all_objects();
    Some(value.to_string())
}
