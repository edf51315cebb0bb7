//! The steps inside a transaction belong to three state machines. This module treats them alike, as the permit of
//! their transactional id says (T-301, T-303).

use super::Shard;
use crate::config::WritePath;
use crate::effect::{Effects, Ticket};
use crate::input::Input;
use crate::offsets::OffsetCommand;
use crate::partitions::{AppendResult, PartitionCommand};
use crate::transactions::{
    ConnectionId, EndTxn, Step, TransactionCheck, TransactionClaim, TransactionCommand, Treatment,
};
use ottla_types::record::LogRecord;
use ottla_types::{BatchSummary, Millis, TopicPartition};

impl Shard {
    pub(super) fn route_with_permits(&mut self, now: Millis, input: Input, out: &mut Effects) {
        let treat = |step| self.transactions.treat_step(now, step, out);
        match step_of(&input).map_or(Treatment::Ordinary, treat) {
            Treatment::Ordinary => self.route(now, input, out),
            Treatment::Early => self.route_early(now, input, out),
            Treatment::Discarded => self.discard(input, out),
        }
    }

    /// Early steps go through the leader and on to the witness, which is the traffic that a cheap topic avoids.
    pub(super) fn respect_write_paths(&self, end: &mut EndTxn) {
        let is_cheap = |at: &TopicPartition| {
            self.catalog.topic(at.topic).is_some_and(|topic| topic.settings.write_path == WritePath::Cheap)
        };
        if end.early_acks.is_some_and(|terms| terms.is_default)
            && self
                .transactions
                .get(&end.transactional_id)
                .is_some_and(|open| open.partitions().iter().any(is_cheap))
        {
            end.early_acks = None;
        }
    }

    pub(super) fn note_memberless_offsets(&mut self, command: &OffsetCommand) {
        if let OffsetCommand::StageOffsets(stage, _) = command
            && stage.member.generation < 0
            && self.groups.member_count(&stage.member.group_id) > 0
        {
            let owner = (stage.producer_id, stage.producer_epoch);
            self.transactions.note_memberless(&stage.transactional_id, owner);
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
                let first = out.count();
                self.route(now, input, out);
                // If this transaction is lost, the log must say which group to rewind.
                if !out.records_from(first).any(|record| matches!(record, LogRecord::Rewinds(_))) {
                    make_early(ticket, out, |results| results.iter().flatten().all(Result::is_ok));
                }
            }
            _ => unreachable!("the input is a step of a transaction"),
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
            _ => unreachable!("the input is a step of a transaction"),
        }
    }
}

fn make_early<R: Send + 'static>(ticket: Ticket<R>, out: &mut Effects, is_success: impl FnOnce(&R) -> bool) {
    out.make_early_if(|reply| ticket.peek(reply).is_some_and(is_success));
}

/// Returns `None` unless the entire input belongs to a single transaction.
fn step_of(input: &Input) -> Option<Step<'_>> {
    match input {
        Input::Partitions(PartitionCommand::Produce(produce, _)) => {
            let transactional_id = produce.transactional_id.as_deref()?;
            let owner = |batch: &BatchSummary| {
                batch.transactional.then_some((batch.producer_id, batch.producer_epoch))
            };
            let producer = owner(&produce.batches.first()?.summary)?;
            let has_one_owner = produce.batches.iter().all(|batch| owner(&batch.summary) == Some(producer));
            has_one_owner.then_some(Step { transactional_id, producer, connection: None })
        }
        Input::Transactions(TransactionCommand::AddPartitionsToTxn(add, _)) => {
            step_of_claim(&add.claim, add.connection)
        }
        Input::Transactions(TransactionCommand::AddOffsetsToTxn(add, _)) => {
            step_of_claim(&add.claim, add.connection)
        }
        Input::Offsets(OffsetCommand::StageOffsets(stage, _)) => Some(Step {
            transactional_id: &stage.transactional_id,
            producer: (stage.producer_id, stage.producer_epoch),
            connection: None,
        }),
        _ => None,
    }
}

/// A verification only reads state, so it does not count as a step of the transaction.
fn step_of_claim(claim: &TransactionClaim, connection: ConnectionId) -> Option<Step<'_>> {
    (claim.check == TransactionCheck::Add).then_some(Step {
        transactional_id: &claim.transactional_id,
        producer: (claim.producer_id, claim.producer_epoch),
        connection: Some(connection),
    })
}
