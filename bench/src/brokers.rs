//! Starts a single Ottla or Apache Kafka, as a node of the launcher.

use crate::programs;
use crate::sides::Side;
use ottla_harness::files;
use ottla_harness::launch::{Deployment, Node, Program, Storage, ottla};
use ottla_harness::process::{self, Guard};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The variable with further flags for `ottla serve`. The other build does not receive them.
pub(crate) const FLAGS: &str = "OTTLA_BENCH_FLAGS";

/// Retention and compaction begin without delay, in both brokers.
const PROMPT_CLEANUP: [(&str, &str); 2] =
    [("log.retention.check.interval.ms", "1000"), ("log.cleaner.backoff.ms", "500")];

/// A side that runs. It is stopped and its data is removed when this is dropped.
pub(crate) struct Broker {
    pub(crate) side: Side,
    pub(crate) address: String,
    node: Node,
    /// Declared after `node`, so that the process stops first.
    _data: DataFolder,
}

/// A folder that is removed when this is dropped.
pub(crate) struct DataFolder(pub(crate) PathBuf);

impl Drop for DataFolder {
    fn drop(&mut self) {
        // The next start removes what remains, and reports the error.
        let _ = files::remove_folder(&self.0);
    }
}

/// The folder of the node with this name.
pub(crate) fn folder(name: &str) -> PathBuf {
    process::root().join("target/bench").join(name)
}

/// The node of a side that is Ottla or Apache Kafka, with its promise and otherwise its defaults. `other` is the
/// build that --other names. The log in `target/bench/NAME` stays, and grows with each start.
pub(crate) fn node(side: Side, other: Option<&Path>, name: &str) -> Result<Node, String> {
    let program = match side {
        _ if side.is_kafka() => Program::Kafka,
        _ if side.is_other() => Program::Ottla(other.ok_or("the other build needs --other")?.to_owned()),
        _ => Program::Ottla(ottla::binary()),
    };
    let mut node = Node::new(program, folder(name))?;
    files::remove_folder(&node.data())?;
    match side {
        Side::OttlaMemory => node.storage = Storage::Memory,
        _ if side.leaves_dirty_pages() => node.flags.push("--durability=os".to_owned()),
        _ => {}
    }
    if !side.is_other() {
        node.flags.extend(std::env::var(FLAGS).unwrap_or_default().split_whitespace().map(str::to_owned));
    }
    Ok(node)
}

impl Broker {
    /// Starts it without data, and waits until it answers.
    pub(crate) fn start(side: Side, other: Option<&Path>) -> Result<Broker, String> {
        Broker::start_node(side, node(side, other, &side.to_string())?)
    }

    /// The same for the result of [`node`].
    pub(crate) fn start_node(side: Side, mut node: Node) -> Result<Broker, String> {
        node.flags.push("--http=off".to_owned());
        node.set(PROMPT_CLEANUP);
        if side.is_kafka() {
            // Deleted topics free their space at once, and retention does not wait for 30 s after the start.
            node.set([("log.segment.delete.delay.ms", 200), ("log.initial.task.delay.ms", 1000)]);
        }
        node.start()?;
        Ok(Broker { side, address: node.address().to_string(), _data: DataFolder(node.data()), node })
    }

    /// Stops it in the orderly way, and starts it on the same data.
    pub(crate) fn restart(&mut self) -> Result<(), String> {
        self.node.stop();
        self.node.start()
    }

    /// The same, with the usual intervals between checks of retention and compaction.
    pub(crate) fn restart_with_default_cleanup(&mut self) -> Result<(), String> {
        self.node.set([("log.retention.check.interval.ms", 300_000), ("log.cleaner.backoff.ms", 15_000)]);
        self.restart()
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.node.data()
    }

    /// Its binary, unless it is Kafka.
    pub(crate) fn ottla(&self) -> Option<&Path> {
        match &self.node.program {
            Program::Ottla(path) => Some(path),
            _ => None,
        }
    }

    /// The id of its process.
    pub(crate) fn id(&self) -> u32 {
        self.node.process().map_or(0, Guard::id)
    }

    /// Creates a topic and waits until it can be written to. `config` is empty, or `NAME:VALUE,NAME:VALUE`.
    pub(crate) fn create(&self, topic: &str, partitions: u32, config: &str) -> Result<(), String> {
        let mut words = vec![format!("partitions={partitions}")];
        words.extend((!config.is_empty()).then(|| format!("config={config}")));
        self.administer("create", topic, &words)
    }

    pub(crate) fn delete(&self, topic: &str) -> Result<(), String> {
        self.administer("delete", topic, &[])
    }

    fn administer(&self, action: &str, topic: &str, words: &[String]) -> Result<(), String> {
        let mut command = programs::load();
        command.arg("topic").arg(format!("broker={}", self.address));
        command.args([format!("do={action}"), format!("topic={topic}")]).args(words);
        process::output(&mut command, Duration::from_secs(180)).map(drop)
    }
}

/// Starts the nodes with the flags of [`FLAGS`].
pub(crate) fn start_nodes(deployment: &mut Deployment) -> Result<(), String> {
    let flags = std::env::var(FLAGS).unwrap_or_default();
    deployment
        .nodes
        .iter_mut()
        .for_each(|node| node.flags.extend(flags.split_whitespace().map(str::to_owned)));
    deployment.start_all()
}
