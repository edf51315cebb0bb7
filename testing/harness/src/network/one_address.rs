//! `cargo xtask one-address`: a leader and two spares behind the HAProxy of docs/guide/one-address.md, and stock
//! clients that must not pause for long when a leader fails.

use super::topology::{Host, NODES, Topology};
use crate::e2e::clients::Client;
use crate::launch::store::Store;
use crate::launch::{Deployment, Layout, ottla};
use crate::process::Guard;
use crate::rest::Endpoint;
use crate::workload::{self, Activity, Load, Workload};
use crate::{files, machine, process};
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

const CLIENTS: [&str; 4] = ["java", "librdkafka", "franz-go", "streams"];
const MAX_PAUSE: Duration = Duration::from_secs(20);
/// Every activity must succeed once more after this time. It is longer than a request timeout of Java's.
const FAULT_TIME: Duration = Duration::from_secs(35);
const LIMIT: Duration = Duration::from_secs(120);
const RUN_LIMIT: Duration = Duration::from_secs(1500);
const LOAD: Load = Load { workers: 1, record_bytes: 10, pause: Duration::from_millis(250) };
/// The ports of the guide.
const KAFKA_PORT: u16 = 9092;
const HTTP_PORT: u16 = 9080;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// This process is in a new network namespace.
    #[arg(long, hide = true)]
    in_namespace: bool,
}

/// What happens to the leader.
#[derive(Clone, Copy, Debug)]
enum Fault {
    /// No packet reaches or leaves its machine.
    CutOff,
    /// Its process stops, while its kernel still accepts connections.
    Frozen,
    /// It gets SIGTERM.
    Stopped,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if options.in_namespace {
        return Setup::start()?.check();
    }
    machine::require(&["network-faults", "haproxy"])?;
    ottla::build()?;
    Store::install()?;
    workload::prepare_clients(&CLIENTS)?;
    let xtask = std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    let mut command = Command::new("unshare");
    command.arg("--net").arg(xtask).args(["one-address", "--in-namespace"]);
    let output = process::capture(&mut command, RUN_LIMIT)?;
    print!("{}", output.stdout);
    match output.status {
        Some(status) if status.success() => Ok(()),
        Some(_) => {
            Err(format!("{}; see target/one-address", output.stderr.trim().trim_start_matches("xtask: ")))
        }
        None => Err("the check has not ended in time".to_owned()),
    }
}

/// The fields are dropped in their order: the clients first, and the network last.
struct Setup {
    workloads: Vec<Workload>,
    _balancer: Guard,
    cluster: Deployment,
    topology: Topology,
}

impl Setup {
    /// Returns when the clients work.
    fn start() -> Result<Setup, String> {
        let folder = files::fresh_folder("one-address")?;
        let topology = Topology::build()?;
        let address = format!("{}:{KAFKA_PORT}", Host::Clients.address());
        let mut cluster = Deployment::builder(Layout::Bucket(NODES), &folder).build()?;
        for (index, node) in cluster.nodes.iter_mut().enumerate() {
            node.host = Host::Node(index).address();
            node.port = KAFKA_PORT;
            node.advertised = Some(address.clone());
            node.store_host = Host::Bucket.address();
            node.namespace = Some(topology.namespace(Host::Node(index)));
            node.flags = vec![
                format!("--http={}:{HTTP_PORT}", node.host),
                format!("--listen-internal={}:0", node.host),
            ];
            node.spawn()?;
            await_available(index)?;
        }
        let balancer = start_balancer(&topology, &folder)?;
        let start = |client: &Client| {
            let mut workload = Workload::create(&client.name, Activity::VERIFIABLE, &address, &[], &folder)?;
            let command = process::in_namespace(topology.namespace(Host::Clients), &client.command()?);
            let begun = Instant::now();
            workload.start(command, LOAD, &folder)?;
            workload.await_work(begun).map(|()| workload)
        };
        let workloads = workload::load_clients(&CLIENTS)?.iter().map(start).collect::<Result<_, String>>()?;
        Ok(Setup { workloads, _balancer: balancer, cluster, topology })
    }

