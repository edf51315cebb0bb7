//! Schemas and values that would take too much time, memory or stack, and large ones that must not.

use crate::json::{DRAFT_2020, accepts, in_draft, kinds, parse, parse_text, parse_with};
use ottla_registry_formats::limits::{MAX_DEPTH, MAX_INCOMPATIBILITIES, MAX_VALUE_NODES};
use ottla_registry_formats::{Schema, SchemaError, Strictness};
use serde_json::{Map, Value, json};

/// Definitions `0` to `length`, each made from a reference to the next.
fn chain(length: usize, link: impl Fn(Value) -> Value, last: Value) -> Value {
    let reference = |index: usize| json!({"$ref": format!("#/$defs/{index}")});
    let mut definitions: Map<_, _> =
        (0..length).map(|index| (index.to_string(), link(reference(index + 1)))).collect();
    definitions.insert(length.to_string(), last);
    in_draft(DRAFT_2020, json!({"$ref": "#/$defs/0", "$defs": definitions}))
}

fn nested_arrays(depth: usize, innermost: &str) -> String {
    format!("{}{innermost}{}", "[".repeat(depth), "]".repeat(depth))
}

fn on_small_stack(test: impl FnOnce() + Send + 'static) {
    std::thread::Builder::new().stack_size(2 << 20).spawn(test).unwrap().join().unwrap();
}

fn assert_too_large(schema: &Value, expected: &str) {
    let error = parse_with(schema, &[]).unwrap_err();
    assert!(matches!(&error, SchemaError::TooLarge(message) if message.contains(expected)), "{error}");
}

fn assert_too_much_work(schema: &Schema, payload: &str) {
    let error = schema.validate(payload.as_bytes()).unwrap_err();
    assert!(error.message.contains("too expensive"), "{error}");
}

