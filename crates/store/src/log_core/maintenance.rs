//! The background work of the log: frees storage whose release is durable, then runs the background work of the store.

use super::{LogCore, State};
use crate::disk_budget::FREEING_COST_BYTES;
use crate::error::LogFailure;
use crate::free::FreeTarget;
use crate::group_store::{MaintenanceStep, Reservation};
use crate::medium::{RemovedFile, is_shortage};
use crate::names::run_name;
use crate::space_reserve::{ReserveLoan, Reserves, SpaceReserve};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// How long to wait before asking again for space, or for permission to free.
const RETRY: Duration = Duration::from_millis(200);
/// How often an idle log checks whether its folder still exists, and whether the disk still has room for its spare
/// segments, or again for its reserve.
const SPACE_CHECK: Duration = Duration::from_secs(1);
/// How often the space ahead of the writer is checked while a run is being freed.
const PREPARE_INTERVAL: Duration = Duration::from_millis(10);
/// With less free space than this, getting it back matters more than the latency of producers.
const MIN_SPACE_FOR_PAUSES: u64 = 4 << 30;
/// The most bytes that one step frees. A sync that is queued behind a step waits for all of it.
const FREEING_STEP: u64 = 8 << 20;

/// The outcome of a step of background work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Maintenance {
    /// Something was done: there may be more to do.
    Done,
    /// There is nothing to do.
    Idle,
    /// Space could not be reserved: try again later.
    OutOfSpace,
    /// A backup keeps storage from being freed: try again later.
    Postponed,
}

impl LogCore {
    /// The body of the thread for background work. It begins when the first group was written, so that the first
    /// response does not wait for it.
    pub(crate) fn maintain_until_stopped(&self) {
        let mut last = Maintenance::Idle;
        let may_vanish = self.store.is_gone().is_some();
        while self.wait_for_maintenance(last, may_vanish) {
            if self.store.is_gone() == Some(true) {
                let error = "it was removed, moved or replaced while the broker was running".to_owned();
                return self.fail(LogFailure {
                    file: "the data directory".to_owned(),
                    doing: "checking",
                    error,
                });
            }
            last = match self.maintain() {
                Ok(outcome) => outcome,
                Err(failure) => return self.fail(failure),
            };
        }
    }

    /// Waits until there may be something to do; returns false if the thread should end.
    fn wait_for_maintenance(&self, last: Maintenance, may_vanish: bool) -> bool {
        let mut state = self.lock();
        let is_postponed = last == Maintenance::Postponed && !self.maintenance_is_due(&state);
        if (last == Maintenance::OutOfSpace || is_postponed) && !state.stop {
            let (state, _) = self.maintenance.wait_timeout(state, RETRY);
            return !state.stop;
        }
        while last == Maintenance::Idle && !state.stop && !self.maintenance_is_due(&state) {
            if may_vanish
                || self.store.holds_extra_space()
                || self.reserves().is_some_and(|reserve| reserve.needs_adjusting())
            {
                let (state, _) = self.maintenance.wait_timeout(state, SPACE_CHECK);
                return !state.stop;
            }
            state = self.maintenance.wait(state);
        }
        !state.stop
    }

    /// None unless snapshots are written to a disk.
    pub(crate) fn reserves(&self) -> Option<&Reserves> {
        self.store.reserves().filter(|_| self.remote.is_none())
    }

    pub(crate) fn borrow(&self, reserve: &Arc<SpaceReserve>) -> Option<ReserveLoan> {
        let loan = reserve.lend();
        if loan.is_some() {
            // The thread watches the reserve until it is whole again.
            self.request_maintenance();
        }
        loan
    }

    /// Wakes the thread for background work.
    pub(crate) fn request_maintenance(&self) {
        // With the lock, the thread cannot be between its check and its wait.
        let _state = self.lock();
        self.maintenance_due.store(0, Ordering::Release);
        self.maintenance.notify_one();
    }

