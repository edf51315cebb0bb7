//! What a client has reported, and the pauses in it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

pub(super) const PARTITIONS: u32 = 3;
/// The pause of an activity that has not resumed.
pub(super) const NEVER: Duration = Duration::MAX;
/// Every activity repeats once per second, so one that has been silent for this long at the end has not resumed.
const MAX_FINAL_SILENCE: Duration = Duration::from_secs(15);

/// The longest pause of each activity, in any partition.
pub(super) type Pauses = BTreeMap<&'static str, Duration>;

/// The times of each line that a client has printed.
#[derive(Clone, Default)]
pub(super) struct Progress(Arc<Mutex<BTreeMap<String, Vec<Instant>>>>);

impl Progress {
    pub(super) fn listener(&self) -> impl FnMut(&str) + Send + use<> {
        let progress = self.clone();
        move |line| progress.lock().entry(line.to_owned()).or_default().push(Instant::now())
    }

    /// Whether every activity has succeeded once.
    pub(super) fn is_working(&self) -> bool {
        let mut lines =
            self.repeated_lines().into_iter().flat_map(|(_, lines)| lines).chain(by_partition("early"));
        lines.all(|line| self.lock().contains_key(&line))
    }

    /// `fed` is the time at which the quiet topic was given its late records.
    pub(super) fn pauses(&self, watch: Range<Instant>, fed: Instant) -> Pauses {
        let repeated = self.repeated_lines();
        let seen = self.lock();
        let times = |line: &String| seen.get(line).map_or(&[][..], Vec::as_slice);
        let longest = |lines: Vec<String>| lines.iter().map(|line| longest_pause(times(line), &watch)).max();
        let delay =
            |line: &String| times(line).first().map_or(NEVER, |time| time.saturating_duration_since(fed));
        let quiet = ("quiet", by_partition("late").iter().map(delay).max());
        let all = repeated.into_iter().map(|(activity, lines)| (activity, longest(lines))).chain([quiet]);
        all.map(|(activity, pause)| (activity, pause.unwrap_or(NEVER))).collect()
    }

    /// The activities that repeat, each with its lines.
    fn repeated_lines(&self) -> Vec<(&'static str, Vec<String>)> {
        let mut activities = Vec::from(["produce", "busy"].map(|word| (word, by_partition(word))));
        activities.push(("admin", vec!["admin".to_owned()]));
        if !self.lock().contains_key("no-transactions") {
            activities.push(("transaction", vec!["transaction".to_owned()]));
        }
        activities
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Instant>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn by_partition(word: &str) -> Vec<String> {
    (0..PARTITIONS).map(|partition| format!("{word} {partition}")).collect()
}

fn longest_pause(times: &[Instant], watch: &Range<Instant>) -> Duration {
    let mut longest = Duration::ZERO;
    let mut previous = watch.start;
    for time in times.iter().filter(|time| watch.contains(*time)) {
        longest = longest.max(*time - previous);
        previous = *time;
    }
    let final_silence = watch.end - previous;
    if final_silence > MAX_FINAL_SILENCE { NEVER } else { longest.max(final_silence) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_counts_wherever_it_lies_in_the_watch() {
        let origin = Instant::now();
        let at = |seconds| origin + Duration::from_secs(seconds);
        let pause = |seconds: &[u64]| {
            longest_pause(&seconds.iter().copied().map(at).collect::<Vec<_>>(), &(at(10)..at(50)))
        };
        assert_eq!(pause(&[0, 30, 40, 49]), Duration::from_secs(20));
        assert_eq!(pause(&[11, 12, 45, 49]), Duration::from_secs(33));
        assert_eq!(pause(&[11, 20, 30]), NEVER);
        assert_eq!(pause(&[0, 9]), NEVER);
    }
}
