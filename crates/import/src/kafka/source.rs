//! The cluster that is copied: its identity, its topics, and the bounds of their partitions.

use crate::failure::ImportFailure;
use ottla_client::{Client, ClientError, Node, Topic};
use ottla_core::catalog::is_internal;
use ottla_pattern::JavaPattern;
use ottla_types::TopicPartition;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::{DescribeLogDirsRequest, ListOffsetsRequest, MetadataRequest};
use ottla_wire::{ErrorCode, Request};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// The timestamps of ListOffsets that ask for the start and for the high watermark.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

pub(super) struct Source {
    pub(super) client: Client,
    pub(super) cluster_id: String,
    /// The text and the compiled form of `--topics`.
    pattern: Option<(String, JavaPattern)>,
}

/// A chosen topic, with the offsets of each partition.
pub(super) struct SourceTopic {
    pub(super) topic: Arc<Topic>,
    pub(super) offsets: BTreeMap<i32, Range<i64>>,
}

/// A partition in both clusters, at one moment.
#[derive(Clone)]
pub(super) struct PartitionPair {
    /// As the source describes it.
    pub(super) topic: Arc<Topic>,
    /// The partition in the copy.
    pub(super) at: TopicPartition,
    pub(super) leader: i32,
    pub(super) leader_epoch: i32,
    pub(super) source: Range<i64>,
    pub(super) copy: Range<i64>,
    /// `delete.retention.ms`, if the topic is compacted.
    pub(super) tombstone_millis: Option<i64>,
}

impl fmt::Display for PartitionPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "partition {} of topic {:?}", self.at.partition, self.topic.name)
    }
}

impl PartitionPair {
    /// The failure for a copy that is no prefix of the source.
    pub(super) fn diverged(&self, how: &str) -> ImportFailure {
        ImportFailure::new(format!("{self} differs from its copy: {how}")).remedy(format!(
            "The source may have been truncated, for example by an unclean leader election. Run again \
             with --recopy {}.",
            self.topic.name
        ))
    }
}

/// An error code of a response as an error that [`Client::retrying`] understands.
pub(super) fn check(code: i16, api: &'static str, about: impl FnOnce() -> String) -> Result<(), ClientError> {
    let code = match ErrorCode(code) {
        ErrorCode::NONE => return Ok(()),
        // Metadata has named the topic, so the broker lags, or the next Metadata will not name it.
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => ErrorCode::LEADER_NOT_AVAILABLE,
        code => code,
    };
    Err(ClientError::Kafka { code, api, about: about(), message: None })
}

impl Source {
    pub(super) async fn new(client: Client, pattern: Option<&str>) -> Result<Source, ImportFailure> {
        let pattern = pattern.map(compile).transpose()?;
        let mut source = Source { client, cluster_id: String::new(), pattern };
        source.cluster_id = source.current_cluster_id().await?;
        Ok(source)
    }

    pub(super) fn choose_topics(&mut self, pattern: Option<&str>) -> Result<(), ImportFailure> {
        self.pattern = pattern.map(compile).transpose()?;
        Ok(())
    }

    pub(super) fn pattern(&self) -> Option<&str> {
        self.pattern.as_ref().map(|(text, _)| text.as_str())
    }

    pub(super) fn is_chosen(&self, topic: &str) -> Result<bool, ClientError> {
        let Some((_, pattern)) = &self.pattern else { return Ok(true) };
        let too_slow =
            |_| ClientError::Misuse(format!("--topics takes too long on topic {topic:?}; simplify it"));
        pattern.matches(topic).map_err(too_slow)
    }

    /// Another cluster at the same address would look like one in which everything was deleted.
    pub(super) async fn check_cluster(&self) -> Result<(), ImportFailure> {
        let current = self.current_cluster_id().await?;
        if current == self.cluster_id {
            return Ok(());
        }
        Err(ImportFailure::new(format!(
            "the cluster id of the source has changed from {} to {current}",
            self.cluster_id
        ))
        .remedy("Check which cluster has this address."))
    }

    async fn current_cluster_id(&self) -> Result<String, ImportFailure> {
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let id = self.call(request).await?.cluster_id;
        id.map(|id| id.to_string()).ok_or_else(|| ImportFailure::new("the source has no cluster id"))
    }

    /// Sends a request to any broker, and again if the connection is lost.
    pub(super) async fn call<R: Request + Clone>(&self, request: R) -> Result<R::Response, ClientError> {
        self.client.retrying(R::KEY.name(), || self.client.call(Node::Any, request.clone())).await
    }

