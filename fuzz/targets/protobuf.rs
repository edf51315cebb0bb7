//! The input as a Protobuf schema, as text and as a descriptor, and as a payload.

#![no_main]

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libfuzzer_sys::fuzz_target;
use ottla_registry_formats::{Schema, Source, SpanRole, Strictness};
use ottla_types::registry::SchemaType;
use std::sync::LazyLock;

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| {
    parse(include_str!("../../crates/registry-formats/tests/protobuf/fixtures/legacy.proto")).unwrap()
});

fuzz_target!(|data: &[u8]| {
    for text in [String::from_utf8_lossy(data).into_owned(), STANDARD.encode(data)] {
        let Some(schema) = parse(&text) else { continue };
        assert_eq!(parse(&schema.text()).unwrap().text(), schema.text());
    }
    let spans = SCHEMA.explain(data);
    assert_eq!(spans.iter().map(|span| span.bytes.len()).sum::<usize>(), data.len());
    let is_readable = spans.iter().all(|span| span.role != SpanRole::Unreadable);
    assert!(is_readable || (SCHEMA.decode(data).is_err() && SCHEMA.validate(data).is_err()));
});

fn parse(text: &str) -> Option<Schema> {
    Schema::parse(SchemaType::Protobuf, Source { text, imports: &[], strictness: Strictness::Accepted }).ok()
}
