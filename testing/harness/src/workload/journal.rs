//! What a client has reported, and when. e2e/workload/README.md lists the lines.

use super::{Activity, PARTITIONS};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The lines of one client. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Journal {
    lines: Arc<Mutex<Lines>>,
    has_grown: Arc<Condvar>,
}

#[derive(Default)]
struct Lines {
    /// By activity and partition. An activity without partitions uses the first one.
    successes: BTreeMap<(Activity, usize), Vec<Success>>,
    acknowledged_copies: Vec<String>,
    setbacks: Vec<Setback>,
    /// Records that the producer could not deliver, and lines without a meaning.
    failures: Vec<String>,
    has_flushed: bool,
    lacks_transactions: bool,
}

struct Success {
    time: Instant,
    value: Option<i64>,
    latency: Option<Duration>,
}

/// An error from which a worker of the pipeline has recovered, under the library's name for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Setback {
    /// The worker has repeated its transaction.
    Refused(String),
    /// The worker has needed a new producer.
    Fatal(String),
}

impl Lines {
    fn add(&mut self, line: &str, time: Instant) {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("flushed", _) => self.has_flushed = true,
            ("no-transactions", _) => self.lacks_transactions = true,
            ("acked", copy) => self.acknowledged_copies.push(copy.to_owned()),
            ("refused", error) => self.setbacks.push(Setback::Refused(error.to_owned())),
            ("fatal", error) => self.setbacks.push(Setback::Fatal(error.to_owned())),
            _ => match parse_success(line, time) {
                Some((key, success)) => self.successes.entry(key).or_default().push(success),
                None => self.failures.push(line.to_owned()),
            },
        }
    }

    /// The successes of an activity in each of its partitions.
    fn of(&self, activity: Activity) -> impl Iterator<Item = &[Success]> {
        (0..activity.partitions())
            .map(move |partition| self.successes.get(&(activity, partition)).map_or(&[][..], Vec::as_slice))
    }
}

fn parse_success(line: &str, time: Instant) -> Option<((Activity, usize), Success)> {
    let mut words = line.split(' ');
    let name = words.next()?;
    let activity = Activity::ALL.into_iter().find(|activity| activity.name() == name)?;
    let partition = words.next().map_or(Ok(0), str::parse).ok().filter(|number| *number < PARTITIONS)?;
    let value = words.next().and_then(|word| word.parse().ok());
    let latency = words.next().and_then(|word| word.parse().ok()).map(Duration::from_millis);
    Some(((activity, partition), Success { time, value, latency }))
}

impl Journal {
    pub(super) fn listener(&self) -> impl FnMut(&str) + Send + use<> {
        let journal = self.clone();
        move |line| {
            journal.lock().add(line, Instant::now());
            journal.has_grown.notify_all();
        }
    }

    /// When the activity had succeeded in every partition, counting only successes after `since`.
    pub(crate) fn has_succeeded(&self, activity: Activity, since: Instant) -> Option<Instant> {
        self.lock().of(activity).try_fold(since, |latest, successes| {
            let first = successes.get(successes.partition_point(|success| success.time < since))?;
            Some(latest.max(first.time))
        })
    }

    /// When the activity had reported this value in every partition.
    pub(crate) fn has_reported(&self, activity: Activity, value: i64) -> Option<Instant> {
        let first = |successes: &[Success]| Some(successes.iter().find(|one| one.value == Some(value))?.time);
        self.lock().of(activity).map(first).collect::<Option<Vec<_>>>()?.into_iter().max()
    }

    /// The longest time without a success of an activity, in any partition.
    pub(crate) fn longest_pause(&self, activity: Activity, watch: &Range<Instant>) -> Duration {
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

    /// The longest time from a send to its acknowledgement, of the producer's acknowledgements after `since`.
    pub(crate) fn slowest_acknowledgement(&self, since: Instant) -> Duration {
        let lines = self.lock();
        let recent = lines.of(Activity::Produce).flatten().filter(|success| success.time >= since);
        recent.filter_map(|success| success.latency).max().unwrap_or(Duration::MAX)
    }

    /// Waits for the next acknowledgement inside a transaction of the pipeline. Returns false if there is none in time.
    pub(crate) fn await_acknowledged_copy(&self, limit: Duration) -> bool {
        let lines = self.lock();
        let before = lines.acknowledged_copies.len();
        let wait = self
            .has_grown
            .wait_timeout_while(lines, limit, |lines| lines.acknowledged_copies.len() == before);
        wait.is_ok_and(|(_, wait)| !wait.timed_out())
    }

    pub(crate) fn setbacks(&self) -> Vec<Setback> {
        self.lock().setbacks.clone()
    }

    /// Each has the form `PARTITION VALUE`.
    pub(super) fn acknowledged_copies(&self) -> Vec<String> {
        self.lock().acknowledged_copies.clone()
    }

    /// The values that an activity has reported, by partition, in ascending order and without repetitions.
    pub(super) fn values(&self, activity: Activity) -> Vec<Vec<i64>> {
        let values = |successes: &[Success]| {
            let mut values: Vec<i64> = successes.iter().filter_map(|success| success.value).collect();
            values.sort_unstable();
            values.dedup();
            values
        };
        self.lock().of(activity).map(values).collect()
    }

    /// The partition and the value of each record that was acknowledged to the producer after `since`.
    pub(crate) fn produced_since(&self, since: Instant) -> Vec<(usize, i64)> {
        let mut produced = Vec::new();
        for (partition, successes) in self.lock().of(Activity::Produce).enumerate() {
            let recent = successes.iter().filter(|success| success.time >= since);
            produced.extend(recent.filter_map(|success| Some((partition, success.value?))));
        }
        produced
    }

    pub(super) fn has_flushed(&self) -> bool {
        self.lock().has_flushed
    }

    pub(super) fn lacks_transactions(&self) -> bool {
        self.lock().lacks_transactions
    }

    pub(crate) fn first_failure(&self) -> Option<String> {
        self.lock().failures.first().cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Lines> {
        self.lines.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_silent_partition_is_a_pause_and_keeps_the_activity_from_counting_as_successful() {
        let origin = Instant::now();
        let at = |seconds| origin + Duration::from_secs(seconds);
        let journal = Journal::default();
        for second in 0..30 {
            for line in ["admin", "consume 0", "consume 1", "consume 2"] {
                if second <= 10 || line != "consume 2" {
                    journal.lock().add(line, at(second));
                }
            }
        }
        let pause = |activity| journal.longest_pause(activity, &(at(5)..at(30))).as_secs();
        assert_eq!([Activity::Admin, Activity::Consume, Activity::Produce].map(pause), [1, 20, 25]);
        assert_eq!(journal.has_succeeded(Activity::Consume, at(10)), Some(at(10)));
        assert_eq!(journal.has_succeeded(Activity::Consume, at(11)), None);
    }

    #[test]
    fn a_value_counts_when_the_last_partition_has_reported_it() {
        let origin = Instant::now();
        let at = |seconds| origin + Duration::from_secs(seconds);
        let journal = Journal::default();
        for (second, line) in (0..).zip(["quiet 0 1", "quiet 2 1", "quiet 1 0"]) {
            journal.lock().add(line, at(second));
        }
        assert_eq!(journal.has_reported(Activity::Quiet, 1), None);
        journal.lock().add("quiet 1 1", at(7));
        journal.lock().add("quiet 0 1", at(9));
        assert_eq!(journal.has_reported(Activity::Quiet, 1), Some(at(7)));
    }
}
