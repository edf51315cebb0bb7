//! The brokers that a shape is measured on, side by side.

use super::secured::{self, Listener};
use crate::kafka;
use crate::peers::{self, Alive, raw_binary};
use crate::probe;
use crate::process::{self, Guard};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A broker with a promise about what it acknowledges, or a limit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, clap::ValueEnum)]
pub(super) enum Side {
    /// Ottla with its defaults: nothing is acknowledged before fdatasync.
    OttlaDisk,
    /// Apache Kafka with log.flush.interval.messages=1: each append is flushed before it is acknowledged.
    KafkaFlush,
    /// Ottla with --durability os: acknowledged from the page cache.
    OttlaOs,
    /// Apache Kafka with its defaults: acknowledged from the page cache.
    KafkaCache,
    /// Ottla from the page cache, over TLS.
    OttlaTls,
    /// Apache Kafka from the page cache, over TLS.
    KafkaTls,
    /// Ottla from the page cache, with SASL and ACLs and without encryption.
    OttlaSasl,
    /// Ottla, synced, with a tail so short that everything is rewritten at once.
    OttlaRewrites,
    /// Ottla, synced, with 10,000 partitions and a snapshot after every 4 MiB of log.
    OttlaSnapshots,
    /// The build of Ottla that --other names, synced.
    OtherDisk,
    /// The build of Ottla that --other names, from the page cache.
    OtherOs,
    /// The null sink: one write and one sync for all bytes that have arrived; Fetch from memory.
    Sink,
    /// The null sink that drops the bytes; Fetch from memory.
    SinkDiscard,
    /// The null sink with Fetch from the page cache.
    SinkFile,
    /// The null sink with Fetch from the disk.
    SinkCold,
    /// The null broker for transactions: one write and one sync for what has arrived, and an empty answer.
    #[value(skip)]
    SinkTransactions,
    /// franz-go's broker for tests, in memory.
    #[value(skip)]
    Kfake,
}

impl Side {
    pub(super) fn title(self) -> &'static str {
        match self {
            Side::OttlaDisk => "Ottla, synced",
            Side::KafkaFlush => "Kafka, flushed",
            Side::OttlaOs => "Ottla, page cache",
            Side::KafkaCache => "Kafka, page cache",
            Side::OttlaTls => "Ottla, page cache, TLS",
            Side::KafkaTls => "Kafka, page cache, TLS",
            Side::OttlaSasl => "Ottla, page cache, SASL and ACLs",
            Side::OttlaRewrites => "Ottla, synced, short tail",
            Side::OttlaSnapshots => "Ottla, synced, a snapshot each 4 MiB",
            Side::OtherDisk => "the other Ottla, synced",
            Side::OtherOs => "the other Ottla, page cache",
            Side::Sink => "sink, synced",
            Side::SinkDiscard => "sink, nothing kept",
            Side::SinkFile => "sink, cached file",
            Side::SinkCold => "sink, from disk",
            Side::SinkTransactions => "the limit",
            Side::Kfake => "kfake, in memory",
        }
    }

    pub(super) fn is_sink(self) -> bool {
        matches!(
            self,
            Side::Sink | Side::SinkDiscard | Side::SinkFile | Side::SinkCold | Side::SinkTransactions
        )
    }

    pub(super) fn is_kafka(self) -> bool {
        matches!(self, Side::KafkaFlush | Side::KafkaCache | Side::KafkaTls)
    }

    pub(super) fn is_other(self) -> bool {
        matches!(self, Side::OtherDisk | Side::OtherOs)
    }

    /// The same promise by the build that --other names.
    pub(super) fn other(self) -> Option<Side> {
        match self {
            Side::OttlaDisk => Some(Side::OtherDisk),
            Side::OttlaOs => Some(Side::OtherOs),
            _ => None,
        }
    }

    /// Whether it leaves pages for the system to write later.
    pub(super) fn leaves_dirty_pages(self) -> bool {
        matches!(
            self,
            Side::OttlaOs
                | Side::OtherOs
                | Side::KafkaCache
                | Side::OttlaTls
                | Side::KafkaTls
                | Side::OttlaSasl
        )
    }
}

/// A broker that runs, stopped when dropped.
pub(super) struct Running {
    pub(super) side: Side,
    /// The address that clients use.
    pub(super) address: String,
    pub(super) process: u32,
    folder: PathBuf,
    port: u16,
    /// The command that started it; Apache Kafka has none.
    command: Option<Command>,
    alive: Alive,
    /// Declared after `alive`, so that the broker stops first.
    _data: DataFolder,
}

