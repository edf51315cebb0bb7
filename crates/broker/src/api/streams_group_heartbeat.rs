//! StreamsGroupHeartbeat 0-1: a stream thread joins a streams group, receives its tasks, and leaves (KIP-1071).
//! Left out, as in Kafka 4.4: changes of the topology, source topics by regular expression, and warm-up tasks.

mod request;

use super::AnswerError;
use super::common::authorization::Verdict;
use super::common::group_heartbeat::{self, code};
use super::common::subject::Member;
use super::common::topic_error;
use crate::context::{Context, random_topic_id};
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::catalog::{CreateTopics, NewTopic, TopicError};
use ottla_core::groups::{EndpointPartitions, NamedPartitions, StatusCode, StreamsResponse};
use ottla_types::acl::Operation;
use ottla_types::record::InternalTopic;
use ottla_wire::messages::streams_group_heartbeat_response::{
    Endpoint, EndpointToPartitions, Status, TaskIds, TopicPartition,
};
use ottla_wire::messages::{StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse};
use ottla_wire::{ErrorCode, Text};

/// How often members report their local state. This and the lag are Kafka's defaults of settings that it hides.
const TASK_OFFSET_INTERVAL_MS: i32 = 60_000;
/// The number of offsets by which a state store may lag and count as caught up.
const ACCEPTABLE_RECOVERY_LAG: i64 = 10_000;
/// A status names this many topics that could not be created, each with this many characters at most.
const NAMED_FAILURES: usize = 3;
const FAILURE_CHARS: usize = 1000;

/// Needs READ on the group, and DESCRIBE on every topic of the topology (S-366).
pub(crate) fn authorize(
    request: &mut StreamsGroupHeartbeatRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<StreamsGroupHeartbeatResponse> {
    group_heartbeat::authorize(rights, &request.group_id, request::topic_names(request), refused)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: StreamsGroupHeartbeatRequest,
    version: i16,
) -> Result<StreamsGroupHeartbeatResponse, AnswerError> {
    let command = match request::parse(&request, session) {
        Ok(command) => command,
        Err((code, why)) => return Ok(refused(code, why)),
    };
    let mut reply = match ctx.host.submit(command).await? {
        Ok(reply) => reply,
        Err(rejection) => {
            ctx.refused(Member(&request.group_id, &request.member_id), code(rejection.error), &rejection);
            return Ok(refused(code(rejection.error), &rejection.to_string()));
        }
    };
    if let Some((_, detail)) =
        reply.statuses.iter_mut().find(|(code, _)| *code == StatusCode::MissingInternalTopics)
    {
        let failures = create_topics(ctx, session, &reply.missing_topics).await?;
        detail.extend(
            failures.iter().take(NAMED_FAILURES).map(|failure| format!("; {failure:.FAILURE_CHARS$}")),
        );
    }
    // Clients of version 0 fail on a status that they do not know.
    reply.statuses.retain(|(code, _)| version >= 1 || *code != StatusCode::MissingClientTags);
    Ok(accepted(request.member_id, reply))
}

/// Creates internal topics with the rights of the client (G-157). Returns the reasons of failures.
async fn create_topics(
    ctx: &Context,
    session: &Session,
    missing: &[InternalTopic],
) -> Result<Vec<String>, AnswerError> {
    let rights = ctx.rights(session);
    let may_create_all = rights.probes(Operation::Create, Resource::Cluster);
    let (allowed, denied): (Vec<_>, Vec<_>) = missing
        .iter()
        .partition(|topic| may_create_all || rights.allows(Operation::Create, Resource::Topic(&topic.name)));
    let mut failures: Vec<String> =
        denied.iter().map(|topic| format!("the client is not authorized to create {}", topic.name)).collect();
    let mut topics = Vec::new();
    for topic in &allowed {
        topics.push(NewTopic {
            name: topic.name.clone(),
            id: random_topic_id(&ctx.randomness)?,
            partitions: topic.partitions,
            replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
            assignments: Vec::new(),
            configs: topic.configs.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).collect(),
        });
    }
    let results = ctx.host.submit(CreateTopics { topics, validate_only: false }).await?;
    ctx.mutations(session, false)
        .admit(results.iter().flatten().map(|topic| i64::from(topic.partitions)).sum());
    for (topic, result) in allowed.into_iter().zip(results) {
        let error = result.err().filter(|error| !matches!(error, TopicError::Exists(_)));
        failures
            .extend(error.map(|error| {
                format!("{} cannot be created: {}", topic.name, topic_error::explain(&error).1)
            }));
    }
    Ok(failures)
}

fn accepted(member_id: Text, reply: StreamsResponse) -> StreamsGroupHeartbeatResponse {
    let member_epoch = reply.member_epoch;
    if member_epoch < 0 {
        return StreamsGroupHeartbeatResponse { member_id, member_epoch, ..Default::default() };
    }
    let ids = |list: NamedPartitions| {
        list.into_iter()
            .map(|(id, partitions)| TaskIds {
                subtopology_id: id.into(),
                partitions: partitions.into(),
                ..Default::default()
            })
            .collect()
    };
    let (active_tasks, standby_tasks) =
        reply.tasks.map(|tasks| (ids(tasks.active), ids(tasks.standby))).unzip();
    let statuses = reply.statuses.into_iter().map(|(code, detail)| Status {
        status_code: code as i8,
        status_detail: detail.into(),
        ..Default::default()
    });
    StreamsGroupHeartbeatResponse {
        member_id,
        member_epoch,
        heartbeat_interval_ms: reply.heartbeat_interval.0 as i32,
        task_offset_interval_ms: TASK_OFFSET_INTERVAL_MS,
        acceptable_recovery_lag: ACCEPTABLE_RECOVERY_LAG,
        status: Some(statuses.collect()),
        warmup_tasks: active_tasks.is_some().then(Vec::new),
        active_tasks,
        standby_tasks,
        endpoint_information_epoch: reply.endpoints_epoch,
        partitions_by_user_endpoint: reply
            .endpoints
            .map(|endpoints| endpoints.into_iter().map(endpoint).collect()),
        ..Default::default()
    }
}

fn endpoint(
    EndpointPartitions { endpoint: (host, port), active, standby }: EndpointPartitions,
) -> EndpointToPartitions {
    let topics = |list: NamedPartitions| {
        list.into_iter()
            .map(|(topic, partitions)| TopicPartition {
                topic: topic.into(),
                partitions: partitions.into(),
                ..Default::default()
            })
            .collect()
    };
    EndpointToPartitions {
        user_endpoint: Endpoint { host: host.into(), port, ..Default::default() },
        active_partitions: topics(active),
        standby_partitions: topics(standby),
        ..Default::default()
    }
}

fn refused(code: ErrorCode, why: &str) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: code.0,
        error_message: Some(why.into()),
        ..Default::default()
    }
}
