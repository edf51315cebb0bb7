//! ShareGroupHeartbeat 1: a member joins a share group, receives the partitions to fetch from, and leaves (KIP-932).

use super::common::authorization::Verdict;
use super::common::group_heartbeat::{self, code, is_blank, is_share_member_id, sorted_names};
use super::common::subject::Member;
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_core::groups::share::ShareHeartbeat;
use ottla_core::groups::{MemberStatus, member_epoch};
use ottla_types::TopicPartition;
use ottla_wire::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use ottla_wire::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs READ on the group, and DESCRIBE on every topic that the request names (S-363).
pub(crate) fn authorize(
    request: &mut ShareGroupHeartbeatRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ShareGroupHeartbeatResponse> {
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
    request: ShareGroupHeartbeatRequest,
    _version: i16,
) -> Result<ShareGroupHeartbeatResponse, HostError> {
    if let Some(why) = malformed(&request) {
        return Ok(refused(ErrorCode::INVALID_REQUEST, why));
    }
    let command = ShareHeartbeat {
        group_id: String::from(&request.group_id),
        member_id: String::from(&request.member_id),
        member_epoch: request.member_epoch,
        rack_id: request.rack_id.map(String::from),
        client_id: String::from(&session.client_id),
        client_host: format!("/{}", session.peer.ip()),
        topics: request.subscribed_topic_names.as_deref().map(sorted_names),
    };
    Ok(match ctx.host.submit(command).await? {
        Ok(status) => accepted(request.member_id, status),
        Err(rejection) => {
            ctx.refused(Member(&request.group_id, &request.member_id), code(rejection.error), &rejection);
            refused(code(rejection.error), &rejection.to_string())
        }
    })
}

/// What is wrong with a request, whatever the state of the group (G-100).
fn malformed(request: &ShareGroupHeartbeatRequest) -> Option<&'static str> {
    let has_no_topics = request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty);
    let faults = [
        (
            is_blank(&request.member_id) || !is_share_member_id(&request.member_id),
            "MemberId is blank or longer than 36 characters",
        ),
        (is_blank(&request.group_id), "GroupId is blank"),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId is blank"),
        (
            request.member_epoch == member_epoch::JOIN && has_no_topics,
            "SubscribedTopicNames is required when joining",
        ),
        (request.member_epoch < member_epoch::LEAVE, "MemberEpoch is below -1"),
    ];
    faults.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

fn accepted(member_id: Text, status: MemberStatus) -> ShareGroupHeartbeatResponse {
    let topic = |partitions: &[TopicPartition]| TopicPartitions {
        topic_id: to_uuid(partitions[0].topic),
        partitions: partitions.iter().map(|at| at.partition).collect(),
        ..Default::default()
    };
    let topics = status.assignment.map(|all| all.chunk_by(|a, b| a.topic == b.topic).map(topic).collect());
    ShareGroupHeartbeatResponse {
        member_id: Some(member_id),
        member_epoch: status.member_epoch,
        heartbeat_interval_ms: status.heartbeat_interval.0 as i32,
        assignment: topics.map(|topic_partitions| Assignment { topic_partitions, ..Default::default() }),
        ..Default::default()
    }
}

fn refused(code: ErrorCode, why: &str) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse { error_code: code.0, error_message: Some(why.into()), ..Default::default() }
}
