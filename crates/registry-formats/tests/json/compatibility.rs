//! Each rule of compatibility, in both directions.

use crate::json::{DRAFT_4, DRAFT_7, DRAFT_2020, in_draft, json, kinds, parse, parse_text, parse_with};
use ottla_registry_formats::Strictness;
use serde_json::json;

#[test]
fn each_pair_of_the_table_has_its_kinds() {
    let mut draft = DRAFT_7;
    let mut wrong = Vec::new();
    for line in include_str!("rules.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.split(" | ").collect::<Vec<_>>()[..] {
            ["draft 4"] => draft = DRAFT_4,
            ["draft 7"] => draft = DRAFT_7,
            ["draft 2020"] => draft = DRAFT_2020,
            [old, new, backward, forward] => {
                let [old, new] = [old, new].map(|text| parse(&in_draft(draft, json(text))));
                let found = [kinds(&new, &old), kinds(&old, &new)].map(|mut kinds| {
                    kinds.dedup();
                    if kinds.is_empty() { "ok".to_owned() } else { kinds.join(" ") }
                });
                if found != [backward, forward] {
                    wrong.push(format!("{line}\n    found {found:?}"));
                }
            }
            _ => panic!("not a line of the table: {line}"),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_reason_names_its_place_and_what_to_do() {
    let order = |line| json!({"properties": {"lines": {"items": {"$ref": "#/definitions/line"}}}, "definitions": {"line": line}});
    let old = parse(&order(json!({"properties": {"sku": {"type": "string"}}})));
    let new = parse(&order(
        json!({"properties": {"sku": {"type": "string", "maxLength": 8}, "a/b": {"type": "null"}}}),
    ));
    let reasons = new.incompatibilities(&old);
    let paths: Vec<_> = reasons.iter().map(|reason| reason.path.as_str()).collect();
    assert_eq!(
        paths,
        ["#/properties/lines/items/properties/a~1b", "#/properties/lines/items/properties/sku/maxLength"]
    );
    assert!(reasons[0].message.contains("\"a/b\""));
    assert!(reasons[0].message.contains("\"additionalProperties\": false"));
    assert!(reasons[1].message.contains("maxLength 8"));
}

#[test]
fn a_change_of_the_draft_counts_only_where_it_changes_the_meaning() {
    let old = parse(&in_draft(
        DRAFT_4,
        json!({"items": [{"minimum": 1, "exclusiveMinimum": true}], "additionalItems": false}),
    ));
    let new = parse(&in_draft(DRAFT_2020, json!({"prefixItems": [{"exclusiveMinimum": 1}], "items": false})));
    assert!(kinds(&new, &old).is_empty() && kinds(&old, &new).is_empty());
    let constant = json!({"const": 1});
    let ignored = parse(&in_draft(DRAFT_4, constant.clone()));
    assert_eq!(kinds(&parse(&constant), &ignored), ["ENUM_ARRAY_ADDED"]);
}

#[test]
fn the_order_of_keys_is_no_change() {
    let unsorted = [
        json!({"dependentSchemas": {"a": {"properties": {"a": {"type": "null"}}}}, "dependentRequired": {"a": []}}),
        json!({"$ref": "#/$defs/a", "$dynamicRef": "#/$defs/b"}),
        json!({"prefixItems": [{"type": "string"}], "items": [{"type": "null"}]}),
        json!({"enum": [{"a": 1}], "const": {"a": 1.0}, "properties": {"a": {"minimum": 0}}}),
        json!({"dependentRequired": {"b": ["c"], "a": [1]}, "properties": {"b": true}}),
    ];
    let definitions = json!({
        "a": {"dependentSchemas": {"a": {"properties": {"a": {"type": "null"}}}}},
        "b": {"required": ["a"]},
    });
    let mut changed = Vec::new();
    for mut subschema in unsorted {
        // With these two keywords, the comparison relies on recognizing that the subschemas are identical.
        subschema["unevaluatedProperties"] = false.into();
        let text = in_draft(DRAFT_2020, json!({"contains": subschema, "$defs": definitions})).to_string();
        let original = parse_text(&text, Strictness::Accepted).unwrap();
        let sorted = parse_text(&original.normalized_text(), Strictness::Accepted).unwrap();
        if !kinds(&sorted, &original).is_empty() || !kinds(&original, &sorted).is_empty() {
            changed.push(subschema.to_string());
        }
    }
    assert!(changed.is_empty(), "{}", changed.join("\n"));
}

#[test]
fn a_change_in_a_reference_is_a_change() {
    let order = json!({"properties": {"customer": {"$ref": "customer.json"}}});
    let with =
        |id| parse_with(&order, &[("customer.json", json!({"properties": {"id": {"type": id}}}))]).unwrap();
    assert!(kinds(&with("number"), &with("integer")).is_empty());
    assert_eq!(kinds(&with("integer"), &with("number")), ["TYPE_NARROWED"]);
}
