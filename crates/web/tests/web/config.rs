//! The pages of configuration keys.

use crate::web::actions::act;
use crate::web::world::World;
use ottla_client::Node;
use ottla_core::config::{Kind, TOPIC_KEYS, broker_keys, group_keys};
use ottla_wire::messages::IncrementalAlterConfigsRequest;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

#[tokio::test]
async fn a_value_names_its_source() {
    let world = World::with(&[("log.retention.hours", "1"), ("message.max.bytes", "5000")], false).await;
    act(&world, "create-topic", &[("name", "t"), ("configs", "cleanup.policy=compact")]).await;
    let configs = vec![AlterableConfig {
        name: "message.max.bytes".into(),
        value: Some("6000".into()),
        ..Default::default()
    }];
    let resources = vec![AlterConfigsResource { resource_type: 4, configs, ..Default::default() }];
    world
        .client
        .call(Node::Any, IncrementalAlterConfigsRequest { resources, ..Default::default() })
        .await
        .unwrap();
    for (path, name, value, source) in [
        ("/config", "num.partitions", "1", "default"),
        ("/config", "log.retention.hours", "1", "startup"),
        ("/config", "message.max.bytes", "6000", "dynamic"),
        ("/topics/t/config", "retention.ms", "3600000", "startup"),
        ("/topics/t/config", "max.message.bytes", "6000", "dynamic"),
        ("/topics/t/config", "cleanup.policy", "compact", "topic"),
    ] {
        let json = world.json(&format!("{path}?q={name}")).await;
        let key =
            json["sections"][0]["keys"].as_array().unwrap().iter().find(|key| key["name"] == name).unwrap();
        assert!(key["value"] == value && key["source"] == source, "{key}");
    }
}

#[tokio::test]
async fn every_key_is_listed_and_no_secret_is_shown() {
    let of_listener = "listener.name.x.plain.sasl.jaas.config";
    let secrets = broker_keys().into_iter().filter(|key| key.kind == Kind::Password).map(|key| key.name);
    let settings: Vec<_> = secrets.chain([of_listener]).map(|name| (name, "hunter2")).collect();
    let world = World::with(&settings, false).await;
    for path in ["/config", "/api/v1/config", "/reference/configs.html"] {
        let text = world.get(path).await.text;
        let names = broker_keys().into_iter().chain(group_keys()).map(|key| key.name);
        names
            .chain(TOPIC_KEYS.iter().map(|key| key.name))
            .for_each(|name| assert!(text.contains(name), "{name}"));
        assert!(!text.contains("hunter2"), "{path}");
        assert_eq!(text.contains(of_listener), !path.starts_with("/reference"));
    }
}
