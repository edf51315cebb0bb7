//! The metadata and the rules of a new version, which Confluent's clients call its data contract.
//!
//! A request that leaves out either part inherits it from the latest version, and finds a version whatever that has.
//! Otherwise one serializer with default settings would register the same schema without the rules that mask a field.
//! An empty object asks for none.

use ottla_core::registry::{Schemas, Version, VersionChoice, Visibility};
use ottla_registry_formats::Schema;
use ottla_types::record::{Contract, SchemaContent};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// The property that lists the names which no field may have, separated by commas.
const RESERVED_PROPERTY: &str = "confluent:reserved";
/// The property in which a client may repeat the number of the version.
const VERSION_PROPERTY: &str = "confluent:version";
const RESERVED_PREFIX: &str = "$$";
const EMPTY: &str = "{}";

/// The `metadata` and the `ruleSet` of a request, each None if it is left out.
#[derive(Clone, Debug, Default)]
pub(super) struct GivenParts {
    metadata: Option<String>,
    rule_set: Option<String>,
}

/// What the parts of a new version depend on, besides the request.
pub(super) struct Basis {
    pub(super) contract: Contract,
    latest: Option<Version>,
    next_number: i32,
}

/// Which stored metadata and rules a request finds, besides exactly its own.
#[derive(Debug, Default)]
pub(super) struct PartsFilter {
    /// For each part, its value after the defaults and overrides; None if any is accepted.
    metadata: Option<Option<String>>,
    rule_set: Option<Option<String>>,
}

impl Basis {
    pub(super) fn of(schemas: &Schemas, subject: &str) -> Basis {
        let latest = |visibility| schemas.version(subject, VersionChoice::Latest, visibility).ok();
        Basis {
            contract: schemas.contract_in_force(subject),
            latest: latest(Visibility::Live),
            next_number: latest(Visibility::All).map_or(1, |version| version.number.saturating_add(1)),
        }
    }
}

impl GivenParts {
    /// Takes note of the parts of a request, and removes the empty ones from it.
    pub(super) fn of(content: &mut SchemaContent) -> GivenParts {
        let given = GivenParts { metadata: content.metadata.clone(), rule_set: content.rule_set.clone() };
        content.metadata.take_if(|metadata| metadata == EMPTY);
        content.rule_set.take_if(|rule_set| rule_set == EMPTY);
        given
    }

    pub(super) fn filter(&self, contract: &Contract) -> PartsFilter {
        PartsFilter {
            metadata: self.metadata.as_deref().map(|own| merged_metadata(contract, Some(own))),
            rule_set: self.rule_set.as_deref().map(|own| merged_rule_set(contract, Some(own))),
        }
    }

    /// The content with the parts that a new version gets.
    pub(super) fn complete(&self, content: &SchemaContent, basis: &Basis) -> SchemaContent {
        let latest = basis.latest.as_ref().map(|version| &version.schema.content);
        let inherited = || Some(renumbered(latest?.metadata.as_deref()?, basis.next_number));
        let metadata = self.metadata.clone().or_else(inherited);
        let rule_set = self.rule_set.as_deref().or_else(|| latest?.rule_set.as_deref());
        SchemaContent {
            metadata: merged_metadata(&basis.contract, metadata.as_deref()),
            rule_set: merged_rule_set(&basis.contract, rule_set),
            ..content.clone()
        }
    }
}

impl PartsFilter {
    pub(super) fn accepts(&self, stored: &SchemaContent) -> bool {
        self.metadata.as_ref().is_none_or(|metadata| *metadata == stored.metadata)
            && self.rule_set.as_ref().is_none_or(|rule_set| *rule_set == stored.rule_set)
    }
}

fn merged_metadata(contract: &Contract, own: Option<&str>) -> Option<String> {
    merged([contract.default_metadata.as_deref(), own, contract.override_metadata.as_deref()])
}

fn merged_rule_set(contract: &Contract, own: Option<&str>) -> Option<String> {
    merged([contract.default_rule_set.as_deref(), own, contract.override_rule_set.as_deref()])
}

/// Later layers win. The names are sorted, because the text is part of a schema's identity.
fn merged(layers: [Option<&str>; 3]) -> Option<String> {
    let layers: Vec<&str> = layers.into_iter().flatten().filter(|layer| *layer != EMPTY).collect();
    if layers.len() <= 1 {
        return layers.first().map(|only| (*only).to_owned());
    }
    let mut result = Map::new();
    for (name, value) in layers.into_iter().flat_map(object) {
        match (result.get_mut(&name), value) {
            (_, Value::Null) => {}
            (Some(Value::Object(known)), Value::Object(members)) => known.extend(members),
            (Some(Value::Array(known)), Value::Array(elements)) => merge_list(known, elements),
            (_, value) => _ = result.insert(name, value),
        }
    }
    let mut result = Value::Object(result);
    result.sort_all_objects();
    Some(result.to_string())
}

/// A rule replaces the one with the same name in its place, because rules run in order. Other elements are their own
/// names.
fn merge_list(known: &mut Vec<Value>, elements: Vec<Value>) {
    let name = |element: &Value| element.get("name").unwrap_or(element).to_string();
    let mut positions: BTreeMap<String, usize> = known.iter().map(name).zip(0..).collect();
    for element in elements {
        let position = *positions.entry(name(&element)).or_insert(known.len());
        match known.get_mut(position) {
            Some(replaced) => *replaced = element,
            None => known.push(element),
        }
    }
}

fn object(json: &str) -> Map<String, Value> {
    serde_json::from_str(json).unwrap_or_default()
}

fn renumbered(metadata: &str, number: i32) -> String {
    let mut parsed = Value::Object(object(metadata));
    let Some(version) = parsed.get_mut("properties").and_then(|all| all.get_mut(VERSION_PROPERTY)) else {
        return metadata.to_owned();
    };
    *version = number.to_string().into();
    parsed.to_string()
}

/// A property of the metadata of a schema.
pub(super) fn property(content: &SchemaContent, name: &str) -> Option<String> {
    let metadata = object(content.metadata.as_deref()?);
    let value = metadata.get("properties")?.get(name)?;
    Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

fn reserved_names(content: &SchemaContent) -> BTreeSet<String> {
    let list = property(content, RESERVED_PROPERTY).unwrap_or_default();
    list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Why `validateFields` refuses a new version, if it is set.
pub(super) fn field_reasons(schema: &Schema, content: &SchemaContent, basis: &Basis) -> Vec<String> {
    if basis.contract.validate_fields != Some(true) {
        return Vec::new();
    }
    let reserved = reserved_names(content);
    let fields = schema.field_names().into_iter();
    let conflicts = fields.filter(|name| reserved.contains(*name) || name.starts_with(RESERVED_PREFIX));
    let mut reasons: Vec<_> = conflicts
        .map(|name| {
            format!("FIELD_CONFLICTS_WITH_RESERVED_FIELD: the name {name:?} is reserved; rename the field")
        })
        .collect();
    if let Some(Version { number, schema, .. }) = &basis.latest {
        reasons.extend(reserved_names(&schema.content).difference(&reserved).map(|name| {
            format!("RESERVED_FIELD_REMOVED: version {number} reserves the name {name:?}; keep it in {RESERVED_PROPERTY}")
        }));
    }
    reasons
}
