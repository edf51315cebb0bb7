//! The pace of jobs. Producers wait for the log's syncs, and for the flush once the tail is full, so other jobs yield
//! to both.

use super::error::JobError;
use ottla_core::maintenance::TailFill;
use ottla_store::{DiskBudget, LogReader};
use ottla_types::Millis;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

/// Bytes between two checks of the log.
const STEP: u64 = 1 << 20;
/// With a bucket: the pause of other jobs while the flush is hurried. They slow down to 100 MB/s at most.
const PAUSE_FOR_FLUSH: Duration = Duration::from_millis(10);
/// A flush that stays behind for this long faces more than the disk can take. Preferring it any longer would only
/// admit more records while the other jobs' work piles up.
const MAX_PREFERENCE: Millis = Millis(60_000);

/// How jobs make way for more urgent work.
#[derive(Clone)]
enum Yielding {
    /// Nothing else runs during a step.
    Never,
    /// Their requests share a queue with those of the log.
    Disk(Arc<DiskBudget>),
    /// A bucket serves requests side by side, so jobs only leave the network and the CPU to a hurried flush.
    Bucket,
}

/// What all jobs share.
pub(super) struct Pace {
    stopped: Arc<AtomicBool>,
    hurried: Arc<AtomicBool>,
    yielding: Yielding,
    preference: FlushPreference,
}

/// The pace of one thread of a job.
#[derive(Clone)]
pub(super) struct Steps {
    stopped: Arc<AtomicBool>,
    hurried: Arc<AtomicBool>,
    yielding: Yielding,
    bytes: u64,
    /// What a flush has written since it last made way for the log.
    written_bytes: u64,
    /// Producers wait for this job when the tail is full.
    is_flush: bool,
}

impl Pace {
    pub(super) fn new(reader: &LogReader, threads: bool) -> Pace {
        let yielding = match reader.disk_budget() {
            _ if !threads => Yielding::Never,
            Some(budget) => Yielding::Disk(budget),
            None => Yielding::Bucket,
        };
        let preference = FlushPreference::default();
        Pace { stopped: Arc::default(), hurried: Arc::default(), yielding, preference }
    }

    /// Jobs end at their next step.
    pub(super) fn stop(&self) {
        self.stopped.store(true, Relaxed);
        self.prefer_flush(false);
    }

    /// The tail is so full that a flush does not yield.
    pub(super) fn set_hurried(&self, hurried: bool) {
        self.hurried.store(hurried, Relaxed);
    }

    /// Adapts the pace to how full the tail is.
    pub(super) fn follow_tail(&mut self, now: Millis, fill: TailFill, is_flushing: bool) {
        self.set_hurried(fill > TailFill::HURRIED);
        let was_active = self.preference.is_active;
        self.preference.update(now, fill, is_flushing);
        if self.preference.is_active != was_active {
            self.prefer_flush(self.preference.is_active);
        }
    }

    fn prefer_flush(&self, is_preferred: bool) {
        if let Yielding::Disk(budget) = &self.yielding {
            budget.prefer_flush(is_preferred);
        }
    }

    /// The pace of a job that begins now.
    pub(super) fn begin(&self, is_flush: bool) -> Steps {
        Steps {
            stopped: Arc::clone(&self.stopped),
            hurried: Arc::clone(&self.hurried),
            yielding: self.yielding.clone(),
            bytes: 0,
            written_bytes: 0,
            is_flush,
        }
    }
}

impl Steps {
    /// Notes that `bytes` were read or written, and pauses if more urgent work needs the storage.
    ///
    /// # Errors
    /// The broker stops.
    pub(super) fn step(&mut self, bytes: u64) -> Result<(), JobError> {
        self.bytes += bytes;
        if self.bytes < STEP {
            return Ok(());
        }
        let bytes = std::mem::take(&mut self.bytes);
        self.check()?;
        match &self.yielding {
            Yielding::Disk(budget) if self.is_flush => budget.note_flushed(bytes),
            Yielding::Disk(budget) => budget.spend(bytes),
            Yielding::Bucket if !self.is_flush && self.hurried.load(Relaxed) => {
                std::thread::sleep(PAUSE_FOR_FLUSH)
            }
            Yielding::Bucket | Yielding::Never => {}
        }
        Ok(())
    }

    /// Like [`Steps::step`], for bytes that were copied out of the tail. On a disk, a flush that isn't hurried also
    /// makes way for a congested log.
    pub(super) fn step_after_copy(&mut self, bytes: u64) -> Result<(), JobError> {
        self.written_bytes += bytes;
        if self.written_bytes >= STEP {
            let written_bytes = std::mem::take(&mut self.written_bytes);
            if let Yielding::Disk(budget) = &self.yielding
                && self.is_flush
                && !self.is_hurried()
            {
                budget.spend_on_flush(written_bytes);
            }
        }
        self.step(bytes)
    }

    /// The budget for the reads of a scan, which run ahead of the job's steps.
    pub(super) fn budget(&self) -> Option<Arc<DiskBudget>> {
        match &self.yielding {
            Yielding::Disk(budget) if !self.is_flush => Some(Arc::clone(budget)),
            _ => None,
        }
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

/// Decides when the flush gets a disk ahead of the other jobs.
#[derive(Default)]
struct FlushPreference {
    behind_since: Option<Millis>,
    is_active: bool,
}

impl FlushPreference {
    fn update(&mut self, now: Millis, fill: TailFill, is_flushing: bool) {
        if fill <= TailFill::BEHIND {
            self.behind_since = None;
        } else if is_flushing {
            self.behind_since.get_or_insert(now);
        }
        self.is_active =
            is_flushing && self.behind_since.is_some_and(|since| now.since(since) < MAX_PREFERENCE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_is_preferred_for_the_first_minute_in_which_it_is_behind() {
        let mut preference = FlushPreference::default();
        for (seconds, fill, is_flushing, expected, situation) in [
            (0, 300, true, false, "it keeps up"),
            (1, 450, false, false, "a quiet log is not due yet"),
            (100, 500, true, true, "it begins late"),
            (130, 800, false, false, "between two jobs"),
            (159, 800, true, true, "still behind"),
            (160, 800, true, false, "a lasting overload"),
            (170, 300, true, false, "it has caught up"),
            (171, 400, true, true, "behind again"),
        ] {
            preference.update(Millis(seconds * 1000), TailFill(fill), is_flushing);
            assert_eq!(preference.is_active, expected, "{situation}");
        }
    }
}
