//! The metrics of Ottla's nodes, with counters that continue across restarts and takeovers.

use super::sample::{Brokers, JOB_KINDS};
use crate::process;
use crate::rest::Endpoint;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Values by the name of their series, which includes its labels.
type Series = BTreeMap<String, f64>;

#[derive(Default)]
pub(super) struct Metrics {
    endpoints: Vec<Endpoint>,
    /// The last response of each node.
    latest: Vec<Series>,
    /// The increases of each counter, added over all nodes.
    totals: Series,
}

impl Metrics {
    /// Returns the address at which the node must serve its metrics.
    pub(super) fn add_node(&mut self, port: u16) -> SocketAddr {
        let address = process::local(port);
        self.endpoints.push(Endpoint::new(address, ""));
        self.latest.push(Series::new());
        address
    }

    /// The node's counters begin at zero again.
    pub(super) fn note_restart(&mut self, node: usize) {
        self.latest[node].clear();
    }

    /// Asks the node which kinds of jobs are running. Only the leader knows.
    pub(super) fn running_jobs(&mut self, node: usize) -> Vec<&'static str> {
        if !self.scrape(node) {
            return Vec::new();
        }
        let count = |kind| self.latest[node].get(&maintenance("running_jobs", kind)).copied();
        JOB_KINDS.into_iter().filter(|kind| count(*kind) > Some(0.0)).collect()
    }

    pub(super) fn observe(&mut self) -> Brokers {
        for node in 0..self.endpoints.len() {
            self.scrape(node);
        }
        let by_kind = |name| JOB_KINDS.map(|kind| (kind, self.total(&maintenance(name, kind)))).into();
        Brokers {
            tail_bytes: self.gauge("ottla_tail_bytes"),
            debt_bytes: JOB_KINDS.iter().map(|kind| self.gauge(&maintenance("debt_bytes", kind))).sum(),
            runs: self.gauge("ottla_runs"),
            quarantined_runs: self.gauge("ottla_quarantined_runs"),
            log_bytes: self.log_bytes(),
            failed_jobs: self.total("ottla_rewrites_failed_total"),
            delayed_requests: self.total("ottla_produce_throttled_total")
                + self.total("ottla_produce_waited_total"),
            jobs: by_kind("jobs_total"),
            job_bytes: by_kind("written_bytes_total"),
            ..Brokers::default()
        }
    }

    /// A segment that ends early is filled in a bucket. On a disk, the log's position skips its rest without a write.
    fn log_bytes(&self) -> f64 {
        match self.endpoints.len() {
            1 => self.total("ottla_log_group_bytes_sum"),
            _ => self.gauge("ottla_log_end_bytes") + self.total("ottla_uploaded_bytes_total"),
        }
    }

    /// Returns whether the node responded, which it may not during a takeover.
    fn scrape(&mut self, node: usize) -> bool {
        let Ok(serde_json::Value::String(text)) = self.endpoints[node].get("/metrics") else { return false };
        self.record(node, &text);
        true
    }

    fn record(&mut self, node: usize, text: &str) {
        let lines =
            text.lines().filter(|line| line.starts_with("ottla_") && !line.starts_with("ottla_partition_"));
        let pairs = lines.filter_map(|line| line.rsplit_once(' '));
        let series: Series =
            pairs.filter_map(|(name, value)| Some((name.into(), value.parse().ok()?))).collect();
        for (name, value) in
            series.iter().filter(|(name, _)| name.contains("_total") || name.ends_with("_sum"))
        {
            let before = self.latest[node].get(name).filter(|before| *before <= value);
            *self.totals.entry(name.clone()).or_default() += value - before.unwrap_or(&0.0);
        }
        self.latest[node] = series;
    }

    fn total(&self, name: &str) -> f64 {
        self.totals.get(name).copied().unwrap_or(0.0)
    }

    fn gauge(&self, name: &str) -> f64 {
        self.latest.iter().filter_map(|series| series.get(name).copied()).fold(0.0, f64::max)
    }
}

fn maintenance(name: &str, kind: &str) -> String {
    format!("ottla_maintenance_{name}{{kind=\"{kind}\"}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_continue_across_restarts_and_takeovers() {
        let merges = |count| format!("# TYPE\nottla_maintenance_jobs_total{{kind=\"merge\"}} {count}\n");
        let mut metrics = Metrics { latest: vec![Series::new(); 2], ..Metrics::default() };
        metrics.record(0, &merges(2));
        metrics.record(0, &merges(3));
        metrics.note_restart(0);
        metrics.record(0, &merges(4));
        metrics.record(1, &merges(1));
        assert_eq!(metrics.observe().job_count("merge"), 8.0);
    }
}
