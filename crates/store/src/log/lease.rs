//! What a reply has to wait for, so that no other node can have led before it (C-16).

use super::Log;
use crate::remote::Bundler;
use ottla_types::LogPosition;

impl Log {
    /// The position that a reply computed now has to wait for: [`Log::end`], after a new group if the lease has ended.
    /// That group becomes durable only if no other node has led meanwhile (C-16).
    pub fn reply_position(&self) -> LogPosition {
        if self.has_lost_lease() {
            self.mark();
        }
        self.end()
    }

    /// As [`Log::reply_position`], for a reply that depends on no record after `needed`.
    pub fn reply_position_for(&self, needed: LogPosition) -> LogPosition {
        if self.has_lost_lease() { self.reply_position() } else { needed }
    }

    fn has_lost_lease(&self) -> bool {
        self.core.slot_store().is_some_and(|store| !store.holds_lease())
    }

    /// With a WAL: the number of the next check of the bucket's claims. A reply that is computed now from durable state
    /// may also be sent once that check is [confirmed](Log::confirmed_check), even if the WAL commits nothing (C-46).
    pub fn next_check(&self) -> Option<u64> {
        self.core.bundler().map(Bundler::next_check)
    }

    /// The last check that found no successor. [`crate::Callbacks::on_durable`] is called after every check that
    /// responses may be waiting for.
    pub fn confirmed_check(&self) -> u64 {
        self.core.bundler().map_or(0, Bundler::confirmed_check)
    }
}
