//! Meters of what a client uses: a rate over time windows, and a bucket of tokens. Times are seconds since the broker
//! began.

use std::collections::VecDeque;
use std::time::Duration;

/// Time windows that a meter looks at: `quota.window.num` and `quota.window.size.seconds`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Windows {
    /// How many, the one that runs included.
    pub(crate) count: u32,
    /// Seconds of each.
    pub(crate) seconds: f64,
}

impl Windows {
    /// Seconds of all windows but the one that runs; at least one window.
    pub(crate) fn full_seconds(&self) -> f64 {
        f64::from(self.count.saturating_sub(1).max(1)) * self.seconds
    }

    /// One window.
    pub(crate) fn one(&self) -> Duration {
        Duration::from_secs_f64(self.seconds)
    }

    /// Seconds of all windows.
    fn all_seconds(&self) -> f64 {
        f64::from(self.count) * self.seconds
    }
}

/// Amounts over the last windows.
#[derive(Debug, Default)]
pub(crate) struct Rate {
    samples: VecDeque<Sample>,
}

#[derive(Debug)]
struct Sample {
    begun: f64,
    amount: f64,
}

impl Rate {
    /// Adds an amount.
    pub(crate) fn record(&mut self, amount: f64, windows: Windows, now: f64) {
        self.forget(windows, now);
        match self.samples.back_mut() {
            Some(last) if now - last.begun < windows.seconds => last.amount += amount,
            _ => self.samples.push_back(Sample { begun: now, amount }),
        }
    }

    /// Adds an amount unless the rate is above the limit then; returns how long it takes until the amount would fit.
    pub(crate) fn record_within(&mut self, amount: f64, limit: f64, windows: Windows, now: f64) -> Duration {
        self.record(amount, windows, now);
        let throttle = self.throttle(limit, windows, now);
        if !throttle.is_zero() {
            self.record(-amount, windows, now);
        }
        throttle
    }

    /// How long a client has to use nothing so that its rate falls to the limit, which is an amount a second.
    pub(crate) fn throttle(&mut self, limit: f64, windows: Windows, now: f64) -> Duration {
        self.forget(windows, now);
        let Some(oldest) = self.samples.front() else { return Duration::ZERO };
        let amount: f64 = self.samples.iter().map(|sample| sample.amount).sum();
        let elapsed = now - oldest.begun;
        let missing = f64::from(windows.count.saturating_sub(1)) - (elapsed / windows.seconds).floor();
        let span = elapsed + missing.max(0.0) * windows.seconds;
        if span <= 0.0 {
            return Duration::ZERO;
        }
        duration((amount - limit * span) / limit)
    }

    fn forget(&mut self, windows: Windows, now: f64) {
        while self.samples.front().is_some_and(|oldest| now - oldest.begun >= windows.all_seconds()) {
            self.samples.pop_front();
        }
    }
}

/// Tokens that flow in at the limit and are taken by what a client does.
#[derive(Debug)]
pub(crate) struct TokenBucket {
    tokens: f64,
    filled: f64,
}

impl TokenBucket {
    /// A full bucket.
    pub(crate) fn full(limit: f64, windows: Windows, now: f64) -> TokenBucket {
        TokenBucket { tokens: limit * windows.all_seconds(), filled: now }
    }

    /// Takes tokens if there are not less than none. There may be less than none afterwards.
    pub(crate) fn admit(&mut self, amount: f64, limit: f64, windows: Windows, now: f64) -> bool {
        self.fill(limit, windows, now);
        let admitted = self.tokens >= 0.0;
        if admitted {
            self.tokens -= amount;
        }
        admitted
    }

    /// Takes tokens, whether there are any or not.
    pub(crate) fn take(&mut self, amount: f64, limit: f64, windows: Windows, now: f64) {
        self.fill(limit, windows, now);
        self.tokens -= amount;
    }

    /// How long it takes until there are not less than none.
    pub(crate) fn throttle(&mut self, limit: f64, windows: Windows, now: f64) -> Duration {
        self.fill(limit, windows, now);
        duration(-self.tokens / limit)
    }

    fn fill(&mut self, limit: f64, windows: Windows, now: f64) {
        let flowed = (now - self.filled).max(0.0) * limit;
        self.tokens = (self.tokens + flowed).min(limit * windows.all_seconds());
        self.filled = now;
    }
}

/// Whole milliseconds, none for less than none.
fn duration(seconds: f64) -> Duration {
    Duration::from_millis((seconds.max(0.0) * 1000.0).round().min(f64::from(i32::MAX)) as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOWS: Windows = Windows { count: 11, seconds: 1.0 };

    #[test]
    fn q_20_a_rate_is_over_ten_full_windows_and_the_one_that_runs() {
        // Measured with Apache Kafka 4.4.0: three times 5093 bytes at 1000 bytes a second.
        let mut rate = Rate::default();
        let mut send = |now: f64| {
            rate.record(5093.0, WINDOWS, now);
            rate.throttle(1000.0, WINDOWS, now).as_millis()
        };
        assert_eq!(send(0.0), 0);
        assert_eq!(send(0.003), 183);
        assert_eq!(send(0.18), 5099);
    }

    #[test]
    fn q_20_what_was_used_is_forgotten_after_all_windows() {
        let mut rate = Rate::default();
        rate.record(1e6, WINDOWS, 0.0);
        assert_ne!(rate.throttle(1000.0, WINDOWS, 10.9), Duration::ZERO);
        assert_eq!(rate.throttle(1000.0, WINDOWS, 11.0), Duration::ZERO);
    }

    #[test]
    fn q_25_a_bucket_may_go_below_none_and_then_admits_nothing() {
        // Measured with Apache Kafka 4.4.0: rate 1, five topics of three partitions.
        let mut bucket = TokenBucket::full(1.0, WINDOWS, 0.0);
        let admitted: Vec<bool> = (0..5).map(|_| bucket.admit(3.0, 1.0, WINDOWS, 0.027)).collect();
        assert_eq!(admitted, [true, true, true, true, false]);
        assert_eq!(bucket.throttle(1.0, WINDOWS, 0.027).as_millis(), 1000);
        assert_eq!(bucket.throttle(1.0, WINDOWS, 0.054).as_millis(), 973);
        assert!(bucket.admit(1.0, 1.0, WINDOWS, 1.1));
    }
}
