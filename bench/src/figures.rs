//! The sample of one measurement, and the figures that are computed from samples.

use Formula::{Number, Quantile, Quotient};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The numbers of one measurement by name. `p50` and `p99` are microseconds, and `*_cpu` are seconds. A histogram has
/// the names `within_MICROSECONDS`, each with its count.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Sample(BTreeMap<String, f64>);

impl Sample {
    /// Reads the line `NAME=NUMBER NAME=NUMBER ...` of a load program.
    pub(crate) fn read(line: &str) -> Result<Sample, String> {
        let pair = |word: &str| {
            let (name, value) = word.split_once('=')?;
            Some((name.to_owned(), value.parse().ok().filter(|value: &f64| value.is_finite())?))
        };
        let pairs: Option<BTreeMap<String, f64>> = line.split_whitespace().map(pair).collect();
        match pairs {
            Some(pairs) if pairs.get("requests").is_some_and(|count| *count > 0.0) => Ok(Sample(pairs)),
            _ => Err(format!("a load program measured nothing: {line}")),
        }
    }

    /// Adds to a number, which begins at zero. JSON has no infinity, so a quotient by zero is left out.
    pub(crate) fn add(&mut self, name: &str, value: f64) {
        if value.is_finite() {
            *self.0.entry(name.to_owned()).or_default() += value;
        }
    }

    pub(crate) fn get(&self, name: &str) -> Option<f64> {
        self.0.get(name).copied()
    }

    /// One sample with the sum of each number.
    pub(crate) fn sum<'a>(samples: impl Iterator<Item = &'a Sample>) -> Sample {
        let mut sum = Sample::default();
        for (name, value) in samples.flat_map(|sample| &sample.0) {
            sum.add(name, *value);
        }
        sum
    }

    /// The microseconds within which this share of a histogram lies.
    fn quantile(&self, prefix: &str, share: f64) -> Option<f64> {
        let bucket = |name: &String| Some((name.strip_prefix(prefix)?.parse().ok()?, self.0[name]));
        let buckets: BTreeMap<u32, f64> = self.0.keys().filter_map(bucket).collect();
        let mut remaining = share * buckets.values().sum::<f64>();
        buckets.into_iter().find_map(|(micros, count)| {
            remaining -= count;
            (remaining <= 0.0).then_some(f64::from(micros))
        })
    }
}

/// A column of a report.
#[derive(Clone, Copy)]
pub(crate) struct Figure {
    pub(crate) title: &'static str,
    pub(crate) digits: usize,
    /// Whether its value over several rounds is that of the sum of their samples, and not the median.
    pub(crate) is_pooled: bool,
    formula: Formula,
    factor: f64,
}

