//! Decides from the samples whether a soak has run long enough, and whether it has passed.

use super::sample::{self, Sample};
use super::subject::Target;
use super::{GB, MB, Options};

const MIN_KILLS: f64 = 4.0;
const MAX_P99_GROWTH: f64 = 1.5;
/// From the middle third to the last. In the first third, caches fill and some kinds of jobs have not run yet.
const MAX_MEMORY_GROWTH: f64 = 1.1;
const MEMORY_NOISE_BYTES: f64 = 32.0 * MB;
/// Up to the default limit of its tail, Ottla accepts records faster than it can flush them.
const TAIL_LIMIT_BYTES: f64 = 512.0 * 1024.0 * 1024.0;

/// The bytes per second after the tail has filled, once the samples are enough to tell.
pub(super) fn sustained_rate(samples: &[Sample]) -> Option<f64> {
    let from = &samples.iter().find(|sample| sample.load.produced_bytes > TAIL_LIMIT_BYTES)?.load;
    let to = &samples.last()?.load;
    // The limit in bytes keeps a fast machine from filling its disk.
    let enough = to.seconds - from.seconds > 45.0 || to.produced_bytes - from.produced_bytes > 10.0 * GB;
    enough.then(|| sample::rate(from, to))
}

/// The minimums that the soak has not reached at this sample.
pub(super) fn shortfalls(options: &Options, sample: &Sample) -> Vec<String> {
    let Sample { load, brokers, .. } = sample;
    let repeats = options.repeats as f64;
    let minimums = [
        ("seconds", load.seconds, options.min_seconds()),
        ("MB", load.produced_bytes / MB, options.min_bytes() / MB),
        ("merges", brokers.job_count("merge"), if options.against == Target::Kafka { 0.0 } else { repeats }),
        ("compactions", brokers.job_count("compaction"), repeats),
        ("deletions by retention", load.retentions as f64, repeats),
        ("purges", load.purges as f64, repeats),
        ("commits", load.commits as f64, repeats),
        ("aborts", load.aborts as f64, repeats),
        ("catch-ups", load.catch_ups as f64, if options.pause_seconds() > 0.0 { repeats } else { 0.0 }),
        ("kills", brokers.kills as f64, if options.kill { MIN_KILLS } else { 0.0 }),
    ];
    let missed = minimums.into_iter().filter(|(_, reached, minimum)| reached < minimum);
    missed.map(|(what, reached, minimum)| format!("only {reached:.0} of {minimum:.0} {what}")).collect()
}

