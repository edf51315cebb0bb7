//! OffsetCommit 2-10: commits offsets outside a transaction.

use super::AnswerError;
use super::common::authorization::{GROUP_DENIED, Verdict};
use super::common::committed_rows::{
    authorize_topics, offset_code, refuse_all, response_topics, topic_offsets,
};
use super::common::diagnosis;
use super::common::group_member::member_ref;
use super::common::linked_groups::NOT_CARRIED;
use super::common::offset_resets::OffsetReset;
use super::common::subject::{Member, Reason};
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::groups::CommitFencing;
use ottla_core::offsets::{CommitOffsets, OffsetError};
use ottla_doctor::Membership;
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

/// Needs READ on the group and on each topic (S-311).
pub(crate) fn authorize(
    request: &mut OffsetCommitRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<OffsetCommitResponse> {
    if !rights.allows(Operation::Read, Resource::Group(&request.group_id)) {
        let topics = refuse_all(&request.topics, GROUP_DENIED);
        return Verdict::Refused(OffsetCommitResponse { topics, ..Default::default() });
    }
    authorize_topics(&mut request.topics, rights, |response| &mut response.topics)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: OffsetCommitRequest,
    version: i16,
) -> Result<OffsetCommitResponse, AnswerError> {
    let member = member_ref(
        &request.group_id,
        request.generation_id_or_member_epoch,
        &request.member_id,
        request.group_instance_id.as_ref(),
    );
    let topics = topic_offsets(&request.topics, version >= 10);
    let retention = Some(Millis(request.retention_time_ms)).filter(|time| *time != Millis::NONE);
    let commit = CommitOffsets { member, topics, retention, knows_member_epochs: version >= 9 };
    // Commits overlap on a connection, so nothing may be awaited before the command is submitted.
    let (results, reset) = if request.generation_id_or_member_epoch < 0 {
        match OffsetReset::submit(ctx, session, commit).await? {
            (Ok(results), reset) => (results, Some(reset)),
            (Err(why), _) => {
                ctx.refused(&request.group_id, NOT_CARRIED, &Reason(None, why));
                let topics = refuse_all(&request.topics, NOT_CARRIED.0);
                return Ok(OffsetCommitResponse { topics, ..Default::default() });
            }
        }
    } else {
        (ctx.host.submit(commit).await?, None)
    };
    let owner = Member(&request.group_id, &request.member_id);
    let topics = response_topics(ctx, &owner, &request.topics, results, |error| code(error, version));
    let response = OffsetCommitResponse { topics, ..Default::default() };
    if let Some(reset) = reset {
        reset.log(session, &request.group_id, &response);
    }
    report(ctx, session, &request, &response).await;
    Ok(response)
}

/// Reports the outcome to the rules that find mistakes of applications.
async fn report(
    ctx: &Context,
    session: &Session,
    request: &OffsetCommitRequest,
    response: &OffsetCommitResponse,
) {
    let membership = Membership { group: &request.group_id, member: &request.member_id };
    let mut accepted = Vec::new();
    for (topic, results) in request.topics.iter().zip(&response.topics) {
        let rows = topic.partitions.iter().zip(&results.partitions);
        let rows = rows.map(|(row, result)| (row.partition_index, row.committed_offset, result.error_code));
        diagnosis::offsets(ctx, &topic.name, topic.topic_id, rows, |observer, offsets| {
            observer.offsets_committed(
                diagnosis::sender(session),
                membership,
                offsets.inspect(|row| accepted.push(*row)),
            );
        });
    }
    diagnosis::check_ends(ctx, session, membership, accepted).await;
}

fn code(error: OffsetError, version: i16) -> ErrorCode {
    match error {
        OffsetError::Fenced(CommitFencing::UnknownGroup) if version >= 9 => ErrorCode::GROUP_ID_NOT_FOUND,
        // A plain commit allows an empty group id and has no transaction, so no other error is possible.
        error => offset_code(error, version >= 10).unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}
