//! Logs every step that has held up requests for longer than a threshold (`ottla serve --stalls`). Like the log level,
//! the threshold belongs to the process.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// In microseconds; 0 if stalls are not logged.
static THRESHOLD: AtomicU64 = AtomicU64::new(0);

/// Logs the steps that take at least this long from now on; none for zero.
pub fn set_threshold(threshold: Duration) {
    THRESHOLD.store(u64::try_from(threshold.as_micros()).unwrap_or(u64::MAX), Relaxed);
}

/// Logs a delay if it reaches the threshold.
pub fn report(cause: &'static str, delay: Duration) {
    let threshold = THRESHOLD.load(Relaxed);
    if threshold > 0 && delay.as_micros() >= u128::from(threshold) {
        let thread = std::thread::current();
        tracing::warn!(cause, ms = delay.as_micros() as f64 / 1000.0, thread = thread.name(), "stall");
    }
}

/// Measures a step until it is dropped. Without a threshold it does not read the clock.
#[derive(Debug)]
pub struct StallTimer(Option<(&'static str, Instant)>);

impl StallTimer {
    /// Begins a step.
    #[inline]
    pub fn start(cause: &'static str) -> StallTimer {
        StallTimer((THRESHOLD.load(Relaxed) > 0).then(|| (cause, Instant::now())))
    }
}

impl Drop for StallTimer {
    #[inline]
    fn drop(&mut self) {
        if let Some((cause, begun)) = self.0 {
            report(cause, begun.elapsed());
        }
    }
}
