//! Makes the log of a cluster from a [`StoppedLog`]. The new log has runs, one snapshot, and no entry.
//!
//! ```text
//!   first seal ──▶ copied runs ──▶ runs of the batches in segments ──▶ empty group, seal, snapshot ──▶ identity
//!   reserves the prefix                                                                        nodes may start
//! ```
//! Every object follows from the source alone, and is created only if it is absent. So a repetition completes an
//! interrupted import, and nothing is ever deleted. docs/decisions/0053-a-folder-becomes-runs-and-a-snapshot.md has the
//! reasons.

use crate::blob::{BlobStore, Existing};
use crate::error::OpenError;
use crate::log_core::{GroupChain, LogCore, State, Storage};
use crate::names::{IDENTITY, run_name, snapshot_name};
use crate::options::{BucketOptions, Callbacks, Options};
use crate::read_ahead::ReadAhead;
use crate::reader::LogReader;
use crate::recovery::{BucketScan, ReplayItem, StoppedLog};
use crate::remote::{
    BucketBlobs, BucketIdentity, Epoch, IMPORT_SLOTS, RUNS_PER_EPOCH, Remote, Usage, create_or_read,
};
use crate::runs::{RunError, RunFiles};
use crate::stats::LogStats;
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_disk_format::record::encode;
use ottla_disk_format::run::RunRow;
use ottla_disk_format::slots::{Claim, LOG_FOLDER, Seal, Slot, WriteOutcome};
use ottla_disk_format::snapshot::{ChunkWriter, SNAPSHOT_FORMAT, SnapshotHeader};
use ottla_disk_format::{BLOCK, GROUP_HEADER, Geometry, GroupHeader, Identity, seal_group};
use ottla_types::Millis;
use ottla_types::record::LogRecord;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

const CHUNK_BYTES: usize = 8 << 20;
/// Each has a chunk and the buffer of its upload in memory.
const PARALLEL_RUNS: usize = 4;

/// The object of [`BucketImport::first_choice`].
const CHOICE_KEY: &str = "import";

const IN_USE: OpenError = OpenError::Refused("the bucket already holds a log: choose an empty prefix");
const OTHER_SOURCE: OpenError = OpenError::Refused(
    "the bucket has objects from a different source, or a broker has run on this source since the import \
     began: choose an empty prefix",
);

/// An import that has reserved its bucket.
pub struct BucketImport {
    source: StoppedLog,
    /// The runs of the source that hold something.
    runs: BTreeSet<u64>,
    /// Its first slot is that of the empty group.
    epoch: Arc<Epoch>,
    blobs: BucketBlobs,
    reader: LogReader,
}

impl BucketImport {
    /// Reserves an empty bucket, or continues an import of the same source.
    ///
    /// # Errors
    /// The bucket fails, or has other content.
    pub fn begin(
        source: StoppedLog,
        runs: BTreeSet<u64>,
        client: &Client,
    ) -> Result<BucketImport, OpenError> {
        let geometry = Geometry::new(BucketOptions::SEGMENT_SIZE)?;
        let identity = Identity { geometry, ..source.identity };
        let end = source.chain.end();
        let checksum = source.chain.last_group().map_or(0, |group| group.checksum);
        let claim = Claim {
            // A leader ignores the runs whose numbers belong to later epochs.
            epoch: (runs.last().copied().unwrap_or(0) / RUNS_PER_EPOCH) as u32 + 1,
            nonce: end ^ u64::from(checksum).rotate_right(32),
        };
        // Committed offsets are ordered by their log positions, so positions must not go back.
        let first = Slot { claim, position: end.next_multiple_of(geometry.segment_size()) };
        let epoch = Arc::new(Epoch::new(&BucketOptions::new(client.clone(), claim.nonce), identity, first));
        let blobs = BucketBlobs::load(client, None)?.writing_in(Arc::clone(&epoch));
        reserve(&epoch, &blobs)?;
        let reader = joint_reader(&source, &runs, &epoch, &blobs);
        Ok(BucketImport { source, runs, epoch, blobs, reader })
    }

