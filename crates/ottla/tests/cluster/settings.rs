//! The settings that must be equal on all nodes.

use crate::cluster::world::{Cluster, Node};
use ottla_core::nodes::BASE_LEVEL;
use ottla_wire::messages::UpdateFeaturesRequest;
use ottla_wire::messages::update_features_request::FeatureUpdateKey;

const AUTHORIZER: (&str, &str) =
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
const SASL: [(&str, &str); 3] = [
    ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    (
        "sasl.jaas.config",
        r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="hunter2";"#,
    ),
];
const VERSION: &str = "ottla.cluster.settings.version";

/// Why a node with these settings does not start. It must not have written anything.
fn refusal(cluster: &Cluster, settings: &[(&'static str, &'static str)]) -> String {
    let other = Cluster { bucket: cluster.bucket.clone(), ..Cluster::new(settings) };
    let seals = || {
        other.bucket.with_objects(|objects| objects.values().filter(|one| one.starts_with(b"OTSEAL")).count())
    };
    let before = seals();
    let refusal = other.start_host(other.bucket.client()).unwrap_err().to_string();
    assert_eq!(seals(), before, "the node has claimed the log");
    refusal
}

/// Stops the leader, and waits until it has sealed the log, so that any node could claim it at once.
pub(crate) async fn resign(cluster: &Cluster, leader: Node) {
    let resignations = || {
        cluster
            .bucket
            .with_objects(|objects| objects.values().filter(|one| one.starts_with(b"OTSEAL\0\x01")).count())
    };
    let before = resignations();
    drop(leader);
    crate::cluster::world::eventually(async || resignations() > before).await;
}

pub(crate) async fn raise_level(node: &Node, level: i16) -> Option<String> {
    let update =
        FeatureUpdateKey { feature: "ottla.level".into(), max_version_level: level, ..Default::default() };
    let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
    node.connect().await.call(&request, 2).await.error_message.as_ref().map(String::from)
}

#[tokio::test]
async fn a_node_with_other_security_settings_neither_joins_nor_claims_and_names_the_key() {
    let cluster = Cluster::new(&[&SASL[..], &[AUTHORIZER]].concat());
    let leader = cluster.node().await;
    drop(cluster.node().await);
    assert!(refusal(&cluster, &SASL).contains("authorizer.class.name (the default on the node"));
    resign(&cluster, leader).await;
    assert!(refusal(&cluster, &[]).contains(r#"listeners ("PLAINTEXT:PLAINTEXT" on the node"#));
    let other_password =
        ("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required;");
    assert!(refusal(&cluster, &[SASL[0], SASL[1], other_password, AUTHORIZER]).contains("sasl.jaas.config"));
    let too_old = [&cluster.settings[..], &[("ottla.cluster.level.max", "11")]].concat();
    assert!(refusal(&cluster, &too_old).contains("ottla.cluster.level.max"));
    let has_password = |object: &[u8]| object.windows(7).any(|bytes| bytes == b"hunter2");
    assert!(!cluster.bucket.with_objects(|objects| objects.values().any(|object| has_password(object))));
}

#[tokio::test]
async fn a_change_with_a_new_version_rolls_and_then_the_old_settings_are_refused() {
    let new = [("num.partitions", "3"), (VERSION, "1")];
    let mut cluster = Cluster::new(&[]);
    let old_leader = cluster.node().await;
    cluster.settings = new.to_vec();
    let mut changed = cluster.node().await;
    assert!(refusal(&cluster, &[("num.partitions", "4"), (VERSION, "1")]).contains("num.partitions"));

    // A node with the old settings may still restart.
    cluster.settings.clear();
    let restarted = cluster.node().await;
    old_leader.wait_for_brokers(&[1, 2, 3]).await;
    drop(restarted);
    old_leader.wait_for_brokers(&[1, 2]).await;

    cluster.settings = new.to_vec();
    drop(old_leader);
    cluster.promote(&mut changed).await;
    assert!(refusal(&cluster, &[]).contains("ottla.cluster.settings.version is 0 on the node and 1"));
    cluster.node().await;
}

#[tokio::test]
async fn c_37_a_node_does_not_join_below_the_base_level_but_raises_a_cluster_that_nobody_leads() {
    let mut cluster = Cluster { max_level: Some(BASE_LEVEL - 1), ..Cluster::new(&[]) };
    let old = cluster.node().await;
    cluster.max_level = None;
    let refusal = cluster.refusal().await;
    assert!(refusal.contains("at level 10") && refusal.contains("`ottla cluster level 11`"), "{refusal}");
    old.wait_for_brokers(&[1]).await;

    resign(&cluster, old).await;
    let nodes = [cluster.node().await, cluster.node().await];
    for node in &nodes {
        assert_eq!(node.host.read(|shard, _| shard.nodes().level()).await.unwrap(), BASE_LEVEL);
    }
}
