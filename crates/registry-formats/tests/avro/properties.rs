//! Properties of the recorded schemas with changed texts and payloads, and of arbitrary ones.

use crate::avro::java::{LINES, accepted, imports, items, text, unhex};
use crate::avro::{assert_tiles, parse};
use ottla_registry_formats::{Schema, SpanRole, Strictness};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value;
use std::sync::LazyLock;

static SCHEMAS: LazyLock<Vec<(&Value, Schema)>> = LazyLock::new(|| accepted().collect());

const TOKENS: &[&str] = &[
    "{",
    "}",
    "[",
    "]",
    ",",
    ":",
    "\"",
    "\\",
    "/*",
    "*/",
    "//",
    "\n",
    "é",
    ".",
    "-",
    "0",
    "1e9",
    "null",
    "\"type\":",
    "\"name\":\"T0\",",
    "\"T1\"",
    "\"int\"",
    "\"null\",",
    "\"default\":1,",
    "\"namespace\":\"a\",",
    "\"p\":{},",
];

fn any_json() -> impl Strategy<Value = Value> {
    let string = select(
        &["", "A", "NaN", "1.5", "-1e2", "1e999999999", "é\0", "世", "2026-01-31", "12:30", "0-0T:Z"][..],
    );
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        (0..9).prop_map(Value::from),
        string.prop_map(Value::from),
    ];
    let key = select(&["f0", "f1", "f2", "int", "string", "array", "T1"][..]);
    leaf.prop_recursive(3, 12, 3, move |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(Value::from),
            vec((key.clone(), inner), 0..3).prop_map(Value::from_iter)
        ]
    })
}

fn check_printing(source: &str, imports: &[&str]) {
    let Ok(schema) = parse(source, imports, Strictness::New) else {
        let _ = parse(source, imports, Strictness::Accepted);
        return;
    };
    // An alias may match another field of its own record.
    if ![source].iter().chain(imports).any(|text| text.contains("aliases")) {
        assert_eq!(schema.incompatibilities(&schema), []);
    }
    let again = parse(&schema.text(), imports, Strictness::Accepted).unwrap();
    // Java prints the alias ".A" as "A", which may repeat another one.
    if !source.contains("\".") {
        assert_eq!(again.text(), schema.text());
        let normalized = parse(&schema.normalized_text(), imports, Strictness::New).unwrap();
        assert_eq!(normalized.text(), schema.normalized_text());
    }
}

#[test]
fn a_printed_schema_is_parsed_and_printed_to_the_same_text() {
    for line in LINES.iter() {
        check_printing(text(&line["text"]), &imports(line));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_changed_schema_is_refused_or_printed_stably(which: Index, at: Index, cut in 0..4usize, token in select(TOKENS)) {
        let line = which.get(&LINES);
        let mut characters: Vec<char> = text(&line["text"]).chars().collect();
        let start = at.index(characters.len());
        characters.splice(start..characters.len().min(start + cut), token.chars());
        check_printing(&String::from_iter(characters), &imports(line));
    }

    #[test]
    fn arbitrary_text_causes_no_panic(tokens in vec(select(TOKENS), 0..12), other in ".{0,3}") {
        check_printing(&(tokens.concat() + &other), &[]);
    }

    #[test]
    fn all_readers_agree_on_any_bytes(which: Index, at: Index, cut in 0..3usize, bytes in vec(any::<u8>(), 0..12)) {
        let (line, schema) = which.get(&SCHEMAS);
        let mut payload = items(&line["values"]).first().map_or(Vec::new(), |value| unhex(&value["binary"]));
        let start = at.index(payload.len() + 1);
        let inserted = if bytes.len() < 9 { &bytes[..cut.min(bytes.len())] } else { &bytes };
        payload.splice(start..payload.len().min(start + cut), inserted.iter().copied());
        let verdict = schema.validate(&payload);
        let spans = schema.explain(&payload);
        assert_tiles(&spans, &payload);
        let is_unreadable = spans.iter().any(|span| span.role == SpanRole::Unreadable);
        prop_assert_eq!(is_unreadable, verdict.is_err() && !payload.is_empty());
        if let Ok(value) = schema.decode(&payload) {
            prop_assert_eq!(verdict, Ok(()));
            match schema.encode(&value, None) {
                Ok(encoded) => prop_assert_eq!(schema.decode(&encoded), Ok(value)),
                // A writer may exceed the precision of a decimal.
                Err(error) => prop_assert!(text(&line["printed"]).contains("precision") || !imports(line).is_empty(), "{error}"),
            }
        }
    }

    #[test]
    fn any_json_is_refused_or_becomes_a_valid_payload(value in any_json()) {
        for (_, schema) in SCHEMAS.iter().take(60) {
            if let Ok(payload) = schema.encode(&value, None) {
                prop_assert_eq!(schema.validate(&payload), Ok(()));
            }
        }
    }

    #[test]
    fn every_number_and_time_is_shown_exactly(bits: u64, shift in 0..64u32, unit in select(&["millis", "micros", "nanos"][..])) {
        let float = f32::from_bits(bits as u32);
        let double = f64::from_bits(bits);
        prop_assume!(!float.is_nan() && !double.is_nan());
        let long = crate::avro::schema(r#""long""#).encode(&Value::from(bits.cast_signed() >> shift), None).unwrap();
        for (source, payload) in [
            (r#""float""#.to_owned(), &float.to_le_bytes()[..]),
            (r#""double""#.to_owned(), &double.to_le_bytes()),
            (format!(r#"{{"type":"long","logicalType":"timestamp-{unit}"}}"#), &long),
        ] {
            let schema = crate::avro::schema(&source);
            let shown = schema.decode(payload).unwrap().to_string();
            prop_assert_eq!(schema.encode(&serde_json::from_str(&shown).unwrap(), None).unwrap(), payload);
        }
    }
}
