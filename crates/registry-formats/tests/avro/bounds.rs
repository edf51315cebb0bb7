//! Large schemas and values work, and hostile ones end with an error. A test runs on a stack of 2 MiB.

use crate::avro::{array, assert_tiles, parse, record, schema};
use ottla_registry_formats::limits::{MAX_DEPTH, MAX_INCOMPATIBILITIES, MAX_SPANS, MAX_VALUE_NODES};
use ottla_registry_formats::{SchemaError, SpanRole, Strictness};
use serde_json::{Value, json};

fn long(number: i64) -> Vec<u8> {
    schema(r#""long""#).encode(&json!(number), None).unwrap()
}

fn nested(levels: usize, innermost: &str, wrap: impl Fn(usize, String) -> String) -> String {
    (0..levels).fold(innermost.to_owned(), |inner, level| wrap(level, inner))
}

/// Each of 60 records has two fields of the next one.
fn doubling(leaf: &str, default: &str) -> String {
    nested(60, &record("L0", [("a", leaf)]), |level, inner| {
        record(
            &format!("L{}", level + 1),
            [("a", format!("{inner}{default}")), ("b", format!(r#""L{level}"{default}"#))],
        )
    })
}

/// A union of records, each of which has a field of the type that `next` names.
fn chain(length: usize, next: impl Fn(usize) -> String) -> String {
    let records: Vec<_> =
        (0..length).map(|index| record(&format!("C{index}"), [("a", next(index))])).collect();
    format!("[{}]", records.join(","))
}

#[track_caller]
fn assert_too_large(source: &str) {
    let result = parse(source, &[], Strictness::Accepted).map(|_| ());
    assert!(matches!(result, Err(SchemaError::TooLarge(_))), "{result:?}");
}

#[test]
fn the_deepest_schemas_work() {
    let plain = |level, inner| record(&format!("R{level}"), [("a", inner)]);
    let optional = |level, inner| record(&format!("R{level}"), [("a", format!(r#"["null",{inner}]"#))]);
    for (levels, wrap) in
        [(MAX_DEPTH, &plain as &dyn Fn(usize, String) -> String), (MAX_DEPTH / 2, &optional)]
    {
        let source = nested(levels, r#""int""#, wrap);
        let deep = schema(&source);
        assert_eq!(deep.normalized_text(), source);
        assert_eq!(deep.incompatibilities(&schema(&nested(levels, r#""long""#, wrap))).len(), 1);
        let value = (0..levels).fold(json!(1), |inner, _| json!({"a": inner}));
        let payload = deep.encode(&value, None).unwrap();
        assert_tiles(&deep.explain(&payload), &payload);
        assert_eq!(deep.decode(&payload), Ok(value));
        assert_too_large(&nested(levels + 1, r#""int""#, wrap));
    }
    let property = nested(3 * MAX_DEPTH - 3, "1", |_, inner| format!(r#"{{"a":{inner}}}"#));
    let source = record("R", [("a", format!(r#""int","default":{property}"#))]);
    assert_eq!(schema(&source).text(), source);
    assert!(schema(&source).memory() > source.len());
}

#[test]
fn a_schema_that_would_grow_is_too_large() {
    assert_too_large(&"[".repeat(100_000));
    // Each type is printed inside the one before it.
    assert_too_large(&chain(2000, |index| format!(r#""C{}""#, (index + 1) % 2000)));
    let aliases: Vec<_> = (0..2000).map(|index| format!("A{index}")).collect();
    let namespace = "n".repeat(50_000);
    assert_too_large(
        &json!({"type": "fixed", "size": 1, "name": "F", "namespace": namespace, "aliases": aliases})
            .to_string(),
    );
}

#[test]
fn a_schema_that_expands_exponentially_costs_little() {
    let nulls = schema(&doubling(r#""null","default":null"#, r#","default":{}"#));
    assert_eq!(nulls.validate(&[]), Ok(()));
    assert_eq!(nulls.explain(&[]), []);
    assert!(nulls.decode(&[]).unwrap_err().message.contains("too many to show"));
    assert!(nulls.encode(&json!({}), None).unwrap_err().message.contains("parts"));
    let ints = schema(&doubling(r#""int""#, ""));
    assert!(ints.validate(&[0; 100]).unwrap_err().message.contains("ends early"));
    assert_eq!(ints.incompatibilities(&ints), []);
    assert_eq!(ints.incompatibilities(&nulls).len(), 1);
}

#[test]
fn wide_schemas_are_compared_and_the_reasons_are_limited() {
    let ints = schema(&chain(5000, |_| r#""int""#.to_owned()));
    let longs = schema(&chain(5000, |_| r#""long""#.to_owned()));
    assert_eq!(longs.incompatibilities(&ints), []);
    assert_eq!(ints.incompatibilities(&longs).len(), MAX_INCOMPATIBILITIES);
}

#[test]
fn a_comparison_without_a_near_end_is_refused() {
    // The pairs of two cycles repeat only after the product of their lengths.
    let cycle = |length: usize| {
        let source = nested(length, r#""n0.R""#, |level, inner| {
            record(&format!("n{}.R", length - 1 - level), [("a", format!(r#"["null",{inner}]"#))])
        });
        schema(&source)
    };
    assert_eq!(cycle(5).incompatibilities(&cycle(7)), []);
    assert_eq!(cycle(59).incompatibilities(&cycle(61))[0].kind, "TOO_COMPLEX");
}

#[test]
fn a_false_count_or_length_allocates_nothing() {
    let nulls = schema(&array(r#""null""#));
    assert_eq!(nulls.decode(&[long(1000), vec![0]].concat()), Ok(Value::from(vec![Value::Null; 1000])));
    let twice = [long(MAX_VALUE_NODES as i64), long(1), vec![0]].concat();
    for payload in [[long(i64::MAX), vec![0]].concat(), [long(i64::MIN), vec![0, 0]].concat(), twice] {
        assert!(nulls.validate(&payload).unwrap_err().message.contains("zero-length items"));
        for source in [array(r#""null""#), array(r#""int""#), record("R", [("a", r#""bytes""#)])] {
            assert!(schema(&source).decode(&payload).is_err());
            assert_tiles(&schema(&source).explain(&payload), &payload);
        }
    }
}

#[test]
fn long_names_of_a_schema_are_not_multiplied() {
    let name = "n".repeat(100_000);
    let payload = [long(100_000), vec![0; 100_001]].concat();
    for items in [
        record("R", [(&name, r#""int""#)]),
        json!({"type": "enum", "name": "E", "symbols": [name]}).to_string(),
    ] {
        let schema = schema(&array(&items));
        assert_eq!(schema.validate(&payload), Ok(()));
        assert!(schema.decode(&payload).unwrap_err().message.contains("too many to show"));
        let spans = schema.explain(&payload);
        assert_tiles(&spans, &payload);
        assert_eq!(spans.len(), MAX_SPANS);
        assert!(
            spans.iter().all(|it| it.role != SpanRole::Unreadable && it.path.len() + it.meaning.len() < 300)
        );
    }
}

#[test]
fn a_value_of_a_recursive_schema_has_a_limit_of_depth() {
    let list = schema(&record("Node", [("next", r#"["null","Node"]"#)]));
    let payload = |nodes: usize| [vec![2; nodes - 1], vec![0]].concat();
    let deepest = list.decode(&payload(MAX_DEPTH)).unwrap();
    assert_eq!(list.encode(&deepest, None), Ok(payload(MAX_DEPTH)));
    assert!(list.validate(&payload(MAX_DEPTH + 1)).unwrap_err().message.contains("levels deep"));
    assert!(list.encode(&json!({"next": deepest}), None).unwrap_err().message.contains("levels deep"));
    let endless = schema(&record("Loop", [("next", r#""Loop","default":{}"#)]));
    assert!(endless.validate(&[]).unwrap_err().message.contains("levels deep"));
    assert!(endless.encode(&json!({}), None).unwrap_err().message.contains("levels deep"));
}

#[test]
fn the_search_for_a_branch_ends() {
    let other = record("B", [("a", r#"["A","B"]"#)]);
    let twins = schema(&record("A", [("a", format!(r#"["A",{other}]"#))]));
    let value = (0..60).fold(json!(1), |inner, _| json!({"a": inner}));
    assert!(twins.encode(&value, None).unwrap_err().message.contains("wrap union values"));
}
