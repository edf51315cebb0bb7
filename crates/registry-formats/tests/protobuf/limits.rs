//! Deep and large input ends with an answer. A test's thread has a stack of 2 MiB.

use crate::protobuf::{LEGACY, ORDER, parse, proto3, schema};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_registry_formats::limits::{MAX_IMPORTS, MAX_SPANS};
use ottla_registry_formats::{SchemaError, Strictness};
use prost::encoding::encode_varint;
use serde_json::json;

fn error(text: &str) -> SchemaError {
    parse(text, &[], Strictness::Accepted).unwrap_err()
}

fn is_too_large(text: &str, what: &str) -> bool {
    matches!(error(text), SchemaError::TooLarge(why) if why.contains(what))
}

/// A field of the wire type LEN.
fn field(tag: &[u8], content: &[u8]) -> Vec<u8> {
    let mut bytes = tag.to_vec();
    encode_varint(content.len() as u64, &mut bytes);
    [&bytes, content].concat()
}

fn nest(tag: &[u8], depth: usize) -> Vec<u8> {
    (0..depth).fold(Vec::new(), |inner, _| field(tag, &inner))
}

#[test]
fn nested_messages() {
    let nested =
        |depth: usize| proto3(&("message M {".repeat(depth) + "map<int32, M> a = 1;" + &"}".repeat(depth)));
    let deepest = schema(&nested(31));
    assert_eq!(schema(&deepest.serialized().unwrap()).text(), deepest.text());
    assert!(error(&nested(20_000)).to_string().contains("nested messages"));
    assert!(is_too_large(&STANDARD.encode(field(b"\x22", &nest(b"\x1a", 2_000))), "levels"));
    assert!(error(&STANDARD.encode([0x7b; 30_000])).to_string().contains("nested"));
}

#[test]
fn nested_options() {
    let option = |depth: usize| {
        let value = "{ inner ".repeat(depth - 1) + "{ min: 1" + &"}".repeat(depth);
        proto3(&format!("import 'common.proto'; message M {{ int32 a = 1 [(shop.common.rule) = {value}]; }}"))
    };
    let deepest = schema(&option(32));
    assert_eq!(schema(&deepest.serialized().unwrap()).text(), deepest.text());
    assert!(error(&option(20_000)).to_string().contains("32 levels"));
    assert!(error(&format!("option a{} = 1;", ".a".repeat(100))).to_string().contains("no valid name"));
}

#[test]
fn long_tokens_and_long_gaps() {
    for filler in ["é", "\\n", "a"] {
        let text = schema(&format!("option java_package = '{}';", filler.repeat(100_000))).text();
        assert!(text.contains(&filler.repeat(100_000)));
    }
    for gap in ["\n", " \t", "//é\n", "/*é*/", ";"] {
        assert_eq!(schema(&format!("{}message M {{}}", gap.repeat(100_000))).name().unwrap(), "M");
    }
    assert!(error(&"é".repeat(50_000)).to_string().contains("invalid token"));
}

#[test]
fn a_long_chain_of_imports() {
    let files: Vec<_> = (0..MAX_IMPORTS)
        .map(|index| {
            (
                format!("f{index}"),
                format!("import public 'f{}'; message M{index} {{}}", (index + 1) % MAX_IMPORTS),
            )
        })
        .collect();
    let imports: Vec<_> = files.iter().map(|(name, text)| (&**name, &**text)).collect();
    assert!(parse(&proto3("import 'f0'; message M { M999 a = 1; }"), &imports, Strictness::New).is_ok());
}

#[test]
fn small_input_that_would_need_much_memory() {
    assert!(is_too_large(&";".repeat(600_000), "tokens"));
    assert!(is_too_large(&STANDARD.encode(b"\x22\0".repeat(300_000)), "declarations"));
    assert!(is_too_large(&format!("extend {} a {{}}", "a . ".repeat(1000)), "name"));
    assert!(is_too_large(&format!("message {0} {{ message {0} {{}} }}", "M".repeat(600)), "name"));
    let ranges =
        format!("message M {{ extensions {}1 to 2 [(a) = '{}']; }}", "1, ".repeat(2000), "a".repeat(2000));
    let list = format!("option ({}) = [{}1];", "a".repeat(1000), "1,".repeat(5000));
    assert!(is_too_large(&list, "bytes of options"));
    assert!(is_too_large(&ranges, "extension range options"));
}

#[test]
fn nested_values() {
    let schema = schema(ORDER);
    let payload = |depth| [&[2, 4], &*nest(b"\x8a\x01", depth)].concat();
    let deepest = schema.decode(&payload(100)).unwrap();
    assert_eq!(schema.encode(&deepest, Some("Scalars")).unwrap(), payload(100));
    assert!(
        schema
            .encode(&json!({ "next": deepest }), Some("Scalars"))
            .unwrap_err()
            .message
            .contains("100 levels deep")
    );
    assert!(schema.validate(&payload(101)).unwrap_err().message.contains("100 levels deep"));
    assert!(schema.decode(&payload(2_000)).unwrap_err().message.contains("100 levels deep"));
    assert!(schema.explain(&payload(2_000)).last().unwrap().meaning.contains("100 levels deep"));
    let groups = [&[0][..], &[0x4b; 50_000]].concat();
    assert!(
        crate::protobuf::schema(LEGACY).validate(&groups).unwrap_err().message.contains("100 levels deep")
    );
    let any = |inner: Vec<u8>, _| [field(b"\x0a", b"/google.protobuf.Any"), field(b"\x12", &inner)].concat();
    let anys = [&[2, 2], &*field(b"\x32", &(0..300).fold(Vec::new(), any))].concat();
    assert_eq!(schema.decode(&anys).unwrap()["detail"]["@type"], "/google.protobuf.Any");
}

#[test]
fn large_values() {
    let payload = [&[0], &*field(b"\x32", &vec![1; 1_100_000])].concat();
    assert_eq!(schema(ORDER).validate(&payload), Ok(()));
    assert!(schema(ORDER).decode(&payload).unwrap_err().message.contains("fields and elements"));
    let spans = schema(ORDER).explain(&payload);
    assert_eq!((spans.len(), spans.last().unwrap().bytes.end), (MAX_SPANS, payload.len()));
}

#[test]
fn long_names_count_for_each_element() {
    let schema =
        schema(&proto3(&format!("message M {{ repeated M m = 1; int32 {} = 2; }}", "a".repeat(1000))));
    let payload = [&[0], &*b"\x0a\0".repeat(100_000)].concat();
    assert!(schema.decode(&payload).unwrap_err().message.contains("fields and elements"));
}
