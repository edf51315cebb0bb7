//! Payloads as JSON, their validation, and their explanation.

use crate::protobuf::{LEGACY, ORDER, parse, proto3, schema};
use ottla_registry_formats::{SpanRole, Strictness};
use serde_json::json;

#[test]
fn zero_values_are_shown_and_absent_fields_are_not() {
    let value = schema(ORDER).decode(b"\0").unwrap();
    let expected = r#"{"order_id":0,"lines_by_sku":{},"deltas":[],"lines":[],"status":"NEW","token":""}"#;
    assert_eq!(value.to_string(), expected);
}

#[test]
fn an_order_has_the_bytes_of_the_wire_format() {
    let value = json!({
        "order_id": 9007199254740993i64, "lines_by_sku": { "a": { "sku": "", "count": 2 } }, "card": "",
        "discount": 0, "deltas": [-1, 1], "lines": [], "status": "PAID", "token": "/w==",
    });
    let payload = b"\0\x08\x81\x80\x80\x80\x80\x80\x80\x10\x12\x07\x0a\x01a\x12\x02\x10\x02\x1a\0\x28\0\x32\x02\x01\x02\x40\x01\x52\x01\xff";
    let schema = schema(ORDER);
    assert_eq!(schema.encode(&value, None).unwrap(), payload);
    assert_eq!(schema.decode(payload).unwrap().to_string(), value.to_string());
    assert_eq!(schema.validate(payload), Ok(()));
    let canonical = json!({
        "orderId": "9007199254740993", "linesBySku": { "a": { "count": 2.0 } }, "cardNumber": "", "voucher": null,
        "discount": 0, "deltas": ["-1", 1], "status": 1, "token": "_w",
    });
    assert_eq!(schema.encode(&canonical, None).unwrap(), payload);
}

#[test]
fn repeated_occurrences_are_merged() {
    // The address in two parts, a voucher after a card, and numbers both packed and not.
    let payload = b"\0\x4a\x03\x0a\x01x\x1a\x01c\x4a\x02\x10\x07\x22\0\x30\x01\x32\x01\x02\x08\x01\x08\x02";
    let value = schema(ORDER).decode(payload).unwrap();
    assert_eq!(value["address"], json!({ "city": "x", "zip": 7 }));
    assert_eq!((value.get("card"), &value["voucher"]), (None, &json!({ "text": "" })));
    assert_eq!((&value["deltas"], &value["order_id"]), (&json!([-1, 1]), &json!(2)));
}

#[test]
fn indexes_choose_the_message() {
    let schema = schema(ORDER);
    for (name, indexes) in [("Order", &[0][..]), ("shop.Nothing", &[2, 6]), ("Order.Note", &[4, 0, 4])] {
        assert_eq!(schema.encode(&json!({}), Some(name)).unwrap(), indexes);
    }
    let note = Ok(json!({ "text": "" }));
    assert_eq!(schema.decode(&[4, 0, 4]), note);
    // JavaScript's client does not count the entry of the map.
    assert_eq!(schema.decode(&[4, 0, 2]), note);
    assert!(schema.decode(&[2, 8]).unwrap_err().message.contains("indexes"));
    let error = schema.encode(&json!({}), Some("Ordr")).unwrap_err().message;
    assert_eq!(
        error,
        "the schema has no message Ordr; it has shop.Order, shop.Times, shop.Scalars, shop.Nothing"
    );
}

#[test]
fn a_payload_without_indexes_is_readable_but_not_valid() {
    let schema = schema(ORDER);
    assert_eq!(schema.decode(b"\x08\x07").unwrap()["order_id"], 7);
    assert!(schema.validate(b"\x08\x07").unwrap_err().message.contains("indexes"));
}

#[test]
fn well_known_types_have_their_json_form() {
    let schema = schema(ORDER);
    let value = json!({
        "at": "1969-12-31T23:59:59.250Z", "took": "-0.000001s", "extra": { "a": [1.5, null, "x", { "b": true }] },
        "total": 0, "mask": "orderId,address.zip", "loose": null,
        "detail": { "@type": "type.googleapis.com/shop.Order.Line", "sku": "s", "count": 1 },
    });
    let round_trip = |value| schema.decode(&schema.encode(value, Some("Times")).unwrap()).unwrap();
    assert_eq!(round_trip(&value), value);
    let edges = json!({
        "at": "9999-12-31T23:59:59.999999999Z", "took": { "seconds": 1, "nanos": -1 },
        "detail": { "type_url": "a/Other", "value": "CAE=" },
    });
    assert_eq!(round_trip(&edges), edges);
    let payload = schema.encode(&json!({ "at": "1970-01-01T01:01:40+01:00" }), Some("Times")).unwrap();
    assert_eq!(payload, b"\x02\x02\x0a\x02\x08\x64");
}

#[test]
fn groups_and_extensions() {
    let schema = schema(LEGACY);
    let value = json!({ "query": "q", "result": [{ "url": "u" }], "pages": [], "[legacy.locale]": "de" });
    let payload = b"\0\x0a\x01q\x4b\x0a\x01u\x4c\xa2\x06\x02de";
    assert_eq!(schema.encode(&value, None).unwrap(), payload);
    assert_eq!(schema.decode(payload), Ok(value));
}

