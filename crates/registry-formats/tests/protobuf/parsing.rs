//! Text and descriptors in, text and descriptors out.

use crate::protobuf::{COMMON, LEGACY, ORDER, parse, proto3, schema};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_registry_formats::Strictness;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

const COMMON_DESCRIPTOR: &str = include_str!("fixtures/common.base64");
const FIXTURES: [(&str, &str); 4] = [
    (COMMON, COMMON_DESCRIPTOR),
    (ORDER, include_str!("fixtures/order.base64")),
    (LEGACY, include_str!("fixtures/legacy.base64")),
    (include_str!("fixtures/connect.proto"), include_str!("fixtures/connect.base64")),
];

/// Without its name and its custom options.
fn descriptor(base64: &str) -> FileDescriptorProto {
    FileDescriptorProto { name: None, ..Message::decode(&*STANDARD.decode(base64.trim()).unwrap()).unwrap() }
}

fn refusal(text: &str) -> String {
    parse(text, &[], Strictness::New).unwrap_err().to_string()
}

#[test]
fn text_and_the_descriptor_of_protoc_give_the_same_text() {
    for (text, base64) in FIXTURES {
        let from_descriptor = parse(base64, &[("common.proto", COMMON_DESCRIPTOR)], Strictness::New).unwrap();
        assert_eq!(from_descriptor.text(), schema(text).text());
    }
}

#[test]
fn the_descriptor_is_that_of_protoc_also_after_printing() {
    for (text, base64) in FIXTURES {
        let first = schema(text);
        let second = schema(&first.text());
        assert_eq!(second.text(), first.text());
        assert_eq!(schema(&first.serialized().unwrap()).text(), first.text());
        assert_eq!(descriptor(&first.serialized().unwrap()), descriptor(base64));
        assert_eq!(descriptor(&second.serialized().unwrap()), descriptor(base64));
    }
}

#[test]
fn the_layout_is_fixed() {
    assert_eq!(schema(ORDER).text(), include_str!("fixtures/order.printed"));
    assert_eq!(schema(LEGACY).text(), include_str!("fixtures/legacy.printed"));
    assert_eq!(schema(ORDER).name().unwrap(), "shop.Order");
}

#[test]
fn comments_line_ends_and_a_byte_order_mark_do_not_count() {
    let windows = format!("\u{feff}/* a /* b */{}// end", ORDER.replace('\n', "\r\n"));
    assert_eq!(schema(&windows).text(), schema(ORDER).text());
}

#[test]
fn normalization_sorts_imports() {
    let one = schema(&proto3("import 'google/type/date.proto'; import public 'common.proto';"));
    let other = schema(&proto3("import public 'common.proto'; import 'google/type/date.proto';"));
    assert_ne!(one.text(), other.text());
    assert_eq!(one.normalized_text(), other.text());
    assert_eq!(other.normalized_text(), other.text());
}

#[test]
fn an_explicit_map_entry_is_a_map() {
    let entry = "message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; }";
    let explicit = schema(&proto3(&format!("message M {{ repeated TagsEntry tags = 1; {entry} }}")));
    assert_eq!(explicit.text(), schema(&proto3("message M { map<string, int32> tags = 1; }")).text());
}

#[test]
fn map_entries_in_another_order_than_their_fields_keep_it() {
    let mut file = descriptor(
        &schema(&proto3("message M { map<int32, int32> a = 1; message N {} map<int32, M> b = 2; }"))
            .serialized()
            .unwrap(),
    );
    file.message_type[0].nested_type.reverse();
    let text = schema(&STANDARD.encode(file.encode_to_vec())).text();
    assert_eq!(descriptor(&schema(&text).serialized().unwrap()), file);
}

