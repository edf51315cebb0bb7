//! InitProducerId: a producer gets its id and epoch.

use super::command::{InitError, InitProducerId, InitProducerIdReply};
use super::transaction::{Init, Transaction};
use super::{Others, Transactions, id_bytes, is_reserved};
use crate::effect::Effects;
use crate::memory::Growth;
use crate::refusal::{Facts, Rejection};
use ottla_types::record::TransactionUpdated;
use ottla_types::{Millis, ProducerEpoch, ProducerId};

impl Transactions {
    pub(super) fn init_producer_id(
        &mut self,
        now: Millis,
        command: &InitProducerId,
        others: Others<'_>,
        out: &mut Effects,
    ) -> InitProducerIdReply {
        match &command.transactional_id {
            None => Ok((self.ids.take(out), ProducerEpoch(0))),
            Some(transactional_id) => self.init(now, transactional_id, command, others, out),
        }
    }

    /// InitProducerId with a transactional id (T-23 to T-34).
    fn init(
        &mut self,
        now: Millis,
        transactional_id: &str,
        command: &InitProducerId,
        others: Others<'_>,
        out: &mut Effects,
    ) -> InitProducerIdReply {
        let timeout = command.timeout;
        let given = command.given;
        if transactional_id.is_empty() {
            return Err(Rejection::by("T-23", InitError::NoId, Facts::None));
        }
        if is_reserved(transactional_id) {
            return Err(InitError::Reserved.into());
        }
        if timeout.0 <= 0 || timeout > self.max_timeout {
            let facts = Facts::Bounds { given: timeout.0, least: 1, most: self.max_timeout.0 };
            return Err(Rejection::by("T-25", InitError::BadTimeout, facts));
        }
        let known = self.table.get(transactional_id);
        if let Some(known) = known {
            self.permits.end_inherited(known, out);
        }
        let mut state = match known {
            None => {
                out.room.take(Growth::New, id_bytes(transactional_id)).map_err(|_| InitError::NoMemory)?;
                Transaction::created(transactional_id.to_owned(), self.ids.take(out), timeout, now)
            }
            Some(known) => match known.init(given, timeout, now, || self.ids.take(out))? {
                Init::Become(state) => state,
                Init::Fence => {
                    let decision = known.abort(self.ids.end_context(now, self.coordinator_epoch, out));
                    let (producer_id, epoch) = decision.owner;
                    out.append(decision.into_record(others.markers));
                    return Err(Rejection::by(
                        "T-33",
                        InitError::Concurrent,
                        Facts::Aborted { producer_id, epoch },
                    ));
                }
            },
        };
        if let Some(known) = known {
            self.permits.revoke_if_in_doubt(known, out);
        }
        // The id's new owner may be an application that cannot redo a transaction.
        self.permits.disqualify(transactional_id, out);
        if given.is_none() {
            self.permits.lift_bar(transactional_id, out);
        }
        // This shows later that the application has kept running through a recovery, until it restarts (T-312).
        match given {
            Some((producer_id, _)) if (others.is_fenced)(producer_id) => {
                state.previous_producer_id = producer_id
            }
            None if (others.is_fenced)(state.previous_producer_id) => {
                state.previous_producer_id = ProducerId::NONE
            }
            Some(_) | None => {}
        }
        let owner = (state.producer_id, state.epoch);
        out.append(TransactionUpdated { state, partitions: Vec::new(), offset_partitions: Vec::new() });
        Ok(owner)
    }
}
