//! EndTxn 0-5: commits or aborts a transaction (T-100 to T-109). Version 5 raises the epoch (transaction version 2).

use super::common::authorization::{TRANSACTIONAL_ID_DENIED, Verdict};
use super::common::subject::TransactionalId;
use super::common::{diagnosis, early_acks, rewinds};
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::{Session, Workaround};
use ottla_core::transactions::{EndError, EndTxn};
use ottla_doctor::{Ending, InputPosition, ProducerKey};
use ottla_types::acl::Operation;
use ottla_types::{ProducerEpoch, ProducerId};
use ottla_wire::ErrorCode;
use ottla_wire::messages::{EndTxnRequest, EndTxnResponse};
use std::time::Instant;

/// Needs WRITE on the transactional id (S-331).
pub(crate) fn authorize(
    request: &mut EndTxnRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<EndTxnResponse> {
    let id = Resource::TransactionalId(&request.transactional_id);
    Verdict::when(rights.allows(Operation::Write, id), || EndTxnResponse {
        error_code: TRANSACTIONAL_ID_DENIED,
        ..Default::default()
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: EndTxnRequest,
    version: i16,
) -> Result<EndTxnResponse, super::AnswerError> {
    let is_version_2 = version >= 5;
    let end = EndTxn {
        transactional_id: String::from(&request.transactional_id),
        producer_id: ProducerId(request.producer_id),
        producer_epoch: ProducerEpoch(request.producer_epoch),
        commit: request.committed,
        bump: is_version_2,
        early_acks: early_acks::terms(ctx, session, &request.transactional_id, is_version_2),
        connection: session.id,
    };
    let result = ctx.host.submit(end).await?;
    if result.is_ok() && !request.committed {
        // The observer has already seen the abort in the log, but the log does not record its cause.
        let live = ctx.host.live();
        live.observe(|observer| {
            observer
                .ended(live.now().0, &request.transactional_id, Ending::Abort, &|_, _| InputPosition::Behind);
        });
    }
    Ok(match result {
        Ok((producer_id, epoch)) if is_version_2 => {
            EndTxnResponse { producer_id: producer_id.0, producer_epoch: epoch.0, ..Default::default() }
        }
        Ok(_) => EndTxnResponse::default(),
        Err(refusal) => {
            let code = code(refusal.error, version, session);
            ctx.refused(TransactionalId(&request.transactional_id), code, &refusal);
            let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
            if matches!(refusal.error, EndError::StepsLost | EndError::InDoubt) {
                if request.committed {
                    report_refused_commit(ctx, &request.transactional_id);
                }
                rewinds::rewind(ctx, session, &request.transactional_id, producer).await?;
            } else {
                diagnosis::refusal(ctx, session, &request.transactional_id, producer, code);
                rewinds::before_refusal(ctx, session, &request.transactional_id, producer).await?;
            }
            EndTxnResponse { error_code: code.0, ..Default::default() }
        }
    })
}

fn report_refused_commit(ctx: &Context, transactional_id: &str) {
    ctx.metrics().refused_commits.add(1);
    if let Some(suppressed) = ctx.host.settings().early_acks.refusal_warnings.admit(Instant::now()) {
        let suppressed = (suppressed > 0).then_some(suppressed);
        tracing::warn!(
            transactional_id,
            suppressed,
            "refused the commit of a transaction that may have lost steps"
        );
    }
}

fn code(error: EndError, version: i16, session: &Session) -> ErrorCode {
    match error {
        EndError::NoId => ErrorCode::INVALID_REQUEST,
        EndError::UnknownProducer => ErrorCode::INVALID_PRODUCER_ID_MAPPING,
        EndError::Fenced if version <= 1 => ErrorCode::INVALID_PRODUCER_EPOCH,
        EndError::Fenced => ErrorCode::PRODUCER_FENCED,
        EndError::InvalidState => ErrorCode::INVALID_TXN_STATE,
        // Only a fatal error claims neither a commit nor an abort.
        EndError::InDoubt => code(EndError::Fenced, version, session),
        EndError::StepsLost if session.needs(Workaround::FenceRefusedCommit) => {
            code(EndError::Fenced, version, session)
        }
        EndError::StepsLost if version >= 5 => ErrorCode::TRANSACTION_ABORTABLE,
        // The abort keeps the epoch here. These codes make the client ask for a new one, and reset its sequences.
        EndError::StepsLost if session.needs(Workaround::RefuseAsUnmappedProducer) => {
            ErrorCode::INVALID_PRODUCER_ID_MAPPING
        }
        EndError::StepsLost => ErrorCode::UNKNOWN_PRODUCER_ID,
    }
}
