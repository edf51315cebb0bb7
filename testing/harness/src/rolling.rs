//! `cargo xtask rolling`: stock clients work, with and without a rack, while nodes are added, restarted and retired.
//! e2e/workload/README.md describes the operations and the limits.

use crate::e2e::clients::Client;
use crate::failover::coordinate_on_first_node;
use crate::launch::{Deployment, Layout};
use crate::launch::{Node, cluster, kafka, ottla};
use crate::workload::{self, Activity, Load, Workload};
use crate::{files, process};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

const CLIENTS: [&str; 12] = [
    "java",
    "java-3-2",
    "librdkafka",
    "kafka-python",
    "aiokafka",
    "franz-go",
    "franz-go-1-21",
    "sarama",
    "kafkajs",
    "kcat",
    "krafka",
    "platformatic",
];
const ACTIVITIES: &[Activity] = &[Activity::Produce, Activity::Consume];
const LOAD: Load = Load { workers: 0, record_bytes: 10, pause: Duration::from_secs(1) };
/// The zone of each node.
const ZONES: [&str; 3] = ["a", "b", "c"];
/// The node in the zone of the consumers that have a rack.
const NEAR_NODE: usize = 2;
const DOWNTIME: Duration = Duration::from_secs(3);
/// How long the clients are watched after each operation. It covers a pause that begins with a delayed redirect.
const WATCH_TIME: Duration = Duration::from_secs(30);
/// A longer pause fails, unless the client has one as long on Apache Kafka.
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// Two pauses count as equally long if they differ by less than a consumer's heartbeat interval and a record's.
const RESOLUTION: Duration = Duration::from_secs(4);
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
    has_stopped_leader: bool,
    long_pauses: Vec<LongPause>,
    failures: Vec<String>,
}

struct LongPause {
    operation: String,
    workload: String,
    length: Duration,
    /// Whether the coordinator had moved by then.
    follows_takeover: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let clients = workload::prepare_clients(&options.clients)?;
    let mut check = Check::start(&clients)?;
    check.watch("adding node 3", |deployment| deployment.start(NEAR_NODE).map(drop))?;
    check.await_consumers_in_zone();
    // As the guide says, the leader goes last.
    for index in (0..ZONES.len()).rev() {
        check.has_stopped_leader = index == 0;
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
    check.finish(&clients)
}

/// Starts each client with and without a rack, as far as the workload's name is wanted.
fn start_workloads(
    clients: &[Client],
    nodes: &[Node],
    folder: &Path,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Workload>, String> {
    let bootstrap = cluster::bootstrap(nodes);
    let begun = Instant::now();
    let mut workloads = Vec::new();
    for client in clients {
        for (suffix, rack) in [("", None), ("-with-rack", Some(("WORKLOAD_RACK", ZONES[NEAR_NODE])))] {
            let name = format!("{}{suffix}", client.name);
            if !is_wanted(&name) {
                continue;
            }
            let mut workload =
                Workload::create(&name, ACTIVITIES, &bootstrap, &["--replication-factor=3"], folder)?;
            let mut program = client.command()?;
            program.envs(rack);
            workload.start(program, LOAD, folder)?;
            workloads.push(workload);
        }
    }
    workloads.iter_mut().try_for_each(|workload| workload.await_work(begun))?;
    Ok(workloads)
}

/// The longest pause of each consumer.
fn pauses_since(begun: Instant, workloads: &[Workload]) -> Vec<(Duration, String)> {
    let watch = begun..Instant::now();
    workloads
        .iter()
        .map(|one| (one.journal.longest_pause(Activity::Consume, &watch), one.name.clone()))
        .collect()
}

/// Restarts the coordinator of an Apache Kafka cluster under the clients that have paused, and drops the pauses that
/// are as long there.
fn drop_pauses_shared_by_kafka(pauses: &mut Vec<LongPause>, clients: &[Client]) -> Result<(), String> {
    let folder = files::fresh_folder("takeovers/rolling-kafka")?;
    let mut nodes = kafka::start_cluster(&folder)?;
    coordinate_on_first_node(&nodes)?;
    let workloads =
        start_workloads(clients, &nodes, &folder, |name| pauses.iter().any(|one| one.workload == name))?;
    let begun = Instant::now();
    nodes[0].stop();
    sleep(DOWNTIME);
    nodes[0].spawn()?;
    sleep(WATCH_TIME);
    for (reference, name) in pauses_since(begun, &workloads) {
        println!("restarting the coordinator of Apache Kafka: {name} pauses for {reference:.1?}");
        // A consumer that has not resumed counts with the same pause on both, however long their stops take.
        let is_shared = |pause: &LongPause| {
            pause.follows_takeover && pause.length.min(WATCH_TIME) <= reference + RESOLUTION
        };
        if reference > MAX_PAUSE {
            pauses.retain(|pause| pause.workload != name || !is_shared(pause));
        }
    }
    Ok(())
}

impl Check {
    fn start(clients: &[Client]) -> Result<Check, String> {
        ottla::build()?;
        let mut deployment = Deployment::builder(Layout::Bucket(3), &files::fresh_folder("rolling")?)
            .store_in_memory(Duration::from_millis(20))
            .with_metrics()
            .build()?;
        for (node, zone) in deployment.nodes.iter_mut().zip(ZONES) {
            node.set([("broker.rack", zone)]);
        }
        (0..NEAR_NODE).try_for_each(|index| deployment.start(index).map(drop))?;
        let workloads = start_workloads(clients, &deployment.nodes, &deployment.folder, |_| true)?;
        Ok(Check {
            deployment,
            workloads,
            has_stopped_leader: false,
            long_pauses: Vec::new(),
            failures: Vec::new(),
        })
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
        let rate = fetches / WATCH_TIME.as_secs_f64() / self.workloads.len() as f64;
        if !(f64::EPSILON..=MAX_FETCHES_PER_SECOND).contains(&rate) {
            self.failures.push(format!("{title}: a node got {rate:.0} fetches per second and consumer"));
        }
        let (long, short): (Vec<_>, Vec<_>) =
            pauses_since(begun, &self.workloads).into_iter().partition(|(pause, _)| *pause > MAX_PAUSE);
        let (pause, name) = short.into_iter().max().unwrap_or_default();
        println!("{title}: {rate:.1} fetches per second and consumer; pauses of up to {pause:.1?} ({name})");
        for (length, workload) in long {
            println!("  except {workload}, which pauses for {length:.1?}");
            self.long_pauses.push(LongPause {
                operation: title.to_owned(),
                workload,
                length,
                follows_takeover: self.has_stopped_leader,
            });
        }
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

    fn finish(mut self, clients: &[Client]) -> Result<(), String> {
        for workload in &mut self.workloads {
            if workload.has_ended()? {
                self.failures.push(format!("{} has exited", workload.name));
            }
            if let Some(failure) = workload.journal.first_failure() {
                self.failures.push(format!("{} could not deliver a record: {failure}", workload.name));
            }
        }
        self.workloads.clear();
        self.deployment.nodes.iter_mut().for_each(Node::kill);
        if !self.long_pauses.is_empty() {
            self.failures.extend(drop_pauses_shared_by_kafka(&mut self.long_pauses, clients).err());
        }
        for LongPause { operation, workload, length, .. } in self.long_pauses {
            self.failures.push(format!("{operation}: {workload} got no records for {length:.0?}"));
        }
        if self.failures.is_empty() {
            return Ok(());
        }
        Err(format!("see {}\n{}", self.deployment.folder.display(), self.failures.join("\n")))
    }
}
