//! The clock of leases and retries in a cluster whose nodes run on tokio's paused clock.

use ottla_bucket::{Clock, MemoryBucket};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};
use tokio::time::Instant;

/// The wall clock of the store. It stands still, like those of the nodes, because only their difference matters.
pub(super) fn store_date() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000)
}

/// The date of the store's gateway with a wrong clock, in the runs that have one.
pub(super) fn wrong_date(seed: u64) -> Option<SystemTime> {
    let error = Duration::from_secs(60);
    match seed % 5 {
        0 => Some(store_date() + error),
        1 => Some(store_date() - error),
        _ => None,
    }
}

/// The milliseconds by which the wall clock of a node is ahead.
pub(super) type ClockError = Arc<AtomicI64>;

/// The time of all nodes. A thread that sleeps cannot wait for tokio's clock, so this time skips ahead of it.
#[derive(Debug)]
pub(super) struct BucketTime {
    start: Instant,
    skipped_ms: AtomicU64,
}

impl BucketTime {
    pub(super) fn start() -> BucketTime {
        BucketTime { start: Instant::now(), skipped_ms: AtomicU64::new(0) }
    }
}

/// The clock of one process. The retries of a process that was killed take no time from the others.
#[derive(Debug)]
pub(super) struct ProcessClock {
    time: Arc<BucketTime>,
    connection: MemoryBucket,
    skipped_after_kill_ms: AtomicU64,
    error: ClockError,
}

impl ProcessClock {
    pub(super) fn new(time: Arc<BucketTime>, connection: MemoryBucket, error: ClockError) -> ProcessClock {
        ProcessClock { time, connection, skipped_after_kill_ms: AtomicU64::new(0), error }
    }
}

impl Clock for ProcessClock {
    fn now(&self) -> Duration {
        let skipped = self.time.skipped_ms.load(Relaxed) + self.skipped_after_kill_ms.load(Relaxed);
        self.time.start.elapsed() + Duration::from_millis(skipped)
    }

    fn wall(&self) -> SystemTime {
        let error = self.error.load(Relaxed);
        let span = Duration::from_millis(error.unsigned_abs());
        if error < 0 { store_date() - span } else { store_date() + span }
    }

    fn sleep(&self, span: Duration) {
        let is_alive = self.connection.is_connected();
        let skipped = if is_alive { &self.time.skipped_ms } else { &self.skipped_after_kill_ms };
        skipped.fetch_add(span.as_millis() as u64, Relaxed);
    }
}
