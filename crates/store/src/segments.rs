//! The group store of a medium: segments, files of fixed size, in which groups lie one after the other.
//!
//! ```text
//!   segment n                                                        segment n + 1
//!   │ header │ group │ group │ group │ zeros   │ allocated         │ │ header │ allocated …        │
//!                            ▲       ▲         ▲                   ▲
//!                            │       │         │                   └ what does not fit begins the next segment
//!                            │       │         └ end of what was filled with zeros: a sync there changes no metadata
//!                            │       └ the writer
//!                            └ everything before is durable
//! ```
//! One group is in flight: one write, one sync. Recovery needs that: a group says up to where the log was durable when
//! it was written, and a later group that calls a damaged place durable proves damage
//! (see [`ottla_disk_format::recover`]).
//!
//! Space is reserved before a group is accepted: [`GroupStore::maintain`] prepares the next segment, with space
//! allocated for all of it, while the log is in the current one. So a full medium is noticed before a record is
//! accepted, and not by the writer. On a disk with plenty of space, the first segment is allocated in doubling steps,
//! so that a small log takes little space.

mod caching;
mod demand;
mod remnants;
mod reserve;
mod window;

pub(crate) use crate::segment_files::SegmentFiles;
pub(crate) use window::{FileWindow, SegmentReader};

use crate::disk_budget::DiskBudget;
use crate::error::LogFailure;
use crate::group_store::{
    GroupObserver, GroupSlot, GroupStore, LogProgress, MaintenanceStep, Reservation, SealedGroup,
    SpaceForecast, SpaceLevel,
};
use crate::medium::{FreeingPermit, MediumFile, ReadMode, RemovedFile};
use crate::names::segment_name;
use crate::options::{Durability, Options};
use crate::space_reserve::Reserves;
use crate::stalls::StallTimer;
use crate::stats::LogStats;
use caching::WriteCaching;
use demand::{CHUNK_BYTES, Demand};
use ottla_disk_format::{GROUP_CAP, Geometry, align_up};
use ottla_sync::{Condvar, Mutex, MutexGuard};
use remnants::Remnants;
use reserve::{Preparation, Reserver};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

/// The groups of a log in segment files.
pub(crate) struct SegmentStore {
    files: SegmentFiles,
    durability: Durability,
    /// The epoch in which new segments are put into use.
    epoch: u32,
    stats: Arc<LogStats>,
    extent: Mutex<Extent>,
    preparation: Mutex<Preparation>,
    /// Wakes the writer when the range that is filled with zeros is released.
    released: Condvar,
    /// Only the caller of [`GroupStore::maintain`] locks it.
    reserver: Mutex<Reserver>,
    remnants: Mutex<Remnants>,
    reserves: Reserves,
    demand: Mutex<Demand>,
    caching: Mutex<WriteCaching>,
    budget: Arc<DiskBudget>,
}

/// How far the log was written.
#[derive(Clone, Copy, Debug)]
struct Extent {
    /// Position after the last written group.
    written: u64,
    /// Everything before this position was synced.
    synced: u64,
}

impl SegmentStore {
    /// The store of a log that ends where `room` begins. Everything before it is synced, and `room` is allocated.
    pub(crate) fn new(
        files: SegmentFiles,
        options: &Options,
        stats: Arc<LogStats>,
        epoch: u32,
        room: Range<u64>,
    ) -> SegmentStore {
        let prepared = files.identity.geometry.replay_segment(room.end);
        SegmentStore {
            reserves: Reserves::new(&files.medium),
            files,
            durability: options.durability,
            epoch,
            stats,
            extent: Mutex::new(Extent { written: room.start, synced: room.start }),
            preparation: Mutex::new(Preparation::new(prepared, &room)),
            released: Condvar::new(),
            reserver: Mutex::new(Reserver::new(options.zero_fill)),
            remnants: Mutex::default(),
            demand: Mutex::default(),
            caching: Mutex::default(),
            budget: Arc::new(DiskBudget::new()),
        }
    }

    fn geometry(&self) -> Geometry {
        self.files.identity.geometry
    }

