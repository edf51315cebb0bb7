//! AddOffsetsToTxn 0-4: adds the offsets of a group to a transaction (T-150 to T-153).

use super::add_partitions_to_txn::code;
use super::common::authorization::{GROUP_DENIED, TRANSACTIONAL_ID_DENIED, Verdict};
use super::common::subject::TransactionalId;
use super::common::{diagnosis, rewinds};
use crate::context::Context;
use crate::net::SilenceWatch;
use crate::security::authorizer::{Resource, Rights};
use crate::session::{Session, Workaround};
use ottla_core::transactions::AddOffsetsToTxn;
use ottla_core::transactions::{TransactionCheck, TransactionClaim};
use ottla_doctor::ProducerKey;
use ottla_types::acl::Operation;
use ottla_types::{ProducerEpoch, ProducerId};
use ottla_wire::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use std::future::pending;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// librdkafka looks for another coordinator only once it has waited for a second.
const OFFSETS_TIMEOUT: Duration = Duration::from_millis(1100);

/// Needs WRITE on the transactional id, READ on the group (S-330).
pub(crate) fn authorize(
    request: &mut AddOffsetsToTxnRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<AddOffsetsToTxnResponse> {
    let refused = |error_code| Verdict::Refused(AddOffsetsToTxnResponse { error_code, ..Default::default() });
    if !rights.allows(Operation::Write, Resource::TransactionalId(&request.transactional_id)) {
        return refused(TRANSACTIONAL_ID_DENIED);
    }
    if !rights.allows(Operation::Read, Resource::Group(&request.group_id)) {
        return refused(GROUP_DENIED);
    }
    Verdict::Allowed
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: AddOffsetsToTxnRequest,
    version: i16,
) -> Result<AddOffsetsToTxnResponse, super::AnswerError> {
    let claim = TransactionClaim {
        transactional_id: String::from(&request.transactional_id),
        producer_id: ProducerId(request.producer_id),
        producer_epoch: ProducerEpoch(request.producer_epoch),
        check: TransactionCheck::Add,
    };
    let group_id = String::from(&request.group_id);
    let submitted = Instant::now();
    let result = ctx.host.submit(AddOffsetsToTxn { claim, group_id, connection: session.id }).await?;
    diagnosis::step_answered(ctx, &request.transactional_id, submitted);
    let Err(refusal) = result else {
        if ctx.role.is_in_cluster() && session.needs(Workaround::CloseIfOffsetsAreLate) {
            *session.awaited_offsets.lock() = Some(ProducerId(request.producer_id));
        }
        return Ok(AddOffsetsToTxnResponse::default());
    };
    let code = code(refusal.error, version);
    ctx.refused(TransactionalId(&request.transactional_id), code, &refusal);
    let producer = ProducerKey { id: request.producer_id, epoch: request.producer_epoch };
    diagnosis::refusal(ctx, session, &request.transactional_id, producer, code);
    rewinds::before_refusal(ctx, session, &request.transactional_id, producer).await?;
    Ok(AddOffsetsToTxnResponse { error_code: code.0, ..Default::default() })
}

/// Ends the connection of a producer that does not get its offsets to this node (decision 29).
pub(super) fn watch_offsets(ctx: &Context, session: &Session) -> Option<SilenceWatch> {
    let producer_id = session.awaited_offsets.lock().take()?;
    let host = ctx.host.clone();
    Some(Box::pin(async move {
        sleep(OFFSETS_TIMEOUT).await;
        match host.peek(move |shard, _, _| shard.offsets().staged(producer_id).next().is_some()).await {
            Ok(false) => {
                "no offsets have followed AddOffsetsToTxn, so the client must look for the coordinator again"
            }
            Ok(true) | Err(_) => pending().await,
        }
    }))
}