    /// Returns the time and the random number that the first attempt has proposed. A repetition must use the same ones,
    /// or its state would differ from what is already stored.
    ///
    /// # Errors
    /// The bucket fails, or has other content.
    pub fn first_choice(&self, now: Millis, nonce: u64) -> Result<(Millis, u64), OpenError> {
        let proposal = Bytes::from([now.0.to_le_bytes(), nonce.to_le_bytes()].concat());
        match create_or_read(&self.epoch.client, CHOICE_KEY, &proposal)?.as_chunks::<8>() {
            (&[time, nonce], []) => Ok((Millis(i64::from_le_bytes(time)), u64::from_le_bytes(nonce))),
            _ => Err(OTHER_SOURCE),
        }
    }

    /// Reads the segments of the source, and reads and writes the runs of the bucket.
    pub fn reader(&self) -> LogReader {
        self.reader.clone()
    }

    /// The number of bytes that [`BucketImport::copy_runs`] reports.
    ///
    /// # Errors
    /// The source lacks a run.
    pub fn run_bytes(&self) -> Result<u64, OpenError> {
        let size = |name: String| {
            self.source
                .blobs
                .open(&name)
                .and_then(|run| run.size())
                .map_err(OpenError::medium(&name, "opening"))
        };
        self.runs.iter().copied().map(run_name).map(size).sum()
    }

    /// Copies the runs that the bucket lacks. `progress` receives the bytes of each piece.
    ///
    /// # Errors
    /// The source or the bucket fails.
    pub fn copy_runs(&self, progress: &(dyn Fn(u64) + Sync)) -> Result<(), OpenError> {
        let present = BTreeSet::from_iter(self.blobs.list()?);
        let copy = |name: &String| {
            let from = self.source.blobs.open(name)?;
            let size = from.size()?;
            if present.contains(name) {
                progress(size);
                return Ok(());
            }
            let mut to = self.blobs.create(name)?;
            let mut buffer = vec![0; CHUNK_BYTES.min(size as usize)];
            for offset in (0..size).step_by(CHUNK_BYTES) {
                let len = from.read_at(&mut buffer, offset)?;
                to.append(&buffer[..len])?;
                progress(len as u64);
            }
            to.seal()?;
            to.publish(Existing::Keep)
        };
        let client = &self.epoch.client;
        let client = Client { parallelism: client.parallelism.min(PARALLEL_RUNS), ..client.clone() };
        let names: Vec<String> = self.runs.iter().copied().map(run_name).collect();
        client.in_parallel(&names, |name| copy(name).map_err(OpenError::medium(name, "copying"))).map(drop)
    }

    /// Reads these parts from the bucket, and checks every batch.
    ///
    /// # Errors
    /// The bucket fails, or a part is damaged.
    pub fn verify(&self, parts: &[RunRow], progress: &(dyn Fn(u64) + Sync)) -> Result<(), OpenError> {
        let runs = self.reader.runs();
        self.epoch.client.in_parallel(parts, |row| {
            let report = runs.verify(*row);
            progress(row.part.bytes);
            match report.faults.into_iter().next() {
                None => Ok(()),
                Some(RunError::Damaged { file, offset, what }) => {
                    Err(OpenError::Damaged { file, offset, what })
                }
                Some(other) => Err(OpenError::Bucket(io::Error::other(other))),
            }
        })?;
        Ok(())
    }

    /// Writes the state, replays the log as a node would, and then lets nodes start. No row may refer to a segment.
    ///
    /// # Errors
    /// The bucket fails or returns other rows, or the source has changed.
    pub fn finish(mut self, mut rows: impl Iterator<Item = LogRecord> + Clone) -> Result<(), OpenError> {
        let end = self.write_empty_group()?;
        resign(&self.epoch, self.epoch.slot(end))?;
        self.write_snapshot(end, rows.clone())?;
        let own = BucketIdentity { identity: self.epoch.identity, usage: Usage::Log };
        let mut is_equal = true;
        let mut compare = |item| is_equal &= Some(item) == rows.next().map(ReplayItem::Snapshot);
        BucketScan::new(&self.epoch.client, own)?.replay_to_end(&mut compare)?;
        if !is_equal || rows.next().is_some() {
            return Err(OpenError::Refused(
                "the bucket's state differs from the source's: choose an empty prefix",
            ));
        }
        self.source.check_unchanged()?;
        if own.create(&self.epoch.client)? == own { Ok(()) } else { Err(IN_USE) }
    }

