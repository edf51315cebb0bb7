//! Reads the counters of topics and APIs from a broker's `/metrics`. Their labels hold only names of topics, APIs and
//! errors, which need no escapes, so this is not a general parser of the format.

use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Metrics {
    /// They come from a replica, which does not count produced bytes.
    pub(super) is_replica: bool,
    /// They come from one of several nodes, each of which counts its own requests and fetched bytes.
    pub(super) has_other_nodes: bool,
    pub(super) produced_bytes: BTreeMap<String, f64>,
    pub(super) fetched_bytes: BTreeMap<String, f64>,
    pub(super) apis: BTreeMap<String, ApiCounters>,
}

#[derive(Default)]
pub(super) struct ApiCounters {
    pub(super) requests: f64,
    pub(super) errors: f64,
    pub(super) seconds: f64,
    /// Ascending bounds in seconds, each with the number of requests that took at most that long.
    pub(super) buckets: Vec<(f64, f64)>,
}

impl Metrics {
    pub(super) fn parse(text: &str) -> Metrics {
        let mut metrics = Metrics::default();
        for line in text.lines() {
            metrics.is_replica |= line == "ottla_is_leader 0";
            metrics.has_other_nodes |= line.strip_prefix("kafka_brokers ").is_some_and(|count| count != "1");
            metrics.add(line);
        }
        metrics
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (name, rest) = line.strip_prefix("ottla_")?.split_once('{')?;
        let (labels, value) = rest.split_once("} ")?;
        let value: f64 = value.parse().ok()?;
        let label = |key: &str| {
            labels.split(',').find_map(|pair| pair.strip_prefix(key)?.strip_prefix("=\"")?.strip_suffix('"'))
        };
        let api = label("api").map(|api| self.apis.entry(api.to_owned()).or_default());
        match name {
            "topic_produced_bytes_total" => {
                *self.produced_bytes.entry(label("topic")?.into()).or_default() += value
            }
            "topic_fetched_bytes_total" => {
                *self.fetched_bytes.entry(label("topic")?.into()).or_default() += value
            }
            "request_errors_total" => api?.errors += value,
            "request_duration_seconds_count" => api?.requests = value,
            "request_duration_seconds_sum" => api?.seconds = value,
            "request_duration_seconds_bucket" => api?.buckets.push((label("le")?.parse().ok()?, value)),
            _ => {}
        }
        Some(())
    }
}

impl ApiCounters {
    /// The increase since an earlier reading.
    pub(super) fn since(&self, before: &ApiCounters) -> ApiCounters {
        let earlier = |bound: f64| {
            before.buckets.iter().rfind(|bucket| bucket.0 <= bound).map_or(0.0, |bucket| bucket.1)
        };
        ApiCounters {
            requests: self.requests - before.requests,
            errors: self.errors - before.errors,
            seconds: self.seconds - before.seconds,
            buckets: self.buckets.iter().map(|(bound, count)| (*bound, count - earlier(*bound))).collect(),
        }
    }

    /// The upper bound of the bucket that holds the 99th percentile.
    pub(super) fn p99_seconds(&self) -> Option<f64> {
        self.buckets.iter().find(|(_, count)| *count >= self.requests * 0.99).map(|(bound, _)| *bound)
    }
}
