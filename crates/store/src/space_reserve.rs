//! Files that hold disk space, so that a deletion can make room on a disk that another program has filled.
//!
//! A file is removed while its space is needed, and takes the space back as soon as there is some. Its content has no
//! meaning, and no failure to keep it harms the log.

use crate::medium::Medium;
use crate::names::{FLUSH_RESERVE, RESERVE};
use ottla_disk_format::BLOCK;
use ottla_sync::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

/// The file takes at most this part of the disk.
const DISK_SHARE: u64 = 8;
/// The file shrinks when it is more than this many times as large as wanted. Snapshots vary with the tail.
const SLACK: u64 = 4;

/// There are two files because lent space can be lost to the other program, and nothing is freed without snapshots.
pub(crate) struct Reserves {
    /// For the snapshots that freeing segments takes.
    pub(crate) snapshots: Arc<SpaceReserve>,
    /// For the live batches that share a segment with deleted ones.
    pub(crate) flush: Arc<SpaceReserve>,
}

impl Reserves {
    pub(crate) fn new(medium: &Arc<dyn Medium>) -> Reserves {
        let reserve = |name| Arc::new(SpaceReserve::new(Arc::clone(medium), name));
        Reserves { snapshots: reserve(RESERVE), flush: reserve(FLUSH_RESERVE) }
    }

    pub(crate) fn needs_adjusting(&self) -> bool {
        self.snapshots.needs_adjusting() || self.flush.needs_adjusting()
    }

    pub(crate) fn lent_bytes(&self) -> u64 {
        self.snapshots.lent_bytes.load(SeqCst) + self.flush.lent_bytes.load(SeqCst)
    }

    pub(crate) fn is_lent(&self) -> bool {
        self.snapshots.is_lent() || self.flush.is_lent()
    }

    /// As [`SpaceReserve::adjust`]. The file for flushes never takes space that snapshots need.
    pub(crate) fn adjust(&self) -> bool {
        if self.snapshots.adjust() {
            return true;
        }
        let loans = self.snapshots.loans.lock();
        *loans == 0 && self.flush.adjust()
    }
}

pub(crate) struct SpaceReserve {
    name: &'static str,
    medium: Arc<dyn Medium>,
    wanted_bytes: AtomicU64,
    /// The size of the file; 0 while it is lent.
    held_bytes: AtomicU64,
    /// What it had before a loan, until it takes the space back.
    lent_bytes: AtomicU64,
    needs_adjusting: AtomicBool,
    /// Locked during each access to the file, which the state machine must not wait for.
    loans: Mutex<usize>,
}

/// The space of the reserve is free until this is dropped.
pub struct ReserveLoan(Arc<SpaceReserve>);

impl SpaceReserve {
    fn new(medium: Arc<dyn Medium>, name: &'static str) -> SpaceReserve {
        SpaceReserve {
            name,
            medium,
            // No real size, so that the first one counts as a change and the file of an earlier start is resized.
            wanted_bytes: AtomicU64::new(1),
            held_bytes: AtomicU64::new(0),
            lent_bytes: AtomicU64::new(0),
            needs_adjusting: AtomicBool::new(false),
            loans: Mutex::new(0),
        }
    }

    /// Sets the wanted size, rounded up so that it rarely changes. True if it has changed. Never waits.
    pub(crate) fn set_size(&self, bytes: u64) -> bool {
        let bytes = bytes.next_multiple_of((bytes.next_power_of_two() / 4).max(BLOCK));
        let has_changed = self.wanted_bytes.swap(bytes, SeqCst) != bytes;
        self.needs_adjusting.fetch_or(has_changed, SeqCst);
        has_changed
    }

    pub(crate) fn needs_adjusting(&self) -> bool {
        self.needs_adjusting.load(SeqCst)
    }

    pub(crate) fn held_bytes(&self) -> u64 {
        self.held_bytes.load(SeqCst)
    }

    fn is_lent(&self) -> bool {
        *self.loans.lock() > 0
    }

