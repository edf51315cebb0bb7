//! `cargo xtask rolling`: stock clients work, with and without a rack, while nodes are added, restarted and retired.
//! e2e/workload/README.md describes the operations and the limits.

use crate::launch::{cluster, ottla};
use crate::process;
use crate::takeovers::deployment::{Delays, Deployment};
use crate::workload::{self, Activity, Load, Workload};
use std::thread::sleep;
use std::time::{Duration, Instant};

const CLIENTS: [&str; 9] = [
    "java",
    "java-3-2",
    "librdkafka",
    "kafka-python",
    "aiokafka",
    "franz-go",
    "franz-go-1-21",
    "sarama",
    "kafkajs",
];
/// These libraries keep waiting for a preferred replica that has left the cluster; docs/guide/clients.md has the
/// remedies. Their pause is reported, but not judged, once the node in their zone is gone for good.
const WAIT_FOR_RETIRED_NODE: [&str; 3] =
    ["franz-go-with-rack", "franz-go-1-21-with-rack", "kafkajs-with-rack"];
const ACTIVITIES: &[Activity] = &[Activity::Produce, Activity::Consume];
const LOAD: Load = Load { workers: 0, record_bytes: 10, pause: Duration::from_secs(1) };
/// The zone of each node.
const ZONES: [&str; 3] = ["a", "b", "c"];
/// The node in the zone of the consumers that have a rack.
const NEAR_NODE: usize = 2;
const DOWNTIME: Duration = Duration::from_secs(3);
/// How long the clients are watched after each operation. It covers a pause that begins with a delayed redirect.
const WATCH_TIME: Duration = Duration::from_secs(30);
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// For each consumer on each node, on average. A single consumer in a busy loop sends more than all of them may.
const MAX_FETCHES_PER_SECOND: f64 = 10.0;
/// The consumers have moved to their zone when no record has crossed zones for this long.
const QUIET_TIME: Duration = Duration::from_secs(8);
const MOVE_LIMIT: Duration = Duration::from_secs(90);
const FETCHES: &str = r#"ottla_requests_total{api="Fetch"}"#;
const CROSSED_BYTES: &str = r#"ottla_cross_zone_bytes_total{traffic="to_consumers"}"#;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// Only this client of e2e/workload/clients.toml; may be given more than once.
    #[arg(long = "client", value_name = "NAME", default_values = CLIENTS)]
    clients: Vec<String>,
}

struct Check {
    deployment: Deployment,
    workloads: Vec<Workload>,
    failures: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let mut check = Check::start(options)?;
    check.watch("adding node 3", |deployment| deployment.start(NEAR_NODE).map(drop))?;
    check.await_consumers_in_zone();
    // As the guide says, the leader goes last.
    for index in (0..ZONES.len()).rev() {
        check.watch(&format!("restarting node {}", index + 1), |deployment| {
            deployment.nodes[index].stop();
            sleep(DOWNTIME);
            deployment.start(index).map(drop)
        })?;
    }
    check.await_consumers_in_zone();
    check.watch("retiring node 3", |deployment| {
        deployment.nodes[NEAR_NODE].stop();
        Ok(())
    })?;
    check.finish()
}

impl Check {
    fn start(options: &Options) -> Result<Check, String> {
        let clients = workload::prepare_clients(&options.clients)?;
        ottla::build()?;
        let mut deployment =
            Deployment::new("rolling", Delays { request: Duration::from_millis(20), ..Delays::default() })?;
        for (node, zone) in deployment.nodes.iter_mut().zip(ZONES) {
            node.set([("broker.rack", zone)]);
        }
        (0..NEAR_NODE).try_for_each(|index| deployment.start(index).map(drop))?;
        let bootstrap = cluster::bootstrap(&deployment.nodes);
        let folder = &deployment.folder;
        let begun = Instant::now();
        let mut workloads = Vec::new();
        for client in &clients {
            for (suffix, rack) in [("", None), ("-with-rack", Some(("WORKLOAD_RACK", ZONES[NEAR_NODE])))] {
                let name = format!("{}{suffix}", client.name);
                let mut workload =
                    Workload::create(&name, ACTIVITIES, &bootstrap, &["--replication-factor=3"], folder)?;
                let mut program = client.command()?;
                program.envs(rack);
                workload.start(program, LOAD, folder)?;
                workloads.push(workload);
            }
        }
        workloads.iter_mut().try_for_each(|workload| workload.await_work(begun))?;
        Ok(Check { deployment, workloads, failures: Vec::new() })
    }

    /// Carries out an operation, and judges the time from its beginning until the clients have settled.
    fn watch(
        &mut self,
        title: &str,
        operation: impl FnOnce(&mut Deployment) -> Result<(), String>,
    ) -> Result<(), String> {
        let begun = Instant::now();
        operation(&mut self.deployment)?;
        let fetches = self.largest_increase(FETCHES, WATCH_TIME)?;
        let watch = begun..Instant::now();
        let rate = fetches / WATCH_TIME.as_secs_f64() / self.workloads.len() as f64;
        if !(f64::EPSILON..=MAX_FETCHES_PER_SECOND).contains(&rate) {
            self.failures.push(format!("{title}: a node got {rate:.0} fetches per second and consumer"));
        }
        let is_retired = self.deployment.nodes[NEAR_NODE].process().is_none();
        let mut longest = (Duration::ZERO, "");
        for Workload { name, journal, .. } in &self.workloads {
            let pause = journal.longest_pause(Activity::Consume, &watch);
            if is_retired && WAIT_FOR_RETIRED_NODE.contains(&name.as_str()) {
                println!("{title}: {name} got no records for {pause:.0?}, which is a known limitation");
                continue;
            }
            longest = longest.max((pause, name));
            if pause > MAX_PAUSE {
                self.failures.push(format!("{title}: {name} got no records for {pause:.0?}"));
            }
        }
        let (pause, name) = longest;
        println!(
            "{title}: the longest pause is {pause:.1?} ({name}); {rate:.1} fetches per second and consumer"
        );
        Ok(())
    }

    fn await_consumers_in_zone(&mut self) {
        let is_quiet = || Ok(self.largest_increase(CROSSED_BYTES, QUIET_TIME)? == 0.0);
        let outcome =
            process::wait_until(MOVE_LIMIT, "the consumers with a rack fetch in their zone", is_quiet);
        self.failures.extend(outcome.err());
    }

    /// Waits for `span`, and returns the most that a counter has grown on any running node.
    fn largest_increase(&self, series: &str, span: Duration) -> Result<f64, String> {
        let read = || -> Result<Vec<f64>, String> {
            let running = (0..ZONES.len()).filter(|index| self.deployment.nodes[*index].process().is_some());
            let value =
                |page: String| page.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok());
            running.map(|index| Ok(value(self.deployment.metrics_page(index)?).unwrap_or(0.0))).collect()
        };
        let before = read()?;
        sleep(span);
        Ok(read()?.into_iter().zip(before).map(|(after, before)| after - before).fold(0.0, f64::max))
    }

    fn finish(mut self) -> Result<(), String> {
        for workload in &mut self.workloads {
            if workload.has_ended()? {
                self.failures.push(format!("{} has exited", workload.name));
            }
            if let Some(failure) = workload.journal.first_failure() {
                self.failures.push(format!("{} could not deliver a record: {failure}", workload.name));
            }
        }
        if self.failures.is_empty() {
            return Ok(());
        }
        Err(format!("see {}\n{}", self.deployment.folder.display(), self.failures.join("\n")))
    }
}
