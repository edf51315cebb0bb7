//! The background work of a history: deletes expired checkpoints, and then frees what only they needed.

use super::LogCore;
use crate::error::LogFailure;
use crate::free::FreeTarget;
use crate::history::HistoryTask;
use crate::names::{manifest_name, snapshot_name};
use ottla_disk_format::history::StorageUnit;
use std::io::ErrorKind;
use std::sync::atomic::Ordering;

impl LogCore {
    /// Frees a target that no state from `position` on refers to, or leaves it to the history.
    pub(super) fn free_or_delay(&self, target: &FreeTarget, position: u64) -> Result<(), LogFailure> {
        let unit = match target {
            FreeTarget::Segment(number) => StorageUnit::Segment(*number),
            FreeTarget::Run(number) => StorageUnit::Run(*number),
            FreeTarget::RunRange(run, range) => {
                StorageUnit::RunRange { run: *run, start: range.start, end: range.end }
            }
            FreeTarget::Remnants(_)
            | FreeTarget::OtherObjects(_)
            | FreeTarget::Report(_)
            | FreeTarget::Milestone(_) => {
                return self.free(target);
            }
        };
        // The history of an archived folder is in the bucket alone, except for the time before the archive.
        if let StorageUnit::Segment(number) = unit
            && self.archive().is_some()
            && !self.precedes_archive(number)
            && self.store.is_live(number)
        {
            self.shrink(self.store.free(number)?)?;
        }
        let is_delayed = self.history.lock().delay(unit, position);
        if is_delayed { Ok(()) } else { self.free(target) }
    }

    /// Schedules the deletion of the data objects that neither the host nor the history needs.
    pub(crate) fn sweep_objects(&self) {
        let needed = self.history.lock().needed_objects();
        if let Some((store, needed)) = self.slot_store().zip(needed) {
            store.epoch.schedule_sweep(needed);
        }
    }

    /// Wakes the background work if the history has some.
    pub(crate) fn wake_for_history(&self) {
        let _state = self.lock();
        if self.history.lock().next_task().is_some() {
            self.maintenance_due.store(0, Ordering::Release);
            self.maintenance.notify_one();
        }
    }

    /// Does one task, so that the preparation of segments does not wait for many. False if none can be done now.
    pub(super) fn work_on_history(&self) -> Result<bool, LogFailure> {
        let Some(task) = self.history.lock().next_task() else { return Ok(false) };
        let Some(_permit) = self.store.permit_freeing() else { return Ok(false) };
        match task {
            HistoryTask::Expire(position) => return self.delete_checkpoint(position),
            HistoryTask::Free(unit) => {
                self.free(&match unit {
                    StorageUnit::Segment(number) => FreeTarget::Segment(number),
                    StorageUnit::Run(number) => FreeTarget::Run(number),
                    StorageUnit::RunRange { run, start, end } => FreeTarget::RunRange(run, start..end),
                })?;
                let was_file = |segment| self.remote.is_none() || self.precedes_archive(segment);
                let mut history = self.history.lock();
                history.note_freed(unit);
                history.has_remnants |= matches!(unit, StorageUnit::Segment(number) if was_file(number));
            }
            HistoryTask::EraseRemnants => {
                self.history.lock().has_remnants = false;
                self.free(&FreeTarget::Remnants(u64::MAX))?;
            }
        }
        Ok(true)
    }

    /// Returns false if the checkpoint cannot expire yet. Objects that the bucket keeps are counted, and tried again.
    fn delete_checkpoint(&self, position: u64) -> Result<bool, LogFailure> {
        let explain = |file: String, outcome: std::io::Result<()>| match outcome {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(LogFailure { file, doing: "removing", error: error.to_string() })
            }
            _ => Ok(()),
        };
        // No crash may leave a manifest that promises freed storage.
        let delete_durably = |name: String| explain(name.clone(), self.blobs.delete_durably(&name));
        if let Err(failure) = delete_durably(manifest_name(position)) {
            if !self.blobs.is_remote() {
                return Err(failure);
            }
            // A manifest promises nothing without its snapshot, so a hold on it need not stop the expiry.
            let is_needed_for_replay = self.lock().snapshots.contains(&position);
            if is_needed_for_replay {
                return Ok(false);
            }
            if delete_durably(snapshot_name(position)).is_err() {
                return Ok(self.history.lock().expire_by_omission(position));
            }
        }
        let state = self.lock();
        let is_unused = self.history.lock().remove(position)
            && !state.snapshots.contains(&position)
            && !state.damaged.contains(&position);
        drop(state);
        self.sweep_objects();
        if is_unused {
            explain(snapshot_name(position), self.blobs.delete(&snapshot_name(position)))?;
        }
        Ok(true)
    }
}
