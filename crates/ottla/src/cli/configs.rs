//! Reads and changes the configuration of topics and brokers in a running cluster.

use super::failure::{Failure, refused};
use super::out::Out;
use ottla_client::{Client, Node};
use ottla_core::config::{TOPIC_KEYS, broker_key, broker_keys};
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use ottla_wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use ottla_wire::{ErrorCode, Text};
use serde_json::json;
use std::fmt;

/// Resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

#[derive(Clone, Copy)]
pub(super) enum Resource<'a> {
    Topic(&'a str),
    Broker(i32),
    /// The defaults of all brokers.
    Cluster,
}

pub(super) struct Setting {
    pub(super) name: String,
    /// None if the key has no value, or a secret one.
    pub(super) value: Option<String>,
    pub(super) source: &'static str,
    read_only: bool,
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name:?}"),
            Resource::Broker(id) => write!(f, "broker {id}"),
            Resource::Cluster => f.write_str("the cluster"),
        }
    }
}

impl Resource<'_> {
    /// The broker to ask, the resource type and the resource name.
    fn address(self) -> (Node, i8, Text) {
        match self {
            Resource::Topic(name) => (Node::Any, TOPIC, name.into()),
            Resource::Broker(id) => (Node::Id(id), BROKER, id.to_string().into()),
            Resource::Cluster => (Node::Any, BROKER, "".into()),
        }
    }

    /// Every key, sorted by name.
    pub(super) async fn describe(self, client: &Client) -> Result<Vec<Setting>, Failure> {
        let (node, resource_type, resource_name) = self.address();
        let resource = DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: None,
            ..Default::default()
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let mut result = client.call(node, request).await?.results.pop().unwrap_or_default();
        refused(result.error_code, "DescribeConfigs", || self.to_string(), result.error_message.as_deref())?;
        result.configs.sort_by(|a, b| a.name.cmp(&b.name));
        let settings = result.configs.iter().map(|config| Setting {
            name: config.name.to_string(),
            value: config.value.as_deref().map(str::to_owned),
            source: source_name(config.config_source),
            read_only: config.read_only,
        });
        Ok(settings.collect())
    }

    /// As `describe`, but fails if one of `names` is not a key.
    pub(super) async fn describe_with(
        self,
        client: &Client,
        names: &[String],
    ) -> Result<Vec<Setting>, Failure> {
        let settings = self.describe(client).await?;
        let known = || settings.iter().map(|setting| &setting.name);
        match names.iter().find(|name| known().all(|key| key != *name)) {
            Some(name) => Err(Failure::new(format!("{self} has no configuration key {name:?}"))
                .remedy("`ottla config` lists the keys.")
                .suggest(name, known())),
            None => Ok(settings),
        }
    }

    /// Brokers accept the deletion of any key, so the client has to detect a typo.
    pub(super) async fn check_deletions(self, client: &Client, names: &[String]) -> Result<(), Failure> {
        if !names.is_empty() {
            self.describe_with(client, names).await?;
        }
        Ok(())
    }

    /// Sets and deletes keys, all or none.
    pub(super) async fn alter(
        self,
        client: &Client,
        set: &[(String, String)],
        delete: &[String],
    ) -> Result<(), Failure> {
        let changes =
            set.iter().map(|(name, value)| (name, Some(value))).chain(delete.iter().map(|name| (name, None)));
        let configs = changes.clone().map(|(name, value)| AlterableConfig {
            name: name.as_str().into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.map(|value| value.as_str().into()),
            ..Default::default()
        });
        let (node, resource_type, resource_name) = self.address();
        let resource = AlterConfigsResource {
            resource_type,
            resource_name,
            configs: configs.collect(),
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        let result = client.call(node, request).await?.responses.pop().unwrap_or_default();
        refused(
            result.error_code,
            "IncrementalAlterConfigs",
            || self.to_string(),
            result.error_message.as_deref(),
        )
        .map_err(|failure| self.suggest_key(failure, changes.map(|(name, _)| name)))
    }

    /// Adds a similar key to a refusal, if one of `keys` is unknown.
    pub(super) fn suggest_key<'k>(
        self,
        failure: Failure,
        mut keys: impl Iterator<Item = &'k String>,
    ) -> Failure {
        if !matches!(failure.code(), Some(ErrorCode::INVALID_CONFIG | ErrorCode::INVALID_REQUEST)) {
            return failure;
        }
        let (unknown, known): (_, Vec<&str>) = match self {
            Resource::Topic(_) => (
                keys.find(|name| TOPIC_KEYS.iter().all(|key| key.name != *name)),
                TOPIC_KEYS.iter().map(|key| key.name).collect(),
            ),
            _ => (
                keys.find(|name| broker_key(name).is_none()),
                broker_keys().iter().map(|key| key.name).collect(),
            ),
        };
        match unknown {
            Some(name) => failure.suggest(name, known),
            None => failure,
        }
    }
}

fn source_name(source: i8) -> &'static str {
    match source {
        1 => "topic",
        2 => "broker",
        3 => "cluster",
        4 => "static",
        5 => "default",
        _ => "unknown",
    }
}

pub(super) fn print(settings: &[Setting], json: bool, out: &mut Out) -> Result<(), Failure> {
    let object = |Setting { name, value, source, read_only }: &Setting| {
        let dynamic = !read_only;
        json!({ "name": name, "value": value, "source": source, "dynamic": dynamic })
    };
    Ok(out.objects(
        json,
        &["name", "source", "dynamic", "value"],
        &settings.iter().map(object).collect::<Vec<_>>(),
    )?)
}
