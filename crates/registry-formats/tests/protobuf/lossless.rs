//! Decoding and then encoding gives the same payload.

use crate::protobuf::{proto3, schema};
use ottla_registry_formats::Schema;
use proptest::prelude::*;
use proptest::sample::subsequence;
use proptest::test_runner::RngSeed;
use std::sync::LazyLock;

static EVENTS: LazyLock<Schema> = LazyLock::new(|| {
    let fields = "optional string name = 1; optional google.protobuf.Value any = 2; optional float rate = 3; \
                  optional google.protobuf.Timestamp at = 4; optional uint64 id = 5; optional Opened next = 6;";
    schema(&format!(
        "syntax = \"proto2\"; import \"google/protobuf/struct.proto\"; import \"google/protobuf/timestamp.proto\"; \
         message Opened {{ {fields} }} message Closed {{ {fields} }}"
    ))
});

/// For each field number in order, some encodings of the field.
const FIELDS: &[&[&[u8]]] = &[
    &[b"\x0a\x01a", b"\x0a\x00", b"\x0a\x02\xff\xfe"],
    &[
        b"\x12\x00",
        b"\x12\x02\x08\x00",
        b"\x12\x05\x1a\x03NaN",
        b"\x12\x09\x11\0\0\0\0\0\0\xf8\x7f",
        b"\x12\x12\x2a\x10\x0a\x0e\x0a\x06@bytes\x12\x04\x1a\x02QQ",
    ],
    &[b"\x1d\xcd\xcc\xcc\x3d", b"\x1d\0\0\0\x80", b"\x1d\0\0\x80\x4b", b"\x1d\0\0\x80\xff"],
    &[b"\x22\x02\x08\x01", b"\x22\x04\x08\x01\x48\x01"],
    &[b"\x28\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"],
    &[b"\x32\x00", b"\x32\x02\x78\x07"],
    &[b"\x78\x07", b"\x7a\x02hi\x78\x01"],
];

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn every_message_is_copied_whole(is_first: bool, fields in subsequence(FIELDS, 0..=FIELDS.len()), choice: [usize; 7]) {
        let mut payload = if is_first { vec![0] } else { vec![2, 2] };
        for (encodings, choice) in fields.iter().zip(choice) {
            payload.extend(encodings[choice % encodings.len()]);
        }
        let shown = EVENTS.decode_text(&payload).unwrap().text;
        prop_assert_eq!(EVENTS.encode_text(&shown, None), Ok(payload), "{}", shown);
    }
}

#[test]
fn only_an_ambiguous_message_is_named() {
    assert_eq!(EVENTS.decode_text(b"\0\x28\x01").unwrap().text, r#"{"id":1}"#);
    assert_eq!(EVENTS.decode_text(b"\x02\x02\x28\x01").unwrap().text, r#"{"@type":"Closed","id":1}"#);
    let error = EVENTS.encode_text(r#"{"@type":"Closed"}"#, Some("Opened")).unwrap_err();
    assert!(error.message.contains("remove one of the two"), "{error}");
    let distinct = schema(&proto3("message A { int32 a = 1; } message B { int32 b = 1; }"));
    assert_eq!(distinct.decode_text(b"\x02\x02\x08\x01").unwrap().text, r#"{"b":1}"#);
}

#[test]
fn a_number_is_exact_or_refused() {
    let write = |field: &str, number: &str| EVENTS.encode_text(&format!(r#"{{"{field}":{number}}}"#), None);
    assert_eq!(write("id", "9007199254740993.0"), write("id", "9007199254740993"));
    for (field, number) in [
        ("id", "1.0000000000000000001"),
        ("rate", "16777217"),
        ("rate", r#""1e999""#),
        ("any", "9007199254740993"),
    ] {
        assert!(write(field, number).unwrap_err().message.contains(number), "{field} {number}");
    }
}
