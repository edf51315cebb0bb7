//! Measures the work that only one thread at a time can do. It limits what more cores can add.

use super::metrics::{Counter, SerialTimes};
use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, Instant};

/// The CPU clock of a thread costs a system call, so it is read in one of this many turns. They are chosen at random,
/// because turns follow patterns.
const SAMPLE_INTERVAL: u64 = 64;
/// If that call takes longer, the system has used it to run another thread.
const UNDISTURBED_CALL: Duration = Duration::from_micros(10);
/// After this many slow calls in a row, the call is slow by itself, as in some sandboxes.
const MAX_SLOW_CALLS: u32 = 3;

/// Measures the turns of one state machine.
pub(crate) struct TurnMeter {
    random: fastrand::Rng,
    /// The number of turns for which the next sample stands; 0 if none is due.
    due: u64,
    slow_calls_in_a_row: u32,
}

/// Measures one turn.
pub(crate) struct TurnTimer {
    begun: Instant,
    /// The thread's CPU clock at the beginning, if `weight` is not 0.
    cpu_nanos: u64,
    /// The number of turns for which this one stands.
    weight: u64,
}

impl TurnMeter {
    pub(crate) fn new() -> TurnMeter {
        TurnMeter { random: fastrand::Rng::with_seed(0), due: 0, slow_calls_in_a_row: 0 }
    }

    pub(crate) fn begin(&mut self) -> TurnTimer {
        let locked = Instant::now();
        if !self.is_sample_due() {
            return TurnTimer { begun: locked, cpu_nanos: 0, weight: 0 };
        }
        let cpu_nanos = thread_cpu_nanos();
        let begun = Instant::now();
        TurnTimer { begun, cpu_nanos, weight: self.take_weight(begun - locked) }
    }

    fn is_sample_due(&mut self) -> bool {
        if self.random.u64(..SAMPLE_INTERVAL) == 0 {
            self.due += SAMPLE_INTERVAL;
        }
        self.due > 0
    }

    /// Messages pile up while the holder of the lock does not run. Such a turn is long because it is in the sample, so
    /// it stands only for itself.
    fn take_weight(&mut self, call: Duration) -> u64 {
        self.slow_calls_in_a_row =
            if call > UNDISTURBED_CALL { self.slow_calls_in_a_row.saturating_add(1) } else { 0 };
        let weight = if (1..=MAX_SLOW_CALLS).contains(&self.slow_calls_in_a_row) { 1 } else { self.due };
        self.due -= weight;
        weight
    }
}

impl TurnTimer {
    pub(crate) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(crate) fn end(self, times: &SerialTimes) {
        let held_nanos = self.elapsed().as_nanos() as u64;
        times.lock_held_nanos.add(held_nanos);
        if self.weight > 0 {
            // What exceeds the duration of the turn is the cost of reading the clock.
            let cpu_nanos = thread_cpu_nanos().saturating_sub(self.cpu_nanos).min(held_nanos);
            // One long turn in the sample must not make the estimate exceed the duration of all turns.
            let most = times.lock_held_nanos.get().saturating_sub(times.lock_cpu_nanos.get());
            times.lock_cpu_nanos.add(most.min(cpu_nanos * self.weight));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_always_slow_is_not_read_more_often() {
        let mut meter = TurnMeter::new();
        let mut samples = 0;
        for _ in 0..1000 * SAMPLE_INTERVAL {
            if meter.is_sample_due() {
                samples += 1;
                meter.take_weight(2 * UNDISTURBED_CALL);
            }
        }
        assert!((900..1100).contains(&samples), "{samples}");
    }

    #[test]
    fn the_estimate_does_not_exceed_the_duration_of_all_turns() {
        let times = SerialTimes::default();
        let timer = TurnTimer { begun: Instant::now(), cpu_nanos: 0, weight: SAMPLE_INTERVAL };
        std::thread::sleep(Duration::from_micros(1));
        timer.end(&times);
        assert!((1..=times.lock_held_nanos.get()).contains(&times.lock_cpu_nanos.get()));
    }

    #[test]
    fn turns_that_the_sample_has_made_long_do_not_inflate_the_estimate() {
        let mut meter = TurnMeter::new();
        let mut samples = 0;
        let mut estimate = 0_u64;
        let mut truth = 0;
        for _ in 0..1_000_000 {
            let mut cost = 1;
            if meter.is_sample_due() {
                samples += 1;
                let is_disturbed = samples % 10 == 0;
                cost = if is_disturbed { 50 } else { 1 };
                estimate += cost * meter.take_weight(Duration::from_millis(is_disturbed.into()));
            }
            truth += cost;
        }
        assert!(estimate.abs_diff(truth) < truth / 20, "{estimate} for {truth}");
    }
}
