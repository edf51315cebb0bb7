//! `--schema` and `--key-schema`: turns JSON into the bytes that Confluent's serializers write.

use crate::connection::ClusterAccess;
use crate::failure::Failure;
use crate::output::terminal::say;
use crate::registry::client::RegistryClient;
use crate::registry::decoder::RecordPart;
use crate::registry::locator::{Need, RegistryFlags};
use crate::registry::subject::VersionName;
use bytes::Bytes;
use clap::Args;
use ottla_client::Record;
use ottla_registry_formats::Schema;
use ottla_registry_formats::framing::frame;
use ottla_types::registry::{SchemaId, SchemaType};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::cell::Cell;

const MAX_SCHEMA_STEPS: usize = 500;

#[derive(Args)]
pub(super) struct SchemaFlags {
    /// Read values as JSON and encode them with this schema (the latest version by default).
    #[arg(long, value_name = "SUBJECT[:VERSION]", help_heading = "Schema registry")]
    #[arg(visible_alias = "value-schema")]
    schema: Option<VersionName>,
    /// Like --schema, but for keys. String keys do not need quotes.
    #[arg(long, value_name = "SUBJECT[:VERSION]", help_heading = "Schema registry")]
    key_schema: Option<VersionName>,
    /// The Protobuf message type for values, such as shop.Order [default: the first one in the schema]
    #[arg(long, value_name = "NAME", requires = "schema", help_heading = "Schema registry")]
    message: Option<String>,
    /// Like --message, but for keys.
    #[arg(long, value_name = "NAME", requires = "key_schema", help_heading = "Schema registry")]
    key_message: Option<String>,
    #[command(flatten)]
    registry: RegistryFlags,
}

/// A serializer for each part of a record that has a schema.
#[derive(Default)]
pub(super) struct Serializers(Vec<Serializer>);

struct Serializer {
    part: RecordPart,
    /// `SUBJECT:VERSION`.
    label: String,
    id: SchemaId,
    schema: Schema,
    message: Option<String>,
    /// Whether each of its values is a JSON object.
    takes_only_objects: bool,
}

impl SchemaFlags {
    pub(super) fn has_value_schema(&self) -> bool {
        self.schema.is_some()
    }

    /// Fetches the schemas.
    pub(super) async fn load(&self, cluster: &ClusterAccess) -> Result<Serializers, Failure> {
        let mut serializers = Vec::new();
        if self.schema.is_none() && self.key_schema.is_none() {
            if self.registry.has_url() {
                say("the registry is only used with --schema or --key-schema; sending the input unchanged");
            }
            return Ok(Serializers(serializers));
        }
        let client = self.registry.locator(cluster)?.connect(Need::Required).await?;
        if let Some(name) = &self.key_schema {
            serializers
                .push(Serializer::load(&client, RecordPart::Key, name, self.key_message.clone()).await?);
        }
        if let Some(name) = &self.schema {
            serializers.push(Serializer::load(&client, RecordPart::Value, name, self.message.clone()).await?);
        }
        Ok(Serializers(serializers))
    }
}

impl Serializers {
    pub(super) fn parts(&self) -> Vec<RecordPart> {
        self.0.iter().map(|serializer| serializer.part).collect()
    }

    /// Whether each value must be a JSON object. Then an array in the input can only be a list of values.
    pub(super) fn values_are_objects(&self) -> bool {
        self.0.iter().any(|serializer| serializer.part == RecordPart::Value && serializer.takes_only_objects)
    }

    /// Replaces the JSON of a record. A null key or value stays null.
    pub(super) fn encode(&self, record: &mut Record) -> Result<(), String> {
        for serializer in &self.0 {
            let part = serializer.part;
            let Some(bytes) = (if part == RecordPart::Key { &mut record.key } else { &mut record.value })
            else {
                continue;
            };
            *bytes = serializer.encode(bytes)?;
            // Deserializers would prefer the header of a copied record to the new id.
            record.headers.retain(|(name, _)| name != part.header());
        }
        Ok(())
    }
}

