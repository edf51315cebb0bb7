//! OffsetCommit 2-10: commits offsets outside a transaction.
//! Left out: the retention time of versions 2 to 4 is ignored; offsets.retention.minutes applies to all.

use super::AnswerError;
use super::common::authorization::{GROUP_DENIED, TOPIC_DENIED, TopicChecks, Verdict, take_denied};
use super::common::committed_rows::{TopicResults, new_offset, offset_code};
use super::common::diagnosis;
use super::common::group_member::member_ref;
use super::common::offset_resets::OffsetReset;
use super::common::offset_topics::topic_ref;
use super::common::subject::Member;
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::Attributed;
use ottla_core::groups::CommitFencing;
use ottla_core::offsets::{CommitOffsets, OffsetError, TopicOffsets};
use ottla_doctor::Membership;
use ottla_types::acl::Operation;
use ottla_wire::ErrorCode;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_wire::messages::{OffsetCommitRequest, OffsetCommitResponse};

/// Needs READ on the group and on each topic (S-311).
pub(crate) fn authorize(
    request: &mut OffsetCommitRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<OffsetCommitResponse> {
    if !rights.allows(Operation::Read, Resource::Group(&request.group_id)) {
        let topics = std::mem::take(&mut request.topics).into_iter();
        let topics = topics.map(|topic| denied_topic(topic, GROUP_DENIED)).collect();
        return Verdict::Refused(OffsetCommitResponse { topics, ..Default::default() });
    }
    let mut checks = TopicChecks::new(rights, Operation::Read);
    let denied = take_denied(&mut request.topics, |topic| checks.allows_ref(&topic.name, topic.topic_id));
    Verdict::without(denied, |response: &mut OffsetCommitResponse, denied| {
        response.topics.extend(denied.into_iter().map(|topic| denied_topic(topic, TOPIC_DENIED)));
    })
}

fn denied_topic(topic: OffsetCommitRequestTopic, error_code: i16) -> OffsetCommitResponseTopic {
    let partition = |asked: &OffsetCommitRequestPartition| OffsetCommitResponsePartition {
        partition_index: asked.partition_index,
        error_code,
        ..Default::default()
    };
    OffsetCommitResponseTopic {
        partitions: topic.partitions.iter().map(partition).collect(),
        name: topic.name,
        topic_id: topic.topic_id,
        ..Default::default()
    }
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
    let by_id = version >= 10;
    let offset = |row: &OffsetCommitRequestPartition| {
        let OffsetCommitRequestPartition {
            partition_index, committed_offset, committed_leader_epoch, ..
        } = *row;
        new_offset(partition_index, committed_offset, committed_leader_epoch, row.committed_metadata.as_ref())
    };
    let topics = request.topics.iter().map(|topic| TopicOffsets {
        topic: topic_ref(&topic.name, topic.topic_id, by_id),
        offsets: topic.partitions.iter().map(offset).collect(),
    });
    let topics = topics.collect();
    let commit = CommitOffsets { member, topics, knows_member_epochs: version >= 9 };
    let (reset, commit) = if request.generation_id_or_member_epoch < 0 {
        let (reset, commit) = OffsetReset::before(ctx, &request.group_id, commit).await?;
        (Some(reset), commit)
    } else {
        (None, commit)
    };
    let is_reset = reset.as_ref().is_some_and(|reset| !reset.is_progress(session, &request.group_id));
    let author = is_reset.then(|| session.author());
    let results = ctx.host.submit(Attributed { author, command: commit }).await?;
    let owner = Member(&request.group_id, &request.member_id);
    let topics = request.topics.iter().zip(results).map(|(topic, results)| {
        let results = TopicResults { name: &topic.name, id: topic.topic_id, results };
        let partitions = topic.partitions.iter().map(|row| row.partition_index);
        let codes = results.codes(ctx, &owner, partitions, |error| code(error, version));
        OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: codes.map(row).collect(),
            ..Default::default()
        }
    });
    let response = OffsetCommitResponse { topics: topics.collect(), ..Default::default() };
    if let Some(reset) = reset {
        reset.log(session, &request.group_id, &response);
    }
    if ctx.host.settings().doctor.has_inputs() {
        report(ctx, session, &request, &response);
    }
    Ok(response)
}

/// Reports the outcome to the rules that find mistakes of applications.
fn report(ctx: &Context, session: &Session, request: &OffsetCommitRequest, response: &OffsetCommitResponse) {
    let membership = Membership { group: &request.group_id, member: &request.member_id };
    for (topic, results) in request.topics.iter().zip(&response.topics) {
        let rows = topic.partitions.iter().zip(&results.partitions);
        let rows = rows.map(|(row, result)| (row.partition_index, row.committed_offset, result.error_code));
        diagnosis::offsets(ctx, &topic.name, topic.topic_id, rows, |observer, offsets| {
            observer.offsets_committed(diagnosis::sender(session), membership, offsets);
        });
    }
}

fn row((partition_index, code): (i32, ErrorCode)) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition { partition_index, error_code: code.0, ..Default::default() }
}

fn code(error: OffsetError, version: i16) -> ErrorCode {
    match error {
        OffsetError::Fenced(CommitFencing::UnknownGroup) if version >= 9 => ErrorCode::GROUP_ID_NOT_FOUND,
        // A plain commit may have an empty group id and has no transaction, so no other refusal exists.
        error => offset_code(error, version >= 10).unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}