#[test]
fn groups_keep_their_place_among_the_messages() {
    let text = "message M { message A {} oneof o { group B = 1 {} group C = 2 {} } extensions 9;
        extend M { optional group D = 9 {} } message E {} map<int32, A> f = 3; extensions 10; }
        extend M { optional group G = 10 {} } message H {}";
    let mut file = descriptor(&schema(&schema(text).text()).serialized().unwrap());
    let names: Vec<_> = file.message_type[0].nested_type.iter().map(|message| message.name()).collect();
    assert_eq!(names, ["A", "B", "C", "D", "E", "FEntry"]);
    let names: Vec<_> = file.message_type.iter().map(|message| message.name()).collect();
    assert_eq!(names, ["M", "G", "H"]);
    // No text declares a message between two groups of a oneof.
    file.message_type[0].nested_type.swap(0, 1);
    assert!(refusal(&STANDARD.encode(file.encode_to_vec())).contains("not in the order of their fields"));
}

#[test]
fn the_files_that_clients_do_not_upload_are_built_in() {
    for (path, name) in [
        ("google/protobuf/empty", "google.protobuf.Empty"),
        ("google/protobuf/api", "google.protobuf.Api"),
        ("google/type/money", "google.type.Money"),
        ("google/type/datetime", "google.type.TimeZone"),
        ("confluent/type/variant", "confluent.type.Variant"),
        ("confluent/types/decimal", "confluent.type.Decimal"),
    ] {
        let text = schema(&proto3(&format!("import '{path}.proto'; message M {{ {name} a = 1; }}"))).text();
        assert!(text.contains(&format!("  .{name} a = 1;")), "{text}");
    }
}

#[test]
fn a_reference_replaces_a_built_in_file() {
    let own = proto3("package google.type; message Other {}");
    let text = proto3("import 'google/type/date.proto'; message M { google.type.Other a = 1; }");
    assert!(parse(&text, &[("google/type/date.proto", &own)], Strictness::New).is_ok());
}

#[test]
fn only_public_imports_pass_their_types_on() {
    let text = proto3("import 'a'; message M { C c = 1; }");
    let with = |b: &str, strictness| {
        let files = [proto3("message C {}"), proto3(b), proto3("import public 'b';")];
        parse(&text, &[("c", &files[0]), ("b", &files[1]), ("a", &files[2])], strictness).is_ok()
    };
    assert!(with("import public 'c';", Strictness::New));
    assert!(!with("import 'c';", Strictness::New));
    assert!(with("import 'c';", Strictness::Accepted));
}

#[test]
fn what_protoc_refuses_is_taken_only_from_a_registry() {
    for (declarations, reason) in [
        ("message M { int32 a = 1; string b = 1; }", "M: the fields a and b have the number 1"),
        ("message M { int32 a = 1; string a = 2; }", "M.a is declared twice"),
        ("message M { int32 a_b = 1; string aB = 2; }", "the same JSON name"),
        ("message M { reserved 1 to 3; int32 a = 2; }", "M.a has the reserved number 2"),
        ("message M { int32 a = 19000; }", "the reserved number 19000"),
        ("message M { reserved 'a'; int32 a = 2; }", "M.a has a reserved name"),
        ("enum E {}", "the enum E needs at least one constant"),
        ("enum E { A = 1; }", "must be 0"),
        ("enum E { A = 0; B = 0; }", "allow_alias"),
        ("enum E { A = 0; } enum F { A = 0; }", "A is declared twice"),
        ("option java_pakage = 'a';", "the option java_pakage is unknown"),
        ("message M { int32 a = 1 [deprecated = 7]; }", "M: the option deprecated"),
        ("message M { int32 a = 1 [deprecated = true, default = 7]; }", "M: a field cannot have a default"),
        ("import 'other.proto';", "the import other.proto is unknown"),
    ] {
        let text = proto3(declarations);
        assert!(refusal(&text).contains(reason), "{}", refusal(&text));
        let accepted = parse(&text, &[], Strictness::Accepted).unwrap().text();
        assert_eq!(parse(&accepted, &[], Strictness::Accepted).unwrap().text(), accepted);
    }
}

