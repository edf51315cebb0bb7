//! The witness: the replica that holds the records which are not durable yet (T-306, T-308).
//!
//! ```text
//!               appoint                      this leader dismisses it, or stops
//!     none ─────────────────▶ appointed ─────────────────────────────────────────▶ none
//!                                 │ the leader crashes                              ▲
//!                                 ▼                                                 │
//!                             inherited ──── its records are appended, or lost ─────┘
//! ```
//!
//! Permits exist only under a witness, and an orderly end of its term withdraws them first. So a granted permit in a
//! log without a witness means that steps may be lost, wherever a crash has cut the log.
//!
//! The state counts the records since the appointment. That count tells the next leader which of the witness's records
//! the log lacks, even if another leader has already appended some of them and crashed too.

use super::Transactions;
use crate::effect::Effects;
use ottla_types::record::{LogRecord, Witness, WitnessChanged};

/// What the host tells the state machine about the witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WitnessCommand {
    /// A replica becomes the witness, in place of any other.
    Appoint(Witness),
    /// The witness with this term is gone or too slow.
    Dismiss(u64),
    /// The leader stops, and no step is acknowledged early from here on (T-304).
    Stop,
    /// The log has every record that the inherited witness holds, so no step is lost.
    Recovered,
    /// The records of the inherited witness are not available.
    Lost,
}

impl Transactions {
    /// The witness that the log names.
    pub fn witness(&self) -> Option<&Witness> {
        self.witness.as_ref()
    }

    /// The witness of an earlier leader, if it may hold an acknowledged step. Its records must be the next ones in the
    /// log, unless [`WitnessCommand::Lost`] comes first.
    pub fn witness_to_recall(&self) -> Option<&Witness> {
        let has_permits = self.permit_holders().next().is_some();
        if has_permits && !self.has_own_witness() { self.witness() } else { None }
    }

    pub(super) fn has_own_witness(&self) -> bool {
        self.witness.as_ref().is_some_and(|witness| Some(witness.term) == self.appointed_term)
    }

    pub(super) fn step_witness(&mut self, command: WitnessCommand, out: &mut Effects) {
        let is_inherited = self.witness.is_some() && !self.has_own_witness();
        match command {
            WitnessCommand::Appoint(witness) => {
                assert!(self.witness_to_recall().is_none(), "a witness is replaced before it was recalled");
                // The new witness cannot vouch for the steps of an earlier leader.
                self.end_inherited_permits(out);
                self.permits.withdraw_own(out);
                self.appointed_term = Some(witness.term);
                out.append(WitnessChanged { witness: Some(witness) });
            }
            WitnessCommand::Dismiss(term) if self.appointed_term != Some(term) => {}
            WitnessCommand::Dismiss(_) | WitnessCommand::Stop if self.has_own_witness() => self.dismiss(out),
            WitnessCommand::Recovered if is_inherited => {
                self.permits.adopt_granted();
                self.dismiss(out);
            }
            WitnessCommand::Lost if is_inherited => out.append(WitnessChanged { witness: None }),
            WitnessCommand::Dismiss(_)
            | WitnessCommand::Stop
            | WitnessCommand::Recovered
            | WitnessCommand::Lost => {}
        }
    }

    /// Once these records are durable, so is every step that the witness has held.
    fn dismiss(&self, out: &mut Effects) {
        self.permits.withdraw_own(out);
        out.append(WitnessChanged { witness: None });
    }

    /// Call this for each record of the log, before it is applied.
    pub(crate) fn count_for_witness(&mut self, record: &LogRecord) {
        if let Some(witness) = &mut self.witness
            && record.is_witnessed()
        {
            witness.records += 1;
        }
    }

    pub(crate) fn snapshot_witness(&self, rows: &mut Vec<LogRecord>) {
        if self.witness.is_some() {
            rows.push(WitnessChanged { witness: self.witness.clone() }.into());
        }
    }
}
