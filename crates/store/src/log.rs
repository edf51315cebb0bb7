//! The public API of the log: append, kick, space, free, close. [`crate::log_core`] and the group store do the work.

mod erasure;
mod full_disk;
mod history;
mod lease;

use crate::error::{AppendError, LogFailure};
use crate::free::{FreeQueue, FreeTarget};
use crate::group_store::{GroupSlot, Reservation, SpaceLevel};
use crate::log_core::{Assembler, CallerWriter, LogCore, Maintenance, State};
use crate::reader::LogReader;
use crate::runs::Runs;
use crate::snapshot::Snapshotter;
use crate::stalls::StallTimer;
use ottla_disk_format::history::StorageUnit;
use ottla_disk_format::record::encode;
use ottla_disk_format::{BLOCK, GROUP_HEADER};
use ottla_sync::MutexGuard;
use ottla_types::record::{LogRecord, PartitionRecord};
use ottla_types::{LogPosition, NeededObjects};
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

/// Bytes that may wait for the writer. Beyond this, the log is not [ready](Log::is_ready) for more.
const MAX_BACKLOG_BYTES: usize = 24 << 20;
/// Copying of batches is deferred once a group reaches this size and a batch is at least an eighth of it. Below that,
/// copying is cheaper than queuing. The threshold is lower with small segments.
const LARGE_GROUP_BYTES: usize = 32 << 10;

/// The positions of an appended record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryRange {
    /// Position of its entry.
    pub position: LogPosition,
    /// Position of the first byte of a batch, if the record has one; it is `summary.size` bytes long.
    pub payload: Option<LogPosition>,
    /// Position after it: the record is durable once the log is durable up to here.
    pub end: LogPosition,
}

/// The log of one shard, open for appending. Dropping it writes what was accepted and closes it.
pub struct Log {
    core: Arc<LogCore>,
    head: Vec<u8>,
    /// There are no threads: the caller drives the log.
    driven: bool,
    threads: Vec<JoinHandle<()>>,
    closed: bool,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("end", &self.end())
            .field("durable", &self.durable())
            .finish_non_exhaustive()
    }
}

impl Log {
    pub(crate) fn start(core: Arc<LogCore>) -> io::Result<Log> {
        let driven = !core.options.threads;
        let mut log = Log { core, head: Vec::new(), driven, threads: Vec::new(), closed: false };
        if !driven {
            log.spawn("ottla-wal", |core| core.write_until_stopped())?;
            for _ in 0..log.core.options.read_ahead_threads {
                log.core.read_ahead.begin();
                log.spawn("ottla-ahead", |core| core.read_ahead_until_stopped())?;
            }
            log.spawn("ottla-fill", |core| core.maintain_until_stopped())?;
            if log.core.remote.is_some() {
                log.spawn("ottla-bucket", |core| core.work_on_bucket_until_stopped())?;
            }
            if log.core.backfill().is_some() {
                log.spawn("ottla-backfill", |core| core.backfill_until_stopped())?;
            }
            if log.core.bundler().is_some() {
                log.spawn("ottla-bundle", |core| core.work_on_bundles_until_stopped())?;
            }
        }
        Ok(log)
    }

    fn spawn(&mut self, name: &str, body: impl FnOnce(&Arc<LogCore>) + Send + 'static) -> io::Result<()> {
        let core = Arc::clone(&self.core);
        let builder = std::thread::Builder::new().name(name.to_owned()).stack_size(1 << 20);
        self.threads.push(builder.spawn(move || body(&core))?);
        Ok(())
    }

    /// Accepts a record and returns where it will be. It is written after the next [`Log::kick`], and durable when
    /// [`crate::Callbacks::on_durable`] was called with [`EntryRange::end`] or more.
    ///
    /// It does not wait for the medium if the log was [ready](Log::is_ready) for the record.
    pub fn append(&mut self, record: &LogRecord) -> Result<EntryRange, AppendError> {
        self.head.clear();
        let payload = encode(record, &mut self.head);
        check_payload(record, payload)?;
        let len = self.head.len() + payload.len();
        let limit = self.core.store.largest_entry();
        if len as u64 > limit {
            return Err(AppendError::TooLarge { size: len as u64, limit });
        }
        let core = Arc::clone(&self.core);
        let (slot, mut state) = self.slot(&core, len + 4)?;
        self.check_headroom(record, state.end().max(slot.position), len)?;
        let open = state.open_at(slot, &core.pool);
        let position = LogPosition(open.end());
        let batch = match record {
            LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => Some(batch),
            _ => None,
        };
        let large_group = LARGE_GROUP_BYTES.min(limit as usize / 32);
        if payload.len() >= large_group / 8 && open.content.len() + len >= large_group {
            open.content.defer_copies();
        }
        open.content.push(&self.head, batch);
        open.entries += 1;
        let end = LogPosition(open.end());
        if batch.is_none() {
            core.note_reference(record);
        }
        Ok(EntryRange { position, payload: batch.map(|_| LogPosition(end.0 - payload.len() as u64)), end })
    }

