//! The transactional ids of outboxes. Clients can describe them, but cannot use them.

use super::transaction::{Init, Transaction};
use super::{MarkerContext, Transactions};
use crate::effect::Effects;
use ottla_types::record::TransactionUpdated;
use ottla_types::{Millis, ProducerEpoch, ProducerId};

const PREFIX: &str = "__ottla_outbox.";
/// A database transaction may have any size. The relay aborts when its input stalls, and so does each new leader.
const TIMEOUT: Millis = Millis(i32::MAX as i64);

/// The transactional id with which an outbox publishes.
pub fn outbox_transactional_id(name: &str) -> String {
    format!("{PREFIX}{name}")
}

pub(crate) fn is_reserved(transactional_id: &str) -> bool {
    transactional_id.starts_with(PREFIX)
}

impl Transactions {
    /// Ends the open transaction, if there is one, and returns the producer id and epoch for the next.
    pub(crate) fn next_relay_epoch(
        &mut self,
        now: Millis,
        transactional_id: String,
        commit: bool,
        markers: MarkerContext<'_>,
        out: &mut Effects,
    ) -> (ProducerId, ProducerEpoch) {
        let state = match self.table.get(&transactional_id) {
            None => Transaction::created(transactional_id, self.ids.take(out), TIMEOUT, now),
            Some(known) => match known.init(None, TIMEOUT, now, || self.ids.take(out)) {
                Ok(Init::Become(state)) => state,
                Ok(Init::Fence) => {
                    let decision =
                        known.end_with_bump(commit, self.ids.end_context(now, self.coordinator_epoch, out));
                    let owner = decision.next_owner();
                    out.append(decision.into_record(markers));
                    return owner;
                }
                Err(_) => unreachable!("only a given epoch can be refused"),
            },
        };
        let owner = (state.producer_id, state.epoch);
        out.append(TransactionUpdated { state, partitions: Vec::new(), offset_partitions: Vec::new() });
        owner
    }
}
