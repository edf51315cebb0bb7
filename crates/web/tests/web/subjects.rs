//! The pages of subjects, and the metrics of the registry.

use crate::web::registered::{LETTER, PARCEL, STAMPED_LETTER, body, register, register_avro, registry};
use crate::web::secured::{Visitor, acl, add_acls, secured};
use crate::web::world::{HOSTILE, HOSTILE_IN_QUERY, World, column};
use ottla_broker::registry::{Deletion, SchemaBody, SubjectConfig, VersionChoice};
use ottla_types::acl::Operation::Describe;
use ottla_types::acl::ResourceType::Topic;
use ottla_types::registry::{Compatibility, Mode, SchemaReference, SchemaType};
use serde_json::json;

const BUNDLE: &str = r#"{"type":"record","name":"Bundle","fields":[{"name":"first","type":"Letter"}]}"#;

async fn set_level(world: &World, subject: &str, level: Compatibility) {
    let config = SubjectConfig { compatibility: Some(level), ..Default::default() };
    registry(world).set_config(subject, config).await.unwrap();
}

/// Registers a schema that refers to a version of "letters-value".
async fn register_bundle(world: &World, subject: &str, version: i32) {
    let reference =
        SchemaReference { name: "Letter".to_owned(), subject: "letters-value".to_owned(), version };
    register(world, subject, SchemaBody { references: vec![reference], ..body(SchemaType::Avro, BUNDLE) })
        .await;
}

#[tokio::test]
async fn subjects_are_listed_with_their_settings() {
    let world = World::new().await;
    assert!(world.page("/schemas").await.contains("There are no subjects yet"));
    for text in [LETTER, STAMPED_LETTER] {
        register_avro(&world, "letters-value", text).await;
    }
    register(&world, ":.staging:parcels-value", body(SchemaType::Protobuf, PARCEL)).await;
    register_avro(&world, "old", LETTER).await;
    registry(&world).delete_subject("old", Deletion::Soft).await.unwrap();
    set_level(&world, "letters-value", Compatibility::Full).await;
    registry(&world).set_mode("letters-value", Mode::ReadOnly, false).await.unwrap();
    let expected = json!({"name": "letters-value", "alias_of": null, "type": "AVRO", "id": 2, "latest_version": 2, "versions": 2,
        "compatibility": "FULL", "mode": "READONLY", "deleted": false});
    assert_eq!(world.json("/schemas?q=ters").await["subjects"], json!([expected]));
    assert_eq!(world.json("/schemas").await["subjects"].as_array().unwrap().len(), 2);
    assert_eq!(column(&world.json("/schemas?q=parcels").await["subjects"], "type"), json!(["PROTOBUF"]));
    assert_eq!(column(&world.json("/schemas?q=old&deleted=1").await["subjects"], "deleted"), json!([true]));
    assert!(world.page("/schemas").await.contains("href=\"/schema?subject=%3A.staging%3Aparcels-value\""));
    assert!(world.page("/schema?subject=%3A.staging%3Aparcels-value").await.contains("message Parcel {\n"));
    assert!(world.page("/schema?subject=old").await.contains("Version 1 is soft-deleted"));
    let figures = ["subjects", "versions", "schemas"].map(|name| format!("ottla_registry_{name}"));
    for (series, count) in figures.iter().zip([2.0, 3.0, 3.0]) {
        assert_eq!(world.metric(series).await, count, "{series}");
    }
    assert!(world.metric("ottla_state_bytes{of=\"schemas\"}").await > 0.0);
}

#[tokio::test]
async fn pages_hold_every_subject_once() {
    let world = World::new().await;
    let names: Vec<_> = (0..130).map(|number| format!("s{number:03}")).collect();
    for name in &names {
        register_avro(&world, name, "\"string\"").await;
    }
    let first = world.json("/schemas?q=s").await;
    let second = world.json(&format!("/schemas{}", first["next"].as_str().unwrap())).await;
    assert_eq!((column(&first["subjects"], "name"), &first["left_out"]), (json!(names[..100]), &json!(30)));
    assert_eq!((column(&second["subjects"], "name"), &second["next"]), (json!(names[100..]), &json!(null)));
    assert_eq!(world.json(&format!("/schemas?skip={}", usize::MAX)).await["subjects"], json!([]));
}

