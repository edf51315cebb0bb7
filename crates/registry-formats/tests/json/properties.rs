//! Laws for generated schemas and values. All are made of a few names and numbers, so that they often meet.

use crate::json::{DRAFT_4, DRAFT_7, DRAFT_2020, accepts, in_draft, kinds, parse_text, parse_with};
use ottla_registry_formats::Strictness;
use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};
use proptest::test_runner::{Config, TestRunner};
use proptest::{collection, strategy::Union};
use serde_json::{Map, Value, json};
use std::cell::Cell;

const NAMES: &[&str] = &["a", "b", "ab"];
const TYPES: &[&str] = &["null", "boolean", "integer", "number", "string", "array", "object"];
const COUNTS: &[&str] = &[
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "minProperties",
    "maxProperties",
    "minContains",
    "maxContains",
];
const APPLICATORS: &[&str] = &[
    "items",
    "additionalItems",
    "contains",
    "additionalProperties",
    "propertyNames",
    "not",
    "if",
    "then",
    "else",
    "unevaluatedProperties",
    "unevaluatedItems",
];

type Keyword = (&'static str, Value);

fn scalar() -> impl Strategy<Value = Value> {
    select(
        crate::json::json(r#"[null, true, false, 0, 1, 2, 3, 0.5, 2.0, "", "a", "b", "ab"]"#)
            .as_array()
            .unwrap()
            .clone(),
    )
}

fn value() -> BoxedStrategy<Value> {
    let nested = scalar().prop_recursive(3, 12, 3, |inner| {
        let objects = collection::vec((select(&["a", "b", "ab", "c"][..]), inner.clone()), 0..4);
        prop_oneof![collection::vec(inner, 0..4).prop_map(Value::from), objects.prop_map(Value::from_iter)]
    });
    prop_oneof![1 => scalar(), 3 => nested].boxed()
}

fn keyword(inner: BoxedStrategy<Value>) -> BoxedStrategy<Keyword> {
    let map = |names| collection::vec((select(names), inner.clone()), 1..3).prop_map(Value::from_iter);
    let list = collection::vec(inner.clone(), 1..4).prop_map(Value::from);
    let names = || subsequence(NAMES, 0..3).prop_map(Value::from);
    Union::new_weighted(vec![
        (4, (Just("type"), subsequence(TYPES, 1..4).prop_map(Value::from)).boxed()),
        (1, (Just("enum"), collection::vec(value(), 1..4).prop_map(Value::from)).boxed()),
        (1, (Just("const"), scalar()).boxed()),
        (3, (select(COUNTS), (0..4).prop_map(Value::from)).boxed()),
        (
            1,
            select(vec![("multipleOf", json!(2)), ("multipleOf", json!(0.5)), ("uniqueItems", json!(true))])
                .boxed(),
        ),
        (1, (Just("pattern"), select(&["^a", "b$"][..]).prop_map(Value::from)).boxed()),
        (2, (Just("required"), names()).boxed()),
        (1, (Just("dependentRequired"), names().prop_map(|names| json!({"a": names}))).boxed()),
        (4, (Just("properties"), map(NAMES)).boxed()),
        (1, (Just("dependentSchemas"), map(NAMES)).boxed()),
        (1, (Just("patternProperties"), map(&["^a", "^b", "b$"])).boxed()),
        (4, (select(&["allOf", "anyOf", "oneOf", "prefixItems"][..]), list).boxed()),
        (5, (select(APPLICATORS), inner.clone()).boxed()),
        (2, (select(&["additionalProperties", "unevaluatedProperties"][..]), Just(json!(false))).boxed()),
    ])
    .boxed()
}

fn subschema(depth: usize) -> BoxedStrategy<Value> {
    let typed = select(TYPES).prop_map(|name| json!({"type": name}));
    let leaf = prop_oneof![6 => typed, 2 => any::<bool>().prop_map(Value::from), 1 => Just(json!({"items": {"$ref": "#"}}))];
    if depth == 0 {
        return leaf.boxed();
    }
    let object = collection::vec(keyword(subschema(depth - 1)), 1..4).prop_map(Value::from_iter);
    prop_oneof![1 => leaf, 3 => object].boxed()
}

fn schema() -> impl Strategy<Value = Value> {
    let keywords = collection::vec(keyword(subschema(2)), 1..5).prop_map(Value::from_iter);
    (select(&[DRAFT_7, DRAFT_2020][..]), keywords).prop_map(|(draft, schema)| in_draft(draft, schema))
}

/// The JSON Pointers of the objects in a schema that are subschemas.
fn subschemas(value: &Value, pointer: String, found: &mut Vec<String>) {
    let Some(keywords) = value.as_object() else { return };
    for (keyword, value) in keywords.iter().filter(|(keyword, _)| *keyword != "enum") {
        let members: Vec<(String, &Value)> = match value {
            Value::Array(list) => {
                list.iter().enumerate().map(|(index, member)| (format!("/{index}"), member)).collect()
            }
            _ if APPLICATORS.contains(&keyword.as_str()) => vec![(String::new(), value)],
            _ => value
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, member)| (format!("/{name}"), member))
                .collect(),
        };
        members
            .into_iter()
            .for_each(|(name, member)| subschemas(member, format!("{pointer}/{keyword}{name}"), found));
    }
    found.push(pointer);
}

