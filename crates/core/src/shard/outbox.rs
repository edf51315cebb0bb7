//! The commands of an outbox's relay, which span transactions, partitions, offsets and the outbox itself.

use super::Shard;
use crate::effect::Effects;
use crate::hash::offsets_partition;
use crate::memory::Growth;
use crate::nodes::OUTBOX_LINKS_LEVEL;
use crate::offsets::{self, TopicOffsets};
use crate::outboxes::{
    AdvanceOutbox, DeclareError, LinkInputs, OutboxChangeReply, OutboxCommand, OutboxError, OutboxReply,
    PauseOutbox, id_list_bytes,
};
use crate::partitions::Partition;
use crate::transactions::{MarkerContext, TransactionCheck, TransactionClaim, outbox_transactional_id};
use bytes::Bytes;
use ottla_types::record::{OutboxStaged, OutboxUpdated, TransactionStatus};
use ottla_types::{Millis, ProducerEpoch, ProducerId, debug_check};
use std::collections::BTreeMap;

impl Shard {
    pub(super) fn step_outbox(&mut self, now: Millis, command: OutboxCommand, out: &mut Effects) {
        match command {
            OutboxCommand::ClaimOutbox(claim, ticket) => {
                let producer = self.next_relay_epoch(now, &claim.name, false, out);
                out.reply(ticket, Ok(producer));
            }
            OutboxCommand::AdvanceOutbox(advance, ticket) => {
                let reply = self.advance_outbox(now, advance, out);
                out.reply(ticket, reply);
            }
            OutboxCommand::DeclareOutbox(declare, ticket) if self.nodes.allows(OUTBOX_LINKS_LEVEL) => {
                let reply = self.outboxes.declarations().declare(declare, out);
                out.reply(ticket, reply);
            }
            OutboxCommand::DeclareOutbox(_, ticket) => out.reply(ticket, Err(DeclareError::Level)),
            OutboxCommand::PauseOutbox(PauseOutbox(paused), ticket)
                if self.nodes.allows(OUTBOX_LINKS_LEVEL) =>
            {
                out.append(paused);
                out.reply(ticket, OutboxChangeReply::Done);
            }
            OutboxCommand::PauseOutbox(_, ticket) => out.reply(ticket, OutboxChangeReply::Refused),
            OutboxCommand::LinkInputs(LinkInputs { name, mut offsets }, ticket) => {
                self.link_inputs(&name, &mut offsets, out);
                out.reply(ticket, OutboxChangeReply::Done);
            }
            OutboxCommand::ChangeLink(change, ticket) => {
                let reply = self.change_link(now, change, out);
                out.reply(ticket, reply);
            }
        }
    }

    fn next_relay_epoch(
        &mut self,
        now: Millis,
        name: &str,
        commit: bool,
        out: &mut Effects,
    ) -> (ProducerId, ProducerEpoch) {
        let next_offset = &|at| self.partitions.stored(at).map(Partition::next_offset);
        let markers = MarkerContext { next_offset, wall: self.wall(now) };
        self.transactions.next_relay_epoch(now, outbox_transactional_id(name), commit, markers, out)
    }

    fn advance_outbox(&mut self, now: Millis, advance: AdvanceOutbox, out: &mut Effects) -> OutboxReply {
        let transactional_id = outbox_transactional_id(&advance.name);
        let known = self.transactions.get(&transactional_id).ok_or(OutboxError::Interrupted)?.state();
        if (known.producer_id, known.epoch) != advance.producer || !self.has_all_batches(&advance) {
            return Err(OutboxError::Interrupted);
        }
        let AdvanceOutbox { name, producer, mut offsets, mut id_lists, state, commits, .. } = advance;
        self.link_inputs(&name, &mut offsets, out);
        if commits && known.status != TransactionStatus::Ongoing {
            debug_check!(id_lists.is_empty(), "rows were published outside a transaction");
            // The offsets come first. If the position is lost, the relay merely commits them again.
            self.relay_offsets(now, offsets, None, out)?;
            out.append(OutboxUpdated { name, state, ids: Bytes::new() });
            return Ok(producer);
        }

        let (producer_id, producer_epoch) = producer;
        let claim =
            TransactionClaim { transactional_id, producer_id, producer_epoch, check: TransactionCheck::Add };
        let partition_count = self.catalog.settings().offsets_partitions;
        let homes = Vec::from_iter(offsets.keys().map(|group| offsets_partition(group, partition_count)));
        self.transactions.admit_any_id(now, &claim, &[], &homes, out).map_err(|_| OutboxError::NoMemory)?;
        self.relay_offsets(now, offsets, Some(producer), out)?;
        // As new state, the ids of a huge transaction cannot use up the room that keeps other clients working.
        let growth = if commits { Growth::Existing } else { Growth::New };
        out.room.take(growth, id_lists.iter().map(id_list_bytes).sum()).map_err(|_| OutboxError::NoMemory)?;
        if commits && id_lists.is_empty() {
            id_lists.push(Bytes::new());
        }
        for ids in id_lists {
            let update = OutboxUpdated { name: name.clone(), state: state.clone(), ids };
            out.append(OutboxStaged { producer_id, update });
        }
        Ok(if commits { self.next_relay_epoch(now, &name, true, out) } else { producer })
    }

    fn has_all_batches(&self, advance: &AdvanceOutbox) -> bool {
        let (producer_id, epoch) = advance.producer;
        advance.sequences.iter().all(|&(at, last_sequence)| {
            self.partitions.get(at).and_then(|partition| partition.producer(producer_id)).is_some_and(
                |known| {
                    known.epoch == epoch
                        && known.transaction_start.is_some()
                        && known.batches.last().is_some_and(|batch| batch.last_sequence == last_sequence)
                },
            )
        })
    }

    pub(super) fn relay_offsets(
        &mut self,
        now: Millis,
        by_group: BTreeMap<String, Vec<TopicOffsets>>,
        stager: Option<(ProducerId, ProducerEpoch)>,
        out: &mut Effects,
    ) -> Result<(), OutboxError> {
        let wall = self.wall(now);
        let Shard { catalog, transactions, groups, .. } = self;
        let others = offsets::Others { catalog, transactions, groups, wall };
        self.offsets.relay(by_group, stager, &others, out).map_err(|_| OutboxError::NoMemory)
    }
}