    fn extent(&self) -> MutexGuard<'_, Extent> {
        self.extent.lock()
    }

    fn preparation(&self) -> MutexGuard<'_, Preparation> {
        self.preparation.lock()
    }

    fn remnants(&self) -> MutexGuard<'_, Remnants> {
        self.remnants.lock()
    }

    /// The last segment ahead of the writer whose file was a segment below this number.
    fn last_segment_with_remnants(&self, below: u64) -> Option<u64> {
        let Preparation { prepared, begun, .. } = *self.preparation();
        (self.geometry().replay_segment(begun)..=prepared)
            .rfind(|number| self.files.may_have_been_below(*number, below))
    }

    fn syncs_each_group(&self) -> bool {
        self.durability == Durability::Sync
    }

    /// Writes a group and makes it as durable as the options ask for.
    fn write(&self, group: &mut SealedGroup) -> Result<(), LogFailure> {
        let number = self.geometry().segment_of(group.position);
        let failure = |doing| move |error| failure(number, doing, error);
        let used = group.buffer.len();
        group.buffer.pad();
        let end = group.position + group.buffer.len() as u64;
        self.begin_write(group.position..end);

        let file = self.files.segment(number).map_err(failure("opening"))?;
        let offset = self.geometry().offset_of(group.position);
        let timer = StallTimer::start("disk: write of the log");
        let is_cached = self.caching.lock().caches(&(group.position..end));
        let bytes = group.buffer.as_ref();
        let written = if is_cached { file.write_cached(bytes, offset) } else { file.write_at(bytes, offset) };
        written.map_err(failure("writing"))?;
        drop(timer);
        if self.syncs_each_group() {
            let _timer = StallTimer::start("disk: sync of the log");
            self.timed_sync(&*file).map_err(failure("syncing"))?;
        }
        let previous_end = std::mem::replace(&mut self.extent().written, end);
        if self.geometry().segment_of(previous_end) < number {
            self.remnants().segment_ended_at(previous_end);
        }
        // Padding is never read.
        group.buffer.resize(used);
        Ok(())
    }

    /// Waits until a range that is about to be written is not being filled with zeros, and keeps zeros out of it from
    /// now on.
    fn begin_write(&self, range: Range<u64>) {
        let _timer = StallTimer::start("disk: zeros ahead of the log");
        let mut preparation = self.preparation();
        while preparation
            .zeroing
            .as_ref()
            .is_some_and(|zeroing| zeroing.start < range.end && range.start < zeroing.end)
        {
            preparation = self.released.wait(preparation);
        }
        preparation.begun = range.end;
    }

    /// Syncs all that is written, unless the log is already synced up to `position`. The writer continues meanwhile.
    fn sync_up_to(&self, position: u64) -> Result<(), LogFailure> {
        // Later groups call `end` durable, so it must be the end of a group. If it lay in the unused rest of a segment,
        // a recovery would take the loss of the next group for damage.
        let Extent { written: end, synced } = *self.extent();
        if synced >= end.min(position) {
            return Ok(());
        }
        let segment = |position| self.geometry().replay_segment(position);
        for number in segment(synced + 1)..=segment(end) {
            let outcome = self.files.segment(number).and_then(|file| self.timed_sync(&*file));
            // A segment that no longer exists was synced before it was freed.
            if let Err(error) = outcome
                && self.files.is_live(number)
            {
                return Err(failure(number, "syncing", error));
            }
        }
        let mut extent = self.extent();
        extent.synced = extent.synced.max(end);
        Ok(())
    }

    fn timed_sync(&self, file: &dyn MediumFile) -> io::Result<()> {
        let begun = Instant::now();
        let synced = file.sync();
        self.stats.syncs.record(u64::try_from(begun.elapsed().as_nanos()).unwrap_or(u64::MAX));
        synced
    }

    fn read_segment(&self, number: u64, buf: &mut [u8], offset: u64, mode: ReadMode) -> io::Result<()> {
        let file = self.files.segment(number)?;
        let is_complete = match mode {
            ReadMode::Blocking => file.read_at(buf, offset)? == buf.len(),
            ReadMode::NonBlocking if file.read_at_once(buf, offset) => true,
            ReadMode::NonBlocking => return Err(io::ErrorKind::WouldBlock.into()),
        };
        // A freed segment's file may have been reused or cut short, so a read only counts if the segment is live.
        match self.files.is_live(number) {
            true if is_complete => Ok(()),
            true => Err(io::ErrorKind::UnexpectedEof.into()),
            false => Err(io::Error::new(io::ErrorKind::NotFound, "the segment was freed")),
        }
    }
}

