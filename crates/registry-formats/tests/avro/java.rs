//! Compares with what Java Avro said of generated schemas. `e2e/registry/oracles/avro/check` makes a recording, and
//! `AVRO_RECORDING` names another one than `java.jsonl`. Each line has:
//!
//! - `text` and `imports`: a schema. `printed` is Java's text, and is missing if Java refuses the schema.
//! - `values`: `binary`, `blocks` and `json` are a value from Java's three encoders. `shown` is its form for people.
//! - `mutants`: `text` and `printed` as edits of the line's. `lenient` is the text of one that Java accepts only
//!   without validation of names. `backward` has the reasons why it cannot read the line's schema, and `forward` the
//!   reverse. They have no paths if a type is used twice, and are null if Java has no verdict.

use crate::avro::{assert_tiles, parse};
use ottla_registry_formats::{Schema, Strictness};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;

pub(crate) static LINES: LazyLock<Vec<Value>> = LazyLock::new(read);

#[expect(clippy::disallowed_methods, reason = "the test reads its recording")]
fn read() -> Vec<Value> {
    let committed = || concat!(env!("CARGO_MANIFEST_DIR"), "/tests/avro/java.jsonl").to_owned();
    let text =
        std::fs::read_to_string(std::env::var("AVRO_RECORDING").unwrap_or_else(|_| committed())).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

pub(crate) fn imports(line: &Value) -> Vec<&str> {
    items(&line["imports"]).iter().map(text).collect()
}

pub(crate) fn unhex(value: &Value) -> Vec<u8> {
    let hex = text(value);
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

/// The schemas that Java accepts, with their lines.
pub(crate) fn accepted() -> impl Iterator<Item = (&'static Value, Schema)> {
    let lines = LINES.iter().filter(|line| line.get("printed").is_some());
    lines.map(|line| (line, parse(text(&line["text"]), &imports(line), Strictness::New).unwrap()))
}

/// An edit is the number of characters to keep at the start and at the end, and the text between them.
fn edited(original: &Value, edit: &Value) -> Option<String> {
    let characters: Vec<char> = text(original).chars().collect();
    let start: String = characters[..edit[0].as_u64()? as usize].iter().collect();
    let end: String = characters[characters.len() - edit[1].as_u64()? as usize..].iter().collect();
    Some(start + text(&edit[2]) + &end)
}

#[test]
fn schemas_are_accepted_and_printed_as_by_java() {
    let mut refused = 0;
    let mut printed = 0;
    for line in LINES.iter() {
        let imports = imports(line);
        let mut check = |source: &str, strict: Option<String>, lenient: Option<String>| {
            let print = |strictness| parse(source, &imports, strictness).map(|schema| schema.text());
            let new = print(Strictness::New);
            assert_eq!(new.as_ref().ok(), strict.as_ref(), "{source} with {imports:?}: {new:?}");
            *(if new.is_ok() { &mut printed } else { &mut refused }) += 1;
            if let Some(expected) = strict.or(lenient) {
                assert_eq!(print(Strictness::Accepted), Ok(expected), "{source} with {imports:?}");
            }
        };
        check(text(&line["text"]), line["printed"].as_str().map(str::to_owned), None);
        for mutant in items(&line["mutants"]) {
            let source = edited(&line["text"], &mutant["text"]).unwrap();
            check(
                &source,
                edited(&line["printed"], &mutant["printed"]),
                edited(&line["printed"], &mutant["lenient"]),
            );
        }
    }
    assert!(printed > 500 && refused > 100, "{printed} and {refused}");
}

#[test]
fn verdicts_kinds_and_paths_are_those_of_java() {
    let mut all_kinds = BTreeSet::new();
    let mut compatible = 0;
    for (line, base) in accepted() {
        for mutant in items(&line["mutants"]).iter().filter(|mutant| mutant.get("printed").is_some()) {
            let source = edited(&line["text"], &mutant["text"]).unwrap();
            let changed = parse(&source, &imports(line), Strictness::New).unwrap();
            for (direction, reader, writer) in [("backward", &changed, &base), ("forward", &base, &changed)] {
                let Some(expected) = mutant[direction].as_array() else { continue };
                let expected: Vec<&str> = expected.iter().map(text).collect();
                let reasons = reader.incompatibilities(writer);
                let kinds: BTreeSet<&str> = reasons.iter().map(|reason| reason.kind).collect();
                let context = || format!("reader {}\nwriter {}\n{reasons:#?}", reader.text(), writer.text());
                if expected.iter().any(|reason| reason.contains('/')) {
                    let found: Vec<_> =
                        reasons.iter().map(|reason| format!("{} {}", reason.kind, reason.path)).collect();
                    assert_eq!(found, expected, "{}", context());
                } else {
                    let mut expected: BTreeSet<&str> = expected.into_iter().collect();
                    // While Java compares two records with different names, it assumes that they match. So it omits
                    // this reason if the same pair recurs inside them, in a union. The verdict is the same.
                    if expected.contains("NAME_MISMATCH") {
                        expected.extend(kinds.get("MISSING_UNION_BRANCH"));
                    }
                    assert_eq!(kinds, expected, "{}", context());
                }
                compatible += usize::from(kinds.is_empty());
                all_kinds.extend(kinds);
            }
        }
    }
    assert!(all_kinds.len() == 6 && compatible > 300, "{all_kinds:?} and {compatible}");
}

#[test]
fn a_union_inside_a_renamed_record_is_reported_although_java_omits_it() {
    let list = |name: &str| {
        let source = r#"{"type":"record","name":"NAME","fields":[{"name":"next","type":["null","NAME"]}]}"#;
        parse(&source.replace("NAME", name), &[], Strictness::New).unwrap()
    };
    let kinds: Vec<_> =
        list("New").incompatibilities(&list("Old")).iter().map(|reason| reason.kind).collect();
    assert_eq!(kinds, ["NAME_MISMATCH", "MISSING_UNION_BRANCH"]);
}

/// Confluent's serializers leave out the length if the whole schema is `bytes`.
fn as_confluent_frames(line: &Value, mut payload: Vec<u8>) -> Vec<u8> {
    let printed = text(&line["printed"]);
    if printed == r#""bytes""# || printed.starts_with(r#"{"type":"bytes""#) {
        let length_bytes = 1 + payload.iter().take_while(|byte| **byte >= 0x80).count();
        payload.drain(..length_bytes);
    }
    payload
}

#[test]
fn values_are_read_and_written_as_by_java() {
    let mut from_json = 0;
    let mut refused = 0;
    for (line, schema) in accepted() {
        for value in items(&line["values"]) {
            let context = format!("{} {value}", line["printed"]);
            let to_payload = |hex| as_confluent_frames(line, unhex(hex));
            let binary = to_payload(&value["binary"]);
            let shown = schema.decode_text(&binary).unwrap().text;
            assert_eq!(schema.encode_text(&shown, None).as_ref(), Ok(&binary), "{shown} {context}");
            for payload in ["binary", "blocks"].iter().filter_map(|key| value.get(key)).map(to_payload) {
                assert_eq!(schema.validate(&payload), Ok(()), "{context}");
                // As text, the order of the fields counts too.
                let shown = schema.decode(&payload).map(|shown| shown.to_string());
                assert_eq!(shown, Ok(value["shown"].to_string()), "{context}");
                assert_tiles(&schema.explain(&payload), &payload);
            }
            let again = schema.encode(&value["shown"], None).and_then(|payload| schema.decode(&payload));
            assert_eq!(again.as_ref(), Ok(&value["shown"]), "{context}");
            let Some(json) = value.get("json") else { continue };
            let encoded = schema.encode(json, None);
            if encoded == Ok(binary) {
                from_json += 1;
            } else if encoded.as_ref().is_err_and(|error| error.message.contains("expected a decimal")) {
                // The bytes of this decimal could be a mistyped number.
                refused += 1;
            } else {
                // Java's JSON is also the form for people of another value: a wrapper looks like a map.
                assert_eq!(
                    encoded.and_then(|payload| schema.decode(&payload)).as_ref(),
                    Ok(json),
                    "{context}"
                );
            }
        }
    }
    assert!(from_json > 200 && refused < from_json / 50, "{from_json}, {refused}");
}
