//! The requests of the comparison of settings.

use ottla_client::BlockingConnection;
use ottla_wire::batch::{self, BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    AlterConfigsRequest, CreateTopicsRequest, DescribeConfigsRequest, FetchRequest,
    IncrementalAlterConfigsRequest, MetadataRequest, ProduceRequest, alter_configs_request,
    incremental_alter_configs_request,
};
use ottla_wire::{Records, Text};
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant, UNIX_EPOCH};

/// The type and the name of a resource.
pub(super) type Resource<'a> = (i8, &'a str);

pub(super) const TOPIC: i8 = 2;
pub(super) const GROUP: i8 = 32;
pub(super) const BROKER: Resource<'static> = (4, "1");
pub(super) const ALL_BROKERS: Resource<'static> = (4, "");
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
pub(super) enum Api {
    Incremental,
    Replacing,
}

pub(super) struct Probe(BlockingConnection);

impl Probe {
    pub(super) fn open(address: SocketAddr) -> io::Result<Probe> {
        BlockingConnection::open(address, "settings", PATIENCE).map(Probe)
    }

    /// The error code that setting the key would have.
    pub(super) fn validate(
        &mut self,
        api: Api,
        resource: Resource<'_>,
        pair: (&str, &str),
    ) -> io::Result<i16> {
        Ok(self.send(api, resource, &[pair], true)?.0)
    }

    /// Sets the keys, and waits until the broker shows the first.
    pub(super) fn alter(
        &mut self,
        api: Api,
        resource: Resource<'_>,
        pairs: &[(&str, &str)],
    ) -> io::Result<()> {
        let first = |probe: &mut Probe| {
            let rows = probe.describe(resource)?;
            Ok(rows.into_iter().find(|row| pairs.first().is_some_and(|(key, _)| *row.name == **key)))
        };
        let before: io::Result<_> = first(self);
        let before = before?;
        match self.send(api, resource, pairs, false)? {
            (0, _) => self.until(|probe| Ok((first(probe)? != before).then_some(()))),
            (code, message) => Err(io::Error::other(format!("{resource:?}: error {code}, {message:?}"))),
        }
    }

    fn send(
        &mut self,
        api: Api,
        (resource_type, name): Resource<'_>,
        pairs: &[(&str, &str)],
        validate_only: bool,
    ) -> io::Result<(i16, Option<Text>)> {
        let resource_name = name.into();
        let pairs = pairs.iter().map(|(key, value)| (Text::from(*key), Some(Text::from(*value))));
        let result = match api {
            Api::Incremental => {
                use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
                let configs = pairs
                    .map(|(name, value)| AlterableConfig { name, value, ..Default::default() })
                    .collect();
                let resources = vec![AlterConfigsResource {
                    resource_type,
                    resource_name,
                    configs,
                    ..Default::default()
                }];
                let request =
                    IncrementalAlterConfigsRequest { resources, validate_only, ..Default::default() };
                self.0.call(&request, 1)?.responses.pop().map(|one| (one.error_code, one.error_message))
            }
            Api::Replacing => {
                use alter_configs_request::{AlterConfigsResource, AlterableConfig};
                let configs = pairs
                    .map(|(name, value)| AlterableConfig { name, value, ..Default::default() })
                    .collect();
                let resources = vec![AlterConfigsResource {
                    resource_type,
                    resource_name,
                    configs,
                    ..Default::default()
                }];
                let request = AlterConfigsRequest { resources, validate_only, ..Default::default() };
                self.0.call(&request, 2)?.responses.pop().map(|one| (one.error_code, one.error_message))
            }
        };
        result.ok_or_else(|| io::Error::other("the answer has no result"))
    }

    pub(super) fn describe(
        &mut self,
        (resource_type, name): Resource<'_>,
    ) -> io::Result<Vec<DescribeConfigsResourceResult>> {
        let resource = DescribeConfigsResource {
            resource_type,
            resource_name: name.into(),
            configuration_keys: None,
            ..Default::default()
        };
        let request = DescribeConfigsRequest {
            resources: vec![resource],
            include_synonyms: true,
            ..Default::default()
        };
        Ok(self.0.call(&request, 4)?.results.into_iter().flat_map(|result| result.configs).collect())
    }

    /// Creates a topic with the broker's defaults, and says what a client reads of a record that it writes there.
    pub(super) fn produce_and_consume(&mut self, topic: &str) -> io::Result<String> {
        let new = CreatableTopic {
            name: topic.into(),
            num_partitions: -1,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![new], timeout_ms: 60_000, ..Default::default() };
        let partitions = self.until(|probe| {
            Ok(probe
                .0
                .call(&request, 7)?
                .topics
                .pop()
                .filter(|one| one.error_code == 0)
                .map(|one| one.num_partitions))
        })?;
        let request = produce_request(topic)?;
        let is_append_time = self.until(|probe| {
            let mut results =
                probe.0.call(&request, 9)?.responses.into_iter().flat_map(|one| one.partition_responses);
            Ok(results.find(|one| one.error_code == 0).map(|one| one.log_append_time_ms > 0))
        })?;
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let rack = self.0.call(&request, 12)?.brokers.pop().and_then(|broker| broker.rack);
        let records = self.until(|probe| probe.consume(topic))?;
        Ok(format!(
            "{partitions} partitions, rack {:?}, append time {is_append_time}, {records}",
            rack.as_deref()
        ))
    }

    fn consume(&mut self, topic: &str) -> io::Result<Option<String>> {
        let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
        let topics = vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }];
        let answer = self.0.call(&FetchRequest { topics, ..Default::default() }, 12)?;
        let records = answer.responses.into_iter().flat_map(|one| one.partitions).find_map(|one| one.records);
        let bytes = records.map(|records| records.to_bytes()).unwrap_or_default();
        let Some(first) = batch::split(&bytes).next() else { return Ok(None) };
        let first = first.map_err(io::Error::other)?;
        let mut values = Vec::new();
        for record in first.records(1 << 20).map_err(io::Error::other)?.iter() {
            values.extend(
                record
                    .map_err(io::Error::other)?
                    .value
                    .map(|value| String::from_utf8_lossy(value).into_owned()),
            );
        }
        Ok(Some(format!("{:?} {values:?}", first.header().compression().map_err(io::Error::other)?)))
    }

    /// Repeats an attempt, because Kafka answers before it has applied a change.
    fn until<T>(&mut self, mut attempt: impl FnMut(&mut Probe) -> io::Result<Option<T>>) -> io::Result<T> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            if let Some(result) = attempt(self)? {
                return Ok(result);
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}

fn produce_request(topic: &str) -> io::Result<ProduceRequest> {
    let timestamp = i64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or(0);
    let mut builder = BatchBuilder::new(Compression::None);
    builder.push(&NewRecord { key: Some(b"key"), value: Some(b"value"), timestamp, ..NewRecord::default() });
    let records = Some(Records::from(builder.build().map_err(io::Error::other)?));
    let partition_data = vec![PartitionProduceData { records, ..Default::default() }];
    let topic_data = vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    Ok(ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() })
}
