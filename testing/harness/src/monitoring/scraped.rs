//! Nodes that Prometheus scrapes.

use super::prometheus::Prometheus;
use crate::launch::{Deployment, Layout, Program};
use crate::{files, process};
use std::time::Duration;

pub(super) const LIMIT: Duration = Duration::from_secs(180);
pub(super) const TOPIC: &str = "orders";
pub(super) const PARTITIONS: u32 = 7;

/// The nodes do not run yet.
pub(super) fn deploy(layout: Layout, program: &Program, name: &str) -> Result<Deployment, String> {
    let folder = files::fresh_folder(&format!("monitoring/{name}"))?;
    Deployment::builder(layout, &folder).program(program).with_metrics().build()
}

/// Starts the nodes, creates the topic, and returns when Prometheus has seen all nodes ready.
pub(super) fn start(deployment: &mut Deployment) -> Result<Prometheus, String> {
    // The other cases run at the same time.
    deployment.nodes.iter_mut().for_each(|node| node.start_limit = LIMIT);
    deployment.start_all()?;
    deployment.run(&[
        "topic",
        "create",
        TOPIC,
        &format!("--partitions={PARTITIONS}"),
        "--replication-factor=2",
    ])?;
    let prometheus = Prometheus::start(&deployment.folder, &deployment.metrics)?;
    let count = deployment.nodes.len();
    let ready = format!("ottla_ready == 1 and kafka_brokers == {count}");
    poll(LIMIT, "Prometheus sees all nodes", || Ok(prometheus.query(&ready)?.len() == count))?;
    Ok(prometheus)
}

/// Produces each line of a text as a record.
pub(super) fn produce(deployment: &Deployment, lines: &str, flags: &[&str]) -> Result<(), String> {
    let file = deployment.folder.join("records.txt");
    files::write(&file, lines)?;
    deployment.run(&[&["produce", TOPIC, &format!("--file={}", file.display())], flags].concat()).map(drop)
}

/// As [`process::wait_until`], but slowly enough for many cases at once.
pub(super) fn poll(
    limit: Duration,
    what: &str,
    mut condition: impl FnMut() -> Result<bool, String>,
) -> Result<(), String> {
    process::wait_until(limit, what, || {
        std::thread::sleep(Duration::from_secs(2));
        condition()
    })
}
