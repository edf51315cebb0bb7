//! Reads and changes many topics with few requests.

use crate::connection::channel::Channel;
use crate::failure::{Failure, refused};
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_client::{
    Batch, BatchResults, Client, ClientError, Destination, Results, TopicPartition, by_topic, check_with,
};
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use ottla_wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
};
use ottla_wire::{Request, Text};
use std::collections::{BTreeMap, BTreeSet};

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

/// What has become of the topics of a change. A refused topic does not stop the others, but a lost connection does.
#[derive(Default)]
#[must_use]
pub(crate) struct Outcomes {
    pub(crate) changed: BTreeSet<String>,
    pub(crate) refusals: Vec<Refusal>,
}

impl Outcomes {
    /// The first refusal, without the advice that is meant for `ottla topic`.
    pub(crate) fn check(self) -> Result<(), Refusal> {
        self.refusals.into_iter().next().map_or(Ok(()), |refusal| Err(refusal.without_remedy()))
    }

    /// Sends the requests one after the other. `results` has the topic, the error code and the message of each result.
    async fn of<R: Request>(
        channel: &impl Channel,
        requests: impl Iterator<Item = R>,
        results: impl Fn(R::Response) -> Vec<(Text, i16, Option<Text>)>,
    ) -> Outcomes {
        let mut outcomes = Outcomes::default();
        for request in requests {
            let response = match channel.send(request).await {
                Ok(response) => response,
                Err(failure) => {
                    outcomes.refusals.push(failure.into());
                    break;
                }
            };
            for (topic, code, message) in results(response) {
                match check(R::KEY.name(), &topic, code, message.as_ref()) {
                    Ok(()) => _ = outcomes.changed.insert(topic.to_string()),
                    Err(refusal) => outcomes.refusals.push(refusal),
                }
            }
        }
        outcomes
    }
}

impl Refusal {
    fn without_remedy(self) -> Refusal {
        match self.topic {
            Some(_) => Refusal { failure: self.failure.without_remedy(), ..self },
            None => self,
        }
    }
}

fn check(api: &'static str, topic: &str, code: i16, message: Option<&Text>) -> Result<(), Refusal> {
    refused(code, api, || format!("topic {topic:?}"), message.map(|text| &**text))
        .map_err(|failure| Refusal { topic: Some(topic.to_owned()), failure })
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
            check("DescribeConfigs", &result.resource_name, result.error_code, result.error_message.as_ref())
                .map_err(Refusal::without_remedy)?;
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

pub(crate) async fn create(channel: &impl Channel, topics: &[NewTopic], validate_only: bool) -> Outcomes {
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
    let requests = requests_of(topics, |topic| topic.partitions.unwrap_or(1) as usize + topic.config.len())
        .map(|some| {
            let topics = some.iter().map(creatable).collect();
            CreateTopicsRequest { topics, timeout_ms: CHANGE_TIMEOUT, validate_only, ..Default::default() }
        });
    Outcomes::of(channel, requests, |response| {
        response.topics.into_iter().map(|one| (one.name, one.error_code, one.error_message)).collect()
    })
    .await
}

pub(crate) async fn alter(
    channel: &impl Channel,
    topics: &[(String, SettingChanges)],
    validate_only: bool,
) -> Outcomes {
    let requests = requests_of(topics, |(_, changes)| changes.len()).map(|some| {
        let resources = some.iter().flat_map(|(name, changes)| {
            let changes = changes.iter().map(|(key, value)| (key.as_str(), value.as_deref()));
            configs::alter(ConfigResourceType::Topic, name, changes).resources
        });
        IncrementalAlterConfigsRequest { resources: resources.collect(), validate_only, ..Default::default() }
    });
    Outcomes::of(channel, requests, |response| {
        response
            .responses
            .into_iter()
            .map(|one| (one.resource_name, one.error_code, one.error_message))
            .collect()
    })
    .await
}

/// Gives each topic this number of partitions.
pub(crate) async fn grow(channel: &impl Channel, topics: &[(String, i32)], validate_only: bool) -> Outcomes {
    let grown = |(name, count): &(String, i32)| CreatePartitionsTopic {
        name: name.as_str().into(),
        count: *count,
        assignments: None,
        ..Default::default()
    };
    let requests = requests_of(topics, |(_, count)| *count as usize).map(|some| {
        let topics = some.iter().map(grown).collect();
        CreatePartitionsRequest { topics, timeout_ms: CHANGE_TIMEOUT, validate_only, ..Default::default() }
    });
    Outcomes::of(channel, requests, |response| {
        response.results.into_iter().map(|one| (one.name, one.error_code, one.error_message)).collect()
    })
    .await
}

pub(crate) async fn delete(channel: &impl Channel, topics: &[String]) -> Outcomes {
    let topic = |name: &String| DeleteTopicState { name: Some(name.as_str().into()), ..Default::default() };
    let requests = topics.chunks(TOPICS_PER_REQUEST).map(|some| DeleteTopicsRequest {
        topics: some.iter().map(topic).collect(),
        timeout_ms: CHANGE_TIMEOUT,
        ..Default::default()
    });
    Outcomes::of(channel, requests, |response| {
        let results = response.responses.into_iter();
        results.map(|one| (one.name.unwrap_or_default(), one.error_code, one.error_message)).collect()
    })
    .await
}

/// Deletes the records before an offset in each partition.
pub(crate) async fn delete_before(
    client: &Client,
    offsets: BTreeMap<TopicPartition, i64>,
) -> Results<TopicPartition, ()> {
    client.call_batch(&DeleteRecords(&offsets), offsets.keys().cloned()).await
}

struct DeleteRecords<'a>(&'a BTreeMap<TopicPartition, i64>);

impl Batch for DeleteRecords<'_> {
    type Key = TopicPartition;
    type Value = ();
    type Request = DeleteRecordsRequest;

    /// The topic may be another one with the same name by the time of a retry.
    fn is_retried(&self) -> bool {
        false
    }

    fn destination<'a>(&self, partition: &'a TopicPartition) -> Destination<'a> {
        Destination::Leader(partition)
    }

    fn request(&self, partitions: &[TopicPartition], _: i16) -> DeleteRecordsRequest {
        let topics = by_topic(
            partitions,
            |name, partitions| DeleteRecordsTopic { name: name.into(), partitions, ..Default::default() },
            |at| DeleteRecordsPartition {
                partition_index: at.partition,
                offset: self.0[at],
                ..Default::default()
            },
        );
        DeleteRecordsRequest { topics, timeout_ms: CHANGE_TIMEOUT, ..Default::default() }
    }

    fn results(
        &self,
        _: &[TopicPartition],
        response: DeleteRecordsResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let mut results = Results::new();
        for topic in &response.topics {
            for row in &topic.partitions {
                let at = TopicPartition::new(&topic.name, row.partition_index);
                let checked = check_with(row.error_code, "DeleteRecords", || at.to_string(), None);
                results.insert(at, checked);
            }
        }
        Ok(results)
    }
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
