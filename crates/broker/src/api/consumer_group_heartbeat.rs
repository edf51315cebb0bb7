//! ConsumerGroupHeartbeat 0-1: a member joins a consumer group, receives its partitions, and leaves (KIP-848).
//! Left out: assignors other than uniform and range; Unicode classes in regular expressions.

use super::AnswerError;
use super::common::authorization::Verdict;
use super::common::diagnosis;
use super::common::group_heartbeat::{
    self, MAX_OWNED_PARTITIONS, code, is_blank, rebalance_timeout, sorted_names,
};
use super::common::subject::Member;
use crate::context::{Context, to_topic_id, to_uuid};
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::whole_match::{self, PatternError};
use crate::work::{self, Pool};
use ottla_core::groups::{ConsumerHeartbeat, HeartbeatOutcome, MemberStatus, member_epoch};
use ottla_types::acl::Operation;
use ottla_types::{TopicId, TopicPartition};
use ottla_wire::messages::consumer_group_heartbeat_request::TopicPartitions as OwnedPartitions;
use ottla_wire::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use ottla_wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use ottla_wire::{ErrorCode, Text, Uuid};
use std::collections::BTreeMap;

/// Needs READ on the group, and DESCRIBE on every topic that the request names (S-358).
pub(crate) fn authorize(
    request: &mut ConsumerGroupHeartbeatRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ConsumerGroupHeartbeatResponse> {
    group_heartbeat::authorize(
        rights,
        &request.group_id,
        request.subscribed_topic_names.iter().flatten(),
        refused,
    )
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    mut request: ConsumerGroupHeartbeatRequest,
    version: i16,
) -> Result<ConsumerGroupHeartbeatResponse, AnswerError> {
    if let Some(why) = malformed(&request, version) {
        return Ok(refused(ErrorCode::INVALID_REQUEST, why));
    }
    if request.member_id.is_empty() && request.member_epoch == member_epoch::JOIN {
        request.member_id = Uuid(ctx.randomness.uuid()?).to_string().into();
    }
    // Read before the topics are, so that a change in between causes another resolution.
    let topics_version = ctx.host.settings().access().topics_version();
    let mut resolution = None;
    loop {
        let command = ConsumerHeartbeat { topics_version, resolution, ..command(&request, session) };
        match ctx.host.submit(command).await? {
            Ok(HeartbeatOutcome::Accepted(status)) => {
                diagnosis::heartbeat(ctx, &request.member_id);
                return Ok(accepted(request.member_id, status));
            }
            Ok(HeartbeatOutcome::ResolveRegex(regex)) => match matching_topics(ctx, session, &regex).await {
                Ok(topics) => resolution = Some((regex, topics)),
                Err(error) => {
                    return Ok(refused(
                        ErrorCode::INVALID_REGULAR_EXPRESSION,
                        &format!("SubscribedTopicRegex: {error}"),
                    ));
                }
            },
            Err(rejection) => {
                let code = code(rejection.error);
                ctx.refused(Member(&request.group_id, &request.member_id), code, &rejection);
                return Ok(refused(code, &rejection.to_string()));
            }
        }
    }
}

/// What is wrong with a request, whatever the state of the group (G-21).
fn malformed(request: &ConsumerGroupHeartbeatRequest, version: i16) -> Option<&'static str> {
    let epoch = request.member_epoch;
    let joins = epoch == member_epoch::JOIN;
    let needs_id = version >= 1 || epoch > 0 || epoch == member_epoch::LEAVE;
    let subscribes = request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
    let owned: usize = request.topic_partitions.iter().flatten().map(|topic| topic.partitions.len()).sum();
    let faults = [
        (needs_id && is_blank(&request.member_id), "MemberId is blank"),
        (is_blank(&request.group_id), "GroupId is blank"),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId is blank"),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId is blank"),
        (
            joins && rebalance_timeout(request.rebalance_timeout_ms).is_none(),
            "RebalanceTimeoutMs is required when joining",
        ),
        (
            joins && !request.topic_partitions.as_ref().is_some_and(Vec::is_empty),
            "TopicPartitions must be an empty list when joining",
        ),
        (joins && !subscribes, "SubscribedTopicNames or SubscribedTopicRegex is required when joining"),
        (
            epoch == member_epoch::LEAVE_TEMPORARILY && request.instance_id.is_none(),
            "MemberEpoch -2 requires InstanceId",
        ),
        (epoch < member_epoch::LEAVE_TEMPORARILY, "MemberEpoch is below -2"),
        (owned > MAX_OWNED_PARTITIONS, "TopicPartitions lists more than a million partitions"),
    ];
    faults.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

fn command(request: &ConsumerGroupHeartbeatRequest, session: &Session) -> ConsumerHeartbeat {
    let text = |text: &Option<Text>| text.as_ref().map(String::from);
    ConsumerHeartbeat {
        group_id: String::from(&request.group_id),
        member_id: String::from(&request.member_id),
        member_epoch: request.member_epoch,
        instance_id: text(&request.instance_id),
        rack_id: text(&request.rack_id),
        client_id: String::from(&session.client_id),
        client_host: format!("/{}", session.peer.ip()),
        rebalance_timeout: rebalance_timeout(request.rebalance_timeout_ms),
        topics: request.subscribed_topic_names.as_deref().map(sorted_names),
        regex: text(&request.subscribed_topic_regex),
        assignor: text(&request.server_assignor),
        owned: request.topic_partitions.as_deref().map(by_topic),
        ..ConsumerHeartbeat::default()
    }
}

fn by_topic(topics: &[OwnedPartitions]) -> BTreeMap<TopicId, Vec<i32>> {
    let mut owned: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for topic in topics {
        owned.entry(to_topic_id(topic.topic_id)).or_default().extend(&topic.partitions);
    }
    owned.values_mut().for_each(|partitions| partitions.sort_unstable());
    owned
}

/// The sorted names of the topics that match an expression and that the client may describe (G-56).
async fn matching_topics(ctx: &Context, session: &Session, regex: &str) -> Result<Vec<String>, PatternError> {
    work::move_to(Pool::Patterns).await;
    let rights = ctx.rights(session);
    let mut names = rights.access().topic_names();
    names.retain(|name| rights.probes(Operation::Describe, Resource::Topic(name)));
    names.shrink_to_fit();
    let mut names = whole_match::filter(&ctx.work, regex, names, |name| name).await?;
    names.sort_unstable();
    Ok(names.iter().map(ToString::to_string).collect())
}

fn accepted(member_id: Text, status: MemberStatus) -> ConsumerGroupHeartbeatResponse {
    let topic = |partitions: &[TopicPartition]| TopicPartitions {
        topic_id: to_uuid(partitions[0].topic),
        partitions: partitions.iter().map(|at| at.partition).collect(),
        ..Default::default()
    };
    let assignment = status.assignment.map(|all| Assignment {
        topic_partitions: all.chunk_by(|a, b| a.topic == b.topic).map(topic).collect(),
        ..Default::default()
    });
    ConsumerGroupHeartbeatResponse {
        member_id: Some(member_id),
        member_epoch: status.member_epoch,
        heartbeat_interval_ms: i32::try_from(status.heartbeat_interval.0).unwrap_or(i32::MAX),
        assignment,
        ..Default::default()
    }
}

/// A refusal has only a code and a message (G-20).
fn refused(code: ErrorCode, why: &str) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: code.0,
        error_message: Some(why.into()),
        ..Default::default()
    }
}
