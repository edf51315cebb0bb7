//! Offsets of partitions (ListOffsets), and committed offsets of groups.

use crate::batch::{Batch, BatchResults, Destination, Results, all_ok, by_topic};
use crate::client::{Client, millis};
use crate::cluster::{Coordinator, TopicPartition};
use crate::commit::{GroupOffset, Membership};
use crate::consumer::Isolation;
use crate::error::{ClientError, check};
use crate::versions::ours;
use ottla_wire::Versions;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{ListOffsetsRequest, ListOffsetsResponse, OffsetCommitRequest};
use std::collections::BTreeMap;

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

struct ListOffsets {
    start: Start,
    isolation: Isolation,
    timeout_ms: i32,
}

impl Batch for ListOffsets {
    type Key = TopicPartition;
    /// -1 if no record is that late.
    type Value = i64;
    type Request = ListOffsetsRequest;

    fn versions(&self) -> Versions {
        ours::<ListOffsetsRequest>(Versions::new(1, i16::MAX))
    }

    fn destination<'a>(&self, partition: &'a TopicPartition) -> Destination<'a> {
        Destination::Leader(partition)
    }

    fn request(&self, partitions: &[TopicPartition], _: i16) -> ListOffsetsRequest {
        let timestamp = self.start.timestamp();
        let topics = by_topic(
            partitions,
            |name, partitions| ListOffsetsTopic { name: name.into(), partitions, ..Default::default() },
            |at| ListOffsetsPartition { partition_index: at.partition, timestamp, ..Default::default() },
        );
        ListOffsetsRequest {
            replica_id: -1,
            isolation_level: self.isolation as i8,
            topics,
            timeout_ms: self.timeout_ms,
            ..Default::default()
        }
    }

    fn results(
        &self,
        _: &[TopicPartition],
        response: ListOffsetsResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let mut results = Results::new();
        for topic in &response.topics {
            for row in &topic.partitions {
                let at = TopicPartition::new(&topic.name, row.partition_index);
                let checked = check(row.error_code, "ListOffsets", || at.to_string());
                results.insert(at, checked.map(|()| row.offset));
            }
        }
        Ok(results)
    }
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
    /// Looks up a position in each partition. A time after the last record gives the end, so a read can start at each
    /// offset.
    pub async fn offsets(
        &self,
        partitions: &[TopicPartition],
        start: Start,
        isolation: Isolation,
    ) -> Results<TopicPartition, i64> {
        let timeout_ms = millis(self.options().request_timeout);
        let mut offsets = Results::new();
        if let Start::Time(_) = start {
            // The end is read first, so that a record that arrives between the two requests is not skipped.
            let latest = ListOffsets { start: Start::Latest, isolation, timeout_ms };
            offsets = self.call_batch(&latest, partitions.to_vec()).await;
        }
        let usable =
            Vec::from_iter(partitions.iter().filter(|at| offsets.get(at).is_none_or(Result::is_ok)).cloned());
        for (at, found) in self.call_batch(&ListOffsets { start, isolation, timeout_ms }, usable).await {
            if !(matches!(found, Ok(..0)) && offsets.contains_key(&at)) {
                offsets.insert(at, found);
            }
        }
        offsets
    }

    /// As [`Client::offsets`], for partitions of one topic. It fails if one of them does.
    pub async fn start_offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        start: Start,
        isolation: Isolation,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let partitions = TopicPartition::list(topic, partitions.iter().copied());
        let offsets = all_ok(self.offsets(&partitions, start, isolation).await)?;
        Ok(offsets.into_iter().map(|(at, offset)| (at.partition, offset)).collect())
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
        let mut by_name = BTreeMap::<&str, Vec<_>>::new();
        for CommittedOffset { offset, metadata } in offsets {
            by_name.entry(&offset.topic).or_default().push(OffsetCommitRequestPartition {
                committed_metadata: Some(metadata.as_str().into()),
                partition_index: offset.partition,
                committed_offset: offset.offset,
                ..Default::default()
            });
        }
        let names = Vec::from_iter(by_name.keys().map(ToString::to_string));
        let known = all_ok(self.shared_topics(names, false).await)?;
        let topics = Vec::from_iter(by_name.into_iter().map(|(name, partitions)| OffsetCommitRequestTopic {
            name: name.into(),
            topic_id: known[name].id,
            partitions,
            ..Default::default()
        }));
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
