//! Makes a data folder from a bucket, which may be in use. Objects have the positions of segments, so nothing is
//! converted. The identity is written last: no broker starts on an interrupted copy.

mod blobs;

pub(crate) use blobs::BlobCopy;

use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{ARCHIVED, run_name, segment_name, snapshot_name};
use crate::recovery::{BucketScan, ReplayItem, write_identity};
use crate::remote::{BucketBlobs, BucketIdentity, DataObjects, Usage, list_slots};
use ottla_bucket::{Client, ObjectRead};
use ottla_disk_format::slots::{Inventory, LOG_FOLDER, SlotObject};
use ottla_disk_format::{BLOCK, SegmentHeader};
use ottla_types::LogPosition;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// The log of a bucket, read to its end.
pub struct Restore<'a> {
    client: &'a Client,
    found: BucketIdentity,
    scan: BucketScan,
    reached: u64,
    target: Arc<dyn Medium>,
    progress: &'a dyn Fn(u64),
}

impl<'a> Restore<'a> {
    /// Replays the log, so that the caller learns which data is needed. Changes nothing. `target` must be empty, and
    /// `progress` later receives the bytes of each piece that is copied.
    ///
    /// # Errors
    /// The bucket has no log, fails, or is damaged.
    pub fn replay(
        client: &'a Client,
        target: Arc<dyn Medium>,
        progress: &'a dyn Fn(u64),
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<Restore<'a>, OpenError> {
        let found = BucketIdentity::read(client)?
            .ok_or(OpenError::Refused("there is no log in the bucket: check the bucket name and prefix"))?;
        let (mut scan, reached) = BucketScan::of_remainder(client, found)?;
        scan.replay_to_end(replay)?;
        Ok(Restore { client, found, scan, reached, target, progress })
    }

    /// Whether the log is known to have been longer than what its WAL still has.
    pub fn has_lost_its_end(&self) -> bool {
        self.scan.follower.slot().position < self.reached
    }

    /// Reads these data objects into memory. Call it before [`Restore::copy`], because a leader deletes them soonest.
    /// A folder has no data objects, so the caller must write their batches to runs afterwards.
    ///
    /// # Errors
    /// The bucket fails, or a leader has deleted an object meanwhile.
    pub fn data_objects(&self, numbers: &[u64]) -> Result<Arc<DataObjects>, OpenError> {
        let objects = DataObjects::new(self.client.clone(), self.found.identity.log_id, u64::MAX);
        self.client.in_parallel(numbers, |number| objects.load(*number))?.into_iter().for_each(self.progress);
        Ok(Arc::new(objects))
    }

    /// Copies the segments that replay reads, and those with a range that `is_needed`. With `runs`, it also copies
    /// these and the snapshot, and the folder is independent of the bucket. Without, the folder continues the archive.
    ///
    /// # Errors
    /// The bucket or the target fails, or a leader has deleted a needed object meanwhile.
    pub fn copy(
        self,
        is_needed: &dyn Fn(LogPosition, LogPosition) -> bool,
        runs: Option<&BTreeSet<u64>>,
    ) -> Result<(), OpenError> {
        if runs.is_none() && self.found.usage != Usage::Archive {
            return Err(OpenError::Refused(
                "the bucket holds a complete log, which needs no directory: serve it with `ottla serve --bucket`",
            ));
        }
        let blobs = BucketBlobs::load(self.client, None)?;
        let blob_copy = BlobCopy {
            source: &blobs,
            client: Some(self.client),
            target: &self.target,
            progress: self.progress,
        };
        // The leader replaces snapshots soonest, and runs last.
        blob_copy.copy(runs.and(self.scan.snapshot).map(snapshot_name).as_slice())?;
        self.copy_segments(is_needed)?;
        let failed = || OpenError::medium("the new directory", "writing");
        match runs {
            Some(runs) => blob_copy.copy(&Vec::from_iter(runs.iter().copied().map(run_name)))?,
            None => drop(self.target.create(ARCHIVED).map_err(failed())?),
        }
        self.target.sync_names().map_err(failed())?;
        write_identity(&*self.target, self.found.identity)?;
        self.target.sync_names().map_err(failed())
    }

    fn copy_segments(&self, is_needed: &dyn Fn(LogPosition, LogPosition) -> bool) -> Result<(), OpenError> {
        let geometry = self.found.identity.geometry;
        let end = self.scan.follower.slot();
        let log = Inventory::of(&list_slots(self.client, LOG_FOLDER, "")?, end).log;
        let is_needed =
            |from, to| to > self.scan.snapshot.unwrap_or(0) || is_needed(LogPosition(from), LogPosition(to));
        let ends = std::iter::once(0).chain(log.iter().map(|object| object.end(geometry)));
        let mut gaps = ends.zip(log.iter().map(|object| object.slot.position).chain([end.position]));
        // The gap of a freed segment begins in the unused end of the segment before it.
        let start = |from: u64, to| {
            Some(from.next_multiple_of(geometry.segment_size())).filter(|next| *next < to).unwrap_or(from)
        };
        if let Some((from, to)) = gaps.find(|&(from, to)| from < to && is_needed(start(from, to), to)) {
            return Err(OpenError::Missing {
                file: format!("the log from position {from} to {to}"),
                why: "it holds the only copy of some records".to_owned(),
            });
        }
        let segment = |object: &SlotObject| geometry.segment_of(object.start(geometry));
        let replayed_from = geometry.replay_segment(self.scan.snapshot.unwrap_or(0));
        for objects in log.chunk_by(|one, next| segment(one) == segment(next)) {
            let number = segment(&objects[0]);
            if number >= replayed_from || is_needed(geometry.start_of(number), geometry.end_of(number)) {
                self.copy_segment(number, objects)
                    .map_err(OpenError::medium(&segment_name(number), "copying"))?;
            }
        }
        Ok(())
    }

    fn copy_segment(&self, number: u64, objects: &[SlotObject]) -> io::Result<()> {
        let identity = self.found.identity;
        let geometry = self.found.identity.geometry;
        let mut bytes = vec![0; BLOCK as usize];
        SegmentHeader::of(&identity, number, 1).encode(&mut bytes);
        let reads =
            Vec::from_iter(objects.iter().map(|object| ObjectRead { key: object.slot.key(), range: None }));
        let contents = self.client.read_all(&reads)?;
        for (object, content) in objects.iter().zip(contents) {
            bytes.resize(geometry.offset_of(object.start(geometry)) as usize, 0);
            bytes.extend_from_slice(&content);
        }
        bytes.resize(bytes.len().next_multiple_of(BLOCK as usize), 0);
        let file = self.target.create(&segment_name(number))?;
        file.allocate(geometry.segment_size())?;
        file.write_at(&bytes, 0)?;
        (self.progress)(bytes.len() as u64);
        file.sync()
    }
}
