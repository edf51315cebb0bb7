//! Three nodes on one bucket. Each reaches the store through a relay that can hold its bytes back.
//! As replicas, two of them write every batch to a data object, and one sends small batches to the leader.

use super::database::Database;
use crate::launch::cluster::announcement;
use crate::launch::store::Store;
use crate::launch::{self, Deployment, Layout, Node, Program, Storage};
use crate::process::{self, Guard};
use crate::rest::Endpoint;
use ottla_test_support::relay;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, RwLock};
use std::thread::sleep;
use std::time::{Duration, Instant};

const NODES: usize = 3;
/// Runs, snapshots and deletions happen within seconds.
const SETTINGS: [(&str, &str); 3] = [
    ("ottla.tail.max.batches", "2000"),
    ("ottla.snapshot.bytes", "4MiB"),
    ("ottla.bucket.delete.delay.ms", "0"),
];
/// The delay in each direction between a node and the store. Without it, the clients' transactions keep a core busy.
const STORE_DELAY: Duration = Duration::from_millis(8);

/// The longest time for a node to serve after its start, and for a command.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The store of the log's slots, if that is not the bucket.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Wal {
    /// A primary with a synchronous standby, which fail three times for each kill of a node
    Postgres,
    /// A second store, which has the pauses and cuts of the first
    S3,
}

pub(super) struct Cluster {
    processes: Deployment,
    pub(super) database: Option<Database>,
    wal_store: Option<Store>,
    /// One for each node. It is locked while the node is cut off from the store.
    gates: Vec<Arc<RwLock<()>>>,
    /// The metrics of each node, with early acknowledgements only.
    metrics: Vec<Endpoint>,
    /// When each node was started last.
    starts: [Instant; NODES],
    binary: PathBuf,
    kills: usize,
    pauses: usize,
    /// Whether the first node runs as a single broker.
    is_on_folder: bool,
    /// Whether [`Cluster::check`] has seen a data object in the store.
    pub(super) has_written_data_objects: bool,
}

impl Cluster {
    /// Starts the store, but no node.
    pub(super) fn new(binary: PathBuf, folder: &Path) -> Result<Cluster, String> {
        let program = Program::Ottla(binary.clone());
        let mut processes = Deployment::builder(Layout::Bucket(NODES), folder).program(&program).build()?;
        processes.set(launch::settings_for_clients());
        let store_port = processes.store_port();
        let mut gates = Vec::new();
        for (index, node) in processes.nodes.iter_mut().enumerate() {
            let gate = Arc::default();
            let port = start_relay(store_port, Arc::clone(&gate), STORE_DELAY)?;
            gates.push(gate);
            node.storage = Storage::Bucket(port);
            node.set(SETTINGS);
            if index > 0 {
                launch::cluster::use_data_objects(node, 10);
            }
        }
        let starts = [Instant::now(); NODES];
        Ok(Cluster {
            processes,
            database: None,
            wal_store: None,
            gates,
            metrics: Vec::new(),
            starts,
            binary,
            kills: 0,
            pauses: 0,
            is_on_folder: false,
            has_written_data_objects: false,
        })
    }

