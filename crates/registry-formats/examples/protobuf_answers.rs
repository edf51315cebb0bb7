//! Answers the questions of `e2e/registry/oracles/protobuf`: one JSON object for each line of the input.
//!
//! A question has `schema`, and may have `imports` (name to text), `writer` (a question of its own) and
//! `payloads` (base64).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_registry_formats::{Import, Schema, SchemaError, Source, Strictness};
use ottla_types::registry::SchemaType;
use serde_json::{Value, json};
use std::io::{self, Write};

fn main() -> io::Result<()> {
    for line in io::stdin().lines() {
        let answer = answer(&serde_json::from_str(&line?)?);
        writeln!(io::stdout(), "{}", answer.unwrap_or_else(|error| json!({ "error": error.to_string() })))?;
    }
    Ok(())
}

fn parse(question: &Value) -> Result<Schema, SchemaError> {
    let imports = question["imports"].as_object().into_iter().flatten();
    let imports: Vec<_> =
        imports.map(|(name, text)| Import { name, text: text.as_str().unwrap_or_default() }).collect();
    let text = question["schema"].as_str().unwrap_or_default();
    Schema::parse(SchemaType::Protobuf, Source { text, imports: &imports, strictness: Strictness::New })
}

fn answer(question: &Value) -> Result<Value, SchemaError> {
    let schema = parse(question)?;
    let writer = question.get("writer").map(parse).transpose()?;
    let reasons = writer.map(|writer| schema.incompatibilities(&writer)).unwrap_or_default();
    let payloads = question["payloads"].as_array().into_iter().flatten();
    Ok(json!({
        "text": schema.text(),
        "serialized": schema.serialized(),
        "kinds": reasons.iter().map(|reason| reason.kind).collect::<Vec<_>>(),
        "values": payloads.map(|payload| read(&schema, payload.as_str().unwrap_or_default())).collect::<Vec<_>>(),
    }))
}

/// The payload as JSON, and that JSON as a payload of the first message.
fn read(schema: &Schema, base64: &str) -> Value {
    let payload = STANDARD.decode(base64).unwrap_or_default();
    let result = schema.validate(&payload).and_then(|()| schema.decode(&payload)).and_then(|value| {
        Ok(json!({ "payload": STANDARD.encode(schema.encode(&value, None)?), "json": value }))
    });
    result.unwrap_or_else(|error| json!({ "error": error.to_string() }))
}