/// A folder that is removed when this is dropped.
struct DataFolder(PathBuf);

impl Drop for DataFolder {
    fn drop(&mut self) {
        // The next start removes what remains, and reports the error.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Broker configuration under Kafka's names.
pub(super) type Properties<'a> = &'a [(&'a str, &'a str)];

/// The variable with further flags for `ottla serve`. The other build does not receive them.
pub(super) const FLAGS: &str = "OTTLA_BENCH_FLAGS";

impl Running {
    /// Starts it with no data and waits until it answers; `other` is the program of the other Ottla.
    pub(super) fn start(
        side: Side,
        other: Option<&Path>,
        properties: Properties<'_>,
    ) -> Result<Running, String> {
        let port = process::free_port()?;
        let name = format!("data-{side:?}").to_lowercase();
        let folder = match side.is_kafka() {
            true => kafka::fresh_folder(&format!("node-bench-{name}"))?,
            false => peers::fresh(&name)?,
        };
        let listener = match side {
            Side::OttlaTls | Side::KafkaTls => Some(Listener::tls(&folder.with_extension("tls"))?),
            Side::OttlaSasl => Some(Listener::sasl()?),
            _ => None,
        };
        let address = match &listener {
            Some(listener) => listener.address.clone(),
            None if side.is_sink() => format!("null@127.0.0.1:{port}"),
            None => format!("127.0.0.1:{port}"),
        };
        if side.is_kafka() {
            let node = start_kafka(side, port, &folder, listener, properties)?;
            let (process, _data) = (node.id(), DataFolder(folder.join("data")));
            return Ok(Running {
                side,
                address,
                process,
                folder,
                port,
                command: None,
                alive: Alive::Kafka(node),
                _data,
            });
        }
        fs::create_dir_all(&folder).map_err(|e| format!("cannot make {}: {e}", folder.display()))?;
        let mut command = command(side, port, &folder, other)?;
        command.args(listener.iter().flat_map(|listener| listener.ottla_arguments(port)));
        if !side.is_sink() && side != Side::Kfake {
            command.args(properties.iter().map(|(name, value)| format!("--set={name}={value}")));
            command.stderr(log_file(&folder)?);
        }
        let guard = Guard::start(&mut command)?;
        let (process, _data) = (guard.id(), DataFolder(folder.clone()));
        let running = Running {
            side,
            address,
            process,
            folder,
            port,
            command: Some(command),
            alive: Alive::Child(guard),
            _data,
        };
        peers::await_answer(port, side.is_sink(), side.title())?;
        if side == Side::OttlaSasl {
            secured::create_acls(port)?;
        }
        if side == Side::OttlaSnapshots {
            running.create("many", 10_000, "")?;
        }
        Ok(running)
    }

    /// The program that runs; Apache Kafka has none.
    pub(super) fn program(&self) -> Option<&Path> {
        self.command.as_ref().map(|command| Path::new(command.get_program()))
    }

    /// Ends it with `kill -9` and starts it on the same data. Returns the time from exec to its first answer.
    pub(super) fn restart(&mut self) -> Result<Duration, String> {
        let (Alive::Child(guard), Some(command)) = (&mut self.alive, &mut self.command) else {
            return Err(format!("{} cannot be restarted", self.side.title()));
        };
        let child = guard.child();
        child.kill().and_then(|()| child.wait()).map_err(|e| format!("kill -9: {e}"))?;
        let begun = Instant::now();
        *guard = Guard::start(command)?;
        self.process = guard.id();
        probe::first_answer(process::local(self.port), begun + Duration::from_secs(60))?;
        Ok(begun.elapsed())
    }

    /// Creates a topic and waits until it can be written to.
    pub(super) fn create(&self, topic: &str, partitions: u32, config: &str) -> Result<(), String> {
        self.topic(&["do=create", &format!("topic={topic}"), &format!("partitions={partitions}"), config])
    }

    /// Deletes a topic.
    pub(super) fn delete(&self, topic: &str) -> Result<(), String> {
        self.topic(&["do=delete", &format!("topic={topic}")])
    }

    /// Runs `ottla-bench topic` with these words. A sink has no topics.
    pub(super) fn topic(&self, words: &[&str]) -> Result<(), String> {
        if self.side.is_sink() {
            return Ok(());
        }
        let mut command = Command::new(raw_binary());
        command.arg("topic").arg(format!("broker={}", self.address));
        command.args(words.iter().filter(|word| !word.is_empty()));
        let output = process::capture(&mut command, Duration::from_secs(180))?;
        match output.status {
            Some(status) if status.success() => Ok(()),
            _ => Err(format!("{}: {}", self.side.title(), output.stderr.trim())),
        }
    }

    /// Waits until the broker has written nothing for 300 ms.
    pub(super) fn await_quiet(&self) -> Result<(), String> {
        let deadline = Instant::now() + Duration::from_secs(60);
        while Instant::now() < deadline {
            let written = peers::written_bytes(self.process)?;
            std::thread::sleep(Duration::from_millis(300));
            if peers::written_bytes(self.process)? == written {
                rustix::fs::sync();
                return Ok(());
            }
        }
        Err("the broker still writes 60 s after the load".to_owned())
    }

    /// Bytes of all its files.
    pub(super) fn disk(&self) -> u64 {
        size_of(&self.folder)
    }

    /// Drops the clean pages of all its files from the page cache.
    pub(super) fn forget_pages(&self) {
        each_file(&self.folder, &mut |path| {
            if let Ok(file) = fs::File::open(path) {
                // This is advice: pages that cannot be dropped stay.
                let _ = crate::page_cache::forget(&file);
            }
        });
    }
}

/// The log of an Ottla, next to its data folder. Each start appends to it.
fn log_file(folder: &Path) -> Result<fs::File, String> {
    let path = folder.with_extension("log");
    fs::File::options().create(true).append(true).open(&path).map_err(|e| format!("{}: {e}", path.display()))
}

fn size_of(folder: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let mut sum = 0;
    each_file(folder, &mut |path| sum += fs::metadata(path).map_or(0, |found| found.blocks() * 512));
    sum
}

fn each_file(folder: &Path, work: &mut impl FnMut(&Path)) {
    // A broker creates and removes files meanwhile: a removed file is skipped.
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => each_file(&entry.path(), work),
            _ => work(&entry.path()),
        }
    }
}