    /// Starts the store of the slots, and returns its name.
    pub(super) fn start_wal(&mut self, wal: Wal, folder: &Path) -> Result<&'static str, String> {
        if wal == Wal::Postgres {
            self.database = Some(Database::new(self.processes.start_postgres()?));
            return Ok("PostgreSQL");
        }
        let store = self.wal_store.insert(Store::start(&folder.join("wal-store"))?);
        self.processes.set_wal(Some("s3://events/wal"));
        for (node, gate) in self.processes.nodes.iter_mut().zip(&self.gates) {
            let port = start_relay(store.port.number, Arc::clone(gate), STORE_DELAY / 4)?;
            node.flags.push(format!("--wal-endpoint=http://{}", process::local(port)));
        }
        Ok("a second bucket")
    }

    /// Call this before the nodes start.
    pub(super) fn use_early_acks(&mut self) -> Result<(), String> {
        for node in &mut self.processes.nodes {
            let address = node.add_address("--metrics")?;
            node.set([("ottla.transactions.early.ack.pattern", ".*")]);
            self.metrics.push(Endpoint::new(address, ""));
        }
        Ok(())
    }

    /// Whether the current leader has acknowledged a step early.
    pub(super) fn has_early_acks(&self) -> Result<bool, String> {
        let Some(leader) = self.leader() else { return Ok(false) };
        let page = self.metrics[leader].get("/metrics")?;
        let mut lines = page.as_str().unwrap_or_default().lines();
        Ok(lines
            .find_map(|line| line.strip_prefix("ottla_early_acks_total "))
            .is_some_and(|count| count != "0"))
    }

    /// Returns a description of the event.
    pub(super) fn disturb_database(&mut self, random: &mut fastrand::Rng) -> Result<String, String> {
        self.database
            .as_mut()
            .ok_or("the cluster has no database")?
            .disturb(&mut self.processes.nodes, random)
    }

    fn nodes(&self) -> &[Node] {
        &self.processes.nodes
    }

    pub(super) fn bootstrap(&self) -> String {
        let count = if self.is_on_folder { 1 } else { NODES };
        self.nodes()[..count].iter().map(|node| node.address().to_string()).collect::<Vec<_>>().join(",")
    }

    fn leader(&self) -> Option<usize> {
        launch::cluster::leader(self.nodes())
    }

    /// In turn: kills the leader, stops the leader (SIGTERM), and kills a replica; during a takeover any node. Returns
    /// a description of the event, or none if no node was running.
    pub(super) fn kill(&mut self) -> Option<String> {
        let turn = self.kills % 3;
        self.kills += 1;
        let victim = self.leader().map(|leader| (leader + usize::from(turn == 2)) % NODES);
        let victim = victim.filter(|victim| self.nodes()[*victim].process().is_some());
        let victim = victim.or_else(|| self.nodes().iter().position(|node| node.process().is_some()))?;
        if turn == 1 {
            return Some(self.stop(victim));
        }
        let event = format!("kill -9 of {}", self.describe(victim));
        self.processes.nodes[victim].kill();
        Some(event)
    }

    /// Sends SIGTERM to a node, and waits for its end. Returns a description of the event.
    pub(super) fn stop(&mut self, index: usize) -> String {
        let event = format!("SIGTERM of {}", self.describe(index));
        self.processes.nodes[index].stop();
        event
    }

    /// In turn: pauses the leader, cuts it off from the store, does both to a replica, and pauses the store. Returns a
    /// description of the event.
    pub(super) fn pause(&mut self, time: Duration) -> String {
        let turn = self.pauses % 5;
        self.pauses += 1;
        let index = (self.leader().unwrap_or(0) + turn / 2) % NODES;
        let wal_store = self.wal_store.as_ref().filter(|_| self.pauses % 10 == 5).map(|store| &store.guard);
        let (paused, event) = match turn {
            0 | 2 => (self.nodes()[index].process(), format!("a pause of {}", self.describe(index))),
            1 | 3 => (None, format!("a cut between the store and {}", self.describe(index))),
            _ if wal_store.is_some() => (wal_store, "a pause of the second store".to_owned()),
            _ => (Some(&self.processes.store_server().guard), "a pause of the store".to_owned()),
        };
        let _cut = paused.is_none().then(|| self.gates[index].write());
        paused.into_iter().for_each(Guard::pause);
        sleep(time);
        paused.into_iter().for_each(Guard::resume);
        format!("{event} for {time:.1?}")
    }

    fn describe(&self, index: usize) -> String {
        let role = if self.leader() == Some(index) { "the leader" } else { "the node" };
        format!("{role} at port {}", self.nodes()[index].port)
    }

    pub(super) fn nodes_down(&self) -> usize {
        self.nodes().iter().filter(|node| node.process().is_none()).count()
    }

    /// Starts all nodes, and waits until they have joined. The workers don't return to their bootstrap addresses, so
    /// one that started earlier might know only the leader, and could not outlive it.
    pub(super) fn start(&mut self) -> Result<(), String> {
        self.restart()?;
        while !self.have_all_joined()? {
            self.check()?;
            sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Starts the nodes that do not run, and waits for a leader.
    pub(super) fn restart(&mut self) -> Result<(), String> {
        for (node, start) in self.processes.nodes.iter_mut().zip(&mut self.starts) {
            if node.process().is_none() {
                *start = Instant::now();
                node.program = Program::Ottla(self.binary.clone());
                node.spawn()?;
            }
        }
        let begun = Instant::now();
        while self.leader().is_none() {
            self.check()?;
            if begun.elapsed() > TIMEOUT {
                return Err(format!("no node leads after {TIMEOUT:?}"));
            }
            sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Runs the first node as a single broker on its folder. Its next start uses the bucket.
    pub(super) fn start_on_folder(&mut self) -> Result<(), String> {
        let node = &mut self.processes.nodes[0];
        let bucket = std::mem::replace(&mut node.storage, Storage::Folder);
        let started = node.start();
        node.storage = bucket;
        self.is_on_folder = true;
        started
    }

    /// Stops the single broker, imports its folder, and starts all nodes. Returns the summary of the import.
    pub(super) fn import_folder(&mut self) -> Result<String, String> {
        let store_port = self.processes.store_port();
        let node = &mut self.processes.nodes[0];
        node.stop();
        let mut command = Command::new(&self.binary);
        command.args(["import", "folder"]).arg(node.data());
        launch::ottla::use_bucket(&mut command, store_port);
        let output = process::capture(&mut command, TIMEOUT)?;
        let failure = || format!("`ottla import folder` failed: {}", output.stderr.trim());
        let summary = output.stdout.lines().next().ok_or_else(failure)?;
        // It starts first, so that the old address keeps its broker id.
        node.start()?;
        self.is_on_folder = false;
        self.restart()?;
        Ok(summary.to_owned())
    }

    /// Nodes that start from here on run `binary`. Returns all nodes, the leader last.
    pub(super) fn begin_upgrade(&mut self, binary: &Path) -> Vec<usize> {
        binary.clone_into(&mut self.binary);
        let leader = self.leader().unwrap_or(0);
        (1..=NODES).map(|offset| (leader + offset) % NODES).collect()
    }

    /// Whether all nodes have begun to serve. Fails if one takes too long.
    pub(super) fn have_all_joined(&self) -> Result<bool, String> {
        match self.nodes().iter().zip(self.starts).find(|(node, _)| announcement(node).is_none()) {
            Some((node, start)) if start.elapsed() > TIMEOUT => {
                Err(format!("a node does not serve after {TIMEOUT:?}; see {}", node.log().display()))
            }
            waiting => Ok(waiting.is_none()),
        }
    }

    /// Raises the level to the highest that the nodes have. Returns a description of the event.
    pub(super) fn raise_level(&self) -> Result<String, String> {
        let before = self.level_command(None)?;
        let highest = before["highest"].to_string();
        self.level_command(Some(&highest))?;
        let after = self.level_command(None)?;
        if after["level"] != before["highest"] {
            return Err(format!("the level was raised to {highest}, but the leader reports {after}"));
        }
        Ok(format!("the raise of the level from {} to {highest}", before["level"]))
    }

    fn level_command(&self, level: Option<&str>) -> Result<serde_json::Value, String> {
        let leader = &self.nodes()[self.leader().ok_or("no node leads")?];
        let mut command = Command::new(&self.binary);
        command.args(["cluster", "level", "-o", "json", "-b"]).arg(leader.address().to_string());
        let output = process::capture(command.args(level), TIMEOUT)?;
        serde_json::from_str(&output.stdout)
            .map_err(|_| format!("`ottla cluster level` failed: {}", output.stderr.trim()))
    }

    /// Fails if a node has ended by itself.
    pub(super) fn check(&mut self) -> Result<(), String> {
        self.has_written_data_objects =
            self.has_written_data_objects || self.processes.store_server().has_data_objects();
        self.processes.check()
    }
}

/// Returns the relay's port.
fn start_relay(store_port: u16, gate: Arc<RwLock<()>>, delay: Duration) -> Result<u16, String> {
    let address = relay::start(process::local(store_port), move |_| {
        let gate = Arc::clone(&gate);
        move |_, _: &[u8]| {
            sleep(delay);
            drop(gate.read());
        }
    });
    address.map(|address| address.port()).map_err(|error| error.to_string())
}
