//! Gives one node and three nodes the same work, and compares the panels of the dashboard.

use super::prometheus::{Prometheus, SCRAPE_INTERVAL, Series};
use super::scraped::{PARTITIONS, TOPIC, deploy, produce, start};
use crate::launch::Program;
use crate::launch::{Deployment, Layout};
use crate::program::Running;
use crate::{files, process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

/// These panels describe the machines, their storage or their timing. All others must not depend on the nodes.
const PANELS_OF_MACHINES: [&str; 17] = [
    "Uptime",
    "Connections",
    "Disk free",
    "Latency excluding waits, 99th percentile",
    "Errors",
    "Log sync, 99th percentile",
    "Log tail size",
    "Produce requests delayed by a full log tail",
    "CPU",
    "Resident memory",
    "Open files",
    "Maintenance debt",
    "Running maintenance jobs",
    "Bytes written by maintenance",
    "Finished maintenance jobs",
    "Runs",
    "Quarantined runs",
];

/// The results by the title of the panel and the number of its query.
type Panels = BTreeMap<(String, usize), Series>;

pub(super) fn agrees_on_one_node_and_three(program: &Program, name: &str) -> Result<String, String> {
    // The records are three days old, so that the duration of the test hardly changes their age.
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let timestamp = format!("--timestamp=@{}", now.as_millis() - 3 * 86_400_000);
    let expected = observe(deploy(Layout::Folder, program, &format!("{name}-single"))?, &timestamp, 1)?;
    for (is_leader_only, exporters) in [(false, 3), (true, 1)] {
        let mut deployment = deploy(Layout::Bucket(3), program, &format!("{name}-{exporters}"))?;
        for node in deployment.nodes.iter_mut().filter(|_| !is_leader_only) {
            node.set([("ottla.metrics.leader.only", false)]);
        }
        for (panel, found) in observe(deployment, &timestamp, exporters)? {
            let expected = &expected[&panel];
            // This age is that of the test's own transaction.
            let is_timed = panel.0 == "Oldest open transaction";
            let is_close = |(one, other): (&f64, &f64)| is_timed || (one - other).abs() <= one * 0.002;
            if !expected.keys().eq(found.keys()) || !expected.values().zip(found.values()).all(is_close) {
                return Err(format!("{panel:?} shows {expected:?} on one node, and {found:?} on three"));
            }
        }
    }
    Ok(format!("{} queries agree, and the metrics of replicas agree with Metadata", expected.len()))
}

/// `exporters` is the number of nodes that must export the figures of the cluster.
fn observe(mut deployment: Deployment, timestamp: &str, exporters: u32) -> Result<Panels, String> {
    let prometheus = start(&mut deployment)?;
    let _open_transaction = work(&deployment, timestamp)?;
    std::thread::sleep(2 * SCRAPE_INTERVAL);

    let lags: Vec<f64> = prometheus.query("sum(kafka_consumergroup_lag)")?.into_values().collect();
    // Each partition has a record. The transactions add two more, and one marker.
    let expected = f64::from(exporters * (PARTITIONS + 3));
    if lags != [expected] {
        return Err(format!("the sum of the lag over all nodes is {lags:?}, and should be {expected}"));
    }
    compare_with_metadata(&deployment, &prometheus)?;
    panels(&prometheus)
}

/// Returns a producer whose transaction is open.
fn work(deployment: &Deployment, timestamp: &str) -> Result<Running, String> {
    // Several records could be batched differently in each run.
    for partition in 0..PARTITIONS {
        produce(deployment, "record\n", &[&format!("--partition={partition}"), timestamp])?;
    }
    deployment.run(&["consume", TOPIC, "--from=earliest", "--exit-at-end"])?;
    produce(deployment, "record\n", &["--partition=0", "--transactional-id=ended", timestamp])?;
    deployment.run(&["group", "reset", "billing", "--create", "--topic", TOPIC, "--to=earliest"])?;
    deployment.run(&["group", "reset", "queue", "--share", "--create", "--topic", TOPIC, "--to=earliest"])?;
    let words = [
        "produce",
        TOPIC,
        "--partition=1",
        "--transactional-id=open",
        "--transaction-timeout=10m",
        timestamp,
    ];
    let mut producer = Running::start(deployment.command(&words), &deployment.folder, "open", |_| {})?;
    producer.say("record")?;
    Ok(producer)
}

fn compare_with_metadata(deployment: &Deployment, prometheus: &Prometheus) -> Result<(), String> {
    let described = deployment.run(&["topic", "describe", TOPIC, "--json"])?;
    let described: Value = serde_json::from_str(&described).map_err(|error| error.to_string())?;
    for number in 0..PARTITIONS as usize {
        let partition = &described[0]["partitions"][number];
        let replicas = partition["replicas"].as_array().map(|ids| ids.len() as f64);
        for (name, expected) in
            [("leader", partition["leader"].as_f64()), ("replicas", replicas), ("in_sync_replica", replicas)]
        {
            let found = prometheus
                .query(&format!(r#"kafka_topic_partition_{name}{{topic="{TOPIC}",partition="{number}"}}"#))?;
            if found.is_empty() || found.values().any(|value| Some(*value) != expected) {
                return Err(format!("the metric {name} is {found:?}, but Metadata has {partition}"));
            }
        }
    }
    Ok(())
}

/// Runs every query, and returns the results of those that describe the cluster.
fn panels(prometheus: &Prometheus) -> Result<Panels, String> {
    let dashboard = files::read(&process::root().join("integrations/grafana/dashboard.json"))?;
    let dashboard: Value = serde_json::from_str(&dashboard).map_err(|error| error.to_string())?;
    let mut results = Panels::new();
    for panel in dashboard["panels"].as_array().ok_or("the dashboard has no panels")? {
        let title = panel["title"].as_str().unwrap_or_default();
        for (number, target) in panel["targets"].as_array().into_iter().flatten().enumerate() {
            let query = target["expr"].as_str().unwrap_or_default().replace("$instance", ".*");
            prometheus.query(&query.replace("$__rate_interval", "1m"))?;
            if PANELS_OF_MACHINES.contains(&title) {
                continue;
            }
            // A rate depends on the times of the scrapes, so the totals stand in for it.
            let mut series =
                prometheus.query(&query.replace("[$__rate_interval]", "").replace("rate(", "("))?;
            // A client sends more of the other requests to a cluster, such as a Fetch to each node.
            series.retain(|labels, _| labels.get("api").is_none_or(|api| api == "Produce"));
            if series.values().all(|value| *value == 0.0) {
                return Err(format!("the panel {title} is empty, so a comparison would prove nothing"));
            }
            results.insert((title.to_owned(), number), series);
        }
    }
    Ok(results)
}
