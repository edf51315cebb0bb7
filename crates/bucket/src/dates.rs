//! Reads the store's time from the `Date` headers of its responses. Each gateway stamps its own time, so a store may
//! have several clocks. This machine's clock counts as right while one of them agrees with it.

use crate::clock::ClockSkew;
use std::time::{Duration, SystemTime};

/// For this long, a date that agrees with this machine's clock outweighs later ones that don't.
const AGREEMENT_LIFETIME: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
struct Sample {
    date: SystemTime,
    /// By the steady clock.
    arrival: Duration,
}

impl Sample {
    fn date_at(self, now: Duration) -> SystemTime {
        self.date + now.saturating_sub(self.arrival)
    }

    fn agrees(self, now: Duration, wall: SystemTime) -> bool {
        !ClockSkew::between(wall, self.date_at(now)).is_excessive()
    }
}

/// In both methods, `now` is this machine's steady clock, and `wall` is its wall clock.
#[derive(Debug, Default)]
pub(crate) struct Dates {
    last: Option<Sample>,
    last_agreeing: Option<Sample>,
}

impl Dates {
    pub(crate) fn add(&mut self, date: SystemTime, now: Duration, wall: SystemTime) {
        let sample = Sample { date, arrival: now };
        self.last = Some(sample);
        if sample.agrees(now, wall) {
            self.last_agreeing = Some(sample);
        }
    }

    pub(crate) fn current(&self, now: Duration, wall: SystemTime) -> Option<SystemTime> {
        // The agreement is checked again, so that a jump of the wall clock shows at once.
        let is_valid =
            |sample: &Sample| now < sample.arrival + AGREEMENT_LIFETIME && sample.agrees(now, wall);
        Some(self.last_agreeing.filter(is_valid).or(self.last)?.date_at(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends one response per second, and returns the first second at which the clocks seem to differ.
    fn first_skew(store_error: impl Fn(u64) -> u64, own_error: impl Fn(u64) -> u64) -> Option<u64> {
        let mut dates = Dates::default();
        let time = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        (0..300).find(|&second| {
            let now = Duration::from_secs(second);
            let wall = time(second + own_error(second));
            dates.add(time(second + store_error(second)), now, wall);
            ClockSkew::between(wall, dates.current(now, wall).unwrap()).is_excessive()
        })
    }

    #[test]
    fn c_21_a_gateway_with_a_wrong_clock_is_ignored_and_a_jump_is_not() {
        let jump = |second| if second > 10 { 600 } else { 0 };
        assert_eq!(first_skew(|second| second % 3 * 60, |_| 0), None);
        assert_eq!(first_skew(|_| 0, jump), Some(11));
        assert_eq!(first_skew(jump, |_| 0), Some(70));
    }
}
