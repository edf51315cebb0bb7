//! The invariants of transactional ids, and the transitions that a step may decide.

use super::{Transaction, Transactions, due, id_bytes, transaction_bytes};
use ottla_types::record::{Permit, TransactionEnded, TransactionRecord, TransactionState, TransactionStatus};
use ottla_types::{Offset, ProducerEpoch, TopicPartition, debug_check, debug_check_eq};
use std::collections::BTreeSet;

impl Transactions {
    pub(crate) fn check_state(&self) {
        debug_check_eq!(self.open.len() + self.idle.len(), self.table.len(), "each id has one timer");
        for (timers, is_open) in [(&self.open, true), (&self.idle, false)] {
            for (at, id) in timers {
                let expected = self.table.get(id).map(|transaction| due(&transaction.state));
                debug_check_eq!(expected, Some((is_open, *at)), "the timer of {id} is out of date");
            }
        }
        debug_check_eq!(self.bytes, self.table.values().map(transaction_bytes).sum::<usize>());
        debug_check_eq!(self.open_id_bytes, self.open.iter().map(|(_, id)| id_bytes(id)).sum::<usize>());
        self.families.check_state(self.table.keys());
        self.permits.check_state(&self.table);
        let mut producer_ids = BTreeSet::new();
        for (id, transaction) in &self.table {
            let is_unique = producer_ids.insert(transaction.state.producer_id);
            debug_check!(is_unique, "{id} shares its producer id with another transactional id (T-22)");
            let has_partitions =
                !transaction.partitions.is_empty() || !transaction.offset_partitions.is_empty();
            debug_check!(transaction.is_ongoing() || !has_partitions, "{id} has partitions but is not open");
        }
    }

    /// `next_offset` gives the end of a partition, if it exists.
    pub(crate) fn check_decision(
        &self,
        record: &TransactionRecord,
        next_offset: &dyn Fn(TopicPartition) -> Option<Offset>,
    ) {
        let is_open = |id: &str| self.table.get(id).is_some_and(Transaction::is_ongoing);
        match record {
            TransactionRecord::ProducerIdsReserved(reserved) => {
                debug_check!(reserved.next > self.ids.reserved, "producer ids are reserved twice (T-22)");
            }
            TransactionRecord::TransactionUpdated(updated) => {
                let id = &updated.state.transactional_id;
                debug_check!(!is_open(id), "an open transaction is replaced without its markers: {id}");
                if let Some(known) = self.table.get(id) {
                    check_succession(&known.state, &updated.state);
                }
            }
            TransactionRecord::TransactionExtended(extended) => {
                debug_check!(is_open(&extended.transactional_id), "only an open transaction grows");
            }
            TransactionRecord::TransactionEnded(ended) => {
                let known = self.table.get(&ended.state.transactional_id);
                debug_check!(known.is_some(), "the transaction of an unknown id ends");
                if let Some(known) = known {
                    check_end(known, ended, next_offset);
                    let is_torn = ended.marker.commit && self.permits.may_have_lost_steps(known);
                    debug_check!(!is_torn, "a transaction commits although it may have lost steps (T-302)");
                }
            }
            TransactionRecord::PermitChanged(changed) => {
                let known = self.table.get(&changed.transactional_id);
                debug_check!(known.is_some(), "an unknown id gets a permit");
                let is_covered = self.has_own_witness() || !changed.permit.is_granted();
                debug_check!(is_covered, "a permit is granted without a witness (T-306)");
                let is_lost = known.is_some_and(|known| self.permits.may_have_lost_steps(known));
                debug_check_eq!(
                    matches!(changed.permit, Permit::Revoked | Permit::InDoubt(_)),
                    is_lost,
                    "only a new epoch ends a loss (T-302)"
                );
            }
            TransactionRecord::WitnessChanged(_) => {}
            TransactionRecord::TransactionForgotten(forgotten) => {
                debug_check!(!is_open(&forgotten.transactional_id), "an open transaction expires (T-143)");
            }
        }
    }
}

/// An owner that has been fenced must never become current again.
fn check_succession(old: &TransactionState, new: &TransactionState) {
    let id = &new.transactional_id;
    if new.producer_id == old.producer_id {
        debug_check!(new.epoch >= old.epoch, "the epoch of {id} decreases");
    } else {
        debug_check!(old.epoch.is_exhausted(), "{id} changes its producer id although it has epochs left");
        debug_check_eq!(new.epoch, ProducerEpoch(0), "a new producer id begins at epoch 0");
    }
    debug_check!(new.epoch.0 < i16::MAX, "no epoch is left to fence the owner of {id} (T-34)");
}

fn check_end(
    known: &Transaction,
    TransactionEnded { state, marker, partitions }: &TransactionEnded,
    next_offset: &dyn Fn(TopicPartition) -> Option<Offset>,
) {
    let id = &state.transactional_id;
    check_succession(&known.state, state);
    let status =
        if marker.commit { TransactionStatus::CompleteCommit } else { TransactionStatus::CompleteAbort };
    debug_check_eq!(state.status, status, "the marker of {id} contradicts its state");
    debug_check!(known.is_ongoing() || !marker.commit, "{id} commits without an open transaction");
    debug_check!(
        marker.producer_id == known.state.producer_id && marker.producer_epoch >= known.state.epoch,
        "the marker of {id} is not its owner's"
    );
    let expected = known.partitions.iter().filter_map(|at| Some((*at, next_offset(*at)?)));
    debug_check!(
        expected.eq(partitions.iter().copied()),
        "a transaction ends without a marker at the end of each of its partitions (T-130): {id}"
    );
}
