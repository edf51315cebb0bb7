//! The nodes of a test or a benchmark, with their store and their database.

use super::memory_store::{Delays, MemoryStore};
use super::postgres::{PASSWORD, Pair};
use super::store::Store;
use super::{Node, Program, Storage, cluster, ottla};
use crate::process;
use crate::rest::Endpoint;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

/// The longest time for a node to report that it is ready, and for a command.
const LIMIT: Duration = Duration::from_secs(180);

/// How the nodes keep their data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// One broker on its folder.
    Folder,
    /// One broker on its folder, with an archive.
    Archive,
    /// This many nodes on a bucket.
    Bucket(usize),
    /// This many nodes on a bucket, with their WAL in PostgreSQL.
    Wal(usize),
}

impl Layout {
    /// `count` nodes on a bucket, with or without a WAL.
    pub fn cluster(count: usize, has_wal: bool) -> Layout {
        if has_wal { Layout::Wal(count) } else { Layout::Bucket(count) }
    }
}

/// Describes a [`Deployment`].
pub struct Builder {
    layout: Layout,
    folder: PathBuf,
    program: Program,
    delays: Option<Delays>,
    has_metrics: bool,
}

impl Builder {
    /// The default is [`ottla::binary`].
    pub fn program(self, program: &Program) -> Builder {
        Builder { program: program.clone(), ..self }
    }

    /// Uses a store in memory, which needs far less CPU than the real one on the same machine.
    pub fn store_in_memory(self, delays: impl Into<Delays>) -> Builder {
        Builder { delays: Some(delays.into()), ..self }
    }

    /// Gives each node an address for its metrics. A node then counts as started when it reports that it is ready.
    pub fn with_metrics(self) -> Builder {
        Builder { has_metrics: true, ..self }
    }

    /// Starts the store and the database, but no node.
    pub fn build(self) -> Result<Deployment, String> {
        let Builder { layout, folder, program, delays, has_metrics } = self;
        let store = match delays {
            Some(delays) => {
                ObjectStore::Memory(MemoryStore::start(delays).map_err(|error| error.to_string())?)
            }
            None if layout == Layout::Folder => ObjectStore::None,
            None => ObjectStore::Server(Store::start(&folder.join("store"))?),
        };
        let mut deployment =
            Deployment { nodes: Vec::new(), database: None, store, metrics: Vec::new(), folder };
        let count = if let Layout::Bucket(count) | Layout::Wal(count) = layout { count } else { 1 };
        for number in 1..=count {
            let mut node = Node::new(program.clone(), deployment.folder.join(format!("node-{number}")))?;
            node.flags.push("--http=off".to_owned());
            if layout != Layout::Folder {
                node.storage = Storage::Bucket(deployment.store_port());
            }
            if layout == Layout::Archive {
                node.flags.extend(["--archive".to_owned(), format!("--data={}", node.data().display())]);
            }
            if has_metrics {
                deployment.metrics.push(node.add_address("--metrics")?.port());
            }
            deployment.nodes.push(node);
        }
        if let Layout::Wal(_) = layout {
            deployment.database = Some(deployment.start_postgres()?);
        }
        Ok(deployment)
    }
}

enum ObjectStore {
    None,
    Server(Store),
    Memory(MemoryStore),
}

/// The processes are stopped when this is dropped.
pub struct Deployment {
    /// The first one leads at first.
    pub nodes: Vec<Node>,
    /// The servers of [`Layout::Wal`].
    pub database: Option<Pair>,
    store: ObjectStore,
    /// The port of each node's metrics, if they have them.
    pub(crate) metrics: Vec<u16>,
    pub(crate) folder: PathBuf,
}

impl Deployment {
    /// Everything is stored in `folder`.
    pub fn builder(layout: Layout, folder: &Path) -> Builder {
        let program = Program::Ottla(ottla::binary());
        Builder { layout, folder: folder.to_owned(), program, delays: None, has_metrics: false }
    }

