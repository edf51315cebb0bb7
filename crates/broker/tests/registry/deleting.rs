//! Soft and permanent deletions.

use crate::registry::world::{Node, code, id, record};
use ottla_broker::registry::Deletion::{Permanent, Soft};
use ottla_broker::registry::RegistryCode::{
    NoConfig, NoSchema, NoSubject, NoVersion, SubjectNotSoftDeleted, SubjectSoftDeleted,
    VersionNotSoftDeleted, VersionSoftDeleted,
};
use ottla_broker::registry::VersionChoice::{Latest, Number};
use ottla_broker::registry::Visibility::{All, Deleted, Live};
use ottla_types::registry::Compatibility;

#[tokio::test]
async fn a_soft_deleted_version_is_hidden_and_its_id_resolves() {
    let node = Node::new().await;
    node.add("s", record(&[])).await;
    node.add("s", record(&["a:int=0"])).await;
    assert_eq!(node.versions("s", Deleted).await.unwrap(), [0; 0]);
    assert_eq!(code(node.delete_version("s", Number(2), Permanent).await), VersionNotSoftDeleted);
    assert_eq!(node.delete_version("s", Latest, Soft).await.unwrap(), 2);
    assert_eq!(code(node.delete_version("s", Number(2), Soft).await), VersionSoftDeleted);
    assert_eq!(code(node.delete_version("s", Number(3), Soft).await), NoVersion);
    for (visibility, numbers) in [(Live, &[1][..]), (All, &[1, 2]), (Deleted, &[2])] {
        assert_eq!(node.versions("s", visibility).await.unwrap(), numbers);
    }
    assert_eq!(node.names("", Deleted).await, [""; 0]);
    assert_eq!(code(node.version("s", Number(2), Live).await), NoVersion);
    assert_eq!(code(node.look_up("s", record(&["a:int=0"]), Live).await), NoSchema);
    let deleted = node.look_up("s", record(&["a:int=0"]), All).await.unwrap();
    assert!(deleted.is_deleted && deleted.schema == node.schema(id(2), "").await.unwrap());
    assert_eq!(node.uses(id(2), "", Live).await.unwrap(), []);

    assert_eq!(node.add("s", record(&["a:int=0"])).await, (3, 2));
    assert_eq!(node.delete_version("s", Number(2), Permanent).await.unwrap(), 2);
    assert_eq!(node.versions("s", All).await.unwrap(), [1, 3]);
    assert_eq!(node.schema(id(2), "").await.unwrap(), deleted.schema);
}

#[tokio::test]
async fn a_permanently_deleted_subject_starts_again_with_version_1_and_new_ids() {
    let node = Node::new().await;
    assert_eq!(code(node.delete_subject("s", Soft).await), NoSubject);
    node.set_level("s", Compatibility::None).await;
    node.add("s", record(&["a:int"])).await;
    node.add("s", record(&["b:int"])).await;
    node.add("other", record(&["a:int"])).await;
    assert_eq!(code(node.delete_subject("s", Permanent).await), SubjectNotSoftDeleted);
    assert_eq!(node.delete_subject("s", Soft).await.unwrap(), [1, 2]);
    assert_eq!(code(node.delete_subject("s", Soft).await), SubjectSoftDeleted);
    assert_eq!(code(node.versions("s", Live).await), NoSubject);
    assert_eq!([node.names("", Live).await, node.names("", Deleted).await], [["other"], ["s"]]);
    node.config("s", false).await.unwrap();

    assert_eq!(node.delete_subject("s", Permanent).await.unwrap(), [1, 2]);
    assert_eq!(code(node.versions("s", All).await), NoSubject);
    assert_eq!(code(node.config("s", false).await), NoConfig);
    assert_eq!(code(node.schema(id(2), "").await), NoSchema);
    node.schema(id(1), "").await.unwrap();
    assert_eq!(node.add("s", record(&["b:int"])).await, (1, 3));
}

#[tokio::test]
async fn a_subject_with_many_versions_is_deleted_whole() {
    let node = Node::new().await;
    node.set_level("s", Compatibility::None).await;
    for number in 0..600 {
        node.add("s", record(&[&format!("a{number}:int")])).await;
    }
    for deletion in [Soft, Permanent] {
        assert_eq!(node.delete_subject("s", deletion).await.unwrap(), Vec::from_iter(1..=600));
    }
    assert_eq!(node.counts().await.unwrap().schemas, 0);
}