/// A failure of an access to a segment.
fn failure(number: u64, doing: &'static str, error: io::Error) -> LogFailure {
    LogFailure { file: segment_name(number), doing, error: error.to_string() }
}

impl GroupStore for SegmentStore {
    fn note_closed(&self, end: u64) {
        crate::closed_end::write(&*self.files.medium, end);
    }

    fn max_in_flight(&self) -> usize {
        1
    }

    fn largest_entry(&self) -> u64 {
        self.geometry().largest_entry()
    }

    fn slot(&self, after: u64, len: usize) -> GroupSlot {
        let position = self.geometry().place_for(after, align_up(len as u64));
        let end = self.preparation().limit().min(self.segment_end(position));
        let space = end.saturating_sub(position);
        GroupSlot { position, limit: GROUP_CAP.min(usize::try_from(space).unwrap_or(usize::MAX)) }
    }

    fn padded_len(&self, len: usize) -> u64 {
        align_up(len as u64)
    }

    fn reservation(&self, position: u64) -> Reservation {
        let number = self.geometry().segment_of(position);
        self.preparation().reservation(number, position)
    }

    fn submit(&self, mut group: SealedGroup, observer: Arc<dyn GroupObserver>) {
        match self.budget.while_writing_log(group.buffer.len() as u64, || self.write(&mut group)) {
            Ok(()) => observer.finished(group),
            Err(failure) => observer.failed(failure),
        }
    }

    fn synced(&self) -> u64 {
        if self.syncs_each_group() { u64::MAX } else { self.extent().synced }
    }

    fn sync(&self, position: u64) -> Result<(), LogFailure> {
        if self.syncs_each_group() { Ok(()) } else { self.sync_up_to(position) }
    }

    fn read(&self, position: u64, buf: &mut [u8], mode: ReadMode) -> io::Result<()> {
        let number = self.geometry().segment_of(position);
        let offset = self.geometry().offset_of(position);
        self.read_segment(number, buf, offset, mode).map_err(|error| {
            io::Error::new(error.kind(), format!("{} at offset {offset}: {error}", segment_name(number)))
        })
    }

    fn note_read(&self, position: u64) -> bool {
        let written = self.extent().written;
        self.caching.lock().note_read(position, written)
    }

    fn disk_budget(&self) -> Option<Arc<DiskBudget>> {
        Some(Arc::clone(&self.budget))
    }

    fn will_need(&self, range: Range<u64>) {
        let number = self.segment_of(range.start);
        let Some(file) = self.files.segment(number).ok().filter(|_| !self.is_memory()) else { return };
        let wide = self.demand.lock().widen(range);
        // Pages ahead of the writer would be stale.
        let end = wide.end.min(self.geometry().end_of(number)).min(self.extent().written);
        for start in (wide.start.max(self.geometry().start_of(number))..end).step_by(CHUNK_BYTES as usize) {
            file.will_need(self.geometry().offset_of(start), CHUNK_BYTES.min(end - start));
        }
    }

    fn segment_files(&self) -> Option<&SegmentFiles> {
        Some(&self.files)
    }

    fn segment_size(&self) -> u64 {
        self.geometry().segment_size()
    }

    fn segment_of(&self, position: u64) -> u64 {
        self.geometry().segment_of(position)
    }

    fn segment_end(&self, position: u64) -> u64 {
        self.geometry().end_of(self.geometry().segment_of(position))
    }

    fn segments(&self) -> Vec<u64> {
        self.files.segments()
    }

