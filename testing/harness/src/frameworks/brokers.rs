//! The nodes of a run: their roles, their faults, and the commits that they have refused.

use super::connection::Connection;
use super::metrics::Metrics;
use super::{LIMIT, Options, Scenario};
use crate::launch::{Deployment, Layout, Node};
use crate::rest::Endpoint;
use crate::{files, process};
use ottla_wire::messages::MetadataRequest;
use std::net::SocketAddr;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

const STORE_DELAY: Duration = Duration::from_millis(20);
/// Longer than the nodes wait for a silent peer.
const PAUSE: Duration = Duration::from_secs(4);
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The interval between scrapes, which are expensive on a small machine.
pub(super) const SCRAPE_INTERVAL: Duration = Duration::from_millis(200);
const REFUSAL_WARNING: &str = "refused the commit of a transaction that may have lost steps";

pub(super) struct Brokers {
    pub(super) deployment: Deployment,
    consoles: Vec<SocketAddr>,
    /// Whether the setting for early acknowledgements is on.
    pub(super) has_pattern: bool,
}

impl Brokers {
    pub(super) fn start(options: &Options) -> Result<Brokers, String> {
        let folder = files::fresh_folder(&options.folder())?;
        let of_layout =
            |layout| Deployment::builder(layout, &folder).store_in_memory(STORE_DELAY).with_metrics().build();
        let mut deployment = match options.scenario {
            Scenario::Disk => of_layout(Layout::Folder)?,
            Scenario::Cluster | Scenario::AllNodes => of_layout(Layout::Bucket(3))?,
            Scenario::Recovery => options.kind.deployment(&folder)?,
        };
        let has_pattern = !options.no_early_acks && options.scenario != Scenario::Recovery;
        let mut consoles = Vec::new();
        for node in &mut deployment.nodes {
            consoles.push(node.add_address("--http")?);
            if options.scenario != Scenario::Recovery {
                node.set([("ottla.transactions.early.ack.pattern", if has_pattern { ".*" } else { "off" })]);
            }
        }
        deployment.start_all()?;
        Ok(Brokers { deployment, consoles, has_pattern })
    }

    pub(super) fn folder(&self) -> &Path {
        &self.deployment.folder
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.consoles.len() > 1
    }

    pub(super) fn bootstrap(&self) -> String {
        self.deployment.bootstrap()
    }

    pub(super) fn connection(&self) -> Connection {
        Connection::new(self.deployment.nodes.iter().map(Node::address).collect())
    }

    pub(super) fn console(&self, index: usize) -> SocketAddr {
        self.consoles[index]
    }

    pub(super) fn metrics(&self, index: usize) -> Result<Metrics, String> {
        Metrics::scrape(&Endpoint::new(self.consoles[index], ""))
    }

    pub(super) fn leader(&self) -> Result<usize, String> {
        self.await_leader(None)
    }

    /// Waits until a node leads. The absent node is not asked.
    fn await_leader(&self, absent: Option<usize>) -> Result<usize, String> {
        if !self.is_cluster() {
            return Ok(0);
        }
        poll("a node leads", || {
            let mut candidates = (0..self.consoles.len()).filter(|index| Some(*index) != absent);
            Ok(candidates.find(|index| self.metrics(*index).is_ok_and(|metrics| metrics.is_leader())))
        })
    }

    /// Waits until the leader has a witness, and returns it. Where the leader names none, any replica will do.
    pub(super) fn await_witness(&self) -> Result<usize, String> {
        poll("the leader has a witness", || {
            let leader = self.leader()?;
            match self.metrics(leader)?.witness().filter(|_| self.has_pattern) {
                Some(-1) => Ok(None),
                Some(node_id) => self.index_of(node_id),
                None => Ok(Some((leader + 1) % self.consoles.len())),
            }
        })
    }

    fn index_of(&self, node_id: i64) -> Result<Option<usize>, String> {
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let brokers = self.connection().call(&request, 9, |_| true)?.brokers;
        let port =
            brokers.iter().find(|broker| i64::from(broker.node_id) == node_id).map(|broker| broker.port);
        Ok(self.deployment.nodes.iter().position(|node| Some(i32::from(node.port)) == port))
    }

    /// Kills a node, and starts it again once another one leads.
    pub(super) fn crash(&mut self, index: usize) -> Result<(), String> {
        self.deployment.nodes[index].kill();
        sleep(RESTART_DELAY);
        self.await_takeover(index)?;
        self.deployment.nodes[index].spawn()?;
        self.await_ready()
    }

    /// Stops a node with SIGSTOP, and resumes it once another one leads.
    pub(super) fn pause(&mut self, index: usize) -> Result<(), String> {
        let process = self.deployment.nodes[index].process().ok_or("the node does not run")?;
        process.pause();
        sleep(PAUSE);
        let takeover = self.await_takeover(index);
        process.resume();
        takeover?;
        // A deposed leader reports itself as ready until it notices the takeover.
        sleep(RESTART_DELAY);
        self.await_ready()
    }

    pub(super) fn crash_all(&mut self) -> Result<(), String> {
        let nodes = &mut self.deployment.nodes;
        // No node may react to the end of another.
        nodes.iter().filter_map(Node::process).for_each(process::Guard::pause);
        nodes.iter_mut().for_each(Node::kill);
        sleep(RESTART_DELAY);
        nodes.iter_mut().try_for_each(|node| node.spawn().map(drop))?;
        self.await_ready()
    }

    fn await_takeover(&self, absent: usize) -> Result<(), String> {
        if self.is_cluster() { self.await_leader(Some(absent)).map(drop) } else { Ok(()) }
    }

    fn await_ready(&mut self) -> Result<(), String> {
        (0..self.consoles.len()).try_for_each(|index| self.deployment.await_ready(index))
    }

    /// The sum of the counters of the running processes.
    pub(super) fn refused_commits(&self) -> Result<i64, String> {
        let count = |index| {
            poll("each node reports its refused commits", || Ok(self.metrics(index)?.refused_commits()))
        };
        (0..self.consoles.len()).map(count).sum()
    }

    /// The transactional id of each refused commit since the start of the run. Unlike a counter, a node's log survives
    /// its crash.
    pub(super) fn refused_ids(&self) -> Result<Vec<String>, String> {
        let mut ids = Vec::new();
        for node in &self.deployment.nodes {
            for line in files::read(&node.log())?.lines().filter(|line| line.contains(REFUSAL_WARNING)) {
                let id = line.split(' ').find_map(|field| field.strip_prefix("transactional_id="));
                let id = id.ok_or_else(|| format!("this warning has no transactional id: {line}"))?;
                ids.push(id.trim_matches('"').to_owned());
            }
        }
        Ok(ids)
    }
}

/// Repeats a probe that scrapes nodes until it finds something.
fn poll<T>(what: &str, mut probe: impl FnMut() -> Result<Option<T>, String>) -> Result<T, String> {
    let begun = Instant::now();
    while begun.elapsed() < LIMIT {
        if let Some(found) = probe()? {
            return Ok(found);
        }
        sleep(SCRAPE_INTERVAL);
    }
    Err(format!("not within {} s: {what}", LIMIT.as_secs()))
}
