//! The launcher: every Ottla and every Apache Kafka of the test drivers and the benchmarks is a [`Node`]. Programs in
//! other languages use `cargo xtask launch`.

use crate::process::{self, Guard, ReservedPort};
use crate::{files, raw};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

pub mod apicurio;
pub mod cluster;
pub(crate) mod command_line;
mod deployment;
pub mod kafka;
mod memory_store;
pub mod ottla;
pub mod postgres;
pub(crate) mod secured;
pub(crate) mod store;

pub use deployment::{Builder, Deployment, Layout};
pub use memory_store::{Delays, MemoryStore};

/// The broker that a node runs.
#[derive(Clone)]
pub enum Program {
    /// This binary of Ottla.
    Ottla(PathBuf),
    /// Apache Kafka as one combined KRaft node.
    Kafka,
}

impl Program {
    /// This binary of Ottla, or else that of [`ottla::build`].
    pub fn ottla(binary: Option<PathBuf>) -> Result<Program, String> {
        binary.map_or_else(ottla::build, Ok).map(Program::Ottla)
    }

    /// Apache Kafka for the name `kafka`, otherwise [`Program::ottla`].
    pub(crate) fn named(name: &str, binary: Option<PathBuf>) -> Result<Program, String> {
        if name == "kafka" { Ok(Program::Kafka) } else { Program::ottla(binary) }
    }

    pub(crate) fn title(&self) -> String {
        match self {
            Program::Ottla(_) => "Ottla".to_owned(),
            Program::Kafka => format!("Apache Kafka {}", kafka::VERSION),
        }
    }
}

/// Where Ottla keeps its data. Apache Kafka always uses the folder.
#[derive(Clone, Copy)]
pub enum Storage {
    /// [`Node::data`].
    Folder,
    /// `--memory`.
    Memory,
    /// The bucket of the store at this port of [`Node::store_host`].
    Bucket(u16),
    /// Whatever [`Node::flags`] or the environment selects.
    Custom,
}

/// A further listener on 127.0.0.1.
pub(crate) struct Listener {
    name: String,
    protocol: &'static str,
    port: ReservedPort,
    /// The `HOST:PORT` that clients receive, if it is not the listener's own.
    pub(crate) advertised: Option<String>,
}

impl Listener {
    fn address(&self) -> String {
        process::local(self.port.number).to_string()
    }
}

/// The configuration of a broker, and its process while it runs. The process is stopped when this is dropped.
pub struct Node {
    /// A change takes effect at the next start, as that of every other field.
    pub program: Program,
    /// The folder by default.
    pub storage: Storage,
    /// The value of `--bucket`, if the storage is one.
    pub(crate) bucket: String,
    /// The value of `--wal`.
    pub(crate) wal: Option<String>,
    /// Further arguments of `ottla serve`.
    pub flags: Vec<String>,
    /// Under Kafka's names. They win over the settings of the launcher.
    pub(crate) settings: Vec<(String, String)>,
    pub(crate) environment: Vec<(&'static str, String)>,
    /// The id of a process in whose network namespace the broker runs.
    pub(crate) namespace: Option<u32>,
    /// A limit on the open files of the process.
    pub open_files: Option<u32>,
    /// The address of the bucket's store, by default 127.0.0.1.
    pub(crate) store_host: Ipv4Addr,
    /// The address of the plaintext listener, by default 127.0.0.1.
    pub(crate) host: Ipv4Addr,
    /// The port of the plaintext listener.
    pub(crate) port: u16,
    /// The `HOST:PORT` that its clients receive, if it is not the listener's own.
    pub advertised: Option<String>,
    pub(crate) listeners: Vec<Listener>,
    /// The longest time from the start to the first answer.
    pub(crate) start_limit: Duration,
    /// It has the data, the log and the files of the configuration.
    folder: PathBuf,
    /// The id with which Apache Kafka is formatted, if the node is one of several.
    cluster_id: Option<String>,
    guard: Option<Guard>,
    /// The length of the log when the process started, in bytes.
    log_start: usize,
    reserved: Vec<ReservedPort>,
}

impl Node {
    /// A node with a free port and the defaults of its program. It is not started.
    pub fn new(program: Program, folder: PathBuf) -> Result<Node, String> {
        files::create_folder(&folder)?;
        let reserved = ReservedPort::new()?;
        Ok(Node {
            start_limit: Duration::from_secs(if matches!(program, Program::Kafka) { 240 } else { 30 }),
            program,
            storage: Storage::Folder,
            bucket: ottla::BUCKET.to_owned(),
            wal: None,
            flags: Vec::new(),
            settings: Vec::new(),
            environment: Vec::new(),
            namespace: None,
            open_files: None,
            store_host: Ipv4Addr::LOCALHOST,
            host: Ipv4Addr::LOCALHOST,
            port: reserved.number,
            advertised: None,
            listeners: Vec::new(),
            folder,
            cluster_id: None,
            guard: None,
            log_start: 0,
            reserved: vec![reserved],
        })
    }

