//! Reads of durable state on the leader of a WAL. They wait only for the proof that no other node leads. That is
//! usually the next commit; while the WAL commits nothing, a check of the bucket's claims stands in for it (C-46).

use super::deliveries::DelayedSend;
use ottla_types::LogPosition;
use std::collections::VecDeque;

/// Each with its stamp and the number of its check. Both only grow.
#[derive(Default)]
pub(super) struct LeaseWaiters(VecDeque<(LogPosition, u64, DelayedSend)>);

impl LeaseWaiters {
    pub(super) fn push(&mut self, stamp: LogPosition, check: u64, send: DelayedSend) {
        self.0.push_back((stamp, check, send));
    }

    /// The next answer that may be sent.
    pub(super) fn pop(
        &mut self,
        durable: LogPosition,
        confirmed_check: impl FnOnce() -> u64,
    ) -> Option<DelayedSend> {
        let first = self.0.pop_front_if(|(stamp, check, _)| *stamp <= durable || *check <= confirmed_check());
        first.map(|(.., send)| send)
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
