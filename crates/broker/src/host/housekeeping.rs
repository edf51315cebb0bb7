//! Snapshots and freed segments: what keeps a restart short and the disk from filling with data that no client can
//! read.
//!
//! A segment is dead when it holds no readable batch. It can be freed once the older of the two retained snapshots is
//! past it, because replay starts there. So a snapshot is written
//! - after a set number of log bytes,
//! - when the history needs a checkpoint,
//! - after a set time, if the log to replay is larger than the last snapshot, and
//! - when records or topics were deleted and a segment other than the last is dead, so that space is reclaimed even if
//!   nothing more is appended. If the older snapshot still pins dead segments afterwards, a second snapshot follows,
//!   with an empty group to advance the log position.
//!
//! This cannot loop: only a record that deletes something triggers it, and each such snapshot frees the segments that
//! caused it. Large snapshots are written less often: see [`schedule`].

mod schedule;

use super::mailbox::Mailbox;
use super::snapshots::{HistoryTime, SnapshotInProgress, Snapshots};
use super::space::{DiskPressure, Space};
use crate::Metrics;
use ottla_core::Shard;
use ottla_core::maintenance::Tail;
use ottla_store::{Log, RecoveryReport, Snapshotter};
use ottla_types::record::{CatalogRecord, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis};
use schedule::{Progress, erasure_interval, is_large};
use std::ops::Range;
use std::sync::Arc;
use tokio::sync::oneshot;

/// How often dead segments are looked at while they wait for a snapshot.
const LOOK_INTERVAL: Millis = Millis(1000);
/// The retry delay after a snapshot that was meant to free dead segments fails.
const RETRY_DELAY: Millis = Millis(5000);
/// Bytes of log after which the size of the reserve is computed again.
const RESERVE_INTERVAL_BYTES: u64 = 16 << 10;

/// Why a snapshot is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// To shorten the replay, for the history, or on request.
    Routine,
    /// To free dead segments.
    Freeing,
    /// To release the segments pinned by the second-to-last snapshot.
    Unpinning,
}

/// Decides when to write a snapshot, and frees segments that hold nothing live.
pub(super) struct Housekeeping {
    snapshotter: Snapshotter,
    when: Snapshots,
    /// The snapshot that is being written.
    taking: Option<SnapshotInProgress>,
    /// Bytes of the last snapshot that was written.
    size: u64,
    /// When the last snapshot was begun, or the process started.
    since: Option<Millis>,
    /// How many slots this leader had written at that time.
    slots_before: u64,
    /// The slots that earlier leaders wrote since the last snapshot. If they were not counted, a series of short-lived
    /// leaders would never write a snapshot.
    inherited_slots: u64,
    /// Something was deleted since the segments were last looked at.
    deleted: bool,
    /// The segments are not looked at before this time.
    next_look: Option<Millis>,
    /// An erasure waits for dead segments to be freed.
    is_erasing: bool,
    /// Until this time, an erasure relies on routine snapshots instead of triggering its own.
    next_erasure: Millis,
    /// When the last batch was appended; none until the end of that turn.
    last_batch: Option<Millis>,
    /// The purpose of the snapshot in progress.
    purpose: Purpose,
    /// When the log is durable up to here, the size of the reserve is computed again.
    reserve_due: LogPosition,
    /// The position of the last snapshot: replay begins there.
    position: LogPosition,
    /// Callers that wait for the snapshot that is being written.
    waiting: Vec<oneshot::Sender<()>>,
    /// The ranges of the log that a job reads.
    pinned: Vec<Range<LogPosition>>,
    /// A sweep waits until no replay needs this segment, so it causes snapshots as a dead segment does.
    awaited: Option<u64>,
    /// The next snapshot becomes a checkpoint of the history.
    wants_checkpoint: bool,
    history_time: HistoryTime,
    commands: Mailbox,
    metrics: Arc<Metrics>,
}