    /// Adds settings under Kafka's names.
    pub fn set(&mut self, settings: impl IntoIterator<Item = (impl ToString, impl ToString)>) {
        self.settings.extend(settings.into_iter().map(|(name, value)| (name.to_string(), value.to_string())));
    }

    /// Adds a listener with a security protocol such as `SASL_SSL`, and returns its port.
    pub fn listen(&mut self, name: &str, protocol: &'static str) -> Result<u16, String> {
        let port = ReservedPort::new()?;
        let number = port.number;
        self.listeners.push(Listener { name: name.to_owned(), protocol, port, advertised: None });
        Ok(number)
    }

    /// Returns a port for a flag such as `--registry`. It stays free between the starts of this node.
    pub fn reserve_port(&mut self) -> Result<u16, String> {
        let port = ReservedPort::new()?;
        let number = port.number;
        self.reserved.push(port);
        Ok(number)
    }

    /// Gives a flag such as `--http` an address of its own, instead of any value that it had.
    pub(crate) fn add_address(&mut self, flag: &str) -> Result<SocketAddr, String> {
        let address = process::local(self.reserve_port()?);
        self.flags.retain(|given| given.split('=').next() != Some(flag));
        self.flags.push(format!("{flag}={address}"));
        Ok(address)
    }

    /// Moves the plaintext listener to another port, from the next start on.
    pub(crate) fn change_port(&mut self) -> Result<(), String> {
        let old = self.address().to_string();
        self.port = self.reserve_port()?;
        let new = self.address().to_string();
        self.settings.iter_mut().for_each(|(_, value)| *value = value.replace(&old, &new));
        Ok(())
    }

    /// The plaintext listener.
    pub fn address(&self) -> SocketAddr {
        (self.host, self.port).into()
    }

    /// The data folder.
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// The file to which each process appends its output.
    pub(crate) fn log(&self) -> PathBuf {
        self.folder.join("server.log")
    }

    /// The output of the latest process.
    pub fn output(&self) -> String {
        let log = std::fs::read(self.log()).unwrap_or_default();
        String::from_utf8_lossy(log.get(self.log_start..).unwrap_or_default()).into_owned()
    }

    /// The command that runs the broker. Apache Kafka is fetched and its storage is formatted first.
    pub fn command(&self) -> Result<Command, String> {
        let mut command = match &self.program {
            Program::Ottla(binary) => ottla::command(binary, self),
            Program::Kafka => kafka::command(self)?,
        };
        if let Some(limit) = self.open_files {
            command = process::with_open_files(limit, &command);
        }
        if let Some(process_id) = self.namespace {
            command = process::in_namespace(process_id, &command);
        }
        command.envs(self.environment.clone()).stdin(Stdio::null());
        Ok(command)
    }

    /// Starts the process, and does not wait for it. A process that still runs is killed first.
    pub fn spawn(&mut self) -> Result<&mut Guard, String> {
        self.kill();
        let log = self.log();
        self.log_start = log.metadata().map_or(0, |file| file.len() as usize);
        let mut command = self.command()?;
        command.stdout(files::append(&log)?).stderr(files::append(&log)?);
        Ok(self.guard.insert(Guard::start(&mut command)?))
    }

    /// Like [`Node::spawn`], but returns when the broker answers requests.
    pub fn start(&mut self) -> Result<(), String> {
        self.spawn()?;
        self.await_ready()
    }

