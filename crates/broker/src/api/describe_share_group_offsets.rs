//! DescribeShareGroupOffsets 0-1: the start offset and the lag of the partitions of share groups (G-140).

use super::common::authorization::{GROUP_DENIED, TOPIC_DENIED, denied_text};
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::{Piece, by_keys};
use ottla_core::Shard;
use ottla_core::groups::share::SharePartition;
use ottla_types::acl::Operation;
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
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

/// Needs DESCRIBE on each group and on each topic (S-368).
pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeShareGroupOffsetsRequest,
    version: i16,
) -> Result<DescribeShareGroupOffsetsResponse, HostError> {
    let rights = ctx.rights(session).for_request(ApiKey::DESCRIBE_SHARE_GROUP_OFFSETS, version);
    let mut groups = Vec::new();
    let mut partitions = 0;
    for query in request.groups {
        let mut row = GroupRow { group_id: query.group_id.clone(), ..Default::default() };
        partitions += query.topics.iter().flatten().map(|topic| topic.partitions.len()).sum::<usize>();
        if !rights.allows(Operation::Describe, Resource::Group(&query.group_id)) {
            row.error_code = GROUP_DENIED;
            row.error_message = denied_text();
        } else if partitions > MAX_PARTITIONS {
            row.error_code = ErrorCode::INVALID_REQUEST.0;
            row.error_message =
                Some(format!("a request can ask for at most {MAX_PARTITIONS} partitions").into());
        } else {
            let lists_all = query.topics.is_none();
            row.topics = topics(ctx, query).await?;
            partitions +=
                row.topics.iter().filter(|_| lists_all).map(|topic| topic.partitions.len()).sum::<usize>();
            hide_denied(&rights, &mut row.topics, lists_all);
        }
        groups.push(row);
    }
    ctx.host.settled().await?;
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

/// A part of the response. A partition belongs to the topic before it.
enum Row {
    Topic(Text, TopicId),
    Partition(PartitionRow),
}

async fn topics(ctx: &Context, query: GroupQuery) -> Result<Vec<TopicRow>, HostError> {
    let reader = ctx.rows().unsettled();
    let group_id = query.group_id;
    let lists_all = query.topics.is_none();
    let rows = match query.topics {
        None => {
            let scan =
                move |shard: &Shard, _: Millis, first: Option<TopicPartition>, piece: &mut Piece<Row>| {
                    all_rows(shard, &group_id, first, piece).map(Some)
                };
            reader.scan(scan).await?
        }
        Some(named) => {
            let mut keys = Vec::new();
            for topic in named {
                keys.push((topic.topic_name.clone(), None));
                keys.extend(topic.partitions.iter().map(|index| (topic.topic_name.clone(), Some(index))));
            }
            let row = move |shard: &Shard, (name, index): &(Text, Option<i32>)| {
                let topic = shard.catalog().topic_named(name).map(|topic| topic.id).unwrap_or_default();
                match *index {
                    None => Row::Topic(name.clone(), topic),
                    Some(partition) => partition_row(shard, &group_id, TopicPartition { topic, partition }),
                }
            };
            reader.scan(by_keys(keys, row, |_| 0)).await?
        }
    };
    let mut topics: Vec<TopicRow> = Vec::new();
    for row in rows {
        match (row, topics.last_mut()) {
            // A piece that begins within a topic names it again.
            (Row::Topic(_, id), Some(last)) if lists_all && last.topic_id == to_uuid(id) => {}
            (Row::Topic(topic_name, id), _) => {
                topics.push(TopicRow { topic_name, topic_id: to_uuid(id), ..Default::default() });
            }
            (Row::Partition(partition), Some(topic)) => topic.partitions.push(partition),
            (Row::Partition(_), None) => {}
        }
    }
    Ok(topics)
}

/// Adds the partitions of a group from `first` on. Returns the first that did not fit.
fn all_rows(
    shard: &Shard,
    group_id: &str,
    first: Option<TopicPartition>,
    piece: &mut Piece<Row>,
) -> Option<TopicPartition> {
    let partitions = shard.groups().share(group_id)?.partitions().iter_from(first).map(|(at, _)| at);
    let mut current = None;
    piece.fill(partitions, |piece, at| {
        let Some(topic) = shard.catalog().topic(at.topic) else { return };
        if current.replace(at.topic) != Some(at.topic) {
            piece.push(Row::Topic(topic.name.as_str().into(), at.topic), topic.name.len());
        }
        piece.push(partition_row(shard, group_id, at), 0);
    })
}

fn partition_row(shard: &Shard, group_id: &str, at: TopicPartition) -> Row {
    let state = shard.groups().share(group_id).and_then(|group| group.partitions().get(at));
    let lag = state.zip(shard.partitions().get(at)).and_then(|(state, log)| state.lag(log.high_watermark()));
    Row::Partition(PartitionRow {
        partition_index: at.partition,
        start_offset: state.map_or(Offset::NONE, SharePartition::start).0,
        lag: lag.unwrap_or(-1),
        ..Default::default()
    })
}
