//! OffsetFetch in both its forms: for one group up to version 7, and for a list of groups since Kafka 3.0.

use crate::client::Client;
use crate::cluster::Node;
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
use std::collections::BTreeMap;
use tokio::task::JoinSet;

/// Version 2 is the first that can ask for all topics. From 10 on, topics are named by ids.
const VERSIONS: Versions = Versions::new(2, 9);
/// The first version that can wait for open transactions, from Kafka 2.5.
const STABLE_OFFSETS: i16 = 7;
const MANY_GROUPS: i16 = 8;
/// The groups in one request, or the requests in flight to an older broker.
const GROUPS_AT_ONCE: usize = 100;

/// The offsets of each group, or why the broker has refused them.
type ByGroup = BTreeMap<String, Result<Vec<CommittedOffset>, ClientError>>;

impl Client {
    /// The committed offsets of many groups that have this coordinator, in few round trips. Nothing is retried. With
    /// `require_stable`, a group is refused while an open transaction holds one of its offsets; brokers before
    /// Kafka 2.5 ignore that.
    pub async fn committed_offsets_of_groups(
        &self,
        coordinator: Node,
        groups: &[String],
        require_stable: bool,
    ) -> Result<BTreeMap<String, Result<Vec<CommittedOffset>, ClientError>>, ClientError> {
        let takes_many = self.version_of::<OffsetFetchRequest>(coordinator, VERSIONS).await? >= MANY_GROUPS;
        let mut found = ByGroup::new();
        for some in groups.chunks(GROUPS_AT_ONCE) {
            let mut calls = JoinSet::new();
            for groups in some.chunks(if takes_many { GROUPS_AT_ONCE } else { 1 }) {
                let client = self.clone();
                let groups = groups.to_vec();
                calls.spawn(
                    async move { client.fetch_offsets(coordinator, &groups, None, require_stable).await },
                );
            }
            while let Some(call) = calls.join_next().await {
                found.extend(
                    call.map_err(|error| ClientError::Misuse(format!("a call ended early: {error}")))??,
                );
            }
        }
        Ok(found)
    }

    pub(crate) async fn committed_at(
        &self,
        coordinator: Node,
        group: &str,
        within: Option<(&str, &[i32])>,
        require_stable: bool,
    ) -> Result<Vec<CommittedOffset>, ClientError> {
        let mut found = self.fetch_offsets(coordinator, &[group.to_owned()], within, require_stable).await?;
        found.remove(group).unwrap_or(Ok(Vec::new()))
    }

    /// An older broker gets only the first group.
    async fn fetch_offsets(
        &self,
        coordinator: Node,
        groups: &[String],
        within: Option<(&str, &[i32])>,
        require_stable: bool,
    ) -> Result<ByGroup, ClientError> {
        let request = |version| request(version, groups, within, require_stable);
        let (answer, version) = self.call_in_form(coordinator, VERSIONS, request).await?;
        let found = if version < MANY_GROUPS { vec![as_group(&groups[0], answer)] } else { answer.groups };
        Ok(found.iter().map(|group| (group.group_id.to_string(), offsets_of(group))).collect())
    }
}

fn request(
    version: i16,
    groups: &[String],
    within: Option<(&str, &[i32])>,
    require_stable: bool,
) -> OffsetFetchRequest {
    let require_stable = require_stable && version >= STABLE_OFFSETS;
    if version < MANY_GROUPS {
        let topics = within.map(|(topic, partitions)| {
            vec![OffsetFetchRequestTopic {
                name: topic.into(),
                partition_indexes: partitions.into(),
                ..Default::default()
            }]
        });
        return OffsetFetchRequest {
            group_id: groups[0].as_str().into(),
            topics,
            require_stable,
            ..Default::default()
        };
    }
    let group = |id: &String| {
        let topics = within.map(|(topic, partitions)| {
            vec![OffsetFetchRequestTopics {
                name: topic.into(),
                partition_indexes: partitions.into(),
                ..Default::default()
            }]
        });
        OffsetFetchRequestGroup { group_id: id.as_str().into(), topics, ..Default::default() }
    };
    OffsetFetchRequest { groups: groups.iter().map(group).collect(), require_stable, ..Default::default() }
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