#[test]
fn of_two_fields_with_one_number_the_first_counts() {
    let schema =
        parse(&proto3("message M { int32 a = 1; string b = 1; }"), &[], Strictness::Accepted).unwrap();
    assert_eq!(schema.decode(b"\0\x08\x05"), Ok(json!({ "a": 5 })));
}

#[test]
fn validation_names_the_field() {
    for (text, payload, expected) in [
        (ORDER, &b"\0\x3a\0\x3a\x03\x0a\x01\xff"[..], "field lines[1].sku: the string is not UTF-8"),
        (ORDER, b"\0\x4a\x02\x12\0", "field address.zip: the wire type is LEN, but int32 needs VARINT"),
        (ORDER, b"\0\x4a\x02\x18\0", "field address: shop.common.Address has no field with the number 3"),
        (ORDER, b"\0\x32\x01\x80", "field deltas: the data ends in the middle of a value"),
        (ORDER, b"\0\x52\x05a", "field token: the data ends in the middle of a value"),
        (ORDER, b"\0\0", "a tag has a field number that is 0 or too high"),
        (LEGACY, b"\0\x0a\0\x4b\x4c", "field result[0].url: it is required but missing"),
        (LEGACY, b"\0\x0a\0\x4b\x54", "field result[0]: an end-group tag has the wrong field number"),
        (LEGACY, b"\0\x0a\0\x40\x03", "field kind: legacy.Search.Kind has no constant with the number 3"),
    ] {
        assert_eq!(schema(text).validate(payload).unwrap_err().to_string(), expected);
    }
}

#[test]
fn reserved_numbers_extensions_and_open_enums_are_valid() {
    assert_eq!(schema(ORDER).validate(b"\0\x58\x01\x40\x07"), Ok(()));
    assert_eq!(schema(LEGACY).validate(b"\0\x0a\0\xa0\x1f\x01"), Ok(()));
    assert_eq!(schema(ORDER).decode(b"\0\x78\x01\x40\x07").unwrap()["status"], 7);
}

#[test]
fn encoding_names_the_field() {
    for (value, expected) in [
        (json!([]), "expected an object for shop.Order, found an array"),
        (
            json!({ "lines": [{}, { "count": -1 }] }),
            "field lines[1].count: expected a value of type uint32, found -1",
        ),
        (
            json!({ "lines_by_sku": { "a": { "sk": 1 } } }),
            "field lines_by_sku[\"a\"].sk: shop.Order.Line has no such field",
        ),
        (json!({ "status": "OLD" }), "field status: expected a value of type shop.Status, found \"OLD\""),
        (json!({ "order_id": 1.5 }), "field order_id: expected a value of type int64, found 1.5"),
        (json!({ "order_id": 1, "orderId": 2 }), "field orderId: the field order_id appears twice"),
        (
            json!({ "card": "", "voucher": {} }),
            "field voucher: card is also set, but the oneof payment allows only one field",
        ),
        (json!({ "token": "*" }), "field token: expected bytes in base64, found \"*\""),
    ] {
        assert_eq!(schema(ORDER).encode(&value, None).unwrap_err().to_string(), expected);
    }
    assert_eq!(schema(LEGACY).encode(&json!({}), None).unwrap_err().path, "query");
}

#[test]
fn each_byte_is_explained() {
    let payload = b"\0\x12\x03\x0a\x01a\x32\x02\x01\x04\x40\x01\x78\x09\x52\x07x";
    let spans = schema(ORDER).explain(payload);
    let spans: Vec<_> =
        spans.iter().map(|span| (span.bytes.start, &*span.path, span.role, &*span.meaning)).collect();
    let expected = [
        (0, "", SpanRole::Tag, "message indexes of shop.Order"),
        (1, "lines_by_sku[0]", SpanRole::Tag, "field 2, LEN"),
        (2, "lines_by_sku[0]", SpanRole::Length, "3 bytes"),
        (3, "lines_by_sku[0].key", SpanRole::Tag, "field 1, LEN"),
        (4, "lines_by_sku[0].key", SpanRole::Length, "1 byte"),
        (5, "lines_by_sku[0].key", SpanRole::Value, "\"a\""),
        (6, "deltas", SpanRole::Tag, "field 6, LEN"),
        (7, "deltas", SpanRole::Length, "2 bytes, packed"),
        (8, "deltas[0]", SpanRole::Value, "-1"),
        (9, "deltas[1]", SpanRole::Value, "2"),
        (10, "status", SpanRole::Tag, "field 8, VARINT"),
        (11, "status", SpanRole::Value, "PAID (1)"),
        (12, "15", SpanRole::Tag, "field 15, VARINT"),
        (13, "15", SpanRole::Value, "9"),
        (14, "token", SpanRole::Unreadable, "the data ends in the middle of a value"),
    ];
    assert_eq!(spans, expected);
}
