//! The steps inside a transaction belong to three state machines. This module treats them alike, as the permit of
//! their transactional id says (T-301, T-303).

use super::Shard;
use crate::effect::{Effects, Ticket};
use crate::input::Input;
use crate::offsets::OffsetCommand;
use crate::partitions::{AppendResult, PartitionCommand};
use crate::transactions::{TransactionCheck, TransactionClaim, TransactionCommand, Treatment};
use ottla_types::{BatchSummary, Millis, ProducerEpoch, ProducerId};

/// A transactional id, and the producer that claims it.
type Claimant<'a> = (&'a str, (ProducerId, ProducerEpoch));

impl Shard {
    pub(super) fn route_with_permits(&mut self, now: Millis, input: Input, out: &mut Effects) {
        let treat = |(id, producer)| self.transactions.treat_step(now, id, producer, out);
        match claimant(&input).map_or(Treatment::Ordinary, treat) {
            Treatment::Ordinary => self.route(now, input, out),
            Treatment::Early => self.route_early(now, input, out),
            Treatment::Discarded => self.discard(input, out),
        }
    }

    /// A rejection may depend on records that are not durable yet, so only a fully successful reply is sent early.
    fn route_early(&mut self, now: Millis, input: Input, out: &mut Effects) {
        // The broker reads the original of a presumed duplicate from the log.
        let is_final = |appended: &AppendResult| appended.presumed_duplicate.is_none();
        match input {
            Input::Partitions(PartitionCommand::Produce(_, ticket)) => {
                self.route(now, input, out);
                make_early(ticket, out, |results| results.iter().all(|one| one.as_ref().is_ok_and(is_final)));
            }
            Input::Transactions(TransactionCommand::AddPartitionsToTxn(_, ticket)) => {
                self.route(now, input, out);
                make_early(ticket, out, |results| results.iter().all(Result::is_ok));
            }
            Input::Transactions(TransactionCommand::AddOffsetsToTxn(_, ticket)) => {
                self.route(now, input, out);
                make_early(ticket, out, Result::is_ok);
            }
            Input::Offsets(OffsetCommand::StageOffsets(_, ticket)) => {
                self.route(now, input, out);
                make_early(ticket, out, |results| results.iter().flatten().all(Result::is_ok));
            }
            _ => unreachable!("only the steps of a transaction have a claimant"),
        }
    }

    /// Replies with a success, and stores nothing. The commit reports the loss, because it is the only request whose
    /// error makes every client abort, take a new epoch and continue.
    fn discard(&self, input: Input, out: &mut Effects) {
        match input {
            Input::Partitions(PartitionCommand::Produce(produce, ticket)) => {
                out.reply(ticket, self.partitions.discard(&produce, &self.catalog));
            }
            Input::Transactions(TransactionCommand::AddPartitionsToTxn(add, ticket)) => {
                out.reply(ticket, vec![Ok(()); add.partitions.len()]);
            }
            Input::Transactions(TransactionCommand::AddOffsetsToTxn(_, ticket)) => out.reply(ticket, Ok(())),
            Input::Offsets(OffsetCommand::StageOffsets(stage, ticket)) => {
                out.reply(
                    ticket,
                    stage.topics.iter().map(|topic| vec![Ok(()); topic.offsets.len()]).collect(),
                );
            }
            _ => unreachable!("only the steps of a transaction have a claimant"),
        }
    }
}

fn make_early<R: Send + 'static>(ticket: Ticket<R>, out: &mut Effects, is_success: impl FnOnce(&R) -> bool) {
    out.make_early_if(|reply| ticket.peek(reply).is_some_and(is_success));
}

/// Returns `None` unless the entire input belongs to a single transaction.
fn claimant(input: &Input) -> Option<Claimant<'_>> {
    match input {
        Input::Partitions(PartitionCommand::Produce(produce, _)) => {
            let id = produce.transactional_id.as_deref()?;
            let owner = |batch: &BatchSummary| {
                batch.transactional.then_some((batch.producer_id, batch.producer_epoch))
            };
            let first = owner(&produce.batches.first()?.summary)?;
            produce.batches.iter().all(|batch| owner(&batch.summary) == Some(first)).then_some((id, first))
        }
        Input::Transactions(TransactionCommand::AddPartitionsToTxn(add, _)) => claimant_of(&add.claim),
        Input::Transactions(TransactionCommand::AddOffsetsToTxn(add, _)) => claimant_of(&add.claim),
        Input::Offsets(OffsetCommand::StageOffsets(stage, _)) => {
            Some((&stage.transactional_id, (stage.producer_id, stage.producer_epoch)))
        }
        _ => None,
    }
}

/// A verification only reads state, so it does not count as a step of the transaction.
fn claimant_of(claim: &TransactionClaim) -> Option<Claimant<'_>> {
    (claim.check == TransactionCheck::Add)
        .then_some((&claim.transactional_id, (claim.producer_id, claim.producer_epoch)))
}
