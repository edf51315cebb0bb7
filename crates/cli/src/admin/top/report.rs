//! The tables of `ottla top`, computed from two samples.

use super::metrics::{ApiCounters, Metrics};
use super::sample::Sample;
use crate::output::out::{Out, cell};
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;

/// Clients ask the broker to delay these requests, so a long duration is normal.
const WAITING_APIS: [&str; 4] = ["Fetch", "ShareFetch", "JoinGroup", "SyncGroup"];

pub(super) struct Report {
    pub(super) records_per_second: u64,
    pub(super) panels: [Panel; 4],
}

pub(super) struct Panel {
    pub(super) title: &'static str,
    /// The fields of the rows that are shown.
    columns: &'static [&'static str],
    rows: Vec<Value>,
    /// Why the rows could not be read.
    pub(super) problem: Option<String>,
}

impl Panel {
    pub(super) fn headings(&self) -> Vec<String> {
        self.columns.iter().map(|key| key.replace("_per_", "/").replace('_', "-").to_uppercase()).collect()
    }

    pub(super) fn cells(&self) -> Vec<Vec<String>> {
        let text = |value: &Value| match value.as_f64() {
            Some(number) if value.is_f64() => format!("{number:.2}"),
            _ => cell(value),
        };
        self.rows.iter().map(|row| self.columns.iter().map(|key| text(&row[key])).collect()).collect()
    }
}

impl Report {
    pub(super) fn between(before: &Sample, after: &Sample) -> Report {
        let interval = Interval { before, after };
        let panel =
            |title, columns: &'static [&'static str], rows| Panel { title, columns, rows, problem: None };
        let topics = interval.topics();
        let is_partial = after.metrics.as_ref().is_ok_and(|metrics| metrics.has_other_nodes);
        let topics_title = if is_partial { "Topics (KiB out of one node only)" } else { "Topics" };
        let requests = panel(
            if is_partial { "Slowest requests of one node" } else { "Slowest requests" },
            &["api", "calls_per_s", "errors", "mean_ms", "p99_ms", "waits"],
            interval.requests(),
        );
        Report {
            records_per_second: topics
                .iter()
                .filter_map(|row| row["records_per_s"].as_u64())
                .fold(0, u64::saturating_add),
            panels: [
                panel(topics_title, &["topic", "records_per_s", "kib_in_per_s", "kib_out_per_s"], topics),
                panel("Groups", &["group", "state", "members", "lag", "lag_per_s"], interval.groups()),
                panel(
                    "Open transactions",
                    &["transactional_id", "age_s", "timeout_s", "partitions"],
                    after.transactions.clone(),
                ),
                Panel { problem: after.metrics.as_ref().err().cloned(), ..requests },
            ],
        }
    }

    pub(super) fn print(&self, json: bool, out: &mut Out) -> io::Result<()> {
        if json {
            let [topics, groups, transactions, requests] = &self.panels;
            return out.json(&json!({
                "records_per_s": self.records_per_second,
                "topics": topics.rows,
                "groups": groups.rows,
                "transactions": transactions.rows,
                "requests": requests.rows,
                "metrics_error": requests.problem,
            }));
        }
        out.line(format!("{} records/s", self.records_per_second))?;
        for panel in &self.panels {
            out.text(&format!("\n{}\n", panel.title))?;
            match &panel.problem {
                Some(problem) => out.line(problem)?,
                None => out.table(
                    &panel.headings().iter().map(String::as_str).collect::<Vec<_>>(),
                    &panel.cells(),
                )?,
            }
        }
        Ok(())
    }
}

struct Interval<'a> {
    before: &'a Sample,
    after: &'a Sample,
}

