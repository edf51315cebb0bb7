//! Metadata and rules: what a version inherits, what finds it, and the settings for them.

use crate::registry::world::{Node, code, record, text};
use ottla_broker::registry::RegistryCode::{Incompatible, NoConfig, NoSchema};
use ottla_broker::registry::{Contract, Registration, SubjectConfig, Visibility};

const MASK: &str = r#"{"domainRules":[{"name":"mask"}]}"#;
const OWNER: &str = r#"{"properties":{"owner":"shop"}}"#;

fn with(mut request: Registration, metadata: Option<&str>, rule_set: Option<&str>) -> Registration {
    request.body.metadata = metadata.map(str::to_owned);
    request.body.rule_set = rule_set.map(str::to_owned);
    request
}

fn properties(fields: &[&str], properties: &str) -> Registration {
    with(record(fields), Some(&format!(r#"{{"properties":{{{properties}}}}}"#)), None)
}

async fn configure(node: &Node, scope: &str, contract: Contract) {
    node.set_config(scope, SubjectConfig { contract, ..Default::default() }).await.unwrap();
}

#[tokio::test]
async fn a_default_serializer_neither_removes_the_rules_nor_misses_the_version() {
    let node = Node::new().await;
    let first = node.add("s", with(record(&["a:int"]), Some(OWNER), Some(MASK))).await;
    assert_eq!(node.add("s", record(&["a:int"])).await, first);
    assert_eq!(node.look_up("s", record(&["a:int"]), Visibility::Live).await.unwrap().version, 1);
    let other_owner = properties(&["a:int"], r#""owner":"bank""#);
    assert_eq!(code(node.look_up("s", other_owner, Visibility::Live).await), NoSchema);

    let second = node.register("s", record(&["a:int", "b:int=0"])).await.unwrap().schema.body;
    assert_eq!([second.metadata.as_deref(), second.rule_set.as_deref()], [Some(OWNER), Some(MASK)]);
    assert_eq!(node.add("s", record(&["a:int"])).await, first, "a producer with the old schema");

    let cleared = node.register("s", with(text(""), None, Some("{}"))).await.unwrap();
    assert_eq!((cleared.version, &cleared.schema.body.text), (3, &second.text));
    assert_eq!(
        [cleared.schema.body.metadata.as_deref(), cleared.schema.body.rule_set.as_deref()],
        [Some(OWNER), None]
    );
}

#[tokio::test]
async fn defaults_and_overrides_are_merged_around_what_a_version_brings() {
    let node = Node::new().await;
    let some = |json: &str| Some(json.to_owned());
    let defaults = Contract {
        default_metadata: some(r#"{"properties":{"a":"default","b":"default"},"sensitive":["a"]}"#),
        default_rule_set: some(r#"{"domainRules":[{"expr":"default","name":"one"},{"name":"two"}]}"#),
        ..Default::default()
    };
    configure(&node, "", defaults).await;
    let overrides = Contract {
        override_metadata: some(r#"{"properties":{"c":"override"}}"#),
        override_rule_set: some(MASK),
        ..Default::default()
    };
    configure(&node, "s", overrides.clone()).await;
    let request = with(
        record(&["a:int"]),
        Some(r#"{"properties":{"b":"own","c":"own"},"sensitive":["a","b"]}"#),
        Some(r#"{"domainRules":[{"expr":"own","name":"one"}]}"#),
    );
    let body = node.register("s", request.clone()).await.unwrap().schema.body;
    assert_eq!(
        body.metadata,
        some(r#"{"properties":{"a":"default","b":"own","c":"override"},"sensitive":["a","b"]}"#)
    );
    assert_eq!(
        body.rule_set,
        some(r#"{"domainRules":[{"expr":"own","name":"one"},{"name":"two"},{"name":"mask"}]}"#)
    );
    assert_eq!(node.look_up("s", request.clone(), Visibility::Live).await.unwrap().version, 1);
    assert_eq!(node.add("s", request).await.0, 1);

    assert_eq!(node.config("s", false).await.unwrap().contract, overrides);
    assert!(node.config("s", true).await.unwrap().contract.default_metadata.is_some());
    node.purge("s").await;
    assert_eq!(code(node.config("s", false).await), NoConfig);
}

#[tokio::test]
async fn only_versions_of_one_compatibility_group_are_compared() {
    let node = Node::new().await;
    configure(&node, "s", Contract { compatibility_group: Some("major".to_owned()), ..Default::default() })
        .await;
    node.add("s", properties(&["a:int"], r#""major":"1""#)).await;
    assert_eq!(code(node.register("s", record(&["a:string"])).await), Incompatible);
    assert_eq!(node.add("s", properties(&["a:string"], r#""major":"2""#)).await.0, 2);
    assert_eq!(node.add("s", properties(&["a:long"], r#""major":"1""#)).await.0, 3);
    let reasons = node.check("s", properties(&["a:long"], r#""major":"2""#), None).await.unwrap();
    assert!(reasons[0].contains("version 2"), "{reasons:?}");
}

#[tokio::test]
async fn reserved_names_are_enforced_if_fields_are_validated() {
    let node = Node::new().await;
    let reserved = r#""confluent:reserved":"old, older""#;
    node.add("unchecked", properties(&["old:int"], reserved)).await;
    configure(&node, "", Contract { validate_fields: Some(true), ..Default::default() }).await;
    node.add("s", properties(&["a:int"], reserved)).await;
    for (request, reason) in [
        (record(&["a:int", "older:int=0"]), "FIELD_CONFLICTS_WITH_RESERVED_FIELD"),
        (properties(&["a:int"], r#""confluent:reserved":"old""#), "RESERVED_FIELD_REMOVED"),
    ] {
        let error = node.register("s", request).await.unwrap_err();
        assert!(error.code == Incompatible && error.message.contains(reason), "{error}");
    }
}
