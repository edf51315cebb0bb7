//! The schemas of `ottla import kafka`: from a topic, from Ottla's REST API, and from that of a stand-in.

use super::{ORDER, StandIn, World};
use crate::cli::{CommandResult, finish};
use crate::web_client;
use ottla::Broker;
use serde_json::{Value, json};

const GUID: &str = "0123abcd-4567-89ef-0011-223344556677";
const BASKET: &str = r#"{"type":"record","name":"Basket","fields":[{"name":"order","type":"Order"}]}"#;

impl World {
    fn try_import(&self, flags: &str) -> CommandResult {
        let line = format!("import kafka {} --data copy {flags}", self.broker.address());
        finish(self.command(line.trim()).env_remove("OTTLA_REGISTRY_URL").spawn().unwrap(), "")
    }

    /// Returns all that the command has printed.
    fn import(&self, flags: &str) -> String {
        let ended = self.try_import(flags);
        assert_eq!(ended.status, 0, "{ended:?}");
        ended.out + &ended.err
    }

    fn serve_copy(&self) -> World {
        World::of(Broker::on_folder(self.folder.path().join("copy")))
    }

    /// `line` is the method and the path.
    fn call(&self, line: &str, body: &Value) -> Value {
        let (method, path) = line.split_once(' ').unwrap();
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("content-type", "application/json")];
        let page = web_client::request(method, &format!("{}{path}", self.registry), &headers, &body).unwrap();
        serde_json::from_str(&page.body).unwrap()
    }

    fn get(&self, path: &str) -> Value {
        self.call(&format!("GET {path}"), &Value::Null)
    }

    fn change(&self, changes: &[(&str, Value)]) {
        for (line, body) in changes {
            let answer = self.call(line, body);
            assert!(answer.get("error_code").is_none(), "{line}: {answer}");
        }
    }

    /// Appends pairs of key and value to a topic.
    fn append(&self, topic: &str, records: &[[Value; 2]]) {
        let text = |value: &Value| (!value.is_null()).then(|| value.to_string());
        let lines =
            records.iter().map(|[key, value]| json!({"key": text(key), "value": text(value)}).to_string());
        self.out(&format!("produce {topic} -i json"), &lines.collect::<String>());
    }

    /// A lookup and a registration must give the id, and add no version.
    fn assert_known(&self, subject: &str, body: &Value, id: i32) {
        let versions = format!("/subjects/{subject}/versions");
        let before = self.get(&versions);
        assert_eq!(self.call(&format!("POST /subjects/{subject}"), body)["id"], id, "{subject}");
        assert_eq!(self.call(&format!("POST {versions}"), body)["id"], id, "{subject}");
        assert_eq!(self.get(&versions), before);
    }
}

fn avro(name: &str) -> Value {
    json!({"schema": json!({"type": name}).to_string()})
}

fn basket() -> Value {
    json!({"schema": BASKET, "references": [{"name": "Order", "subject": "order", "version": 1}]})
}

fn version(subject: &str, number: i32, id: i32, mut value: Value) -> [Value; 2] {
    if !value.is_null() {
        value["id"] = json!(id);
    }
    [json!({"keytype": "SCHEMA", "subject": subject, "version": number, "magic": 1}), value]
}

fn keyed(keytype: &str, subject: Option<&str>, value: Value) -> [Value; 2] {
    [json!({"subject": subject, "magic": 0, "keytype": keytype}), value]
}

