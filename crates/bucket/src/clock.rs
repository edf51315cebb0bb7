//! The clock of leases and retries, and the comparison of the wall clock with the store's.

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, SystemTime};

/// A monotonic clock that a simulation can replace.
pub trait Clock: std::fmt::Debug + Send + Sync {
    /// The time since an arbitrary moment. It includes the time during which the machine was suspended (C-16).
    fn now(&self) -> Duration;
    /// Blocks the calling thread.
    fn sleep(&self, span: Duration);
    /// The pause before a retry: at least `span`. Jitter keeps writers that failed together from retrying together.
    fn with_jitter(&self, span: Duration) -> Duration {
        span
    }
    /// The wall clock.
    fn wall(&self) -> SystemTime {
        SystemTime::now()
    }
}

/// How far a node's wall clock is ahead of the store's.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClockSkew {
    /// Negative if the node's clock is behind.
    pub millis: i64,
}

impl ClockSkew {
    /// The largest skew that a node may have (C-21).
    pub const MAX: ClockSkew = ClockSkew { millis: 30_000 };

    pub(crate) fn between(node: SystemTime, store: SystemTime) -> ClockSkew {
        let millis = |span: Duration| i64::try_from(span.as_millis()).unwrap_or(i64::MAX);
        ClockSkew {
            millis: node.duration_since(store).map_or_else(|behind| -millis(behind.duration()), millis),
        }
    }

    /// Whether one of the two clocks must be wrong.
    pub fn is_excessive(self) -> bool {
        self.millis.abs() > ClockSkew::MAX.millis
    }
}

impl std::fmt::Display for ClockSkew {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "this machine's clock differs from the store's by {} s", self.millis.abs() / 1000)
    }
}

/// The clock of the operating system.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock;

#[cfg(target_os = "linux")]
const COUNTS_SUSPENSION: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const COUNTS_SUSPENSION: ClockId = ClockId::Monotonic;

impl Clock for SystemClock {
    fn now(&self) -> Duration {
        let time = clock_gettime(COUNTS_SUSPENSION);
        Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec as u32)
    }

    fn sleep(&self, span: Duration) {
        std::thread::sleep(span);
    }

    fn with_jitter(&self, span: Duration) -> Duration {
        span.mul_f64(1.0 + fastrand::f64() / 4.0)
    }
}
