//! Three nodes of Ottla on one bucket, with the store of that bucket.

use super::postgres::{PASSWORD, Pair};
use super::store::Store;
use super::{Node, Program, Storage};
use std::path::Path;

pub(crate) const TITLE: &str = "Ottla, three nodes on a bucket";

/// The processes are stopped when this is dropped.
pub struct Cluster {
    /// Declared first, so that the nodes stop while the store still runs.
    pub nodes: Vec<Node>,
    pub(crate) store: Store,
}

impl Cluster {
    /// Starts the store, but no node.
    pub fn new(program: &Program, folder: &Path, settings: &[(String, String)]) -> Result<Cluster, String> {
        let store = Store::start(&folder.join("store"))?;
        let mut nodes = nodes(program, folder, store.port.number)?;
        nodes.iter_mut().for_each(|node| node.set(settings.to_vec()));
        Ok(Cluster { nodes, store })
    }

    /// The port of the bucket's store on 127.0.0.1.
    pub fn store_port(&self) -> u16 {
        self.store.port.number
    }

    /// Starts PostgreSQL with its logs in this folder. The nodes use it from their next start on.
    pub fn start_postgres(&mut self, logs: &Path) -> Result<Pair, String> {
        Pair::start(logs).inspect(|pair| self.use_postgres(pair))
    }

    pub(crate) fn use_postgres(&mut self, pair: &Pair) {
        use_postgres(&mut self.nodes, pair);
    }

    pub(crate) fn set_wal(&mut self, url: Option<&str>) {
        self.nodes.iter_mut().for_each(|node| node.wal = url.map(str::to_owned));
    }

    /// Kills the nodes that run, and starts all in their order. So the first one leads.
    pub fn start(&mut self) -> Result<(), String> {
        self.nodes.iter_mut().rev().for_each(Node::kill);
        self.nodes.iter_mut().try_for_each(Node::start)
    }
}

/// Three nodes for the store on this port of 127.0.0.1. They are not started.
pub fn nodes(program: &Program, folder: &Path, store_port: u16) -> Result<Vec<Node>, String> {
    some_nodes(3, program, folder, store_port)
}

/// As [`nodes`], for any number of them.
pub fn some_nodes(
    count: usize,
    program: &Program,
    folder: &Path,
    store_port: u16,
) -> Result<Vec<Node>, String> {
    let node = |number| {
        let mut node = Node::new(program.clone(), folder.join(format!("node-{number}")))?;
        node.storage = Storage::Bucket(store_port);
        node.flags.push("--http=off".to_owned());
        Ok(node)
    };
    (1..=count).map(node).collect()
}

/// Gives the nodes their WAL, from their next start on.
pub fn use_postgres(nodes: &mut [Node], pair: &Pair) {
    for node in nodes {
        node.wal = Some(pair.url());
        node.environment.push(("PGPASSWORD", PASSWORD.to_owned()));
    }
}

/// The value of `bootstrap.servers` with the nodes that run.
pub fn bootstrap(nodes: &[Node]) -> String {
    let running = nodes.iter().filter(|node| node.process().is_some());
    running.map(|node| node.address().to_string()).collect::<Vec<_>>().join(",")
}

/// The index of the running node that has announced the highest epoch.
pub fn leader(nodes: &[Node]) -> Option<usize> {
    let epochs = nodes.iter().enumerate().filter_map(|(index, node)| Some((epoch(node)?, index)));
    epochs.max().map(|(_, index)| index)
}

/// The last line "Ottla serves on …" of a running process.
pub(crate) fn announcement(node: &Node) -> Option<String> {
    node.process()?;
    node.output().lines().rfind(|line| line.starts_with("Ottla serves")).map(str::to_owned)
}

/// The epoch that the process leads.
fn epoch(node: &Node) -> Option<u32> {
    announcement(node)?.split_once(", epoch ")?.1.split(',').next()?.parse().ok()
}

/// Makes a node write the batches of every acknowledged Produce to a data object while it is a replica.
pub(crate) fn use_data_objects(node: &mut Node, flush_millis: u32) {
    node.set([("ottla.cluster.inline.max.bytes", 0), ("ottla.cluster.flush.ms", flush_millis)]);
}
