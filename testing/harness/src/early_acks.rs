//! `cargo xtask early-acks`: stock clients run exactly-once pipelines while nodes are killed with acknowledged steps in
//! their memory. e2e/workload/README.md describes the check.

use crate::files;
use crate::launch::{Deployment, Layout};
use crate::launch::{Node, ottla};
use crate::workload::{self, Activity, Load, Setback, Workload};
use crate::{false_alarms, process};
use std::thread::sleep;
use std::time::{Duration, Instant};

const STORE_DELAY: Duration = Duration::from_millis(50);
const ACTIVITIES: &[Activity] = &[Activity::Produce, Activity::Pipeline];
/// Each record and each commit costs a write, which every node that starts must replay.
const LOAD: Load = Load { workers: 1, record_bytes: 10, pause: Duration::from_millis(500) };
/// The longest time for the leader to name a witness, and for a client to get an acknowledgement.
const LIMIT: Duration = Duration::from_secs(120);
/// Less than a consumer's session timeout, which no pipeline should have to wait for.
const MAX_PAUSE: Duration = Duration::from_secs(35);
/// The check fails if it needs more kills than this for each one that hits an early acknowledgement.
const MAX_KILLS_PER_HIT: usize = 6;
const MIN_OUTAGES: usize = 3;

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// Where the log is.
    log: LogStore,
    /// After how many kills the next leader must recover records from the witness. On a disk, every kill counts.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// The clients of e2e/workload/clients.toml that run side by side.
    #[arg(long, value_delimiter = ',', default_value = "java,streams,librdkafka,franz-go")]
    clients: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum LogStore {
    /// One broker
    Disk,
    /// Three nodes on a bucket with 50 ms per request
    Bucket,
    /// The same with a WAL in PostgreSQL
    Wal,
}

/// The fields are dropped in their order.
struct Run {
    workloads: Vec<Workload>,
    deployment: Deployment,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let mut run = Run::start(options)?;
    run.check(options.kills).map_err(|why| format!("{why}; see {}", run.deployment.folder.display()))
}

impl Run {
    fn start(options: &Options) -> Result<Run, String> {
        ottla::build()?;
        let clients = workload::prepare_clients(&options.clients)?;
        let name = format!("early-acks/{:?}-{}", options.log, options.clients.join("-")).to_lowercase();
        let layout = match options.log {
            LogStore::Disk => Layout::Folder,
            log => Layout::cluster(3, log == LogStore::Wal),
        };
        let mut deployment = Deployment::builder(layout, &files::fresh_folder(&name)?)
            .store_in_memory(STORE_DELAY)
            .with_metrics()
            .build()?;
        deployment.set([("ottla.transactions.early.ack.pattern", ".*")]);
        deployment.start_all()?;
        let bootstrap = deployment.bootstrap();
        let mut workloads = Vec::new();
        for client in clients {
            let mut workload =
                Workload::create(&client.name, ACTIVITIES, &bootstrap, &[], &deployment.folder)?;
            let mut command = client.command()?;
            command.env("WORKLOAD_OUTAGES", "1");
            workload.start(command, LOAD, &deployment.folder)?;
            workloads.push(workload);
        }
        Ok(Run { workloads, deployment })
    }

    fn check(&mut self, kills: usize) -> Result<(), String> {
        self.await_commits()?;
        self.restart_each_node()?;
        self.kill_leaders(kills)?;
        self.workloads.iter_mut().try_for_each(Workload::verify_acknowledged_copies)?;
        println!("no commit was refused, and the log has every acknowledged record");
        if self.is_cluster() {
            self.cause_outages()?;
        }
        self.workloads.iter_mut().try_for_each(Workload::stop_producing)?;
        let records: usize = self.workloads.iter().map(Workload::verify).sum::<Result<_, _>>()?;
        println!("{records} records are exact");
        let alarms = false_alarms::find(&self.deployment.folder)?;
        alarms.first().map_or(Ok(()), |alarm| Err(format!("the doctor blames an application: {alarm}")))
    }

    /// Stops every node cleanly. In a cluster it then kills both replicas in turn, of which one is the witness.
    fn restart_each_node(&mut self) -> Result<(), String> {
        for distance in [0, 1, 2, 0] {
            self.await_early_acks()?;
            self.restart(distance, Node::stop, "a clean stop")?;
        }
        for distance in 1..self.deployment.nodes.len() {
            self.aim_at(distance)?;
            self.restart(distance, Node::kill, "the crash of a replica")?;
        }
        println!("a rolling restart fails no transaction");
        Ok(())
    }

    /// The kills that count follow an acknowledgement of each client in turn. A few others come at any moment.
    fn kill_leaders(&mut self, wanted: usize) -> Result<(), String> {
        let mut pauses = Vec::new();
        let mut hits = 0;
        while hits < wanted {
            if pauses.len() == MAX_KILLS_PER_HIT * wanted {
                return Err(format!("only {hits} of {} kills have needed the witness", pauses.len()));
            }
            self.aim_at(hits)?;
            if fastrand::u8(..8) == 0 {
                sleep(LOAD.pause.mul_f64(fastrand::f64()));
            }
            pauses.push(self.restart(0, Node::kill, "the crash of the leader")?);
            if !self.is_cluster() || self.leader_metric("ottla_witness_recovered_records_total")? > 0.0 {
                hits += 1;
            }
        }
        pauses.sort();
        if let Some(longest) = pauses.last() {
            let median = pauses[pauses.len() / 2];
            println!(
                "{hits} of {} kills count; median pause {median:.1?}, longest {longest:.1?}",
                pauses.len()
            );
        }
        Ok(())
    }

