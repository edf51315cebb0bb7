//! Schemas that use other schemas.

use crate::registry::world::{Node, code, id, imported, named, text, using};
use ottla_broker::registry::Deletion::{Permanent, Soft};
use ottla_broker::registry::RegistryCode::{InvalidSchema, Referenced, TooLarge};
use ottla_broker::registry::VersionChoice::{Latest, Number};
use ottla_types::registry::{Compatibility, Mode, SchemaId, SchemaType};

#[tokio::test]
async fn references_are_transitive_relative_to_the_context_and_part_of_the_identity() {
    let node = Node::new().await;
    node.add("base", named("Base", &["a:string"])).await;
    node.add(":.x:base", named("Base", &["a:int"])).await;
    node.add(":.x:middle", using("Middle", "Base", "base", 1)).await;
    let top = node.register("top", using("Top", "Middle", ":.x:middle", -1)).await.unwrap();
    assert_eq!(top.schema.body.references[0].version, 1);
    let value = node.parsed(&top.schema).await.unwrap().decode(&[6]).unwrap();
    assert_eq!(value.to_string(), r#"{"used":{"used":{"a":3}}}"#);

    node.add("base", named("Base", &["a:string", "b:int=0"])).await;
    let first = node.add("user", using("User", "Base", "base", 1)).await;
    assert_eq!(node.add("user", using("User", "Base", "base", 2)).await, (2, first.1 + 1));
    assert_eq!(node.referenced_by("base", Number(1)).await.unwrap(), [SchemaId(first.1)]);
    assert_eq!(node.referenced_by(":.x:middle", Latest).await.unwrap(), [top.schema.id]);
}

#[tokio::test]
async fn a_reference_must_name_a_live_version_of_the_same_type() {
    let node = Node::new().await;
    node.add("base", named("Base", &[])).await;
    node.add("deleted", named("Base", &[])).await;
    node.delete_subject("deleted", Soft).await.unwrap();
    node.set_mode("json", Mode::Import, false).await.unwrap();
    let mut json = imported(text("{}"), 9, None);
    json.body.schema_type = SchemaType::Json;
    node.add("json", json).await;
    for (subject, version) in
        [("none", 1), ("none", -1), ("base", 2), ("base", 0), ("deleted", 1), ("json", 1), ("\n", 1)]
    {
        let error = node.register("s", using("User", "Base", subject, version)).await.unwrap_err();
        assert!(error.code == InvalidSchema && error.message.contains("reference"), "{error:?}");
    }
    let mut many = using("User", "Base", "base", 1);
    many.body.references = vec![many.body.references[0].clone(); 1001];
    assert_eq!(code(node.register("s", many).await), TooLarge);
}

#[tokio::test]
async fn a_version_is_deleted_only_after_those_that_refer_to_it() {
    let node = Node::new().await;
    node.add("base", named("Base", &[])).await;
    node.add("user", using("User", "Base", "base", 1)).await;
    let refusal = node.delete_version("base", Number(1), Soft).await.unwrap_err();
    assert!(refusal.code == Referenced && refusal.message.contains("subject 'user'"), "{refusal:?}");
    assert_eq!(code(node.delete_subject("base", Soft).await), Referenced);

    node.delete_subject("user", Soft).await.unwrap();
    assert_eq!(node.referenced_by("base", Latest).await.unwrap(), []);
    node.delete_subject("base", Soft).await.unwrap();
    assert_eq!(code(node.delete_subject("base", Permanent).await), Referenced);
    node.parsed(&node.schema(id(2), "").await.unwrap()).await.unwrap();
    node.delete_subject("user", Permanent).await.unwrap();
    node.delete_subject("base", Permanent).await.unwrap();
}

#[tokio::test]
async fn a_subject_that_refers_only_to_itself_can_be_deleted() {
    let node = Node::new().await;
    node.set_level("s", Compatibility::None).await;
    node.add("s", named("Base", &[])).await;
    node.add("s", using("User", "Base", "s", 1)).await;
    assert_eq!(code(node.delete_version("s", Number(1), Soft).await), Referenced);
    node.purge("s").await;
    assert_eq!(node.counts().await.unwrap().schemas, 0);
}
