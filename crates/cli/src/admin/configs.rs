//! Reads and changes the configuration of topics, groups and brokers in a running cluster.

use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::output::terminal::say;
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_client::{Batch, BatchResults, Client, ClientError, Destination, Node, Results, check_with, only};
use ottla_core::config::{TOPIC_KEYS, broker_key, broker_keys, group_keys};
use ottla_wire::ErrorCode;
use ottla_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use ottla_wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::marker::PhantomData;

/// The response has the documentation of every key, tens of kilobytes for each resource.
const RESOURCES_PER_REQUEST: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Resource<'a> {
    Topic(&'a str),
    Group(&'a str),
    Broker(i32),
    /// The log levels of a broker.
    Loggers(i32),
    /// The defaults of all brokers.
    Cluster,
}

pub(super) struct Setting {
    pub(super) name: String,
    /// None if the key has no value, or a secret one.
    pub(super) value: Option<String>,
    pub(super) source: &'static str,
    read_only: bool,
    /// Why the value does not apply in full.
    warning: Option<String>,
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name:?}"),
            Resource::Group(name) => write!(f, "group {name:?}"),
            Resource::Broker(id) | Resource::Loggers(id) => write!(f, "broker {id}"),
            Resource::Cluster => f.write_str("the cluster"),
        }
    }
}

impl Resource<'_> {
    /// The broker to ask, the resource type and the resource name.
    fn address(self) -> (Node, ConfigResourceType, String) {
        match self {
            Resource::Topic(name) => (Node::Any, ConfigResourceType::Topic, name.to_owned()),
            Resource::Group(name) => (Node::Any, ConfigResourceType::Group, name.to_owned()),
            Resource::Broker(id) => (Node::Id(id), ConfigResourceType::Broker, id.to_string()),
            Resource::Loggers(id) => (Node::Id(id), ConfigResourceType::Loggers, id.to_string()),
            Resource::Cluster => (Node::Any, ConfigResourceType::Broker, String::new()),
        }
    }

    /// Every key, sorted by name.
    pub(super) async fn describe(self, client: &Client) -> Result<Vec<Setting>, Failure> {
        Ok(only(describe_all(client, [self]).await)?)
    }

    /// Prints the broker's warnings about the settings.
    pub(super) fn warn_of(self, settings: &[Setting]) {
        for warning in settings.iter().filter_map(|setting| setting.warning.as_ref()) {
            say(format!("{self}: {warning}"));
        }
    }

    /// The same after a change that has set these keys. The user need not be allowed to read the settings.
    pub(super) async fn warn_after_change(self, client: &Client, set: &[(String, String)]) {
        if may_cause_warning(set) {
            self.warn_of(&self.describe(client).await.unwrap_or_default());
        }
    }

    /// As `describe`, but fails if one of `names` is not a key.
    pub(super) async fn describe_with(
        self,
        client: &Client,
        names: &[String],
    ) -> Result<Vec<Setting>, Failure> {
        let settings = self.describe(client).await?;
        let known = || settings.iter().map(|setting| &setting.name);
        let Some(name) = names.iter().find(|name| known().all(|key| key != *name)) else {
            return Ok(settings);
        };
        let (noun, remedy) = match self {
            Resource::Loggers(_) => ("logger", "Run `ottla cluster log-levels` to see the loggers."),
            Resource::Group(_) => ("configuration key", "Run `ottla config --group` to see the keys."),
            _ => ("configuration key", "Run `ottla config` to see the keys."),
        };
        Err(Failure::new(format!("{self} has no {noun} {name:?}")).remedy(remedy).suggest(name, known()))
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
        let (node, resource_type, resource_name) = self.address();
        let texts = changes.clone().map(|(name, value)| (name.as_str(), value.map(String::as_str)));
        let request = configs::alter(resource_type, &resource_name, texts);
        let result = client.call(node, request).await?.responses.pop().unwrap_or_default();
        refused(
            result.error_code,
            "IncrementalAlterConfigs",
            || self.to_string(),
            result.error_message.as_deref(),
        )
        .map_err(|failure| self.suggest_key(failure, changes.map(|(name, _)| name)))?;
        self.warn_after_change(client, set).await;
        Ok(())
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
            Resource::Group(_) => (
                keys.find(|name| group_keys().all(|key| key.name != *name)),
                group_keys().map(|key| key.name).collect(),
            ),
            Resource::Loggers(_) => return failure,
            Resource::Broker(_) | Resource::Cluster => (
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

fn may_cause_warning(set: &[(String, String)]) -> bool {
    set.iter().any(|(key, _)| key == "max.message.bytes" || key == "message.max.bytes")
}

/// As [`Resource::warn_after_change`], for many topics.
pub(super) async fn warn_after_topic_changes(
    client: &Client,
    topics: &BTreeSet<String>,
    set: &[(String, String)],
) {
    if may_cause_warning(set) {
        for (topic, settings) in describe_all(client, topics.iter().map(|name| Resource::Topic(name))).await {
            topic.warn_of(&settings.unwrap_or_default());
        }
    }
}

/// As [`Resource::describe`], for many resources.
pub(super) async fn describe_all<'a>(
    client: &Client,
    resources: impl IntoIterator<Item = Resource<'a>>,
) -> Results<Resource<'a>, Vec<Setting>> {
    client.call_batch(&DescribeConfigs(PhantomData), resources).await
}

