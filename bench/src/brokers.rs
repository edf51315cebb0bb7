//! Starts the process of a side. Ottla and Apache Kafka are nodes of the launcher.

use crate::scenario::Properties;
use crate::sides::Side;
use crate::{programs, system};
use ottla_harness::launch::{Node, Program, Storage, ottla};
use ottla_harness::process::{self, Guard};
use ottla_harness::{files, raw};
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

mod secured;

/// The variable with further flags for `ottla serve`. The other build does not receive them.
pub(crate) const FLAGS: &str = "OTTLA_BENCH_FLAGS";

/// Retention and compaction begin without delay, in Apache Kafka and in a fresh Ottla.
pub(crate) const PROMPT_CLEANUP: Properties =
    &[("log.retention.check.interval.ms", "1000"), ("log.cleaner.backoff.ms", "500")];

/// A side that runs. It is stopped and its data is removed when this is dropped.
pub(crate) struct Broker {
    pub(crate) side: Side,
    /// The address for the load program, with the prefix that selects TLS, SASL or a sink.
    pub(crate) address: String,
    /// The address of `/metrics`, if the side serves it.
    pub(crate) metrics: Option<SocketAddr>,
    process: Process,
    /// Declared after `process`, so that the process stops first.
    data: DataFolder,
}

enum Process {
    Node(Box<Node>),
    /// A sink or kfake.
    Other(Guard),
}

/// A folder that is removed when this is dropped.
pub(crate) struct DataFolder(pub(crate) PathBuf);

impl Drop for DataFolder {
    fn drop(&mut self) {
        // The next start removes what remains, and reports the error.
        let _ = files::remove_folder(&self.0);
    }
}

/// The node of a side that is Ottla or Apache Kafka, with its promise and otherwise its defaults. `other` is the
/// build that --other names. The log in `target/bench/NAME` stays, and grows with each start.
pub(crate) fn node(side: Side, other: Option<&Path>, name: &str) -> Result<Node, String> {
    let program = match side {
        _ if side.is_kafka() => Program::Kafka,
        _ if side.is_other() => Program::Ottla(other.ok_or("the other build needs --other")?.to_owned()),
        _ => Program::Ottla(ottla::binary()),
    };
    let mut node = Node::new(program, process::root().join("target/bench").join(name))?;
    files::remove_folder(&node.data())?;
    match side {
        Side::KafkaFlush => node.set([("log.flush.interval.messages", 1)]),
        Side::OttlaMemory => node.storage = Storage::Memory,
        Side::OttlaHistory => node.set([("ottla.history.ms", 60_000)]),
        _ if side.leaves_dirty_pages() => node.flags.push("--durability=os".to_owned()),
        _ => {}
    }
    if !side.is_other() {
        node.flags.extend(std::env::var(FLAGS).unwrap_or_default().split_whitespace().map(str::to_owned));
    }
    Ok(node)
}

/// The command of a sink or of kfake.
pub(crate) fn command(side: Side, port: u16, folder: &Path) -> Command {
    let port = port.to_string();
    let mut command = if side.is_kfake() { Command::new(programs::kfake()) } else { programs::load() };
    match side {
        Side::Kfake => command.arg(port),
        Side::KfakeSync => command.arg(port).arg(folder),
        Side::SinkTransactions => command.args(["null", &port]).arg(folder.join("null.log")),
        Side::Sink => command.args(["sink", &port]).arg(folder).arg("durable"),
        _ => command.args(["sink", &port]).arg(folder).arg("discard"),
    };
    command.stdin(Stdio::null());
    command
}

impl Broker {
    /// Starts it without data, and waits until it answers. Only Ottla and Apache Kafka receive the properties.
    pub(crate) fn start(
        side: Side,
        other: Option<&Path>,
        properties: &[(&str, &str)],
    ) -> Result<Broker, String> {
        if side.is_sink() || side.is_kfake() {
            return Broker::start_other(side);
        }
        let mut node = node(side, other, &side.to_string())?;
        node.flags.push("--http=off".to_owned());
        let metrics =
            (side == Side::OttlaMetrics).then(|| node.reserve_port()).transpose()?.map(process::local);
        node.flags.extend(metrics.map(|address| format!("--metrics={address}")));
        node.set(properties.iter().copied());
        if side.is_kafka() {
            node.set(PROMPT_CLEANUP.iter().copied());
            // Deleted topics free their space at once, and retention does not wait for 30 s after the start.
            node.set([("log.segment.delete.delay.ms", 200), ("log.initial.task.delay.ms", 1000)]);
        }
        let address = match side {
            Side::OttlaTls | Side::KafkaTls => secured::add_tls(&mut node)?,
            Side::OttlaSasl => secured::add_sasl(&mut node)?,
            _ => node.address().to_string(),
        };
        node.start()?;
        if side == Side::OttlaSasl {
            secured::create_acls(&node)?;
        }
        Ok(Broker {
            side,
            address,
            metrics,
            data: DataFolder(node.data()),
            process: Process::Node(Box::new(node)),
        })
    }

