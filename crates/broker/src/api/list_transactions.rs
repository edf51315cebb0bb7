//! ListTransactions 0-2: the transactional ids that pass filters (T-232, T-233).

use super::common::subject::Reason;
use super::describe_transactions::status_name;
use crate::context::Context;
use crate::security::authorizer::Resource;
use crate::session::Session;
use crate::work;
use crate::work::pieces::Piece;
use crate::work::whole_match;
use ottla_core::Shard;
use ottla_core::transactions::{Transaction, TransactionFilter};
use ottla_types::acl::Operation;
use ottla_types::record::TransactionStatus;
use ottla_types::{Millis, ProducerId};
use ottla_wire::messages::list_transactions_response::TransactionState;
use ottla_wire::messages::{ListTransactionsRequest, ListTransactionsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::BTreeSet;

/// The states that occur in this broker.
const STATUSES: [TransactionStatus; 4] = [
    TransactionStatus::Empty,
    TransactionStatus::Ongoing,
    TransactionStatus::CompleteCommit,
    TransactionStatus::CompleteAbort,
];

/// Kafka's other states. They are known as filters, but no transaction is ever in them here.
const NEVER: [&str; 4] = ["PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead"];

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ListTransactionsRequest,
    _version: i16,
) -> Result<ListTransactionsResponse, super::AnswerError> {
    let producer_ids: BTreeSet<ProducerId> = request.producer_id_filters.iter().map(ProducerId).collect();
    let filter = TransactionFilter {
        statuses: (!request.state_filters.is_empty()).then(|| statuses(&request.state_filters)),
        producer_ids: (!producer_ids.is_empty()).then_some(producer_ids),
        longer_than: (request.duration_filter >= 0).then_some(Millis(request.duration_filter)),
    };
    let scan = move |shard: &Shard, now: Millis, from: String, piece: &mut Piece<TransactionState>| {
        let next = piece.fill(shard.transactions().iter_from(&from), |piece, transaction| {
            if filter.matches(transaction, now) {
                piece.push(listed(transaction), transaction.state().transactional_id.len());
            }
        });
        next.map(|transaction| transaction.state().transactional_id.clone())
    };
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let _permit = match pattern {
        Some(_) => {
            // A request that waits must not hold the charge of its filters.
            work::release_charge();
            ctx.work.list_permit().await
        }
        None => None,
    };
    let mut transaction_states = ctx.rows().scan(scan).await?;
    // Ids that the client may not describe are not shown (S-357).
    let rights = ctx.rights(session);
    transaction_states.retain(|state| {
        rights.probes(Operation::Describe, Resource::TransactionalId(&state.transactional_id))
    });
    if let Some(pattern) = pattern {
        work::release_charge();
        let matching =
            whole_match::filter(&ctx.work, pattern, transaction_states, |state| &state.transactional_id);
        match matching.await {
            Ok(matching) => transaction_states = matching,
            Err(error) => {
                let code = ErrorCode::INVALID_REGULAR_EXPRESSION;
                ctx.refused("", code, &Reason(None, error));
                return Ok(ListTransactionsResponse { error_code: code.0, ..Default::default() });
            }
        }
        let row_bytes = |state: &TransactionState| size_of_val(state) + state.transactional_id.len();
        let bytes = transaction_states.iter().map(row_bytes).sum();
        ctx.work.charge(bytes).await;
    }
    Ok(ListTransactionsResponse {
        transaction_states,
        unknown_state_filters: request.state_filters.into_iter().filter(is_unknown).collect(),
        ..Default::default()
    })
}

fn statuses(names: &[Text]) -> Vec<TransactionStatus> {
    STATUSES.into_iter().filter(|status| names.iter().any(|name| *name == status_name(*status))).collect()
}

fn is_unknown(name: &Text) -> bool {
    let known = STATUSES.into_iter().map(status_name).chain(NEVER);
    !known.into_iter().any(|known| *name == known)
}

fn listed(transaction: &Transaction) -> TransactionState {
    let state = transaction.state();
    TransactionState {
        transactional_id: state.transactional_id.as_str().into(),
        producer_id: state.producer_id.0,
        transaction_state: Text::from_static(status_name(state.status)),
        ..Default::default()
    }
}
