//! Background work of the segment store: prepares the next segment, fills it with zeros ahead of the writer, and syncs
//! the log behind the writer. It runs only when the log has reached the position at which one of these is due.

use super::{SegmentStore, failure};
use crate::buffer::{Buffer, Pool};
use crate::error::LogFailure;
use crate::group_store::{LogProgress, MaintenanceStep, Reservation};
use crate::medium::is_shortage;
use ottla_disk_format::align_up;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;

/// Zeros are written in pieces of at most this size.
pub(super) const PIECE: u64 = 1 << 20;
/// A piece is this part of the distance ahead: a group that arrives during its write waits for it.
const PIECES_AHEAD: u64 = 4;
/// Up to this average size of groups, pieces are whole. They are rare then, and each costs a sync of metadata.
const SMALL_GROUP: u64 = 6 << 10;
/// Without a sync for each group: bytes of log between two syncs. A write can wait for all that one sync has queued.
const SYNC_INTERVAL: u64 = 4 * PIECE;
/// How far ahead of the writer zeros are written: at first, and when the writer is fast.
const AHEAD: Range<u64> = PIECE..8 * PIECE;
/// Above this average size of groups no zeros are written. Extending the file adds a commit of the file system's
/// journal to each sync, which is about this many bytes. Larger groups would pay more for their zeros than they save.
pub(super) const LARGE_GROUP: u64 = 16 << 10;
/// The same limit while most groups hold a small commit, whose latency matters more than bandwidth.
const LARGE_GROUP_WITH_SMALL_COMMITS: u64 = 100 << 10;
/// While no zeros are written: bytes of log after which the average size is computed again.
const LOOK: u64 = 8 * PIECE;

/// What the writer, the appends and the background work know of the space ahead.
#[derive(Debug)]
pub(super) struct Preparation {
    /// The last segment that can take groups.
    pub(super) prepared: u64,
    /// The position up to which that segment has its space.
    pub(super) allocated: u64,
    /// The last attempt to prepare or grow a segment failed for lack of space.
    pub(super) out_of_space: bool,
    /// The medium had less space than a segment takes when last asked.
    pub(super) low: bool,
    /// The range that is being filled with zeros: the writer waits.
    pub(super) zeroing: Option<Range<u64>>,
    /// Position after the last group whose write has begun: no zeros may be written before it.
    pub(super) begun: u64,
}

impl Preparation {
    /// `room` begins at the end of the log, and is allocated.
    pub(super) fn new(prepared: u64, room: &Range<u64>) -> Preparation {
        let Range { start: begun, end: allocated } = *room;
        Preparation { prepared, allocated, out_of_space: false, low: false, zeroing: None, begun }
    }

    pub(super) fn reservation(&self, segment: u64, position: u64) -> Reservation {
        if position < self.allocated {
            Reservation::Ready
        } else if self.out_of_space {
            Reservation::OutOfSpace
        } else if segment <= self.prepared {
            Reservation::Growing
        } else {
            Reservation::Pending
        }
    }

    /// No group may extend beyond this position.
    pub(super) fn limit(&self) -> u64 {
        if self.out_of_space { self.allocated } else { u64::MAX }
    }
}

/// The state of the background work.
#[derive(Debug)]
pub(super) struct Reserver {
    zero_fill: bool,
    /// How many bytes of the files of the current and the next segment have been written.
    filled: BTreeMap<u64, u64>,
    /// How far ahead of the writer zeros are written now.
    ahead: u64,
    zeros: Option<Buffer>,
    /// What had been written when the traffic was last measured.
    counted: Traffic,
    /// What was written between the last two measurements.
    recent: Traffic,
}

#[derive(Clone, Copy, Debug, Default)]
struct Traffic {
    groups: u64,
    bytes: u64,
    small_commits: u64,
}

impl Traffic {
    fn since(self, earlier: Traffic) -> Traffic {
        Traffic {
            groups: self.groups - earlier.groups,
            bytes: self.bytes - earlier.bytes,
            small_commits: self.small_commits - earlier.small_commits,
        }
    }

    fn average_group(self) -> u64 {
        self.bytes.checked_div(self.groups).unwrap_or(0)
    }

    fn needs_zeros(self) -> bool {
        let has_small_commits = 2 * self.small_commits > self.groups;
        self.average_group() <= if has_small_commits { LARGE_GROUP_WITH_SMALL_COMMITS } else { LARGE_GROUP }
    }
}

impl Reserver {
    pub(super) fn new(zero_fill: bool) -> Reserver {
        Reserver {
            zero_fill,
            filled: BTreeMap::new(),
            ahead: AHEAD.start,
            zeros: None,
            counted: Traffic::default(),
            recent: Traffic::default(),
        }
    }

