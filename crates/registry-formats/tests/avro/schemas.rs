//! What the comparison with Java does not show: messages, normalization, and schemas that only older parsers took.

use crate::avro::{parse, record, schema};
use ottla_registry_formats::{SchemaError, Strictness};

#[test]
fn an_error_names_the_place_and_the_fix() {
    let inner = |of: &str| record("a.Order", [("customer", record("Customer", [("zip", of)]))]);
    for (source, expected) in [
        (
            inner(r#"["null","strnig"]"#),
            r#"field zip of a.Customer: the type "strnig" is not defined; define a.strnig"#,
        ),
        (inner(r#""array""#), r#"write the type as an object: "type": {"type": "array", ...}"#),
        (inner(r#"[null,"int"]"#), r#"field zip of a.Customer: null is not a type; write "null" in quotes"#),
        (inner(r#"["int","int"]"#), r#"field zip of a.Customer: a union has the branch "int" twice"#),
        (inner(r#"{"type":"array"}"#), r#"field zip of a.Customer: "items" is missing"#),
        (record("R", [("a\\u001b", r#""int""#)]), r#"field a\u{1b} of R: the name "a\u{1b}" is not valid"#),
        ("{\n  \"type\": \"int\",\n}".to_owned(), "line 3, column 1: expected a key in double quotes"),
        (r#"{"type":"int","p":NaN}"#.to_owned(), r#"column 19: "NaN" is not a JSON value"#),
        (String::new(), "expected a value, found the end"),
    ] {
        let Err(SchemaError::Invalid(message)) = parse(&source, &[], Strictness::New) else {
            panic!("{source}")
        };
        assert!(message.contains(expected), "{message}");
    }
    let error = parse(r#""int""#, &[r#""Nope""#], Strictness::New).unwrap_err().to_string();
    assert!(error.starts_with(r#"reference "other": the type "Nope" is not defined"#), "{error}");
}

#[test]
fn a_schema_whose_printed_text_cannot_be_parsed_is_refused() {
    // Inside the namespace, both types are printed as "T".
    let source = record("a.T", [("next", r#"["T","a.T"]"#)]);
    let error =
        parse(&source, &[&record("T", [("x", r#""int""#)])], Strictness::New).unwrap_err().to_string();
    assert!(error.starts_with("in the form in which the schema is stored: field next of a.T"), "{error}");
}

#[test]
fn a_byte_order_mark_is_ignored() {
    assert_eq!(schema("\u{feff}{\"type\": \"string\"}").text(), r#""string""#);
}

#[test]
fn an_imported_type_stays_a_name_and_is_used_for_values() {
    let money = record("a.Money", [("cents", r#""long""#)]);
    let source = record("Order", [("total", r#""a.Money""#)]);
    let order = parse(&source, &[&money], Strictness::New).unwrap();
    assert_eq!(order.text(), source);
    assert_eq!(order.name().as_deref(), Some("Order"));
    assert_eq!(order.decode(&[4]).unwrap().to_string(), r#"{"total":{"cents":2}}"#);
    assert_eq!(parse(r#""a.Money""#, &[&money], Strictness::New).unwrap().name().as_deref(), Some("a.Money"));
}

#[test]
fn normalization_sorts_only_what_has_no_order() {
    let source = r#"{"type":"record","name":"R","z":{"b":[2,1],"a":0},"m":1,"aliases":["Y","X"],"fields":[
        {"name":"b","type":["string","null"],"y":1,"x":2},{"name":"a","type":"int"}]}"#;
    let normalized = concat!(
        r#"{"type":"record","name":"R","fields":[{"name":"b","type":["string","null"],"x":2,"y":1},"#,
        r#"{"name":"a","type":"int"}],"m":1,"z":{"a":0,"b":[2,1]},"aliases":["X","Y"]}"#
    );
    assert_eq!(schema(source).normalized_text(), normalized);
    assert_ne!(schema(source).text(), normalized);
}

#[test]
fn a_stored_schema_may_have_what_older_parsers_took() {
    let node = record("Node", [("next", r#"["null","Node"]"#)]);
    for (source, printed) in [
        (record("my-app.A-1", [("1st", r#""int""#)]), r#""name":"A-1","namespace":"my-app""#),
        (record("R", [("next", r#"["null",{"type":"R"}]"#)]), r#"["null","R"]"#),
        (record("R", [("a", record("x.S", [("up", r#"["null","R"]"#)]))]), r#"["null","R"]"#),
        (record("R", [("a", &node), ("b", &node)]), r#"{"name":"b","type":"Node"}"#),
        (record("R", [("a", r#""double","default":"""#)]), r#""default":"""#),
        (r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#.to_owned(), r#""default":"B""#),
        (r#""int" // a comment"#.to_owned(), r#""int""#),
    ] {
        assert!(parse(&source, &[], Strictness::New).is_err(), "{source}");
        let text = parse(&source, &[], Strictness::Accepted).unwrap().text();
        assert!(text.contains(printed), "{text}");
    }
}

#[test]
fn the_estimate_of_memory_follows_the_schema() {
    let source = record("R", (0..1000).map(|index| (format!("f{index}"), r#"["null","int"]"#)));
    let memory = schema(&source).memory();
    assert!((2 * source.len()..16 * source.len()).contains(&memory), "{memory} for {}", source.len());
    assert!(schema(r#""int""#).memory() < 2000);
}
