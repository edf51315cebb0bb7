//! Ids, identity, compatibility, contexts, limits, and registrations at the same time.

use crate::registry::world::{Node, code, id, record, text};
use ottla_broker::Limits;
use ottla_broker::registry::RegistryCode::{
    Incompatible, InvalidSchema, InvalidSubject, InvalidVersion, NoSchema, NoSubject, NoVersion, TooLarge,
};
use ottla_broker::registry::VersionChoice::{Latest, Number};
use ottla_broker::registry::Visibility::{All, Live};
use ottla_broker::registry::{Deletion, Registration, SubjectConfig, SubjectFilter};
use ottla_registry_formats::framing::SchemaKey;
use ottla_store::MemoryMedium;
use ottla_types::registry::{Compatibility, SchemaId};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

#[tokio::test]
async fn an_id_belongs_to_the_printed_schema_and_is_shared_between_subjects() {
    let node = Node::new().await;
    assert_eq!(node.add("a", text(r#"{ "type": "string" }"#)).await, (1, 1));
    assert_eq!(node.add("a", text(r#""string""#)).await, (1, 1));
    assert_eq!(node.add("a", text(r#""bytes""#)).await, (2, 2));
    assert_eq!(node.add("b", text(r#"{"type":"bytes"}"#)).await, (1, 2));
    let mut described = text(r#""bytes""#);
    described.body.metadata = Some(r#"{"tags":{}}"#.to_owned());
    assert_eq!(node.add("b", described.clone()).await, (2, 3));
    assert_eq!(node.schema(id(3), "").await.unwrap().body, described.body);

    let schema = node.schema(id(1), "").await.unwrap();
    assert_eq!(&*schema.body.text, r#""string""#);
    assert_eq!(node.schema(SchemaKey::Guid(schema.guid), "").await.unwrap(), schema);
    let uses = node.uses(id(2), "", Live).await.unwrap();
    assert_eq!(uses.iter().map(|one| (&*one.subject, one.version)).collect::<Vec<_>>(), [("a", 2), ("b", 1)]);
    assert_eq!(node.version_with(id(2), "b").await.unwrap().as_ref(), Some(&uses[1]));
    assert_eq!(node.version_with(id(1), "b").await.unwrap(), None);
    assert_eq!(node.look_up("b", text(r#"{"type": "bytes"}"#), Live).await.unwrap(), uses[1]);
    assert_eq!(node.version("a", Latest, Live).await.unwrap(), uses[0]);
    let counts = node.counts().await.unwrap();
    assert_eq!([counts.subjects, counts.versions, counts.schemas], [2, 4, 3]);
}

#[tokio::test]
async fn what_is_missing_or_invalid_has_its_code() {
    let node = Node::new().await;
    node.add("a", record(&[])).await;
    assert_eq!(code(node.versions("b", All).await), NoSubject);
    assert_eq!(code(node.version("b", Latest, Live).await), NoSubject);
    assert_eq!(code(node.look_up("b", record(&[]), Live).await), NoSubject);
    assert_eq!(code(node.version("a", Number(2), Live).await), NoVersion);
    assert_eq!(code(node.version("a", Number(0), Live).await), InvalidVersion);
    assert_eq!(code(node.look_up("a", text(r#""int""#), Live).await), NoSchema);
    assert_eq!(code(node.schema(id(2), "").await), NoSchema);
    assert_eq!(code(node.uses(id(2), "", All).await), NoSchema);
    assert_eq!(code(node.register("a", text("{")).await), InvalidSchema);
    assert_eq!(
        code(node.register("b", Registration { version: Some(2), ..record(&[]) }).await),
        InvalidSchema
    );
    for subject in ["", ":.x:", "a\nb", ":.\u{1b}:a", ":.::.x:a", ":*:a", &"a".repeat(1025)] {
        assert_eq!(code(node.register(subject, record(&[])).await), InvalidSubject, "{subject:?}");
    }
    // The second exceeds half a segment of this log.
    for bytes in [5 << 20, 600 << 10] {
        let large = text(&format!(r#"{{"type":"fixed","name":"F","size":1,"doc":"{}"}}"#, "x".repeat(bytes)));
        assert_eq!(code(node.register("b", large).await), TooLarge);
    }
    assert_eq!(node.names(":*:", All).await, ["a"]);
}

#[tokio::test]
async fn normalization_is_asked_for_by_the_request_or_by_the_configuration() {
    let node = Node::new().await;
    let one = || text(r#"{"type":"string","a":"1","b":"2"}"#);
    let other = || text(r#"{"type":"string","b":"2","a":"1"}"#);
    assert_ne!(node.add("plain", one()).await, node.add("plain", other()).await);
    let normalized = |request| Registration { normalize: true, ..request };
    assert_eq!(node.add("asked", normalized(other())).await, node.add("asked", normalized(one())).await);
    assert_eq!(node.look_up("asked", normalized(other()), Live).await.unwrap().version, 1);
    node.set_config("", SubjectConfig { normalize: Some(true), ..Default::default() }).await.unwrap();
    assert_eq!(node.add("configured", other()).await, node.add("configured", one()).await);
}

#[tokio::test]
async fn each_level_compares_in_its_directions_with_its_versions() {
    let node = Node::new().await;
    // The versions have the fields `a`, and then `b`; `b` has a default.
    let candidates = [
        ("reads nothing", record(&["c:int"])),
        ("needs b", record(&["a:int=0", "b:int"])),
        ("lacks a", record(&["b:int=0"])),
        ("widens b", record(&["a:int=0", "b:long=0"])),
        ("adds a default", record(&["a:int=0", "b:int=0", "c:int=0"])),
    ];
    let expected = [
        (Compatibility::None, [true, true, true, true, true]),
        (Compatibility::Backward, [false, true, true, true, true]),
        (Compatibility::BackwardTransitive, [false, false, true, true, true]),
        (Compatibility::Forward, [true, true, true, false, true]),
        (Compatibility::ForwardTransitive, [false, true, false, false, true]),
        (Compatibility::Full, [false, true, true, false, true]),
        (Compatibility::FullTransitive, [false, false, false, false, true]),
    ];
    for (level, verdicts) in expected {
        for ((title, candidate), passes) in candidates.iter().zip(verdicts) {
            let subject = &format!("{level} {title}");
            node.add(subject, record(&["a:int"])).await;
            node.add(subject, record(&["a:int=0", "b:int=0"])).await;
            node.set_level(subject, level).await;
            assert_eq!(
                node.check(subject, candidate.clone(), None).await.unwrap().is_empty(),
                passes,
                "{subject}"
            );
            let refusal = node.register(subject, candidate.clone()).await.err();
            assert_eq!(refusal.map(|error| error.code), (!passes).then_some(Incompatible), "{subject}");
        }
    }
}

#[tokio::test]
async fn a_check_names_its_reasons_and_ignores_soft_deleted_versions() {
    let node = Node::new().await;
    let needs_b = || record(&["b:int"]);
    assert_eq!(node.check("s", needs_b(), Some(Latest)).await.unwrap(), [""; 0]);
    node.add("s", record(&[])).await;
    node.add("s", record(&["b:int=0"])).await;
    assert_eq!(node.check("s", needs_b(), Some(Latest)).await.unwrap(), [""; 0]);
    let reasons = node.check("s", needs_b(), Some(Number(1))).await.unwrap();
    assert!(reasons[0].starts_with("READER_FIELD_MISSING_DEFAULT_VALUE") && reasons[0].contains("version 1"));
    assert_eq!(code(node.check("s", needs_b(), Some(Number(3))).await), NoVersion);
    assert_eq!(code(node.check("s", text("{"), None).await), InvalidSchema);

    node.set_level("s", Compatibility::BackwardTransitive).await;
    assert!(node.register("s", needs_b()).await.unwrap_err().message.contains(&reasons[0]));
    node.delete_version("s", Number(1), Deletion::Soft).await.unwrap();
    assert_eq!(node.add("s", needs_b()).await, (3, 3));
}

#[tokio::test]
async fn comparisons_end_at_the_time_limit_and_a_known_text_needs_none() {
    let node = Node::on(
        Arc::new(MemoryMedium::new()),
        Limits { max_work_time: Duration::ZERO, ..Default::default() },
    )
    .await;
    node.add("s", text(r#""int""#)).await;
    assert_eq!(code(node.register("s", text(r#""long""#)).await), TooLarge);
    assert_eq!(node.add("s", text(r#""int""#)).await, (1, 1));
}

#[tokio::test]
async fn each_context_has_its_own_ids_and_an_id_without_one_is_found_in_any() {
    let node = Node::new().await;
    assert_eq!(node.add("a", text(r#""int""#)).await, (1, 1));
    assert_eq!(node.add(":.x:b", text(r#""string""#)).await, (1, 1));
    assert_eq!(node.add(":.x:a", text(r#""int""#)).await, (1, 2));
    assert_eq!(node.add(":.:a", text(r#""int""#)).await, (1, 1));
    assert_eq!(node.contexts().await.unwrap(), [".", ".x"]);
    for (number, subject, context) in
        [(1, "", "."), (1, "a", "."), (1, "b", ".x"), (1, "c", "."), (1, ":.x:", ".x"), (2, "", ".x")]
    {
        assert_eq!(node.schema(id(number), subject).await.unwrap().context, context, "{number} {subject}");
    }
    assert_eq!(code(node.schema(id(2), ":.:a").await), NoSchema);
    assert_eq!(code(node.schema(id(1), ":.y:").await), NoSchema);
    assert_eq!(
        [node.max_id("a").await.unwrap(), node.max_id(":.x:").await.unwrap()],
        [SchemaId(1), SchemaId(2)]
    );

    let guid = SchemaKey::Guid(node.schema(id(1), "").await.unwrap().guid);
    assert!(node.uses(guid, "", Live).await.unwrap().iter().map(|one| &one.subject).eq(["a", ":.x:a"]));
    assert_eq!(node.names("", Live).await, ["a"]);
    assert_eq!(node.names(":.x:", Live).await, [":.x:a", ":.x:b"]);
    assert_eq!(node.names(":*:a", Live).await, [":.x:a", "a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn of_concurrent_registrations_all_equal_ones_pass_and_one_of_incompatible_ones() {
    let node = Arc::new(Node::new().await);
    let all_at_once = async |subject: &'static str, field: fn(usize) -> String| {
        let mut calls = JoinSet::new();
        for number in 0..40 {
            let node = Arc::clone(&node);
            calls.spawn(async move { node.register(subject, record(&[&field(number)])).await });
        }
        let results = calls.join_all().await.into_iter();
        let mut results: Vec<_> =
            results.map(|result| result.map(|one| one.version).map_err(|error| error.code)).collect();
        results.sort_by_key(|result| result.unwrap_or(0));
        results
    };
    assert_eq!(all_at_once("equal", |_| "a:int".to_owned()).await, [Ok(1); 40]);
    let incompatible = all_at_once("incompatible", |number| format!("a{number}:int")).await;
    assert_eq!(incompatible, [&[Err(Incompatible); 39][..], &[Ok(1)]].concat());
    let compatible = all_at_once("compatible", |number| format!("a{number}:int=0")).await;
    assert_eq!(compatible, (1..=40).map(Ok).collect::<Vec<_>>());
}

#[tokio::test]
async fn lists_that_take_several_pieces_are_whole_and_sorted() {
    let node = Node::new().await;
    let names: Vec<String> = (0..1100).map(|number| format!("s{number:04}")).collect();
    for name in &names {
        node.add(name, text(r#""int""#)).await;
    }
    node.add("s1023", text(r#""long""#)).await;
    assert_eq!(node.names("s", Live).await, names);
    assert_eq!(node.names(":*:s109", Live).await, names[1090..]);
    assert!(node.uses(id(1), "", Live).await.unwrap().iter().map(|one| &one.subject).eq(&names));
    let all = node.list(&SubjectFilter::default(), None).await.unwrap();
    assert_eq!((all.len(), &*all[1024].subject, all[1024].version), (1101, "s1023", 2));
    let latest = node.list(&SubjectFilter::default(), Some(Latest)).await.unwrap();
    assert_eq!(latest, [&all[..1023], &all[1024..]].concat());
}
