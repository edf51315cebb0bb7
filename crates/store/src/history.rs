//! The history of a log: which snapshots are kept as checkpoints, and which released storage waits for them to expire.
//!
//! ```text
//!   log ────┬───────────┬─────x─────┬───────────┬──────▶      x: the host releases a segment
//!           a           b           c           d             It is freed when a and b have expired.
//! ```
//! The history only delays what the host asks for. It frees nothing on its own account, so a wrong manifest cannot
//! harm the present state. After a start the host releases the same storage again, and the manifest says since when
//! that has waited. docs/decisions/0051-history-delays-freeing.md has the reasons.

use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::{Listing, manifest_name};
use ottla_disk_format::history::{Checkpoint, Manifest, Release, StorageUnit};
use ottla_types::{Millis, NeededObjects};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};

/// A release stays in this many manifests after it was due, because a stop may have interrupted the deletion.
const MAX_RELEASE_AGE: u8 = 16;

/// The newest intact manifest, without the checkpoints that have expired since. It is empty if there is none.
pub(crate) fn read_manifest(
    blobs: &dyn BlobStore,
    listing: &Listing,
    log_id: u64,
) -> Result<Manifest, OpenError> {
    for name in listing.manifests.iter().rev().copied().map(manifest_name) {
        let bytes = match read_whole(blobs, &name) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            read => read.map_err(OpenError::medium(&name, "reading"))?,
        };
        if let Some(mut manifest) = Manifest::decode(&bytes, log_id) {
            let exists =
                |position| listing.manifests.contains(&position) && listing.snapshots.contains(&position);
            manifest.checkpoints.retain(|checkpoint| exists(checkpoint.position));
            return Ok(manifest);
        }
        tracing::warn!(file = name, "skipping a damaged history file");
    }
    Ok(Manifest::default())
}

fn read_whole(blobs: &dyn BlobStore, name: &str) -> io::Result<Vec<u8>> {
    let blob = blobs.open(name)?;
    let mut bytes = vec![0; blob.size()? as usize];
    blob.read_at(&mut bytes, 0)?;
    Ok(bytes)
}

/// The next step of the background work.
#[derive(Clone, Copy, Debug)]
pub(crate) enum HistoryTask {
    /// Delete the manifest with this position, and its snapshot.
    Expire(u64),
    Free(StorageUnit),
    /// The files of freed segments have become spares, after the pass that should have erased their records.
    EraseRemnants,
}

#[derive(Debug, Default)]
pub(crate) struct History {
    /// The host writes checkpoints. Until the first one exists, all released storage waits.
    pub(crate) is_on: bool,
    /// Oldest first.
    checkpoints: Vec<Checkpoint>,
    /// The manifests to delete. A checkpoint counts until that is done.
    expired: BTreeSet<u64>,
    /// The expired checkpoints that the bucket refuses to delete, each with the number of checkpoints added since.
    undeletable: BTreeMap<u64, u8>,
    releases: BTreeMap<StorageUnit, Release>,
    /// The units that the host of this process has released, and that are not freed yet.
    waiting: BTreeSet<StorageUnit>,
    /// Those of them that no checkpoint needs.
    due: BTreeSet<StorageUnit>,
    pub(crate) has_remnants: bool,
    /// The data objects that the host needs.
    pub(crate) live_objects: Option<NeededObjects>,
}

impl History {
    pub(crate) fn new(manifest: Manifest, listing: &Listing) -> History {
        let Manifest { checkpoints, releases, .. } = manifest;
        let history = History { checkpoints, releases: releases.into_iter().collect(), ..History::default() };
        // Damaged ones, and late ones of a deposed leader.
        let unused = listing.manifests.iter().copied().filter(|position| !history.has_checkpoint(*position));
        History { expired: unused.collect(), ..history }
    }

    pub(crate) fn is_kept(&self) -> bool {
        self.is_on || !self.checkpoints.is_empty()
    }

    pub(crate) fn checkpoints(&self) -> &[Checkpoint] {
        &self.checkpoints
    }

    pub(crate) fn has_checkpoint(&self, position: u64) -> bool {
        self.checkpoints.iter().any(|checkpoint| checkpoint.position == position)
    }

    /// Storage that was released up to this position may be freed.
    pub(crate) fn horizon(&self) -> u64 {
        match self.checkpoints.first() {
            Some(oldest) => oldest.position,
            None if self.is_on => 0,
            None => u64::MAX,
        }
    }

    /// The highest number of a run whose release is remembered. A new run must not inherit that release.
    pub(crate) fn last_run(&self) -> u64 {
        let run = |unit: &StorageUnit| match *unit {
            StorageUnit::Run(run) | StorageUnit::RunRange { run, .. } => run,
            StorageUnit::Segment(_) => 0,
        };
        self.releases.keys().map(run).max().unwrap_or(0)
    }

    pub(crate) fn is_waiting(&self, unit: StorageUnit) -> bool {
        self.waiting.contains(&unit)
    }