    fn await_ready(&mut self) -> Result<(), String> {
        let address = self.address();
        let guard = self.guard.as_mut().ok_or("the node does not run")?;
        let outcome = guard.await_ready(self.start_limit, || raw::api_versions(address).map(drop));
        outcome.map_err(|why| self.failure(&why))
    }

    /// The process, from its start until [`Node::kill`] or a stop.
    pub fn process(&self) -> Option<&Guard> {
        self.guard.as_ref()
    }

    /// Ends the process as a crash would (`kill -9`). The data stays.
    pub fn kill(&mut self) {
        if let Some(guard) = self.guard.take() {
            guard.kill();
        }
    }

    /// Sends SIGTERM, and waits for the end of the process.
    pub fn stop(&mut self) {
        self.guard = None;
    }

    /// Waits until the process ends by itself.
    pub(crate) fn await_end(&mut self, limit: Duration) -> Result<ExitStatus, String> {
        let status = self.guard.take().ok_or("the node does not run")?.wait(Instant::now() + limit)?;
        status.ok_or_else(|| self.failure(&format!("still runs after {} s", limit.as_secs())))
    }

    /// Fails if the process has ended by itself.
    pub(crate) fn check(&mut self) -> Result<(), String> {
        match self.guard.as_mut().map_or(Ok(None), Guard::ended)? {
            Some(status) => Err(self.failure(&format!("ended by itself with {status}"))),
            None => Ok(()),
        }
    }

    fn failure(&self, what: &str) -> String {
        format!("{} {what}; see {}", self.program.title(), self.log().display())
    }

    /// The further listeners as entries of a setting, each with a comma in front.
    fn further(&self, entry: impl Fn(&Listener) -> String) -> String {
        self.listeners.iter().map(|listener| format!(",{}{}", listener.name, entry(listener))).collect()
    }

    /// The value of `listeners`. Apache Kafka's has its controller in between.
    fn bound_listeners(&self, controller: &str) -> String {
        let further = self.further(|listener| format!("://{}", listener.address()));
        format!("PLAINTEXT://{}{controller}{further}", self.address())
    }

    /// The value of `advertised.listeners`.
    fn advertised_listeners(&self) -> String {
        let plain = self.advertised.clone().unwrap_or_else(|| self.address().to_string());
        let address = |listener: &Listener| listener.advertised.clone().unwrap_or_else(|| listener.address());
        format!("PLAINTEXT://{plain}{}", self.further(|listener| format!("://{}", address(listener))))
    }

    /// The value of `listener.security.protocol.map`.
    fn protocol_map(&self) -> String {
        let further = self.further(|listener| format!(":{}", listener.protocol));
        format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT{further}")
    }
}

/// The settings of both brokers in tests with stock clients: three partitions, and groups that react quickly.
pub(crate) fn settings_for_clients() -> Vec<(String, String)> {
    // In a classic group the clients choose these times.
    const GROUP_MILLIS: [(&str, u32); 5] = [
        ("min.heartbeat.interval", 200),
        ("heartbeat.interval", 200),
        ("min.session.timeout", 6000),
        ("session.timeout", 6000),
        ("assignment.interval", 0),
    ];
    let fixed = [
        ("num.partitions", "3"),
        ("auto.create.topics.enable", "true"),
        ("group.initial.rebalance.delay.ms", "0"),
    ];
    let mut settings = fixed.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    for group_type in ["consumer", "share", "streams"] {
        for (name, millis) in GROUP_MILLIS {
            settings.push((format!("group.{group_type}.{name}.ms"), millis.to_string()));
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_ends_during_its_start_is_reported_with_its_log() {
        let folder = files::fresh_folder("launch/test-ended").unwrap();
        let mut node = Node::new(Program::Ottla("echo".into()), folder).unwrap();
        node.set([("num.partitions", 1)]);
        node.start().unwrap_err();
        node.set([("num.io.threads", 2)]);
        let error = node.start().unwrap_err();
        assert_eq!(error, format!("Ottla ended with exit status: 0; see {}", node.log().display()));
        assert_eq!(node.output().lines().count(), 1, "only the output of the second process");
        assert!(node.output().ends_with("--set=num.partitions=1 --set=num.io.threads=2\n"));
        assert!(node.check().is_err());
    }
}