    /// Finds a slot with reserved space for an entry of `len` bytes, length field included; waits for one if there is
    /// none yet.
    fn slot<'a>(
        &self,
        core: &'a LogCore,
        len: usize,
    ) -> Result<(GroupSlot, MutexGuard<'a, State>), AppendError> {
        let mut state = core.lock();
        loop {
            if let Some(failure) = &state.failed {
                return Err(AppendError::Ended(failure.clone()));
            }
            let slot = state.slot_for(&*core.store, len);
            if !state.closed.is_empty() {
                core.wake_writer(&state);
            }
            if state.open.is_some() {
                return Ok((slot, state));
            }
            match core.store.reservation(slot.position + (GROUP_HEADER + len - 1) as u64) {
                Reservation::Ready | Reservation::Growing => return Ok((slot, state)),
                Reservation::OutOfSpace => {
                    state.wanted = 0;
                    return Err(AppendError::Full);
                }
                Reservation::Pending => {
                    state.wanted = slot.position;
                    state = self.wait_for_space(core, state);
                }
            }
        }
    }

    /// Whether the caller should append records now: the writer keeps up, and the log [has reserved](Log::has_reserved)
    /// space for them. Otherwise it should ask again in a moment. Never waits.
    pub fn is_ready(&self, bytes: u64) -> bool {
        if self.driven {
            return true;
        }
        let mut state = self.core.lock();
        // A bucket can be unavailable for a long time, so it limits the backlog through its `SpaceLevel` instead.
        let is_behind = state.closed.len() > 1
            && state.closed_bytes() > MAX_BACKLOG_BYTES
            && self.core.slot_store().is_none()
            && state.failed.is_none();
        !is_behind && self.reserve(&mut state, bytes)
    }

    /// Whether `bytes` of batches, plus further small records, can be accepted or rejected without waiting for the
    /// medium. If not, the background thread starts reserving the space. Never waits.
    pub fn has_reserved(&self, bytes: u64) -> bool {
        self.driven || self.reserve(&mut self.core.lock(), bytes)
    }

    fn reserve(&self, state: &mut State, bytes: u64) -> bool {
        match self.core.store.space(state.end(), bytes).pending {
            Some(position) if !self.driven && state.failed.is_none() => {
                state.wanted = state.wanted.max(position);
                self.core.maintenance.notify_one();
                false
            }
            _ => true,
        }
    }

    fn wait_for_space<'a>(&self, core: &'a LogCore, state: MutexGuard<'a, State>) -> MutexGuard<'a, State> {
        let _timer = StallTimer::start("append: preparation of a segment");
        core.maintenance.notify_one();
        if !self.driven {
            return core.wait_for_progress(state);
        }
        drop(state);
        if let Err(failure) = core.maintain() {
            core.fail(failure);
        }
        core.lock()
    }

    /// Asks the writer to write the appended records. A busy writer takes all of them when it is done.
    pub fn kick(&self) {
        self.core.kick();
    }

    /// An alternative to [`Log::kick`] for callers that copy large batches themselves, to take load off the writer.
    pub fn assembler(&self) -> Assembler {
        Assembler::new(&self.core)
    }

    /// Without threads: writes, syncs, prepares and frees until there is nothing to do.
    pub fn drive(&mut self) {
        loop {
            if self.core.lock().failed.is_some() {
                return;
            }
            if self.driven && self.core.write_pending() {
                continue;
            }
            if !self.maintain() {
                return;
            }
        }
    }

    /// Without threads: closes the group that waits to be written, as the writer thread does when it takes it, so that
    /// later entries go into the next group.
    pub fn drive_seal(&mut self) {
        let mut state = self.core.lock();
        if state.closed.is_empty() && state.kicked.take().is_some() {
            state.close_group(&*self.core.store);
        }
    }

    /// Without threads: writes and syncs one group, if one waits, and does the background work.
    pub fn drive_group(&mut self) {
        if self.driven && self.core.lock().failed.is_none() {
            self.core.write_pending();
            self.drive_maintenance();
        }
    }

    /// Without threads: prepares and frees segments, like a background thread that is ahead of the writer.
    pub fn drive_maintenance(&mut self) {
        while self.core.lock().failed.is_none() && self.maintain() {}
        if self.driven && self.core.lock().failed.is_none() {
            self.core.work_on_bucket();
        }
    }

    /// Without threads: does the most urgent step of background work; returns false if no step can be done.
    fn maintain(&self) -> bool {
        if !self.driven {
            return false;
        }
        match self.core.maintain() {
            Ok(outcome) => outcome == Maintenance::Done,
            Err(failure) => {
                self.core.fail(failure);
                false
            }
        }
    }

    /// Position after the last record. A reply that is computed now depends on no later record, so it may be sent when
    /// the log is durable up to here.
    pub fn end(&self) -> LogPosition {
        LogPosition(self.core.lock().end())
    }

    /// Everything before this position is durable.
    pub fn durable(&self) -> LogPosition {
        LogPosition(self.core.durable())
    }

    /// The failure that ended the log, if it has ended.
    pub fn failure(&self) -> Option<LogFailure> {
        self.core.lock().failed.clone()
    }

    /// The space level, which should be checked before accepting new data. It accounts for in-flight writes.
    ///
    /// Blocks only if the log reaches the second half of its last segment before it is known whether another one can be
    /// allocated. This is rare and takes milliseconds.
    pub fn space(&self) -> SpaceLevel {
        self.space_for(0)
    }

    /// As [`Log::space`], when `bytes` more will be appended: unless the level is [`SpaceLevel::Full`], the half
    /// segment that is kept for small records is still there afterwards.
    pub fn space_for(&self, bytes: u64) -> SpaceLevel {
        let mut state = self.core.lock();
        while !self.reserve(&mut state, bytes) {
            let _timer = StallTimer::start("append: preparation of a segment");
            state = self.core.wait_for_progress(state);
        }
        self.core.store.space(state.end(), bytes).level
    }

    /// As [`Log::space_for`], from what is known now. Never waits.
    pub fn known_space_for(&self, bytes: u64) -> SpaceLevel {
        self.core.store.space(self.end().0, bytes).level
    }

    /// A reader of durable records.
    pub fn reader(&self) -> LogReader {
        LogReader::new(Arc::clone(&self.core))
    }

    /// The runs, which hold what was rewritten.
    pub fn runs(&self) -> Runs {
        self.core.runs()
    }

    /// Whether the log has no threads of its own and is driven by its caller.
    pub fn is_driven(&self) -> bool {
        self.driven
    }

    /// A writer of snapshots, for any thread.
    pub fn snapshotter(&self) -> Snapshotter {
        Snapshotter::new(Arc::clone(&self.core))
    }

    /// Bytes of a segment.
    pub fn segment_size(&self) -> u64 {
        self.core.store.segment_size()
    }

    /// Number of the segment that holds `position`.
    pub fn segment_of(&self, position: LogPosition) -> u64 {
        self.core.store.segment_of(position.0)
    }

    /// Numbers of the segments in use, in order. After a replay they are compared with those that the state refers to.
    /// Those that are only kept for the history are left out.
    pub fn segments(&self) -> Vec<u64> {
        let mut segments = self.core.store.segments();
        // A crash may have occurred after a segment's file was freed but before its objects were deleted.
        segments.extend(self.core.archive().iter().flat_map(|archive| archive.epoch.segments()));
        segments.sort_unstable();
        segments.dedup();
        let history = self.core.history.lock();
        segments.retain(|number| !history.is_waiting(StorageUnit::Segment(*number)));
        segments
    }

    /// As [`LogReader::written_slots`], or 0.
    #[inline]
    pub fn written_slots(&self) -> u64 {
        self.core.slot_store().and_then(|store| store.written_slots()).unwrap_or(0)
    }

    /// An upper bound on the number of slots from `position` on. 0 unless readers need one request per slot.
    pub fn max_slots_from(&self, position: LogPosition) -> u64 {
        let counts_slots = self.core.slot_store().is_some_and(|store| store.written_slots().is_some());
        if counts_slots { self.end().0.saturating_sub(position.0) / BLOCK } else { 0 }
    }

    /// False while the listing of a bucket continues, because [`Log::segments`] lacks the older ones until then.
    pub fn knows_all_segments(&self) -> bool {
        self.core.remote.as_ref().is_none_or(|remote| remote.epoch().is_fully_indexed())
    }

    /// Frees segments that nothing refers to any more, once all that was appended so far is durable. Segments that a
    /// kept snapshot is replayed from, and later ones, stay. Returns the numbers of those that will be freed.
    pub fn free_segments(&self, numbers: &[u64]) -> Vec<u64> {
        let state = self.core.lock();
        let floor = state.first_replayed_segment(&*self.core.store);
        let in_use = self.segments();
        let is_freeable = |number: &u64| *number < floor && in_use.binary_search(number).is_ok();
        let segments: Vec<u64> = numbers.iter().copied().filter(is_freeable).collect();
        drop(state);
        self.core.free_later(segments.iter().map(|number| FreeTarget::Segment(*number)).collect());
        segments
    }

    /// Deletes all data objects except the `needed` ones, once everything appended so far is durable.
    pub fn retain_objects(&self, needed: NeededObjects) {
        self.core.free_later(vec![FreeTarget::OtherObjects(needed)]);
    }

    /// Lets other threads write while the log is idle. None for a log without threads or in a bucket.
    pub fn caller_writer(&self) -> Option<CallerWriter> {
        (!self.driven && self.core.slot_store().is_none()).then(|| CallerWriter::new(&self.core))
    }

    /// A short description of the medium for a log line.
    pub fn describe(&self) -> String {
        match self.core.archive() {
            Some(archive) => {
                format!("{}, archived to {}", self.core.store.describe(), archive.epoch.client.bucket.url())
            }
            None => self.core.store.describe(),
        }
    }

    /// Prepares for shutdown. After this call, the log fails if its bucket is unavailable for ten seconds, so that a
    /// flush cannot hang.
    pub fn limit_retries(&self) {
        if let Some(store) = self.core.slot_store() {
            store.limit_retries();
        }
    }

    /// Waits until everything appended so far is durable.
    pub fn flush(&mut self) -> Result<(), LogFailure> {
        self.kick();
        self.drive();
        let mut state = self.core.lock();
        let end = state.end();
        loop {
            if let Some(failure) = &state.failed {
                return Err(failure.clone());
            }
            if self.core.durable() >= end {
                return Ok(());
            }
            state = self.core.wait_for_progress(state);
        }
    }

    /// Waits until everything appended so far survives a power failure, even with [`crate::Durability::Os`].
    pub fn sync(&mut self) -> Result<(), LogFailure> {
        self.flush()?;
        self.core.store.sync(u64::MAX)
    }

    /// Writes everything, marks the end as final, and ends the threads.
    pub fn close(mut self) -> Result<(), LogFailure> {
        self.finish()
    }

    fn finish(&mut self) -> Result<(), LogFailure> {
        if std::mem::replace(&mut self.closed, true) {
            return Ok(());
        }
        self.limit_retries();
        let end = self.end().0;
        let result = self.flush().and_then(|()| self.write_last_group());
        // With an archive, the end is not recorded, because the archive can replace what the directory has lost.
        if result.is_ok() && self.core.remote.is_none() {
            self.core.store.note_closed(end);
        }
        self.core.lock().stop = true;
        self.core.work.notify_all();
        self.core.maintenance.notify_all();
        self.core.read_ahead.stop();
        for thread in self.threads.drain(..) {
            thread.thread().unpark();
            // The panic of a thread was reported when it happened.
            let _ = thread.join();
        }
        let result = result.inspect(|()| self.core.leave_bucket());
        self.core.leave_wal();
        result
    }

    /// Begins an empty group if none is open, so that [`Log::end`] moves although nothing is appended: a snapshot of
    /// the same state then has a position of its own. False if there is no space for the group.
    pub fn mark(&self) -> bool {
        let core = &self.core;
        let mut state = core.lock();
        if state.open.is_some() {
            return true;
        }
        let slot = core.store.slot(state.next, GROUP_HEADER);
        // The background thread may be about to reserve the space.
        while !self.driven
            && core.store.reservation(slot.position) == Reservation::Pending
            && state.failed.is_none()
        {
            state.wanted = slot.position;
            core.maintenance.notify_one();
            state = core.wait_for_progress(state);
        }
        let fits = matches!(core.store.reservation(slot.position), Reservation::Ready | Reservation::Growing);
        if fits {
            state.open_at(slot, &core.pool);
        }
        fits
    }

    /// Writes an empty group that marks everything before it as durable, so that the next startup can detect damage to
    /// the last records. This is skipped on a bucket, where the seal serves that purpose and every write delays the
    /// successor.
    fn write_last_group(&mut self) -> Result<(), LogFailure> {
        self.core.store.sync(u64::MAX)?;
        if self.core.slot_store().is_some() || !self.core.chain().had_entries || !self.mark() {
            return Ok(());
        }
        self.sync()
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        // Any failure has already been reported to the host through its callback.
        let _ = self.finish();
    }
}

fn check_payload(record: &LogRecord, payload: &[u8]) -> Result<(), AppendError> {
    match record {
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch))
            if batch.summary.size as usize != payload.len() =>
        {
            Err(AppendError::Inconsistent {
                summary: u64::from(batch.summary.size),
                batch: payload.len() as u64,
            })
        }
        _ => Ok(()),
    }
}