    fn maintenance_is_due(&self, state: &State) -> bool {
        self.durable() >= self.maintenance_due.load(Ordering::Acquire)
            || self.store.reservation(state.wanted) != Reservation::Ready
    }

    /// Does the most urgent step of work.
    pub(crate) fn maintain(&self) -> Result<Maintenance, LogFailure> {
        let freeing = self.free_due()?;
        if freeing == Maintenance::Done {
            return Ok(Maintenance::Done);
        }
        let step = self.store.maintain(self)?;
        if matches!(step, MaintenanceStep::Idle { .. }) {
            let reports = {
                let mut state = self.lock();
                state.milestones.freed_on_disk = state.milestones.released;
                std::mem::take(&mut state.reports)
            };
            for message in reports {
                tracing::info!("{message}");
            }
        }
        match step {
            MaintenanceStep::Done => {
                self.wake_waiters();
                Ok(Maintenance::Done)
            }
            // With a bucket, the thread for the bucket does that.
            _ if self.remote.is_none() && self.work_on_history()? => {
                self.wake_waiters();
                Ok(Maintenance::Done)
            }
            MaintenanceStep::OutOfSpace => {
                self.maintenance_due.store(u64::MAX, Ordering::Release);
                self.wake_waiters();
                Ok(Maintenance::OutOfSpace)
            }
            MaintenanceStep::Idle { due } if freeing == Maintenance::Postponed => {
                self.maintenance_due.store(due, Ordering::Release);
                Ok(Maintenance::Postponed)
            }
            MaintenanceStep::Idle { due } => {
                let state = self.lock();
                let freeing = state.freeing.iter().map(|pending| pending.after).min();
                let due = freeing.map_or(due, |after| after.min(due));
                self.maintenance_due.store(due, Ordering::Release);
                Ok(Maintenance::Idle)
            }
        }
    }

    /// Frees the targets whose records are durable.
    fn free_due(&self) -> Result<Maintenance, LogFailure> {
        let durable = self.durable();
        if self.lock().freeing.iter().all(|pending| pending.after > durable) {
            return Ok(Maintenance::Idle);
        }
        let Some(_permit) = self.store.permit_freeing() else { return Ok(Maintenance::Postponed) };
        let due: Vec<_> = self.lock().freeing.extract_if(.., |pending| pending.after <= durable).collect();
        // The records that released them must survive a power failure before the bytes are freed.
        self.store.sync(u64::MAX)?;
        for pending in due {
            pending.targets.iter().try_for_each(|target| self.free_or_delay(target, pending.after))?;
        }
        Ok(Maintenance::Done)
    }

    /// Frees a target in small steps, and leaves the device to the writer between them if the two compete for it.
    pub(super) fn free(&self, target: &FreeTarget) -> Result<(), LogFailure> {
        let explain = |number: u64| {
            move |error: io::Error| LogFailure {
                file: run_name(number),
                doing: "freeing",
                error: error.to_string(),
            }
        };
        match target {
            FreeTarget::Segment(number) => match self.archive() {
                Some(archive) if !self.precedes_archive(*number) => archive.epoch.free_segment(*number),
                _ => {
                    self.prepare_between_frees()?;
                    self.shrink(self.store.free(*number)?)?;
                }
            },
            FreeTarget::Run(number) => {
                let removed = self.free_aside(|| self.runs.retire(*number))?;
                self.shrink(removed.map_err(explain(*number))?)?;
            }
            FreeTarget::RunRange(number, range) => {
                let Some(file) = self.runs.open_to_punch(*number, range) else { return Ok(()) };
                for step in freeing_steps(range) {
                    match self.free_aside(|| file.free_range(step.clone()))? {
                        Err(error) if !is_shortage(&error) => return Err(explain(*number)(error)),
                        // On a full disk, the range is freed with its run.
                        _ => {}
                    }
                }
            }
            FreeTarget::Remnants(below) => self.shrink(self.store.erase_remnants(*below)?)?,
            FreeTarget::Report(message) => self.add_report(message),
            FreeTarget::Milestone(number) => self.lock().milestones.released = Some(*number),
            FreeTarget::OtherObjects(needed) => {
                self.history.lock().live_objects = Some(needed.clone());
                self.sweep_objects();
            }
        }
        Ok(())
    }