    /// The port of the bucket's store on 127.0.0.1.
    pub fn store_port(&self) -> u16 {
        match &self.store {
            ObjectStore::Server(store) => store.port.number,
            ObjectStore::Memory(store) => store.port,
            ObjectStore::None => panic!("a broker on a folder has no store"),
        }
    }

    pub(crate) fn store_server(&self) -> &Store {
        let ObjectStore::Server(store) = &self.store else { panic!("the store is not a process") };
        store
    }

    /// The store of [`Builder::store_in_memory`].
    pub fn memory_store(&self) -> &MemoryStore {
        let ObjectStore::Memory(store) = &self.store else { panic!("the store is not in memory") };
        store
    }

    /// Starts PostgreSQL for a caller that disturbs it. The nodes use it from their next start on.
    pub(crate) fn start_postgres(&mut self) -> Result<Pair, String> {
        Pair::start(&self.folder).inspect(|pair| self.use_postgres(pair))
    }

    pub(crate) fn use_postgres(&mut self, pair: &Pair) {
        self.set_wal(Some(&pair.url()));
        self.nodes.iter_mut().for_each(|node| node.environment.push(("PGPASSWORD", PASSWORD.to_owned())));
    }

    pub(crate) fn set_wal(&mut self, url: Option<&str>) {
        self.nodes.iter_mut().for_each(|node| node.wal = url.map(str::to_owned));
    }

    /// Adds settings to all nodes.
    pub fn set(&mut self, settings: impl IntoIterator<Item = (impl ToString, impl ToString)> + Clone) {
        self.nodes.iter_mut().for_each(|node| node.set(settings.clone()));
    }

    /// Starts a node, and returns the time until it is ready.
    pub(crate) fn start(&mut self, index: usize) -> Result<Duration, String> {
        let begun = Instant::now();
        self.nodes[index].spawn()?;
        self.await_ready(index).map(|()| begun.elapsed())
    }

    /// Kills the nodes that run, and starts all in their order. So the first one leads.
    pub fn start_all(&mut self) -> Result<(), String> {
        self.kill_all();
        (0..self.nodes.len()).try_for_each(|index| self.start(index).map(drop))
    }

    /// The first node goes last, so that no other takes over.
    pub fn kill_all(&mut self) {
        self.nodes.iter_mut().rev().for_each(Node::kill);
    }

    /// As [`Deployment::kill_all`], with SIGTERM.
    pub(crate) fn stop_all(&mut self) {
        self.nodes.iter_mut().rev().for_each(Node::stop);
    }

    pub(crate) fn await_ready(&mut self, index: usize) -> Result<(), String> {
        if self.metrics.is_empty() {
            return self.nodes[index].await_ready();
        }
        let what = format!("node {} is ready; see {}", index + 1, self.folder.display());
        process::wait_until(LIMIT, &what, || {
            self.nodes[index].check()?;
            Ok(self.endpoint(index).get("/ready").is_ok())
        })
    }

    /// Fails if a node has ended by itself.
    pub(crate) fn check(&mut self) -> Result<(), String> {
        self.nodes.iter_mut().try_for_each(Node::check)
    }

    /// The index of the running node that has announced the highest epoch.
    pub fn leader(&self) -> Result<usize, String> {
        cluster::leader(&self.nodes).ok_or_else(|| "no node leads".to_owned())
    }

    /// The value of `bootstrap.servers` with the nodes that run.
    pub fn bootstrap(&self) -> String {
        cluster::bootstrap(&self.nodes)
    }

    /// The node's page `/metrics`.
    pub(crate) fn metrics_page(&self, index: usize) -> Result<String, String> {
        Ok(self.endpoint(index).get("/metrics")?.as_str().unwrap_or_default().to_owned())
    }

    fn endpoint(&self, index: usize) -> Endpoint {
        Endpoint::new(process::local(self.metrics[index]), "")
    }

    /// A command of `ottla` for the running nodes.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(ottla::binary());
        command.args(words).args(["-b", &self.bootstrap()]);
        command
    }

    /// Runs [`Deployment::command`], and returns its output.
    pub fn run(&self, words: &[&str]) -> Result<String, String> {
        process::output(&mut self.command(words), LIMIT)
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        self.stop_all();
    }
}
