//! TxnOffsetCommit 0-6: stages offsets in a transaction. There is no top-level error: every partition has it (T-160).
//! Left out: nothing.

use super::AnswerError;
use super::common::authorization::{GROUP_DENIED, TRANSACTIONAL_ID_DENIED, Verdict};
use super::common::committed_rows::{
    OtherOffsetError, authorize_topics, offset_code, refuse_all, response_topics, topic_offsets,
};
use super::common::group_member::member_ref;
use super::common::subject::TransactionalId;
use super::common::{diagnosis, rewinds};
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::groups::CommitFencing;
use ottla_core::offsets::{OffsetError, StageOffsets};
use ottla_core::transactions::TransactionError;
use ottla_doctor::{Membership, ProducerKey};
use ottla_types::acl::Operation;
use ottla_types::{ProducerEpoch, ProducerId};
use ottla_wire::ErrorCode;
use ottla_wire::messages::{TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use tokio::time::Instant;

/// Needs WRITE on the transactional id, READ on the group and on each topic (S-333).
pub(crate) fn authorize(
    request: &mut TxnOffsetCommitRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<TxnOffsetCommitResponse> {
    let id = Resource::TransactionalId(&request.transactional_id);
    let denied = if !rights.allows(Operation::Write, id) {
        Some(TRANSACTIONAL_ID_DENIED)
    } else if !rights.allows(Operation::Read, Resource::Group(&request.group_id)) {
        Some(GROUP_DENIED)
    } else {
        None
    };
    if let Some(code) = denied {
        let topics = refuse_all(&request.topics, code);
        return Verdict::Refused(TxnOffsetCommitResponse { topics, ..Default::default() });
    }
    authorize_topics(&mut request.topics, rights, |response| &mut response.topics)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: TxnOffsetCommitRequest,
    version: i16,
) -> Result<TxnOffsetCommitResponse, AnswerError> {
    let member = member_ref(
        &request.group_id,
        request.generation_id_or_member_epoch,
        &request.member_id,
        request.group_instance_id.as_ref(),
    );
    let topics = topic_offsets(&request.topics, version >= 6);
    let stage = StageOffsets {
        transactional_id: String::from(&request.transactional_id),
        producer_id: ProducerId(request.producer_id),
        producer_epoch: ProducerEpoch(request.producer_epoch),
        // Under transaction version 2 the offsets also add the group to the transaction (T-05).
        verify_only: version < 5,
        member,
        topics,
    };
    let submitted = Instant::now();
    let results = ctx.host.submit(stage).await?;
    diagnosis::step_answered(ctx, &request.transactional_id, submitted);
    if results.iter().flatten().any(Result::is_err) {
        let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
        rewinds::before_refusal(ctx, session, &request.transactional_id, producer).await?;
    }
    let owner = TransactionalId(&request.transactional_id);
    let topics = response_topics(ctx, &owner, &request.topics, results, |error| code(error, version));
    let response = TxnOffsetCommitResponse { topics, ..Default::default() };
    report(ctx, session, &request, &response);
    Ok(response)
}

/// Reports the outcome to the rules that find mistakes of applications.
fn report(
    ctx: &Context,
    session: &Session,
    request: &TxnOffsetCommitRequest,
    response: &TxnOffsetCommitResponse,
) {
    let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
    let transactional = diagnosis::request(ctx, session, &request.transactional_id, producer);
    let membership = Membership { group: &request.group_id, member: &request.member_id };
    for (topic, results) in request.topics.iter().zip(&response.topics) {
        if results.partitions.iter().all(|result| result.error_code != 0) {
            let code = results.partitions.first().map_or(0, |result| result.error_code);
            diagnosis::refusal(ctx, session, &request.transactional_id, producer, ErrorCode(code));
            continue;
        }
        let rows = topic.partitions.iter().zip(&results.partitions);
        let rows = rows.map(|(row, result)| (row.partition_index, row.committed_offset, result.error_code));
        diagnosis::offsets(ctx, &topic.name, topic.topic_id, rows, |observer, offsets| {
            observer.offsets_sent(&transactional, membership, offsets);
        });
    }
}

/// A fenced producer always gets INVALID_PRODUCER_EPOCH here (T-163, T-220).
fn code(error: OffsetError, version: i16) -> ErrorCode {
    match offset_code(error, version >= 6) {
        // Version 6 has the codes of KIP-848 (G-82).
        Ok(ErrorCode::STALE_MEMBER_EPOCH) if version < 6 => ErrorCode::ILLEGAL_GENERATION,
        Ok(_) if version >= 6 && error == OffsetError::Fenced(CommitFencing::UnknownGroup) => {
            ErrorCode::GROUP_ID_NOT_FOUND
        }
        Ok(code) => code,
        Err(OtherOffsetError::InvalidGroupId) => ErrorCode::INVALID_GROUP_ID,
        Err(OtherOffsetError::Transaction(error)) => match error {
            TransactionError::NoId => ErrorCode::INVALID_REQUEST,
            TransactionError::UnknownProducer => ErrorCode::INVALID_PRODUCER_ID_MAPPING,
            TransactionError::Fenced => ErrorCode::INVALID_PRODUCER_EPOCH,
            TransactionError::NoMemory => ErrorCode::INVALID_COMMIT_OFFSET_SIZE,
            TransactionError::NotInTransaction if version >= 4 => ErrorCode::TRANSACTION_ABORTABLE,
            TransactionError::NotInTransaction => ErrorCode::INVALID_TXN_STATE,
        },
    }
}