/// Sets a keyword in one subschema, or removes one.
fn mutate(schema: &Value, place: Index, change: Option<Keyword>) -> Value {
    let mut pointers = Vec::new();
    subschemas(schema, String::new(), &mut pointers);
    let mut schema = schema.clone();
    let keywords: &mut Map<_, _> =
        schema.pointer_mut(place.get::<String>(&pointers)).unwrap().as_object_mut().unwrap();
    match change {
        Some((keyword, value)) => keywords.insert(keyword.to_owned(), value),
        None => keywords.keys().next().cloned().and_then(|keyword| keywords.remove(&keyword)),
    };
    schema
}

/// One list of values serves all cases, because generating values takes longer than validating them.
fn values() -> Vec<Value> {
    let mut runner = TestRunner::default();
    let strategy = value();
    (0..150).map(|_| strategy.new_tree(&mut runner).unwrap().current()).collect()
}

#[test]
fn a_compatible_reader_accepts_each_value_of_the_writer() {
    let values = values();
    let verdicts = [Cell::new(0), Cell::new(0)];
    let pairs = (schema(), any::<Index>(), prop::option::of(keyword(subschema(1))));
    let result = TestRunner::new(Config::default()).run(&pairs, |(old, place, change)| {
        let new = mutate(&old, place, change);
        let [Ok(old), Ok(new)] = [old, new].map(|schema| parse_with(&schema, &[])) else {
            panic!("not a schema")
        };
        for (reader, writer) in [(&new, &old), (&old, &new)] {
            let is_compatible = kinds(reader, writer).is_empty();
            verdicts[usize::from(is_compatible)].update(|count| count + 1);
            let lost = values
                .iter()
                .find(|value| is_compatible && accepts(writer, value) && !accepts(reader, value));
            prop_assert_eq!(lost, None, "reader {}, writer {}", reader.text(), writer.text());
        }
        Ok(())
    });
    result.unwrap();
    assert!(verdicts.iter().all(|count| count.get() > Config::default().cases / 8), "{verdicts:?}");
}

#[test]
fn the_flattened_schema_validates_like_the_original() {
    let values = values();
    let result = TestRunner::new(Config::default()).run(&schema(), |schema| {
        let original = jsonschema::validator_for(&schema).unwrap();
        let ours = parse_with(&schema, &[]).unwrap();
        let different = values.iter().find(|value| accepts(&ours, value) != original.is_valid(value));
        prop_assert_eq!(different, None, "{}", schema);
        Ok(())
    });
    result.unwrap();
}

/// Any JSON, with the keys and strings that a parser of schemas looks at.
fn near_schema() -> impl Strategy<Value = Value> {
    let others = [
        "$ref",
        "$id",
        "id",
        "$anchor",
        "$dynamicRef",
        "$dynamicAnchor",
        "$recursiveRef",
        "$defs",
        "$schema",
    ];
    let structure = [
        "type",
        "enum",
        "properties",
        "patternProperties",
        "pattern",
        "dependencies",
        "oneOf",
        "multipleOf",
        "a",
    ];
    let keys = [COUNTS, APPLICATORS, &others, &others, &structure, &structure].concat();
    let strings =
        select(vec!["#", "#a", "a", "#/$defs/a", "#/not", "#/%", "string", "//[", DRAFT_4, DRAFT_2020]);
    let leaf = prop_oneof![
        scalar(),
        strings.prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        r"[a(){}\[\]\\^|*+?=!<,19pé-]{0,8}".prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 24, 4, move |inner| {
        let objects = collection::vec((select(keys.clone()), inner.clone()), 0..5).prop_map(Value::from_iter);
        prop_oneof![1 => collection::vec(inner, 0..3).prop_map(Value::from), 4 => objects]
    })
}

proptest! {
    #[test]
    fn a_schema_is_compatible_with_its_texts(schema in schema()) {
        let schema = parse_with(&schema, &[]).unwrap();
        for text in [schema.text(), schema.normalized_text()] {
            let again = parse_text(&text, Strictness::Accepted).unwrap();
            prop_assert_eq!(again.text(), text);
            prop_assert_eq!(again.normalized_text(), schema.normalized_text());
            prop_assert!(kinds(&again, &schema).is_empty() && kinds(&schema, &again).is_empty());
        }
    }

    #[test]
    fn any_json_is_refused_or_usable(left in near_schema(), right in near_schema(), value in value()) {
        let parsed = [&left, &right].map(|schema| parse_text(&schema.to_string(), Strictness::Accepted));
        prop_assert!(parse_with(&left, &[]).is_err() || parsed[0].is_ok());
        for reader in parsed.iter().flatten() {
            let error = reader.encode(&value, None).err();
            prop_assert!(error.as_ref().is_none_or(|error| !error.message.contains("cannot validate")), "{error:?}");
            for writer in parsed.iter().flatten() {
                prop_assert!(!kinds(reader, writer).is_empty() || error.is_none() || !accepts(writer, &value));
            }
        }
    }

    #[test]
    fn any_text_is_refused_or_printed(text in r#"[\[\]{}",:\\ 0-9eé.-]{0,40}"#) {
        let text = format!(r#"{{"default":{text}}}"#);
        let expected = serde_json::from_str::<Value>(&text).ok();
        let printed = parse_text(&text, Strictness::New).ok().map(|schema| crate::json::json(&schema.text()));
        prop_assert_eq!(printed, expected);
    }
}
