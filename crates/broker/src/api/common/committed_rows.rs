//! Shared by OffsetCommit and TxnOffsetCommit: the rows of their requests and responses.

use super::authorization::{TOPIC_DENIED, TopicChecks, Verdict, take_denied};
use super::group_member::fencing_code;
use super::offset_topics::topic_ref;
use super::subject::{In, Partition};
use crate::context::Context;
use crate::security::authorizer::Rights;
use ottla_core::Rejection;
use ottla_core::offsets::{NewOffset, OffsetError, TopicOffsets};
use ottla_core::transactions::TransactionError;
use ottla_types::acl::Operation;
use ottla_types::{Offset, debug_check_eq};
use ottla_wire::messages::offset_commit_request::OffsetCommitRequestTopic;
use ottla_wire::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use ottla_wire::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla_wire::{ErrorCode, Text, Uuid};
use std::fmt::Display;

/// A topic of either request. Kafka's schemas give the two the same fields, but different types.
pub(crate) trait CommitTopic: Send + 'static {
    /// The topic in the response.
    type Response;

    fn name(&self) -> &Text;
    fn id(&self) -> Uuid;
    fn offsets(&self) -> Vec<NewOffset>;
    /// `code` gets the index of each partition, in the order of the request.
    fn response(&self, code: impl FnMut(i32) -> i16) -> Self::Response;
}

macro_rules! commit_topic {
    ($request:ident, $response:ident, $partition:ident) => {
        impl CommitTopic for $request {
            type Response = $response;

            fn name(&self) -> &Text {
                &self.name
            }

            fn id(&self) -> Uuid {
                self.topic_id
            }

            fn offsets(&self) -> Vec<NewOffset> {
                let offsets = self.partitions.iter().map(|row| NewOffset {
                    partition: row.partition_index,
                    offset: Offset(row.committed_offset),
                    leader_epoch: row.committed_leader_epoch,
                    metadata: row.committed_metadata.as_ref().map(String::from).unwrap_or_default(),
                });
                offsets.collect()
            }

            fn response(&self, mut code: impl FnMut(i32) -> i16) -> $response {
                let partitions = self.partitions.iter().map(|row| $partition {
                    partition_index: row.partition_index,
                    error_code: code(row.partition_index),
                    ..Default::default()
                });
                $response {
                    name: self.name.clone(),
                    topic_id: self.topic_id,
                    partitions: partitions.collect(),
                    ..Default::default()
                }
            }
        }
    };
}

commit_topic!(OffsetCommitRequestTopic, OffsetCommitResponseTopic, OffsetCommitResponsePartition);
commit_topic!(TxnOffsetCommitRequestTopic, TxnOffsetCommitResponseTopic, TxnOffsetCommitResponsePartition);

/// The response topics that give every partition the same error code.
pub(crate) fn refuse_all<T: CommitTopic>(topics: &[T], code: i16) -> Vec<T::Response> {
    topics.iter().map(|topic| topic.response(|_| code)).collect()
}

/// Removes the topics that the client may not read. They are added to the list `topics_of` of the response later.
pub(crate) fn authorize_topics<T: CommitTopic, R: 'static>(
    topics: &mut Vec<T>,
    rights: &Rights<'_>,
    topics_of: fn(&mut R) -> &mut Vec<T::Response>,
) -> Verdict<R> {
    let mut checks = TopicChecks::new(rights, Operation::Read);
    let denied = take_denied(topics, |topic| checks.allows_ref(topic.name(), topic.id()));
    Verdict::without(denied, move |response: &mut R, denied| {
        topics_of(response).extend(refuse_all(&denied, TOPIC_DENIED));
    })
}

/// The offsets that a request commits.
pub(crate) fn topic_offsets(topics: &[impl CommitTopic], by_id: bool) -> Vec<TopicOffsets> {
    let offsets = topics.iter().map(|topic| TopicOffsets {
        topic: topic_ref(topic.name(), topic.id(), by_id),
        offsets: topic.offsets(),
    });
    offsets.collect()
}

/// The response topics for the results of the state machine. Notes each refusal as one of `owner`'s, which is a group
/// member or a transactional id.
pub(crate) fn response_topics<T: CommitTopic>(
    ctx: &Context,
    owner: &impl Display,
    topics: &[T],
    results: Vec<Vec<Result<(), Rejection<OffsetError>>>>,
    code: impl Fn(OffsetError) -> ErrorCode,
) -> Vec<T::Response> {
    debug_check_eq!(topics.len(), results.len());
    let responses = topics.iter().zip(results).map(|(topic, results)| {
        let mut results = results.into_iter();
        topic.response(|partition| match results.next() {
            Some(Ok(())) => ErrorCode::NONE.0,
            Some(Err(refusal)) => {
                let code = code(refusal.error);
                ctx.refused(In(Partition(topic.name(), topic.id(), partition), owner), code, &refusal);
                code.0
            }
            // The state machine has a result for each partition; a missing one must not look like a success.
            None => ErrorCode::UNKNOWN_SERVER_ERROR.0,
        })
    });
    responses.collect()
}

/// The refusals that OffsetCommit and TxnOffsetCommit answer differently.
pub(crate) enum OtherOffsetError {
    InvalidGroupId,
    Transaction(TransactionError),
}

/// The error code of a refusal, where OffsetCommit and TxnOffsetCommit have the same.
///
/// # Errors
/// They do not have the same.
pub(crate) fn offset_code(error: OffsetError, by_id: bool) -> Result<ErrorCode, OtherOffsetError> {
    Ok(match error {
        OffsetError::UnknownTopic if by_id => ErrorCode::UNKNOWN_TOPIC_ID,
        OffsetError::UnknownTopic | OffsetError::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        OffsetError::MetadataTooLarge => ErrorCode::OFFSET_METADATA_TOO_LARGE,
        OffsetError::NoMemory => ErrorCode::INVALID_COMMIT_OFFSET_SIZE,
        OffsetError::Fenced(error) => fencing_code(error),
        OffsetError::InvalidGroupId => return Err(OtherOffsetError::InvalidGroupId),
        OffsetError::Transaction(error) => return Err(OtherOffsetError::Transaction(error)),
    })
}
