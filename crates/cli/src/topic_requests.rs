//! Reads and changes many topics with few requests.

use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_wire::Text;
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    IncrementalAlterConfigsRequest,
};
use std::collections::BTreeMap;

const TOPICS_PER_REQUEST: usize = 250;
/// Kafka's controller refuses a request with more than 10,000 new partitions and settings.
const PARTITIONS_PER_REQUEST: usize = 5000;
/// How long a broker may take to carry out a change, in milliseconds.
const CHANGE_TIMEOUT: i32 = 30_000;

pub(crate) struct NewTopic {
    pub(crate) name: String,
    /// None for the broker's default, like the next one.
    pub(crate) partitions: Option<i32>,
    pub(crate) replication_factor: Option<i16>,
    pub(crate) config: Vec<(String, String)>,
}

/// The value of a topic setting that is in effect.
pub(crate) struct LiveSetting {
    pub(crate) value: String,
    /// False if it comes from the broker.
    pub(crate) is_own: bool,
}

pub(crate) type LiveSettings = BTreeMap<String, LiveSetting>;
/// A key without a value returns to its default.
pub(crate) type SettingChanges = Vec<(String, Option<String>)>;

/// A failure, and the topic that has caused it.
pub(crate) struct Refusal {
    pub(crate) topic: Option<String>,
    pub(crate) failure: Failure,
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Refusal {
        Refusal { topic: None, failure }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Failure {
        refusal.failure
    }
}

fn check(api: &'static str, topic: &str, code: i16, message: Option<&Text>) -> Result<(), Refusal> {
    refused(code, api, || format!("topic {topic:?}"), message.map(|text| &**text))
        .map_err(|failure| Refusal { topic: Some(topic.to_owned()), failure: failure.without_remedy() })
}

/// Splits a list into the parts for one request each.
fn requests_of<T>(mut items: &[T], partitions: impl Fn(&T) -> usize) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let mut total = 0;
        let fitting = items.iter().take(TOPICS_PER_REQUEST).take_while(|item| {
            total += partitions(item);
            total <= PARTITIONS_PER_REQUEST
        });
        items.split_off(..fitting.count().max(1))
    })
}

pub(crate) async fn describe(
    channel: &impl Channel,
    topics: &[&str],
) -> Result<BTreeMap<String, LiveSettings>, Refusal> {
    let mut found = BTreeMap::new();
    for some in topics.chunks(TOPICS_PER_REQUEST) {
        let resources =
            some.iter().flat_map(|name| configs::describe(ConfigResourceType::Topic, name).resources);
        let request = DescribeConfigsRequest { resources: resources.collect(), ..Default::default() };
        for result in channel.send(request).await?.results {
            check(
                "DescribeConfigs",
                &result.resource_name,
                result.error_code,
                result.error_message.as_ref(),
            )?;
            let settings = result.configs.iter().filter_map(|config| {
                let is_own = configs::source_name(config.config_source) == "topic";
                Some((
                    config.name.to_string(),
                    LiveSetting { value: config.value.as_deref()?.to_owned(), is_own },
                ))
            });
            found.insert(result.resource_name.to_string(), settings.collect());
        }
    }
    Ok(found)
}

pub(crate) async fn create(
    channel: &impl Channel,
    topics: &[NewTopic],
    validate_only: bool,
) -> Result<(), Refusal> {
    let config = |(name, value): &(String, String)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
        ..Default::default()
    };
    let creatable = |topic: &NewTopic| CreatableTopic {
        name: topic.name.as_str().into(),
        num_partitions: topic.partitions.unwrap_or(-1),
        replication_factor: topic.replication_factor.unwrap_or(-1),
        configs: topic.config.iter().map(config).collect(),
        ..Default::default()
    };
    for some in requests_of(topics, |topic| topic.partitions.unwrap_or(1) as usize + topic.config.len()) {
        let topics = some.iter().map(creatable).collect();
        let request =
            CreateTopicsRequest { topics, timeout_ms: CHANGE_TIMEOUT, validate_only, ..Default::default() };
        for result in channel.send(request).await?.topics {
            check("CreateTopics", &result.name, result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

pub(crate) async fn alter(
    channel: &impl Channel,
    topics: &[(String, SettingChanges)],
    validate_only: bool,
) -> Result<(), Refusal> {
    for some in requests_of(topics, |(_, changes)| changes.len()) {
        let resources = some.iter().flat_map(|(name, changes)| {
            let changes = changes.iter().map(|(key, value)| (key.as_str(), value.as_deref()));
            configs::alter(ConfigResourceType::Topic, name, changes).resources
        });
        let request = IncrementalAlterConfigsRequest {
            resources: resources.collect(),
            validate_only,
            ..Default::default()
        };
        for result in channel.send(request).await?.responses {
            check(
                "IncrementalAlterConfigs",
                &result.resource_name,
                result.error_code,
                result.error_message.as_ref(),
            )?;
        }
    }
    Ok(())
}

/// Gives each topic this number of partitions.
pub(crate) async fn grow(
    channel: &impl Channel,
    topics: &[(String, i32)],
    validate_only: bool,
) -> Result<(), Refusal> {
    let grown = |(name, count): &(String, i32)| CreatePartitionsTopic {
        name: name.as_str().into(),
        count: *count,
        assignments: None,
        ..Default::default()
    };
    for some in requests_of(topics, |(_, count)| *count as usize) {
        let topics = some.iter().map(grown).collect();
        let request = CreatePartitionsRequest {
            topics,
            timeout_ms: CHANGE_TIMEOUT,
            validate_only,
            ..Default::default()
        };
        for result in channel.send(request).await?.results {
            check("CreatePartitions", &result.name, result.error_code, result.error_message.as_ref())?;
        }
    }
    Ok(())
}

pub(crate) async fn delete(channel: &impl Channel, topics: &[String]) -> Result<(), Refusal> {
    for some in topics.chunks(TOPICS_PER_REQUEST) {
        let topics = some
            .iter()
            .map(|name| DeleteTopicState { name: Some(name.as_str().into()), ..Default::default() });
        let request = DeleteTopicsRequest {
            topics: topics.collect(),
            timeout_ms: CHANGE_TIMEOUT,
            ..Default::default()
        };
        for result in channel.send(request).await?.responses {
            check(
                "DeleteTopics",
                result.name.as_deref().unwrap_or_default(),
                result.error_code,
                result.error_message.as_ref(),
            )?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_bounded_in_topics_and_in_partitions() {
        let sizes = |partitions: &[usize]| {
            Vec::from_iter(requests_of(partitions, |count| *count).map(<[usize]>::len))
        };
        assert_eq!(sizes(&[1; 600]), [250, 250, 100]);
        assert_eq!(sizes(&[3000, 2000, 1, 9000, 1]), [2, 1, 1, 1]);
        assert_eq!(sizes(&[]), [0; 0]);
    }
}
