//! What the comparison with Java does not show: messages, and the cases in which Java has no usable answer.

use crate::avro::{record, schema};

fn reasons(reader: &str, writer: &str) -> Vec<String> {
    let reasons = schema(reader).incompatibilities(&schema(writer));
    reasons.iter().map(|reason| format!("{} {} {}", reason.kind, reason.path, reason.message)).collect()
}

#[test]
fn a_type_that_is_also_in_a_union_is_reported_with_its_cause_and_its_whole_path() {
    let envelope = |id: &str| {
        let row = record("Row", [("id", id)]);
        record("Envelope", [("before", format!(r#"["null",{row}]"#)), ("after", r#""Row""#.to_owned())])
    };
    let cause = "field id of Row: the reader's int cannot read the writer's long";
    assert_eq!(
        reasons(&envelope(r#""int""#), &envelope(r#""long""#)),
        [
            format!(
                "MISSING_UNION_BRANCH /fields/0/type/1 field before of Envelope: no branch of the reader's \
                 union [null, Row] can read the writer's record Row: {cause}"
            ),
            format!("TYPE_MISMATCH /fields/1/type/fields/0/type {cause}"),
        ]
    );
}

#[test]
fn an_alias_that_matches_a_second_field_is_incompatible() {
    let writer = record("R", [("a", r#""int""#), ("b", r#""int""#)]);
    let reader = |alias: &str| record("R", [("a", format!(r#""int","aliases":["{alias}"]"#))]);
    assert!(reasons(&reader("b"), &writer)[0].starts_with("AMBIGUOUS_FIELD_ALIAS /fields/0 field a of R"));
    assert_eq!(reasons(&reader("a"), &writer), [""; 0]);
}

#[test]
fn missing_symbols_are_named() {
    let kinds = |symbols: &str| format!(r#"{{"type":"enum","name":"E","symbols":[{symbols}]}}"#);
    assert_eq!(
        reasons(&kinds(r#""A""#), &kinds(r#""A","B","C""#)),
        [
            "MISSING_ENUM_SYMBOLS /symbols the reader's enum E has no default, and lacks the writer's symbols B, C"
        ]
    );
}
