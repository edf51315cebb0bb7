//! The invariants that builds with [`debug_check!`](ottla_types::debug_check) verify around each step.
//!
//! Before a step, all records of the previous one have been applied or rejected, so the state must be consistent. After
//! the step, the records that it emits must be legal in that state. `apply` checks neither, because it must accept any
//! record, even from a damaged log. Since replay reproduces the same state, these checks also cover replicas and
//! recovery.

use super::Shard;
use crate::effect::Effects;
use crate::memory::PRODUCER_BYTES;
use crate::partitions::Partition;
use ottla_types::debug_check;
use ottla_types::record::LogRecord;

/// Each check walks the whole state. Spacing checks in proportion to its size keeps the cost per step constant.
const STATE_BYTES_PER_STEP: usize = 32 << 10;

impl Shard {
    /// Checks a small state before every step, and a larger one less often.
    pub(super) fn check_state_if_due(&mut self) {
        self.unchecked_steps += 1;
        let bytes = self.state_bytes().total() + self.partitions.evictable_producers() * PRODUCER_BYTES;
        if self.unchecked_steps * STATE_BYTES_PER_STEP < bytes || !self.is_whole() {
            return;
        }
        self.unchecked_steps = 0;
        self.transactions.check_state();
        self.partitions.check_state(&self.transactions);
        self.offsets.check_state(&self.transactions, &self.groups);
        self.groups.check_state();
        for stager in self.outboxes.stagers() {
            let is_open = self.transactions.open().any(|open| open.state().producer_id == stager);
            debug_check!(is_open, "an outbox has staged a change outside an open transaction");
        }
    }

    /// Checks the records that a step has added to `out`, from the effect with the index `first` on.
    pub(super) fn check_decisions(&self, out: &Effects, first: usize) {
        let begins_import = out.records_from(first).any(|record| matches!(record, LogRecord::Import(_)));
        if begins_import || !self.is_whole() {
            return;
        }
        let next_offset = |at| self.partitions.stored(at).map(Partition::next_offset);
        for record in out.records_from(first) {
            match record {
                LogRecord::Transactions(record) => self.transactions.check_decision(record, &next_offset),
                LogRecord::Partitions(record) => self.partitions.check_decision(record),
                LogRecord::Groups(record) => self.groups.check_decision(record),
                _ => {}
            }
        }
    }

    /// Snapshots and imports fill the state piece by piece, so the state machines are consistent only once they finish.
    fn is_whole(&self) -> bool {
        self.reach.is_complete() && !self.import.is_unfinished()
    }
}
