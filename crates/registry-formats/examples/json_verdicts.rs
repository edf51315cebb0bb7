//! Answers `e2e/registry/oracles/json/oracle.py`.
//!
//! Each line of the input is `{"reader": SCHEMA, "writer": SCHEMA, "values": [...]}`. Each line of the output has the
//! `kinds` of the incompatibilities, and for each value whether it is `valid` for the reader.

use ottla_registry_formats::{Schema, SchemaError, Source, Strictness};
use ottla_types::registry::SchemaType;
use serde_json::{Value, json};
use std::error::Error;
use std::io::{Write, stdin, stdout};

fn parse(schema: &Value) -> Result<Schema, SchemaError> {
    Schema::parse(
        SchemaType::Json,
        Source { text: &schema.to_string(), imports: &[], strictness: Strictness::New },
    )
}

fn main() -> Result<(), Box<dyn Error>> {
    for line in stdin().lines() {
        let pair: Value = serde_json::from_str(&line?)?;
        let reader = parse(&pair["reader"])?;
        let reasons = reader.incompatibilities(&parse(&pair["writer"])?);
        let kinds: Vec<_> = reasons.iter().map(|reason| reason.kind).collect();
        let values = pair["values"].as_array().into_iter().flatten();
        let valid: Vec<_> = values.map(|value| reader.encode(value, None).is_ok()).collect();
        writeln!(stdout(), "{}", json!({ "kinds": kinds, "valid": valid }))?;
    }
    Ok(())
}
