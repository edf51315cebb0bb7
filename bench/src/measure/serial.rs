//! The share of a broker's CPU time that only one thread at a time can spend, from the broker's own metrics.

use crate::brokers::Broker;
use crate::figures::Sample;
use ottla_harness::rest::Endpoint;
use serde_json::Value;

/// Runs a measurement. If the broker serves metrics, the sample gets the CPU seconds `serial_PART` of each part, and
/// `serial_whole` of the process.
pub(super) fn around(
    broker: &Broker,
    measure: impl FnOnce() -> Result<Sample, String>,
) -> Result<Sample, String> {
    let Some(address) = broker.metrics else { return measure() };
    let endpoint = Endpoint::new(address, "");
    let before = endpoint.call("GET", "/metrics", &Value::Null)?;
    let mut sample = measure()?;
    let after = endpoint.call("GET", "/metrics", &Value::Null)?;
    for (scrape, sign) in [(after, 1.0), (before, -1.0)] {
        for (part, seconds) in scrape.as_str().unwrap_or_default().lines().filter_map(cpu_seconds) {
            sample.add(&format!("serial_{part}"), sign * seconds);
        }
    }
    Ok(sample)
}

fn cpu_seconds(line: &str) -> Option<(&str, f64)> {
    let (series, value) = line.rsplit_once(' ')?;
    let part = match series.strip_prefix("ottla_serial_cpu_seconds_total{part=\"") {
        Some(rest) => rest.strip_suffix("\"}")?,
        None => series.starts_with("process_cpu_seconds_total").then_some("whole")?,
    };
    Some((part, value.parse().ok()?))
}