    fn start_other(side: Side) -> Result<Broker, String> {
        const LIMIT: Duration = Duration::from_secs(60);
        let data = DataFolder(files::fresh_folder(&format!("bench/{side}"))?);
        let socket = process::local(process::free_port()?);
        let mut guard = Guard::start(&mut command(side, socket.port(), &data.0))?;
        let outcome = match side.is_sink() {
            true => guard.await_port(LIMIT, socket.port()),
            false => guard.await_ready(LIMIT, || raw::api_versions(socket).map(drop)),
        };
        outcome.map_err(|why| format!("{side} {why}"))?;
        let address = format!("{}{socket}", if side.is_sink() { "null@" } else { "" });
        Ok(Broker { side, address, metrics: None, process: Process::Other(guard), data })
    }

    /// The id of its process.
    pub(crate) fn id(&self) -> u32 {
        match &self.process {
            Process::Node(node) => node.process().map_or(0, Guard::id),
            Process::Other(guard) => guard.id(),
        }
    }

    /// Ends it with `kill -9` and starts it on the same data. Returns its address and the time of the exec.
    pub(crate) fn restart(&mut self) -> Result<(SocketAddr, Instant), String> {
        let Process::Node(node) = &mut self.process else {
            return Err(format!("{} cannot be restarted", self.side));
        };
        node.kill();
        let begun = Instant::now();
        node.spawn()?;
        Ok((node.address(), begun))
    }

    /// Creates a topic and waits until it can be written to. `config` is empty, or `NAME:VALUE,NAME:VALUE`.
    pub(crate) fn create(&self, topic: &str, partitions: u32, config: &str) -> Result<(), String> {
        let mut words = vec![format!("partitions={partitions}")];
        words.extend((!config.is_empty()).then(|| format!("config={config}")));
        self.administer("create", topic, &words)
    }

    /// Runs `ottla-bench topic` with an action: create, delete, fill or compact. A sink has no topics.
    pub(crate) fn administer(&self, action: &str, topic: &str, words: &[String]) -> Result<(), String> {
        if self.side.is_sink() {
            return Ok(());
        }
        let mut command = programs::load();
        command.arg("topic").arg(format!("broker={}", self.address));
        command.args([format!("do={action}"), format!("topic={topic}")]).args(words);
        process::output(&mut command, Duration::from_secs(180)).map(drop)
    }

    pub(crate) fn delete(&self, topic: &str) -> Result<(), String> {
        self.administer("delete", topic, &[])
    }

    /// Waits until the broker has written nothing for 300 ms.
    pub(crate) fn await_quiet(&self) -> Result<(), String> {
        let deadline = Instant::now() + Duration::from_secs(60);
        while Instant::now() < deadline {
            let written = system::written_bytes(self.id())?;
            std::thread::sleep(Duration::from_millis(300));
            if system::written_bytes(self.id())? == written {
                rustix::fs::sync();
                return Ok(());
            }
        }
        Err("the broker still writes 60 s after the load".to_owned())
    }

    /// The disk space of all its files.
    pub(crate) fn disk_bytes(&self) -> u64 {
        let bytes = |path: &PathBuf| path.metadata().map_or(0, |file| file.blocks() * 512);
        system::files_below(&self.data.0).iter().map(bytes).sum()
    }

    /// Drops the clean pages of all its files from the page cache.
    pub(crate) fn forget_pages(&self) {
        for file in system::files_below(&self.data.0).iter().flat_map(std::fs::File::open) {
            // This is advice: pages that cannot be dropped stay.
            let _ = system::forget_pages(&file);
        }
    }
}
