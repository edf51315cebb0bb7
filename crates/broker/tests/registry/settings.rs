//! Configurations, aliases and modes.

use crate::registry::world::{Node, code, imported, record, text};
use ottla_broker::registry::RegistryCode::{InvalidSubject, NoConfig, NoMode, NoSubject, NotPermitted};
use ottla_broker::registry::VersionChoice::Latest;
use ottla_broker::registry::Visibility::Live;
use ottla_broker::registry::{Deletion, SubjectConfig};
use ottla_types::registry::Compatibility::{self, Backward, Forward, Full};
use ottla_types::registry::Mode;

fn alias(subject: &str) -> SubjectConfig {
    SubjectConfig { alias: Some(subject.to_owned()), ..Default::default() }
}

#[tokio::test]
async fn each_field_comes_from_the_subject_then_its_context_then_the_registry() {
    let node = Node::new().await;
    let level = async |scope| node.config(scope, true).await.unwrap().compatibility.unwrap();
    assert_eq!(node.config("", false).await.unwrap().compatibility, Some(Backward));
    assert_eq!(code(node.config(":.x:s", false).await), NoConfig);
    assert_eq!(code(node.delete_config("s").await), NoConfig);
    for (scope, given) in [("", Forward), (":.x:", Full), (":.x:s", Compatibility::None)] {
        node.set_level(scope, given).await;
        assert_eq!(level(":.x:s").await, given);
    }
    assert_eq!([level("s").await, level(":.x:t").await], [Forward, Full]);

    node.set_config(":.x:", SubjectConfig { normalize: Some(true), ..Default::default() }).await.unwrap();
    assert_eq!(node.config(":.x:s", true).await.unwrap().normalize, Some(true));
    assert_eq!(node.config(":.x:s", false).await.unwrap().normalize, None);
    for (scope, removed, next) in
        [(":.x:s", Compatibility::None, Full), (":.x:", Full, Forward), ("", Forward, Backward)]
    {
        assert_eq!(node.delete_config(scope).await.unwrap().compatibility, Some(removed));
        assert_eq!(level(":.x:s").await, next);
    }
}

#[tokio::test]
async fn an_alias_stands_for_another_subject_until_it_is_removed() {
    let node = Node::new().await;
    node.set_config(":.x:short", alias("long")).await.unwrap();
    assert_eq!(node.resolve(":.x:short").await.unwrap(), ":.x:long");
    let version = node.register(":.x:short", record(&[])).await.unwrap();
    assert_eq!(version.subject, ":.x:long");
    assert_eq!(node.version(":.x:short", Latest, Live).await.unwrap(), version);
    assert_eq!(node.look_up(":.x:short", record(&[]), Live).await.unwrap(), version);
    assert_eq!(node.versions(":.x:short", Live).await.unwrap(), [1]);
    assert_eq!(node.config(":.x:short", false).await.unwrap(), alias("long"));

    node.set_config(":.x:short", alias("")).await.unwrap();
    assert_eq!(code(node.versions(":.x:short", Live).await), NoSubject);
    assert_eq!(code(node.set_config("", alias("s")).await), InvalidSubject);
    assert_eq!(code(node.set_config("s", alias("a\n")).await), InvalidSubject);
}

#[tokio::test]
async fn a_read_only_subject_answers_for_what_it_has_and_changes_nothing() {
    let node = Node::new().await;
    node.add("s", record(&[])).await;
    assert_eq!(node.mode("", false).await.unwrap(), Mode::ReadWrite);
    assert_eq!(code(node.mode("s", false).await), NoMode);
    assert_eq!(code(node.delete_mode("s").await), NoMode);
    node.set_mode("", Mode::ReadOnly, false).await.unwrap();
    assert_eq!(node.mode("s", true).await.unwrap(), Mode::ReadOnly);
    assert_eq!(node.add("s", record(&[])).await, (1, 1));
    assert_eq!(code(node.register("s", text(r#""int""#)).await), NotPermitted);
    assert_eq!(code(node.delete_subject("s", Deletion::Soft).await), NotPermitted);
    assert_eq!(code(node.set_config("s", alias("t")).await), NotPermitted);

    node.set_mode("s", Mode::ReadWrite, false).await.unwrap();
    node.add("s", record(&["a:int=0"])).await;
    node.set_mode("", Mode::ReadOnlyOverride, false).await.unwrap();
    assert_eq!(code(node.register("s", record(&["b:int=0"])).await), NotPermitted);
    assert_eq!(node.delete_mode("").await.unwrap(), Mode::ReadOnlyOverride);
    node.add("s", record(&["b:int=0"])).await;
}

#[tokio::test]
async fn the_mode_import_needs_force_where_versions_live_and_an_id_for_each_schema() {
    let node = Node::new().await;
    node.add(":.x:s", record(&[])).await;
    assert_eq!(code(node.register("t", imported(record(&[]), 5, None)).await), NotPermitted);
    for scope in ["", ":.x:", ":.x:s"] {
        assert_eq!(code(node.set_mode(scope, Mode::Import, false).await), NotPermitted, "{scope}");
    }
    node.set_mode(":.y:", Mode::Import, false).await.unwrap();
    node.set_mode(":.x:", Mode::Import, true).await.unwrap();
    node.set_mode(":.x:", Mode::Import, false).await.unwrap();
    assert_eq!(code(node.register(":.x:t", record(&[])).await), NotPermitted);
    assert_eq!(node.add(":.x:s", record(&[])).await, (1, 1));
}
