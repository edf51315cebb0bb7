//! Makes a data folder from a bucket, which may be in use. Objects have the positions of segments, so nothing is
//! converted. The identity is written last: no broker starts on an interrupted copy.

mod blobs;

pub(crate) use blobs::BlobCopy;

use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{ARCHIVED, run_name, segment_name, snapshot_name};
use crate::recovery::{BucketScan, ReplayItem, write_identity};
use crate::remote::{BucketBlobs, BucketIdentity, DataObjects, Usage, list_slots};
use ottla_bucket::{Client, ObjectRead};
use ottla_disk_format::slots::{Inventory, LOG_FOLDER, SlotObject};
use ottla_disk_format::{BLOCK, SegmentHeader, data_object};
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
    progress: &'a dyn Fn(u64),
}

impl<'a> Restore<'a> {
    /// Replays the log, so that the caller learns which data is needed. Changes nothing. `progress` later
    /// receives the bytes of each piece that is copied.
    ///
    /// # Errors
    /// The bucket has no log, fails, or is damaged.
    pub fn replay(
        client: &'a Client,
        progress: &'a dyn Fn(u64),
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<Restore<'a>, OpenError> {
        let found = BucketIdentity::read(client)?
            .ok_or(OpenError::Refused("there is no log in the bucket: check the bucket name and prefix"))?;
        let (mut scan, reached) = BucketScan::of_remainder(client, found)?;
        scan.replay_to_end(replay)?;
        Ok(Restore { client, found, scan, reached, progress })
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

    /// Checks that the cluster has stopped in an orderly way, and that the bucket has the ranges of the log, the runs
    /// and the data objects that the replayed state needs. It only lists them.
    ///
    /// # Errors
    /// The bucket fails, or lacks something.
    pub fn check_is_whole(
        mut self,
        is_needed: &dyn Fn(LogPosition, LogPosition) -> bool,
        runs: impl Iterator<Item = u64>,
        data_objects: impl Iterator<Item = u64>,
    ) -> Result<(), OpenError> {
        // The replay may have ended before the last seal.
        self.scan.replay_to_end(&mut |_| {})?;
        if self.scan.follower.has_leader() {
            return Err(OpenError::Refused(
                "the log does not end with an orderly stop, so its last writes may be missing",
            ));
        }
        self.list_log(is_needed)?;
        let mut present = BTreeSet::from_iter(BucketBlobs::load(self.client, None)?.list()?);
        present.extend(self.client.list(data_object::DATA_FOLDER, "")?.into_iter().map(|object| object.key));
        let mut needed = runs.map(run_name).chain(data_objects.map(data_object::key));
        needed.find(|name| !present.contains(name)).map_or(Ok(()), |name| Err(missing_records(name)))
    }

    /// Copies to an empty `target` the segments that replay reads, and those with a range that `is_needed`. With
    /// `runs`, it also copies these and the snapshot, and the folder is independent of the bucket. Without, the folder
    /// continues the archive.
    ///
    /// # Errors
    /// The bucket or the target fails, or a leader has deleted a needed object meanwhile.
    pub fn copy(
        self,
        target: Arc<dyn Medium>,
        is_needed: &dyn Fn(LogPosition, LogPosition) -> bool,
        runs: Option<&BTreeSet<u64>>,
    ) -> Result<(), OpenError> {
        if runs.is_none() && self.found.usage != Usage::Archive {
            return Err(OpenError::Refused(
                "the bucket holds a complete log, which needs no directory: serve it with `ottla serve --bucket`",
            ));
        }
        let blobs = BucketBlobs::load(self.client, None)?;
        let blob_copy =
            BlobCopy { source: &blobs, client: Some(self.client), target: &target, progress: self.progress };
        // The leader replaces snapshots soonest, and runs last.
        blob_copy.copy(runs.and(self.scan.snapshot).map(snapshot_name).as_slice())?;
        self.copy_segments(&*target, is_needed)?;
        let failed = || OpenError::medium("the new directory", "writing");
        match runs {
            Some(runs) => blob_copy.copy(&Vec::from_iter(runs.iter().copied().map(run_name)))?,
            None => drop(target.create(ARCHIVED).map_err(failed())?),
        }
        target.sync_names().map_err(failed())?;
        write_identity(&*target, self.found.identity)?;
        target.sync_names().map_err(failed())
    }

    /// The objects of the log, once it is clear that they cover what replay reads and what `is_needed`.
    fn list_log(
        &self,
        is_needed: &dyn Fn(LogPosition, LogPosition) -> bool,
    ) -> Result<Vec<SlotObject>, OpenError> {
        let geometry = self.found.identity.geometry;
        let end = self.scan.follower.slot();
        let log = Inventory::of(&list_slots(self.client, LOG_FOLDER, "")?, end).log;
        let ends = std::iter::once(0).chain(log.iter().map(|object| object.end(geometry)));
        let mut gaps = ends.zip(log.iter().map(|object| object.slot.position).chain([end.position]));
        // The gap of a freed segment begins in the unused end of the segment before it.
        let start = |from: u64, to| {
            Some(from.next_multiple_of(geometry.segment_size())).filter(|next| *next < to).unwrap_or(from)
        };
        match gaps.find(|&(from, to)| from < to && self.needs(start(from, to), to, is_needed)) {
            Some((from, to)) => Err(missing_records(format!("the log from position {from} to {to}"))),
            None => Ok(log),
        }
    }

    fn needs(&self, from: u64, to: u64, is_needed: &dyn Fn(LogPosition, LogPosition) -> bool) -> bool {
        to > self.scan.snapshot.unwrap_or(0) || is_needed(LogPosition(from), LogPosition(to))
    }

    fn copy_segments(
        &self,
        target: &dyn Medium,
        is_needed: &dyn Fn(LogPosition, LogPosition) -> bool,
    ) -> Result<(), OpenError> {
        let geometry = self.found.identity.geometry;
        let log = self.list_log(is_needed)?;
        let segment = |object: &SlotObject| geometry.segment_of(object.start(geometry));
        let replayed_from = geometry.replay_segment(self.scan.snapshot.unwrap_or(0));
        for objects in log.chunk_by(|one, next| segment(one) == segment(next)) {
            let number = segment(&objects[0]);
            if number >= replayed_from
                || self.needs(geometry.start_of(number), geometry.end_of(number), is_needed)
            {
                self.copy_segment(target, number, objects)
                    .map_err(OpenError::medium(&segment_name(number), "copying"))?;
            }
        }
        Ok(())
    }

    fn copy_segment(&self, target: &dyn Medium, number: u64, objects: &[SlotObject]) -> io::Result<()> {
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
        let file = target.create(&segment_name(number))?;
        file.allocate(geometry.segment_size())?;
        file.write_at(&bytes, 0)?;
        (self.progress)(bytes.len() as u64);
        file.sync()
    }
}

fn missing_records(file: String) -> OpenError {
    OpenError::Missing { file, why: "it holds the only copy of some records".to_owned() }
}
