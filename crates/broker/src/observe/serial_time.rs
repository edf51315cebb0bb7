//! Measures the work that only one thread at a time can do. It limits what more cores can add.

use super::metrics::{Counter, SerialTimes};
use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, Instant};

/// The CPU clock of a thread costs a system call, so it is read in one of this many turns. They are chosen at random,
/// because turns follow patterns.
const SAMPLE_INTERVAL: u64 = 16;

/// Measures the turns of one state machine.
pub(crate) struct TurnMeter(fastrand::Rng);

/// Measures one turn.
pub(crate) struct TurnTimer {
    begun: Instant,
    /// The thread's CPU clock at the beginning, if the turn is in the sample.
    cpu_nanos: Option<u64>,
}

impl TurnMeter {
    pub(crate) fn new() -> TurnMeter {
        TurnMeter(fastrand::Rng::with_seed(0))
    }

    pub(crate) fn begin(&mut self) -> TurnTimer {
        let cpu_nanos = (self.0.u64(..SAMPLE_INTERVAL) == 0).then(thread_cpu_nanos);
        TurnTimer { begun: Instant::now(), cpu_nanos }
    }
}

impl TurnTimer {
    pub(crate) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(crate) fn end(self, times: &SerialTimes) {
        let held_nanos = self.elapsed().as_nanos() as u64;
        times.lock_held_nanos.add(held_nanos);
        if let Some(before) = self.cpu_nanos {
            // What exceeds the duration of the turn is the cost of reading the clock.
            let cpu_nanos = thread_cpu_nanos().saturating_sub(before).min(held_nanos);
            times.lock_cpu_nanos.add(cpu_nanos * SAMPLE_INTERVAL);
        }
    }
}

/// Adds the CPU time that `work` takes on this thread to a counter.
pub(crate) fn count_cpu(nanos: &Counter, work: impl FnOnce()) {
    let before = thread_cpu_nanos();
    work();
    nanos.add(thread_cpu_nanos().saturating_sub(before));
}

fn thread_cpu_nanos() -> u64 {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).map_or(0, |time| time.as_nanos() as u64)
}