impl Housekeeping {
    pub(super) fn new(
        log: &Log,
        recovered: &RecoveryReport,
        when: Snapshots,
        commands: Mailbox,
        metrics: Arc<Metrics>,
    ) -> Housekeeping {
        let position = recovered.snapshot.unwrap_or(LogPosition(0));
        Housekeeping {
            snapshotter: log.snapshotter(),
            when,
            taking: None,
            size: 0,
            since: None,
            slots_before: 0,
            inherited_slots: log.max_slots_from(position),
            // The previous process may have exited before it could free its dead segments.
            deleted: true,
            next_look: None,
            is_erasing: false,
            next_erasure: Millis(0),
            last_batch: None,
            purpose: Purpose::Routine,
            reserve_due: LogPosition(0),
            position,
            waiting: Vec::new(),
            pinned: Vec::new(),
            awaited: None,
            wants_checkpoint: false,
            history_time: HistoryTime::default(),
            commands,
            metrics,
        }
    }

    /// Takes note of a record: whether it appends or deletes batches.
    pub(super) fn applied(&mut self, record: &LogRecord) {
        if let LogRecord::Partitions(
            PartitionRecord::BatchAppended(_) | PartitionRecord::BatchReferenced(_),
        ) = record
        {
            self.last_batch = None;
        }
        self.deleted |= matches!(
            record,
            LogRecord::Catalog(CatalogRecord::TopicDeleted(_))
                | LogRecord::Partitions(PartitionRecord::LogStartMoved(_))
                | LogRecord::Partitions(PartitionRecord::PartsInstalled(_))
        );
    }

    /// Frees the dead segments for an erasure, even if that takes large snapshots.
    pub(super) fn look_for_dead_segments(&mut self) {
        self.is_erasing = true;
        self.deleted = true;
    }

    /// Makes a checkpoint begin as soon as possible. False if one is under way.
    pub(super) fn request_checkpoint(&mut self) -> bool {
        let is_new = !self.is_checkpoint_under_way();
        self.wants_checkpoint |= is_new;
        is_new
    }

    pub(super) fn is_checkpoint_under_way(&self) -> bool {
        self.wants_checkpoint || self.taking.as_ref().is_some_and(SnapshotInProgress::is_checkpoint)
    }

    /// Sets the time of a checkpoint whose last piece is taken in this turn.
    pub(super) fn set_history_time(&mut self, wall: Millis, elapsed: Millis) {
        self.history_time = HistoryTime { wall, elapsed };
    }

    /// Sets the log ranges that jobs are reading, which must not be freed.
    pub(super) fn pin(&mut self, reads: Vec<Range<LogPosition>>) {
        // Segments may have become dead while they were pinned.
        self.deleted |= self.pinned != reads;
        self.pinned = reads;
    }

    /// Sets the segment that a sweep wants both snapshots to be past.
    pub(super) fn move_replay_past(&mut self, segment: Option<u64>) {
        self.deleted |= segment > self.awaited;
        self.awaited = segment;
    }

    fn blocks_sweep(&self, log: &Log) -> bool {
        self.awaited.is_some_and(|segment| segment >= log.reader().first_replayed_segment())
    }

    /// Keeps the reserve large enough for the two snapshots needed to free segments, plus a third that replaces the
    /// older one. The last snapshot already occupies part of that space. Once batches fill more than a segment, a
    /// second reserve leaves room to copy the live batches out of one segment.
    pub(super) fn size_reserve(&mut self, shard: &Shard, log: &Log) {
        if log.durable() >= self.reserve_due {
            self.reserve_due = LogPosition(log.durable().0 + RESERVE_INTERVAL_BYTES);
            let in_segments =
                Tail::of(shard.partitions(), log.end()).bytes + shard.partitions().adopted_bytes();
            log.reserve_for_snapshots(3 * shard.snapshot_bytes().max(self.size) - self.size);
            // The gap between the thresholds keeps the reserve from being created and released with every flush.
            if in_segments > log.segment_size() / 4 * 5 {
                log.reserve_for_flush(log.segment_size());
            } else if in_segments < log.segment_size() / 16 {
                log.reserve_for_flush(0);
            }
        }
    }

