//! OffsetForLeaderEpoch 2-4: where a leader epoch ends. No log is ever truncated, so each ends with the partition.

use super::common::authorization::{TOPIC_DENIED, TopicChecks, Verdict, take_denied};
use super::common::leader_epoch::check_epoch;
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::by_keys;
use ottla_core::Shard;
use ottla_types::acl::Operation;
use ottla_wire::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use ottla_wire::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use ottla_wire::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs CLUSTER_ACTION on the cluster, or DESCRIBE on each topic (S-327).
pub(crate) fn authorize(
    request: &mut OffsetForLeaderEpochRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<OffsetForLeaderEpochResponse> {
    if rights.probes(Operation::ClusterAction, Resource::Cluster) {
        return Verdict::Allowed;
    }
    let mut checks = TopicChecks::new(rights, Operation::Describe);
    let denied = take_denied(&mut request.topics, |topic| checks.allows(&topic.topic));
    Verdict::without(denied, |response: &mut OffsetForLeaderEpochResponse, denied| {
        response.topics.extend(denied.into_iter().map(denied_topic));
    })
}

fn denied_topic(topic: OffsetForLeaderTopic) -> OffsetForLeaderTopicResult {
    let partition = |asked: &OffsetForLeaderPartition| EpochEndOffset {
        partition: asked.partition,
        error_code: TOPIC_DENIED,
        ..Default::default()
    };
    let partitions = topic.partitions.iter().map(partition).collect();
    OffsetForLeaderTopicResult { topic: topic.topic, partitions, ..Default::default() }
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: OffsetForLeaderEpochRequest,
    _version: i16,
) -> Result<OffsetForLeaderEpochResponse, super::AnswerError> {
    let mut asked = Vec::new();
    for topic in &request.topics {
        asked.extend(topic.partitions.iter().map(|partition| (topic.topic.clone(), partition.clone())));
    }
    let scan = by_keys(asked, |shard, (topic, partition)| end(shard, topic, partition), |_| 0);
    let mut ends = ctx.rows().scan(scan).await?.into_iter();
    let topic = |topic: OffsetForLeaderTopic| OffsetForLeaderTopicResult {
        partitions: ends.by_ref().take(topic.partitions.len()).collect(),
        topic: topic.topic,
        ..Default::default()
    };
    let topics = request.topics.into_iter().map(topic).collect();
    Ok(OffsetForLeaderEpochResponse { topics, ..Default::default() })
}

fn end(shard: &Shard, topic: &Text, asked: &OffsetForLeaderPartition) -> EpochEndOffset {
    let none = EpochEndOffset { partition: asked.partition, ..Default::default() };
    let refused = |code: ErrorCode| EpochEndOffset { error_code: code.0, ..none.clone() };
    let place = shard.catalog().partition_named(topic, asked.partition);
    let found = place.and_then(|at| shard.catalog().topic(at.topic).zip(shard.partitions().get(at)));
    let Some((topic, partition)) = found else {
        return refused(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    };
    if let Err(code) = check_epoch(topic, asked.current_leader_epoch) {
        return refused(code);
    }
    match partition.end_of_epoch(asked.leader_epoch, topic.leader_epoch) {
        Some((leader_epoch, end)) => EpochEndOffset { leader_epoch, end_offset: end.0, ..none },
        None => none,
    }
}
