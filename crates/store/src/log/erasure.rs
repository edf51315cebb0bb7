//! What the log does so that deleted records leave all files: it ends a segment early, and erases the remains of freed
//! segments. The host decides when.

use super::Log;
use crate::free::{FreeQueue, FreeTarget};
use crate::group_store::{Reservation, SpaceLevel};
use ottla_disk_format::GROUP_HEADER;
use ottla_types::LogPosition;
use ottla_types::record::{LogRecord, ProducersExpired};
use std::time::Instant;

/// The size of an entry of filler, unless segments are small.
const FILLER_BYTES: u64 = 1 << 20;

impl Log {
    /// Takes a step towards continuing the log in a segment that begins at `boundary` or later. Returns true when it is
    /// durable there. Never waits.
    pub fn advance_to(&mut self, boundary: LogPosition) -> bool {
        if self.end() <= boundary {
            match self.core.remote {
                Some(_) => self.append_filler(),
                None => self.begin_group_at(boundary.0),
            }
            self.kick();
        }
        self.durable() > boundary
    }

    /// Recovery looks for each group at the beginning of the next segment too, so the rest of a segment can be skipped.
    fn begin_group_at(&self, boundary: u64) {
        let core = &self.core;
        let mut state = self.core.lock();
        let slot = core.store.slot(boundary, GROUP_HEADER);
        if core.store.reservation(slot.position) == Reservation::Ready {
            state.close_group(&*core.store);
            state.open_at(slot, &core.pool);
        } else {
            state.wanted = state.wanted.max(slot.position);
            core.maintenance.notify_one();
        }
    }

    /// In a bucket, the position of a group follows from the sizes of the objects, so the segment has to be filled.
    /// About one filler is in flight at a time.
    fn append_filler(&mut self) {
        let bytes = FILLER_BYTES.min(self.segment_size() / 4);
        let is_ready = self.end().0.saturating_sub(self.durable().0) < bytes && self.is_ready(bytes);
        if is_ready && self.known_space_for(bytes) != SpaceLevel::Full {
            let filler = LogRecord::from(ProducersExpired::filler(bytes as usize));
            assert!(
                !filler.is_witnessed(),
                "the host's count of records lacks those that the log appends itself"
            );
            // The next step tries again, and the host receives a failure of the log through its callback.
            let _ = self.append(&filler);
        }
    }

    /// Erases what is left of the freed segments before a position, after the segments that are waiting to be freed.
    /// It removes their spares, and overwrites what reused files hold ahead of the log.
    pub fn erase_remnants(&self, below: LogPosition) {
        self.core.free_later(vec![FreeTarget::Remnants(self.segment_of(below))]);
    }

    /// Whether the log is busy, and would soon do the work of [`Log::erase_remnants`] by reusing those files.
    pub fn is_overwriting_remnants(&self, below: LogPosition) -> bool {
        let is_busy = self.core.lock().spacing.is_busy(Instant::now());
        is_busy && self.core.store.will_overwrite_remnants(self.segment_of(below))
    }

    /// Adds a position that [`Log::freed_milestone`] returns once the storage that is waiting now has been freed, its
    /// remnants overwritten, and its objects deleted. What the history keeps doesn't count.
    pub fn add_milestone(&self, position: LogPosition) {
        let mut state = self.core.lock();
        if state.milestones.queued < Some(position.0) {
            state.milestones.queued = Some(position.0);
            drop(state);
            self.core.free_later(vec![FreeTarget::Milestone(position.0)]);
        }
    }

    /// The highest milestone that has been reached.
    pub fn freed_milestone(&self) -> Option<LogPosition> {
        let reached = match &self.core.remote {
            Some(remote) => remote.epoch().deletions.reached_milestone(),
            None => self.core.lock().milestones.freed_on_disk,
        };
        reached.map(LogPosition)
    }

    /// Logs a message after the waiting storage has been freed and its remnants overwritten, which can take many
    /// seconds on a busy disk.
    pub fn report_when_freed(&self, message: &'static str) {
        self.core.free_later(vec![FreeTarget::Report(message)]);
    }
}
