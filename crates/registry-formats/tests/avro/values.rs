//! Values as users write them, and the errors for wrong ones.

use crate::avro::{array, record, schema};
use ottla_registry_formats::{Schema, SpanRole};
use serde_json::{Value, json};

const DECIMAL: &str = r#"{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}"#;
const TIMESTAMP: &str = r#"{"type":"long","logicalType":"timestamp-millis"}"#;
const LOCAL: &str = r#"{"type":"long","logicalType":"local-timestamp-micros"}"#;
const DATE: &str = r#"{"type":"int","logicalType":"date"}"#;

/// The value as it is shown after it was written, or the error.
fn rewrite(schema: &Schema, value: &Value) -> Result<Value, String> {
    let payload = schema.encode(value, None).map_err(|error| error.to_string())?;
    Ok(schema.decode(&payload).unwrap())
}

fn order() -> Schema {
    let address = record("Address", [("zip", r#""int""#)]);
    let notes = r#"{"type":"map","values":"boolean"},"default":{}"#.to_owned();
    schema(&record("shop.Order", [("to", array(&format!(r#"["null",{address}]"#))), ("notes", notes)]))
}

#[test]
fn a_logical_type_takes_several_forms() {
    for (source, written, shown) in [
        (DECIMAL, json!("-1.5"), json!("-1.50")),
        (DECIMAL, json!(19.99), json!("19.99")),
        (DECIMAL, json!(7), json!("7.00")),
        (DECIMAL, json!("1.2000e1"), json!("12.00")),
        (DECIMAL, json!("\u{4}\u{d2}"), json!("12.34")),
        (DECIMAL, json!("ä"), json!("-0.28")),
        (DECIMAL, json!("\u{1}0"), json!("3.04")),
        (r#"{"type":"bytes","logicalType":"big-decimal"}"#, json!("15e3"), json!("15E+3")),
        (TIMESTAMP, json!(-1), json!("1969-12-31T23:59:59.999Z")),
        (TIMESTAMP, json!("2026-01-31T12:30:00-02:30"), json!("2026-01-31T15:00:00.000Z")),
        (TIMESTAMP, json!("9999-12-31T23:59:59.999Z"), json!("9999-12-31T23:59:59.999Z")),
        (TIMESTAMP, json!(i64::MAX), json!(i64::MAX)),
        (LOCAL, json!("2026-01-31 12:30"), json!("2026-01-31T12:30:00.000000")),
        (DATE, json!(1), json!("1970-01-02")),
    ] {
        assert_eq!(rewrite(&schema(source), &written), Ok(shown), "{source} {written}");
    }
}

#[test]
fn no_value_is_rounded_or_guessed() {
    for (source, written, expected) in [
        (DECIMAL, json!("1.005"), "more than 2 digits after the point"),
        (DECIMAL, json!("1000"), "has 6 digits, but its type allows 5"),
        (DECIMAL, json!("1,5"), r#"expected a decimal such as "12.50", found "1,5""#),
        (DECIMAL, json!(0.123_456_789_012_345_68), "more than 2 digits after the point"),
        (DECIMAL, json!("½"), "expected a decimal such as"),
        (DECIMAL, json!("£1"), "expected a decimal such as"),
        (DECIMAL, json!("£12.50"), "expected a decimal such as"),
        (DECIMAL, json!("\u{80}5"), "expected a decimal such as"),
        (DECIMAL, json!("1\r"), "expected a decimal such as"),
        (DECIMAL, json!("\u{4}\u{d2}\u{d2}"), "has 6 digits, but its type allows 5"),
        (
            r#"{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}"#,
            json!("not-a-valid-uuid"),
            "a UUID",
        ),
        (TIMESTAMP, json!("2016-12-31T23:59:60Z"), "of the form 2026-01-31T12:30:00.000Z"),
        (r#""float""#, json!(16_777_217), "a number that fits in a float"),
        (r#""float""#, json!(1e-60), "a number that fits in a float"),
        (r#""double""#, json!(9_007_199_254_740_993_u64), "a number that fits in a double"),
        (TIMESTAMP, json!("2026-01-31T12:30:00"), "of the form 2026-01-31T12:30:00.000Z"),
        (TIMESTAMP, json!("2026-01-31T12:30:00.0001Z"), "of the form 2026-01-31T12:30:00.000Z"),
        (LOCAL, json!("2026-01-31T12:30:00+02:00"), "of the form 2026-01-31T12:30:00.000000 "),
        (DATE, json!("2026-02-30"), "of the form 2026-01-31 "),
        (r#""int""#, json!(1u64 << 31), "a whole number of 32 bits"),
        (r#""long""#, json!(1.5), "a whole number of 64 bits"),
        (r#""float""#, json!(1e39), "a number that fits in a float"),
        (r#""bytes""#, json!("世"), "for each byte"),
    ] {
        let error = rewrite(&schema(source), &written).unwrap_err();
        assert!(error.contains(expected), "{source} {written}: {error}");
    }
}

#[test]
fn a_union_takes_the_branch_that_keeps_the_value() {
    let short = record("a.Short", [("x", r#""int""#)]);
    let long = record("a.Long", [("x", r#""int""#), ("y", r#""int","default":1"#)]);
    let records = format!("[{long},{short}]");
    for (source, written, branch) in [
        (r#"["float","long"]"#, json!(16_777_217), 1),
        (r#"["float","double"]"#, json!(0.123_456_789_012), 1),
        (r#"["null","double"]"#, json!(1), 1),
        (r#"["int","long"]"#, json!({"long": 1}), 1),
        (r#"["string",{"type":"map","values":"string"}]"#, json!({"string": "x"}), 1),
        (&records, json!({"x": 1}), 1),
        (&records, json!({"a.Long": {"x": 1}}), 0),
        (&records, json!({"Short": {"x": 1}}), 1),
    ] {
        assert_eq!(schema(source).encode(&written, None).unwrap()[0], 2 * branch, "{source} {written}");
    }
}

#[test]
fn a_missing_field_gets_its_default() {
    let fields = [
        ("price", format!(r#"{DECIMAL},"default":"1""#)),
        ("day", format!(r#"{DATE},"default":0"#)),
        ("rate", r#""float","default":"NaN""#.to_owned()),
        ("note", r#"["null","string"],"default":"none""#.to_owned()),
        ("wrong", r#""int","default":null"#.to_owned()),
    ];
    let schema = schema(&record("R", fields));
    let shown = json!({"price": "0.49", "day": "1970-01-01", "rate": "NaN", "note": "none", "wrong": 1});
    assert_eq!(rewrite(&schema, &json!({"wrong": 1})), Ok(shown));
    assert_eq!(
        rewrite(&schema, &json!({})).unwrap_err(),
        "field wrong: expected a whole number of 32 bits, found null in the schema's default; give the field a value"
    );
}

#[test]
fn an_error_in_json_names_the_field() {
    for (written, expected) in [
        (
            json!({"to": [null, {"zip": "x"}]}),
            r#"field to[1].zip: expected a whole number of 32 bits, found "x""#,
        ),
        (
            json!({"to": [{"shop.Address": {"zip": []}}]}),
            "field to[0].zip: expected a whole number of 32 bits, found an array",
        ),
        (json!({"to": [{"zpi": 1}]}), "field to[0].zpi: shop.Address has no such field; it has zip"),
        (json!({"to": [7]}), "field to[0]: expected a value of the union [null, shop.Address], found 7"),
        (json!({"to": [], "notes": {"a": 1}}), r#"field notes["a"]: expected true or false, found 1"#),
        (json!({}), "field to: it is missing and has no default; add it"),
    ] {
        assert_eq!(rewrite(&order(), &written).unwrap_err(), expected);
    }
    assert!(order().encode(&json!({"to": []}), Some("Order")).is_err());
}

#[test]
fn an_error_in_a_payload_names_the_field() {
    for (payload, expected) in [
        (&[2, 4][..], "field to[0]: there is no branch 2"),
        (&[2, 2, 0x80], "field to[0].zip: the payload ends early"),
        (&[2, 2, 0xff, 0xff, 0xff, 0xff, 0x10], "field to[0].zip: a number has more than 32 bits"),
        (&[1, 4, 0, 0, 0], "field to: a block's size does not match"),
        (&[1, 1], "field to: -1 is not a valid length"),
        (&[0, 2, 2, 0xff, 0, 0], "field notes: the string is not UTF-8"),
        (&[0, 2, 2, b'a', 2, 0], r#"field notes["a"]: a boolean must be the byte 0 or 1, not 2"#),
        (&[0, 0, 0], "the value ends after 2 of 3 bytes"),
    ] {
        let error = order().validate(payload).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{error}");
        assert_eq!(order().decode(payload), Err(error));
    }
}

#[test]
fn spans_say_what_each_byte_is() {
    let payload = [2, 2, 0xd8, 4, 0, 2, 2, b'a', 1, 0, 9];
    let spans = order().explain(&payload);
    let lines: Vec<_> = spans
        .iter()
        .map(|it| format!("{:?} {} {:?} {}: {}", it.bytes, it.path, it.role, it.type_name, it.meaning))
        .collect();
    let expected = [
        "0..1 to Length array: count 1",
        "1..2 to[0] Tag union [null, shop.Address]: branch shop.Address",
        "2..4 to[0].zip Value int: 300",
        "4..5 to Length array: end",
        "5..6 notes Length map: count 1",
        "6..7 notes Length map: key of length 1",
        r#"7..8 notes Value map: key "a""#,
        r#"8..9 notes["a"] Value boolean: true"#,
        "9..10 notes Length map: end",
    ];
    assert_eq!(lines[..9], expected);
    assert_eq!((spans[9].bytes.clone(), spans[9].role), (10..11, SpanRole::Unreadable));
}