#[test]
fn a_client_finds_its_schema_however_the_topic_has_spelled_it() {
    let source = World::new();
    let typed = |name: &str, text: &str| json!({"schemaType": name, "schema": text});
    let mut spaced = basket();
    spaced["schema"] = json!(BASKET.replace(',', ", "));
    let stored = "syntax = \"proto3\";\npackage p;\n\nmessage A {\n  B b = 1;\n}\nmessage B {}\n";
    let tagged = json!({"schema": ORDER, "metadata": {"properties": {"b": "1", "a": "2"}}});
    let records = [
        version("basket", 3, 4, spaced),
        version("order", 1, 7, json!({"schema": ORDER, "guid": GUID})),
        version(":.test:order", 1, 7, avro("long")),
        version("proto", 1, 8, typed("PROTOBUF", stored)),
        version("json", 1, 9, typed("JSON", r#"{"type":"object","title":"T","minProperties":1}"#)),
        keyed("CONFIG", Some("json"), json!({"normalize": true})),
        version("tagged", 1, 10, tagged.clone()),
        version("broken", 1, 11, json!({"schema": "{"})),
    ];
    source.out("topic create registry", "");
    source.append("registry", &records);
    let missing = source.try_import("--schemas-topic wrong");
    assert!(missing.status == 1 && missing.err.contains("\"wrong\" does not exist"), "{missing:?}");
    let report = source.import("--schemas-topic registry --finish");
    assert!(report.contains("schema 11 of subject \"broken\" is copied unparsed"), "{report}");
    let copy = source.serve_copy();
    copy.assert_known("basket", &basket(), 4);
    copy.assert_known(":.test:order", &json!({"schema": "\"long\""}), 7);
    let sent = "syntax='proto3'; package p; /* of the client */ message A { .p.B b=1; } message B {}";
    copy.assert_known("proto", &typed("PROTOBUF", sent), 8);
    copy.assert_known("json", &typed("JSON", r#"{"title": "T", "type": "object", "minProperties": 1}"#), 9);
    copy.assert_known("tagged", &tagged, 10);
    copy.assert_known("broken", &json!({"schema": "{"}), 11);
    assert_eq!(copy.get(&format!("/schemas/guids/{GUID}"))["schema"], ORDER);
}

#[test]
fn a_second_run_follows_the_deletions_and_settings_in_the_topic() {
    let source = World::new();
    source.out("topic create _schemas", "");
    let first = [
        version("a", 1, 1, avro("int")),
        version("a", 2, 2, avro("long")),
        version("b", 1, 2, avro("long")),
        version("c", 1, 3, avro("float")),
        version("d", 1, 4, avro("bytes")),
        keyed("CONFIG", Some("a"), json!({"compatibilityLevel": "FULL"})),
        keyed("NOOP", None, Value::Null),
    ];
    source.append("_schemas", &first);
    let plan = source.import("--dry-run");
    assert!(plan.contains("4 subjects") && !source.folder.path().join("copy").exists(), "{plan}");
    source.import("");
    let second = [
        version("a", 1, 1, json!({"schema": "\"int\"", "deleted": true})),
        version("b", 1, 2, Value::Null),
        keyed("DELETE_SUBJECT", Some("c"), json!({"version": 1})),
        version("c", 2, 5, avro("double")),
        keyed("DELETE_SUBJECT", Some("d"), json!({"version": 1})),
        keyed("CLEAR_SUBJECT", Some("d"), json!({"subject": "d"})),
        keyed("CONFIG", Some("a"), Value::Null),
        keyed("CONFIG", None, json!({"compatibilityLevel": "NONE", "compatibilityGroup": "major", "odd": 1})),
        keyed("MODE", Some("c"), json!({"mode": "READONLY"})),
        version("xml", 1, 40, json!({"schemaType": "XML", "schema": "<a/>"})),
        keyed("NEW\u{1b}", None, json!({})),
        [json!(5), json!({})],
    ];
    source.append("_schemas", &second);
    let report = source.import("--finish");
    for warning in ["\"odd\"", "\"XML\"", "type \"NEW", "offset 18"] {
        assert!(report.contains(warning) && !report.contains('\u{1b}'), "{warning}: {report}");
    }
    let copy = source.serve_copy();
    assert_eq!(copy.get("/subjects?deleted=true"), json!(["a", "c"]));
    for subject in ["a", "c"] {
        assert_eq!(copy.get(&format!("/subjects/{subject}/versions")), json!([2]));
        assert_eq!(copy.get(&format!("/subjects/{subject}/versions?deleted=true")), json!([1, 2]));
    }
    assert_eq!(copy.get("/schemas/ids/4")["error_code"], 40403);
    assert_eq!(copy.get("/config/a?defaultToGlobal=true")["compatibilityLevel"], "NONE");
    assert_eq!(copy.get("/config")["compatibilityGroup"], "major");
    assert_eq!(copy.get("/mode/c")["mode"], "READONLY");
    assert_eq!(copy.call("POST /subjects/a/versions", &avro("string"))["id"], 41);
}

#[test]
fn a_copy_through_the_rest_api_answers_as_its_source() {
    let source = World::with_order();
    let flag = format!("--registry {}", source.registry);
    let unsorted = json!({"schemaType": "JSON", "schema": r#"{"type":"object","title":"T"}"#});
    source.change(&[
        ("POST /subjects/order/versions", json!({"schema": ORDER})),
        ("POST /subjects/shop%2Fbasket/versions", basket()),
        ("POST /subjects/:.test:a/versions", avro("int")),
        ("POST /subjects/:.test:a/versions", avro("long")),
        ("POST /subjects/json/versions", unsorted.clone()),
        ("POST /subjects/hidden/versions", avro("int")),
    ]);
    source.import(&flag);
    source.change(&[
        ("DELETE /subjects/:.test:a/versions/1", Value::Null),
        ("DELETE /subjects/hidden", Value::Null),
        ("POST /subjects/gone/versions", avro("string")),
        ("DELETE /subjects/gone", Value::Null),
        ("DELETE /subjects/gone?permanent=true", Value::Null),
        ("PUT /config", json!({"compatibility": "FULL"})),
        ("PUT /config/json", json!({"normalize": true})),
        ("PUT /mode/:.test:", json!({"mode": "READONLY"})),
    ]);
    source.import(&flag);
    let forgotten = source.try_import("--finish");
    assert!(forgotten.status == 1 && forgotten.err.contains("Repeat --registry"), "{forgotten:?}");
    source.import("--finish --no-schemas");
    let copy = source.serve_copy();
    let lists = ["/schemas?subjectPrefix=:*:", "/schemas?subjectPrefix=:*:&deleted=true", "/contexts"];
    let others =
        ["/config", "/config/json", "/config/order", "/mode/:.test:", "/schemas/ids/1?fetchMaxId=true"];
    for path in lists.into_iter().chain(others) {
        assert_eq!(copy.get(path), source.get(path), "{path}");
    }
    copy.assert_known("shop%2Fbasket", &basket(), 2);
    copy.assert_known("json", &unsorted, 3);
    assert_eq!(copy.out("consume t --exit-at-end --decode", ""), "{\"id\":1}\n");
}

#[test]
fn a_registry_may_lack_routes_and_cut_its_list_but_may_not_fail() {
    let registry = |status_of_version| {
        StandIn::start(move |line| {
            let (status, body) = match line.split('?').next().unwrap() {
                "GET /subjects" if line.ends_with("offset=0") => ("200 OK", r#"["a"]"#),
                "GET /subjects" => ("200 OK", r#"["b"]"#),
                path if path.ends_with("/versions") => ("200 OK", "[2]"),
                path if path.ends_with("/2") => (status_of_version, r#"{"id": 9, "schema": "\"int\""}"#),
                "GET /mode" => ("403 Forbidden", "{}"),
                _ => ("404 Not Found", "Not Found"),
            };
            (status, body.to_owned())
        })
    };
    let source = World::new();
    let failed = source.try_import(&format!("--registry {} --finish", registry("403 Forbidden").url));
    assert!(failed.status == 1 && failed.err.contains("subject \"a\""), "{failed:?}");
    let working = registry("200 OK");
    let report = source.import(&format!("--registry {} --finish", working.url));
    assert!(report.contains("the mode of the schema registry is skipped"), "{report}");
    assert!(working.heads.lock().unwrap().iter().all(|head| head.starts_with("GET ")));
    assert_eq!(source.serve_copy().get("/schemas/ids/9/subjects"), json!(["a", "b"]));
}

#[test]
fn a_second_finish_names_the_schemas_that_the_source_has_received_since() {
    let source = World::new();
    let flags = format!("--registry {} --finish", source.registry);
    let register = |subject: &str, name: &str| {
        source.change(&[(
            &format!("POST /subjects/{subject}/versions"),
            json!({"schema": format!("{name:?}")}),
        )]);
    };
    register("early", "long");
    source.import(&flags);
    source.import(&flags);
    register("late", "string");
    let again = source.try_import(&flags);
    assert!(again.status == 1 && again.err.contains("the schemas of subject \"late\""), "{again:?}");
}
