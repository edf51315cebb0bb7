//! DescribeShareGroupOffsets 0-1: the start offset and the lag of the partitions of share groups (G-140).

use super::authorization::{GROUP_DENIED, TOPIC_DENIED, denied_text};
use crate::authorizer::{Resource, Rights};
use crate::context::{Context, to_uuid};
use crate::host::HostGone;
use crate::session::Session;
use ottla_core::Shard;
use ottla_core::groups::share::{ShareGroup, SharePartition};
use ottla_types::acl::Operation;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as GroupQuery;
use ottla_wire::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup as GroupRow,
    DescribeShareGroupOffsetsResponsePartition as PartitionRow,
    DescribeShareGroupOffsetsResponseTopic as TopicRow,
};
use ottla_wire::messages::{DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse};
use ottla_wire::{ApiKey, ErrorCode, Text, Uuid};

/// The most partitions that a request may name. A row takes twenty times the memory of its number.
const MAX_PARTITIONS: usize = 200_000;

/// S-368: DESCRIBE on each group and on each topic.
pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeShareGroupOffsetsRequest,
    version: i16,
) -> Result<DescribeShareGroupOffsetsResponse, HostGone> {
    let rights = ctx.rights(session).for_request(ApiKey::DESCRIBE_SHARE_GROUP_OFFSETS, version);
    let (mut groups, mut partitions) = (Vec::new(), 0);
    for query in request.groups {
        let mut row = GroupRow { group_id: query.group_id.clone(), ..Default::default() };
        partitions += query.topics.iter().flatten().map(|topic| topic.partitions.len()).sum::<usize>();
        if !rights.allows(Operation::Describe, Resource::Group(&query.group_id)) {
            (row.error_code, row.error_message) = (GROUP_DENIED, denied_text());
        } else if partitions > MAX_PARTITIONS {
            row.error_code = ErrorCode::INVALID_REQUEST.0;
            row.error_message = Some(format!("a request may ask for {MAX_PARTITIONS} partitions").into());
        } else {
            let lists_all = query.topics.is_none();
            row.topics = ctx.shards.of_group(&query.group_id).read(|shard, _| topics(shard, query)).await?;
            partitions +=
                row.topics.iter().filter(|_| lists_all).map(|topic| topic.partitions.len()).sum::<usize>();
            hide_denied(&rights, &mut row.topics, lists_all);
        }
        groups.push(row);
    }
    Ok(DescribeShareGroupOffsetsResponse { groups, ..Default::default() })
}

fn hide_denied(rights: &Rights<'_>, topics: &mut Vec<TopicRow>, lists_all: bool) {
    if lists_all {
        return topics.retain(|topic| rights.probes(Operation::Describe, Resource::Topic(&topic.topic_name)));
    }
    for topic in topics
        .iter_mut()
        .filter(|topic| !rights.allows(Operation::Describe, Resource::Topic(&topic.topic_name)))
    {
        topic.topic_id = Uuid::ZERO;
        for row in &mut topic.partitions {
            *row = PartitionRow {
                partition_index: row.partition_index,
                start_offset: -1,
                error_code: TOPIC_DENIED,
                error_message: denied_text(),
                ..Default::default()
            };
        }
    }
}

fn topics(shard: &Shard, query: GroupQuery) -> Vec<TopicRow> {
    let group = shard.groups().share(&query.group_id);
    let Some(named) = query.topics else {
        let all: Vec<TopicPartition> =
            group.iter().flat_map(|group| group.partitions().keys().copied()).collect();
        return shard
            .catalog()
            .by_topic(&all)
            .map(|(one, partitions)| topic(shard, group, one.name.as_str().into(), partitions))
            .collect();
    };
    named.into_iter().map(|one| topic(shard, group, one.topic_name, one.partitions.to_vec())).collect()
}

fn topic(shard: &Shard, group: Option<&ShareGroup>, topic_name: Text, partitions: Vec<i32>) -> TopicRow {
    let topic = shard.catalog().topic_named(&topic_name).map(|topic| topic.id).unwrap_or_default();
    let partitions = partitions.into_iter().map(|partition| {
        let at = TopicPartition { topic, partition };
        let state = group.and_then(|group| group.partitions().get(&at));
        let lag =
            state.zip(shard.partitions().get(at)).and_then(|(state, log)| state.lag(log.high_watermark()));
        PartitionRow {
            partition_index: partition,
            start_offset: state.map_or(Offset::NONE, SharePartition::start).0,
            lag: lag.unwrap_or(-1),
            ..Default::default()
        }
    });
    TopicRow { topic_name, topic_id: to_uuid(topic), partitions: partitions.collect(), ..Default::default() }
}
