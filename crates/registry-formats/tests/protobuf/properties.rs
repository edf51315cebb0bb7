//! What holds for all values, and for damaged payloads and schemas.

use crate::protobuf::{COMMON, LEGACY, ORDER, parse, schema};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_registry_formats::{Schema, SpanRole, Strictness};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Map, Value, json};
use std::sync::LazyLock;

static SCHEMAS: LazyLock<[Schema; 2]> = LazyLock::new(|| [schema(ORDER), schema(LEGACY)]);

type Edits<T> = Vec<(Index, Option<T>, bool)>;

fn edits<T: Clone + std::fmt::Debug>(item: impl Strategy<Value = T>) -> impl Strategy<Value = Edits<T>> {
    vec((any::<Index>(), proptest::option::of(item), any::<bool>()), 0..3)
}

/// Each edit removes an item, inserts one, or does both.
fn damage<T>(mut items: Vec<T>, edits: Edits<T>) -> Vec<T> {
    for (index, new, removes) in edits {
        let start = index.index(items.len() + 1);
        items.splice(start..items.len().min(start + usize::from(removes)), new);
    }
    items
}

fn scalars() -> impl Strategy<Value = Value> {
    let integers = any::<(i32, i64, u32, u64)>();
    let rest =
        (any::<bool>(), ".{0,8}", btree_map(any::<i64>(), any::<bool>(), 0..3), vec(any::<u32>(), 0..3));
    (-1e300..1e300, -9999..9999, integers, rest).prop_map(|(a, b, (c, d, e, f), (m, n, o, p))| {
        let o: Map<_, _> = o.into_iter().map(|(key, value)| (key.to_string(), value.into())).collect();
        json!({
            "a": a, "b": f64::from(b) / 100.0, "c": c, "d": d, "e": e, "f": f, "g": c, "h": d, "i": e, "j": f,
            "k": c, "l": d, "m": m, "n": n, "o": o, "p": p,
        })
    })
}

fn check_payload(schema: &Schema, payload: &[u8]) {
    let spans = schema.explain(payload);
    let end = spans.iter().fold(0, |start, span| {
        assert!(span.bytes.start == start && !span.bytes.is_empty(), "{spans:?}");
        span.bytes.end
    });
    assert_eq!(end, payload.len());
    let is_readable = spans.iter().all(|span| span.role != SpanRole::Unreadable);
    assert_eq!(schema.decode(payload).is_ok(), is_readable, "{spans:?}");
    assert!(is_readable || schema.validate(payload).is_err());
}

/// What is accepted can be stored as text and served as a descriptor.
fn check_source(text: &str) {
    let imports = [("common.proto", COMMON)];
    for strictness in [Strictness::New, Strictness::Accepted] {
        let Ok(first) = parse(text, &imports, strictness) else { continue };
        let second = parse(&first.text(), &imports, strictness).unwrap();
        assert_eq!(second.text(), first.text());
        assert_eq!(second.incompatibilities(&first), []);
        parse(&first.serialized().unwrap(), &imports, Strictness::Accepted).unwrap();
        check_payload(&first, b"\0\x08\x01\x12\x02\x0a\0");
    }
}

proptest! {
    #[test]
    fn values_survive_a_round_trip(mut value in scalars(), next in scalars()) {
        value["next"] = next;
        let payload = SCHEMAS[0].encode(&value, Some("Scalars")).unwrap();
        prop_assert_eq!(SCHEMAS[0].validate(&payload), Ok(()));
        prop_assert_eq!(SCHEMAS[0].decode(&payload), Ok(value));
    }

    #[test]
    fn times_survive_a_round_trip(seconds in -70_000_000_000..260_000_000_000i64, nanos in -1_100_000_000..1_100_000_000) {
        let fields = json!({ "seconds": seconds, "nanos": nanos });
        let payload = SCHEMAS[0].encode(&json!({ "at": fields, "took": fields }), Some("Times")).unwrap();
        prop_assert_eq!(SCHEMAS[0].encode(&SCHEMAS[0].decode(&payload).unwrap(), Some("Times")), Ok(payload));
    }

    #[test]
    fn spans_tile_a_damaged_payload(value in scalars(), edits in edits(any::<u8>())) {
        check_payload(&SCHEMAS[0], &damage(SCHEMAS[0].encode(&value, Some("Scalars")).unwrap(), edits.clone()));
        check_payload(&SCHEMAS[1], &damage(b"\0\x0a\x01q\x4b\x0a\x01u\x4c\x53\x08\x01\x54\x62\x02\x01\x02".to_vec(), edits));
    }

    #[test]
    fn spans_tile_any_bytes(bytes in vec(prop_oneof![0..4u8, 8..100u8, any::<u8>()], 0..24)) {
        for schema in &*SCHEMAS {
            check_payload(schema, &bytes);
            check_payload(schema, &[&[0], &*bytes].concat());
        }
    }

    #[test]
    fn any_text_is_refused_or_stable(text in "[ -~\né]{0,40}") {
        check_source(&text);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 4, ..ProptestConfig::default() })]

    #[test]
    fn a_damaged_text_is_refused_or_stable(
        text in select(&[ORDER, LEGACY, COMMON][..]),
        edits in edits(select([ORDER, LEGACY].iter().flat_map(|text| text.lines().chain(text.split(' '))).collect::<Vec<_>>())),
        by_lines in any::<bool>(),
    ) {
        let separator = if by_lines { "\n" } else { " " };
        check_source(&damage(text.split(separator).collect(), edits).join(separator));
    }

    #[test]
    fn a_damaged_descriptor_is_refused_or_stable(which in 0..2usize, changes in vec((any::<Index>(), 0..128u8), 1..3)) {
        let mut bytes = STANDARD.decode(SCHEMAS[which].serialized().unwrap()).unwrap();
        for (index, byte) in changes {
            *index.get_mut(&mut bytes) = byte;
        }
        check_source(&STANDARD.encode(bytes));
    }
}