fn start_kafka(
    side: Side,
    port: u16,
    folder: &Path,
    listener: Option<Listener>,
    properties: Properties<'_>,
) -> Result<kafka::Node, String> {
    // Deleted topics give their space back at once, and retention is looked at as often as Ottla does.
    let mut settings =
        vec![("log.segment.delete.delay.ms", "200"), ("log.retention.check.interval.ms", "1000")];
    // By default retention begins 30 s after the start.
    settings.push(("log.initial.task.delay.ms", "1000"));
    settings.extend(properties);
    if side == Side::KafkaFlush {
        settings.push(("log.flush.interval.messages", "1"));
    }
    let mut listeners = Vec::new();
    if let Some(listener) = &listener {
        listeners.push((listener.protocol, listener.port));
        settings.extend(listener.settings.iter().map(|(name, value)| (*name, value.as_str())));
    }
    let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    kafka::start(&kafka::Options {
        port,
        advertised: port,
        listeners,
        folder: folder.to_path_buf(),
        settings,
    })
}

fn command(side: Side, port: u16, folder: &Path, other: Option<&Path>) -> Result<Command, String> {
    let data = folder.display().to_string();
    let mut command = Command::new(raw_binary());
    let (keep, reads) = match side {
        Side::Sink => ("durable", "memory"),
        Side::SinkDiscard => ("discard", "memory"),
        Side::SinkFile => ("discard", "file"),
        Side::SinkCold => ("discard", "cold"),
        Side::SinkTransactions => {
            command.args(["null", &port.to_string(), &format!("{data}/null.log")]).stdin(Stdio::null());
            return Ok(command);
        }
        Side::Kfake => return peers::Peer::Kfake.command(port),
        _ => return ottla(side, port, &data, other),
    };
    command.args(["sink", &port.to_string(), &data, keep, reads]).stdin(Stdio::null());
    Ok(command)
}

fn ottla(side: Side, port: u16, data: &str, other: Option<&Path>) -> Result<Command, String> {
    let durability = if side.leaves_dirty_pages() { "os" } else { "disk" };
    let mut more = vec!["--http", "off", "--durability", durability, "--data", data];
    match side {
        // Half of it is rewritten, a quarter at once.
        Side::OttlaRewrites => more.extend(["--set", "ottla.tail.max.batches=4000"]),
        Side::OttlaSnapshots => more.extend(["--set", "ottla.snapshot.bytes=4194304"]),
        _ => {}
    }
    let mut ours = peers::ottla(port, &more)?;
    if !side.is_other() {
        ours.args(std::env::var(FLAGS).unwrap_or_default().split_whitespace());
        return Ok(ours);
    }
    let mut command = Command::new(other.ok_or("the other Ottla needs --other")?);
    command.args(ours.get_args());
    Ok(peers::quiet(command))
}
