//! CreateTopics 2-7: creates topics, or only validates them.
//! Left out: policies, and the time limit. A topic exists when the response is sent.

mod undelete;

use super::common::authorization::{TOPIC_DENIED, Verdict, denied_text, repeated, take_denied};
use super::common::config_rows::{Layers, Row};
use super::common::declared_replicas::{DeclaredReplicas, declare_replicas};
use super::common::packed_rows::RowPacker;
use super::common::subject::{Reason, Topic};
use super::common::topic_error;
use super::{AnswerError, Outcome, named_once, take_over_quota};
use crate::context::{Context, random_topic_id, to_uuid};
use crate::peers::routing::Brokers;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::catalog::{CreateTopics, NewTopic, TopicError, TopicResult};
use ottla_types::acl::Operation;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use ottla_wire::messages::{CreateTopicsRequest, CreateTopicsResponse};
use ottla_wire::{ApiKey, ErrorCode, Text};
use std::collections::BTreeMap;

/// From this version on a topic is refused when the client's quota is used up (KIP-599).
const STRICT_FROM: i16 = 6;

/// Needs CREATE on the cluster or on each topic (S-320, S-321).
pub(crate) fn authorize(
    request: &mut CreateTopicsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<CreateTopicsResponse> {
    let denied = if rights.probes(Operation::Create, Resource::Cluster) {
        Vec::new()
    } else {
        let twice = repeated(request.topics.iter().map(|topic| topic.name.clone()));
        take_denied(&mut request.topics, |topic| {
            twice.contains(&topic.name) || rights.allows(Operation::Create, Resource::Topic(&topic.name))
        })
    };
    Verdict::without(denied, |response: &mut CreateTopicsResponse, denied| {
        response.topics.extend(denied.into_iter().map(|topic| CreatableTopicResult {
            name: topic.name,
            error_code: TOPIC_DENIED,
            error_message: denied_text(),
            ..Default::default()
        }));
    })
}

/// A client that may not see the configuration of a topic gets neither that nor the numbers that follow from it
/// (S-321).
fn hide_configs(topic: &mut CreatableTopicResult) {
    topic.topic_config_error_code = TOPIC_DENIED;
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.configs = Some(Vec::new());
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: CreateTopicsRequest,
    version: i16,
) -> Result<Outcome<CreateTopicsResponse>, AnswerError> {
    if let Some(id) = undelete::named_id(&request) {
        return Ok(Outcome::Send(undelete::answer(ctx, session, &request, id, version).await?));
    }
    let (mut asked, twice) = named_once(request.topics, |topic| topic.name.clone());
    let mut topics = Vec::with_capacity(asked.len());
    for topic in &asked {
        topics.push(new_topic(ctx, topic)?);
    }
    let mutations = ctx.mutations(session, version >= STRICT_FROM);
    let mut over_quota = Vec::new();
    if mutations.are_limited() {
        let judged = CreateTopics { topics: topics.clone(), validate_only: true };
        let judged = ctx.host.submit(judged).await?;
        let costs = judged.iter().map(|result| result.as_ref().map_or(0, |one| i64::from(one.partitions)));
        over_quota = take_over_quota(&mutations, costs, &mut asked, &mut topics);
    }
    let validate_only = request.validate_only;
    let results = ctx.host.submit(CreateTopics { topics, validate_only }).await?;
    let assigned = asked.iter().zip(&results).filter(|(_, result)| result.is_ok() && !validate_only);
    declare_replicas(ctx, assigned.map(|(topic, _)| (&topic.name, declared_replicas(topic))).collect())
        .await?;
    let brokers = ctx.brokers(session);
    // Versions before 5 have no field for the configuration.
    let layers = if version >= 5 { Some(ctx.host.read(|shard, _| Layers::of(shard)).await?) } else { None };
    let rights = ctx.rights(session).for_request(ApiKey::CREATE_TOPICS, version);
    let mut rows =
        RowPacker::new(ctx, version, |topics| CreateTopicsResponse { topics, ..Default::default() });
    for (topic, result) in asked.into_iter().zip(results) {
        if result.is_ok() && topic.replication_factor > 1 && !validate_only && !ctx.role.is_in_cluster() {
            let requested = topic.replication_factor;
            let topic = &*topic.name;
            tracing::warn!(
                topic,
                requested,
                "the replication factor is 1: there is only one node, so its disk holds the only copy"
            );
        }
        let mut row = match result {
            Ok(created) => done(topic, &created, &brokers, layers.as_ref()),
            Err(error) => refused(ctx, topic.name, topic_error::explain(&error)),
        };
        if row.error_code == 0
            && version >= 5
            && !rights.probes(Operation::DescribeConfigs, Resource::Topic(&row.name))
        {
            hide_configs(&mut row);
        }
        rows.push(row, heap_bytes).await;
    }
    let duplicate = || TopicError::BadRequest("the topic is named twice".to_owned());
    let twice = twice.into_iter().map(|name| refused(ctx, name, topic_error::explain(&duplicate())));
    for row in
        twice.chain(over_quota.into_iter().map(|topic| refused(ctx, topic.name, topic_error::over_quota())))
    {
        rows.push(row, heap_bytes).await;
    }
    Ok(rows.finish(mutations.throttle_millis()))
}

fn heap_bytes(row: &CreatableTopicResult) -> usize {
    let config =
        |config: &CreatableTopicConfigs| size_of_val(config) + config.value.as_deref().map_or(0, str::len);
    row.name.len()
        + row.error_message.as_deref().map_or(0, str::len)
        + row.configs.iter().flatten().map(config).sum::<usize>()
}

fn new_topic(ctx: &Context, topic: &CreatableTopic) -> Result<NewTopic, AnswerError> {
    // Every node serves every partition, so all valid assignments mean the same. The core knows only `node.id`.
    let brokers =
        |ids: Vec<i32>| if ctx.is_assignment(&ids) { vec![ctx.given_settings.node_id] } else { ids };
    let assigned = topic.assignments.iter();
    let configs = topic.configs.iter();
    Ok(NewTopic {
        name: String::from(&topic.name),
        id: random_topic_id(&ctx.randomness)?,
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assigned.map(|one| (one.partition_index, brokers(one.broker_ids.to_vec()))).collect(),
        configs: configs.map(|one| (String::from(&one.name), one.value.as_ref().map(String::from))).collect(),
    })
}

fn declared_replicas(topic: &CreatableTopic) -> DeclaredReplicas {
    let assignments = topic.assignments.iter().map(|one| (one.partition_index, one.broker_ids.to_vec()));
    DeclaredReplicas { assignments: assignments.collect(), sets_factor: true }
}

/// The replication factor of a manual assignment.
fn assigned_replicas(topic: &CreatableTopic) -> Option<usize> {
    topic.assignments.first().map(|first| first.broker_ids.len())
}

fn done(
    topic: CreatableTopic,
    created: &TopicResult,
    brokers: &Brokers,
    layers: Option<&Layers>,
) -> CreatableTopicResult {
    let replicas = assigned_replicas(&topic).unwrap_or(brokers.replica_count(created.replicas));
    let own: BTreeMap<String, String> = topic
        .configs
        .iter()
        .filter_map(|one| Some((String::from(&one.name), String::from(one.value.as_ref()?))))
        .collect();
    let rows = layers.map(|layers| layers.topic(&own)).unwrap_or_default();
    CreatableTopicResult {
        name: topic.name,
        topic_id: to_uuid(created.id),
        error_message: None,
        num_partitions: created.partitions,
        replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        configs: Some(rows.into_iter().map(config).collect()),
        ..Default::default()
    }
}

fn config(row: Row) -> CreatableTopicConfigs {
    CreatableTopicConfigs {
        config_source: row.source() as i8,
        name: row.name,
        value: row.value.map(Text::from),
        read_only: row.read_only,
        ..Default::default()
    }
}

fn refused(ctx: &Context, name: Text, (code, message): (ErrorCode, String)) -> CreatableTopicResult {
    ctx.refused(Topic(&name), code, &Reason(None, &message));
    CreatableTopicResult {
        name,
        error_code: code.0,
        error_message: Some(message.into()),
        ..Default::default()
    }
}
