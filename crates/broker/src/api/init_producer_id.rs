//! InitProducerId 0-5: gives a producer its id and epoch (T-20 to T-39).
//! Left out: two-phase commit (version 6 is not stable in Kafka either).

use super::common::authorization::Verdict;
use super::common::diagnosis;
use super::common::subject::{Reason, TransactionalId};
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::Facts;
use ottla_core::transactions::InitError;
use ottla_core::transactions::{InitProducerId, InitProducerIdReply};
use ottla_doctor::ProducerKey;
use ottla_types::acl::Operation;
use ottla_types::{Millis, ProducerEpoch, ProducerId};
use ottla_wire::ErrorCode;
use ottla_wire::messages::{InitProducerIdRequest, InitProducerIdResponse};

/// Needs WRITE on the transactional id; without one IDEMPOTENT_WRITE on the cluster, or WRITE on any topic (S-325,
/// S-326).
pub(crate) fn authorize(
    request: &mut InitProducerIdRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<InitProducerIdResponse> {
    let (allowed, code) = match &request.transactional_id {
        Some(id) => (
            rights.allows(Operation::Write, Resource::TransactionalId(id)),
            ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        ),
        None => (
            rights.allows_on_any_topic(Operation::Write)
                || rights.allows(Operation::IdempotentWrite, Resource::Cluster),
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ),
    };
    Verdict::when(allowed, || refused(code))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: InitProducerIdRequest,
    version: i16,
) -> Result<InitProducerIdResponse, super::AnswerError> {
    let producer_id = ProducerId(request.producer_id);
    let epoch = ProducerEpoch(request.producer_epoch);
    let given = match (producer_id, epoch) {
        (ProducerId::NONE, ProducerEpoch::NONE) => None,
        (ProducerId::NONE, _) | (_, ProducerEpoch::NONE) => {
            let why = Reason(Some("T-21"), "specify both the producer id and the epoch, or neither");
            ctx.refused("", ErrorCode::INVALID_REQUEST, &why);
            return Ok(refused(ErrorCode::INVALID_REQUEST));
        }
        both => Some(both),
    };
    let transactional_id = request.transactional_id.as_ref().map(String::from);
    let timeout = Millis(request.transaction_timeout_ms.into());
    let command = session.attributed(InitProducerId { transactional_id, timeout, given });
    let result = ctx.host.submit(command).await?;
    report(ctx, session, &request, &result, version);
    Ok(match result {
        Ok((producer_id, epoch)) => InitProducerIdResponse {
            producer_id: producer_id.0,
            producer_epoch: epoch.0,
            ..Default::default()
        },
        Err(refusal) => {
            let code = code(refusal.error, version);
            let transactional_id = request.transactional_id.unwrap_or_default();
            if let Facts::Aborted { .. } = refusal.facts {
                audit::change(
                    session.caller(),
                    "open transaction aborted by fencing",
                    audit::truncate(&transactional_id),
                );
            }
            ctx.refused(TransactionalId(&transactional_id), code, &refusal);
            refused(code)
        }
    })
}

/// Reports the outcome to the rules that find mistakes of applications.
fn report(
    ctx: &Context,
    session: &Session,
    request: &InitProducerIdRequest,
    result: &InitProducerIdReply,
    version: i16,
) {
    let Some(transactional_id) = &request.transactional_id else { return };
    let live = ctx.host.live();
    let is_new = request.producer_id == ProducerId::NONE.0;
    match result {
        Ok((id, epoch)) if is_new => {
            let granted =
                diagnosis::request(ctx, session, transactional_id, ProducerKey { id: id.0, epoch: epoch.0 });
            live.observe(|observer| observer.started(&granted, request.transaction_timeout_ms.into()));
        }
        Ok(_) => {}
        Err(refusal) if refusal.error == InitError::Concurrent => {
            live.observe(|observer| observer.claimed(live.now().0, transactional_id, is_new));
        }
        Err(refusal) => {
            let previous = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
            diagnosis::refusal(ctx, session, transactional_id, previous, code(refusal.error, version));
        }
    }
}

/// A response with an error has no id and no epoch (T-37).
fn refused(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse { error_code: code.0, producer_id: -1, producer_epoch: -1, ..Default::default() }
}

fn code(error: InitError, version: i16) -> ErrorCode {
    match error {
        InitError::NoId => ErrorCode::INVALID_REQUEST,
        InitError::Reserved => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        InitError::BadTimeout => ErrorCode::INVALID_TRANSACTION_TIMEOUT,
        // Versions before 4 do not know PRODUCER_FENCED (T-38).
        InitError::Fenced if version <= 3 => ErrorCode::INVALID_PRODUCER_EPOCH,
        InitError::Fenced => ErrorCode::PRODUCER_FENCED,
        InitError::NoMemory => ErrorCode::POLICY_VIOLATION,
        InitError::Concurrent => ErrorCode::CONCURRENT_TRANSACTIONS,
    }
}
