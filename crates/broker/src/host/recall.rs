//! A new leader appends the records that only the witness of its predecessor holds, before it decides anything (T-308).

use super::machine::{Machine, Phase};
use ottla_core::Input;
use ottla_core::transactions::{TransactionCommand, WitnessCommand};
use ottla_types::Millis;
use ottla_types::record::LogRecord;

impl Machine {
    /// Ends the term of an earlier leader's witness. `records` are those that the log lacks, or none if the witness
    /// could not tell.
    pub(super) fn end_inherited_witness(&mut self, now: Millis, records: Option<Vec<LogRecord>>) {
        let is_complete = records.is_some_and(|records| self.append_recalled(&records));
        let command = if is_complete { WitnessCommand::Recovered } else { WitnessCommand::Lost };
        self.step(now, Input::Transactions(TransactionCommand::Witness(command)));
        if self.phase == Phase::AwaitingWitness {
            self.phase = Phase::Serving;
        }
    }

    /// Returns false if the log has refused a record. It then has a prefix of them, as after a crash.
    fn append_recalled(&mut self, records: &[LogRecord]) -> bool {
        let is_complete = records.iter().all(|record| self.append(record));
        if is_complete {
            self.metrics.recovered_records.add(records.len() as u64);
        }
        is_complete
    }
}
