//! The counts of kills and pauses.

use std::time::Duration;

/// What was done to the pipeline.
#[derive(Clone, Copy, Default)]
pub(crate) struct Deeds {
    pub(crate) broker_kills: u64,
    /// Of those, kills while the broker recovered from the one before.
    pub(crate) double_kills: u64,
    pub(crate) broker_pauses: u64,
    pub(crate) worker_kills: u64,
    pub(crate) worker_pauses: u64,
    /// Paused workers whose successor was running when they resumed.
    pub(crate) zombies: u64,
    /// Workers that ended by themselves, because their client could not continue, and were started again.
    pub(crate) restarts: u64,
    /// The longest time from an event until all clients had continued.
    pub(crate) longest_wait: Duration,
}

impl Deeds {
    /// Adds those of another round.
    pub(crate) fn add(&mut self, other: Deeds) {
        self.broker_kills += other.broker_kills;
        self.double_kills += other.double_kills;
        self.broker_pauses += other.broker_pauses;
        self.worker_kills += other.worker_kills;
        self.worker_pauses += other.worker_pauses;
        self.zombies += other.zombies;
        self.restarts += other.restarts;
        self.longest_wait = self.longest_wait.max(other.longest_wait);
    }
}