    fn check(mut self) -> Result<(), String> {
        let mut failures = Vec::new();
        for fault in [Fault::CutOff, Fault::Frozen, Fault::Stopped] {
            self.await_spares()?;
            let leader = self.cluster.leader()?;
            let begun = Instant::now();
            self.cause(fault, leader)?;
            println!("the leader is {fault:?}: the longest pauses");
            failures.extend(self.watch(begun).into_iter().map(|failure| format!("{fault:?}: {failure}")));
            self.repair(fault, leader)?;
        }
        self.await_spares()?;
        self.workloads.iter_mut().try_for_each(Workload::stop_producing)?;
        let records: usize = self.workloads.iter().map(Workload::verify).sum::<Result<_, _>>()?;
        println!("{records} records are exact");
        self.cluster.check()?;
        if failures.is_empty() { Ok(()) } else { Err(failures.join("; ")) }
    }

    fn await_spares(&self) -> Result<(), String> {
        let console = Endpoint::new((Host::Clients.address(), HTTP_PORT).into(), "");
        process::wait_until(LIMIT, "the console behind the balancer lists two spares", || {
            let spares =
                console.get("/api/v1/nodes").ok().and_then(|page| Some(page["spares"].as_array()?.len()));
            Ok(spares == Some(NODES - 1))
        })
    }

    fn cause(&mut self, fault: Fault, leader: usize) -> Result<(), String> {
        match fault {
            Fault::CutOff => {
                let others = (0..NODES).filter(|index| *index != leader).map(Host::Node);
                let others = Vec::from_iter(others.chain([Host::Clients, Host::Bucket]));
                self.topology.cut(Host::Node(leader), &others)?;
            }
            Fault::Frozen => self.cluster.nodes[leader].process().into_iter().for_each(Guard::pause),
            Fault::Stopped => self.cluster.nodes[leader].stop(),
        }
        Ok(())
    }

    fn repair(&mut self, fault: Fault, leader: usize) -> Result<(), String> {
        match fault {
            Fault::CutOff => self.topology.repair()?,
            Fault::Frozen => self.cluster.nodes[leader].process().into_iter().for_each(Guard::resume),
            Fault::Stopped => _ = self.cluster.nodes[leader].spawn()?,
        }
        await_available(leader)
    }

    /// Prints the pauses, and returns those that are too long.
    fn watch(&self, begun: Instant) -> Vec<String> {
        let settled = begun + FAULT_TIME;
        let is_waiting = || self.workloads.iter().any(|workload| workload.has_worked(settled).is_none());
        while is_waiting() && Instant::now() < settled + MAX_PAUSE {
            sleep(Duration::from_millis(100));
        }
        let watch = begun..Instant::now();
        let mut failures = Vec::new();
        for workload in &self.workloads {
            let mut cells = Vec::new();
            for activity in workload.activities() {
                let pause = workload.journal.longest_pause(activity, &watch);
                cells.push(format!("{} {:.1} s", activity.name(), pause.as_secs_f64()));
                if pause > MAX_PAUSE {
                    failures.push(format!("{} of {} pauses for {pause:.0?}", activity.name(), workload.name));
                }
            }
            println!("  {}: {}", workload.name, cells.join(", "));
        }
        failures
    }
}

fn await_available(index: usize) -> Result<(), String> {
    let node = Endpoint::new((Host::Node(index).address(), HTTP_PORT).into(), "");
    let what = format!("node {} leads or is a spare", index + 1);
    process::wait_until(LIMIT, &what, || Ok(node.get("/ready?spare=ok").is_ok()))
}

/// Runs HAProxy on the clients' host. Only the addresses differ from the guide.
fn start_balancer(topology: &Topology, folder: &Path) -> Result<Guard, String> {
    let guide = files::read(&process::root().join("docs/guide/one-address.md"))?;
    let block = guide.split_once("```haproxy\n").and_then(|(_, rest)| rest.split_once("```"));
    let (config, _) = block.ok_or("the guide has no configuration for HAProxy")?;
    let mut config = config.replace("kafka.example", &Host::Clients.address().to_string());
    for index in 0..NODES {
        config = config.replace(&format!("10.0.0.{}", index + 1), &Host::Node(index).address().to_string());
    }
    let file = folder.join("haproxy.cfg");
    files::write(&file, &config)?;
    let mut command = Command::new("haproxy");
    command.args(["-db", "-f"]).arg(&file);
    let mut command = process::in_namespace(topology.namespace(Host::Clients), &command);
    let log = folder.join("haproxy.log");
    let balancer = Guard::start(command.stdout(files::append(&log)?).stderr(files::append(&log)?))?;
    // HAProxy takes a server for healthy until its first check has failed.
    process::wait_until(LIMIT, "HAProxy has checked the spares", || {
        Ok(files::read(&log)?.matches(" is DOWN").count() >= 2 * (NODES - 1))
    })?;
    Ok(balancer)
}