#[test]
fn the_deepest_schema_and_value_fit_the_stack() {
    on_small_stack(|| {
        let depth = MAX_DEPTH - 2;
        let nested = |innermost| format!("{}{innermost}{}", r#"{"items":"#.repeat(depth), "}".repeat(depth));
        let [narrow, wide] = [r#"{"type":"integer"}"#, r#"{"type":"number"}"#]
            .map(|innermost| parse_text(&nested(innermost), Strictness::New).unwrap());
        assert!(kinds(&wide, &narrow).is_empty());
        assert_eq!(kinds(&narrow, &wide), ["TYPE_NARROWED"]);
        assert_eq!(narrow.normalized_text(), narrow.text());
        assert!(
            narrow.validate(nested_arrays(depth, "0.5").as_bytes()).unwrap_err().path.starts_with("[0][0]")
        );
        let deeper = parse_text(&nested(r#"{"items":{}}"#), Strictness::New);
        assert!(matches!(deeper, Err(SchemaError::TooLarge(_))));

        let tree = parse(&json!({"anyOf": [{"type": "null"}, {"type": "array", "items": {"$ref": "#"}}]}));
        assert_eq!(tree.validate(nested_arrays(MAX_DEPTH - 1, "null").as_bytes()), Ok(()));
        assert!(
            tree.validate(nested_arrays(MAX_DEPTH - 1, "1").as_bytes())
                .unwrap_err()
                .message
                .contains("array or null")
        );
        assert!(
            tree.decode(nested_arrays(100_000, "").as_bytes()).unwrap_err().message.contains("levels deep")
        );
    });
}

#[test]
fn the_longest_chain_for_one_value_fits_the_stack() {
    on_small_stack(|| {
        let links: [fn(Value) -> Value; 5] = [
            |next| json!({"allOf": [next], "minProperties": 1}),
            |next| json!({"anyOf": [next, {"type": "null"}]}),
            |next| json!({"dependentSchemas": {"a": next}}),
            |next| json!({"if": next, "else": false}),
            |next| json!({"not": next}),
        ];
        for link in links {
            let last = |length| json!({"maxProperties": length, "items": {"$ref": "#"}, "properties": {"a": {"$ref": "#"}}});
            let [narrow, wide] = [1, 2].map(|length| parse(&chain(MAX_DEPTH - 2, link, last(length))));
            assert!(!kinds(&narrow, &wide).is_empty());
            assert!(accepts(&narrow, &json!("a")));
            let deep = format!("{}1{}", r#"{"a":"#.repeat(100), "}".repeat(100));
            assert_too_much_work(&narrow, &deep);
            assert_too_large(&chain(MAX_DEPTH + 2, link, last(1)), "a chain of more than");
        }
        assert_too_large(&chain(1000, |next| next, json!(true)), "a chain of more than");
    });
}

#[test]
fn a_long_chain_of_definitions_needs_no_stack() {
    on_small_stack(|| {
        let link =
            |next| json!({"type": "object", "properties": {"next": {"oneOf": [{"type": "null"}, next]}}});
        let [narrow, wide] =
            ["integer", "number"].map(|name| parse(&chain(1000, link, json!({"type": name}))));
        assert!(kinds(&wide, &narrow).is_empty());
        let reasons = narrow.incompatibilities(&wide);
        assert_eq!((reasons[0].kind, reasons.len()), ("TYPE_NARROWED", 1));
        assert!(reasons[0].path.len() < 2000);
        assert!(accepts(&wide, &json!({"next": {"next": null}})));
    });
}

#[test]
fn definitions_in_any_order_are_dropped_without_stack() {
    on_small_stack(|| {
        let reference = |index: usize| json!({"$ref": format!("#/properties/{index:04}")});
        for has_cycles in [false, true] {
            let link = |index: usize| {
                let next = if has_cycles { reference((index + 1) % 3000) } else { json!(true) };
                let previous = index.checked_sub(1).map_or(json!(false), reference);
                (format!("{index:04}"), json!({"items": [previous, next]}))
            };
            let schema = parse(&json!({"properties": (0..3000).map(link).collect::<Value>()}));
            assert_eq!(schema.encode(&json!({"0001": [[1]]}), None).unwrap_err().path, "0001[0][0]");
        }
    });
}

#[test]
fn the_longest_chain_below_unevaluated_keywords_fits_the_stack() {
    on_small_stack(|| {
        for keyword in ["allOf", "oneOf", "if", "dependentSchemas"] {
            let link = |next: Value| {
                let operand = match keyword {
                    "if" => next,
                    "dependentSchemas" => json!({"a": next}),
                    _ => json!([next]),
                };
                json!({keyword: operand, "unevaluatedProperties": {"$ref": "#"}, "unevaluatedItems": {"$ref": "#"}})
            };
            let last = json!({"properties": {"a": {"$ref": "#"}}});
            let schema = parse(&chain(16, link, last.clone()));
            assert!(accepts(&schema, &json!([])), "{keyword}");
            assert_too_much_work(&schema, &format!("{}1{}", r#"{"a":"#.repeat(120), "}".repeat(120)));
            assert_too_large(&chain(17, link, last), "a chain of more than 16");
        }
    });
}

#[test]
fn nested_trials_end_before_the_stack_does() {
    on_small_stack(|| {
        let links: [fn(Value) -> Value; 3] = [
            |next| json!({"anyOf": [{"properties": {"a": next}}, {"properties": {"b": next}}]}),
            |next| json!({"contains": next}),
            |next| json!({"dependentSchemas": {"a": {"properties": {"a": next}}}}),
        ];
        for link in links {
            let pair =
                |length| ["integer", "number"].map(|name| parse(&chain(length, link, json!({"type": name}))));
            let [narrow, wide] = pair(10);
            assert!(kinds(&wide, &narrow).is_empty() && !kinds(&narrow, &wide).is_empty());
            let [narrow, wide] = pair(300);
            assert!(!kinds(&narrow, &wide).is_empty());
        }
    });
}

#[test]
fn nested_groups_of_a_pattern_fit_the_stack() {
    on_small_stack(|| {
        let results = [30, 60, 80, 120, 240, 5000].map(|depth| {
            let pattern = format!("^(?=a){}a{}$", "(b|".repeat(depth), ")+".repeat(depth));
            parse_with(&json!({"pattern": pattern}), &[]).is_ok_and(|schema| accepts(&schema, &json!("a")))
        });
        assert!(results[0] && !results[5]);
    });
}

#[test]
fn references_that_double_are_refused() {
    assert_too_large(
        &chain(40, |next| json!({"allOf": [next, next]}), json!({"type": "null"})),
        "rules to one value",
    );
}

#[test]
fn references_that_double_with_each_level_of_a_value_end() {
    let twice = json!({"items": {"$ref": "#"}});
    let schema = parse(&json!({"type": "array", "anyOf": [twice, twice, twice]}));
    assert_eq!(schema.validate(nested_arrays(60, "").as_bytes()), Ok(()));
    assert!(schema.validate(nested_arrays(60, "1").as_bytes()).is_err());
}

#[test]
fn many_rules_for_many_elements_end() {
    let rules: Vec<_> = (0..500).map(|index| json!({"items": {"minimum": -index}})).collect();
    let schema = parse(&json!({"allOf": rules}));
    assert!(accepts(&schema, &json!(vec![0; 100])));
    assert_too_much_work(&schema, &json!(vec![0; 10_000]).to_string());
    assert!(accepts(&schema, &json!([0])));
}

#[test]
fn patterns_that_backtrack_end() {
    let pattern = r"^(a+)+\1(?=b)";
    let text = "a".repeat(40);
    let schema =
        parse(&json!({"items": {"not": {"pattern": pattern}}, "patternProperties": {pattern: false}}));
    assert!(accepts(&schema, &json!(["aaa"])));
    assert_too_much_work(&schema, &json!(vec![&text; 1000]).to_string());
    assert_too_much_work(&schema, &json!({&text: 1}).to_string());
    assert!(!kinds(&parse(&json!({"pattern": pattern})), &parse(&json!({"const": text}))).is_empty());
}

#[test]
fn patterns_that_compile_large_are_refused() {
    for pattern in [
        "((a{1000}){1000}){1000}",
        r"\p{L}{5000}",
        &r"\cA".repeat(10_000),
        &"(?i)[ -\u{10ffff}]".repeat(1000),
    ] {
        let schema = json!({"type": "string", "pattern": pattern});
        assert_too_large(&schema, "too large to compile");
        let accepted = parse_text(&schema.to_string(), Strictness::Accepted).unwrap();
        assert!(accepts(&accepted, &json!("a")) && !accepts(&accepted, &json!(1)));
    }
}

#[test]
fn too_many_subschemas_and_values_are_refused() {
    let subschemas = format!(r#"{{"anyOf":[{}true]}}"#, r#"{"enum":[]},"#.repeat(50_000));
    assert!(matches!(parse_text(&subschemas, Strictness::New), Err(SchemaError::TooLarge(_))));
    let elements = format!("[{}0]", "0,".repeat(MAX_VALUE_NODES));
    assert!(matches!(
        parse_text(&format!(r#"{{"enum":{elements}}}"#), Strictness::New),
        Err(SchemaError::TooLarge(_))
    ));
    assert!(
        parse(&json!(true)).decode(elements.as_bytes()).unwrap_err().message.contains("exceeds the limit")
    );
}

#[test]
fn a_large_enum_evolves_and_validates_a_large_value() {
    let codes = |count| (0..count).map(|code| format!("c{code}")).collect::<Vec<_>>();
    let [old, new] = [20_000, 20_001].map(|count| parse(&json!({"items": {"enum": codes(count)}})));
    assert!(kinds(&new, &old).is_empty());
    assert_eq!(kinds(&old, &new), ["ENUM_ARRAY_NARROWED"]);
    assert_eq!(old.encode(&json!(codes(20_001)), None).unwrap_err().path, "[20000]");
    assert!(old.memory() > 20_000 * size_of::<Value>());
}

#[test]
fn a_large_union_with_tags_evolves() {
    let events = |count| {
        let event = |tag| json!({"type": "object", "required": ["id", "tag"], "properties": {"id": {"type": "string"}, "tag": {"const": tag}}});
        parse(&json!({"oneOf": (0..count).map(event).collect::<Vec<_>>()}))
    };
    assert!(kinds(&events(401), &events(400)).is_empty());
}

#[test]
fn a_comparison_that_takes_too_much_work_is_a_refusal() {
    let ranges = |offset| {
        let range =
            |index: i32| json!({"type": "integer", "minimum": 2 * index, "maximum": 2 * index + offset});
        parse(&json!({"oneOf": (0..5000).map(range).collect::<Vec<_>>()}))
    };
    let old = ranges(0);
    assert_eq!(kinds(&ranges(1), &old), ["SCHEMA_TOO_COMPLEX"]);
    assert!(kinds(&old, &old).is_empty());
}

#[test]
fn the_number_of_reasons_is_limited() {
    let names: Vec<_> = (0..1000).map(|index| index.to_string()).collect();
    assert_eq!(kinds(&parse(&json!({"required": names})), &parse(&json!(true))).len(), MAX_INCOMPATIBILITIES);
}
