//! The input as a reader's JSON Schema, a writer's, and a payload, with zero bytes between them.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_registry_formats::{Schema, Source, Strictness};
use ottla_types::registry::SchemaType;

fn parse(text: &str) -> Option<Schema> {
    Schema::parse(SchemaType::Json, Source { text, imports: &[], strictness: Strictness::Accepted }).ok()
}

fuzz_target!(|text: &str| {
    let mut parts = text.splitn(3, '\0');
    let Some(reader) = parts.next().and_then(parse) else { return };
    assert_eq!(parse(&reader.text()).unwrap().text(), reader.text());
    assert_eq!(reader.incompatibilities(&reader), []);
    let Some(writer) = parts.next().and_then(parse) else { return };
    let payload = parts.next().unwrap_or("{}").as_bytes();
    if reader.incompatibilities(&writer).is_empty()
        && writer.validate(payload).is_ok()
        && let Err(error) = reader.validate(payload)
    {
        assert!(error.message.contains("too expensive"), "{error}");
    }
});