#[test]
fn custom_options_need_no_declaration() {
    let options = "[(gogoproto.nullable) = false, (validate.rules).string = { min_len: 1, in: ['a', 'b'] }]";
    let first = schema(&proto3(&format!("import 'gogo.proto'; message M {{ string a = 1 {options}; }}")));
    let printed = "(validate.rules).string = {\n      min_len: 1,\n      in: \"a\",\n      in: \"b\"\n    }";
    assert!(first.text().contains(printed) && first.text().contains("gogo.proto"), "{}", first.text());
    assert_eq!(schema(&first.text()).text(), first.text());
    // A client could not load a descriptor that needs the file.
    assert!(descriptor(&first.serialized().unwrap()).dependency.is_empty());
}

#[test]
fn spellings_of_other_registries_are_understood() {
    let file = |import: &str, body: &str| {
        let text = proto3(&format!("import '{import}'; package shop.common; message M {{ {body} }}"));
        parse(&text, &[(import, COMMON)], Strictness::New).unwrap().text().replace(import, "")
    };
    for (dialect, plain) in [
        ("option (labels) = [\n'a', 'b'];", "option (labels) = 'a'; option (labels) = 'b';"),
        ("option (x) = [{ a: [1] }, { (b.c): 2 }];", "option (x) = { a: 1 }; option (x) = { [b.c]: 2 };"),
        ("int32 a = 1 [(weight) = -inf];", "int32 a = 1 [(weight) = -1e999];"),
        ("extensions 5 [(x) = 1];", "extensions 5 to 5 [(x) = 1];"),
        ("oneof o {} int32 a = 1;", "int32 a = 1;"),
    ] {
        let text = file("../common.proto", dialect);
        assert_eq!(text, file("common.proto", plain));
    }
    let text = schema("option (x) = a.B; option (y) = -inf; enum E { reserved -5 to -2; A = -1; }").text();
    assert!(
        ["(x) = a.B;", "(y) = -inf;", "reserved -5 to -2;"].iter().all(|part| text.contains(part)),
        "{text}"
    );
    assert_eq!(schema(&text).text(), text);
}

#[test]
fn a_shadowed_option_gets_a_leading_dot() {
    let text = "package acme.confluent; import 'confluent/meta.proto';
        message M { int32 a = 1 [(.confluent.field_meta).doc = 'x']; }";
    assert!(schema(&proto3(text)).text().contains("[(.confluent.field_meta) = {"));
}

#[test]
fn a_refusal_names_the_place() {
    assert_eq!(
        refusal("syntax = 'proto3';\n/* a\nb */ message M { int32 a 1; }"),
        "line 3:26: expected '=', but found '1'"
    );
    assert_eq!(
        refusal(&proto3("package p; import 'b.proto'; message M { B b = 1; }")),
        "p.M.b uses the unknown type B; add a reference with the name b.proto"
    );
    assert!(refusal("// x\nedition = \"2023\"; message M {}").contains("editions are not supported"));
    assert!(refusal(&STANDARD.encode(b"\x62\x08editions")).contains("editions are not supported"));
    assert!(refusal("AAAA").contains("neither a .proto file nor a FileDescriptorProto"));
    assert!(refusal(" ").contains("empty"));
    assert!(refusal("message M {}\n/* open").starts_with("line 2: the comment is not closed"));
    let broken = parse(&proto3("import 'b';"), &[("b", "message {")], Strictness::New).unwrap_err();
    assert!(broken.to_string().starts_with("the reference b: line 1:"), "{broken}");
}

#[test]
fn a_name_in_a_descriptor_cannot_add_declarations() {
    let mut file = descriptor(&schema(&proto3("message M {}")).serialized().unwrap());
    file.message_type[0].name = Some("A {} message B".to_owned());
    assert!(refusal(&STANDARD.encode(file.encode_to_vec())).contains("is not a valid name"));
}