    /// Brings the file as close to its wanted size as the disk allows. Returns true if the disk lacks the space.
    pub(crate) fn adjust(&self) -> bool {
        let loans = self.loans.lock();
        if *loans > 0 || !self.needs_adjusting.swap(false, SeqCst) {
            return false;
        }
        let resized =
            self.resize().inspect_err(|error| tracing::debug!(%error, "the reserve was not resized"));
        self.needs_adjusting.fetch_or(!matches!(resized, Ok(true)), SeqCst);
        self.lent_bytes.store(0, SeqCst);
        matches!(resized, Ok(false))
    }

    /// True if the file has all the space that is wanted.
    fn resize(&self) -> io::Result<bool> {
        let Some(capacity) = self.medium.capacity()? else { return Ok(true) };
        let wanted = self.wanted_bytes.load(SeqCst).min(capacity / DISK_SHARE / BLOCK * BLOCK);
        if wanted == 0 {
            self.held_bytes.store(0, SeqCst);
            return match self.medium.remove(self.name) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                _ => Ok(true),
            };
        }
        let file = match self.medium.open(self.name) {
            Ok(file) if file.size()? <= SLACK * wanted => file,
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => self.medium.create(self.name)?,
        };
        let held = file.size()?;
        let size = wanted.min(held.saturating_add(self.medium.free_space()?) / BLOCK * BLOCK);
        // Also if the size stays: in a copy of the folder, the file may be a hole.
        if size > 0 {
            file.allocate(size)?;
        }
        if size > held {
            // The size of the file records how much is allocated.
            file.write_at(&[0], size - 1)?;
        }
        self.held_bytes.store(size.max(held), SeqCst);
        Ok(size == wanted)
    }

    /// Frees the space, unless the disk has as much without it.
    pub(crate) fn lend(self: &Arc<Self>) -> Option<ReserveLoan> {
        let mut loans = self.loans.lock();
        if *loans == 0 && self.medium.free_space().is_ok_and(|free| free >= self.wanted_bytes.load(SeqCst)) {
            return None;
        }
        self.lent_bytes.fetch_add(self.held_bytes.swap(0, SeqCst), SeqCst);
        if let Err(error) = self.medium.remove(self.name).and_then(|()| self.medium.sync_names()) {
            tracing::debug!(%error, "the reserve was not released");
        }
        *loans += 1;
        self.needs_adjusting.store(true, SeqCst);
        Some(ReserveLoan(Arc::clone(self)))
    }
}

impl Drop for ReserveLoan {
    fn drop(&mut self) {
        *self.0.loans.lock() -= 1;
        // The other file waits for [`Reserves::adjust`], because the free space may be lent to a snapshot.
        if self.0.name == RESERVE {
            self.0.adjust();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FaultMedium;

    #[test]
    fn it_follows_the_wanted_size_and_takes_back_what_a_loan_leaves() {
        let medium = FaultMedium::new(1);
        medium.set_capacity(800 * BLOCK);
        let reserve = Arc::new(SpaceReserve::new(Arc::new(medium.clone()), RESERVE));
        let free_blocks = || medium.free_space().unwrap() / BLOCK;
        for (wanted, held) in [(8, 8), (500, 100), (32, 100), (16, 16)] {
            reserve.set_size(wanted * BLOCK);
            reserve.adjust();
            assert_eq!(free_blocks(), 800 - held);
        }
        assert!(reserve.lend().is_none());
        medium.create("other").unwrap().allocate(784 * BLOCK).unwrap();
        let loan = reserve.lend();
        reserve.adjust();
        medium.create("snapshot").unwrap().allocate(10 * BLOCK).unwrap();
        drop(loan);
        assert_eq!((free_blocks(), reserve.needs_adjusting()), (0, true));
        medium.remove("other").unwrap();
        reserve.adjust();
        assert_eq!((free_blocks(), reserve.needs_adjusting()), (800 - 10 - 16, false));
    }
}
