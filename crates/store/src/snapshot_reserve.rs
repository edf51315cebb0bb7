//! A file that holds disk space for snapshots. Freeing segments takes snapshots, so without it no deletion could make
//! room on a disk that another program has filled.
//!
//! The file is removed for the duration of such a snapshot, and takes its space back as soon as there is some. Its
//! content has no meaning, and no failure to keep it harms the log.

use crate::medium::Medium;
use crate::names::RESERVE;
use ottla_layout::BLOCK;
use ottla_sync::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

/// The file takes at most this part of the disk.
const DISK_SHARE: u64 = 8;
/// The file shrinks when it is more than this many times as large as wanted. Snapshots vary with the tail.
const SLACK: u64 = 4;

pub(crate) struct SnapshotReserve {
    medium: Arc<dyn Medium>,
    wanted_bytes: AtomicU64,
    needs_adjusting: AtomicBool,
    /// Locked during each access to the file, which the state machine must not wait for.
    is_lent: Mutex<bool>,
}

/// The space of the reserve is free until this is dropped.
pub(crate) struct ReserveLoan(Arc<SnapshotReserve>);

impl SnapshotReserve {
    pub(crate) fn new(medium: Arc<dyn Medium>) -> SnapshotReserve {
        SnapshotReserve {
            medium,
            wanted_bytes: AtomicU64::new(0),
            needs_adjusting: AtomicBool::new(false),
            is_lent: Mutex::new(false),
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

    /// Brings the file as close to its wanted size as the disk allows.
    pub(crate) fn adjust(&self) {
        let is_lent = self.is_lent.lock();
        if *is_lent || !self.needs_adjusting.swap(false, SeqCst) {
            return;
        }
        let resized =
            self.resize().inspect_err(|error| tracing::debug!(%error, "the reserve was not resized"));
        self.needs_adjusting.fetch_or(!resized.unwrap_or(false), SeqCst);
    }

    /// True if the file has all the space that is wanted.
    fn resize(&self) -> io::Result<bool> {
        let Some(capacity) = self.medium.capacity()? else { return Ok(true) };
        let wanted = self.wanted_bytes.load(SeqCst).min(capacity / DISK_SHARE / BLOCK * BLOCK);
        let file = match self.medium.open(RESERVE) {
            Ok(file) if file.size()? <= SLACK * wanted => file,
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => self.medium.create(RESERVE)?,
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
        Ok(size == wanted)
    }

    /// Frees the space, unless the disk has as much without it.
    pub(crate) fn lend(self: &Arc<Self>) -> Option<ReserveLoan> {
        let mut is_lent = self.is_lent.lock();
        if self.medium.free_space().is_ok_and(|free| free >= self.wanted_bytes.load(SeqCst)) {
            return None;
        }
        if let Err(error) = self.medium.remove(RESERVE).and_then(|()| self.medium.sync_names()) {
            tracing::debug!(%error, "the reserve was not released");
        }
        *is_lent = true;
        self.needs_adjusting.store(true, SeqCst);
        Some(ReserveLoan(Arc::clone(self)))
    }
}

impl Drop for ReserveLoan {
    fn drop(&mut self) {
        *self.0.is_lent.lock() = false;
        self.0.adjust();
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
        let reserve = Arc::new(SnapshotReserve::new(Arc::new(medium.clone())));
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
