//! Changes of the models of pydantic and zod, in the shapes that they generate.

use crate::json::{DRAFT_4, DRAFT_7, DRAFT_2019, DRAFT_2020, accepts, kinds, parse};
use ottla_registry_formats::Schema;
use serde_json::{Value, json};

fn closed(properties: Value, required: &[&str]) -> Value {
    json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
}

/// A union whose tags have defaults, as for `kind: Literal["cat"] = "cat"`.
fn pets(branches: &[(&str, &[(&str, &str)])]) -> Schema {
    let branch = |(kind, fields): &(&str, &[(&str, &str)])| {
        let mut properties = json!({"kind": {"const": kind, "default": kind, "type": "string"}});
        for (name, of) in *fields {
            properties[*name] = json!({"type": of, "default": null});
        }
        closed(properties, &[])
    };
    let branches: Vec<_> = branches.iter().map(branch).collect();
    parse(&json!({"discriminator": {"propertyName": "kind"}, "oneOf": branches}))
}

#[test]
fn a_union_whose_tags_have_defaults_can_grow() {
    let dog = ("dog", &[("name", "string")][..]);
    let old = pets(&[("cat", &[("lives", "integer")]), dog]);
    let with_field = pets(&[("cat", &[("lives", "integer"), ("color", "string")]), dog]);
    let with_branch = pets(&[("cat", &[("lives", "integer")]), dog, ("bird", &[("wings", "integer")])]);
    assert_eq!(with_field.incompatibilities(&old), []);
    assert_eq!(with_branch.incompatibilities(&old), []);

    // Here a dog without its tag is also a cat.
    let overlapping = pets(&[("cat", &[("lives", "integer"), ("name", "string")]), dog]);
    assert!(accepts(&old, &json!({"name": "Rex"})) && !accepts(&overlapping, &json!({"name": "Rex"})));
    assert_eq!(kinds(&overlapping, &old), ["COMBINED_TYPE_SUBSCHEMAS_CHANGED"]);
}

#[test]
fn a_field_with_a_default_can_be_added_also_within_a_union() {
    let old = closed(json!({"id": {"type": "string"}}), &["id"]);
    let other = closed(json!({"name": {"type": "string"}}), &["name"]);
    let new = |count: Value| closed(json!({"id": {"type": "string"}, "count": count}), &["id", "count"]);
    for (count, is_compatible) in
        [(json!({"default": 0, "type": "number"}), true), (json!({"type": "number"}), false)]
    {
        assert_eq!(kinds(&parse(&new(count.clone())), &parse(&old)).is_empty(), is_compatible);
        let union = |first: &Value| parse(&json!({"anyOf": [first, other]}));
        assert_eq!(kinds(&union(&new(count)), &union(&old)).is_empty(), is_compatible);
    }
}

#[test]
fn the_types_of_a_tuple_count_without_a_declared_draft() {
    let tuple =
        |of| parse(&json!({"type": "array", "prefixItems": [{"type": of}, {"type": of}], "maxItems": 2}));
    assert!(kinds(&tuple("string"), &tuple("integer")).contains(&"TYPE_CHANGED"));
    assert!(kinds(&tuple("number"), &tuple("integer")).is_empty());
    assert!(!accepts(&tuple("integer"), &json!(["a", "b"])));
}

#[test]
fn a_schema_may_refer_to_the_schema_of_any_draft() {
    for url in [DRAFT_4, DRAFT_7, "https://json-schema.org/draft-07/schema", DRAFT_2019, DRAFT_2020] {
        let schema = parse(&json!({"properties": {"schema": {"$ref": url}}}));
        let nested = |of| json!({"schema": {"properties": {"a": {"type": of}}}});
        assert!(accepts(&schema, &nested("string")) && !accepts(&schema, &nested("text")), "{url}");
        assert_eq!(schema.incompatibilities(&schema), []);
    }
}

#[test]
fn many_valid_strings_are_not_too_much_work() {
    let zod: Value = serde_json::from_str(include_str!("data/zod-1.json")).unwrap();
    let of_zod = |name: &str| zod["properties"]["contact"]["properties"][name].clone();
    for (items, text) in [
        (json!({"pattern": "^[a-z0-9]{1,64}(-[a-z0-9]{1,64}){0,10}$"}), "eu-west-orders-2026-a"),
        (of_zod("host"), "broker-1.example.com"),
        (of_zod("wait"), "P1DT2H30M"),
    ] {
        assert!(items["pattern"].is_string(), "{items}");
        let payload = json!(vec![text; 10_000]).to_string();
        assert_eq!(parse(&json!({"items": items})).validate(payload.as_bytes()), Ok(()), "{text}");
    }
}
