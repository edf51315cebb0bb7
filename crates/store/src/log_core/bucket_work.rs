//! The background work of a log with a bucket: copies to the archive, and deletes objects. It has a thread of its own,
//! so that a slow bucket does not delay the preparation of segments.

use super::LogCore;
use crate::remote::{Archive, Bundler, Epoch, Remote, SlotStore, WriteError};
use ottla_types::record::{LogRecord, PartitionRecord};
use std::io;
use std::sync::Arc;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

impl LogCore {
    /// The group store, if it is a bucket.
    pub(crate) fn slot_store(&self) -> Option<&SlotStore> {
        if let Some(Remote::Log(store)) = &self.remote { Some(store) } else { None }
    }

    /// Takes note of a new record, if it refers to a data object.
    pub(crate) fn note_reference(&self, record: &LogRecord) {
        if let LogRecord::Partitions(PartitionRecord::BatchReferenced(referenced)) = record
            && let Some(store) = self.slot_store()
        {
            store.objects.note(referenced.address, referenced.batch.summary.size);
        }
    }

    pub(crate) fn archive(&self) -> Option<&Archive> {
        if let Some(Remote::Archive(archive)) = &self.remote { Some(archive) } else { None }
    }

    /// The body of the thread.
    pub(crate) fn work_on_bucket_until_stopped(self: &Arc<Self>) {
        while !self.lock().stop {
            if !self.work_on_bucket() {
                std::thread::park_timeout(INTERVAL);
            }
        }
    }

    /// Returns whether more work may be due at once.
    pub(crate) fn work_on_bucket(self: &Arc<Self>) -> bool {
        let Some(epoch) = self.remote.as_ref().map(Remote::epoch) else { return false };
        // The WAL may be failing over. Record how far the log got, in case this node dies before it can check the new
        // primary.
        if self.slot_store().is_some_and(|store| !store.holds_lease()) && self.check_claim().is_ok() {
            self.note_reached();
        }
        if !self.options.threads {
            self.work_on_bundles();
            self.work_on_backfill();
        }
        let milestone = self.lock().milestones.freed_on_disk;
        // The failure of one task must not keep the others from running.
        let outcomes = [
            self.delete_released(epoch),
            self.continue_listings(epoch).map_err(WriteError::from),
            self.expire_history(epoch).map(|()| false),
            epoch.sweep_data_objects().map(|()| false).map_err(WriteError::from),
        ];
        // The listings and the sweep schedule deletions too.
        if let (Some(milestone), [_, Ok(false), _, Ok(_)]) = (milestone, &outcomes) {
            epoch.deletions.add_milestone(milestone);
        }
        if let Some(Err(error)) = outcomes.iter().find(|outcome| outcome.is_err()) {
            tracing::warn!(%error, "background work on the bucket has failed");
        }
        outcomes.iter().any(|outcome| matches!(outcome, Ok(true)))
    }

    /// Returns whether any object was due.
    fn delete_released(&self, epoch: &Epoch) -> Result<bool, WriteError> {
        let due = epoch.deletions.due();
        let deletes = !due.is_empty();
        if deletes {
            self.prepare_deletion()?;
        } else if self.archive().is_some() {
            self.update_bucket()?;
        }
        epoch.deletions.delete(due);
        Ok(deletes)
    }

    /// The records that release an object must be in the bucket before the object is deleted.
    fn prepare_deletion(&self) -> Result<(), WriteError> {
        self.update_bucket()?;
        self.check_claim()
    }

    fn expire_history(&self, epoch: &Epoch) -> Result<(), WriteError> {
        // Freeing has no effect on a segment or a run that is not known yet.
        let knows_runs = self.slot_store().is_none_or(|store| store.run_listing.lock().is_none());
        if epoch.is_fully_indexed() && knows_runs && self.history.lock().next_task().is_some() {
            self.prepare_deletion()?;
            while self.work_on_history()? {}
        }
        Ok(())
    }

    /// Advances the listings of objects left by earlier leaders, one page at a time, so that a long listing delays
    /// neither deletions nor shutdown. Returns whether pages remain.
    fn continue_listings(self: &Arc<Self>, epoch: &Epoch) -> io::Result<bool> {
        let knows_runs = self.continue_run_listing(epoch)?;
        let knows_log = epoch.continue_full_listing()?
            && self.bundler().map_or(Ok(true), Bundler::continue_full_listing)?;
        Ok(!(knows_runs && knows_log))
    }

    /// Returns whether the listing has ended.
    fn continue_run_listing(self: &Arc<Self>, epoch: &Epoch) -> io::Result<bool> {
        let Some(store) = self.slot_store() else { return Ok(true) };
        let mut listing = store.run_listing.lock();
        let Some(unfinished) = &mut *listing else { return Ok(true) };
        let Some(listed) = unfinished.advance()? else { return Ok(false) };
        *listing = None;
        self.runs().reconcile(&listed, epoch.run_base()).map_err(io::Error::other)?;
        Ok(true)
    }

    /// With a WAL: notes the durable end of the log in the bucket.
    pub(crate) fn note_reached(&self) {
        self.slot_store().iter().for_each(|store| store.epoch.note_reached(self.durable()));
    }

    /// Copies everything that is durable on the disk or in the WAL to the bucket, if there is one.
    pub(crate) fn update_bucket(&self) -> Result<(), WriteError> {
        self.end_if_fatal(match (self.archive(), self.bundler()) {
            (Some(archive), _) => archive.copy_up_to(self.durable()),
            (_, Some(bundler)) => bundler.copy_up_to(self.durable(), &self.recent),
            (None, None) => Ok(()),
        })
    }

    pub(super) fn end_if_fatal(&self, result: Result<(), WriteError>) -> Result<(), WriteError> {
        if let Err(WriteError::Fatal(failure)) = &result {
            self.fail(failure.clone());
        }
        result
    }

    /// Call this when the log is flushed and its threads have ended.
    pub(crate) fn leave_bucket(&self) {
        if self.archive().is_some()
            && let Err(error) = self.update_bucket()
        {
            tracing::warn!(%error, "the end of the log will be missing from the archive until the next startup");
        }
        let Some(store) = self.slot_store() else { return };
        // A heartbeat may be in flight.
        let mut state = self.lock();
        while state.failed.is_none() && self.durable() < state.next {
            state = self.wait_for_progress(state);
        }
        if state.failed.is_none() {
            drop(state);
            store.epoch.resign(self.durable());
        }
    }
}