    /// When [`Housekeeping::consider`] should be called even if nothing else happens.
    pub(super) fn deadline(&self) -> Option<Millis> {
        self.next_look.filter(|_| self.deleted && !self.is_taking())
    }

    /// Begins a snapshot if one is due.
    pub(super) fn consider(&mut self, now: Millis, shard: &Shard, log: &Log, space: &mut Space) {
        let since_snapshot = now.since(*self.since.get_or_insert(now));
        let since_batch = now.since(*self.last_batch.get_or_insert(now));
        if self.is_taking() {
            return;
        }
        let progress = Progress {
            size: self.size,
            grown: log.end().0.saturating_sub(self.position.0),
            slots: self.inherited_slots + log.written_slots().saturating_sub(self.slots_before),
            since_snapshot,
            since_batch,
            unindexed_batches: shard.partitions().unindexed().batches,
        };
        let is_due = self.wants_checkpoint || progress.is_due(self.when);
        self.next_look.take_if(|next| *next <= now || is_due);
        if self.deleted && self.next_look.is_none() {
            let is_scarce = space.pressure(now) != DiskPressure::Plenty;
            let erases = self.is_erasing && self.next_erasure <= now;
            if self.look_at_segments(progress, is_scarce || erases, shard, log) {
                if erases {
                    self.next_erasure = now.after(erasure_interval(self.size));
                }
                self.purpose = Purpose::Freeing;
            }
            self.next_look = (self.deleted || is_large(self.size)).then(|| now.after(LOOK_INTERVAL));
        }
        if is_due || self.purpose == Purpose::Freeing {
            self.since = Some(now);
            self.slots_before = log.written_slots();
            self.inherited_slots = 0;
            self.begin_snapshot(shard, log, None);
        }
    }

    /// Whether a snapshot should free dead segments. If they have to wait for one, `deleted` stays set.
    fn look_at_segments(&mut self, progress: Progress, is_urgent: bool, shard: &Shard, log: &Log) -> bool {
        let dead = self.dead_segments(shard, log, log.end());
        // Segments that precede both retained snapshots can be freed without a new one.
        let remaining = dead.len() - if is_large(self.size) { free(log, &dead) } else { 0 };
        let remaining = remaining + usize::from(self.blocks_sweep(log));
        // On a large disk, dead segments can grow far beyond the free space at which space counts as scarce.
        let exceeds_free_space =
            || log.reader().free_space().is_ok_and(|bytes| bytes < remaining as u64 * log.segment_size());
        let begins = remaining > 0 && progress.may_free(is_urgent || exceeds_free_space());
        self.deleted = remaining > 0 && !begins;
        self.is_erasing &= self.deleted;
        begins
    }

    /// Takes the first piece of a snapshot, unless one is being written. Its writer asks for the next ones.
    pub(super) fn begin_snapshot(&mut self, shard: &Shard, log: &Log, done: Option<oneshot::Sender<()>>) {
        self.waiting.extend(done);
        if self.is_taking() {
            return;
        }
        self.position = log.end();
        let is_checkpoint = std::mem::take(&mut self.wants_checkpoint);
        let threads = !log.is_driven();
        match SnapshotInProgress::begin(
            self.snapshotter.clone(),
            self.commands.clone(),
            threads,
            self.when.piece,
            Arc::clone(&self.metrics),
        ) {
            Ok(taking) if is_checkpoint => self.taking = Some(taking.into_checkpoint(shard, self.position)),
            Ok(taking) if self.purpose != Purpose::Routine => self.taking = Some(taking.with_reserve()),
            Ok(taking) => self.taking = Some(taking),
            Err(error) => {
                return self.snapshot_written(Err(format!("cannot start a thread: {error}")), shard, log);
            }
        }
        // Use the saved position. If the log has started writing a group in the meantime, another call to `log.end()`
        // could return a position after that group's padding.
        self.take_piece(shard, self.position);
    }

