//! What was answered is there after a power failure, and in a backup.

use crate::registry::world::{Node, named, record, using};
use ottla_broker::Limits;
use ottla_broker::registry::{Deletion, SubjectFilter, SubjectVersion, VersionChoice, Visibility};
use ottla_store::testing::FaultMedium;
use ottla_store::{Medium, MemoryMedium, back_up};
use ottla_types::registry::Compatibility;
use std::sync::Arc;

async fn all(node: &Node) -> Vec<SubjectVersion> {
    node.list(&SubjectFilter { prefix: ":*:".to_owned(), visibility: Visibility::All }, None).await.unwrap()
}

#[tokio::test]
async fn a_power_failure_and_a_backup_keep_the_snapshot_and_the_log_after_it() {
    let medium = FaultMedium::new(1);
    let node = Node::on(Arc::new(medium.clone()), Limits::default()).await;
    for context in [":.snapshot:", ":.log:"] {
        let subject = |name| format!("{context}{name}");
        node.set_level(context, Compatibility::Full).await;
        node.add(&subject("base"), named("Base", &[])).await;
        node.add(&subject("user"), using("User", "Base", "base", 1)).await;
        node.delete_subject(&subject("user"), Deletion::Soft).await.unwrap();
        node.add(&subject("gone"), record(&[])).await;
        node.purge(&subject("gone")).await;
        if context == ":.snapshot:" {
            node.host.snapshot().await.unwrap();
        }
    }
    let expected = all(&node).await;
    let source: Arc<dyn Medium> = Arc::new(medium.clone());
    let backup = MemoryMedium::new();
    back_up(&source, &backup, &mut |_| {}).unwrap();
    for copy in [Arc::new(backup) as Arc<dyn Medium>, Arc::new(medium.crash())] {
        let node = Node::on(copy, Limits::default()).await;
        assert_eq!(all(&node).await, expected);
        for context in [":.snapshot:", ":.log:"] {
            assert_eq!(node.config(context, false).await.unwrap().compatibility, Some(Compatibility::Full));
            assert_eq!(node.add(&format!("{context}user"), using("User", "Base", "base", 1)).await, (2, 2));
            assert_eq!(
                node.referenced_by(&format!("{context}base"), VersionChoice::Latest).await.unwrap().len(),
                1
            );
            assert_eq!(node.add(&format!("{context}gone"), record(&[])).await, (1, 4));
        }
    }
}
