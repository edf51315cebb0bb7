//! Copies configurations: of topics, groups and subscriptions to client metrics, and the defaults of the cluster.

use super::behaviour::{TIMESTAMP_DIFFERENCE, timestamp_limits};
use super::source::check;
use super::{Importer, topics};
use crate::failure::ImportFailure;
use ottla_client::{ClientError, Node};
use ottla_core::Shard;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget, TopicError};
use ottla_core::config::{Settings, TOPIC_KEYS, check_topic_config};
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::describe_configs_response::DescribeConfigsResult;
use ottla_wire::messages::{DescribeConfigsRequest, ListConfigResourcesRequest};
use ottla_wire::{ErrorCode, Versions};
use std::collections::BTreeMap;

const RESOURCES_AT_ONCE: usize = 100;

type Configs = BTreeMap<String, String>;

/// A type of resource, with its numbers in DescribeConfigs.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Kind {
    noun: &'static str,
    resource_type: i8,
    /// The `config_source` of values that were set on the resource itself.
    own_source: i8,
}

const TOPIC: Kind = Kind { noun: "topic", resource_type: 2, own_source: 1 };
const BROKER: Kind = Kind { noun: "broker", resource_type: 4, own_source: 2 };
const CLUSTER: Kind = Kind { noun: "the cluster", resource_type: 4, own_source: 3 };
const METRICS: Kind = Kind { noun: "metrics subscription", resource_type: 16, own_source: 7 };
const GROUP: Kind = Kind { noun: "group", resource_type: 32, own_source: 8 };

impl Kind {
    fn describe(self, name: &str) -> String {
        if self == CLUSTER { self.noun.to_owned() } else { format!("{} {name:?}", self.noun) }
    }

    fn change(self, name: &str, configs: &Configs) -> ConfigChange {
        let target = match self {
            TOPIC => ConfigTarget::Topic(name.to_owned()),
            GROUP => ConfigTarget::Group(name.to_owned()),
            METRICS => ConfigTarget::ClientMetrics(name.to_owned()),
            _ => ConfigTarget::ClusterDefault,
        };
        let ops = configs.iter().map(|(key, value)| (key.clone(), ConfigOp::Set(value.clone()))).collect();
        ConfigChange { target, replace: true, ops }
    }

    fn of_copy(self, shard: &Shard) -> BTreeMap<String, Configs> {
        let catalog = shard.catalog();
        match self {
            TOPIC => catalog.topics().map(|topic| (topic.name.clone(), topic.configs.clone())).collect(),
            GROUP => catalog.group_configs().clone(),
            METRICS => catalog.client_metrics().clone(),
            _ => BTreeMap::from([(String::new(), catalog.broker_configs().cluster_default().clone())]),
        }
    }
}

impl Importer {
    /// Copies all configurations but those of topics.
    pub(super) async fn copy_cluster_configs(&mut self) -> Result<(), ImportFailure> {
        for (kind, what) in [
            (CLUSTER, "the configuration of the cluster"),
            (GROUP, "the configurations of groups"),
            (METRICS, "the subscriptions to client metrics"),
        ] {
            let described = self.describe_all(kind).await;
            let Some(described) = self.report.optional(what, described)? else { continue };
            let mut wanted = self.target.read(move |shard| kind.of_copy(shard)).await?;
            wanted.values_mut().for_each(Configs::clear);
            for result in described {
                wanted.insert(result.resource_name.to_string(), self.own_values(kind, &result));
            }
            self.store_configs(kind, wanted).await?;
        }
        let described = self.source.client.retrying("the brokers", || self.describe_brokers()).await;
        let brokers = self.report.optional("the configurations of brokers", described)?.unwrap_or_default();
        for result in &brokers {
            for entry in result.configs.iter().filter(|entry| entry.config_source == BROKER.own_source) {
                let what = format!("{} of broker {}", &*entry.name, &*result.resource_name);
                self.report.leave_out(what, "it is specific to one machine");
            }
        }
        self.compare_broker(brokers.first().map_or(&[], |broker| &broker.configs)).await
    }

    pub(super) async fn copy_topic_configs(&mut self) -> Result<(), ImportFailure> {
        let names: Vec<_> = self.target.read(topics::of_copy).await?.into_keys().collect();
        let mut wanted = BTreeMap::new();
        for some in names.chunks(RESOURCES_AT_ONCE) {
            wanted.append(&mut self.topic_configs(some).await?);
        }
        self.store_configs(TOPIC, wanted).await
    }

