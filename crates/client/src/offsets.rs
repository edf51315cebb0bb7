//! Offsets of partitions (ListOffsets), and committed offsets of groups.

use crate::client::{Client, millis};
use crate::cluster::{Coordinator, Node};
use crate::commit::{GroupOffset, Membership};
use crate::consumer::Isolation;
use crate::error::{ClientError, check};
use ottla_wire::Versions;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{ListOffsetsRequest, OffsetCommitRequest};
use std::collections::BTreeMap;
use std::time::Duration;

/// A position in a partition, as a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The first record.
    Earliest,
    /// Behind the last record that the isolation level lets a reader see.
    Latest,
    /// The first record of this time or later, in milliseconds since the Unix epoch.
    Time(i64),
}

impl Start {
    fn timestamp(self) -> i64 {
        match self {
            Start::Earliest => -2,
            Start::Latest => -1,
            Start::Time(millis) => millis,
        }
    }
}

/// A position in a partition, as in a ListOffsets response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OffsetAndTimestamp {
    /// The offset; -1 if no record is that late.
    pub offset: i64,
    /// Timestamp of the record there, -1 if the query does not need it.
    pub timestamp: i64,
}

/// The committed offset of a group for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The offset to continue from.
    pub offset: GroupOffset,
    /// The metadata that was committed with it.
    pub metadata: String,
}

impl Client {
    /// Looks up a position in each of the given partitions of a topic.
    pub async fn list_offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        start: Start,
        isolation: Isolation,
    ) -> Result<BTreeMap<i32, OffsetAndTimestamp>, ClientError> {
        let look = || self.list_offsets_once(topic, partitions, start, isolation);
        self.retrying(&format!("offsets of topic {topic:?}"), look).await
    }

    /// As [`Client::list_offsets`], but a time after the last record gives the end, so a read can start at each offset.
    pub async fn start_offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        start: Start,
        isolation: Isolation,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        // The end is read first, so that a record that arrives between the two requests is not skipped.
        let queries = matches!(start, Start::Time(_)).then_some(Start::Latest).into_iter().chain([start]);
        let mut offsets = BTreeMap::new();
        for query in queries {
            let found = self.list_offsets(topic, partitions, query, isolation).await?;
            offsets.extend(
                found.iter().filter(|(_, at)| at.offset >= 0).map(|(partition, at)| (*partition, at.offset)),
            );
        }
        Ok(offsets)
    }

    async fn list_offsets_once(
        &self,
        topic: &str,
        partitions: &[i32],
        start: Start,
        isolation: Isolation,
    ) -> Result<BTreeMap<i32, OffsetAndTimestamp>, ClientError> {
        let known = self.topic(topic, false).await?;
        let mut by_leader: Vec<(Node, ListOffsetsRequest)> = Vec::new();
        for partition in partitions {
            let leader = known.leader(*partition)?;
            let wanted = ListOffsetsPartition {
                partition_index: *partition,
                timestamp: start.timestamp(),
                ..Default::default()
            };
            if let Some((_, request)) = by_leader.iter_mut().find(|(node, _)| *node == leader) {
                request.topics[0].partitions.push(wanted);
                continue;
            }
            let topic =
                ListOffsetsTopic { name: topic.into(), partitions: vec![wanted], ..Default::default() };
            let request = ListOffsetsRequest {
                replica_id: -1,
                isolation_level: isolation as i8,
                topics: vec![topic],
                timeout_ms: millis(self.options().request_timeout),
                ..Default::default()
            };
            by_leader.push((leader, request));
        }
        let mut found = BTreeMap::new();
        for answer in self.call_each(by_leader, Versions::new(1, i16::MAX), Duration::ZERO).await? {
            for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
                let about = || format!("partition {} of topic {topic:?}", partition.partition_index);
                check(partition.error_code, "ListOffsets", about)?;
                let place = OffsetAndTimestamp { offset: partition.offset, timestamp: partition.timestamp };
                found.insert(partition.partition_index, place);
            }
        }
        Ok(found)
    }

    /// What a group has committed: for some partitions of one topic, or everything. Waits until no open transaction
    /// holds offsets of those partitions; without a list of partitions, a broker may leave out partitions that have no
    /// committed offset yet.
    pub async fn committed_offsets(
        &self,
        group: &str,
        within: Option<(&str, &[i32])>,
    ) -> Result<Vec<CommittedOffset>, ClientError> {
        let look = || self.committed_once(group, within, true);
        self.retrying(&format!("offsets of group {group:?}"), look).await
    }

    /// The offsets that a group has committed, without waiting for open transactions.
    pub async fn committed_so_far(&self, group: &str) -> Result<Vec<CommittedOffset>, ClientError> {
        let look = || self.committed_once(group, None, false);
        self.retrying(&format!("offsets of group {group:?}"), look).await
    }

    async fn committed_once(
        &self,
        group: &str,
        within: Option<(&str, &[i32])>,
        require_stable: bool,
    ) -> Result<Vec<CommittedOffset>, ClientError> {
        let node = self.coordinator(Coordinator::Group, group).await?;
        self.committed_at(node, group, within, require_stable).await
    }

    /// Commits offsets of a group, outside of any transaction.
    pub async fn commit_offsets(
        &self,
        group: &Membership,
        offsets: &[GroupOffset],
    ) -> Result<(), ClientError> {
        let plain =
            |offset: &GroupOffset| CommittedOffset { offset: offset.clone(), metadata: String::new() };
        self.commit_with_metadata(group, &Vec::from_iter(offsets.iter().map(plain))).await
    }

    /// As [`Client::commit_offsets`], with the metadata of each offset.
    pub async fn commit_with_metadata(
        &self,
        group: &Membership,
        offsets: &[CommittedOffset],
    ) -> Result<(), ClientError> {
        let what = format!("offsets of group {:?} to be committed", group.group_id);
        self.retrying(&what, || self.commit_once(group, offsets)).await
    }

    async fn commit_once(&self, group: &Membership, offsets: &[CommittedOffset]) -> Result<(), ClientError> {
        let mut topics: Vec<OffsetCommitRequestTopic> = Vec::new();
        for CommittedOffset { offset, metadata } in offsets {
            let partition = OffsetCommitRequestPartition {
                committed_metadata: Some(metadata.as_str().into()),
                partition_index: offset.partition,
                committed_offset: offset.offset,
                ..Default::default()
            };
            if let Some(topic) = topics.iter_mut().find(|topic| topic.name == *offset.topic) {
                topic.partitions.push(partition);
                continue;
            }
            topics.push(OffsetCommitRequestTopic {
                name: offset.topic.as_str().into(),
                topic_id: self.topic(&offset.topic, false).await?.id,
                partitions: vec![partition],
                ..Default::default()
            });
        }
        let request = OffsetCommitRequest {
            group_id: group.group_id.as_str().into(),
            generation_id_or_member_epoch: group.generation,
            member_id: group.member_id.as_str().into(),
            topics,
            ..Default::default()
        };
        let node = self.coordinator(Coordinator::Group, &group.group_id).await?;
        let answer = self.call(node, request).await?;
        for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
            let about = || format!("group {:?}, partition {}", group.group_id, partition.partition_index);
            check(partition.error_code, "OffsetCommit", about)?;
        }
        Ok(())
    }
}