#[derive(Clone, Copy)]
enum Formula {
    Number(&'static str),
    Quotient(&'static str, &'static str),
    /// The prefix of a histogram, and a share.
    Quantile(&'static str, f64),
}

impl Figure {
    const fn new(title: &'static str, digits: usize, formula: Formula, factor: f64) -> Figure {
        Figure { title, digits, is_pooled: matches!(formula, Quantile(..)), formula, factor }
    }

    const fn pooled(self) -> Figure {
        Figure { is_pooled: true, ..self }
    }

    pub(crate) fn of(self, sample: &Sample) -> Option<f64> {
        let value = match self.formula {
            Number(name) => sample.get(name)?,
            Quotient(name, by) => sample.get(name)? / sample.get(by).filter(|by| *by > 0.0)?,
            Quantile(prefix, share) => sample.quantile(prefix, share)?,
        };
        Some(value * self.factor)
    }
}

/// 10^6 bytes of batches a second.
pub(crate) const MEGABYTES: Figure = Figure::new("MB/s", 1, Quotient("bytes", "seconds"), 1e-6);
pub(crate) const REQUESTS: Figure = Figure::new("requests/s", 0, Quotient("requests", "seconds"), 1.0);
pub(crate) const TRANSACTIONS: Figure =
    Figure::new("transactions/s", 0, Quotient("transactions", "seconds"), 1.0);
pub(crate) const P50: Figure = Figure::new("p50, ms", 2, Number("p50"), 1e-3);
pub(crate) const P99: Figure = Figure::new("p99, ms", 2, Number("p99"), 1e-3);
/// Only transactions have its histogram.
pub(crate) const POOLED_P99: Figure =
    Figure::new("p99 of all rounds, ms", 2, Quantile("within_", 0.99), 1e-3);
pub(crate) const CPU_PER_GB: Figure =
    Figure::new("broker CPU, s/GB", 2, Quotient("broker_cpu", "bytes"), 1e9);
pub(crate) const ROWS_PER_CPU: Figure =
    Figure::new("rows/CPU-second", 0, Quotient("records", "relay_cpu"), 1.0);
pub(crate) const START: Figure = Figure::new("start, ms", 1, Number("start"), 1.0);

/// A report has the columns for which it has values.
pub(crate) const COLUMNS: &[Figure] = &[
    MEGABYTES,
    Figure::new("consumed, MB/s", 1, Quotient("consumed", "seconds"), 1e-6),
    Figure::new("records/s", 0, Quotient("records", "seconds"), 1.0),
    REQUESTS,
    TRANSACTIONS,
    P50,
    P99,
    Figure::new("p50 of all rounds, ms", 2, Quantile("within_", 0.5), 1e-3),
    POOLED_P99,
    Figure::new("commit call, p50, ms", 2, Quantile("commit_within_", 0.5), 1e-3),
    Figure::new("commit call, p99, ms", 2, Quantile("commit_within_", 0.99), 1e-3),
    CPU_PER_GB,
    ROWS_PER_CPU,
    Figure::new("broker CPU, us/request", 1, Quotient("broker_cpu", "requests"), 1e6),
    Figure::new("client CPU, s/GB", 2, Quotient("client_cpu", "bytes"), 1e9),
    Figure::new("broker CPU, us/transaction", 0, Quotient("broker_cpu", "transactions"), 1e6).pooled(),
    Figure::new("client CPU, us/transaction", 0, Quotient("client_cpu", "transactions"), 1e6).pooled(),
    Figure::new("bytes written / produced", 2, Quotient("written", "bytes"), 1.0),
    Figure::new("device bytes / byte", 2, Quotient("device_bytes", "bytes"), 1.0),
    Figure::new("written / byte", 2, Quotient("device_written", "bytes"), 1.0),
    Figure::new("read / byte", 2, Quotient("device_read", "bytes"), 1.0),
    Figure::new("operations/MB", 1, Quotient("operations", "bytes"), 1e6),
    Figure::new("small commit, p50, ms", 2, Number("small_p50"), 1e-3),
    Figure::new("small commit, p99, ms", 2, Number("small_p99"), 1e-3),
    Figure::new("space returned / deleted", 2, Quotient("returned", "bytes"), 1.0),
    Figure::new("whole segments freed after, s", 1, Number("freed_after"), 1.0),
    Figure::new("rate / on a fresh volume", 2, Quotient("fresh_seconds", "seconds"), 1.0),
    Figure::new("backup, operations/MB", 1, Quotient("backup_operations", "backup_bytes"), 1e6),
    Figure::new("bytes through PostgreSQL / produced", 3, Quotient("database_bytes", "bytes"), 1.0),
    Figure::new("PUTs/s", 0, Number("puts_per_second"), 1.0),
    Figure::new("PUTs/transaction", 2, Quotient("puts", "transactions"), 1.0),
    Figure::new("acknowledgement, p50, ms", 1, Number("ack_p50"), 1e-3),
    Figure::new("acknowledgement, p99, ms", 1, Number("ack_p99"), 1e-3),
    Figure::new("takeover, s", 2, Number("takeover"), 1.0),
    Figure::new("longest wait, s", 2, Number("longest_wait"), 1e-6),
    Figure::new("requests to the bucket, $ a month", 2, Quotient("dollars", "seconds"), 30.0 * 86_400.0),
    Figure::new("time, s", 2, Number("duration"), 1.0),
    Figure::new("clients turned away", 0, Number("failed"), 1.0),
    Figure::new("all groups resumed, s", 0, Number("resumed"), 1.0),
    Figure::new("groups rebalanced", 0, Number("rebalanced"), 1.0),
    Figure::new("bytes to replicas / produced", 3, Quotient("from_leader", "bytes"), 1.0),
    Figure::new("bytes between zones / produced", 3, Quotient("crossed", "bytes"), 1.0),
    Figure::new("estimated / counted", 2, Quotient("predicted", "crossed"), 1.0),
    Figure::new("leader CPU, s/GB", 1, Quotient("leader_cpu", "bytes"), 1e9),
    Figure::new("GETs", 0, Number("gets"), 1.0),
    Figure::new("GETs/GB", 0, Quotient("gets", "bytes"), 1e9),
    Figure::new("bytes downloaded / delivered", 2, Quotient("downloaded", "bytes"), 1.0),
    Figure::new("CPU of all processes, s/GB", 2, Quotient("machine_cpu", "bytes"), 1e9),
    Figure::new("producer's p99, ms", 0, Number("produce_p99"), 1e-3),
    Figure::new("producer's p99 / before", 2, Quotient("produce_p99", "produce_p99_before"), 1.0),
    Figure::new("tailing consumer's p99, ms", 0, Number("tail_p99"), 1e-3),
    Figure::new("tailing consumer's p99 / before", 2, Quotient("tail_p99", "tail_p99_before"), 1.0),
    START,
    Figure::new("resident memory, MiB", 1, Number("resident"), 1.0),
    Figure::new("peak memory, MiB", 1, Number("peak"), 1.0),
    Figure::new("broker's memory growth, MiB", 1, Number("broker_growth"), 1.0),
    Figure::new("program, MiB", 1, Number("program"), 1.0),
    Figure::new("raw scan, ms", 1, Number("scan_ms"), 1.0),
    Figure::new("start / raw scan", 2, Quotient("start", "scan_ms"), 1.0),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_no_result_is_refused() {
        for bad in ["", "requests=0 seconds=1", "requests=x", "seconds=1.0", "requests=1 other"] {
            assert!(Sample::read(bad).is_err(), "{bad}");
        }
    }
}