struct DescribeConfigs<'a>(PhantomData<Resource<'a>>);

impl<'r> Batch for DescribeConfigs<'r> {
    type Key = Resource<'r>;
    type Value = Vec<Setting>;
    type Request = DescribeConfigsRequest;

    fn max_keys(&self, _: i16) -> usize {
        RESOURCES_PER_REQUEST
    }

    fn destination<'a>(&self, resource: &'a Resource<'r>) -> Destination<'a> {
        Destination::Node(resource.address().0)
    }

    fn request(&self, resources: &[Resource<'r>], _: i16) -> DescribeConfigsRequest {
        let addresses = resources.iter().map(|resource| resource.address());
        let resources =
            addresses.flat_map(|(_, kind, name)| configs::describe(kind, &name).resources).collect();
        DescribeConfigsRequest { resources, include_documentation: true, ..Default::default() }
    }

    fn results(
        &self,
        resources: &[Resource<'r>],
        response: DescribeConfigsResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let mut found = BTreeMap::from_iter(
            response.results.into_iter().map(|one| ((one.resource_type, one.resource_name.to_string()), one)),
        );
        let result = |resource: &Resource<'r>| {
            let (_, kind, name) = resource.address();
            let mut one = found.remove(&(kind as i8, name))?;
            one.configs.sort_by(|a, b| a.name.cmp(&b.name));
            let checked = check_with(
                one.error_code,
                "DescribeConfigs",
                || resource.to_string(),
                one.error_message.as_deref(),
            );
            Some((*resource, checked.map(|()| one.configs.iter().map(Setting::from).collect())))
        };
        Ok(resources.iter().filter_map(result).collect())
    }
}

impl From<&DescribeConfigsResourceResult> for Setting {
    fn from(config: &DescribeConfigsResourceResult) -> Setting {
        Setting {
            warning: config
                .documentation
                .as_deref()
                .and_then(|text| Some(text.split_once(". Warning: ")?.1.to_owned())),
            name: config.name.to_string(),
            value: config.value.as_deref().map(str::to_owned),
            source: configs::source_name(config.config_source),
            read_only: config.read_only,
        }
    }
}

pub(super) fn print(settings: &[Setting], json: bool, out: &mut Out) -> Result<(), Failure> {
    let object = |Setting { name, value, source, read_only, .. }: &Setting| {
        let dynamic = !read_only;
        json!({ "name": name, "value": value, "source": source, "dynamic": dynamic })
    };
    Ok(out.objects(
        json,
        &["name", "source", "dynamic", "value"],
        &settings.iter().map(object).collect::<Vec<_>>(),
    )?)
}
