//! Measures which share of its time a pipeline waits for the steps inside its transactions.

use crate::symptom::Evidence;

const WINDOW_MS: i64 = 30_000;
/// With fewer commits, a single outage could explain the waiting.
const MIN_COMMITS: u32 = 10;
/// A longer wait is a stall, which early acknowledgements would not hide.
const MAX_WAIT_MS: i64 = 1000;

/// The waits of one transactional id in the current window.
#[derive(Debug, Default)]
pub(crate) struct StepWaits {
    since: Option<i64>,
    last_end: i64,
    waited_ms: i64,
    commits: u32,
}

impl StepWaits {
    /// Requests that were in flight together count once.
    pub(crate) fn add(&mut self, now: i64, wait_ms: i64) {
        if wait_ms <= MAX_WAIT_MS {
            self.since.get_or_insert(now - wait_ms);
            self.waited_ms += wait_ms.min(now - self.last_end).max(0);
            self.last_end = now;
        }
    }

    /// Call this when a transaction with offsets commits.
    pub(crate) fn judge_commit(&mut self, now: i64) -> Option<Evidence> {
        let within_ms = now - self.since?;
        self.commits += 1;
        if within_ms < WINDOW_MS || self.commits < MIN_COMMITS {
            return None;
        }
        let percent = 100 * std::mem::take(self).waited_ms / within_ms;
        (percent > 50).then_some(Evidence::StepWaits { percent, within_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs one transaction per period. Each step is given as its end time and how long it waited.
    fn percent(period_ms: i64, steps: &[(i64, i64)]) -> Option<i64> {
        let mut waits = StepWaits::default();
        (0..1000).map(|number| number * period_ms).find_map(|start| {
            steps.iter().for_each(|(end, wait)| waits.add(start + end, *wait));
            let Evidence::StepWaits { percent, .. } = waits.judge_commit(start + period_ms)? else {
                panic!()
            };
            Some(percent)
        })
    }

    #[test]
    fn only_a_pipeline_that_mostly_waits_is_noted() {
        assert_eq!(percent(150, &[(50, 50), (100, 50)]), Some(66));
        assert_eq!(percent(1000, &[(50, 50), (100, 50)]), None, "it is mostly idle");
        assert_eq!(percent(150, &[(50, 50), (50, 50), (55, 50)]), None, "its requests overlap");
        assert_eq!(percent(6000, &[(5000, 5000)]), None, "the log is stalled");
    }
}
