//! Protobuf schemas and their values.
//!
//! Each `fixtures/NAME.base64` is protoc's descriptor of `NAME.proto`. The oracle in `e2e/registry` verifies that.

#![expect(clippy::unwrap_used, reason = "a test fails by a panic")]

mod compatibility;
mod limits;
mod lossless;
mod parsing;
mod properties;
mod values;

use ottla_registry_formats::{Import, Schema, SchemaError, Source, Strictness};
use ottla_types::registry::SchemaType;

const COMMON: &str = include_str!("protobuf/fixtures/common.proto");
const ORDER: &str = include_str!("protobuf/fixtures/order.proto");
const LEGACY: &str = include_str!("protobuf/fixtures/legacy.proto");

fn parse(text: &str, imports: &[(&str, &str)], strictness: Strictness) -> Result<Schema, SchemaError> {
    let imports: Vec<_> = imports.iter().map(|(name, text)| Import { name, text }).collect();
    Schema::parse(SchemaType::Protobuf, Source { text, imports: &imports, strictness })
}

/// A new schema that may import `common.proto`.
fn schema(text: &str) -> Schema {
    parse(text, &[("common.proto", COMMON)], Strictness::New).unwrap()
}

fn proto3(declarations: &str) -> String {
    format!("syntax = \"proto3\"; {declarations}")
}