    /// Replay begins with the group before the snapshot. Returns the position after it.
    fn write_empty_group(&self) -> Result<u64, OpenError> {
        let Identity { log_id, shard, geometry } = self.epoch.identity;
        let last = self.source.chain.last_group();
        let header = GroupHeader {
            log_id,
            shard,
            epoch: last.map_or(1, |group| group.epoch),
            sequence: last.map_or(1, |group| group.sequence) + 1,
            position: geometry.place_for(self.epoch.first.position, BLOCK),
            durable: self.epoch.first.position,
            payload: 0,
            entries: 0,
            previous: last.map_or(0, |group| group.checksum),
        };
        let mut bytes = vec![0; GROUP_HEADER];
        seal_group(&header, &mut bytes);
        create(&self.epoch, self.epoch.first, bytes.into())?;
        Ok(header.position + header.padded_len())
    }

    fn write_snapshot(&self, position: u64, rows: impl Iterator<Item = LogRecord>) -> io::Result<()> {
        let Identity { log_id, shard, .. } = self.epoch.identity;
        let mut blob = self.blobs.create(&snapshot_name(position))?;
        blob.append(&SnapshotHeader { format: SNAPSHOT_FORMAT, log_id, shard, position }.encode())?;
        let mut chunks = ChunkWriter::new(position);
        for row in rows {
            let mut entry = Vec::new();
            let payload = encode(&row, &mut entry);
            entry.extend(payload);
            chunks.push(&entry).map_or(Ok(()), |chunk| blob.append(&chunk))?;
        }
        blob.append(&chunks.finish())?;
        blob.seal()?;
        blob.publish(Existing::Keep)
    }
}

/// Takes the first slot, for which the first node of a new cluster competes too. The nonce names the end of the source.
fn reserve(epoch: &Epoch, blobs: &BucketBlobs) -> Result<(), OpenError> {
    let slots = epoch.client.list(LOG_FOLDER, "")?.len();
    let has_identity = epoch.client.retry(|bucket| bucket.get(IDENTITY, None))?.is_some();
    if slots > IMPORT_SLOTS || (slots == 0 && (has_identity || !blobs.list()?.is_empty())) {
        return Err(IN_USE);
    }
    match resign(epoch, Slot::default()) {
        Err(OpenError::Refused(_)) if has_identity => Err(IN_USE),
        reserved => reserved,
    }
}

fn resign(epoch: &Epoch, slot: Slot) -> Result<(), OpenError> {
    let seal = Seal { slot, nonce: epoch.first.claim.nonce, is_resignation: true };
    create(epoch, slot, seal.encode(epoch.identity.log_id))
}

fn create(epoch: &Epoch, slot: Slot, bytes: Bytes) -> Result<(), OpenError> {
    match epoch.create(slot, bytes)? {
        WriteOutcome::Written => Ok(()),
        WriteOutcome::Occupied(_) => Err(OTHER_SOURCE),
    }
}

fn joint_reader(source: &StoppedLog, runs: &BTreeSet<u64>, epoch: &Epoch, blobs: &BucketBlobs) -> LogReader {
    let identity = source.identity;
    let blobs: Arc<dyn BlobStore> = Arc::new(blobs.clone());
    let read_ahead = Arc::new(ReadAhead::new(identity.geometry.segment_size()));
    let runs = Arc::new(RunFiles::new(Arc::clone(&blobs), identity, Arc::clone(&read_ahead), runs));
    runs.skip_to(epoch.run_base());
    let remote = source.slots.clone().map(Remote::Log);
    LogReader::new(Arc::new(LogCore::new(
        Options { threads: false, ..Options::disk() },
        Callbacks::none(),
        Arc::new(LogStats::new()),
        Storage { identity, groups: Arc::clone(&source.groups), blobs, runs, read_ahead, remote },
        GroupChain { epoch: 0, sequence: 0, checksum: 0, had_entries: false },
        source.chain.end(),
        State::with_snapshots(Vec::new(), Vec::new()),
    )))
}
