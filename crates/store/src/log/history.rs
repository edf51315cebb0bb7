//! How the host directs the history of a log. Without these calls, a history that exists neither grows nor expires.

use super::Log;
use ottla_disk_format::history::Checkpoint;
use ottla_types::Millis;

impl Log {
    /// Whether released storage waits for checkpoints to expire.
    pub fn keeps_history(&self) -> bool {
        self.core.history.lock().is_kept()
    }

    /// Whether the log is memory of this process, which no other process can restore.
    pub fn is_in_memory(&self) -> bool {
        self.core.store.is_memory()
    }

    /// Announces checkpoints. Nothing is freed until there is one.
    pub fn begin_history(&self) {
        self.core.history.lock().is_on = true;
    }

    /// The newest checkpoint.
    pub fn last_checkpoint(&self) -> Option<Checkpoint> {
        self.core.history.lock().checkpoints().last().cloned()
    }

    /// The time between the oldest and the newest checkpoint. None without a checkpoint.
    pub fn history_span(&self) -> Option<Millis> {
        let history = self.core.history.lock();
        Some(history.checkpoints().last()?.elapsed.since(history.checkpoints().first()?.elapsed))
    }

    /// Gives up the states before this value of [`Checkpoint::elapsed`]. Call it regularly: it also resumes the work
    /// that a backup has postponed.
    pub fn expire_history(&self, elapsed: Millis) {
        self.core.history.lock().expire_before(elapsed);
        self.core.wake_for_history();
    }

    /// Gives up all past states. Call it regularly until it returns true: then nothing remains to be done.
    pub fn end_history(&self) -> bool {
        self.core.history.lock().expire_all();
        self.core.wake_for_history();
        self.core.history.lock().next_task().is_none()
    }
}