    /// Takes a unit that no state from `position` on refers to. False if the caller should free it now.
    pub(crate) fn delay(&mut self, unit: StorageUnit, position: u64) -> bool {
        if !self.is_kept() {
            return false;
        }
        let horizon = self.horizon();
        for unit in self.ranges_within(unit).into_iter().chain([unit]) {
            self.waiting.insert(unit);
            if self.releases.entry(unit).or_insert(Release { position, age: 0 }).position <= horizon {
                self.due.insert(unit);
            }
        }
        true
    }

    /// The earlier releases of ranges inside a unit. After a start, the host releases only the whole of them.
    fn ranges_within(&self, unit: StorageUnit) -> Vec<StorageUnit> {
        let (run, start, end) = match unit {
            StorageUnit::Segment(_) => return Vec::new(),
            StorageUnit::Run(run) => (run, 0, u64::MAX),
            StorageUnit::RunRange { run, start, end } => (run, start, end),
        };
        let first = StorageUnit::RunRange { run, start, end: 0 };
        let last = StorageUnit::RunRange { run, start: end.max(start), end };
        let is_within =
            |inner: &StorageUnit| matches!(inner, StorageUnit::RunRange { end: to, .. } if *to <= end);
        self.releases.range(first..=last).map(|(inner, _)| *inner).filter(is_within).collect()
    }

    /// The data objects that the host or the history needs. None if that is not known.
    pub(crate) fn needed_objects(&self) -> Option<NeededObjects> {
        let mut needed = self.live_objects.clone()?;
        if self.is_kept() {
            let past = &self.checkpoints.first()?.objects;
            needed.referenced.extend(&past.referenced);
            needed.open.extend_from_slice(&past.open);
            needed.next = needed.next.min(past.next);
        }
        Some(needed)
    }

    /// The manifest that adds a checkpoint.
    pub(crate) fn manifest_with(&self, checkpoint: &Checkpoint, log_id: u64) -> Manifest {
        // An archive may never receive the records after the checkpoint.
        let releases = self.releases.iter().filter(|(_, release)| release.position <= checkpoint.position);
        let kept = self.checkpoints.iter().filter(|one| !self.undeletable.contains_key(&one.position));
        Manifest {
            log_id,
            checkpoints: kept.chain([checkpoint]).cloned().collect(),
            releases: releases.map(|(unit, release)| (*unit, *release)).collect(),
        }
    }

    /// Call this when the manifest of the checkpoint is durable.
    pub(crate) fn add(&mut self, checkpoint: Checkpoint) {
        self.checkpoints.push(checkpoint);
        // The first manifest may have been on its way already, but the second one is certain to leave them out.
        self.undeletable.values_mut().for_each(|added| *added += 1);
        self.checkpoints.retain(|one| self.undeletable.get(&one.position).is_none_or(|added| *added < 2));
        self.undeletable.retain(|_, added| *added < 2);
        let horizon = self.horizon();
        self.releases.retain(|unit, release| {
            let is_over = release.position <= horizon && !self.waiting.contains(unit);
            release.age = if is_over { release.age.saturating_add(1) } else { 0 };
            release.age <= MAX_RELEASE_AGE
        });
        self.find_due();
    }

    /// Gives up the states before this value of [`Checkpoint::elapsed`].
    pub(crate) fn expire_before(&mut self, elapsed: Millis) {
        let replaced = self.checkpoints.windows(2).take_while(|pair| pair[1].elapsed <= elapsed);
        let positions = replaced.map(|pair| pair[0].position);
        self.expired.extend(positions.filter(|position| !self.undeletable.contains_key(position)));
    }

    /// Lets a checkpoint whose objects cannot be deleted expire by leaving it out of the next manifests. Returns false
    /// if there will be none.
    pub(crate) fn expire_by_omission(&mut self, position: u64) -> bool {
        if self.is_on {
            self.expired.remove(&position);
            self.undeletable.insert(position, 0);
        }
        self.is_on
    }

    pub(crate) fn expire_all(&mut self) {
        self.is_on = false;
        self.expired.extend(self.checkpoints.iter().map(|checkpoint| checkpoint.position));
        self.find_due();
    }

    pub(crate) fn next_task(&self) -> Option<HistoryTask> {
        let expiry = self.expired.first().copied().map(HistoryTask::Expire);
        let freeing = self.due.first().copied().map(HistoryTask::Free);
        expiry.or(freeing).or(self.has_remnants.then_some(HistoryTask::EraseRemnants))
    }

    /// Call this when the deletion of a manifest or its snapshot is durable. Returns whether it had a checkpoint.
    pub(crate) fn remove(&mut self, position: u64) -> bool {
        let had_checkpoint = self.has_checkpoint(position);
        self.expired.remove(&position);
        self.checkpoints.retain(|checkpoint| checkpoint.position != position);
        self.find_due();
        had_checkpoint
    }

    pub(crate) fn note_freed(&mut self, unit: StorageUnit) {
        self.due.remove(&unit);
        self.waiting.remove(&unit);
    }

    fn find_due(&mut self) {
        let horizon = self.horizon();
        let over = self.releases.iter().filter(|(_, release)| release.position <= horizon);
        self.due.extend(over.map(|(unit, _)| *unit).filter(|unit| self.waiting.contains(unit)));
    }
}