    /// Takes the next piece of the snapshot.
    pub(super) fn next_piece(&mut self, shard: &Shard, log: &Log) {
        self.take_piece(shard, log.end());
    }

    fn take_piece(&mut self, shard: &Shard, position: LogPosition) {
        if let Some(taking) = &mut self.taking {
            taking.take(shard, position, self.history_time);
        }
    }

    /// Whether a snapshot is being taken.
    pub(super) fn is_taking(&self) -> bool {
        self.taking.is_some()
    }

    /// Without threads: whether a snapshot has something to be written.
    pub(super) fn has_work(&self) -> bool {
        self.taking.as_ref().is_some_and(SnapshotInProgress::has_work)
    }

    /// Without threads: writes the pending piece, or completes the snapshot if the log is durable.
    pub(super) fn work(&mut self) {
        self.taking.iter_mut().for_each(SnapshotInProgress::work);
    }

    pub(super) fn snapshot_written(&mut self, result: Result<u64, String>, shard: &Shard, log: &Log) {
        self.taking = None;
        let purpose = std::mem::replace(&mut self.purpose, Purpose::Routine);
        match result {
            Ok(size) => {
                self.size = size;
                self.reserve_due = LogPosition(0);
                // A caller that gave up waiting needs no answer.
                self.waiting.drain(..).for_each(|waiter| waiter.send(()).unwrap_or(()));
                self.free_dead_segments(purpose, shard, log);
            }
            Err(error) => {
                self.waiting.clear();
                // Free what can be freed without the snapshot, which may make room for the next attempt.
                free(log, &self.dead_segments(shard, log, self.position));
                self.deleted = true;
                if purpose != Purpose::Routine {
                    self.next_look = self.since.map(|since| since.after(RETRY_DELAY));
                }
                tracing::warn!(%error, "no snapshot was written; the next startup will replay more of the log");
            }
        }
    }

    /// Frees dead segments. The log keeps the segments needed to replay from its snapshots; if any of those are dead,
    /// this schedules a snapshot to release them.
    fn free_dead_segments(&mut self, purpose: Purpose, shard: &Shard, log: &Log) {
        let dead = self.dead_segments(shard, log, self.position);
        if (free(log, &dead) == dead.len() && !self.blocks_sweep(log)) || purpose == Purpose::Unpinning {
            return;
        }
        // Leave a second large snapshot to the schedule. Also, without reserved space an empty group would block on the
        // disk.
        if (purpose == Purpose::Routine && is_large(self.size)) || !log.has_reserved(0) {
            self.deleted = true;
        } else if log.end() > self.position || log.mark() {
            self.purpose = Purpose::Unpinning;
            self.begin_snapshot(shard, log, None);
        }
    }

    /// The segments that hold no readable data and that no job is reading. They must lie entirely before `position`,
    /// and before the segment where a replay from `position` would start.
    fn dead_segments(&self, shard: &Shard, log: &Log, position: LogPosition) -> Vec<u64> {
        let size = log.segment_size();
        let last = log.segment_of(LogPosition(position.0.saturating_sub(1)));
        let is_dead = |number: &u64| {
            let start = LogPosition(number.saturating_mul(size));
            let end = LogPosition(start.0.saturating_add(size));
            let is_read = self.pinned.iter().any(|pinned| pinned.start < end && start < pinned.end);
            *number < last && !is_read && !shard.partitions().needs_log(start, end)
        };
        log.segments().into_iter().filter(is_dead).collect()
    }
}

/// Frees the dead segments that no retained snapshot needs, and returns how many were freed.
fn free(log: &Log, dead: &[u64]) -> usize {
    let segments = log.free_segments(dead).len();
    if segments > 0 {
        tracing::info!(segments, "freed log segments that held no live data");
    }
    segments
}
