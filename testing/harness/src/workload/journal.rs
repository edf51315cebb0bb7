//! What a client has reported, and when.

use super::{ACTIVITIES, PARTITIONS};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The lines of one client. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Journal(Arc<Mutex<Lines>>);

#[derive(Default)]
struct Lines {
    /// By the position in [`ACTIVITIES`], and by partition.
    successes: [[Vec<Success>; PARTITIONS]; ACTIVITIES.len()],
    failures: Vec<String>,
    has_flushed: bool,
}

struct Success {
    time: Instant,
    value: Option<i64>,
    latency: Option<Duration>,
}

impl Lines {
    fn add(&mut self, line: &str, time: Instant) {
        if line == "flushed" {
            self.has_flushed = true;
        } else if self.add_success(line, time).is_none() {
            self.failures.push(line.to_owned());
        }
    }

    fn add_success(&mut self, line: &str, time: Instant) -> Option<()> {
        let mut words = line.split(' ');
        let activity = index_of(words.next()?)?;
        let partition: usize = words.next()?.parse().ok()?;
        let value = words.next().and_then(|word| word.parse().ok());
        let latency = words.next().and_then(|word| word.parse().ok()).map(Duration::from_millis);
        self.successes[activity].get_mut(partition)?.push(Success { time, value, latency });
        Some(())
    }

    fn of(&self, activity: &str) -> &[Vec<Success>; PARTITIONS] {
        let Some(index) = index_of(activity) else { unreachable!("{activity} is no activity") };
        &self.successes[index]
    }
}

fn index_of(activity: &str) -> Option<usize> {
    ACTIVITIES.iter().position(|known| *known == activity)
}

impl Journal {
    pub(super) fn listener(&self) -> impl FnMut(&str) + Send + use<> {
        let journal = self.clone();
        move |line| journal.lock().add(line, Instant::now())
    }

    pub(super) fn has_worked(&self, since: Instant) -> Option<Instant> {
        let lines = self.lock();
        lines.successes.iter().flatten().try_fold(since, |latest, successes| {
            let first = successes.get(successes.partition_point(|success| success.time < since))?;
            Some(latest.max(first.time))
        })
    }

    pub(super) fn longest_pause(&self, activity: &str, watch: &Range<Instant>) -> Duration {
        let mut longest = Duration::ZERO;
        for successes in self.lock().of(activity) {
            let times = successes.iter().map(|success| success.time).filter(|time| watch.contains(time));
            let mut previous = watch.start;
            for time in times.chain([watch.end]) {
                longest = longest.max(time - previous);
                previous = time;
            }
        }
        longest
    }

    pub(super) fn slowest_acknowledgement(&self, since: Instant) -> Duration {
        let lines = self.lock();
        let recent = lines.of("produce").iter().flatten().filter(|success| success.time >= since);
        recent.filter_map(|success| success.latency).max().unwrap_or(Duration::MAX)
    }

    /// The values that an activity has reported, by partition.
    pub(super) fn values(&self, activity: &str) -> [Vec<i64>; PARTITIONS] {
        let values =
            |successes: &Vec<Success>| successes.iter().filter_map(|success| success.value).collect();
        self.lock().of(activity).each_ref().map(values)
    }

    pub(super) fn has_flushed(&self) -> bool {
        self.lock().has_flushed
    }

    pub(super) fn first_failure(&self) -> Option<String> {
        self.lock().failures.first().cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_silent_partition_is_a_pause_and_keeps_the_client_from_counting_as_working() {
        let origin = Instant::now();
        let at = |seconds| origin + Duration::from_secs(seconds);
        let journal = Journal::default();
        for second in 0..30 {
            for (activity, partition) in
                ACTIVITIES.iter().flat_map(|name| (0..PARTITIONS).map(move |one| (name, one)))
            {
                if second <= 10 || (*activity, partition) != ("consume", 2) {
                    journal.lock().add(&format!("{activity} {partition}"), at(second));
                }
            }
        }
        let pause = |activity| journal.longest_pause(activity, &(at(5)..at(30))).as_secs();
        assert_eq!(ACTIVITIES.map(pause), [1, 20, 1]);
        assert_eq!((journal.has_worked(at(10)), journal.has_worked(at(11))), (Some(at(10)), None));
    }
}
