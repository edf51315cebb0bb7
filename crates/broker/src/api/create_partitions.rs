//! CreatePartitions 0-3: raises the number of partitions of topics, or only validates it.
//! Left out: the time limit.

use super::common::authorization::{TOPIC_DENIED, Verdict, repeated, take_denied};
use super::common::declared_replicas::{DeclaredReplicas, declare_replicas};
use super::common::topic_error;
use super::{AnswerError, named_once, take_over_quota};
use crate::context::Context;
use crate::host::HostError;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::catalog::{CreatePartitions, TopicError};
use ottla_types::acl::Operation;
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::create_partitions_response::CreatePartitionsTopicResult;
use ottla_wire::messages::{CreatePartitionsRequest, CreatePartitionsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeMap;

/// From this version on a topic is refused when the client's quota is used up (KIP-599).
const STRICT_FROM: i16 = 3;

/// Needs ALTER on each topic (S-341). A topic that is named twice is refused for that.
pub(crate) fn authorize(
    request: &mut CreatePartitionsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<CreatePartitionsResponse> {
    let twice = repeated(request.topics.iter().map(|topic| topic.name.clone()));
    let denied = take_denied(&mut request.topics, |topic| {
        twice.contains(&topic.name) || rights.allows(Operation::Alter, Resource::Topic(&topic.name))
    });
    Verdict::without(denied, |response: &mut CreatePartitionsResponse, denied| {
        response.results.extend(denied.into_iter().map(|topic| CreatePartitionsTopicResult {
            name: topic.name,
            error_code: TOPIC_DENIED,
            error_message: None,
            ..Default::default()
        }));
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: CreatePartitionsRequest,
    version: i16,
) -> Result<CreatePartitionsResponse, AnswerError> {
    let (asked, twice) = named_once(request.topics, |topic| topic.name.clone());
    let duplicate = || TopicError::BadRequest("the topic is named twice".to_owned());
    let mut results: Vec<_> = twice.into_iter().map(|name| row(name, Err(duplicate()))).collect();
    let mut names = Vec::with_capacity(asked.len());
    let mut topics = Vec::with_capacity(asked.len());
    let mut assigned = BTreeMap::new();
    for topic in asked {
        match check_assignments(ctx, &topic).await? {
            Ok(()) => {
                topics.push((String::from(&topic.name), topic.count));
                assigned.insert(topic.name.clone(), declared_replicas(&topic));
                names.push(topic.name);
            }
            Err(error) => results.push(row(topic.name, Err(error))),
        }
    }
    let mutations = ctx.mutations(session, version >= STRICT_FROM);
    if mutations.are_limited() {
        let costs = added_partitions(ctx, topics.clone()).await?;
        let over_quota = take_over_quota(&mutations, costs.into_iter(), &mut names, &mut topics);
        results.extend(over_quota.into_iter().map(|name| refused(name, topic_error::over_quota())));
    }
    let validate_only = request.validate_only;
    let judged = ctx.host.submit(session.attributed(CreatePartitions { topics, validate_only })).await?;
    let mut declared = Vec::new();
    for (name, _) in names.iter().zip(&judged).filter(|(_, result)| result.is_ok() && !validate_only) {
        audit::change(session.caller(), "partition count raised", name);
        declared.extend(assigned.remove(name).map(|replicas| (name, replicas)));
    }
    declare_replicas(ctx, declared).await?;
    results.extend(names.into_iter().zip(judged).map(|(name, result)| row(name, result.map(drop))));
    let throttle_time_ms = mutations.throttle_millis();
    Ok(CreatePartitionsResponse { results, throttle_time_ms, ..Default::default() })
}

/// The assignments of a topic that has passed [`check_assignments`]. They are those of its last partitions.
fn declared_replicas(topic: &CreatePartitionsTopic) -> DeclaredReplicas {
    let lists = topic.assignments.iter().flatten().rev().map(|one| one.broker_ids.to_vec());
    DeclaredReplicas { assignments: (0..topic.count).rev().zip(lists).collect(), sets_factor: false }
}

/// How many partitions each topic would get; none for a topic that is unknown or does not grow.
async fn added_partitions(ctx: &Context, topics: Vec<(String, i32)>) -> Result<Vec<i64>, HostError> {
    let look = ctx.host.read(move |shard, _| {
        let added = |(name, count): (String, i32)| {
            let now =
                shard.catalog().topic_named(&name).map_or(i64::MAX, |topic| i64::from(topic.partitions));
            i64::from(count).saturating_sub(now).max(0)
        };
        topics.into_iter().map(added).collect()
    });
    look.await
}

/// Checks the brokers that the client chose for the new partitions: a list of live brokers for each.
async fn check_assignments(
    ctx: &Context,
    topic: &CreatePartitionsTopic,
) -> Result<Result<(), TopicError>, HostError> {
    let Some(assignments) = &topic.assignments else { return Ok(Ok(())) };
    let name = String::from(&topic.name);
    let look =
        ctx.host.read(move |shard, _| shard.catalog().topic_named(&name).map(|topic| topic.partitions));
    let added = match look.await? {
        Some(now) if topic.count > now => i64::from(topic.count) - i64::from(now),
        // The topic is unknown, or does not grow: the catalog refuses the command.
        _ => return Ok(Ok(())),
    };
    if i64::try_from(assignments.len()) != Ok(added) {
        let given = assignments.len();
        let why = format!("{added} partitions are being added, but the assignment lists {given}");
        return Ok(Err(TopicError::BadAssignment(why)));
    }
    let elsewhere = assignments.iter().any(|one| !ctx.is_assignment(&one.broker_ids.to_vec()));
    Ok(if elsewhere {
        let why = "partitions must be assigned to live brokers, with no duplicates".to_owned();
        Err(TopicError::BadAssignment(why))
    } else {
        Ok(())
    })
}

fn row(name: Text, result: Result<(), TopicError>) -> CreatePartitionsTopicResult {
    match result {
        Ok(()) => CreatePartitionsTopicResult { name, ..Default::default() },
        Err(error) => refused(name, topic_error::explain(&error)),
    }
}

fn refused(name: Text, (code, message): (ErrorCode, String)) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name,
        error_code: code.0,
        error_message: Some(message.into()),
        ..Default::default()
    }
}
