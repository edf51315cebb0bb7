//! The storage interface of the log: a store of groups, and the types that the log and the store exchange.
//!
//! ```text
//!                 ┌─────────────────────── log ───────────────────────┐
//!   append ──▶ open group ──▶ closed groups ──▶ in flight (≤ max_in_flight) ──▶ durable
//!                                                  │ submit    ▲ finished, in any order
//!                                                  ▼           │
//!                                               GroupStore ────┘    read · free a segment · space
//! ```
//! The log gives each group its sequence number, checksum and position, in order. The store says where a group may lie
//! ([`GroupStore::slot`]), keeps it, and reports when it is durable. The log is durable to the end of the contiguous
//! prefix of finished groups, whatever the order in which the store finishes them.
//!
//! [`crate::segments`] implements this with files on a medium. It keeps only one group in flight, because its recovery
//! detects damage by relying on each group being durable before the next write begins. An object store can keep several
//! in flight.

use crate::buffer::Buffer;
use crate::disk_budget::DiskBudget;
use crate::error::LogFailure;
use crate::medium::{FreeingPermit, ReadMode, RemovedFile};
use crate::segment_files::SegmentFiles;
use crate::space_reserve::Reserves;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Where a group begins, and how large it may become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GroupSlot {
    pub(crate) position: u64,
    /// The group's maximum size in bytes, including the header. A single entry may exceed it.
    pub(crate) limit: usize,
}

/// A group with its header and checksum, ready to be stored.
#[derive(Debug)]
pub(crate) struct SealedGroup {
    pub(crate) sequence: u64,
    pub(crate) position: u64,
    pub(crate) entries: u32,
    /// Header and entries.
    pub(crate) buffer: Buffer,
}

/// Whether there is space for a group at a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reservation {
    /// It is reserved: storing the group cannot fail for lack of space.
    Ready,
    /// The position is in a segment that is allocated incrementally, because the medium has plenty of space. The group
    /// may be stored immediately, and [`GroupStore::maintain`] has to catch up.
    Growing,
    /// [`GroupStore::maintain`] has to reserve it first.
    Pending,
    /// The last attempt to reserve more failed for lack of space.
    OutOfSpace,
}

/// How much space the store has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpaceLevel {
    /// The rest of the last segment is reserved for small records, so new data must be rejected.
    Full,
    /// There may be no room for another segment, so space should be freed.
    Low,
    /// Enough.
    Plenty,
}

/// The level of space, as far as it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SpaceForecast {
    pub(crate) level: SpaceLevel,
    /// The level depends on whether this position can be reserved, which [`GroupStore::maintain`] will find out.
    pub(crate) pending: Option<u64>,
}

/// The outcome of a step of background work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MaintenanceStep {
    /// Something was done: there may be more to do.
    Done,
    /// There is nothing to do until the log is durable up to this position.
    Idle { due: u64 },
    /// Space could not be reserved: try again later.
    OutOfSpace,
}

/// Receives the outcome of a submitted group, on any thread.
pub(crate) trait GroupObserver: Send + Sync {
    /// The group is stored as durably as the log's options ask for.
    fn finished(&self, group: SealedGroup);
    /// The group may or may not be stored. The log ends.
    fn failed(&self, failure: LogFailure);
}

/// The state of the log that background work depends on.
pub(crate) trait LogProgress {
    /// Position after the last accepted entry.
    fn end(&self) -> u64;
    /// Everything before this position is durable.
    fn durable(&self) -> u64;
    /// A position that an append waits for; 0 if none does.
    fn wanted(&self) -> u64;
}

/// A store of groups. A segment is the unit in which it frees space: a file on a disk, one or several objects in a
/// bucket.
pub(crate) trait GroupStore: Send + Sync {
    /// The most groups that may be in flight: submitted, and not in the contiguous prefix of finished ones.
    fn max_in_flight(&self) -> usize;
    /// Bytes of the largest entry that fits.
    fn largest_entry(&self) -> u64;
    /// Where a group of at least `len` bytes, header included, goes if the group before it ends at `after`.
    fn slot(&self, after: u64, len: usize) -> GroupSlot;
    /// Bytes of the log that a group of `len` bytes takes, padding included.
    fn padded_len(&self, len: usize) -> u64;
    /// Whether there is space for a group at `position`.
    fn reservation(&self, position: u64) -> Reservation;
    /// Stores a group and reports the outcome to `observer`, before it returns or later. Groups are submitted in order.
    fn submit(&self, group: SealedGroup, observer: Arc<dyn GroupObserver>);
    /// Finished groups before this position survive a power failure.
    fn synced(&self) -> u64 {
        u64::MAX
    }
    /// Waits until the finished groups before `position` survive a power failure.
    fn sync(&self, position: u64) -> Result<(), LogFailure>;

