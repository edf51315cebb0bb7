//! Which changes a reader survives.

use crate::protobuf::{LEGACY, ORDER, parse, proto3, schema};
use ottla_registry_formats::Strictness;
use ottla_registry_formats::limits::MAX_INCOMPATIBILITIES;

fn kinds(writer: &str, reader: &str) -> Vec<&'static str> {
    schema(reader).incompatibilities(&schema(writer)).iter().map(|reason| reason.kind).collect()
}

/// For the fields of one message in proto3.
fn kinds_of_fields(writer: &str, reader: &str) -> Vec<&'static str> {
    let file = |fields| {
        proto3(&format!("message M {{ {fields} }} message A {{}} message B {{}} enum E {{ Z = 0; }}"))
    };
    kinds(&file(writer), &file(reader))
}

#[test]
fn a_schema_reads_itself() {
    assert_eq!(kinds(ORDER, ORDER), [""; 0]);
    assert_eq!(kinds(LEGACY, LEGACY), [""; 0]);
}

#[test]
fn scalars_change_only_within_their_group() {
    let groups: [&[&str]; 7] = [
        &["int32", "uint32", "int64", "uint64", "bool", "E"],
        &["sint32", "sint64"],
        &["fixed32", "sfixed32"],
        &["fixed64", "sfixed64"],
        &["string", "bytes"],
        &["float"],
        &["double"],
    ];
    let types =
        || groups.iter().enumerate().flat_map(|(group, names)| names.iter().map(move |name| (group, name)));
    for (writer_group, writer) in types() {
        for (reader_group, reader) in types() {
            let expected: &[&str] =
                if writer_group == reader_group { &[] } else { &["FIELD_SCALAR_KIND_CHANGED"] };
            assert_eq!(kinds_of_fields(&format!("{writer} a = 1;"), &format!("{reader} b = 1;")), expected);
        }
    }
}

#[test]
fn changes_of_fields() {
    for (writer, reader, expected) in [
        ("int32 a = 1;", "string a = 2;", ""),
        ("int32 a = 1;", "optional int32 a = 1;", ""),
        ("optional int32 a = 1; optional int32 b = 2;", "int32 a = 1;", ""),
        ("int32 a = 1;", "repeated int32 a = 1;", ""),
        ("repeated string a = 1;", "string a = 1;", ""),
        ("repeated int32 a = 1;", "int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
        ("A a = 1;", "B a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        ("A a = 1;", "bytes a = 1;", "FIELD_KIND_CHANGED"),
        ("map<string, A> a = 1;", "", ""),
        ("map<string, int32> a = 1;", "map<string, int64> b = 1;", ""),
        ("map<string, A> a = 1;", "map<string, B> b = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        ("map<string, A> a = 1;", "map<int32, A> a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("map<string, A> a = 1;", "repeated A a = 1;", "FIELD_KIND_CHANGED"),
        ("message N {}", "", "MESSAGE_REMOVED"),
        ("enum F { Y = 0; }", "message N {}", ""),
    ] {
        assert_eq!(kinds_of_fields(writer, reader).join(" "), expected, "{writer} -> {reader}");
    }
}

#[test]
fn changes_of_oneofs() {
    let both = "oneof o { A a = 1; B b = 2; }";
    for (writer, reader, expected) in [
        ("oneof o { A a = 1; }", both, ""),
        ("A a = 1;", both, ""),
        (both, "oneof renamed { A a = 1; B b = 2; }", ""),
        (both, "A a = 1; B b = 2;", ""),
        (both, "oneof o { A a = 1; }", "ONEOF_FIELD_REMOVED"),
        (both, "oneof renamed { A a = 1; } B b = 2;", "ONEOF_FIELD_REMOVED"),
        ("A a = 1; B b = 2;", both, "MULTIPLE_FIELDS_MOVED_TO_ONEOF"),
        ("optional A a = 1; optional B b = 2;", both, "MULTIPLE_FIELDS_MOVED_TO_ONEOF"),
        ("oneof o { A a = 1; } B b = 2;", both, "FIELD_MOVED_TO_EXISTING_ONEOF"),
        ("oneof o { A a = 1; } oneof p { B b = 2; }", both, "FIELD_MOVED_TO_EXISTING_ONEOF"),
    ] {
        assert_eq!(kinds_of_fields(writer, reader).join(" "), expected, "{writer} -> {reader}");
    }
}

#[test]
fn required_fields() {
    let required = "message M { required int32 a = 1; }";
    let optional = "message M { optional int32 a = 1; }";
    assert_eq!(kinds("message M {}", required), ["REQUIRED_FIELD_ADDED"]);
    assert_eq!(kinds(optional, required), ["REQUIRED_FIELD_ADDED"]);
    assert_eq!(kinds(required, "message M {}"), ["REQUIRED_FIELD_REMOVED"]);
    assert_eq!(kinds(required, optional), [""; 0]);
}

#[test]
fn another_package_is_one_reason() {
    assert_eq!(kinds(ORDER, &ORDER.replace("package shop;", "package shop.v2;")), ["PACKAGE_CHANGED"]);
}

#[test]
fn imported_types_count_where_they_are_used() {
    let with = |import: &str| {
        let text = proto3("import 'a'; message M { A a = 1; }");
        parse(&text, &[("a", &proto3(import))], Strictness::New).unwrap()
    };
    let writer = with("message A { B b = 1; } message B { A a = 1; int32 n = 2; } message Unused {}");
    assert_eq!(with("message A { B b = 1; } message B {}").incompatibilities(&writer), []);
    let reasons =
        with("message A { B b = 1; } message B { A a = 1; string n = 2; }").incompatibilities(&writer);
    let reasons: Vec<_> = reasons.iter().map(|reason| (&*reason.path, &*reason.message)).collect();
    assert_eq!(reasons, [("B.n", "field 2 is string in the reader, but int32 in the writer")]);
}

#[test]
fn the_reasons_are_limited() {
    let many: String = (0..300).map(|index| format!("message M{index} {{}}")).collect();
    assert_eq!(kinds(&many, "message M {}").len(), MAX_INCOMPATIBILITIES);
}
