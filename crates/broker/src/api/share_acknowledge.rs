//! ShareAcknowledge 1-2: a share consumer accepts, releases, rejects or renews records, or closes its session.

use super::common::acknowledgements::{
    Acknowledgements, by_topic, error_fields, session_failure, session_key,
};
use super::common::authorization::Verdict;
use super::common::group_heartbeat;
use super::common::subject::Reason;
use crate::context::{Context, to_topic_id};
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_types::TopicPartition;
use ottla_wire::messages::share_acknowledge_response::{PartitionData, ShareAcknowledgeTopicResponse};
use ottla_wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use ottla_wire::{ApiKey, ErrorCode};

/// Needs READ on the group (S-364). The topics are checked with their acknowledgements.
pub(crate) fn authorize(
    request: &mut ShareAcknowledgeRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ShareAcknowledgeResponse> {
    request
        .group_id
        .as_ref()
        .map_or(Verdict::Allowed, |group_id| group_heartbeat::authorize(rights, group_id, [], refused))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ShareAcknowledgeRequest,
    version: i16,
) -> Result<ShareAcknowledgeResponse, HostError> {
    let epoch = request.share_session_epoch;
    let key = session_key(session, request.group_id.as_ref(), request.member_id.as_ref());
    let key = match key
        .and_then(|key| ctx.share_sessions.advance(&key, epoch).map(|()| key).map_err(session_failure))
    {
        Ok(key) => key,
        Err((code, why)) => {
            ctx.refused("", code, &Reason(Some("G-110"), &why));
            return Ok(refused(code, &why));
        }
    };
    let mut acknowledgements = Acknowledgements::new(request.is_renew_ack);
    for topic in &request.topics {
        for partition in &topic.partitions {
            let at =
                TopicPartition { topic: to_topic_id(topic.topic_id), partition: partition.partition_index };
            let batches = partition.acknowledgement_batches.iter();
            acknowledgements.add(
                at,
                batches.map(|batch| (batch.first_offset, batch.last_offset, &batch.acknowledge_types)),
            );
        }
    }
    let rights = ctx.rights(session).for_request(ApiKey::SHARE_ACKNOWLEDGE, version);
    let results = acknowledgements.submit(ctx, rights, &key, epoch).await?;
    let rows = results.partitions.into_iter().map(|(at, failure)| {
        let (error_code, error_message) = error_fields(failure);
        (at, PartitionData { partition_index: at.partition, error_code, error_message, ..Default::default() })
    });
    let responses = by_topic(rows).map(|(topic_id, partitions)| ShareAcknowledgeTopicResponse {
        topic_id,
        partitions,
        ..Default::default()
    });
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: results.lock_duration_ms,
        responses: responses.collect(),
        ..Default::default()
    })
}

fn refused(code: ErrorCode, why: &str) -> ShareAcknowledgeResponse {
    ShareAcknowledgeResponse { error_code: code.0, error_message: Some(why.into()), ..Default::default() }
}