    pub(super) fn step(
        &mut self,
        store: &SegmentStore,
        log: &dyn LogProgress,
    ) -> Result<MaintenanceStep, LogFailure> {
        if let Some(step) = self.prepare(store, log)? {
            return Ok(step);
        }
        let next_sync = sync_behind(store, log)?;
        store.files.trim_spares().map_err(|error| failure(0, "removing a spare of", error))?;
        if self.zero_fill {
            self.measure_groups(store);
            if self.recent.needs_zeros() && self.fill(store, log)? {
                return Ok(MaintenanceStep::Done);
            }
        }
        self.zeros = None;
        Ok(MaintenanceStep::Idle { due: self.due(store, log).min(next_sync) })
    }

    /// Allocates more of the last segment when half of its space is used. When it has all its space, prepares the next
    /// segment if less than three quarters of a segment remain, or the log wants to continue there.
    fn prepare(
        &mut self,
        store: &SegmentStore,
        log: &dyn LogProgress,
    ) -> Result<Option<MaintenanceStep>, LogFailure> {
        let geometry = store.geometry();
        let files = &store.files;
        let end = log.end();
        let wanted = log.wanted();
        let size = geometry.segment_size();
        let Preparation { prepared, allocated, .. } = *store.preparation();
        let start = geometry.start_of(prepared);
        let allocation = allocated - start;
        let used = end.max(wanted).saturating_sub(start);
        let is_busy = geometry.end_of(prepared) - end <= size / 4 * 3;
        let (number, outcome) = if allocation < size && used > allocation / 2 {
            (prepared, files.grow(prepared, allocation, used))
        } else if allocation == size && (is_busy || used >= size) {
            let next = prepared + 1;
            let allocation = if is_busy { size } else { files.allocation_for(0) };
            let filled = files.prepare(next, store.epoch, allocation);
            (next, filled.map(|filled| self.filled.insert(next, filled)).map(|_| allocation))
        } else {
            store.preparation().out_of_space = false;
            return Ok(None);
        };
        let free = files.medium.free_space().unwrap_or(0);
        let mut preparation = store.preparation();
        preparation.low = free < files.space_for_segment();
        preparation.out_of_space = outcome.as_ref().is_err_and(is_shortage);
        match outcome {
            Ok(allocation) => {
                preparation.prepared = number;
                preparation.allocated = geometry.start_of(number) + allocation;
                Ok(Some(MaintenanceStep::Done))
            }
            Err(_) if preparation.out_of_space => Ok(Some(MaintenanceStep::OutOfSpace)),
            Err(error) => Err(failure(number, "preparing", error)),
        }
    }

    /// Writes a piece of zeros ahead of the writer; returns whether one was needed.
    fn fill(&mut self, store: &SegmentStore, log: &dyn LogProgress) -> Result<bool, LogFailure> {
        let range = self.range_to_fill(store, log).map_err(|error| failure(0, "measuring", error))?;
        let Some(range) = range else {
            return Ok(false);
        };
        let geometry = store.geometry();
        let number = geometry.segment_of(range.start);
        let zeros = self.zeros.get_or_insert_with(|| {
            // Newly allocated memory is zero, and takes no physical memory until it is written to.
            let mut zeros = Pool::with_huge_pages(0, usize::MAX).take(PIECE as usize);
            zeros.resize_for_read(PIECE as usize);
            zeros
        });
        match write_zeros(store, &range, zeros.as_ref())? {
            Ok(()) => {
                self.filled.insert(number, range.end - geometry.start_of(number));
                Ok(true)
            }
            // The space is allocated; on a medium that does not allocate, the writer gets the error.
            Err(error) if is_shortage(&error) => Ok(false),
            Err(error) => Err(failure(number, "filling", error)),
        }
    }

    /// Measures the groups that were written since the last time.
    fn measure_groups(&mut self, store: &SegmentStore) {
        let sizes = store.stats.group_bytes.view();
        let small_commits = store.stats.small_commits.load(Ordering::Relaxed);
        let counted = Traffic { groups: sizes.count(), bytes: sizes.sum, small_commits };
        if counted.groups > self.counted.groups {
            self.recent = counted.since(self.counted);
            self.counted = counted;
        }
    }

