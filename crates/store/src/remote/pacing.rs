//! Decides when a group that is not full may overlap the slots in flight (decision 56).
//!
//! Slots that begin together also end together, and the next group would then wait for a whole write. So overlapping
//! slots are spread evenly over the duration of a write.

use ottla_disk_format::slots::PutBudget;
use std::time::Duration;

/// How many slots begin during one write, at most. A group then waits for at most this fraction of a write.
const BUCKET_OVERLAP: u32 = 6;
/// A database is limited by CPU time, not by its latency, so it gets fewer and larger slots.
const DATABASE_OVERLAP: u32 = 3;
/// A longer write is a stall, and says nothing about the next one.
const LONGEST_WRITE: Duration = Duration::from_millis(500);

/// What limits the overlapping slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacingRule {
    /// The operator has set the budget. Nothing else counts.
    GivenBudget,
    /// The budget holds unless a client waits for the group and can send no more.
    Bucket,
    /// Slots cost no money, so there is no budget.
    Database,
}

#[derive(Debug)]
pub(super) struct Pacing {
    rule: PacingRule,
    budget: PutBudget,
    last_begin: Duration,
    /// A moving average; none before the first write has ended.
    write_time: Option<Duration>,
    /// How many of the next groups ignore the budget.
    expedited_groups: u8,
}

impl Pacing {
    pub(super) fn new(rule: PacingRule, puts_per_second: u32) -> Pacing {
        let budget = PutBudget::new(puts_per_second);
        Pacing { rule, budget, last_begin: Duration::ZERO, write_time: None, expedited_groups: 0 }
    }

    /// The time until the next group may begin.
    pub(super) fn delay(&self, now: Duration) -> Duration {
        let spacing = |overlap: u32| (self.last_begin + self.write_time() / overlap).saturating_sub(now);
        match self.rule {
            PacingRule::GivenBudget => self.budget.delay(now),
            PacingRule::Bucket if self.expedited_groups > 0 => spacing(BUCKET_OVERLAP),
            PacingRule::Bucket => spacing(BUCKET_OVERLAP).max(self.budget.delay(now)),
            PacingRule::Database => spacing(DATABASE_OVERLAP),
        }
    }

    pub(super) fn write_time(&self) -> Duration {
        self.write_time.unwrap_or_default()
    }

    /// Covers two groups, because the open one may begin before the client's records are appended.
    pub(super) fn expedite(&mut self) {
        self.expedited_groups = 2;
    }

    pub(super) fn begin(&mut self, now: Duration) {
        self.last_begin = now;
        self.budget.take(now);
        self.expedited_groups = self.expedited_groups.saturating_sub(1);
    }

    pub(super) fn finish(&mut self, took: Duration) {
        // One slow write moves the average by an eighth at most.
        let average = |old: Duration| (old * 7 + took.min(old * 2)) / 8;
        let known = self.write_time.filter(|old| !old.is_zero());
        self.write_time = Some(known.map_or(took, average).min(LONGEST_WRITE));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Writes take `write_time`. The last one began at time zero, and used up the budget.
    fn exhausted(rule: PacingRule, write_time: Duration) -> Pacing {
        let mut pacing = Pacing::new(rule, 10);
        for _ in 0..20 {
            pacing.begin(Duration::ZERO);
            pacing.finish(write_time);
        }
        pacing
    }

    #[test]
    fn a_waiting_client_lifts_the_budget_for_two_groups() {
        let mut pacing = exhausted(PacingRule::Bucket, 60 * MS);
        assert_eq!(pacing.delay(Duration::ZERO), 100 * MS);
        pacing.expedite();
        assert_eq!(pacing.delay(Duration::ZERO), 10 * MS);
        pacing.begin(10 * MS);
        assert_eq!(pacing.delay(14 * MS), 6 * MS);
        pacing.begin(20 * MS);
        assert_eq!(pacing.delay(20 * MS), 100 * MS);
    }

    #[test]
    fn a_given_budget_is_the_only_limit() {
        let mut pacing = exhausted(PacingRule::GivenBudget, 60 * MS);
        pacing.expedite();
        assert_eq!(pacing.delay(Duration::ZERO), 100 * MS);
        pacing.begin(1000 * MS);
        assert_eq!(pacing.delay(1000 * MS), Duration::ZERO);
    }

    #[test]
    fn a_burst_within_the_budget_is_spread_too() {
        let mut pacing = exhausted(PacingRule::Bucket, 60 * MS);
        pacing.begin(1000 * MS);
        assert_eq!(pacing.delay(1000 * MS), 10 * MS);
    }

    #[test]
    fn a_database_has_no_budget_and_a_stall_hardly_delays_later_groups() {
        let mut pacing = exhausted(PacingRule::Database, Duration::from_micros(960));
        assert_eq!(pacing.delay(Duration::ZERO), Duration::from_micros(320));
        pacing.finish(5000 * MS);
        assert_eq!(pacing.delay(Duration::ZERO), Duration::from_micros(360));
    }
}
