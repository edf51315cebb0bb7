//! What a process holds as a witness. It outlasts connections and changes of role.

use bytes::Bytes;
use ottla_sync::Mutex;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// The records of the last term in which this process has received any.
#[derive(Clone, Debug)]
pub struct WitnessMemory(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    /// The terms that this process has offered. They begin at a random number, which no other process shares.
    terms: Range<u64>,
    /// The terms before this one get no further confirmation.
    first_open_term: u64,
    /// The term of `records`.
    term: u64,
    /// The number of the first record.
    first: u64,
    records: VecDeque<Bytes>,
}

/// A [`crate::host::Shipment`] as the witness receives it.
pub(super) struct EncodedShipment {
    pub(super) durable: u64,
    pub(super) first: u64,
    pub(super) records: Vec<Bytes>,
}

/// Why a witness does not confirm a shipment.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ShipmentError {
    #[error("another leader has recalled this witness")]
    Fenced,
    #[error("the leader's records do not continue those that the witness holds")]
    Gap,
}

impl Default for WitnessMemory {
    fn default() -> WitnessMemory {
        WitnessMemory::new(getrandom::u64().unwrap_or_else(|_| fastrand::u64(..)))
    }
}

impl WitnessMemory {
    /// `random` must differ between processes.
    pub fn new(random: u64) -> WitnessMemory {
        // This leaves room to count.
        let term = random >> 1;
        let state =
            State { terms: term..term, first_open_term: term, term, first: 0, records: VecDeque::new() };
        WitnessMemory(Arc::new(Mutex::new(state)))
    }

    pub(super) fn new_term(&self) -> u64 {
        let mut state = self.0.lock();
        state.terms.end += 1;
        state.terms.end - 1
    }

    /// Adds records, and returns the number after the last one.
    pub(super) fn hold(&self, term: u64, shipment: EncodedShipment) -> Result<u64, ShipmentError> {
        let mut state = self.0.lock();
        if term < state.first_open_term {
            return Err(ShipmentError::Fenced);
        }
        if term != state.term {
            // A leader sends records only once the appointment is durable, so the log needs no earlier term.
            state.term = term;
            state.first_open_term = term;
            state.first = 0;
            state.records.clear();
        }
        let obsolete = shipment.durable.saturating_sub(state.first).min(state.records.len() as u64);
        state.records.drain(..obsolete as usize);
        state.first = state.first.max(shipment.durable);
        if shipment.first != state.first + state.records.len() as u64 {
            return Err(ShipmentError::Gap);
        }
        state.records.extend(shipment.records);
        Ok(state.first + state.records.len() as u64)
    }

    /// Ends a term, and returns every record from the number `first` on that was confirmed in it. None if this process
    /// cannot tell. The records stay, because the caller may crash before they are durable.
    pub(super) fn recall(&self, term: u64, first: u64) -> Option<Vec<Bytes>> {
        let mut state = self.0.lock();
        if !state.terms.contains(&term) || term < state.term {
            return None;
        }
        state.first_open_term = state.first_open_term.max(term + 1);
        if term > state.term {
            return Some(Vec::new());
        }
        // Only a log that has lost its end can lack a record which was reported as durable.
        let present = usize::try_from(first.checked_sub(state.first)?).ok()?;
        Some(state.records.iter().skip(present).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn records(numbers: Range<u64>) -> Vec<Bytes> {
        numbers.map(|number| number.to_string().into()).collect()
    }

    fn shipment(durable: u64, numbers: Range<u64>) -> EncodedShipment {
        EncodedShipment { durable, first: numbers.start, records: records(numbers) }
    }

    #[test]
    fn t_308_a_recall_returns_what_the_log_lacks_as_often_as_needed_and_ends_the_term() {
        let memory = WitnessMemory::new(8);
        let term = memory.new_term();
        assert_eq!(memory.hold(term, shipment(2, 2..5)), Ok(5));
        assert_eq!(memory.hold(term, shipment(3, 5..7)), Ok(7));
        assert_eq!(memory.recall(term, 4), Some(records(4..7)));
        assert_eq!(memory.hold(term, shipment(3, 7..8)), Err(ShipmentError::Fenced));
        assert_eq!(memory.recall(term, 6), Some(records(6..7)));
        assert_eq!(memory.recall(term, 9), Some(Vec::new()));
        assert_eq!(memory.recall(term, 2), None, "the log has lost a durable record");
    }

    #[test]
    fn t_308_a_witness_vouches_only_for_its_own_terms_and_keeps_one_until_the_next_has_records() {
        let memory = WitnessMemory::new(8);
        let [old, new, unused] = [(); 3].map(|()| memory.new_term());
        memory.hold(old, shipment(0, 0..2)).unwrap();
        assert_eq!(WitnessMemory::new(80).recall(old, 0), None);
        assert_eq!(memory.recall(old, 0), Some(records(0..2)));
        assert_eq!(memory.hold(new, shipment(1, 1..2)), Ok(2));
        assert_eq!(memory.recall(old, 0), None);
        assert_eq!(memory.recall(unused, 0), Some(Vec::new()));
        assert_eq!(memory.hold(unused, shipment(0, 0..1)), Err(ShipmentError::Fenced));
    }

    #[test]
    fn t_306_only_durable_records_may_be_skipped() {
        let memory = WitnessMemory::new(8);
        let term = memory.new_term();
        memory.hold(term, shipment(0, 0..2)).unwrap();
        assert_eq!(memory.hold(term, shipment(9, 9..10)), Ok(10));
        assert_eq!(memory.hold(term, shipment(9, 11..12)), Err(ShipmentError::Gap));
    }
}
