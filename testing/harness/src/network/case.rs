//! One fault on one cluster. The clients and the nodes are judged while the fault lasts, and the records after it.

use super::faults::{Fault, Promise};
use super::topology::{Host, Topology};
use super::{CLIENTS, LogStore, case_name, clocks};
use crate::e2e::clients::Client;
use crate::launch::Node;
use crate::launch::{Deployment, Layout};
use crate::rest::Endpoint;
use crate::workload::{self, Activity, Load, Workload};
use crate::{files, process};
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

const MAX_ACKNOWLEDGEMENT: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(20);
/// The new clients start this long after the fault. Before, Metadata may still send them to the sick node.
const NEW_CLIENT_DELAY: Duration = Duration::from_secs(15);
/// Every activity must succeed once more after this time, when the cluster has finished reacting.
const MIN_FAULT_TIME: Duration = Duration::from_secs(35);
const REJOIN_LIMIT: Duration = Duration::from_secs(60);
const HTTP_PORT: u16 = 9090;

/// A wrong clock would delete records before the case ends.
const RETENTION_CHECK: (&str, u32) = ("log.retention.check.interval.ms", 2000);
/// Longer than a case, and shorter than the error of a wrong clock.
const RETENTION: &str = "--config=retention.ms=540000";

const LIGHT_LOAD: Load = Load { workers: 1, record_bytes: 10, pause: Duration::from_millis(250) };
/// Together, two clients send each node more than a slow uplink carries.
const HEAVY_LOAD: Load = Load { record_bytes: 120_000, ..LIGHT_LOAD };

/// A transactional producer has two connections to the leader, and may wait for a request on each of them in turn.
/// After that it may try to connect to the same node once more.
fn own_timeouts(client: &str) -> Duration {
    let (request, connection_setup) = if client == "java" { (30, 10) } else { (60, 30) };
    Duration::from_secs(2 * request + connection_setup)
}

/// The fields are dropped in their order: the clients first, and the network last.
struct Case {
    fault: Fault,
    existing: Vec<Workload>,
    newcomers: Vec<Workload>,
    clients: Vec<Client>,
    cluster: Deployment,
    topology: Topology,
    folder: PathBuf,
    /// The limits that were exceeded.
    failures: Vec<String>,
}

pub(super) fn run(fault: Fault, log: LogStore) -> Result<(), String> {
    println!("{}", case_name(fault, log));
    let mut case = Case::start(fault, log)?;
    case.watch_fault()?;
    case.check_nodes()?;
    let verified = case.repair_and_verify();
    case.failures.extend(verified.err());
    if case.failures.is_empty() { Ok(()) } else { Err(case.failures.join("; ")) }
}

impl Case {
    /// Returns when the existing clients work.
    fn start(fault: Fault, log: LogStore) -> Result<Case, String> {
        let folder = files::fresh_folder(&format!("network/{}", case_name(fault, log)))?;
        let topology = Topology::build()?;
        let mut cluster = Deployment::builder(Layout::cluster(3, log == LogStore::Wal), &folder).build()?;
        if let Some(pair) = &cluster.database {
            pair.accept_other_hosts()?;
            cluster.set_wal(Some(&pair.url().replace("127.0.0.1", &Host::Wal.address().to_string())));
        }
        for (index, node) in cluster.nodes.iter_mut().enumerate() {
            node.host = Host::Node(index).address();
            node.store_host = Host::Bucket.address();
            node.namespace = Some(topology.namespace(Host::Node(index)));
            node.flags.push(format!("--metrics={}:{HTTP_PORT}", node.host));
            // Records move into runs within seconds, so a new client reads from the bucket. With the smaller tail,
            // producers also wait for the flushes that a slow replica is given.
            let tail_batches = if fault == Fault::SlowUplink { 200 } else { 1000 };
            node.set([RETENTION_CHECK, ("ottla.tail.max.batches", tail_batches)]);
            if fault.changes_clocks() {
                clocks::make_adjustable(node)?;
            }
        }
        cluster.start_all()?;

        let clients = workload::load_clients(&CLIENTS)?;
        let bootstrap = cluster.bootstrap();
        let create = |suffix: &str| -> Result<Vec<Workload>, String> {
            let one = |client: &Client| {
                let name = format!("{}{suffix}", client.name);
                Workload::create(&name, Activity::VERIFIABLE, &bootstrap, &[RETENTION], &folder)
            };
            clients.iter().map(one).collect()
        };
        let (existing, newcomers) = (create("")?, create("-new")?);
        let mut case =
            Case { fault, existing, newcomers, clients, cluster, topology, folder, failures: Vec::new() };
        let begun = Instant::now();
        let load = if fault == Fault::SlowUplink { HEAVY_LOAD } else { LIGHT_LOAD };
        for (workload, client) in case.existing.iter_mut().zip(&case.clients) {
            workload.start(on_clients_host(client, &case.topology)?, load, &case.folder)?;
        }
        case.existing.iter_mut().try_for_each(|workload| workload.await_work(begun))?;
        Ok(case)
    }

