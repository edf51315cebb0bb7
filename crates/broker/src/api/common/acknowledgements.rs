//! Shared by ShareFetch and ShareAcknowledge: the key of the session, acknowledgements, and their error codes.

use super::authorization::TopicChecks;
use super::group_heartbeat::is_share_member_id;
use super::subject::Partition;
use crate::context::{Context, to_uuid};
use crate::fetch::share_session::{FINAL_EPOCH, ShareSessionError, ShareSessionKey};
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_core::groups::share::{Acknowledge, AcknowledgeError, AcknowledgeType, Acknowledgement};
use ottla_types::acl::Operation;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::{ErrorCode, Numbers, Text, Uuid};
use std::collections::BTreeMap;

/// The most acknowledge types of one request. They are copied outside the memory budget of requests.
const MAX_TYPES: usize = 4 << 20;

/// The error of a request or of a partition, with its message.
pub(crate) type ShareFailure = (ErrorCode, String);

/// The key of the share session of a request. It needs a group id, and a member id of 1 to 36 characters (G-110).
pub(crate) fn session_key(
    session: &Session,
    group_id: Option<&Text>,
    member_id: Option<&Text>,
) -> Result<ShareSessionKey, ShareFailure> {
    let group_id = group_id.ok_or_else(|| invalid("GroupId is null"))?;
    let member_id = member_id
        .filter(|id| is_share_member_id(id))
        .ok_or_else(|| invalid("MemberId must be 1 to 36 characters long"))?;
    Ok(ShareSessionKey {
        group_id: group_id.into(),
        member_id: member_id.into(),
        replica_id: session.replica_id(),
    })
}

pub(crate) fn invalid(why: &str) -> ShareFailure {
    (ErrorCode::INVALID_REQUEST, why.to_owned())
}

pub(crate) fn topic_denied() -> ShareFailure {
    (ErrorCode::TOPIC_AUTHORIZATION_FAILED, "the client is not authorized to read the topic".to_owned())
}

pub(crate) fn session_failure(error: ShareSessionError) -> ShareFailure {
    let code = match error {
        ShareSessionError::NotFound => ErrorCode::SHARE_SESSION_NOT_FOUND,
        ShareSessionError::WrongEpoch => ErrorCode::INVALID_SHARE_SESSION_EPOCH,
        ShareSessionError::LimitReached => ErrorCode::SHARE_SESSION_LIMIT_REACHED,
    };
    (code, error.to_string())
}

/// The acknowledgements of one request.
#[derive(Default)]
pub(crate) struct Acknowledgements {
    /// IsRenewAck of the request.
    may_renew: bool,
    types: usize,
    partitions: BTreeMap<TopicPartition, Vec<Acknowledgement>>,
}

/// What a response says about the acknowledgements of its request.
pub(crate) struct AcknowledgeResults {
    /// None for success.
    pub(crate) partitions: BTreeMap<TopicPartition, Option<ShareFailure>>,
    pub(crate) lock_duration_ms: i32,
}

impl Acknowledgements {
    pub(crate) fn new(may_renew: bool) -> Acknowledgements {
        Acknowledgements { may_renew, ..Acknowledgements::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.partitions.values().all(Vec::is_empty)
    }

    /// Adds a partition with its batches: first offset, last offset, types. A batch with an invalid type gets no types,
    /// which the core refuses (G-118).
    pub(crate) fn add<'a>(
        &mut self,
        at: TopicPartition,
        batches: impl Iterator<Item = (i64, i64, &'a Numbers<i8>)>,
    ) {
        use AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
        let parse = |number: i8| {
            [Gap, Accept, Release, Reject, Renew]
                .get(number as usize)
                .copied()
                .filter(|kind| *kind != Renew || self.may_renew)
        };
        let list = self.partitions.entry(at).or_default();
        for (first, last, numbers) in batches {
            self.types += numbers.len();
            let types = if self.types <= MAX_TYPES { numbers.iter().map(parse).collect() } else { None };
            list.push(Acknowledgement {
                first: Offset(first),
                last: Offset(last),
                types: types.unwrap_or_default(),
            });
        }
    }

    /// Applies them at the first poll, and returns when they are durable. Needs READ on each topic (S-364).
    pub(crate) async fn submit(
        mut self,
        ctx: &Context,
        rights: Rights<'_>,
        key: &ShareSessionKey,
        epoch: i32,
    ) -> Result<AcknowledgeResults, HostError> {
        let mut checks = TopicChecks::new(&rights, Operation::Read);
        let denied = self.partitions.extract_if(.., |at, _| !may_read(&mut checks, at));
        let mut partitions: BTreeMap<_, _> = denied.map(|(at, _)| (at, Some(topic_denied()))).collect();
        partitions
            .extend(self.partitions.extract_if(.., |_, list| list.is_empty()).map(|(at, _)| (at, None)));
        let ShareSessionKey { group_id, member_id, .. } = key.clone();
        let is_final = epoch == FINAL_EPOCH && !ctx.share_sessions.has_other_session(key);
        let command = Acknowledge { group_id, member_id, partitions: self.partitions, is_final };
        let reply = ctx.host.submit(command).await?;
        for (at, result) in reply.results {
            let failure = result.err().map(|rejection| {
                ctx.refused(
                    Partition(&Text::default(), to_uuid(at.topic), at.partition),
                    code(rejection.error),
                    &rejection,
                );
                (code(rejection.error), rejection.to_string())
            });
            partitions.insert(at, failure);
        }
        Ok(AcknowledgeResults { partitions, lock_duration_ms: reply.lock_duration.0 as i32 })
    }
}

pub(crate) fn may_read(checks: &mut TopicChecks, at: &TopicPartition) -> bool {
    checks.allows_ref(&Text::default(), to_uuid(at.topic))
}

/// The fields ErrorCode and ErrorMessage.
pub(crate) fn error_fields(failure: Option<ShareFailure>) -> (i16, Option<Text>) {
    failure.map_or((0, None), |(code, why)| (code.0, Some(why.into())))
}

/// The rows of partitions, by the id of their topic.
pub(crate) fn by_topic<T>(
    rows: impl Iterator<Item = (TopicPartition, T)>,
) -> impl Iterator<Item = (Uuid, Vec<T>)> {
    let mut topics: BTreeMap<Uuid, Vec<T>> = BTreeMap::new();
    rows.for_each(|(at, row)| topics.entry(to_uuid(at.topic)).or_default().push(row));
    topics.into_iter()
}

fn code(error: AcknowledgeError) -> ErrorCode {
    match error {
        AcknowledgeError::Malformed | AcknowledgeError::NeverDelivered => ErrorCode::INVALID_REQUEST,
        AcknowledgeError::UnknownTopic => ErrorCode::UNKNOWN_TOPIC_ID,
        AcknowledgeError::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        AcknowledgeError::NotAcquired | AcknowledgeError::RenewDisabled => ErrorCode::INVALID_RECORD_STATE,
    }
}
