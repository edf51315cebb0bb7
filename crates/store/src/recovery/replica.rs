//! The log of a node that follows a leader: it can only be read, and learns of slots and runs from the follower.

use super::{ReplayItem, storage};
use crate::error::OpenError;
use crate::log_core::{GroupChain, LogCore, State};
use crate::names::Listing;
use crate::options::{BucketOptions, Callbacks, Options};
use crate::reader::LogReader;
use crate::remote::{BucketBlobs, Epoch, Remote, SlotStore};
use crate::stats::LogStats;
use ottla_disk_format::Identity;
use ottla_disk_format::slots::{Excerpt, Slot, SlotObject};
use ottla_types::LogPosition;
use ottla_types::record::{LogRecord, PartitionRecord};
use std::collections::BTreeSet;
use std::sync::Arc;

/// It has no writer and no background work, so it writes no slot and deletes nothing (C-27).
pub(super) struct ReplicaLog {
    core: Arc<LogCore>,
    epoch: Arc<Epoch>,
}

impl ReplicaLog {
    /// `next` is the slot that the follower reads next, and the state refers to `runs`.
    pub(super) fn open(
        bucket: &BucketOptions,
        options: Options,
        identity: Identity,
        next: Slot,
        runs: BTreeSet<u64>,
    ) -> Result<ReplicaLog, OpenError> {
        let epoch = Arc::new(Epoch::new(bucket, identity, next));
        let stats = Arc::new(LogStats::new());
        let blobs = BucketBlobs::of_listing(&bucket.client, None, Vec::new());
        let listing = Listing { runs, ..Listing::default() };
        let store = Arc::new(SlotStore::new(Arc::clone(&epoch), bucket, options.threads, Arc::clone(&stats)));
        let groups = Arc::new(Arc::clone(&store));
        let storage = storage(identity, &listing, groups, Arc::new(blobs), Some(Remote::Log(store)));
        let chain = GroupChain { epoch: next.claim.epoch, sequence: 0, checksum: 0, had_entries: false };
        let state = State::with_snapshots(Vec::new(), Vec::new());
        let core = LogCore::new(options, Callbacks::none(), stats, storage, chain, next.position, state);
        core.begin_at(next.position);
        let core = Arc::new(core);
        for _ in (0..options.read_ahead_threads).filter(|_| options.threads) {
            core.read_ahead.begin();
            let core = Arc::clone(&core);
            let thread = std::thread::Builder::new().name("ottla-ahead".to_owned());
            let spawned = thread.spawn(move || core.read_ahead_until_stopped());
            spawned.map_err(OpenError::medium("the log", "starting a thread for"))?;
        }
        Ok(ReplicaLog { core, epoch })
    }

    pub(super) fn reader(&self) -> LogReader {
        LogReader::new(Arc::clone(&self.core))
    }

    pub(super) fn epoch(&self) -> &Epoch {
        &self.epoch
    }

    /// Makes the content of a slot readable. Batches that the leader has left out are read from the store on demand.
    pub(super) fn add_groups(&self, slot: Slot, content: &Excerpt) {
        let object = SlotObject { slot, size: content.size() };
        let geometry = self.core.identity.geometry;
        for (offset, bytes) in content.pieces() {
            let mut buffer = self.core.pool.take(bytes.len());
            buffer.write(bytes);
            self.core.recent.push(object.start(geometry) + offset, buffer);
        }
        self.epoch.add([object]);
        self.core.begin_at(object.end(geometry));
    }

    /// Takes note of the runs and data objects that a record refers to.
    pub(super) fn add_objects_of(&self, item: &ReplayItem) {
        let ReplayItem::Entry(_, record) = item else { return };
        self.core.note_reference(record);
        if let LogRecord::Partitions(PartitionRecord::PartsInstalled(installed)) = record {
            installed.parts.iter().for_each(|part| self.core.runs.add(part.run));
        }
    }

    pub(super) fn retain(&self, runs: &BTreeSet<u64>, is_needed: &dyn Fn(LogPosition, LogPosition) -> bool) {
        for run in self.core.runs.list().into_iter().filter(|run| !runs.contains(run)) {
            // It only changes tables in memory, which cannot fail.
            let _ = self.core.runs.retire(run);
        }
        let geometry = self.core.identity.geometry;
        for segment in self.epoch.segments() {
            if !is_needed(LogPosition(geometry.start_of(segment)), LogPosition(geometry.end_of(segment))) {
                self.epoch.forget_segment(segment);
            }
        }
    }
}

impl Drop for ReplicaLog {
    fn drop(&mut self) {
        self.core.read_ahead.stop();
    }
}