    /// Kills all nodes together: once after an acknowledgement of each client, and until a transaction has failed.
    fn cause_outages(&mut self) -> Result<(), String> {
        let wanted = MIN_OUTAGES.max(self.workloads.len());
        for round in 1..=MAX_KILLS_PER_HIT * wanted {
            self.aim_at(round)?;
            let nodes = &mut self.deployment.nodes;
            // Otherwise the witness could begin to take over before its own end.
            nodes.iter().filter_map(Node::process).for_each(process::Guard::pause);
            nodes.iter_mut().for_each(Node::kill);
            nodes.iter_mut().try_for_each(|node| node.spawn().map(drop))?;
            (0..nodes.len()).try_for_each(|index| self.deployment.await_ready(index))?;
            self.await_recovery("the crash of all nodes", is_allowed_in_outage)?;
            if round >= wanted && self.workloads.iter().any(|one| !one.journal.setbacks().is_empty()) {
                println!("all nodes have crashed together {round} times");
                for workload in &self.workloads {
                    println!("  {}: {:?}", workload.name, workload.journal.setbacks());
                }
                return Ok(());
            }
        }
        Err("no crash of all nodes has failed a transaction, so none has hit an early acknowledgement"
            .to_owned())
    }

    /// Ends and starts the node that comes `distance` places after the leader, which no client may notice as an error.
    /// Returns the pause of the clients.
    fn restart(&mut self, distance: usize, end: fn(&mut Node), fault: &str) -> Result<Duration, String> {
        let index = (self.leader()? + distance) % self.deployment.nodes.len();
        end(&mut self.deployment.nodes[index]);
        self.deployment.start(index)?;
        self.await_recovery(fault, |_, _| false)
    }

    /// Returns the time until all clients work again.
    fn await_recovery(
        &mut self,
        fault: &str,
        is_allowed: fn(&str, &Setback) -> bool,
    ) -> Result<Duration, String> {
        let begun = Instant::now();
        self.await_commits().map_err(|why| format!("after {fault}: {why}"))?;
        for Workload { name, journal, .. } in &self.workloads {
            if let Some(setback) = journal.setbacks().iter().find(|setback| !is_allowed(name, setback)) {
                return Err(format!("{fault} has failed a transaction of {name}: {setback:?}"));
            }
        }
        match begun.elapsed() {
            pause if pause > MAX_PAUSE => Err(format!("a client has paused for {pause:.0?} after {fault}")),
            pause => Ok(pause),
        }
    }

    /// Waits twice, because the first commit may be a retry from before a fault.
    fn await_commits(&mut self) -> Result<(), String> {
        for _ in 0..2 {
            let since = Instant::now();
            self.workloads.iter_mut().try_for_each(|workload| workload.await_work(since))?;
        }
        Ok(())
    }

    /// Returns directly after an acknowledgement inside a transaction of the client whose turn it is.
    fn aim_at(&self, turn: usize) -> Result<(), String> {
        self.await_early_acks()?;
        sleep(LOAD.pause.mul_f64(fastrand::f64()));
        let Workload { name, journal, .. } = &self.workloads[turn % self.workloads.len()];
        if journal.await_acknowledged_copy(LIMIT) { Ok(()) } else { Err(format!("{name} writes nothing")) }
    }

    /// Waits until the leader has a witness, and acknowledges early to every client. A single broker must never do so.
    fn await_early_acks(&self) -> Result<(), String> {
        if !self.is_cluster() {
            let count = self.leader_metric("ottla_early_acks_total")?;
            return if count > 0.0 {
                Err(format!("a single broker has acknowledged {count} steps early"))
            } else {
                Ok(())
            };
        }
        process::wait_until(LIMIT, "the leader has a witness, and acknowledges early", || {
            Ok(self.leader_metric("ottla_early_ack_witness")? >= 0.0
                && self.leader_metric("ottla_early_acks_total")? > 0.0)
        })?;
        self.workloads.iter().try_for_each(|workload| {
            let series = format!("ottla_early_ack_producer{{transactional_id=\"{}", workload.pipeline_id());
            process::wait_until(LIMIT, &format!("{} gets early acknowledgements", workload.name), || {
                Ok(self.deployment.metrics_page(self.leader()?)?.contains(&series))
            })
        })
    }

    fn leader_metric(&self, name: &str) -> Result<f64, String> {
        let page = self.deployment.metrics_page(self.leader()?)?;
        let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
        value.ok_or_else(|| format!("the leader has no metric {name}"))
    }

    fn leader(&self) -> Result<usize, String> {
        if self.is_cluster() { self.deployment.leader() } else { Ok(0) }
    }

    fn is_cluster(&self) -> bool {
        self.deployment.nodes.len() > 1
    }
}

/// Whether a client may get this error when the leader and its witness crash together.
fn is_allowed_in_outage(client: &str, setback: &Setback) -> bool {
    match setback {
        Setback::Refused(error) if client == "java" => error == "TransactionAbortableException",
        Setback::Refused(error) if client.starts_with("java-") => error == "InvalidPidMappingException",
        Setback::Refused(_) => true,
        // The rewind has removed its consumer, and the program replaces its producer whenever offsets are refused.
        Setback::Fatal(error) if client.starts_with("java") => error == "CommitFailedException",
        Setback::Fatal(error) => client.starts_with("librdkafka") && error.ends_with("_FENCED"),
    }
}
