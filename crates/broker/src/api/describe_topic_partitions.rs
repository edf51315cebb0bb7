//! DescribeTopicPartitions 0 (KIP-966): topics by name with their partitions, in pages.

use super::AnswerError;
use super::common::authorization::{Verdict, take_denied};
use super::common::topic_error;
use crate::context::{Context, to_uuid};
use crate::peers::routing::{Brokers, TopicLayout, TopicPlacement};
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::by_keys;
use ottla_core::Shard;
use ottla_core::catalog::TopicError;
use ottla_types::acl::Operation;
use ottla_wire::ErrorCode;
use ottla_wire::messages::describe_topic_partitions_request::{DescribeTopicPartitionsRequest, TopicRequest};
use ottla_wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use std::collections::BTreeSet;
use std::ops::Range;

/// Partitions in one response, at most (Kafka's `max.request.partition.size.limit`).
const MAX_PARTITIONS: i32 = 2000;

/// A topic of the response.
enum Entry {
    Topic { name: String, layout: TopicLayout, partitions: Range<i32> },
    Missing(TopicError, String),
}

/// The topics that fit into the response, and where the next page starts.
struct Page {
    entries: Vec<Entry>,
    next: Option<(String, i32)>,
}

/// Needs DESCRIBE on each topic that the request names (S-362). Of all topics the answer shows those that the client
/// may describe.
pub(crate) fn authorize(
    request: &mut DescribeTopicPartitionsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeTopicPartitionsResponse> {
    let all = request.topics.is_empty();
    let denied = take_denied(&mut request.topics, |topic| {
        rights.allows(Operation::Describe, Resource::Topic(&topic.name))
    });
    let row = |topic: TopicRequest| DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED.0,
        name: Some(topic.name),
        ..Default::default()
    };
    if request.topics.is_empty() && !all {
        // An empty list would mean all topics.
        let topics = denied.into_iter().map(row).collect();
        return Verdict::Refused(DescribeTopicPartitionsResponse { topics, ..Default::default() });
    }
    Verdict::without(denied, move |response: &mut DescribeTopicPartitionsResponse, denied| {
        response.topics.extend(denied.into_iter().map(row));
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeTopicPartitionsRequest,
    _version: i16,
) -> Result<DescribeTopicPartitionsResponse, AnswerError> {
    let names: BTreeSet<String> = request.topics.iter().map(|topic| String::from(&topic.name)).collect();
    let from = request.cursor.as_ref().map(|at| (String::from(&at.topic_name), at.partition_index));
    let foreign =
        |(name, partition): &(String, i32)| *partition < 0 || !(names.is_empty() || names.contains(name));
    if from.as_ref().is_some_and(foreign) {
        return Ok(refused(&request));
    }
    let limit = request.response_partition_limit.clamp(1, MAX_PARTITIONS);
    let (first, skip) = from.unwrap_or_default();
    let rows = ctx.rows();
    let mut topics = if names.is_empty() {
        rows.topics(|topic| (topic.name.clone(), Some(TopicLayout::from(topic)))).await?
    } else {
        let find = |shard: &Shard, name: &String| {
            (name.clone(), shard.catalog().topic_named(name).map(TopicLayout::from))
        };
        rows.scan(by_keys(Vec::from_iter(names), find, |(name, _)| name.len())).await?
    };
    topics.retain(|(name, _)| *name >= first);
    let rights = ctx.rights(session);
    let is_visible =
        |name: &str| !request.topics.is_empty() || rights.probes(Operation::Describe, Resource::Topic(name));
    let page = page(topics.into_iter().filter(|(name, _)| is_visible(name)), &first, skip, limit);
    let next_cursor = page.next.map(|(name, partition_index)| Cursor {
        topic_name: name.into(),
        partition_index,
        ..Default::default()
    });
    let brokers = ctx.brokers(session);
    let topics = page.entries.into_iter().map(|entry| topic(ctx, session, &brokers, entry)).collect();
    Ok(DescribeTopicPartitionsResponse { topics, next_cursor, ..Default::default() })
}

/// A page of these topics, which are in the order of their names. It skips the first partitions of the topic `first`.
fn page(
    topics: impl Iterator<Item = (String, Option<TopicLayout>)>,
    first: &str,
    skip: i32,
    mut left: i32,
) -> Page {
    let mut entries = Vec::new();
    for (name, topic) in topics {
        if left == 0 {
            return Page { entries, next: Some((name, 0)) };
        }
        let Some(topic) = topic else {
            entries.push(Entry::Missing(topic_error::missing(&name), name));
            continue;
        };
        let start = if name == first { skip.min(topic.partitions) } else { 0 };
        let end = topic.partitions.min(start.saturating_add(left));
        left -= end - start;
        let more = end < topic.partitions;
        entries.push(Entry::Topic { name: name.clone(), layout: topic, partitions: start..end });
        if more {
            return Page { entries, next: Some((name, end)) };
        }
    }
    Page { entries, next: None }
}

fn topic(
    ctx: &Context,
    session: &Session,
    brokers: &Brokers,
    entry: Entry,
) -> DescribeTopicPartitionsResponseTopic {
    let none = || Some([].into_iter().collect());
    let partition = |partition_index, placement: &TopicPlacement<'_>| {
        let replicas = placement.replicas(partition_index);
        DescribeTopicPartitionsResponsePartition {
            partition_index,
            leader_id: placement.leader(partition_index),
            leader_epoch: placement.leader_epoch(),
            replica_nodes: replicas.clone(),
            isr_nodes: replicas,
            eligible_leader_replicas: none(),
            last_known_elr: none(),
            ..Default::default()
        }
    };
    let name = match &entry {
        Entry::Topic { name, .. } | Entry::Missing(_, name) => name,
    };
    let mut topic = DescribeTopicPartitionsResponseTopic {
        topic_authorized_operations: ctx.rights(session).operations(Resource::Topic(name)),
        ..Default::default()
    };
    match entry {
        Entry::Topic { name, layout, partitions } => {
            topic.name = Some(name.into());
            topic.topic_id = to_uuid(layout.id);
            let placement = brokers.place(&layout);
            topic.partitions = partitions.map(|index| partition(index, &placement)).collect();
        }
        Entry::Missing(error, name) => {
            topic.name = Some(name.into());
            topic.error_code = topic_error::explain(&error).0.0;
        }
    }
    topic
}

/// INVALID_REQUEST for every topic: the cursor names none of them, or a negative partition.
fn refused(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topic = |name: &ottla_wire::Text| DescribeTopicPartitionsResponseTopic {
        error_code: ErrorCode::INVALID_REQUEST.0,
        name: Some(name.clone()),
        ..Default::default()
    };
    DescribeTopicPartitionsResponse {
        topics: request.topics.iter().map(|asked| topic(&asked.name)).collect(),
        ..Default::default()
    }
}
