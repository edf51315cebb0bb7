//! What a soak measures every ten seconds, and the figures of several samples together.

use super::latencies::Latencies;
use std::collections::BTreeMap;

pub(super) const JOB_KINDS: [&str; 5] = ["flush", "merge", "compaction", "reclaim", "erasure"];

/// A line of e2e/soak/statistics.go. The latencies cover one interval, the counters the whole run.
#[derive(Default, serde::Deserialize)]
pub(super) struct Load {
    pub(super) seconds: f64,
    pub(super) latencies: Latencies,
    pub(super) produced_bytes: f64,
    pub(super) lag_bytes: f64,
    pub(super) commits: u64,
    pub(super) aborts: u64,
    pub(super) longest_transaction_millis: u64,
    pub(super) pipeline_errors: u64,
    pub(super) purges: u64,
    pub(super) purger_errors: u64,
    /// How often retention has moved the start of the bulk topic.
    pub(super) retentions: u64,
    /// How often the consumer that pauses has caught up.
    pub(super) catch_ups: u64,
    pub(super) longest_catch_up_millis: u64,
}

/// The state of the brokers. The counters cover the whole run.
#[derive(Default)]
pub(super) struct Brokers {
    /// One figure per node.
    pub(super) resident_bytes: Vec<f64>,
    pub(super) space_bytes: f64,
    pub(super) tail_bytes: f64,
    pub(super) debt_bytes: f64,
    pub(super) runs: f64,
    pub(super) quarantined_runs: f64,
    /// Written to the log and to data objects. For Apache Kafka, all that its process has written.
    pub(super) log_bytes: f64,
    pub(super) jobs: BTreeMap<&'static str, f64>,
    pub(super) job_bytes: BTreeMap<&'static str, f64>,
    pub(super) failed_jobs: f64,
    /// Produce requests that were throttled or waited for room in the tail.
    pub(super) delayed_requests: f64,
    pub(super) kills: usize,
}

impl Brokers {
    pub(super) fn job_count(&self, kind: &str) -> f64 {
        self.jobs.get(kind).copied().unwrap_or(0.0)
    }

    pub(super) fn written_bytes(&self) -> f64 {
        self.log_bytes + self.job_bytes.values().sum::<f64>()
    }
}

#[derive(Default)]
pub(super) struct Sample {
    pub(super) load: Load,
    pub(super) brokers: Brokers,
    /// Acknowledged since the previous sample.
    pub(super) bytes_per_second: f64,
}

impl Sample {
    pub(super) fn new(load: Load, brokers: Brokers, previous: Option<&Sample>) -> Sample {
        let bytes_per_second = rate(previous.map_or(&Load::default(), |sample| &sample.load), &load);
        Sample { load, brokers, bytes_per_second }
    }
}

/// In bytes per second.
pub(super) fn rate(from: &Load, to: &Load) -> f64 {
    (to.produced_bytes - from.produced_bytes) / (to.seconds - from.seconds)
}

pub(super) fn thirds(samples: &[Sample]) -> [&[Sample]; 3] {
    let (first, rest) = samples.split_at(samples.len() / 3);
    let (middle, last) = rest.split_at(rest.len() - first.len());
    [first, middle, last]
}

pub(super) fn latencies(samples: &[Sample]) -> Latencies {
    let mut all = Latencies::default();
    samples.iter().for_each(|sample| all.add(&sample.load.latencies));
    all
}

/// A flush holds up to 128 MiB while it runs. If it runs about half of the time, a median jumps by that much by chance.
pub(super) fn mean_resident_bytes(samples: &[Sample], node: usize) -> f64 {
    let sum: f64 = samples.iter().map(|sample| sample.brokers.resident_bytes[node]).sum();
    sum / samples.len().max(1) as f64
}
