//! Avro through the public interface of the crate.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

mod bounds;
mod compatibility;
mod java;
mod lossless;
mod properties;
mod schemas;
mod values;

use ottla_registry_formats::{FieldSpan, Import, Schema, SchemaError, Source, Strictness};
use ottla_types::registry::SchemaType;

fn parse(text: &str, imports: &[&str], strictness: Strictness) -> Result<Schema, SchemaError> {
    let imports: Vec<_> = imports.iter().map(|text| Import { name: "other", text }).collect();
    Schema::parse(SchemaType::Avro, Source { text, imports: &imports, strictness })
}

#[track_caller]
fn schema(text: &str) -> Schema {
    parse(text, &[], Strictness::New).unwrap()
}

/// The text of a record whose fields have these names and types.
fn record<N: AsRef<str>, T: AsRef<str>>(name: &str, fields: impl IntoIterator<Item = (N, T)>) -> String {
    let field = |(name, of): (N, T)| format!(r#"{{"name":"{}","type":{}}}"#, name.as_ref(), of.as_ref());
    let fields: Vec<_> = fields.into_iter().map(field).collect();
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

fn array(items: &str) -> String {
    format!(r#"{{"type":"array","items":{items}}}"#)
}

#[track_caller]
fn assert_tiles(spans: &[FieldSpan], payload: &[u8]) {
    let mut end = 0;
    for span in spans {
        assert!(span.bytes.start == end && span.bytes.end > end, "{span:?} after {end}");
        end = span.bytes.end;
    }
    assert_eq!(end, payload.len());
}
