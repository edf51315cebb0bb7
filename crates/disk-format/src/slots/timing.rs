//! The leader's lease, and the rate of its writes. Times are those of one node's steady clock.

use std::collections::BTreeMap;
use std::time::Duration;

/// The times on which all nodes of a cluster agree. They follow from the store of the slots.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    lease: Duration,
    /// How long after reading the last slot a follower may claim. The leader's lease has then ended, even if the rates
    /// of the two clocks differ by a tenth (C-17).
    pub takeover_after: Duration,
    /// The longest pause of an idle leader that keeps its lease.
    pub max_heartbeat: Duration,
}

impl Timing {
    /// Each heartbeat costs money.
    pub const BUCKET: Timing = Timing::of_millis(2000, 1500);
    /// Heartbeats are free and fast.
    pub const DATABASE: Timing = Timing::of_millis(700, 200);

    /// How often the leader of a WAL writes a bundle to the bucket, which also shows that it lives (C-44).
    pub const BUNDLE_INTERVAL: Duration = Duration::from_secs(3);
    /// For this long after it has begun a bundle, no node on a copy of the WAL can have claimed the bucket.
    pub const BUNDLE_LEASE: Duration = Duration::from_secs(4);
    /// How long a node that has never seen the leader write to its WAL waits for such a bundle (C-45).
    pub const BUNDLE_SILENCE: Duration = Duration::from_secs(5);

    const fn of_millis(lease: u64, max_heartbeat: u64) -> Timing {
        Timing {
            lease: Duration::from_millis(lease),
            takeover_after: Duration::from_millis(lease + lease / 10),
            max_heartbeat: Duration::from_millis(max_heartbeat),
        }
    }
}

const PUT_BURST: u32 = 20;

/// The time during which no other node can lead. It is measured from the first attempt of the last slot in the durable
/// prefix, because no follower can have read that slot earlier (C-16).
#[derive(Debug)]
pub struct Lease {
    length: Duration,
    expires: Duration,
    /// By position: the time of the first attempt, and whether the slot is written.
    in_flight: BTreeMap<u64, (Duration, bool)>,
}

impl Lease {
    /// It does not hold before the first slot is written.
    pub fn new(timing: Timing) -> Lease {
        Lease { length: timing.lease, expires: Duration::ZERO, in_flight: BTreeMap::new() }
    }

    /// Call this before the first attempt for a slot.
    pub fn begin(&mut self, position: u64, now: Duration) {
        self.in_flight.insert(position, (now, false));
    }

    /// Call this when the slot is written.
    pub fn finish(&mut self, position: u64) {
        self.in_flight.entry(position).and_modify(|(_, is_written)| *is_written = true);
        while let Some(first) = self.in_flight.first_entry().filter(|first| first.get().1) {
            self.expires = first.remove().0 + self.length;
        }
    }

    /// Whether the leader may answer from its state without a write.
    pub fn holds(&self, now: Duration) -> bool {
        now < self.expires
    }

    /// For how long the oldest slot has been in flight.
    pub fn stall(&self, now: Duration) -> Duration {
        self.in_flight.values().next().map_or(Duration::ZERO, |(begun, _)| now.saturating_sub(*begun))
    }
}

/// A token bucket for writes that overlap other writes, because each request costs money.
#[derive(Debug)]
pub struct PutBudget {
    interval: Duration,
    /// When all tokens will be available again.
    full_at: Duration,
}

impl PutBudget {
    /// A budget with a burst of 20 writes.
    pub fn new(puts_per_second: u32) -> PutBudget {
        PutBudget { interval: Duration::from_secs(1) / puts_per_second.max(1), full_at: Duration::ZERO }
    }

    /// The time until a token is available.
    pub fn delay(&self, now: Duration) -> Duration {
        self.full_at.saturating_sub(now + self.interval * (PUT_BURST - 1))
    }

    /// Takes a token, or the part of one that is available.
    pub fn take(&mut self, now: Duration) {
        self.full_at = (self.full_at.max(now) + self.interval).min(now + self.interval * PUT_BURST);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn c_06_c_16_the_lease_follows_the_first_attempts_of_the_durable_prefix() {
        let mut lease = Lease::new(Timing::BUCKET);
        lease.begin(1, 100 * MS);
        lease.begin(2, 500 * MS);
        lease.finish(2);
        assert_eq!((lease.holds(600 * MS), lease.stall(600 * MS)), (false, 500 * MS));
        lease.finish(1);
        assert_eq!([2499, 2500].map(|now| lease.holds(now * MS)), [true, false]);
    }

    #[test]
    fn writes_are_limited_after_a_burst_and_leave_no_debt() {
        let mut budget = PutBudget::new(10);
        for number in 0..100 {
            assert_eq!(budget.delay(MS), if number < 20 { Duration::ZERO } else { 100 * MS });
            budget.take(MS);
        }
        assert_eq!(budget.delay(101 * MS), Duration::ZERO);
    }
}
