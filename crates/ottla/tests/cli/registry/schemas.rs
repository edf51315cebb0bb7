//! `ottla schema`.

use super::{ORDER, StandIn, World, found, not_found};
use serde_json::{Value, json};

fn order_with(field: &str) -> String {
    ORDER.replace("}]", &format!("}},{field}]"))
}

#[test]
fn a_subject_is_registered_checked_compared_and_deleted() {
    let world = World::new();
    world.write("1.avsc", ORDER);
    world.write("2.avsc", order_with(r#"{"name":"note","type":"string","default":""}"#));
    world.write("wrong.avsc", order_with(r#"{"name":"price","type":"int"}"#));
    let first = world.run("schema check a/b 1.avsc", "");
    assert!(first.status == 0 && first.err.contains("does not exist"), "{first:?}");
    assert_eq!(world.out("schema register a/b 1.avsc", ""), "subject a/b version 1 registered, id 1\n");
    assert_eq!(world.out("schema register a/b", ORDER), "subject a/b version 1 already exists, id 1\n");

    let refused = world.run("schema check a/b wrong.avsc", "");
    assert!(refused.status == 3 && refused.out.contains("price"), "{refused:?}");
    assert!(world.err("schema register a/b wrong.avsc", "").contains("price"));
    assert_eq!(world.json("schema diff a/b --file wrong.avsc")["backward"]["compatible"], false);
    assert_eq!(world.json("schema check a/b:1 2.avsc")["compatible"], true);
    let second = world.json("schema register a/b 2.avsc");
    assert_eq!(second, json!({ "subject": "a/b", "version": 2, "id": 2, "created": true }));

    assert_eq!(world.out("schema list", ""), "SUBJECT  VERSION  ID  TYPE\na/b            2   2  AVRO\n");
    assert_eq!(world.json("schema list --prefix b"), json!([]));
    let shown: Value = serde_json::from_str(&world.out("schema show a/b:1", "")).unwrap();
    assert_eq!(shown, serde_json::from_str::<Value>(ORDER).unwrap());
    assert_eq!(world.json("schema show --id 2")["versions"], json!([{ "subject": "a/b", "version": 2 }]));
    let diff = world.out("schema diff a/b", "");
    assert!(
        diff.starts_with("--- a/b:1\n+++ a/b:2\n") && diff.contains("+      \"name\": \"note\""),
        "{diff}"
    );
    assert!(diff.contains("backward: a/b:2 can read all data written with a/b:1"), "{diff}");
    assert_eq!(world.out("schema diff a/b:1 -f 1.avsc", ""), "a/b:1 and 1.avsc are the same\n");
    assert!(world.err("schema show a/c", "").contains(r#"Did you mean "a/b"?"#));
    assert!(world.err("schema show a/b:9", "").contains("`ottla schema list a/b`"));

    assert_eq!(world.out("schema delete a/b --dry-run", ""), "subject a/b versions 1,2 would be deleted\n");
    assert_eq!(world.out("schema delete a/b:latest", ""), "subject a/b version 2 deleted\n");
    let versions = world.json("schema list a/b --deleted");
    assert_eq!([&versions[0]["deleted"], &versions[1]["deleted"]], [false, true]);
    assert_eq!(world.json("schema delete a/b:2 --permanent")["versions"], json!([2]));
    world.out("schema delete a/b", "");
    assert_eq!(world.json("schema list --deleted")[0]["deleted"], true);
    assert_eq!(world.out("schema delete a/b --permanent", ""), "subject a/b version 1 deleted permanently\n");
    assert_eq!(world.json("schema list --deleted"), json!([]));
    assert_eq!(world.json("schema delete a/b --if-exists")["deleted"], false);
    assert!(world.err("schema delete a/b", "").contains("does not exist"));
}

#[test]
fn the_level_and_the_mode_are_set_for_a_subject_or_as_the_default() {
    let world = World::new();
    let level = |flags: &str| {
        let shown = world.json(&format!("schema compatibility {flags}"));
        format!("{} {}", shown["compatibility"], shown["source"]).replace('"', "")
    };
    assert_eq!(level("s"), "BACKWARD default");
    assert_eq!(level("s --set none"), "NONE subject");
    assert_eq!(level("--set FULL"), "FULL default");
    assert_eq!(level("s"), "NONE subject");
    assert_eq!(level("s --delete"), "FULL default");
    assert_eq!(world.run("schema compatibility .. --set NONE", "").status, 2);

    world.out("schema mode s --set import", "");
    assert_eq!(
        world.out("schema register s --id 70 --version 4", ORDER),
        "subject s version 4 registered, id 70\n"
    );
    assert_eq!(
        world.out("schema mode s --set READONLY", ""),
        "SUBJECT  MODE      SOURCE\ns        READONLY  subject\n"
    );
    assert_eq!(world.run("schema delete s", "").status, 1);
    assert_eq!(world.json("schema mode s --delete")["mode"], "READWRITE");
}

#[test]
fn a_file_is_the_same_schema_however_it_was_saved() {
    let world = World::new();
    let text = "// Žofie\nsyntax = \"proto3\";\nmessage A {\n  string a = 1;\n}\n";
    world.out("schema register s", text);
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for bytes in [windows.clone().into_bytes(), windows.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
        world.write("a.proto", bytes);
        assert_eq!(world.json("schema register s a.proto")["created"], false);
    }
    world.write("a.avsc", "{\n\"type\": }");
    assert!(world.err("schema register x a.avsc", "").contains("a.avsc as AVRO: "));
    assert!(world.err("schema register x", "{}").contains("--type"));
    assert!(world.err("schema register x", "\n").contains("standard input is empty"));
    assert!(world.err("schema register x missing.avsc", "").contains("cannot read missing.avsc"));
}

#[test]
fn a_registry_with_only_the_oldest_routes_works() {
    let mut world = World::new();
    let version = json!({ "subject": "s\u{1b}[2J", "version": 3, "id": 9, "schema": ORDER });
    let registry = StandIn::start(move |request| match request.split('?').next().unwrap() {
        "GET /subjects" => found(json!(["s\u{1b}[2J"])),
        "GET /subjects/s%1B[2J/versions/latest" | "POST /subjects/s" => found(version.clone()),
        "GET /subjects/s/versions" => found(json!([3])),
        "POST /subjects/s/versions" => found(json!({ "id": 9 })),
        "POST /compatibility/subjects/s/versions/latest" => found(json!({ "is_compatible": false })),
        "GET /config" => found(json!({ "compatibilityLevel": "FULL" })),
        _ => not_found(404),
    });
    world.registry.clone_from(&registry.url);
    assert!(world.out("schema list", "").ends_with("\ns\\u{1b}[2J        3   9  AVRO\n"));
    assert_eq!(world.json("schema compatibility s")["compatibility"], "FULL");
    assert_eq!(world.out("schema register s", ORDER), "subject s version 3 already exists, id 9\n");
    assert_eq!(world.run("schema check s", ORDER).status, 3);
}