#[tokio::test]
async fn a_version_links_to_its_references_and_topics() {
    let world = World::new().await;
    for topic in ["letters", "letters-eu", "copies"] {
        world.create(topic, 1).await;
    }
    for subject in ["letters-value", "copies-value", "absent-value"] {
        register_avro(&world, subject, LETTER).await;
    }
    register_avro(&world, "letters-eu-key", "\"string\"").await;
    register_avro(&world, "letters-value", STAMPED_LETTER).await;
    register_bundle(&world, "letters-Bundle", 1).await;
    registry(&world).delete_version("letters-value", VersionChoice::Number(2), Deletion::Soft).await.unwrap();

    let page = world.json("/schema?subject=letters-value").await;
    assert_eq!((&page["version"], column(&page["versions"], "deleted")), (&json!(1), json!([false, true])));
    assert_eq!(page["topics"], json!(["copies", "letters"]));
    assert_eq!(page["referenced_by"], json!([{"subject": "letters-Bundle", "version": 1, "deleted": false}]));
    let references = world.json("/schema?subject=letters-Bundle").await["references"].take();
    assert_eq!(references, json!([{"name": "Letter", "subject": "letters-value", "version": 1}]));
    let html = world.page("/schema?subject=letters-value&version=2").await;
    assert!(html.contains("\n      <span class=\"name\">&#34;default&#34;</span>: "), "{html}");
    assert_eq!(world.json("/topics/letters").await["subjects"], json!(["letters-Bundle", "letters-value"]));
    assert!(world.page("/topics/letters").await.contains("href=\"/schema?subject=letters-value\""));
    for (query, status) in
        [("nothing", 404), ("letters-value&version=9", 404), ("letters-value&version=x", 400)]
    {
        assert_eq!(world.get(&format!("/schema?subject={query}")).await.status, status, "{query}");
    }
}

#[tokio::test]
async fn two_versions_are_compared_with_a_verdict() {
    let world = World::new().await;
    set_level(&world, "letters-value", Compatibility::None).await;
    for text in [LETTER, STAMPED_LETTER, &STAMPED_LETTER.replace(",\"default\":0", "")] {
        register_avro(&world, "letters-value", text).await;
    }
    set_level(&world, "letters-value", Compatibility::Backward).await;
    let changed = async |query: &str| {
        let page = world.json(&format!("/schema/diff?subject={query}")).await;
        let lines = page["hunks"].as_array().unwrap().iter().flat_map(|hunk| hunk.as_array().unwrap());
        let lines = lines.filter(|line| line["change"] != "same");
        let text = |line: &serde_json::Value| {
            ["change", "text"].map(|name| line[name].as_str().unwrap().trim()).join(" ")
        };
        lines.map(text).collect::<Vec<_>>()
    };
    let expected = ["removed \"type\": \"int\",", "removed \"default\": 0", "added \"type\": \"int\""];
    assert_eq!(changed("letters-value").await, expected);
    assert_eq!(changed("letters-value&from=2&to=2").await, [""; 0]);
    let verdict = world.json("/schema/diff?subject=letters-value&from=1&to=3").await["verdict"].take();
    assert_eq!(column(&verdict["backward"], "kind"), json!(["READER_FIELD_MISSING_DEFAULT_VALUE"]));
    assert_eq!((&verdict["is_compatible"], &verdict["forward"]), (&json!(false), &json!([])));
    let page = world.page("/schema/diff?subject=letters-value&from=3&to=1").await;
    assert!(
        page.contains(">compatible</span>") && page.contains("Version 3 (the reader) cannot read"),
        "{page}"
    );

    for version in [1, 2] {
        register_bundle(&world, "bundles", version).await;
    }
    let expected = [
        "removed reference Letter: letters-value, version 1",
        "added reference Letter: letters-value, version 2",
    ];
    assert_eq!(changed("bundles").await, expected);
}

#[tokio::test]
async fn names_and_schemas_stay_text() {
    let world = World::new().await;
    set_level(&world, HOSTILE, Compatibility::None).await;
    for schema in [json!({"title": HOSTILE}), json!({"required": [HOSTILE]})] {
        register(&world, HOSTILE, body(SchemaType::Json, &schema.to_string())).await;
    }
    for path in ["/schemas?q", "/schema?subject", "/schema/diff?subject"] {
        assert!(world.page(&format!("{path}={HOSTILE_IN_QUERY}")).await.contains("\\u{202e}"), "{path}");
    }
}

#[tokio::test]
async fn a_user_sees_only_the_subjects_that_it_may_read() {
    let world = secured(&[]).await;
    for topic in ["letters", "classified"] {
        world.create(topic, 1).await;
        register_avro(&world, &format!("{topic}-value"), LETTER).await;
    }
    register_bundle(&world, "classified-key", 1).await;
    register_avro(&world, "letters-key", "\"string\"").await;
    let alias = SubjectConfig { alias: Some("classified-key".to_owned()), ..Default::default() };
    registry(&world).set_config("letters-key", alias).await.unwrap();
    add_acls(&world, [acl(Describe, Topic, "letters")]).await;
    let admin = Visitor::logged_in(&world, "admin").await;
    let alice = Visitor::logged_in(&world, "alice").await;
    for path in ["/schemas", "/schema?subject=letters-value"] {
        assert!(admin.json(path).await.to_string().contains("classified"));
        let page = alice.json(path).await.to_string();
        assert!(page.contains("letters-value") && !page.contains("classified"), "{page}");
    }
    for path in ["/schema", "/schema/diff"] {
        assert_eq!(alice.status(&format!("{path}?subject=classified-key")).await, 403);
        assert_eq!(alice.status(&format!("{path}?subject=letters-key")).await, 403);
    }
}
