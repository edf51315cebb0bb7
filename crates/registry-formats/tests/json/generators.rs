//! Schemas as generators write them.
//!
//! The files in `data` are the output of pydantic 2.14.4, zod 4.6.7 and mbknor-jackson-jsonSchema 1.0.39 for two
//! versions of an order. The second version adds an optional property, a constant and a subtype, makes a property
//! nullable, widens a type, relaxes a length, and renames a recursive type.

use crate::json::{accepts, kinds, parse, parse_text};
use ottla_registry_formats::Strictness;
use serde_json::json;

#[test]
fn the_second_version_of_each_generator_reads_the_first() {
    for (generator, texts) in [
        ("pydantic", [include_str!("data/pydantic-1.json"), include_str!("data/pydantic-2.json")]),
        ("zod", [include_str!("data/zod-1.json"), include_str!("data/zod-2.json")]),
        ("mbknor", [include_str!("data/mbknor-1.json"), include_str!("data/mbknor-2.json")]),
    ] {
        let [old, new] = texts.map(|text| parse_text(text, Strictness::New).unwrap());
        assert_eq!(new.name().as_deref(), Some("Order"));
        assert_eq!(new.incompatibilities(&old), [], "{generator}");
        let forward = kinds(&old, &new);
        for kind in [
            "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
            "ENUM_ARRAY_NARROWED",
            "SUM_TYPE_NARROWED",
            "TYPE_NARROWED",
            "MAX_LENGTH_DECREASED",
        ] {
            assert!(forward.contains(&kind), "{generator}: {kind} is not in {forward:?}");
        }
        let part = json!({"sku": "b", "count": 1, "price": "0.50"});
        let mut order = json!({
            "id": "123e4567-e89b-42d3-a456-426614174000",
            "at": "2026-01-02T03:04:05Z",
            "status": "paid",
            "lines": [{"sku": "a", "count": 2, "price": "9.90", "parts": [part]}],
            "payment": {"kind": "card", "last4": "1234"},
        });
        assert_eq!(old.encode(&order, None).err(), None, "{generator}");
        order["lines"][0]["parts"][0]["count"] = json!(1.5);
        assert_eq!(old.encode(&order, None).unwrap_err().path, "lines[0].parts[0].count", "{generator}");
        assert!(accepts(&new, &order), "{generator}");
        order["payment"]["last4"] = json!(1234);
        assert_eq!(new.encode(&order, None).unwrap_err().path, "payment.last4", "{generator}");
    }
}

#[test]
fn the_patterns_of_zod_are_run() {
    let schema = parse_text(include_str!("data/zod-1.json"), Strictness::New).unwrap();
    for (name, valid) in [
        ("email", "a@example.com"),
        ("ip", "::1"),
        ("host", "example.com"),
        ("wait", "PT1S"),
        ("icon", "😀"),
        ("key", "YQ=="),
    ] {
        let order = |text| {
            json!({"id": "00000000-0000-0000-0000-000000000000", "at": "2026-01-02T03:04:05Z", "status": "open", "lines": [],
                   "payment": {"kind": "cash"}, "contact": {name: text}})
        };
        assert_eq!(schema.encode(&order(valid), None).err(), None);
        assert_eq!(schema.encode(&order("? ?"), None).unwrap_err().path, format!("contact.{name}"));
    }
}

#[test]
fn the_keywords_of_kafka_connect_are_annotations() {
    let row = |index, width| {
        let integer = |width| json!({"type": "integer", "connect.type": width});
        parse(&json!({"type": "object", "title": "row", "connect.version": index, "properties": {
            "id": {"connect.index": index, "oneOf": [{"type": "null"}, integer(width)]},
            "union": {"oneOf": [integer("int32"), integer("int64")]},
            "price": {"type": "number", "connect.type": "bytes", "connect.parameters": {"scale": "2", "id": "a"}},
        }}))
    };
    assert_eq!(row(1, "int64").incompatibilities(&row(0, "int32")), []);
    assert!(accepts(&row(0, "int32"), &json!({"id": null, "price": 1.25})));
}
