//! An Avro schema, a zero byte, and a payload.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_registry_formats::{Schema, Source, Strictness};
use ottla_types::registry::SchemaType;

fuzz_target!(|data: &[u8]| {
    let mut parts = data.splitn(2, |byte| *byte == 0);
    let text = String::from_utf8_lossy(parts.next().unwrap_or_default());
    let payload = parts.next().unwrap_or_default();
    let source = Source { text: &text, imports: &[], strictness: Strictness::Accepted };
    let Ok(schema) = Schema::parse(SchemaType::Avro, source) else { return };
    let printed = Schema::parse(SchemaType::Avro, Source { text: &schema.text(), ..source }).unwrap();
    printed.incompatibilities(&schema);
    let end = schema
        .explain(payload)
        .iter()
        .try_fold(0, |end, span| (span.bytes.start == end).then_some(span.bytes.end));
    assert_eq!(end, Some(payload.len()));
    let Ok(value) = schema.decode(payload) else { return };
    assert_eq!(schema.validate(payload), Ok(()));
    if let Ok(encoded) = schema.encode(&value, None) {
        assert_eq!(schema.validate(&encoded), Ok(()));
    }
});