    fn watch_fault(&mut self) -> Result<(), String> {
        let begun = Instant::now();
        self.fault.cause(&self.topology, &mut self.cluster.nodes)?;
        let caused = Instant::now();
        // A JVM that starts would delay the acknowledgements by itself.
        let has_newcomers = self.fault.promise() != Promise::NoDelay;
        if has_newcomers {
            sleep(NEW_CLIENT_DELAY);
            self.watch_newcomers()?;
        } else {
            self.newcomers.clear();
        }
        let settled = caused + MIN_FAULT_TIME;
        let deadline =
            settled + self.clients.iter().map(|client| self.max_pause(client)).max().unwrap_or_default();
        while self.existing.iter().any(|one| one.has_worked(settled).is_none()) && Instant::now() < deadline {
            sleep(Duration::from_millis(100));
        }
        let watch = begun..Instant::now();
        for (workload, client) in self.existing.iter().zip(&self.clients) {
            let pause =
                |activity: Activity| (activity.name(), workload.journal.longest_pause(activity, &watch));
            let pauses = Vec::from_iter(workload.activities().into_iter().map(pause));
            let slowest = workload.journal.slowest_acknowledgement(begun);
            let cells = Vec::from_iter(
                pauses.iter().map(|(activity, pause)| format!("{activity} {:.1} s", pause.as_secs_f64())),
            );
            println!("  {}: {}; slowest acknowledgement {slowest:.1?}", workload.name, cells.join(", "));
            let limit = self.max_pause(client);
            let too_long = pauses.iter().filter(|(_, pause)| *pause > limit);
            self.failures.extend(too_long.map(|(activity, pause)| {
                format!("{activity} of {} pauses for {pause:.0?}, more than {limit:?}", workload.name)
            }));
            if !has_newcomers && slowest > MAX_ACKNOWLEDGEMENT {
                self.failures.push(format!("an acknowledgement of {} takes {slowest:.1?}", workload.name));
            }
        }
        Ok(())
    }

    fn max_pause(&self, client: &Client) -> Duration {
        match self.fault.promise() {
            Promise::NoDelay | Promise::ShortPause => MAX_PAUSE,
            Promise::OwnTimeouts => own_timeouts(&client.name) + MAX_PAUSE,
        }
    }

    fn watch_newcomers(&mut self) -> Result<(), String> {
        let begun = Instant::now();
        for (workload, client) in self.newcomers.iter_mut().zip(&self.clients) {
            workload.start(on_clients_host(client, &self.topology)?, LIGHT_LOAD, &self.folder)?;
        }
        while self.newcomers.iter().any(|one| one.has_worked(begun).is_none()) && begun.elapsed() < MAX_PAUSE
        {
            sleep(Duration::from_millis(100));
        }
        for workload in &self.newcomers {
            match workload.has_worked(begun) {
                Some(time) => println!("  {}: works after {:.1?}", workload.name, time - begun),
                None => self.failures.push(format!("{} does not work within {MAX_PAUSE:?}", workload.name)),
            }
        }
        Ok(())
    }

    /// The sick node names its fault, the others are ready, and one of those leads.
    fn check_nodes(&mut self) -> Result<(), String> {
        self.cluster.check()?;
        let symptom = self.fault.symptom();
        let mut leaders = 0;
        for (index, node) in self.cluster.nodes.iter().enumerate() {
            let ready = http(node).send("GET", "/ready", "")?;
            let metrics = http(node).get("/metrics")?;
            let has = |line: &str| metrics.as_str().unwrap_or_default().lines().any(|found| found == line);
            let leads = has("ottla_is_leader 1");
            let is_as_expected = match symptom.as_ref().filter(|symptom| symptom.node == index) {
                Some(symptom) => {
                    println!("  node {}: {} {}", index + 1, ready.status, ready.body);
                    let has_fault = |fault: &&str| has(&format!("ottla_node_fault{{reason=\"{fault}\"}} 1"));
                    let is_out_of_the_way = !leads && (symptom.may_serve || ready.status != 200);
                    is_out_of_the_way && symptom.faults.iter().any(has_fault)
                }
                None => ready.status == 200,
            };
            if !is_as_expected {
                self.failures.push(format!("node {} reports {} {}", index + 1, ready.status, ready.body));
            }
            leaders += usize::from(leads);
        }
        if leaders != 1 {
            self.failures.push(format!("{leaders} nodes report that they lead"));
        }
        Ok(())
    }

    fn repair_and_verify(&mut self) -> Result<(), String> {
        self.topology.repair()?;
        for node in &self.cluster.nodes {
            clocks::set_ahead(node, Duration::ZERO)?;
        }
        self.existing.iter_mut().chain(&mut self.newcomers).try_for_each(Workload::stop_producing)?;
        for node in &self.cluster.nodes {
            let is_ready = || Ok(http(node).send("GET", "/ready", "")?.status == 200);
            process::wait_until(REJOIN_LIMIT, "every node is ready after the repair", is_ready)?;
        }
        let records: usize =
            self.existing.iter().chain(&self.newcomers).map(Workload::verify).sum::<Result<_, _>>()?;
        println!("  {records} records are exact");
        self.cluster.check()
    }
}

fn on_clients_host(client: &Client, topology: &Topology) -> Result<std::process::Command, String> {
    Ok(process::in_namespace(topology.namespace(Host::Clients), &client.command()?))
}

fn http(node: &Node) -> Endpoint {
    Endpoint::new((node.host, HTTP_PORT).into(), "")
}
