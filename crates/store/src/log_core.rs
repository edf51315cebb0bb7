//! The state of a log that the host, the writer, the background work and readers share.
//!
//! `log_core/state.rs` holds what changes under the lock, `writer.rs` seals groups and hands them to the store,
//! `caller.rs` lets other threads do that while the log is idle, `in_flight.rs` orders what the store has finished,
//! `content.rs` and `assembler.rs` copy large batches outside the locks, `spacing.rs` lets requests share a sync,
//! `maintenance.rs`, `bucket_work.rs`, `bundle_work.rs`, `backfill_work.rs` and `history_work.rs` do the background
//! work.

mod assembler;
mod backfill_work;
mod bucket_work;
mod bundle_work;
mod caller;
mod content;
mod history_work;
mod in_flight;
mod maintenance;
mod spacing;
mod state;
mod writer;

pub use assembler::Assembler;
pub use caller::CallerWriter;
pub(crate) use maintenance::Maintenance;
pub use spacing::Kick;
pub(crate) use state::{OpenGroup, State};
pub(crate) use writer::GroupChain;

use crate::blob::BlobStore;
use crate::buffer::Pool;
use crate::disk_budget::DiskBudget;
use crate::download_pool::DownloadPool;
use crate::error::LogFailure;
use crate::free::{FreeQueue, FreeTarget};
use crate::group_store::{GroupStore, LogProgress};
use crate::history::History;
use crate::options::{Callbacks, Options};
use crate::read_ahead::ReadAhead;
use crate::recent::RecentGroups;
use crate::remote::Remote;
use crate::runs::{RunFiles, Runs};
use crate::stats::LogStats;
use in_flight::InFlight;
use ottla_disk_format::Identity;
use ottla_sync::{Condvar, Mutex, MutexGuard};
use ottla_types::LogPosition;
use state::PendingFree;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

const SMALL_COMMIT_BYTES: u64 = 4 << 10;

/// The stores of a log, and the identity that their contents carry.
pub(crate) struct Storage {
    pub(crate) identity: Identity,
    pub(crate) groups: Arc<dyn GroupStore>,
    pub(crate) blobs: Arc<dyn BlobStore>,
    pub(crate) runs: Arc<RunFiles>,
    pub(crate) read_ahead: Arc<ReadAhead>,
    pub(crate) remote: Option<Remote>,
}

/// The shared state of a log.
pub(crate) struct LogCore {
    pub(crate) options: Options,
    pub(crate) callbacks: Callbacks,
    pub(crate) identity: Identity,
    pub(crate) store: Arc<dyn GroupStore>,
    pub(crate) blobs: Arc<dyn BlobStore>,
    pub(crate) runs: Arc<RunFiles>,
    pub(crate) read_ahead: Arc<ReadAhead>,
    pub(crate) remote: Option<Remote>,
    pub(crate) downloads: DownloadPool,
    /// The memory of groups.
    pub(crate) pool: Arc<Pool>,
    /// The memory of reads, and of runs that are being written.
    pub(crate) read_pool: Arc<Pool>,
    pub(crate) recent: RecentGroups,
    pub(crate) stats: Arc<LogStats>,
    state: Mutex<State>,
    /// A thread that needs both locks takes that of the state first.
    pub(crate) history: Mutex<History>,
    /// Wakes the writer.
    pub(crate) work: Condvar,
    /// Wakes threads that wait for a group to be durable or for space to be reserved.
    pub(crate) progress: Condvar,
    /// Wakes the background work.
    pub(crate) maintenance: Condvar,
    /// Everything before it is durable.
    durable: AtomicU64,
    /// The background work is due when the log is durable up to here.
    maintenance_due: AtomicU64,
    chain: Mutex<GroupChain>,
    in_flight: Mutex<InFlight>,
    /// The number of groups in flight, for the writer.
    in_flight_len: AtomicUsize,
}

impl LogCore {
    /// What the log leaves of its disk to background work. `None` if the runs are in a bucket.
    pub(crate) fn disk_budget(&self) -> Option<Arc<DiskBudget>> {
        if self.remote.is_some() { None } else { self.store.disk_budget() }
    }

    /// The body of a thread that reads ahead.
    pub(crate) fn read_ahead_until_stopped(&self) {
        self.read_ahead.run(&self.read_pool, self.disk_budget().as_deref());
    }

    /// The core of a log that is durable up to `end`.
    pub(crate) fn new(
        options: Options,
        callbacks: Callbacks,
        stats: Arc<LogStats>,
        storage: Storage,
        chain: GroupChain,
        end: u64,
        state: State,
    ) -> LogCore {
        // Also the limit of the reads' huge pages: slow consumers hold buffers for long, and the memory for responses
        // counts only the bytes that they get.
        let for_reads = options.spare_buffers / 8 * 3;
        LogCore {
            callbacks,
            identity: storage.identity,
            store: storage.groups,
            blobs: storage.blobs,
            runs: storage.runs,
            read_ahead: storage.read_ahead,
            remote: storage.remote,
            downloads: DownloadPool::default(),
            // The recent groups count a buffer with its capacity, and so bound these huge pages.
            pool: Pool::with_huge_pages(options.spare_buffers - for_reads, usize::MAX),
            read_pool: Pool::with_huge_pages(for_reads, for_reads),
            recent: RecentGroups::new(options.recent),
            stats,
            state: Mutex::new(state),
            history: Mutex::default(),
            work: Condvar::new(),
            progress: Condvar::new(),
            maintenance: Condvar::new(),
            durable: AtomicU64::new(end),
            maintenance_due: AtomicU64::new(0),
            chain: Mutex::new(chain),
            in_flight: Mutex::default(),
            in_flight_len: AtomicUsize::new(0),
            options,
        }
    }

