//! The mode IMPORT.

use crate::registry::world::{Node, code, id, imported, named, record, text, using};
use ottla_broker::registry::RegistryCode::{IdMismatch, Incompatible, InvalidSchema, NotPermitted};
use ottla_broker::registry::VersionChoice::Number;
use ottla_broker::registry::Visibility::Live;
use ottla_broker::registry::{Deletion, Registration};
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::{Mode, SchemaGuid};
use std::sync::Arc;

async fn importing() -> Node {
    let node = Node::new().await;
    node.set_mode("", Mode::Import, false).await.unwrap();
    node
}

#[tokio::test]
async fn an_import_keeps_ids_versions_and_guids_and_can_be_repeated() {
    let node = importing().await;
    let guid = Some(SchemaGuid([7; 16]));
    for _ in 0..2 {
        assert_eq!(
            node.add("s", Registration { guid, ..imported(record(&["a:int"]), 40, Some(7)) }).await,
            (7, 40)
        );
        assert_eq!(node.add("s", imported(record(&["b:int"]), 20, Some(3))).await, (3, 20));
        assert_eq!(node.add("s", imported(record(&["c:int"]), 30, None)).await, (8, 30));
        assert_eq!(node.add("t", imported(record(&["c:int"]), 31, None)).await, (1, 31));
    }
    assert_eq!(node.schema(SchemaKey::Guid(SchemaGuid([7; 16])), "").await.unwrap().id.0, 40);
    node.delete_version("s", Number(3), Deletion::Soft).await.unwrap();
    assert_eq!(node.add("s", imported(record(&["b:int"]), 20, Some(3))).await, (3, 20));

    assert_eq!(code(node.register("u", imported(record(&[]), 40, None)).await), NotPermitted);
    assert_eq!(code(node.register("s", imported(record(&[]), 50, Some(7))).await), NotPermitted);
    assert_eq!(
        code(node.register("u", Registration { guid, ..imported(record(&[]), 50, None) }).await),
        NotPermitted
    );
    assert_eq!(code(node.register("s", imported(record(&["a:int"]), 50, Some(7))).await), IdMismatch);
    assert_eq!(node.versions("s", Live).await.unwrap(), [3, 7, 8]);

    node.delete_mode("").await.unwrap();
    assert_eq!(node.add("t", record(&["c:int"])).await, (1, 31));
    assert_eq!(node.add("s", record(&[])).await, (9, 41));
}

#[tokio::test]
async fn what_another_registry_has_accepted_is_stored_and_found() {
    let node = importing().await;
    let wrong_default = || record(&[r#"a:int="text""#]);
    node.add("lenient", imported(wrong_default(), 1, None)).await;
    node.add("broken", imported(text("no { schema"), 2, None)).await;
    node.delete_mode("").await.unwrap();

    assert_eq!(node.add("lenient", wrong_default()).await, (1, 1));
    assert_eq!(node.add("lenient", record(&["a:long"])).await, (2, 3));
    let broken = node.look_up("broken", text("no { schema"), Live).await.unwrap();
    assert_eq!(node.register("broken", text("no { schema")).await.unwrap(), broken);
    assert_eq!(code(node.parsed(&broken.schema).await), InvalidSchema);
    assert_eq!(code(node.register("broken", record(&[])).await), Incompatible);
}

#[tokio::test]
async fn a_reference_may_be_imported_later_but_not_as_a_cycle() {
    let node = importing().await;
    let user = || imported(using("User", "Base", "base", 1), 2, Some(1));
    let schema = node.register("user", user()).await.unwrap().schema;
    assert_eq!(code(node.parsed(&schema).await), InvalidSchema);
    let cycle = imported(using("Base", "User", "user", 1), 1, Some(1));
    assert_eq!(code(node.register("base", cycle).await), InvalidSchema);
    node.add("base", imported(named("Base", &[]), 1, Some(1))).await;
    node.parsed(&schema).await.unwrap();
    assert_eq!(node.add("user", user()).await, (1, 2));
}

#[tokio::test]
async fn the_cache_never_gives_the_schema_that_had_the_id_before() {
    let node = importing().await;
    for (kind, value) in [("int", "1"), ("string", r#""x""#)] {
        // The text, the references and the id of the user are the same both times.
        node.add("base", imported(named("Base", &[&format!("a:{kind}")]), 1, Some(1))).await;
        node.add("user", imported(using("User", "Base", "base", 1), 2, Some(1))).await;
        let parsed = async || node.parsed(&node.schema(id(2), "").await.unwrap()).await.unwrap();
        assert!(Arc::ptr_eq(&parsed().await, &parsed().await));
        let decoded = parsed().await.decode(if kind == "int" { b"\x02" } else { b"\x02x" }).unwrap();
        assert_eq!(decoded["used"]["a"].to_string(), value);
        node.purge("user").await;
        node.purge("base").await;
    }
}
