//! JSON Schema through the public interface.
#![expect(clippy::unwrap_used, reason = "the helpers of tests fail by panicking")]

mod compatibility;
mod evolution;
mod generators;
mod limits;
mod lossless;
mod parsing;
mod properties;
mod values;

use ottla_registry_formats::{Import, Schema, SchemaError, Source, Strictness};
use ottla_types::registry::SchemaType;
use serde_json::Value;

const DRAFT_4: &str = "http://json-schema.org/draft-04/schema#";
const DRAFT_7: &str = "http://json-schema.org/draft-07/schema#";
const DRAFT_2019: &str = "https://json-schema.org/draft/2019-09/schema";
const DRAFT_2020: &str = "https://json-schema.org/draft/2020-12/schema";

fn parse_text(text: &str, strictness: Strictness) -> Result<Schema, SchemaError> {
    Schema::parse(SchemaType::Json, Source { text, imports: &[], strictness })
}

fn parse_with(schema: &Value, imports: &[(&str, Value)]) -> Result<Schema, SchemaError> {
    let texts: Vec<String> = imports.iter().map(|(_, import)| import.to_string()).collect();
    let imports: Vec<_> = imports.iter().zip(&texts).map(|((name, _), text)| Import { name, text }).collect();
    Schema::parse(
        SchemaType::Json,
        Source { text: &schema.to_string(), imports: &imports, strictness: Strictness::New },
    )
}

fn parse(schema: &Value) -> Schema {
    parse_with(schema, &[]).unwrap_or_else(|error| panic!("{error}: {schema}"))
}

fn in_draft(draft: &str, mut schema: Value) -> Value {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert("$schema".to_owned(), draft.into());
    }
    schema
}

fn accepts(schema: &Schema, value: &Value) -> bool {
    schema.validate(value.to_string().as_bytes()).is_ok()
}

fn kinds(reader: &Schema, writer: &Schema) -> Vec<&'static str> {
    reader.incompatibilities(writer).iter().map(|reason| reason.kind).collect()
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).map_err(|error| format!("{error}: {text}")).unwrap()
}
