//! Decoding and then encoding gives the same payload.

use crate::avro::{array, record, schema};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::RngSeed;

/// A branch, and values of it in the binary encoding. Many are shown in the same way as those of another branch.
type Sample = (&'static str, &'static [&'static [u8]]);

const BRANCHES: &[Sample] = &[
    (r#""null""#, &[b""]),
    (r#""int""#, &[b"\x02", b"\x00"]),
    (
        r#"{"type":"long","logicalType":"timestamp-millis"}"#,
        &[b"\x00", b"\xfe\xff\xff\xff\xff\xff\xff\xff\x7f"],
    ),
    (r#""float""#, &[b"\0\0\x80\x3f", b"\0\0\x80\x7f"]),
    (r#""double""#, &[b"\0\0\0\0\0\0\xf0\x3f", b"\0\0\0\0\0\0\xf0\x7f", b"\x01\0\0\0\0\0\xf0\x3f"]),
    (r#""string""#, &[b"\x02A", b"\x10Infinity", b"\x080.65", b"\x301970-01-01T00:00:00.000Z"]),
    (r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#, &[b"\x02A", b"\x02\x00"]),
    (r#"{"type":"enum","name":"E","symbols":["A","Infinity"]}"#, &[b"\x00", b"\x02"]),
    (r#"{"type":"fixed","name":"F","size":1}"#, &[b"A", b"\xff"]),
    (r#"{"type":"record","name":"Opened","fields":[{"name":"id","type":"int"}]}"#, &[b"\x02"]),
    (r#"{"type":"record","name":"Closed","fields":[{"name":"id","type":"int"}]}"#, &[b"\x02"]),
    (r#"{"type":"record","name":"Empty","fields":[]}"#, &[b""]),
    (r#"{"type":"record","name":"Odd","fields":[{"name":"string","type":"string"}]}"#, &[b"\x02A"]),
    (
        r#"{"type":"map","values":["int","string",{"type":"map","values":"int"}]}"#,
        &[b"\0", b"\x02\x04id\0\x02\0", b"\x02\x0cClosed\x04\x02\x04id\x02\0\0", b"\x02\x02E\x02\x02A\0"],
    ),
];

fn copy(source: &str, payload: &[u8]) -> (String, Vec<u8>) {
    let schema = schema(source);
    let shown = schema.decode_text(payload).unwrap().text;
    let copied = schema.encode_text(&shown, None).unwrap_or_else(|error| panic!("{shown}: {error}"));
    (shown, copied)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_value_keeps_its_branch(
        branches in subsequence(BRANCHES, 1..=BRANCHES.len()).prop_shuffle(),
        choices in vec((0..1000usize, 0..1000usize), 1..5),
    ) {
        let union = format!("[{}]", branches.iter().map(|(text, _)| *text).collect::<Vec<_>>().join(","));
        let mut payload = vec![2 * choices.len() as u8];
        for (branch, value) in choices {
            let (_, values) = branches[branch % branches.len()];
            payload.push(2 * (branch % branches.len()) as u8);
            payload.extend(values[value % values.len()]);
        }
        payload.push(0);
        let (shown, copied) = copy(&array(&union), &payload);
        prop_assert_eq!(copied, payload, "{}", shown);
    }

    #[test]
    fn a_decimal_keeps_all_its_digits(whole in "-?[1-9][0-9]{0,18}", fraction in "[0-9]{18}", quote in select(&["", "\""][..])) {
        let schema = schema(r#"["null",{"type":"bytes","logicalType":"decimal","precision":38,"scale":18}]"#);
        let payload = schema.encode_text(&format!("{quote}{whole}.{fraction}{quote}"), None).unwrap();
        prop_assert_eq!(schema.decode_text(&payload).unwrap().text, format!("\"{whole}.{fraction}\""));
    }
}

#[test]
fn only_an_ambiguous_value_is_wrapped() {
    let events = format!("[{},{}]", BRANCHES[9].0, BRANCHES[10].0);
    assert_eq!(copy(&events, b"\x00\x02").0, r#"{"id":1}"#);
    let closed = schema(&events).decode_text(b"\x02\x02").unwrap();
    assert_eq!(closed.text, r#"{"Closed":{"id":1}}"#);
    assert_eq!(closed.plain_text.unwrap(), r#"{"id":1}"#);
    let string_or_map = r#"["string",{"type":"map","values":"string"}]"#;
    assert_eq!(copy(string_or_map, b"\x02\x02\x0cstring\x02x\0").0, r#"{"string":"x"}"#);
}

#[test]
fn a_deep_tree_of_records_that_look_alike_is_copied() {
    let operand = r#"["null","Add","Multiply"]"#;
    let multiply = record("Multiply", [("next", operand)]);
    let source = record("Add", [("next", format!(r#"["null","Add",{multiply}]"#))]);
    let payload = [vec![4; 60], vec![0]].concat();
    assert_eq!(copy(&source, &payload).1, payload);
}

#[test]
fn a_number_that_would_change_is_refused() {
    for (source, text) in [
        (r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#, "1.000000000000000001"),
        (r#""long""#, "9223372036854775808"),
        (r#""double""#, "18446744073709551617"),
        (r#""double""#, "1e-400"),
        (r#"["string",{"type":"map","values":"string"}]"#, "1.000000000000000001"),
        (r#"{"type":"map","values":"string"}"#, "1.000000000000000001"),
    ] {
        let error = schema(source).encode_text(text, None).unwrap_err();
        assert!(error.message.contains(text) || error.message.contains("digits after"), "{text}: {error}");
    }
    assert_eq!(
        schema(r#""double""#).encode_text("0.10000000000000000555", None).unwrap(),
        0.1_f64.to_le_bytes()
    );
}

#[test]
fn the_schema_bytes_has_no_length_in_front() {
    assert_eq!(copy(r#""bytes""#, b"hello"), (r#""hello""#.to_owned(), b"hello".to_vec()));
    assert_eq!(schema(r#"{"type":"bytes"}"#).validate(b""), Ok(()));
}