    /// The configuration that makes each topic behave as it does in the source. This includes values inherited from the
    /// source's `server.properties`, because Ottla's own `retention.ms` default would otherwise delete older records.
    pub(super) async fn topic_configs(
        &mut self,
        names: &[String],
    ) -> Result<BTreeMap<String, Configs>, ImportFailure> {
        let defaults = self.defaults_of_copy().await?;
        // A start with other flags can replace a stored setting, so a copied topic must not rely on one.
        let dynamic = self.target.read(|shard| shard.catalog().broker_configs().cluster_default().clone());
        let without_stored = Settings::default().overlaid(&dynamic.await?);
        let is_needed = |(key, value): &(String, String)| {
            is_unlike_default(key, value, &defaults) || is_unlike_default(key, value, &without_stored)
        };
        let client = &self.source.client;
        let described =
            client.retrying("the configurations of topics", || self.describe(Node::Any, TOPIC, names)).await;
        let Some(described) = self.report.essential("the configurations of topics".to_owned(), described)?
        else {
            return self.unknown_configs(names.to_vec()).await;
        };
        let mut topics = BTreeMap::new();
        let mut refused = Vec::new();
        for result in described {
            let name = result.resource_name.to_string();
            let what = format!("the configuration of {}", TOPIC.describe(&name));
            if self.report.essential(what, check_result(TOPIC, &result))?.is_none() {
                refused.push(name);
                continue;
            }
            let mut configs = self.own_values(TOPIC, &result);
            let inherited = result.configs.iter().filter(|entry| entry.config_source != TOPIC.own_source);
            let inherited = inherited
                .filter_map(|entry| Some((entry.name.to_string(), entry.value.as_deref()?.to_owned())));
            let mut inherited = Configs::from_iter(inherited);
            inherited.extend(timestamp_limits(&result.configs, ""));
            configs.remove(TIMESTAMP_DIFFERENCE);
            for (key, value) in inherited.into_iter().filter(is_needed) {
                self.report.inherited.insert(format!("{key}={value}"));
                configs.insert(key, value);
            }
            configs.retain(|key, value| {
                let leave_out =
                    |error| self.report.leave_out(format!("{key} of {}", TOPIC.describe(&name)), error);
                check_topic_config(&defaults, key, value).map_err(leave_out).is_ok()
            });
            topics.insert(name, configs);
        }
        topics.extend(self.unknown_configs(refused).await?);
        Ok(topics)
    }

    /// If the source hides a topic's configuration, the copy keeps its current one. A new topic gets unlimited
    /// retention.
    async fn unknown_configs(&self, names: Vec<String>) -> Result<BTreeMap<String, Configs>, ImportFailure> {
        let of_topic = |shard: &Shard, name: &str| match shard.catalog().topic_named(name) {
            Some(topic) => topic.configs.clone(),
            None => Configs::from([("retention.ms".to_owned(), "-1".to_owned())]),
        };
        self.target
            .read(move |shard| names.into_iter().map(|name| (name.clone(), of_topic(shard, &name))).collect())
            .await
    }

    fn own_values(&mut self, kind: Kind, result: &DescribeConfigsResult) -> Configs {
        let mut configs = Configs::new();
        for entry in result.configs.iter().filter(|entry| entry.config_source == kind.own_source) {
            match &entry.value {
                // Kafka 4 sets this itself, and each start would warn that it has no effect.
                Some(value) if kind == CLUSTER && entry.name == *"min.insync.replicas" && *value == *"1" => {}
                Some(value) => drop(configs.insert(entry.name.to_string(), value.to_string())),
                None => {
                    let what = format!("{} of {}", &*entry.name, kind.describe(&result.resource_name));
                    self.report.leave_out(what, "the source does not reveal it");
                }
            }
        }
        configs
    }

