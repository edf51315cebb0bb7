//! The schema registry on three nodes.

use crate::cluster::settings::resign;
use crate::cluster::world::{Cluster, MOMENT, Node, eventually};
use ottla_broker::registry::{
    Deletion, Registration, Registry, RegistryCode, SchemaBody, SubjectConfig, VersionChoice, Visibility,
};
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference};
use tokio::task::JoinSet;
use tokio::time::timeout;

fn registry(node: &Node) -> Registry {
    Registry::new(node.server.as_ref().unwrap().context())
}

fn record(name: &str, field: &str) -> Registration {
    let text = format!(r#"{{"type": "record", "name": "{name}", "fields": [{field}]}}"#).into();
    Registration { body: SchemaBody { text, ..Default::default() }, ..Default::default() }
}

fn with_default(number: i32) -> Registration {
    record("R", &format!(r#"{{"name": "a", "type": "int", "default": {number}}}"#))
}

#[tokio::test]
async fn every_change_passes_through_a_replica_and_every_node_sees_it_at_once() {
    let cluster = Cluster::new(&[]);
    let nodes = [cluster.node().await, cluster.node().await, cluster.node().await];
    let [leader, writer, reader] = nodes.each_ref().map(registry);
    writer.register(":.x:base", record("Base", "")).await.unwrap();
    let config = SubjectConfig {
        compatibility: Some(Compatibility::Full),
        normalize: Some(false),
        alias: Some(":.x:user".to_owned()),
        contract: ottla_broker::registry::Contract {
            default_metadata: Some(r#"{"properties":{"owner":"shop"}}"#.to_owned()),
            validate_fields: Some(true),
            ..Default::default()
        },
    };
    writer.set_config("short", config.clone()).await.unwrap();
    assert_eq!(reader.config("short", false).await.unwrap(), config);
    assert_eq!(
        writer.set_mode(":.x:", Mode::Import, false).await.unwrap_err().code,
        RegistryCode::NotPermitted
    );
    writer.set_mode(":.x:", Mode::Import, true).await.unwrap();

    let mut user = record("User", r#"{"name": "a", "type": "Base"}"#);
    user.body.references =
        vec![SchemaReference { name: "Base".to_owned(), subject: "base".to_owned(), version: 1 }];
    user.body.metadata = Some(r#"{"sensitive":["a"]}"#.to_owned());
    user.body.rule_set = Some("[]".to_owned());
    let guid = SchemaGuid([7; 16]);
    let user = Registration { id: Some(SchemaId(9)), version: Some(4), guid: Some(guid), ..user };
    let version = writer.register("short", user.clone()).await.unwrap();
    assert_eq!((version.version, version.schema.id.0, version.schema.guid), (4, 9, guid));
    assert_eq!(SchemaBody { text: user.body.text.clone(), ..version.schema.body.clone() }, user.body);
    for node in [&reader, &leader] {
        assert_eq!(node.version(":.x:user", VersionChoice::Latest, Visibility::Live).await.unwrap(), version);
        node.parsed(&node.schema(SchemaKey::Guid(guid), "").await.unwrap()).await.unwrap();
    }
    assert_eq!(writer.delete_mode(":.x:").await.unwrap(), Mode::Import);
    assert_eq!(
        writer.register("short", record("Other", "")).await.unwrap_err().code,
        RegistryCode::Incompatible
    );
    assert_eq!(writer.delete_version("short", VersionChoice::Latest, Deletion::Soft).await.unwrap(), 4);
    assert_eq!(writer.delete_subject("short", Deletion::Permanent).await.unwrap(), [4]);
    assert_eq!(reader.schema(SchemaKey::Guid(guid), "").await.unwrap_err().code, RegistryCode::NoSchema);
    assert_eq!(writer.delete_config("short").await.unwrap(), config);
    assert_eq!(reader.delete_config("short").await.unwrap_err().code, RegistryCode::NoConfig);
}

#[tokio::test]
async fn of_incompatible_registrations_on_three_nodes_one_passes() {
    let cluster = Cluster::new(&[]);
    let nodes = [cluster.node().await, cluster.node().await, cluster.node().await];
    let mut calls = JoinSet::new();
    for (number, registry) in nodes.iter().cycle().take(12).map(registry).enumerate() {
        calls.spawn(async move { registry.register("s", record(&format!("R{number}"), "")).await });
    }
    let refusals = calls.join_all().await.into_iter().filter_map(|result| Some(result.err()?.code));
    assert_eq!(refusals.collect::<Vec<_>>(), [RegistryCode::Incompatible; 11]);
}

#[tokio::test]
async fn no_call_shows_a_registration_before_it_is_durable() {
    let cluster = Cluster::new(&[]);
    let nodes = [cluster.node().await, cluster.node().await];
    let [leader, replica] = nodes.each_ref().map(registry);
    leader.register("s", record("R", "")).await.unwrap();
    nodes[0].gate.close();
    let registering = tokio::spawn(async move { leader.register("s", with_default(1)).await });
    let leader = registry(&nodes[0]);
    eventually(async || leader.counts().await.unwrap().versions == 2).await;
    let any_answer = async {
        tokio::select! {
            _ = leader.schema(SchemaKey::Id(SchemaId(2)), "") => {}
            _ = leader.versions("s", Visibility::Live) => {}
            _ = leader.register("s", with_default(1)) => {}
            _ = leader.look_up("s", with_default(1), Visibility::Live) => {}
            _ = replica.versions("s", Visibility::Live) => {}
        }
    };
    assert!(timeout(MOMENT, any_answer).await.is_err() && !registering.is_finished());
    nodes[0].gate.open();
    assert_eq!(registering.await.unwrap().unwrap().version, 2);
}

/// The leader has a change and cannot write it yet. Its connections end, and then the change becomes durable.
async fn with_lost_answer<T>(change: impl AsyncFnOnce(&Registry) -> T) -> (T, Vec<i32>) {
    let cluster = Cluster::new(&[]);
    let mut leader = cluster.node().await;
    let mut successor = cluster.node().await;
    let replica = cluster.node().await;
    let caller = registry(&replica);
    for number in 1..=3 {
        caller.register("s", with_default(number)).await.unwrap();
    }
    caller.delete_version("s", VersionChoice::Number(1), Deletion::Soft).await.unwrap();
    caller.set_mode("s", Mode::ReadWrite, false).await.unwrap();
    caller.contexts().await.unwrap();
    let before = registry(&leader).counts().await.unwrap();
    leader.gate.close();
    let takeover = async {
        eventually(async || registry(&leader).counts().await.unwrap() != before).await;
        replica.gate.close();
        leader.server.take().unwrap().stop().await;
        resign(&cluster, leader).await;
        cluster.promote(&mut successor).await;
        replica.gate.open();
    };
    let (answer, ()) = tokio::join!(change(&caller), takeover);
    (answer, caller.versions("s", Visibility::Live).await.unwrap_or_default())
}

#[tokio::test]
async fn a_change_whose_answer_is_lost_in_a_takeover_succeeds_once() {
    let registered =
        with_lost_answer(async |caller| caller.register("s", with_default(4)).await.map(|one| one.version));
    assert_eq!(registered.await, (Ok(4), vec![2, 3, 4]));
    let latest = with_lost_answer(async |caller| {
        caller.delete_version("s", VersionChoice::Latest, Deletion::Soft).await
    });
    assert_eq!(latest.await, (Ok(3), vec![2]));
    let first = VersionChoice::Number(1);
    let permanent =
        with_lost_answer(async |caller| caller.delete_version("s", first, Deletion::Permanent).await);
    assert_eq!(permanent.await, (Ok(1), vec![2, 3]));
    let whole = with_lost_answer(async |caller| caller.delete_subject("s", Deletion::Soft).await);
    assert_eq!(whole.await, (Ok(vec![2, 3]), vec![]));
    assert_eq!(with_lost_answer(async |caller| caller.delete_mode("s").await).await.0, Ok(Mode::ReadWrite));
}
