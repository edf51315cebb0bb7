//! The clocks of the host. The steady clock begins with wall time and then runs evenly: timers are measured
//! by it, so a wall clock that is set back never disturbs their order. The wall clock is read anew for timestamps
//! and retention, so that a correction (NTP after the boot, a restored virtual machine, a suspend) arrives at once.

use ottla_store::ClockSkew;
use ottla_types::Millis;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Reads the wall clock: the time since the Unix epoch.
type WallClock = Box<dyn Fn() -> Duration + Send + Sync>;

/// The time that a test has skipped, which is added to both of a host's clocks. Clones share the value.
#[derive(Clone, Debug, Default)]
pub struct SkippedTime(Arc<AtomicU64>);

impl SkippedTime {
    /// Skips more time, and returns how much. The host notices when it runs next.
    pub fn add(&self, span: Duration) -> Millis {
        /// A thousand years: sums of times stay far from an overflow.
        const MAX_SPAN: Millis = Millis(1 << 45);
        let span = millis(span).min(MAX_SPAN);
        self.0.fetch_add(span.0.unsigned_abs(), Relaxed);
        span
    }

    fn get(&self) -> Duration {
        Duration::from_millis(self.0.load(Relaxed))
    }
}

/// Both clocks.
pub(super) struct Clock {
    started: Instant,
    epoch: Duration,
    wall: WallClock,
    skipped: SkippedTime,
}

impl Clock {
    pub(super) fn start(skipped: SkippedTime) -> Clock {
        let wall = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Clock { skipped, ..Clock::with_wall(Box::new(wall)) }
    }

    /// Starts steady time at the object store's time if the wall clock is too far ahead of it. Otherwise the previous
    /// leader's open transactions would look older than they are, and time out.
    pub(super) fn not_ahead_of_store(self, skew: Option<ClockSkew>) -> Clock {
        let lead = skew.filter(|skew| skew.is_excessive()).and_then(|skew| u64::try_from(skew.millis).ok());
        Clock { epoch: self.epoch.saturating_sub(Duration::from_millis(lead.unwrap_or(0))), ..self }
    }

    fn with_wall(wall: WallClock) -> Clock {
        Clock { started: Instant::now(), epoch: wall(), wall, skipped: SkippedTime::default() }
    }

    /// Steady time, in milliseconds since the Unix epoch. It is based on the wall clock at startup, and never goes
    /// backwards while the process runs.
    pub(super) fn now(&self) -> Millis {
        millis(self.epoch + self.started.elapsed() + self.skipped.get())
    }

    /// How far the wall clock is ahead of steady time; negative if it is behind.
    pub(super) fn wall_offset(&self, now: Millis) -> Millis {
        millis((self.wall)() + self.skipped.get()).since(now)
    }
}

/// Decides which changes of the wall clock the state machine sees. A leader has three clocks: its wall clock, its
/// steady clock and the store's. The wall clock counts only while one of the other two agrees with it (C-21).
#[derive(Debug, Default)]
pub(super) struct ConfirmedOffset(Millis);

impl ConfirmedOffset {
    /// The offset to use in place of [`Clock::wall_offset`]. `skew` returns `None` unless an object store reports its
    /// time.
    #[inline]
    pub(super) fn choose(&mut self, offset: Millis, skew: impl FnOnce() -> Option<ClockSkew>) -> Millis {
        if !(ClockSkew { millis: offset.since(self.0).0 }).is_excessive() {
            return offset;
        }
        if !skew().is_some_and(ClockSkew::is_excessive) {
            self.0 = offset;
        }
        self.0
    }
}

fn millis(since_epoch: Duration) -> Millis {
    Millis(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn c_21_a_jump_of_the_wall_clock_counts_unless_the_store_contradicts_it() {
        const DAY: i64 = 86_400_000;
        let mut confirmed = ConfirmedOffset::default();
        let mut choose = |offset, skew: Option<i64>| {
            confirmed.choose(Millis(offset), || skew.map(|millis| ClockSkew { millis })).0
        };
        assert_eq!(choose(5, Some(DAY)), 5, "only the store's clock has jumped");
        assert_eq!(choose(8 * DAY, Some(8 * DAY)), 0);
        assert_eq!(choose(-DAY, Some(-DAY)), 0);
        assert_eq!(choose(DAY, Some(500)), DAY, "the machine was suspended");
        assert_eq!(choose(9 * DAY, Some(8 * DAY)), DAY);
        assert_eq!(choose(9 * DAY, None), 9 * DAY);
    }

    #[test]
    fn c_21_steady_time_does_not_begin_with_a_wall_clock_that_is_ahead_of_the_store() {
        for (skew, offset) in [(600_000, 600), (-600_000, 0), (20_000, 0)] {
            let clock = Clock::with_wall(Box::new(|| Duration::from_secs(1_000_000)));
            let clock = clock.not_ahead_of_store(Some(ClockSkew { millis: skew }));
            assert_eq!(1_000_000 - clock.epoch.as_secs(), offset);
        }
    }

    #[test]
    fn the_wall_clock_may_be_set_and_the_steady_clock_goes_on() {
        const DAY: u64 = 86_400_000;
        let wall = Arc::new(AtomicU64::new(400 * DAY));
        let read = Arc::clone(&wall);
        let clock = Clock::with_wall(Box::new(move || Duration::from_millis(read.load(Relaxed))));
        let mut last = clock.now();
        assert!(last >= Millis(400 * 86_400_000));
        for time in [400 * DAY, 765 * DAY, 765 * DAY + 5, 399 * DAY, 0] {
            wall.store(time, Relaxed);
            let now = clock.now();
            assert!(now >= last && now.since(last) < Millis(60_000), "steady");
            assert_eq!(now.after(clock.wall_offset(now)), Millis(time as i64), "read anew");
            last = now;
        }
    }
}