impl Serializer {
    async fn load(
        client: &RegistryClient,
        part: RecordPart,
        name: &VersionName,
        message: Option<String>,
    ) -> Result<Serializer, Failure> {
        let version = client.named_version(name, false).await?;
        let label = format!("{}:{}", version.subject, version.version);
        let schema = client.parse(&version.body, &version.subject).await;
        let schema = schema.map_err(|error| Failure::from(error).within(&format!("schema {label}")))?;
        if message.is_some() && schema.schema_type() != SchemaType::Protobuf {
            return Err(Failure::usage(format!(
                "{label} is {}, but only Protobuf schemas have messages",
                schema.schema_type()
            )));
        }
        let document: Value = serde_json::from_str(&version.body.text).unwrap_or_default();
        let takes_only_objects = schema.schema_type() == SchemaType::Protobuf
            || takes_only_objects(&document, &document, &Cell::new(MAX_SCHEMA_STEPS));
        Ok(Serializer { part, label, id: SchemaId(version.id), schema, message, takes_only_objects })
    }

    fn encode(&self, json: &[u8]) -> Result<Bytes, String> {
        let mut payload = self.payload(json);
        let is_bare = !matches!(json.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'));
        if payload.is_err()
            && is_bare
            && (self.part == RecordPart::Key || json.is_empty())
            && let Ok(text) = str::from_utf8(json)
        {
            payload = self.payload(Value::from(text).to_string().as_bytes()).or(payload);
        }
        Ok(frame(self.id, &payload?).into())
    }

    fn payload(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        let name = self.part.name();
        serde_json::from_slice::<IgnoredAny>(json).map_err(|error| not_json(name, json, &error))?;
        let text = str::from_utf8(json).map_err(|_| not_utf8(name))?;
        let payload = self.schema.encode_text(text, self.message.as_deref());
        payload.map_err(|error| format!("the {name} does not match {}: {error}", self.label))
    }
}

/// Whether a part of an Avro schema or a JSON Schema admits nothing but objects. `steps` limits the search, because
/// references can form cycles.
fn takes_only_objects(document: &Value, part: &Value, steps: &Cell<usize>) -> bool {
    let Some(remaining) = steps.get().checked_sub(1) else { return false };
    steps.set(remaining);
    let is_object = |part: &Value| takes_only_objects(document, part, steps);
    let branches = |keyword: &str| part[keyword].as_array().filter(|branches| !branches.is_empty());
    let referenced = part["$ref"].as_str().and_then(|target| document.pointer(target.strip_prefix('#')?));
    matches!(part["type"].as_str(), Some("record" | "map" | "object"))
        || part["type"].as_array().is_some_and(|types| *types == ["object"])
        || referenced.is_some_and(is_object)
        || branches("allOf").is_some_and(|all| all.iter().any(is_object))
        || ["oneOf", "anyOf"].into_iter().filter_map(branches).any(|all| all.iter().all(is_object))
}

fn not_utf8(name: &str) -> String {
    format!("the {name} is not UTF-8; save the input as UTF-8")
}

fn not_json(name: &str, json: &[u8], error: &serde_json::Error) -> String {
    if str::from_utf8(json).is_err() {
        return not_utf8(name);
    }
    // The parser counts lines from the start of the key or value.
    let text = error.to_string();
    let cause = text.split(" at line ").next().unwrap_or_default();
    match error.line() {
        _ if json.is_empty() => {
            format!("the {name} is empty; use --tombstones to send an empty value as null")
        }
        1 if error.is_eof() => format!(
            "the {name} is not complete JSON. Put each one on a single line, as `jq -c` does, or send \
             just one with --input whole"
        ),
        1 => format!("the {name} is not JSON: {cause} at byte {}", error.column()),
        line => format!("the {name} is not JSON: {cause} on its line {line}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_object_is_recognized_behind_references_and_combinations() {
        let definitions = json!({ "order": { "type": "object" }, "list": { "type": "array" } });
        let (order, list) = (json!({ "$ref": "#/$defs/order" }), json!({ "$ref": "#/$defs/list" }));
        for (mut schema, expected) in [
            (order.clone(), true),
            (json!({ "allOf": [{}, order] }), true),
            (json!({ "oneOf": [order, { "type": ["object"] }] }), true),
            (json!({ "anyOf": [order, list] }), false),
            (json!({ "allOf": [{ "$ref": "#" }, { "$ref": "#" }] }), false),
        ] {
            schema["$defs"] = definitions.clone();
            assert_eq!(
                takes_only_objects(&schema, &schema, &Cell::new(MAX_SCHEMA_STEPS)),
                expected,
                "{schema}"
            );
        }
    }
}