impl Interval<'_> {
    /// A change per second; none if no time has passed.
    fn rate(&self, change: f64) -> Option<i64> {
        let seconds = self.after.at.duration_since(self.before.at).as_secs_f64();
        (seconds > 0.0).then(|| (change / seconds).round() as i64)
    }

    fn metrics(&self) -> Option<(&Metrics, &Metrics)> {
        self.before.metrics.as_ref().ok().zip(self.after.metrics.as_ref().ok())
    }

    /// The busiest first. A counter that fell, after a restart or a deletion, gives no rate.
    fn topics(&self) -> Vec<Value> {
        let is_replica = self.metrics().is_some_and(|(before, after)| before.is_replica || after.is_replica);
        let growth = |change: f64| self.rate(change).filter(|_| change >= 0.0);
        let row = |(name, end): (&String, &i64)| {
            let kib = |counters: fn(&Metrics) -> &BTreeMap<String, f64>| {
                let (before, after) = self.metrics()?;
                let bytes = |metrics| counters(metrics).get(name).copied().unwrap_or(0.0);
                growth((bytes(after) - bytes(before)) / 1024.0)
            };
            json!({
                "topic": name,
                "records_per_s": self.before.ends.get(name).and_then(|before| growth((end - before) as f64)),
                "kib_in_per_s": kib(|metrics| &metrics.produced_bytes).filter(|_| !is_replica),
                "kib_out_per_s": kib(|metrics| &metrics.fetched_bytes),
            })
        };
        let mut rows: Vec<Value> = self.after.ends.iter().map(row).collect();
        rows.sort_by_key(|row| Reverse((row["records_per_s"].as_i64(), row["kib_out_per_s"].as_i64())));
        rows
    }

    /// The largest lag first.
    fn groups(&self) -> Vec<Value> {
        let lags = self.before.groups.iter().filter_map(|row| row["group"].as_str().zip(row["lag"].as_f64()));
        let before: BTreeMap<&str, f64> = lags.collect();
        let change = |row: &Value| self.rate(row["lag"].as_f64()? - before.get(row["group"].as_str()?)?);
        let mut rows = self.after.groups.clone();
        for row in &mut rows {
            row["lag_per_s"] = change(row).into();
        }
        rows.sort_by_key(|row| Reverse(row["lag"].as_i64()));
        rows
    }

    /// The APIs that were used, the longest mean duration first, and those that wait last.
    fn requests(&self) -> Vec<Value> {
        let Some((before, after)) = self.metrics() else { return Vec::new() };
        let unused = ApiCounters::default();
        let changes = after
            .apis
            .iter()
            .map(|(name, api)| (name.as_str(), api.since(before.apis.get(name).unwrap_or(&unused))));
        let mut used: Vec<_> = changes.filter(|(_, api)| api.requests > 0.0 && api.seconds >= 0.0).collect();
        let mean_ms = |api: &ApiCounters| api.seconds * 1e3 / api.requests;
        used.sort_by(|(_, a), (_, b)| mean_ms(b).total_cmp(&mean_ms(a)));
        used.sort_by_key(|(name, _)| WAITING_APIS.contains(name));
        let rows = used.iter().map(|(name, api)| {
            json!({
                "api": name,
                "calls_per_s": self.rate(api.requests),
                "errors": api.errors as u64,
                "mean_ms": mean_ms(api),
                "p99_ms": api.p99_seconds().map(|seconds| seconds * 1e3),
                "waits": WAITING_APIS.contains(name),
            })
        });
        rows.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant};

    fn sample(at: Instant, count: i64) -> Sample {
        let metrics = format!(
            "ottla_topic_produced_bytes_total{{topic=\"t\"}} {}\n\
             ottla_request_duration_seconds_sum{{api=\"Produce\"}} {}\n\
             ottla_request_duration_seconds_count{{api=\"Produce\"}} {count}\n\
             ottla_request_duration_seconds_bucket{{le=\"0.1\",api=\"Produce\"}} 1000\n\
             ottla_request_duration_seconds_bucket{{le=\"2.0\",api=\"Produce\"}} {count}\n",
            count * 2048,
            count / 2
        );
        Sample {
            at,
            ends: [("idle".to_owned(), 5), ("t".to_owned(), count)].into(),
            groups: vec![json!({ "group": "g", "lag": 2000 - count })],
            transactions: Vec::new(),
            metrics: Ok(Metrics::parse(&metrics)),
        }
    }

    fn first_rows(before: i64, after: i64) -> [String; 4] {
        let start = Instant::now();
        let report = Report::between(&sample(start, before), &sample(start + Duration::from_secs(2), after));
        report.panels.map(|panel| panel.cells().first().map(|row| row.join(" ")).unwrap_or_default())
    }

    #[test]
    fn rates_and_percentiles_cover_only_the_interval() {
        assert_eq!(
            first_rows(1000, 1006),
            ["t 3 6 0", "g - - 994 -3", "", "Produce 3 0 500.00 2000.00 false"]
        );
    }

    #[test]
    fn counters_that_fell_give_no_rates() {
        assert_eq!(first_rows(1006, 1000), ["idle 0 0 0", "g - - 1000 3", "", ""]);
    }
}