    /// Repeated messages are merged, because a full disk can keep the store from becoming idle for a long time.
    fn add_report(&self, message: &'static str) {
        let mut state = self.lock();
        if !state.reports.contains(&message) {
            state.reports.push(message);
        }
    }

    /// Frees the space of removed files, step by step.
    pub(super) fn shrink(&self, files: impl IntoIterator<Item = RemovedFile>) -> Result<(), LogFailure> {
        for file in files {
            while self.free_aside(|| file.shrink(FREEING_STEP))? {}
        }
        Ok(())
    }

    /// A file system that discards freed blocks keeps the device busy, so freeing spends from the budget too.
    fn await_turn_to_free(&self) {
        let is_stopping = self.lock().stop;
        let has_room = self.store.free_space().is_ok_and(|bytes| bytes >= MIN_SPACE_FOR_PAUSES);
        if let Some(budget) = self.disk_budget().filter(|_| has_room && !is_stopping) {
            budget.spend(FREEING_COST_BYTES);
        }
    }

    /// Whether freeing takes time during which the writer continues.
    fn frees_slowly(&self) -> bool {
        self.options.threads && self.remote.is_none()
    }

    /// Does a step of the store's work, and returns whether there may be more.
    fn prepare_between_frees(&self) -> Result<bool, LogFailure> {
        let has_worked = self.frees_slowly() && matches!(self.store.maintain(self)?, MaintenanceStep::Done);
        if has_worked {
            self.wake_waiters();
        }
        Ok(has_worked)
    }

    /// Runs `free` on another thread, and keeps preparing segments until it ends. A file system can take longer for
    /// one removal than a busy writer takes to fill the prepared segment.
    fn free_aside<T: Send>(&self, free: impl Fn() -> T + Sync) -> Result<T, LogFailure> {
        if !self.frees_slowly() {
            return Ok(free());
        }
        let free = &free;
        std::thread::scope(|scope| {
            let (sender, outcome) = mpsc::channel();
            let thread = std::thread::Builder::new().name("ottla-free".to_owned());
            let _ = thread.spawn_scoped(scope, move || {
                self.await_turn_to_free();
                sender.send(free())
            });
            loop {
                let pause = if self.prepare_between_frees()? { Duration::ZERO } else { PREPARE_INTERVAL };
                match outcome.recv_timeout(pause) {
                    Ok(outcome) => return Ok(outcome),
                    Err(RecvTimeoutError::Timeout) => {}
                    // The system has refused the thread.
                    Err(RecvTimeoutError::Disconnected) => return Ok(free()),
                }
            }
        })
    }
}

/// Splits a range at the multiples of [`FREEING_STEP`]. A block would not be freed if two steps shared it.
fn freeing_steps(range: &Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let indexes = range.start / FREEING_STEP..range.end.div_ceil(FREEING_STEP);
    indexes.map(|index| range.start.max(index * FREEING_STEP)..range.end.min((index + 1) * FREEING_STEP))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_cover_a_range_and_meet_at_block_boundaries() {
        const STEP: u64 = FREEING_STEP;
        let steps =
            |range: Range<u64>| Vec::from_iter(freeing_steps(&range).map(|step| (step.start, step.end)));
        assert_eq!(steps(5..9), [(5, 9)]);
        assert_eq!(steps(STEP..2 * STEP), [(STEP, 2 * STEP)]);
        assert_eq!(steps(5..2 * STEP + 1), [(5, STEP), (STEP, 2 * STEP), (2 * STEP, 2 * STEP + 1)]);
    }
}