    /// The next range to fill with zeros, if one is needed. The writer keeps out of it from now on.
    fn range_to_fill(
        &mut self,
        store: &SegmentStore,
        log: &dyn LogProgress,
    ) -> io::Result<Option<Range<u64>>> {
        let geometry = store.geometry();
        let end = align_up(log.end());
        let prepared = store.preparation().prepared;
        let number = geometry.replay_segment(end);
        self.filled = self.filled.split_off(&number);
        for number in [number, number + 1] {
            let limit = geometry.end_of(number);
            let filled = self.filled_to(store, number)?;
            if number > prepared || (filled < limit && filled >= end + self.ahead / 2) {
                break;
            }
            if filled >= limit {
                continue;
            }
            if filled < end {
                self.ahead = (self.ahead * 2).min(AHEAD.end);
            }
            let is_whole = self.recent.average_group() <= SMALL_GROUP;
            let len = if is_whole { PIECE } else { (self.ahead / PIECES_AHEAD).min(PIECE) };
            return Ok(claim(store, filled.max(align_up(log.end())), len, limit));
        }
        Ok(None)
    }

    /// Position up to which the file of a segment has been written.
    fn filled_to(&mut self, store: &SegmentStore, number: u64) -> io::Result<u64> {
        let start = store.geometry().start_of(number);
        if !store.files.is_live(number) {
            return Ok(start);
        }
        let size = match self.filled.get(&number) {
            Some(size) => *size,
            None => store.files.segment(number)?.size()?,
        };
        self.filled.insert(number, size);
        Ok((start + size).min(store.geometry().end_of(number)))
    }

    /// The position at which the next step is due: when half of what lies ahead is used.
    fn due(&self, store: &SegmentStore, log: &dyn LogProgress) -> u64 {
        let geometry = store.geometry();
        let end = log.end();
        let Preparation { prepared, allocated, .. } = *store.preparation();
        let due = match allocated < geometry.end_of(prepared) {
            true => geometry.start_of(prepared).midpoint(allocated) + 1,
            false => allocated - geometry.segment_size() / 4 * 3,
        };
        if !self.zero_fill {
            return due;
        }
        if !self.recent.needs_zeros() {
            return due.min(end + LOOK);
        }
        let ahead = self.filled.iter().map(|(number, size)| geometry.start_of(*number) + size).max();
        let filled = ahead.unwrap_or(0);
        if filled < geometry.end_of(prepared) {
            return due.min(filled.saturating_sub(self.ahead / 2).max(end + 1));
        }
        due
    }
}

/// Claims a piece from `start` on, or after the last group whose write has begun.
pub(super) fn claim(store: &SegmentStore, start: u64, len: u64, limit: u64) -> Option<Range<u64>> {
    let mut preparation = store.preparation();
    let start = start.max(preparation.begun);
    let range = start..(start + len).min(limit);
    if range.is_empty() {
        return None;
    }
    preparation.zeroing = Some(range.clone());
    Some(range)
}

/// Writes and syncs a range from [`claim`], and releases it. The inner error is that of the write, which may be tried
/// again. A failed sync ends the log whatever its cause, because the pages that it has lost may be a group's.
pub(super) fn write_zeros(
    store: &SegmentStore,
    range: &Range<u64>,
    zeros: &[u8],
) -> Result<io::Result<()>, LogFailure> {
    let geometry = store.geometry();
    let number = geometry.segment_of(range.start);
    let zeros = &zeros[..(range.end - range.start) as usize];
    let written = store.files.private_handle(number).and_then(|file| {
        file.write_at(zeros, geometry.offset_of(range.start))?;
        Ok(file)
    });
    let outcome = match written {
        Ok(file) => file.sync().map(Ok).map_err(|error| failure(number, "syncing", error)),
        Err(error) => Ok(Err(error)),
    };
    store.preparation().zeroing = None;
    store.released.notify_all();
    outcome
}

/// Without a sync for each group, the log is synced here, where no caller waits for it. Returns the position at which
/// that is due again.
fn sync_behind(store: &SegmentStore, log: &dyn LogProgress) -> Result<u64, LogFailure> {
    if store.syncs_each_group() {
        return Ok(u64::MAX);
    }
    let geometry = store.geometry();
    let durable = log.durable();
    let whole = durable / SYNC_INTERVAL * SYNC_INTERVAL;
    store.sync_up_to(whole.max(geometry.start_of(geometry.replay_segment(durable))))?;
    Ok(whole + SYNC_INTERVAL)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moderate_load_gets_zeros_only_while_most_groups_hold_a_small_commit() {
        let traffic = |kibibytes: u64, small_commits| Traffic {
            groups: 100,
            bytes: (100 * kibibytes) << 10,
            small_commits,
        };
        assert!(traffic(8, 0).needs_zeros());
        assert!(!traffic(30, 0).needs_zeros());
        assert!(!traffic(30, 30).needs_zeros(), "a trickle");
        assert!(traffic(30, 90).needs_zeros());
        assert!(!traffic(400, 90).needs_zeros());
    }
}
