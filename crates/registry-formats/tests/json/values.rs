//! Decoding, validation and encoding.

use crate::json::{DRAFT_2020, in_draft, json, parse};
use serde_json::json;

#[test]
fn a_payload_is_shown_even_if_it_is_invalid() {
    let schema = parse(&json!({"type": "string"}));
    assert_eq!(schema.decode(br#"{"b": 1, "a": [true]}"#).unwrap().to_string(), r#"{"b":1,"a":[true]}"#);
    for payload in [&b""[..], b"{", b"\"a\" 1", b"\"\xff\""] {
        assert!(schema.decode(payload).unwrap_err().message.starts_with("the value is not JSON"));
        assert!(schema.validate(payload).is_err());
    }
}

#[test]
fn encoding_validates_first() {
    let schema = parse(&json!({"properties": {"a": {"type": "integer"}}}));
    assert_eq!(schema.encode(&json!({"b": null, "a": 1}), None).unwrap(), br#"{"b":null,"a":1}"#);
    assert_eq!(schema.encode(&json!({"a": "1"}), None).unwrap_err().path, "a");
}

#[test]
fn an_error_names_the_field() {
    let nullable = |schema| json!({"oneOf": [{"type": "null"}, schema]});
    let pet = |kind, name: &str| json!({"properties": {"kind": {"const": kind}, name: {"type": "integer"}}});
    let schema = parse(&in_draft(
        DRAFT_2020,
        json!({"type": "object", "properties": {
            "a": nullable(json!({"type": "object", "properties": {"b": nullable(json!({"type": "array", "items": {"maximum": 5}}))}})),
            "closed": {"properties": {"id": true}, "required": ["id"], "additionalProperties": false},
            "empty": {"additionalProperties": false},
            "composed": {"allOf": [{"properties": {"id": true}}], "unevaluatedProperties": false},
            "map": {"additionalProperties": {"enum": ["x", "y"]}, "propertyNames": {"maxLength": 4}},
            "pet": {"anyOf": [pet("cat", "lives"), pet("dog", "tricks")]},
            "both": {"oneOf": [{"minimum": 1}, {"maximum": 9}]},
        }}),
    ));
    let mut wrong = Vec::new();
    for (value, path, message) in [
        ("1", "", "is not of type \"object\""),
        (r#"{"a": {"b": [1, 7]}}"#, "a.b[1]", "greater than the maximum of 5"),
        (r#"{"a": {"b": "x"}}"#, "a.b", "of type string, but must be array or null"),
        (r#"{"closed": {}}"#, "closed.id", "missing"),
        (r#"{"closed": {"id": 1, "extra": 2}}"#, "closed.extra", "does not allow this property"),
        (r#"{"empty": {"extra": 2}}"#, "empty.extra", "does not allow this property"),
        (r#"{"composed": {"id": 1, "extra": 2}}"#, "composed.extra", "does not allow this property"),
        (r#"{"map": {"0": "z"}}"#, "map.0", "is not one of \"x\" or \"y\""),
        (r#"{"map": {"a/.\n": "z"}}"#, r#"map["a/.\n"]"#, "is not one of"),
        (r#"{"map": {"longer": "x"}}"#, "map.longer", "propertyNames"),
        (r#"{"pet": {"kind": "dog", "tricks": "many"}}"#, "pet.tricks", "is not of type \"integer\""),
        (r#"{"pet": {"kind": "eel"}}"#, "pet", "matches no branch of anyOf"),
        (r#"{"both": 5}"#, "both", "exactly one branch of oneOf"),
    ] {
        let error = schema.validate(value.as_bytes()).unwrap_err();
        if error.path != path || !error.message.contains(message) {
            wrong.push(format!("{value}: {error}"));
        }
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn an_error_does_not_repeat_a_large_value() {
    let large = "x".repeat(50_000);
    let value = json!({&large: [&large, &large]}).to_string();
    for schema in [
        json!({"type": "null"}),
        json!({"const": "y".repeat(50_000)}),
        json!({"properties": {"a": true}, "additionalProperties": false}),
        json!({"propertyNames": {"maxLength": 1}}),
        json!({"additionalProperties": {"uniqueItems": true}}),
        json!({"additionalProperties": {"items": {"pattern": "^y"}}}),
        json!({"additionalProperties": {"items": [true], "additionalItems": false}}),
        json!({"not": {"required": [&large]}}),
    ] {
        assert!(parse(&schema).validate(value.as_bytes()).unwrap_err().to_string().len() < 500);
    }
}

#[test]
fn formats_and_content_types_are_annotations() {
    let schema = parse(&json(
        r#"{"format": "email", "contentEncoding": "base64", "contentMediaType": "application/json"}"#,
    ));
    assert_eq!(schema.validate(b"\"?\""), Ok(()));
}