pub(super) fn failures(options: &Options, samples: &[Sample]) -> Vec<String> {
    let [_, _, .., last] = samples else { return vec!["fewer than three samples".to_owned()] };
    let mut failures = shortfalls(options, last);
    if samples.iter().any(|sample| sample.brokers.quarantined_runs > 0.0) {
        failures.push("a run was quarantined".to_owned());
    }
    if options.kill || options.against == Target::Kafka {
        return failures;
    }
    if last.load.pipeline_errors + last.load.purger_errors > 0 {
        failures.push("the pipeline or the purger received errors".to_owned());
    }
    let limit_millis = if options.against == Target::Cluster { 2000.0 } else { 1000.0 };
    let longest = sample::latencies(samples).millis(1.0);
    if longest > limit_millis {
        failures.push(format!("an acknowledgement took {longest:.0} ms, more than {limit_millis} ms"));
    }
    let thirds = sample::thirds(samples);
    let [early, _, late] = thirds.map(|third| sample::latencies(third).millis(0.99));
    if late > MAX_P99_GROWTH * early {
        failures.push(format!("p99 grew from {early:.1} ms in the first third to {late:.1} ms in the last"));
    }
    for node in 0..last.brokers.resident_bytes.len() {
        let [_, middle, late] = thirds.map(|third| sample::mean_resident_bytes(third, node));
        // A missing figure would lower the mean, and could hide growth.
        if samples.iter().any(|sample| sample.brokers.resident_bytes[node] <= 0.0) {
            failures.push(format!("the memory of node {} was not measured", node + 1));
        } else if late > MAX_MEMORY_GROWTH * middle + MEMORY_NOISE_BYTES {
            failures.push(format!(
                "the memory of node {} grew from {:.0} to {:.0} MB",
                node + 1,
                middle / MB,
                late / MB
            ));
        }
    }
    failures
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::soak::latencies::Latencies;
    use crate::soak::sample::{Brokers, Load};
    use clap::Parser;

    #[derive(Parser)]
    struct CommandLine {
        #[command(flatten)]
        options: Options,
    }

    fn healthy(third: u64) -> Sample {
        let load = Load {
            seconds: 600.0 * third as f64,
            latencies: Latencies([(10_000, 1000)].into()),
            produced_bytes: 7.0 * GB * third as f64,
            commits: third,
            aborts: third,
            purges: third,
            retentions: third,
            catch_ups: third,
            ..Load::default()
        };
        let jobs = [("merge", 2.0), ("compaction", 2.0)].into();
        Sample::new(load, Brokers { resident_bytes: vec![200.0 * MB; 2], jobs, ..Brokers::default() }, None)
    }

    /// The failures of a healthy soak after a change to its last third.
    fn verdict(flag: &str, change: impl FnOnce(&mut Sample)) -> String {
        let mut samples = [1, 2, 3].map(healthy);
        change(&mut samples[2]);
        failures(&CommandLine::parse_from(["soak", flag]).options, &samples).join("; ")
    }

    #[test]
    fn one_slow_acknowledgement_fails_by_the_limit_of_its_target() {
        let slow =
            |micros| move |last: &mut Sample| last.load.latencies.add(&Latencies([(micros, 1)].into()));
        assert_eq!(verdict("--against=disk", slow(1_000_000)), "");
        assert!(verdict("--against=disk", slow(1_001_000)).contains("took 1001 ms"));
        assert_eq!(verdict("--against=cluster", slow(2_000_000)), "");
        assert!(verdict("--against=cluster", slow(2_001_000)).contains("took 2001 ms"));
        assert_eq!(verdict("--against=cluster", |last| last.load.catch_ups = 1), "only 1 of 2 catch-ups");
        assert_eq!(verdict("--against=kafka", slow(9_000_000)), "");
        assert_eq!(verdict("--kill", slow(9_000_000)), "only 0 of 4 kills");
    }

    #[test]
    fn each_other_rule_fails_a_soak() {
        let expect = |words: &str, change: fn(&mut Sample)| {
            let verdict = verdict("--against=disk", change);
            assert!(verdict.contains(words), "expected {words:?} in {verdict:?}");
        };
        expect("p99 grew", |last| last.load.latencies.add(&Latencies([(15_100, 20)].into())));
        expect("node 2 grew", |last| last.brokers.resident_bytes[1] = 260.0 * MB);
        expect("not measured", |last| last.brokers.resident_bytes[0] = 0.0);
        expect("quarantined", |last| last.brokers.quarantined_runs = 1.0);
        expect("received errors", |last| last.load.pipeline_errors = 1);
        expect("0 of 2 merges; only 0 of 2 compactions", |last| last.brokers.jobs.clear());
        expect("1 of 2 deletions by retention", |last| last.load.retentions = 1);
        expect("19000 of 20000 MB", |last| last.load.produced_bytes = 19.0 * GB);
        expect("1790 of 1800 seconds", |last| last.load.seconds = 1790.0);
    }

    #[test]
    fn a_flush_that_runs_half_of_the_time_is_no_leak_and_hides_none() {
        let options = CommandLine::parse_from(["soak"]).options;
        let verdict = |leak_per_sample: f64| {
            let mut samples = Vec::new();
            for (third, flushing) in [(1, 23), (2, 25), (3, 33)] {
                for index in 0..60 {
                    let buffer = if index < flushing { 128.0 * MB } else { 0.0 };
                    let mut sample = healthy(third);
                    sample.brokers.resident_bytes[0] += buffer + leak_per_sample * samples.len() as f64;
                    samples.push(sample);
                }
            }
            failures(&options, &samples).join("; ")
        };
        assert_eq!(verdict(0.0), "");
        assert!(verdict(MB).contains("node 1 grew"));
    }

    #[test]
    fn the_sustained_rate_leaves_out_the_time_in_which_the_tail_fills() {
        let samples =
            [(10.0, 500.0), (20.0, 700.0), (40.0, 900.0), (70.0, 1200.0)].map(|(seconds, megabytes)| {
                let load = Load { seconds, produced_bytes: megabytes * MB, ..Load::default() };
                Sample { load, ..Sample::default() }
            });
        assert_eq!(sustained_rate(&samples[..3]), None);
        assert_eq!(sustained_rate(&samples), Some(10.0 * MB));
    }
}
