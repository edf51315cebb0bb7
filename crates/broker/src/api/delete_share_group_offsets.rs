//! DeleteShareGroupOffsets 0: a share group without members forgets topics, so that its reset policy applies (G-142).

use super::alter_share_group_offsets::code;
use super::common::acknowledgements::{ShareFailure, error_fields, topic_denied};
use super::common::authorization::{GROUP_DENIED, Verdict, denied_text, take_denied};
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::groups::share::DeleteShareOffsets;
use ottla_types::TopicId;
use ottla_types::acl::Operation;
use ottla_wire::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as TopicRow;
use ottla_wire::messages::{DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs DELETE on the group, READ on each topic (S-369).
pub(crate) fn authorize(
    request: &mut DeleteShareGroupOffsetsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DeleteShareGroupOffsetsResponse> {
    if !rights.allows(Operation::Delete, Resource::Group(&request.group_id)) {
        return Verdict::Refused(DeleteShareGroupOffsetsResponse {
            error_code: GROUP_DENIED,
            error_message: denied_text(),
            ..Default::default()
        });
    }
    let denied = take_denied(&mut request.topics, |topic| {
        rights.allows(Operation::Read, Resource::Topic(&topic.topic_name))
    });
    Verdict::without(denied, |response: &mut DeleteShareGroupOffsetsResponse, denied| {
        // An error of the whole request has no rows.
        if response.error_code == 0 {
            response
                .responses
                .extend(denied.into_iter().map(|topic| row(topic.topic_name, Err(topic_denied()))));
        }
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DeleteShareGroupOffsetsRequest,
    _version: i16,
) -> Result<DeleteShareGroupOffsetsResponse, HostError> {
    let topics = request.topics.iter().map(|topic| String::from(&topic.topic_name)).collect();
    let command = DeleteShareOffsets { group_id: String::from(&request.group_id), topics };
    let ids = match ctx.host.submit(session.attributed(command)).await? {
        Ok(ids) => ids,
        Err(rejection) => return Ok(refused(code(rejection.error), &rejection.to_string())),
    };
    for (topic, _) in request.topics.iter().zip(&ids).filter(|(_, id)| id.is_some()) {
        let subject = format_args!("{}: {}", audit::truncate(&request.group_id), topic.topic_name);
        audit::change(session.caller(), "share group offsets deleted", subject);
    }
    let no_state =
        || (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "the group has no offsets for this topic".to_owned());
    let responses =
        request.topics.into_iter().zip(ids).map(|(topic, id)| row(topic.topic_name, id.ok_or_else(no_state)));
    Ok(DeleteShareGroupOffsetsResponse { responses: responses.collect(), ..Default::default() })
}

fn row(topic_name: Text, result: Result<TopicId, ShareFailure>) -> TopicRow {
    let topic_id = to_uuid(result.as_ref().copied().unwrap_or_default());
    let (error_code, error_message) = error_fields(result.err());
    TopicRow { topic_name, topic_id, error_code, error_message, ..Default::default() }
}

fn refused(code: ErrorCode, why: &str) -> DeleteShareGroupOffsetsResponse {
    DeleteShareGroupOffsetsResponse {
        error_code: code.0,
        error_message: Some(why.into()),
        ..Default::default()
    }
}
