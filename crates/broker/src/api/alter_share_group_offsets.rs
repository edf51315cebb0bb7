//! AlterShareGroupOffsets 0: sets where a share group without members starts, and creates a missing group (G-141).

use super::common::acknowledgements::{ShareFailure, error_fields, invalid, topic_denied};
use super::common::authorization::{GROUP_DENIED, Verdict, denied_text, take_denied};
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::catalog::Catalog;
use ottla_core::groups::share::{SetStartOffsets, ShareOffsetsError};
use ottla_types::acl::Operation;
use ottla_types::{Offset, TopicId, TopicPartition};
use ottla_wire::ErrorCode;
use ottla_wire::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic as TopicStarts;
use ottla_wire::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as PartitionRow, AlterShareGroupOffsetsResponseTopic as TopicRow,
};
use ottla_wire::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};

/// Needs READ on the group, READ on each topic (S-369).
pub(crate) fn authorize(
    request: &mut AlterShareGroupOffsetsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<AlterShareGroupOffsetsResponse> {
    if !rights.allows(Operation::Read, Resource::Group(&request.group_id)) {
        return Verdict::Refused(AlterShareGroupOffsetsResponse {
            error_code: GROUP_DENIED,
            error_message: denied_text(),
            ..Default::default()
        });
    }
    let denied = take_denied(&mut request.topics, |topic| {
        rights.allows(Operation::Read, Resource::Topic(&topic.topic_name))
    });
    Verdict::without(denied, |response: &mut AlterShareGroupOffsetsResponse, denied| {
        // An error of the whole request has no rows.
        if response.error_code == 0 {
            response.responses.extend(
                denied.into_iter().map(|topic| row(topic, TopicId::ZERO, |_, _| Some(topic_denied()))),
            );
        }
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: AlterShareGroupOffsetsRequest,
    _version: i16,
) -> Result<AlterShareGroupOffsetsResponse, HostError> {
    let look = ctx.host.peek(|shard, _, _| {
        let mut starts = Vec::new();
        let rows =
            request.topics.into_iter().map(|topic| check(shard.catalog(), topic, &mut starts)).collect();
        (rows, starts)
    });
    let (responses, starts): (Vec<TopicRow>, _) = look.await?;
    let group_id = String::from(&request.group_id);
    let command = SetStartOffsets { group_id, starts: starts.clone(), is_reset: true };
    Ok(match ctx.host.submit(session.attributed(command)).await? {
        Ok(()) => {
            log(session, &request.group_id, &responses, starts);
            AlterShareGroupOffsetsResponse { responses, ..Default::default() }
        }
        Err(rejection) => refused(code(rejection.error), &rejection.to_string()),
    })
}

/// `starts` has an offset for each row without an error, in their order.
fn log(session: &Session, group_id: &str, topics: &[TopicRow], starts: Vec<(TopicPartition, Offset)>) {
    let mut starts = starts.into_iter().map(|(place, start)| (place.partition, format!("to {}", start.0)));
    for topic in topics {
        let set = starts.by_ref().take(topic.partitions.iter().filter(|one| one.error_code == 0).count());
        audit::partition_changes(
            session.caller(),
            "share group offsets set",
            group_id,
            &topic.topic_name,
            set,
        );
    }
}

/// The row of a topic. Adds its valid offsets to `starts`.
fn check(catalog: &Catalog, asked: TopicStarts, starts: &mut Vec<(TopicPartition, Offset)>) -> TopicRow {
    let topic = catalog.topic_named(&asked.topic_name);
    row(asked, topic.map_or(TopicId::ZERO, |topic| topic.id), |partition, offset| {
        match topic.filter(|topic| topic.has(partition)) {
            None => Some((ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "there is no such partition".to_owned())),
            Some(_) if offset < Offset::NONE => Some(invalid("StartOffset is below -1")),
            Some(topic) => {
                starts.push((TopicPartition { topic: topic.id, partition }, offset));
                None
            }
        }
    })
}

fn row(
    asked: TopicStarts,
    id: TopicId,
    mut failure: impl FnMut(i32, Offset) -> Option<ShareFailure>,
) -> TopicRow {
    let partitions = asked.partitions.iter().map(|one| {
        let (error_code, error_message) =
            error_fields(failure(one.partition_index, Offset(one.start_offset)));
        PartitionRow { partition_index: one.partition_index, error_code, error_message, ..Default::default() }
    });
    TopicRow {
        topic_name: asked.topic_name,
        topic_id: to_uuid(id),
        partitions: partitions.collect(),
        ..Default::default()
    }
}

pub(super) fn code(error: ShareOffsetsError) -> ErrorCode {
    match error {
        ShareOffsetsError::InvalidGroupId => ErrorCode::INVALID_GROUP_ID,
        ShareOffsetsError::UnknownGroup => ErrorCode::GROUP_ID_NOT_FOUND,
        ShareOffsetsError::NotEmpty => ErrorCode::NON_EMPTY_GROUP,
        ShareOffsetsError::NoMemory => ErrorCode::GROUP_MAX_SIZE_REACHED,
    }
}

fn refused(code: ErrorCode, why: &str) -> AlterShareGroupOffsetsResponse {
    AlterShareGroupOffsetsResponse {
        error_code: code.0,
        error_message: Some(why.into()),
        ..Default::default()
    }
}
