//! The background work of a log with a WAL: copies it to the bucket, and confirms the leadership there while the WAL
//! commits nothing. It has a thread of its own, so that no listing or deletion delays it.

use super::LogCore;
use crate::remote::{Bundler, WriteError};
use ottla_types::LogPosition;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A slot that is in flight for this long counts as blocked.
const BLOCKED_AFTER: Duration = Duration::from_secs(1);

impl LogCore {
    pub(crate) fn bundler(&self) -> Option<&Bundler> {
        self.slot_store()?.bundler.as_ref()
    }

    /// The body of the thread.
    pub(crate) fn work_on_bundles_until_stopped(&self) {
        while !self.lock().stop {
            self.work_on_bundles();
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    pub(crate) fn work_on_bundles(&self) {
        let Some((store, bundler)) = self.slot_store().zip(self.bundler()) else { return };
        let work = || {
            let is_blocked = store.stall() >= BLOCKED_AFTER;
            if is_blocked {
                self.check_claim()?;
                // Reads wait for this check.
                (self.callbacks.on_durable)(LogPosition(self.durable()));
            }
            if (!is_blocked || bundler.is_listed()) && bundler.begin_round() {
                self.update_bucket()?;
            }
            Ok(())
        };
        if let Err(WriteError::Unavailable(error)) = work() {
            tracing::warn!(%error, "the newest part of the WAL has not been copied to the bucket");
        }
    }

    /// With a WAL: ends the log if a later epoch has claimed the bucket.
    pub(super) fn check_claim(&self) -> Result<(), WriteError> {
        self.end_if_fatal(self.bundler().map_or(Ok(()), Bundler::check_claim))
    }

    /// With a WAL: copies the end of the log to the bucket. Call this when the threads have ended.
    pub(crate) fn leave_wal(&self) {
        let Some((store, bundler)) = self.slot_store().zip(self.bundler()) else { return };
        if !store.epoch.is_deposed()
            && let Err(WriteError::Unavailable(error)) = bundler.copy_up_to(self.durable(), &self.recent)
        {
            tracing::warn!(
                %error,
                "the end of the WAL will be missing from the bucket until another node becomes leader"
            );
        }
        self.note_reached();
    }
}
