//! Reads, sets and deletes the offsets of share groups, which have start offsets instead of committed ones.

use super::lag::PartitionLag;
use super::quoted;
use crate::failure::{Failure, refused};
use ottla_client::{
    Batch, BatchResults, Client, ClientError, Coordinator, Destination, GroupOffset, Results, check_with,
};
use ottla_wire::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition as PartitionStart,
    AlterShareGroupOffsetsRequestTopic as TopicStarts,
};
use ottla_wire::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use ottla_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as GroupQuery;
use ottla_wire::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup as GroupOffsets;
use ottla_wire::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse,
};

pub(super) struct DescribeShareOffsets;

impl Batch for DescribeShareOffsets {
    type Key = String;
    type Value = Vec<PartitionLag>;
    type Request = DescribeShareGroupOffsetsRequest;

    fn destination<'a>(&self, group: &'a String) -> Destination<'a> {
        Destination::Coordinator(Coordinator::Group, group)
    }

    fn request(&self, groups: &[String], _: i16) -> DescribeShareGroupOffsetsRequest {
        let query = |group: &String| GroupQuery {
            group_id: group.as_str().into(),
            topics: None,
            ..Default::default()
        };
        DescribeShareGroupOffsetsRequest { groups: groups.iter().map(query).collect(), ..Default::default() }
    }

    fn results(
        &self,
        _: &[String],
        response: DescribeShareGroupOffsetsResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        Ok(response.groups.iter().map(|found| (found.group_id.to_string(), lags(found))).collect())
    }
}

fn lags(found: &GroupOffsets) -> Result<Vec<PartitionLag>, ClientError> {
    let check =
        |code, message| check_with(code, "DescribeShareGroupOffsets", || quoted(&found.group_id), message);
    check(found.error_code, found.error_message.as_deref())?;
    let mut rows = Vec::new();
    for topic in &found.topics {
        for row in &topic.partitions {
            check(row.error_code, row.error_message.as_deref())?;
            let [offset, lag] = [row.start_offset, row.lag].map(|number| (number >= 0).then_some(number));
            let topic = topic.topic_name.to_string();
            let partition = row.partition_index;
            rows.push(PartitionLag { topic, partition, offset, lag, ..Default::default() });
        }
    }
    rows.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    Ok(rows)
}

/// The start offsets of each group.
pub(crate) async fn starts(client: &Client, groups: Vec<String>) -> Results<String, Vec<GroupOffset>> {
    let start = |PartitionLag { topic, partition, offset, .. }| {
        Some(GroupOffset { topic, partition, offset: offset? })
    };
    let found = client.call_batch(&DescribeShareOffsets, groups).await.into_iter();
    found
        .map(|(group, rows)| (group, rows.map(|rows| rows.into_iter().filter_map(start).collect())))
        .collect()
}

pub(super) async fn delete(client: &Client, group: &str, topic: &str) -> Result<(), Failure> {
    let coordinator = client.coordinator(Coordinator::Group, group).await?;
    let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: topic.into(), ..Default::default() }];
    let request = DeleteShareGroupOffsetsRequest { group_id: group.into(), topics, ..Default::default() };
    let response = client.call(coordinator, request).await?;
    let check = |code, message| refused(code, "DeleteShareGroupOffsets", || quoted(group), message);
    check(response.error_code, response.error_message.as_deref())?;
    response.responses.iter().try_for_each(|row| check(row.error_code, row.error_message.as_deref()))
}

/// Sets start offsets, which must be sorted by topic.
pub(crate) async fn reset(client: &Client, group: &str, offsets: &[GroupOffset]) -> Result<(), Failure> {
    let coordinator = client.coordinator(Coordinator::Group, group).await?;
    let start = |at: &GroupOffset| PartitionStart {
        partition_index: at.partition,
        start_offset: at.offset,
        ..Default::default()
    };
    let topic = |offsets: &[GroupOffset]| TopicStarts {
        topic_name: offsets[0].topic.as_str().into(),
        partitions: offsets.iter().map(start).collect(),
        ..Default::default()
    };
    let topics = offsets.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
    let response = client
        .call(
            coordinator,
            AlterShareGroupOffsetsRequest { group_id: group.into(), topics, ..Default::default() },
        )
        .await?;
    let check = |code, message| refused(code, "AlterShareGroupOffsets", || quoted(group), message);
    check(response.error_code, response.error_message.as_deref())?;
    response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions)
        .try_for_each(|row| check(row.error_code, row.error_message.as_deref()))
}