    fn is_live(&self, segment: u64) -> bool {
        self.files.is_live(segment)
    }

    fn permit_freeing(&self) -> Option<FreeingPermit> {
        self.files.medium.permit_freeing()
    }

    fn free(&self, segment: u64) -> Result<Vec<RemovedFile>, LogFailure> {
        self.files.retire(segment).map_err(|error| failure(segment, "freeing", error))
    }

    fn space(&self, end: u64, bytes: u64) -> SpaceForecast {
        let geometry = self.geometry();
        let preparation = self.preparation();
        let segment_end = geometry.end_of(preparation.prepared);
        let is_whole = preparation.allocated == segment_end;
        let allocation = preparation.allocated - geometry.start_of(preparation.prepared);
        let for_small_records = if is_whole { allocation / 2 } else { allocation / 4 };
        // Count the bytes twice: an entry that does not fit starts in the next segment and wastes the rest of this one,
        // which is less than the entry's size.
        let needed = for_small_records.saturating_add(bytes.saturating_mul(2));
        let half_used = preparation.allocated.saturating_sub(end) < needed;
        let level = if preparation.out_of_space && half_used {
            SpaceLevel::Full
        } else if preparation.out_of_space || preparation.low {
            SpaceLevel::Low
        } else {
            SpaceLevel::Plenty
        };
        let is_pending = half_used && !preparation.out_of_space;
        let next = if is_whole { segment_end } else { end.saturating_add(needed).min(segment_end - 1) };
        SpaceForecast { level, pending: is_pending.then_some(next) }
    }

    fn erase_remnants(&self, below: u64) -> Result<Vec<RemovedFile>, LogFailure> {
        let below = self.remnants().begin_erasure(below);
        let removed =
            self.files.remove_unused(below).map_err(|error| failure(0, "removing a spare of", error))?;
        if let Some(last) = self.last_segment_with_remnants(below) {
            self.remnants().erase_up_to(self.geometry().end_of(last));
        }
        Ok(removed)
    }

    fn will_overwrite_remnants(&self, below: u64) -> bool {
        let are_tracked = self.remnants().are_tracked();
        are_tracked && (self.files.has_spare_below(below) || self.last_segment_with_remnants(below).is_some())
    }

    fn is_gone(&self) -> Option<bool> {
        self.files.medium.is_gone()
    }

    fn holds_extra_space(&self) -> bool {
        self.files.has_extra_spares()
    }

    fn keep_free(&self, bytes: u64) {
        self.files.keep_free(bytes);
    }

    fn space_for_segment(&self) -> u64 {
        self.files.space_for_segment()
    }

    fn reserves(&self) -> Option<&Reserves> {
        (!self.is_memory()).then_some(&self.reserves)
    }

    fn free_space(&self) -> io::Result<u64> {
        self.files.medium.free_space()
    }

    fn capacity(&self) -> io::Result<Option<u64>> {
        self.files.medium.capacity()
    }

    fn is_memory(&self) -> bool {
        self.files.medium.is_memory()
    }

    fn describe(&self) -> String {
        let medium = self.files.medium.describe();
        let segments = self.segments().len();
        let plural = if segments == 1 { "" } else { "s" };
        format!("{medium}, {segments} segment{plural} of {} KiB", self.segment_size() >> 10)
    }

    fn maintain(&self, log: &dyn LogProgress) -> Result<MaintenanceStep, LogFailure> {
        // Adjust the reserves first, so that a new segment does not take their space.
        let lacks_space = self.reserves.adjust();
        if lacks_space
            && self.files.remove_spare().map_err(|error| failure(0, "removing a spare of", error))?
        {
            return Ok(MaintenanceStep::Done);
        }
        if self.reserves.is_lent() && self.preparation().out_of_space {
            return Ok(MaintenanceStep::OutOfSpace);
        }
        let mut reserver = self.reserver.lock();
        match reserver.step(self, log)? {
            MaintenanceStep::Done => Ok(MaintenanceStep::Done),
            step => Ok(remnants::step(self)?.unwrap_or(step)),
        }
    }
}