    /// The chosen topics, by name.
    pub(super) async fn topics(&self) -> Result<Vec<SourceTopic>, ImportFailure> {
        let topics = self.client.retrying("the offsets of the source", || self.topics_once()).await?;
        self.check_cluster().await?;
        Ok(topics)
    }

    async fn topics_once(&self) -> Result<Vec<SourceTopic>, ClientError> {
        let mut topics = Vec::new();
        for topic in self.client.topics().await? {
            if !topic.internal && !is_internal(&topic.name) && self.is_chosen(&topic.name)? {
                topics.push(topic);
            }
        }
        let starts = self.list_offsets(&topics, EARLIEST).await?;
        let ends = self.list_offsets(&topics, LATEST).await?;
        let with_offsets = |topic: Topic| {
            let bounds = |index: &i32| {
                let key = (topic.name.clone(), *index);
                Some((*index, *starts.get(&key)?..*ends.get(&key)?))
            };
            let offsets: BTreeMap<_, _> = topic.partitions.keys().filter_map(bounds).collect();
            if offsets.is_empty() || offsets.len() < topic.partitions.len() {
                check(ErrorCode::LEADER_NOT_AVAILABLE.0, "ListOffsets", || {
                    format!("topic {:?}", topic.name)
                })?;
            }
            Ok(SourceTopic { topic: Arc::new(topic), offsets })
        };
        topics.into_iter().map(with_offsets).collect()
    }

    async fn list_offsets(
        &self,
        topics: &[Topic],
        timestamp: i64,
    ) -> Result<BTreeMap<(String, i32), i64>, ClientError> {
        let mut by_leader = BTreeMap::<i32, BTreeMap<&str, Vec<ListOffsetsPartition>>>::new();
        for topic in topics {
            for (index, partition) in &topic.partitions {
                topic.leader(*index)?;
                by_leader.entry(partition.leader).or_default().entry(&topic.name).or_default().push(
                    ListOffsetsPartition {
                        partition_index: *index,
                        current_leader_epoch: partition.leader_epoch,
                        timestamp,
                        ..Default::default()
                    },
                );
            }
        }
        let mut offsets = BTreeMap::new();
        for (leader, topics) in by_leader {
            let topic = |(name, partitions): (&str, _)| ListOffsetsTopic {
                name: name.into(),
                partitions,
                ..Default::default()
            };
            let request = ListOffsetsRequest {
                replica_id: -1,
                topics: topics.into_iter().map(topic).collect(),
                timeout_ms: i32::try_from(self.client.options().request_timeout.as_millis())
                    .unwrap_or(i32::MAX),
                ..Default::default()
            };
            for topic in self.client.call(Node::Id(leader), request).await?.topics {
                for partition in &topic.partitions {
                    let index = partition.partition_index;
                    check(partition.error_code, "ListOffsets", || {
                        format!("partition {index} of topic {:?}", &*topic.name)
                    })?;
                    offsets.insert((topic.name.to_string(), index), partition.offset);
                }
            }
        }
        Ok(offsets)
    }

    /// The bytes of each partition on the source's disks; none if it does not say.
    pub(super) async fn sizes(&self, partitions: &[PartitionPair]) -> Option<Vec<u64>> {
        let mut sizes = BTreeMap::<(String, i32), u64>::new();
        for broker in self.client.brokers().await.ok()? {
            let request = DescribeLogDirsRequest { topics: None, ..Default::default() };
            let folders = self.client.call(broker, request).await.ok()?.results;
            for topic in folders.iter().flat_map(|folder| &folder.topics) {
                for replica in &topic.partitions {
                    let size = sizes.entry((topic.name.to_string(), replica.partition_index)).or_default();
                    *size = u64::try_from(replica.partition_size).unwrap_or(0).max(*size);
                }
            }
        }
        partitions
            .iter()
            .map(|pair| sizes.get(&(pair.topic.name.clone(), pair.at.partition)).copied())
            .collect()
    }
}

fn compile(text: &str) -> Result<(String, JavaPattern), ImportFailure> {
    let pattern = JavaPattern::compile(text).map_err(|error| {
        ImportFailure::usage(format!("--topics {text:?}: {error}"))
            .remedy("Use a regular expression such as 'orders|shop-.*'.")
    })?;
    Ok((text.to_owned(), pattern))
}
