//! DescribeProducers 0: the state of the producers of partitions (T-230).

use super::common::authorization::{TOPIC_DENIED, TopicChecks, Verdict, take_denied};
use super::common::partition_lists;
use crate::context::Context;
use crate::security::authorizer::Rights;
use crate::session::Session;
use crate::work::pieces::by_keys;
use ottla_core::Shard;
use ottla_core::catalog::check_name;
use ottla_types::acl::Operation;
use ottla_types::record::ProducerState as CoreProducer;
use ottla_wire::messages::describe_producers_request::TopicRequest;
use ottla_wire::messages::describe_producers_response::{PartitionResponse, ProducerState, TopicResponse};
use ottla_wire::messages::{DescribeProducersRequest, DescribeProducersResponse};
use ottla_wire::{ErrorCode, Numbers, Text};

/// Needs READ on each topic (S-355). A name that is not legal is refused for that.
pub(crate) fn authorize(
    request: &mut DescribeProducersRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeProducersResponse> {
    let mut checks = TopicChecks::new(rights, Operation::Read);
    let denied = take_denied(&mut request.topics, |topic| {
        check_name(&topic.name).is_err() || checks.allows(&topic.name)
    });
    Verdict::without(denied, |response: &mut DescribeProducersResponse, denied| {
        response.topics.extend(denied.into_iter().map(denied_topic));
    })
}

fn denied_topic(topic: TopicRequest) -> TopicResponse {
    let partition = |partition_index| PartitionResponse {
        partition_index,
        error_code: TOPIC_DENIED,
        error_message: Some(Text::from_static(ErrorCode::TOPIC_AUTHORIZATION_FAILED.meaning())),
        ..Default::default()
    };
    let partitions = topic.partition_indexes.iter().map(partition).collect();
    TopicResponse { name: topic.name, partitions, ..Default::default() }
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: DescribeProducersRequest,
    _version: i16,
) -> Result<DescribeProducersResponse, super::AnswerError> {
    let lists = || request.topics.iter().map(|topic| (topic.name.clone(), &topic.partition_indexes));
    let scan = |topics: Vec<(Text, Numbers<i32>)>| by_keys(keys(topics), row, heap_bytes);
    let as_named = scan(lists().map(|(name, partitions)| (name, partitions.clone())).collect());
    let without_repeats = || scan(partition_lists::merge(lists()));
    let mut topics: Vec<TopicResponse> = Vec::new();
    for row in ctx.rows().scan_or_distinct(as_named, without_repeats).await? {
        match (row, topics.last_mut()) {
            (Row::Topic(name), _) => topics.push(TopicResponse { name, ..Default::default() }),
            (Row::Partition(partition), Some(topic)) => topic.partitions.push(partition),
            (Row::Partition(_), None) => {}
        }
    }
    Ok(DescribeProducersResponse { topics, ..Default::default() })
}

/// A part of the response. A partition belongs to the topic before it.
enum Row {
    Topic(Text),
    Partition(PartitionResponse),
}

/// Each topic without a partition, followed by its partitions.
fn keys(topics: Vec<(Text, Numbers<i32>)>) -> Vec<(Text, Option<i32>)> {
    let mut keys = Vec::new();
    for (name, partitions) in topics {
        keys.push((name.clone(), None));
        keys.extend(partitions.iter().map(|index| (name.clone(), Some(index))));
    }
    keys
}

fn row(shard: &Shard, (topic, partition): &(Text, Option<i32>)) -> Row {
    match partition {
        None => Row::Topic(topic.clone()),
        Some(index) => Row::Partition(describe(shard, topic, *index)),
    }
}

fn heap_bytes(row: &Row) -> usize {
    match row {
        Row::Topic(name) => name.len(),
        Row::Partition(partition) => size_of_val(&partition.active_producers[..]),
    }
}

fn describe(shard: &Shard, topic: &Text, partition_index: i32) -> PartitionResponse {
    let place = shard.catalog().partition_named(topic, partition_index);
    let Some(partition) = place.and_then(|at| shard.partitions().get(at)) else {
        let (code, why) = match check_name(topic) {
            Ok(()) => (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "there is no such partition"),
            Err(_) => (ErrorCode::INVALID_TOPIC_EXCEPTION, "the topic name is invalid"),
        };
        let error_message = Some(Text::from_static(why));
        return PartitionResponse {
            partition_index,
            error_code: code.0,
            error_message,
            ..Default::default()
        };
    };
    let active_producers = partition.producers().map(producer).collect();
    PartitionResponse { partition_index, active_producers, ..Default::default() }
}

fn producer(known: &CoreProducer) -> ProducerState {
    ProducerState {
        producer_id: known.producer_id.0,
        producer_epoch: known.epoch.0.into(),
        last_sequence: known.batches.last().map_or(-1, |batch| batch.last_sequence),
        last_timestamp: known.last_timestamp.0,
        coordinator_epoch: known.coordinator_epoch,
        current_txn_start_offset: known.transaction_start.map_or(-1, |start| start.0),
        ..Default::default()
    }
}
