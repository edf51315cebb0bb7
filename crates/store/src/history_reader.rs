//! Reads the history of a folder or a bucket, which may be in use, and changes nothing there.

mod copy;
mod groups;

pub use copy::{NeededStorage, UnfinishedCopy};

use crate::backup_end;
use crate::blob::{BlobStore, FileBlobs};
use crate::closed_end;
use crate::error::OpenError;
use crate::history::read_manifest;
use crate::medium::Medium;
use crate::names::{Listing, segment_name, snapshot_name};
use crate::recovery::{BucketScan, ReplayItem, current_end, list, read_identity};
use crate::remote::{BucketBlobs, BucketIdentity, DataObjects, list_slots};
use crate::segments::SegmentFiles;
use crate::snapshot::{SnapshotSearch, find_newest};
use groups::GroupSource;
use ottla_bucket::Client;
use ottla_disk_format::Identity;
use ottla_disk_format::history::Checkpoint;
use ottla_disk_format::slots::{Inventory, LOG_FOLDER};
use ottla_types::Millis;
use ottla_types::record::LogRecord;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The number of attempts to find the end of a bucket's log while its leader keeps writing newer snapshots.
const MAX_ATTEMPTS: usize = 5;

/// The checkpoints of a log, and the log from the oldest of them to its end at the time of opening.
pub struct HistoryReader {
    identity: Identity,
    groups: GroupSource,
    blobs: Box<dyn BlobStore>,
    checkpoints: Vec<Checkpoint>,
    end: u64,
    backup_time: Option<Millis>,
    continues_in_archive: bool,
    progress: Arc<AtomicU64>,
}

impl HistoryReader {
    /// Opens the history of a data directory. The medium must keep a running broker from freeing storage, as it does
    /// during a backup.
    ///
    /// # Errors
    /// The medium fails, or the log is damaged after its newest snapshot.
    pub fn of_folder(medium: Arc<dyn Medium>) -> Result<HistoryReader, OpenError> {
        let identity = read_identity(&*medium, 0)?;
        let files = Listing::of(medium.list().map_err(OpenError::medium(&medium.describe(), "listing"))?);
        if files.has_archive() {
            return HistoryReader::before_archive(medium, identity, &files);
        }
        let blobs = Box::new(FileBlobs::new(Arc::clone(&medium)));
        let listing = list(&*medium, &*blobs)?;
        let checkpoints = read_manifest(&*blobs, &listing, identity.log_id)?.checkpoints;
        let end = current_end(&medium, identity, listing.snapshots.last().copied().unwrap_or(0))?;
        closed_end::check(&listing, end)?;
        // List again, because the log may have grown into new segments.
        let listing = list(&*medium, &*blobs)?;
        let backup_time = backup_end::check(&*medium, &listing, end)?;
        let groups = GroupSource::Folder(Box::new(SegmentFiles::new(medium, identity, &listing)));
        Ok(HistoryReader {
            identity,
            groups,
            blobs,
            checkpoints,
            end,
            backup_time,
            continues_in_archive: false,
            progress: Arc::default(),
        })
    }

    /// The history that a directory had when its archive was added. It stays there until it expires.
    fn before_archive(
        medium: Arc<dyn Medium>,
        identity: Identity,
        files: &Listing,
    ) -> Result<HistoryReader, OpenError> {
        let blobs = Box::new(FileBlobs::new(Arc::clone(&medium)));
        let checkpoints = read_manifest(&*blobs, files, identity.log_id)?.checkpoints;
        let mark = files.backfill.filter(|_| !checkpoints.is_empty()).ok_or(OpenError::Refused(
            "this directory keeps its history in its archive: use the bucket as the source",
        ))?;
        Ok(HistoryReader {
            identity,
            groups: GroupSource::Folder(Box::new(SegmentFiles::new(medium, identity, files))),
            blobs,
            checkpoints,
            end: mark.end,
            backup_time: None,
            continues_in_archive: true,
            progress: Arc::default(),
        })
    }