    /// Fills `buf` with the bytes from `position` on, which lie in one segment and are durable.
    ///
    /// Errors name the place: `NotFound` if the segment was freed, `UnexpectedEof` if bytes are missing, `WouldBlock`
    /// if a non-blocking read would have to wait.
    fn read(&self, position: u64, buf: &mut [u8], mode: ReadMode) -> io::Result<()>;

    /// Notes that a reader wants bytes that are no longer among the recent groups. Returns whether they were written
    /// through the page cache a short while ago.
    fn note_read(&self, _position: u64) -> bool {
        false
    }

    /// What the groups leave to background jobs, if they are written to a medium.
    fn disk_budget(&self) -> Option<Arc<DiskBudget>> {
        None
    }

    /// Hints that a durable range within one segment is about to be read through the page cache.
    fn will_need(&self, _range: Range<u64>) {}

    /// The segments, if they are files. Only those can be adopted.
    fn segment_files(&self) -> Option<&SegmentFiles> {
        None
    }

    /// Bytes of a segment.
    fn segment_size(&self) -> u64;
    /// Number of the segment that holds `position`.
    fn segment_of(&self, position: u64) -> u64;
    /// Position after the segment that holds `position`.
    fn segment_end(&self, position: u64) -> u64;
    /// Numbers of the segments in use, in order.
    fn segments(&self) -> Vec<u64>;
    /// Whether a segment is in use.
    fn is_live(&self, segment: u64) -> bool;
    /// Frees a segment that nothing refers to any more. Returns the files whose space is left to the caller.
    fn free(&self, segment: u64) -> Result<Vec<RemovedFile>, LogFailure>;

    /// Makes [`GroupStore::maintain`] erase what remains of the freed segments below a number. Returns the spares that
    /// it removes.
    fn erase_remnants(&self, _below: u64) -> Result<Vec<RemovedFile>, LogFailure> {
        Ok(Vec::new())
    }

    /// Whether further groups would overwrite what remains of the freed segments below a number.
    fn will_overwrite_remnants(&self, _below: u64) -> bool {
        false
    }

    /// Permission to free segments and runs; none during a backup.
    fn permit_freeing(&self) -> Option<FreeingPermit> {
        Some(Box::new(()))
    }

    /// The level of space if `bytes` more are appended after `end`.
    fn space(&self, end: u64, bytes: u64) -> SpaceForecast;
    /// Whether the store keeps space that [`GroupStore::maintain`] gives back if the medium fills up.
    fn holds_extra_space(&self) -> bool {
        false
    }
    /// Sets how many bytes must stay free for the next snapshot when space is reserved for groups.
    fn keep_free(&self, bytes: u64);
    /// The free bytes without which the log cannot grow by another segment.
    fn space_for_segment(&self) -> u64 {
        0
    }
    /// The space reserves on the medium, if other programs can fill it up.
    fn reserves(&self) -> Option<&Reserves> {
        None
    }
    /// Bytes that can still be stored, as far as known.
    fn free_space(&self) -> io::Result<u64>;
    /// The capacity in bytes, if it is known.
    fn capacity(&self) -> io::Result<Option<u64>>;
    /// Whether the groups are stored in this process's memory.
    fn is_memory(&self) -> bool {
        false
    }
    /// See [`crate::Medium::is_gone`].
    fn is_gone(&self) -> Option<bool> {
        None
    }
    /// The log is closed, and its records end at this position.
    fn note_closed(&self, _end: u64) {}
    /// A short description for a log line.
    fn describe(&self) -> String;
    /// Does the most urgent step of background work: reserves space, prepares it, syncs data that no caller waits for.
    /// Called by one thread at a time.
    fn maintain(&self, log: &dyn LogProgress) -> Result<MaintenanceStep, LogFailure>;
}
