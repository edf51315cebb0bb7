//! The samples as text: progress lines, a CSV file and the summary.

use super::sample::{self, JOB_KINDS, Sample};
use super::{GB, MB};
use crate::files;
use std::io::Write;
use std::path::Path;

pub(super) fn progress(sample: &Sample) -> String {
    let Sample { load, brokers, bytes_per_second } = sample;
    format!(
        "{:4.0} s {:5.1} MB/s  p99 {:4.0} max {:4.0} ms  lag {:2.0} MB  RSS {} MB  space {:4.1} GB  tail {:3.0} MB  \
         debt {:.0} MB  runs {}  {}",
        load.seconds,
        bytes_per_second / MB,
        load.latencies.millis(0.99),
        load.latencies.millis(1.0),
        load.lag_bytes / MB,
        megabytes(&brokers.resident_bytes),
        brokers.space_bytes / GB,
        brokers.tail_bytes / MB,
        brokers.debt_bytes / MB,
        brokers.runs,
        jobs(sample),
    )
}

fn megabytes(figures: &[f64]) -> String {
    figures.iter().map(|bytes| format!("{:.0}", bytes / MB)).collect::<Vec<_>>().join("/")
}

fn jobs(sample: &Sample) -> String {
    let counts = JOB_KINDS.map(|kind| format!("{kind} {}", sample.brokers.job_count(kind)));
    format!("{}, retention {}", counts.join(", "), sample.load.retentions)
}

pub(super) fn append_csv(path: &Path, sample: &Sample) -> Result<(), String> {
    let Sample { load, brokers, bytes_per_second } = sample;
    let fixed = [
        ("seconds", load.seconds.round()),
        ("bytes_per_second", bytes_per_second.round()),
        ("p50_ms", load.latencies.millis(0.5)),
        ("p99_ms", load.latencies.millis(0.99)),
        ("p999_ms", load.latencies.millis(0.999)),
        ("max_ms", load.latencies.millis(1.0)),
        ("produced_bytes", load.produced_bytes),
        ("written_bytes", brokers.written_bytes()),
        ("lag_bytes", load.lag_bytes),
        ("space_bytes", brokers.space_bytes),
        ("tail_bytes", brokers.tail_bytes),
        ("debt_bytes", brokers.debt_bytes),
        ("runs", brokers.runs),
        ("delayed_requests", brokers.delayed_requests),
        ("retentions", load.retentions as f64),
        ("kills", brokers.kills as f64),
    ];
    let mut columns = fixed.map(|(name, value)| (name.to_owned(), value)).to_vec();
    columns.extend(JOB_KINDS.map(|kind| (format!("{kind}_jobs"), brokers.job_count(kind))));
    columns.extend(
        (1..).zip(&brokers.resident_bytes).map(|(node, bytes)| (format!("rss_bytes_{node}"), *bytes)),
    );
    if !path.exists() {
        let names: Vec<_> = columns.iter().map(|(name, _)| name.as_str()).collect();
        files::write(path, names.join(",") + "\n")?;
    }
    let values: Vec<_> = columns.iter().map(|(_, value)| value.to_string()).collect();
    writeln!(files::append(path)?, "{}", values.join(","))
        .map_err(|e| format!("cannot write {}: {e}", path.display()))
}

fn quantiles(samples: &[Sample]) -> String {
    if samples.is_empty() {
        return "no samples".to_owned();
    }
    let latencies = sample::latencies(samples);
    let [p50, p99, p999, max] = [0.5, 0.99, 0.999, 1.0].map(|quantile| latencies.millis(quantile));
    format!("p50 {p50:.1}, p99 {p99:.1}, p99.9 {p999:.1}, max {max:.1} ms")
}

pub(super) fn summary(samples: &[Sample]) -> Vec<String> {
    let Some(last @ Sample { load, brokers, .. }) = samples.last() else { return Vec::new() };
    let peak = |figure: &dyn Fn(&Sample) -> f64| samples.iter().map(figure).fold(0.0, f64::max);
    // A cold JVM would otherwise decide the comparison with Apache Kafka.
    let warm = &samples[samples.partition_point(|sample| sample.load.seconds.round() <= 60.0)..];
    let thirds = sample::thirds(samples);
    let [early, middle, late] = thirds.map(|third| sample::latencies(third).millis(0.99));
    let ratio = |bytes: f64| format!("{:.2}", bytes / load.produced_bytes);
    let mut writes = vec![format!("log {}", ratio(brokers.log_bytes))];
    writes.extend(brokers.job_bytes.iter().map(|(kind, bytes)| format!("{kind} {}", ratio(*bytes))));
    let mut lines = vec![
        format!("produced: {:.2} GB in {:.1} minutes", load.produced_bytes / GB, load.seconds / 60.0),
        format!("acknowledgements: {}", quantiles(samples)),
        format!("after the first minute: {}", quantiles(warm)),
        format!("p99 by thirds: {early:.1}/{middle:.1}/{late:.1} ms"),
        format!(
            "bytes written per byte produced: {} ({})",
            ratio(brokers.written_bytes()),
            writes.join(", ")
        ),
        format!("jobs: {}; failed {}", jobs(last), brokers.failed_jobs),
        format!("Produce requests that were throttled or waited: {}", brokers.delayed_requests),
        format!(
            "transactions: {} committed, {} aborted, {} errors, longest {} ms",
            load.commits, load.aborts, load.pipeline_errors, load.longest_transaction_millis
        ),
        format!("purges: {}; kills: {}", load.purges, brokers.kills),
        format!("peak space: {:.1} GB", peak(&|sample| sample.brokers.space_bytes) / GB),
        format!("peak consumer lag: {:.0} MB", peak(&|sample| sample.load.lag_bytes) / MB),
    ];
    if load.catch_ups > 0 {
        lines.push(format!(
            "catch-ups after a pause: {}, longest {} ms",
            load.catch_ups, load.longest_catch_up_millis
        ));
    }
    for node in 0..brokers.resident_bytes.len() {
        let means = megabytes(&thirds.map(|third| sample::mean_resident_bytes(third, node)));
        let highest = peak(&|sample| sample.brokers.resident_bytes[node]) / MB;
        lines.push(format!("RSS of node {}: mean by thirds {means} MB, peak {highest:.0} MB", node + 1));
    }
    lines
}