    /// Sets the durable end of a log without a writer: before its threads start, or on a replica.
    pub(crate) fn begin_at(&self, end: u64) {
        self.lock().next = end;
        self.durable.store(end, Ordering::Release);
        self.maintenance_due.store(end + 1, Ordering::Release);
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn durable(&self) -> u64 {
        self.durable.load(Ordering::Acquire)
    }

    /// The runs of this log.
    pub(crate) fn runs(self: &Arc<Self>) -> Runs {
        let queue = Arc::clone(self) as Arc<dyn FreeQueue>;
        Runs::new(Arc::clone(&self.runs), Arc::clone(&self.read_pool), Some(queue))
    }

    /// Publishes that everything before `end` is durable.
    fn set_durable(&self, end: u64) {
        self.durable.store(end, Ordering::Release);
        // The lock orders this after a thread that has read the old value and is about to wait.
        let mut state = self.lock();
        let is_solitary = state.open.is_none() && state.closed.is_empty();
        state.callers.solitary_groups =
            if is_solitary { state.callers.solitary_groups.wrapping_add(1) } else { 0 };
        self.notify_waiters(&state);
        drop(state);
        if end >= self.maintenance_due.load(Ordering::Acquire) {
            self.maintenance.notify_one();
        }
        (self.callbacks.on_durable)(LogPosition(end));
    }

    /// Wakes the threads that wait for progress, and the writer if it waits for a place among the groups in flight.
    fn wake_waiters(&self) {
        self.notify_waiters(&self.lock());
    }

    fn notify_waiters(&self, state: &State) {
        if state.waiters > 0 {
            self.progress.notify_all();
        }
        self.wake_writer(state);
    }

    /// Ends the log.
    pub(crate) fn fail(&self, failure: LogFailure) {
        let first = {
            let mut state = self.lock();
            let first = state.failed.is_none();
            state.failed.get_or_insert_with(|| failure.clone());
            state.stop = true;
            first
        };
        self.work.notify_all();
        self.progress.notify_all();
        self.maintenance.notify_all();
        if first {
            (self.callbacks.on_failure)(&failure);
        }
    }

    /// Waits for progress; may wake spuriously.
    pub(crate) fn wait_for_progress<'a>(&'a self, mut state: MutexGuard<'a, State>) -> MutexGuard<'a, State> {
        state.waiters += 1;
        let mut state = self.progress.wait(state);
        state.waiters -= 1;
        state
    }

    /// Asks for the open group to be written.
    pub(crate) fn kick(&self) {
        self.kick_and_unlock(self.lock(), Kick::Urgent);
    }

    fn kick_and_unlock(&self, mut state: MutexGuard<'_, State>, kick: Kick) {
        if let Some(group) = state.open.as_ref().map(|open| open.position..open.end()) {
            state.kicked = state.kicked.max(Some(kick));
            let begin = std::mem::replace(&mut state.kicked_end, group.end).max(group.start);
            if kick == Kick::Urgent && (1..SMALL_COMMIT_BYTES).contains(&group.end.saturating_sub(begin)) {
                self.stats.small_commits.fetch_add(1, Ordering::Relaxed);
            }
        }
        // The writer has set its timer for a group that keeps waiting.
        let keeps_waiting = state.writer_is_spacing && self.spacing_delay(&state).is_some();
        let wakes_writer =
            state.open.is_some() && state.writer_waits && !state.callers.is_writing && !keeps_waiting;
        // The wake-up is a system call, and the state machine needs this lock for each record.
        drop(state);
        if wakes_writer {
            self.work.notify_one();
        }
    }

    pub(crate) fn wake_writer(&self, state: &State) {
        if state.writer_waits && !state.callers.is_writing {
            self.work.notify_one();
        }
    }
}

impl FreeQueue for LogCore {
    fn keeps_history(&self) -> bool {
        self.history.lock().is_kept()
    }

    fn free_later(&self, targets: Vec<FreeTarget>) {
        if targets.is_empty() {
            return;
        }
        let mut state = self.lock();
        let after = state.end();
        state.freeing.push(PendingFree { after, targets });
        self.maintenance_due.fetch_min(after, Ordering::AcqRel);
        self.maintenance.notify_one();
    }
}

impl LogProgress for LogCore {
    fn end(&self) -> u64 {
        self.lock().end()
    }

    fn durable(&self) -> u64 {
        LogCore::durable(self)
    }

    fn wanted(&self) -> u64 {
        self.lock().wanted
    }
}
