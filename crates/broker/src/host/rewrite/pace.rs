//! The pace of a job: it yields to the log, because producers wait for the log's syncs.

use super::error::JobError;
use ottla_store::{IoBackoff, LogReader};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// Bytes between two checks of the log.
const STEP: u64 = 1 << 20;
/// The longest pause.
const LONGEST: Duration = Duration::from_millis(64);
/// The least pause of other jobs while the flush is behind. They slow down to 100 MB/s at most, but never stop.
const PAUSE_FOR_FLUSH: Duration = Duration::from_millis(10);

/// What all jobs share.
pub(super) struct Pace {
    reader: LogReader,
    threads: bool,
    stopped: Arc<AtomicBool>,
    hurried: Arc<AtomicBool>,
    backoff: IoBackoff,
}

/// The pace of one thread of a job.
#[derive(Clone)]
pub(super) struct Steps {
    reader: LogReader,
    threads: bool,
    stopped: Arc<AtomicBool>,
    hurried: Arc<AtomicBool>,
    backoff: IoBackoff,
    bytes: u64,
    /// Producers wait for this job when the tail is full.
    is_flush: bool,
}

impl Pace {
    pub(super) fn new(reader: LogReader, threads: bool) -> Pace {
        let backoff = IoBackoff::new(reader.stats().syncs.view(), LONGEST);
        Pace { reader, threads, stopped: Arc::default(), hurried: Arc::default(), backoff }
    }

    /// Jobs end at their next step.
    pub(super) fn stop(&self) {
        self.stopped.store(true, Relaxed);
    }

    /// The tail is so full that a flush does not yield.
    pub(super) fn set_hurried(&self, hurried: bool) {
        self.hurried.store(hurried, Relaxed);
    }

    /// The pace of a job that begins now.
    pub(super) fn begin(&mut self, is_flush: bool) -> Steps {
        self.backoff.begin(self.reader.stats().syncs.view());
        Steps {
            reader: self.reader.clone(),
            threads: self.threads,
            stopped: Arc::clone(&self.stopped),
            hurried: Arc::clone(&self.hurried),
            backoff: self.backoff.clone(),
            bytes: 0,
            is_flush,
        }
    }
}

impl Steps {
    /// Notes that `bytes` were read or written. Pauses if the log's syncs have become slow.
    ///
    /// # Errors
    /// The broker stops.
    pub(super) fn step(&mut self, bytes: u64) -> Result<(), JobError> {
        self.bytes += bytes;
        if self.bytes < STEP {
            return Ok(());
        }
        self.bytes = 0;
        self.check()?;
        if self.threads && !self.is_hurried() {
            let for_flush = if self.hurried.load(Relaxed) { PAUSE_FOR_FLUSH } else { Duration::ZERO };
            std::thread::sleep(self.backoff.pause(self.reader.stats().syncs.view()).max(for_flush));
        }
        Ok(())
    }

    /// Whether this is a flush, and producers are throttled or soon will be.
    pub(super) fn is_hurried(&self) -> bool {
        self.is_flush && self.hurried.load(Relaxed)
    }

    /// Fails if the broker stops.
    pub(super) fn check(&self) -> Result<(), JobError> {
        if self.stopped.load(Relaxed) {
            return Err(JobError::Stopped);
        }
        Ok(())
    }
}
