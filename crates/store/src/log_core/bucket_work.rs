//! The background work of a log with a bucket: copies to the archive, and deletes objects. It has a thread of its own,
//! so that a slow bucket does not delay the preparation of segments.

use super::LogCore;
use crate::remote::{Archive, Remote, SlotStore, WriteError};
use ottla_types::record::{LogRecord, PartitionRecord};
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
    pub(crate) fn work_on_bucket_until_stopped(&self) {
        while !self.lock().stop {
            if !self.work_on_bucket() {
                std::thread::park_timeout(INTERVAL);
            }
        }
    }

    /// Returns whether objects were deleted: more may be due then.
    pub(crate) fn work_on_bucket(&self) -> bool {
        let Some(epoch) = self.remote.as_ref().map(Remote::epoch) else { return false };
        // The WAL may be failing over, and this node may not live to check the new primary.
        if self.slot_store().is_some_and(|store| !store.holds_lease()) && self.check_claim().is_ok() {
            self.note_reached();
        }
        if !self.options.threads {
            self.work_on_bundles();
        }
        let work = || {
            let due = epoch.due_deletions();
            let deletes = !due.is_empty() || self.history.lock().next_task().is_some();
            // The bucket must have the records that released these objects before it loses the objects.
            if deletes || self.archive().is_some() {
                self.update_bucket()?;
            }
            if deletes {
                self.check_claim()?;
            }
            epoch.delete(&due)?;
            epoch.list_earlier_epochs()?;
            while deletes && self.work_on_history()? {}
            epoch.sweep_data_objects()?;
            Ok(!due.is_empty())
        };
        work().unwrap_or_else(|error: WriteError| {
            tracing::warn!(%error, "background work on the bucket has failed");
            false
        })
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