    async fn store_configs(
        &mut self,
        kind: Kind,
        wanted: BTreeMap<String, Configs>,
    ) -> Result<(), ImportFailure> {
        let current = self.target.read(move |shard| kind.of_copy(shard)).await?;
        let differs = |name: &str, configs: &Configs| current.get(name).unwrap_or(&Configs::new()) != configs;
        for (name, mut configs) in wanted.into_iter().filter(|(name, configs)| differs(name, configs)) {
            if self.alter(kind.change(&name, &configs), true).await?.is_err() {
                configs = self.accepted_keys(kind, &name, configs).await?;
            }
            if differs(&name, &configs) {
                let altered = self.alter(kind.change(&name, &configs), false).await?;
                altered.map_err(|error| ImportFailure::new(format!("{}: {error}", kind.describe(&name))))?;
            }
        }
        Ok(())
    }

    /// Omits the keys that the copy rejects.
    async fn accepted_keys(
        &mut self,
        kind: Kind,
        name: &str,
        configs: Configs,
    ) -> Result<Configs, ImportFailure> {
        let mut accepted = Configs::new();
        for (key, value) in configs {
            accepted.insert(key.clone(), value);
            if let Err(error) = self.alter(kind.change(name, &accepted), true).await? {
                accepted.remove(&key);
                self.report.leave_out(format!("{key} of {}", kind.describe(name)), error);
            }
        }
        Ok(accepted)
    }

    async fn alter(
        &self,
        change: ConfigChange,
        validate_only: bool,
    ) -> Result<Result<(), TopicError>, ImportFailure> {
        Ok(self
            .target
            .submit(AlterConfigs { changes: vec![change], validate_only })
            .await?
            .into_iter()
            .collect())
    }

    async fn describe_all(&self, kind: Kind) -> Result<Vec<DescribeConfigsResult>, ClientError> {
        let describe = || async move {
            let names = if kind == CLUSTER { vec![String::new()] } else { self.resource_names(kind).await? };
            self.describe(Node::Any, kind, &names).await
        };
        self.source.client.retrying("the configurations of the source", describe).await
    }

    async fn resource_names(&self, kind: Kind) -> Result<Vec<String>, ClientError> {
        let request = ListConfigResourcesRequest {
            resource_types: vec![kind.resource_type].into(),
            ..Default::default()
        };
        let response = self.source.client.call_within(Node::Any, request, Versions::new(1, i16::MAX)).await?;
        check(response.error_code, "ListConfigResources", || CLUSTER.noun.to_owned())?;
        Ok(response.config_resources.iter().map(|resource| resource.resource_name.to_string()).collect())
    }

    async fn describe_brokers(&self) -> Result<Vec<DescribeConfigsResult>, ClientError> {
        let mut results = Vec::new();
        for broker in self.source.client.brokers().await? {
            if let Node::Id(id) = broker {
                results.extend(self.describe(broker, BROKER, &[id.to_string()]).await?);
            }
        }
        Ok(results)
    }

    /// Topics that do not exist are omitted. A topic's result may contain a non-retriable error.
    async fn describe(
        &self,
        node: Node,
        kind: Kind,
        names: &[String],
    ) -> Result<Vec<DescribeConfigsResult>, ClientError> {
        let resource = |name: &String| DescribeConfigsResource {
            resource_type: kind.resource_type,
            resource_name: name.as_str().into(),
            configuration_keys: None,
            ..Default::default()
        };
        let mut results = Vec::new();
        for some in names.chunks(RESOURCES_AT_ONCE) {
            let request = DescribeConfigsRequest {
                resources: some.iter().map(resource).collect(),
                ..Default::default()
            };
            results.extend(self.source.client.call(node, request).await?.results);
        }
        results.retain(|result| ErrorCode(result.error_code) != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        for result in &results {
            match check_result(kind, result) {
                Err(error) if kind == TOPIC && !error.is_retriable() => {}
                checked => checked?,
            }
        }
        Ok(results)
    }
}

fn check_result(kind: Kind, result: &DescribeConfigsResult) -> Result<(), ClientError> {
    check(result.error_code, "DescribeConfigs", || {
        format!("the configuration of {}", kind.describe(&result.resource_name))
    })
}

/// Whether a topic would behave differently without this value. This compares values rather than their sources, because
/// Kafka reports a value as a default even if it comes from a synonym such as `log.retention.hours`.
fn is_unlike_default(name: &str, value: &str, defaults: &Settings) -> bool {
    TOPIC_KEYS.iter().find(|key| key.has_effect && key.name == name).is_some_and(|key| {
        value != key.broker_key.and_then(|name| defaults.value(name)).as_deref().unwrap_or(key.default)
    })
}