    /// Opens the history of a cluster or an archive.
    ///
    /// # Errors
    /// The bucket has no log, fails, or is damaged after its newest snapshot.
    pub fn of_bucket(client: &Client) -> Result<HistoryReader, OpenError> {
        let found = BucketIdentity::read(client)?
            .ok_or(OpenError::Refused("there is no log in the bucket: check the bucket name and prefix"))?;
        let blobs = Box::new(BucketBlobs::load(client, None)?);
        let identity = found.identity;
        let checkpoints = read_manifest(&*blobs, &Listing::of(blobs.list()?), identity.log_id)?.checkpoints;
        let find_end = || {
            let mut scan = BucketScan::new(client, found)?;
            scan.replay_to_end(&mut |_| {}).map(|()| scan.follower.slot())
        };
        let mut attempts = std::iter::repeat_with(find_end).take(MAX_ATTEMPTS);
        let end =
            attempts.find(|end| !matches!(end, Err(OpenError::Outdated))).ok_or(OpenError::Outdated)??;
        let objects = Inventory::of(&list_slots(client, LOG_FOLDER, "")?, end).log;
        let groups = GroupSource::Bucket(client.clone(), objects);
        Ok(HistoryReader {
            identity,
            groups,
            blobs,
            checkpoints,
            end: end.position,
            backup_time: None,
            continues_in_archive: false,
            progress: Arc::default(),
        })
    }

    /// Adds the bytes that are read from now on to a counter.
    pub fn count_in(&mut self, counter: Arc<AtomicU64>) {
        self.progress = counter;
    }

    /// Oldest first. Empty if the log has no history.
    pub fn checkpoints(&self) -> &[Checkpoint] {
        &self.checkpoints
    }

    /// The position after the last group.
    pub fn end(&self) -> u64 {
        self.end
    }

    /// If the log is a backup, the time from which it may be missing records of the original.
    pub fn backup_time(&self) -> Option<Millis> {
        self.backup_time
    }

    /// Whether this is the history from before an archive, which has the later part.
    pub fn continues_in_archive(&self) -> bool {
        self.continues_in_archive
    }

    /// The data objects, if the log is in a bucket.
    pub fn data_objects(&self) -> Option<Arc<DataObjects>> {
        let GroupSource::Bucket(client, _) = &self.groups else { return None };
        Some(Arc::new(DataObjects::new(client.clone(), self.identity.log_id, 0)))
    }

    /// Passes the records that begin in a range to `visit`, each with its position.
    ///
    /// # Errors
    /// The range is damaged, or has expired meanwhile.
    pub fn scan(&self, range: Range<u64>, visit: &mut dyn FnMut(u64, LogRecord)) -> Result<(), OpenError> {
        self.read_entries(range, &mut |position, item| {
            let (ReplayItem::Entry(_, record) | ReplayItem::Snapshot(record)) = item;
            visit(position, record);
            Ok(())
        })
    }

    /// Passes `replay` the snapshot rows and records that rebuild the state just before position `until`.
    ///
    /// # Errors
    /// No intact checkpoint precedes the position, or the log after it is damaged.
    pub fn replay(&self, until: u64, replay: &mut dyn FnMut(ReplayItem)) -> Result<(), OpenError> {
        let earlier = self.checkpoints.iter().filter(|checkpoint| checkpoint.whole <= until);
        let SnapshotSearch { newest, skipped } =
            find_newest(&*self.blobs, &self.identity, earlier.map(|checkpoint| checkpoint.position))?;
        let mut pieces = newest.ok_or_else(|| match skipped.into_iter().next() {
            Some(one) => {
                OpenError::Damaged { file: snapshot_name(one.position), offset: 0, what: one.reason }
            }
            None => OpenError::Refused("the history begins after this position"),
        })?;
        self.read_entries(pieces.first..until, &mut |position, item| {
            pieces.give(position, &mut |row| replay(ReplayItem::Snapshot(row)))?;
            replay(item);
            Ok(())
        })?;
        pieces.give(until, &mut |row| replay(ReplayItem::Snapshot(row)))
    }

    fn read_entries(
        &self,
        range: Range<u64>,
        visit: &mut dyn FnMut(u64, ReplayItem) -> Result<(), OpenError>,
    ) -> Result<(), OpenError> {
        let geometry = self.identity.geometry;
        let reached = self.groups.read(self.identity, range.clone(), &mut |group, bytes| {
            self.progress.fetch_add(bytes.len() as u64, Relaxed);
            for entry in group.entries().filter(|entry| range.contains(&entry.position)) {
                let unreadable = |source| OpenError::Record {
                    file: segment_name(geometry.segment_of(entry.position)),
                    offset: geometry.offset_of(entry.position),
                    source,
                };
                visit(entry.position, ReplayItem::decode(entry).map_err(unreadable)?)?;
            }
            Ok(())
        })?;
        if reached < range.end { Err(self.broken_at(reached)) } else { Ok(()) }
    }

    fn broken_at(&self, position: u64) -> OpenError {
        OpenError::Damaged {
            file: segment_name(self.identity.geometry.segment_of(position)),
            offset: self.identity.geometry.offset_of(position),
            what: "the history has a gap in the log here".to_owned(),
        }
    }
}
