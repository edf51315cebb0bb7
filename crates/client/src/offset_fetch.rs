//! OffsetFetch in both its forms: for one group up to version 7, and for a list of groups since Kafka 3.0.

use crate::batch::{Batch, BatchResults, Destination, Results, by_topic, only};
use crate::client::Client;
use crate::cluster::{Coordinator, Node, TopicPartition};
use crate::commit::GroupOffset;
use crate::error::{ClientError, check};
use crate::offsets::CommittedOffset;
use ottla_wire::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use ottla_wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use ottla_wire::messages::{OffsetFetchRequest, OffsetFetchResponse};
use ottla_wire::{ErrorCode, Versions};

/// Version 2 is the first that can ask for all topics. From 10 on, topics are named by ids.
const VERSIONS: Versions = Versions::new(2, 9);
/// The first version that can wait for open transactions, from Kafka 2.5.
const STABLE_OFFSETS: i16 = 7;
const MANY_GROUPS: i16 = 8;
/// A group may have thousands of offsets.
const GROUPS_PER_REQUEST: usize = 100;

struct FetchOffsets<'a> {
    /// Sorted; none for all partitions.
    partitions: Option<&'a [TopicPartition]>,
    /// A group is refused while an open transaction holds one of its offsets. Brokers before Kafka 2.5 ignore this.
    require_stable: bool,
}

impl Client {
    /// What a group has committed for some partitions, or for all. Waits until no open transaction holds offsets of
    /// those partitions; without a list, a broker may leave out partitions that have no committed offset yet.
    pub async fn committed_offsets(
        &self,
        group: &str,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<Vec<CommittedOffset>, ClientError> {
        let mut sorted = partitions.map(<[_]>::to_vec);
        sorted.iter_mut().for_each(|partitions| partitions.sort());
        let batch = FetchOffsets { partitions: sorted.as_deref(), require_stable: true };
        only(self.call_batch(&batch, [group.to_owned()]).await)
    }

    /// The offsets that a group has committed, without waiting for open transactions.
    pub async fn committed_so_far(&self, group: &str) -> Result<Vec<CommittedOffset>, ClientError> {
        only(self.committed_by_group(vec![group.to_owned()]).await)
    }

    /// As [`Client::committed_so_far`], for many groups.
    pub async fn committed_by_group(&self, groups: Vec<String>) -> Results<String, Vec<CommittedOffset>> {
        self.call_batch(&FetchOffsets { partitions: None, require_stable: false }, groups).await
    }

    /// The committed offsets of groups that have this coordinator. Nothing is retried, and only the broker's refusals
    /// are results of single groups. With `require_stable`, a group is refused while an open transaction holds one of
    /// its offsets.
    pub async fn committed_offsets_of_groups(
        &self,
        coordinator: Node,
        groups: &[String],
        require_stable: bool,
    ) -> Result<Results<String, Vec<CommittedOffset>>, ClientError> {
        let found =
            self.send_keys(&FetchOffsets { partitions: None, require_stable }, coordinator, groups).await;
        let unanswered =
            found.values().find_map(|result| result.as_ref().err().filter(|error| error.code().is_none()));
        unanswered.cloned().map_or(Ok(found), Err)
    }
}

impl Batch for FetchOffsets<'_> {
    type Key = String;
    type Value = Vec<CommittedOffset>;
    type Request = OffsetFetchRequest;

    fn versions(&self) -> Versions {
        VERSIONS
    }

    fn max_keys(&self, version: i16) -> usize {
        if version < MANY_GROUPS { 1 } else { GROUPS_PER_REQUEST }
    }

    fn destination<'a>(&self, group: &'a String) -> Destination<'a> {
        Destination::Coordinator(Coordinator::Group, group)
    }

    fn request(&self, groups: &[String], version: i16) -> OffsetFetchRequest {
        let require_stable = self.require_stable && version >= STABLE_OFFSETS;
        if version < MANY_GROUPS {
            let topic = |name: &str, partition_indexes| OffsetFetchRequestTopic {
                name: name.into(),
                partition_indexes,
                ..Default::default()
            };
            let topics = self.partitions.map(|partitions| by_topic(partitions, topic, |at| at.partition));
            return OffsetFetchRequest {
                group_id: groups[0].as_str().into(),
                topics,
                require_stable,
                ..Default::default()
            };
        }
        let topic = |name: &str, partition_indexes| OffsetFetchRequestTopics {
            name: name.into(),
            partition_indexes,
            ..Default::default()
        };
        let group = |id: &String| {
            let topics = self.partitions.map(|partitions| by_topic(partitions, topic, |at| at.partition));
            OffsetFetchRequestGroup { group_id: id.as_str().into(), topics, ..Default::default() }
        };
        OffsetFetchRequest {
            groups: groups.iter().map(group).collect(),
            require_stable,
            ..Default::default()
        }
    }

    fn results(
        &self,
        groups: &[String],
        response: OffsetFetchResponse,
        version: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let found =
            if version < MANY_GROUPS { vec![as_group(&groups[0], response)] } else { response.groups };
        Ok(found.iter().map(|group| (group.group_id.to_string(), offsets_of(group))).collect())
    }
}

/// A response of the older form in the newer one.
fn as_group(id: &str, answer: OffsetFetchResponse) -> OffsetFetchResponseGroup {
    let partition = |old: OffsetFetchResponsePartition| OffsetFetchResponsePartitions {
        partition_index: old.partition_index,
        committed_offset: old.committed_offset,
        metadata: old.metadata,
        error_code: old.error_code,
        ..Default::default()
    };
    let topic = |old: OffsetFetchResponseTopic| OffsetFetchResponseTopics {
        name: old.name,
        partitions: old.partitions.into_iter().map(partition).collect(),
        ..Default::default()
    };
    OffsetFetchResponseGroup {
        group_id: id.into(),
        topics: answer.topics.into_iter().map(topic).collect(),
        error_code: answer.error_code,
        ..Default::default()
    }
}

fn offsets_of(found: &OffsetFetchResponseGroup) -> Result<Vec<CommittedOffset>, ClientError> {
    let group = &*found.group_id;
    if ErrorCode(found.error_code) == ErrorCode::GROUP_ID_NOT_FOUND {
        return Ok(Vec::new());
    }
    check(found.error_code, "OffsetFetch", || format!("group {group:?}"))?;
    let mut committed = Vec::new();
    for topic in &found.topics {
        for row in &topic.partitions {
            let about =
                || format!("group {group:?}, partition {} of topic {:?}", row.partition_index, topic.name);
            check(row.error_code, "OffsetFetch", about)?;
            if row.committed_offset >= 0 {
                let topic = topic.name.to_string();
                let partition = row.partition_index;
                let offset = GroupOffset { topic, partition, offset: row.committed_offset };
                committed.push(CommittedOffset {
                    offset,
                    metadata: row.metadata.as_deref().unwrap_or_default().to_owned(),
                });
            }
        }
    }
    committed
        .sort_by(|a, b| (&a.offset.topic, a.offset.partition).cmp(&(&b.offset.topic, b.offset.partition)));
    Ok(committed)
}
