//! A CreateTopics whose topic has the configuration [`UNDELETE_KEY`] undeletes a topic.

use super::refused;
use crate::api::common::topic_error;
use crate::context::{Context, to_topic_id};
use crate::host::HostError;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::catalog::UndeleteTopic;
use ottla_types::acl::Operation;
use ottla_types::undelete::UNDELETE_KEY;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::create_topics_response::CreatableTopicResult;
use ottla_wire::messages::{CreateTopicsRequest, CreateTopicsResponse};
use ottla_wire::{ApiKey, ErrorCode, Uuid};

type Refusal = (ErrorCode, String);

/// The value of the key, if a topic of the request has it.
pub(super) fn named_id(request: &CreateTopicsRequest) -> Option<&str> {
    let mut configs = request.topics.iter().flat_map(|topic| &topic.configs);
    configs.find(|config| &*config.name == UNDELETE_KEY)?.value.as_deref()
}

pub(super) async fn answer(
    ctx: &Context,
    session: &Session,
    request: &CreateTopicsRequest,
    id: &str,
    version: i16,
) -> Result<CreateTopicsResponse, HostError> {
    let topics = match (&request.topics[..], id.parse()) {
        ([topic], Ok(id)) if has_only_id(topic) && !request.validate_only => {
            let result = undelete(ctx, session, id, &topic.name, version).await?;
            vec![result.unwrap_or_else(|refusal| refused(ctx, topic.name.clone(), refusal))]
        }
        (topics, _) => {
            let why = format!(
                "{UNDELETE_KEY} takes a topic id, and the request must have one topic and no other options"
            );
            let refusal = (ErrorCode::INVALID_REQUEST, why);
            topics.iter().map(|topic| refused(ctx, topic.name.clone(), refusal.clone())).collect()
        }
    };
    Ok(CreateTopicsResponse { topics, ..Default::default() })
}

fn has_only_id(topic: &CreatableTopic) -> bool {
    topic.configs.len() == 1
        && topic.num_partitions == -1
        && topic.replication_factor == -1
        && topic.assignments.is_empty()
}

async fn undelete(
    ctx: &Context,
    session: &Session,
    topic_id: Uuid,
    name: &str,
    version: i16,
) -> Result<Result<CreatableTopicResult, Refusal>, HostError> {
    let id = to_topic_id(topic_id);
    let old_name =
        ctx.host.read_catalog(move |shard, _| Some(shard.catalog().stored_topic(id)?.name.clone()));
    let Some(old_name) = old_name.await? else {
        return Ok(Err((
            ErrorCode::UNKNOWN_TOPIC_ID,
            "no deleted topic with this id has been kept".to_owned(),
        )));
    };
    if !may_undelete(&ctx.rights(session).for_request(ApiKey::CREATE_TOPICS, version), &old_name, name) {
        let why =
            "undeleting requires the Delete permission on the deleted topic, and also Read to rename it";
        return Ok(Err((ErrorCode::TOPIC_AUTHORIZATION_FAILED, why.to_owned())));
    }
    let command = UndeleteTopic { id, old_name: old_name.clone(), name: name.to_owned() };
    let topic = match ctx.host.submit(session.attributed(command)).await? {
        Ok(topic) => topic,
        Err(error) => return Ok(Err(topic_error::explain(&error))),
    };
    audit::change(session.caller(), "topic undeleted", format_args!("{old_name} as {name}"));
    ctx.trace.add_topic_names(std::iter::once((topic_id, topic.name)));
    let replicas = ctx.brokers(session).replica_count(topic.replicas);
    Ok(Ok(CreatableTopicResult {
        name: name.into(),
        topic_id,
        error_message: None,
        num_partitions: topic.partitions,
        replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        ..Default::default()
    }))
}

/// CREATE on the new name is checked already. Another name has other readers, so it needs READ on the old one.
fn may_undelete(rights: &Rights<'_>, old_name: &str, name: &str) -> bool {
    let may = |operation| rights.allows(operation, Resource::Topic(old_name));
    (rights.probes(Operation::Delete, Resource::Cluster) || may(Operation::Delete))
        && (old_name == name || may(Operation::Read))
}
