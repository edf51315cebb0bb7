//! A consumer that has been paused catches up on three nodes, while the load and two other clients continue.

use super::{DELAY, LIMIT, TOPIC, consumer};
use crate::brokers;
use crate::figures::Sample;
use crate::measure::worker::Worker;
use crate::work::Client;
use crate::{programs, system};
use ottla_harness::launch::{Deployment, Layout, kafka};
use ottla_harness::{files, process};
use std::thread::sleep;
use std::time::Duration;

/// The variable that replaces the rate of the load, for a machine that the load alone would saturate.
const RATE: &str = "OTTLA_BENCH_CATCH_UP_MB_PER_SECOND";
const DEFAULT_MB_PER_SECOND: u64 = 20;
const PARTITIONS: u32 = 50;

/// The fields are in the order in which they end.
pub(super) struct Traffic {
    clients: Worker,
    /// The latencies of those clients during the pause.
    undisturbed: Sample,
    bootstrap: String,
    deployment: Deployment,
}

impl Traffic {
    /// Returns when the traffic has run for the length of the pause.
    pub(super) fn start(pause: Duration) -> Result<Traffic, String> {
        let folder = files::fresh_folder("bench/backlog-catch-up")?;
        let mut deployment =
            Deployment::builder(Layout::Bucket(3), &folder).store_in_memory(DELAY).build()?;
        brokers::start_nodes(&mut deployment)?;
        let bootstrap = deployment.bootstrap();
        deployment.run(&["topic", "create", TOPIC, &format!("--partitions={PARTITIONS}")])?;

        let mut java = programs::java(&kafka::fetch()?);
        java.arg(process::root().join("e2e/bench/data/Traffic.java"));
        java.args([&bootstrap, TOPIC, &bytes_per_second()?.to_string()]);
        let mut clients = Worker::start(&mut java)?;
        // The pause begins with the first acknowledgement. If none comes, the producer times out and ends the program.
        while clients.ask("report", "done ", LIMIT)?.split_whitespace().any(|word| word == "requests=0") {
            sleep(Duration::from_millis(100));
        }
        // The latencies of a cold JVM would make the comparison too easy.
        sleep(pause / 4);
        latencies(&mut clients)?;
        sleep(pause - pause / 4);
        let undisturbed = latencies(&mut clients)?;
        Ok(Traffic { clients, undisturbed, bootstrap, deployment })
    }

    /// Ends the traffic afterwards, because the store's memory grows for as long as it runs.
    pub(super) fn catch_up(mut self, client: Client) -> Result<Sample, String> {
        let mut command = consumer(client, "consume")?;
        command.args([&self.bootstrap, TOPIC, &PARTITIONS.to_string(), "0"]);
        self.clients.ask("report", "done ", LIMIT)?;
        let mut sample = Sample::read(&process::output(&mut command, LIMIT)?)?;
        let disturbed = latencies(&mut self.clients)?;
        for name in ["produce_p99", "tail_p99"] {
            let missing = || format!("the other clients have no {name}: they have made no progress");
            sample.add(name, disturbed.get(name).ok_or_else(missing)?);
            sample.add(&format!("{name}_before"), self.undisturbed.get(name).ok_or_else(missing)?);
        }
        let mut peak = 0.0_f64;
        for node in &self.deployment.nodes {
            peak = peak.max(system::peak_mebibytes(node.process().ok_or("a node has exited")?.id())?);
        }
        sample.add("peak", peak);
        Ok(sample)
    }
}

fn bytes_per_second() -> Result<u64, String> {
    let given = std::env::var(RATE).ok().map(|text| text.parse()).transpose();
    let megabytes = given.map_err(|_| format!("{RATE} must be a whole number"))?;
    Ok(megabytes.unwrap_or(DEFAULT_MB_PER_SECOND) * 1_000_000)
}

/// Those since the previous call.
fn latencies(clients: &mut Worker) -> Result<Sample, String> {
    Sample::read(clients.ask("report", "done ", LIMIT)?.trim_start_matches("done "))
}
