//! The broker under test: Ottla or Apache Kafka behind the proxy, or one that already runs.

use super::proxy::Proxy;
use crate::launch::kafka;
use crate::launch::secured::{self, Credential, Ports, Secured};
use crate::launch::store::{Store, use_bucket, use_data_objects};
use crate::process::{self, Guard};
use crate::{access, raw};
use std::fs;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Both brokers get the same ones; the README of e2e/ names them.
const SETTINGS: [(&str, &str); 3] = [
    ("num.partitions", "3"),
    ("auto.create.topics.enable", "true"),
    ("group.initial.rebalance.delay.ms", "0"),
];

/// The times of consumer, share and streams groups, in milliseconds. In a classic group the clients choose them.
const GROUP_TIMES: [(&str, u32); 5] = [
    ("min.heartbeat.interval", 200),
    ("heartbeat.interval", 200),
    ("min.session.timeout", 6000),
    ("session.timeout", 6000),
    ("assignment.interval", 0),
];

/// A broker that answers; it is stopped when this is dropped, if the runner started it.
pub(crate) struct Broker {
    /// What the table calls it.
    pub(crate) title: String,
    /// Where clients connect.
    pub(crate) address: SocketAddr,
    /// Where the runner itself looks at stored batches.
    pub(crate) plain: SocketAddr,
    /// How clients reach it, if it takes them over TLS only.
    pub(crate) secured: Option<Secured>,
    /// The proxy's control port.
    pub(crate) control: Option<u16>,
    _running: Option<Running>,
}

enum Running {
    Kafka(#[expect(dead_code, reason = "held for its drop")] kafka::Node),
    Ottla(#[expect(dead_code, reason = "held for its drop")] Guard),
    OnBucket(#[expect(dead_code, reason = "held for its drop")] (Vec<Guard>, Store)),
}

/// Starts Ottla, from this binary if one is given, or Kafka, or takes the broker at `HOST:PORT`.
pub(crate) fn start(against: &str, binary: Option<PathBuf>) -> Result<Broker, String> {
    let binary = || binary.map_or_else(build_ottla, Ok);
    match against {
        "kafka" => start_kafka(),
        "ottla" => start_ottla(&binary()?),
        "ottla-secured" => start_secured(&binary()?, Credential::Password),
        "ottla-mtls" => start_secured(&binary()?, Credential::Certificate),
        "ottla-bucket" => start_on_bucket(&binary()?),
        address => running(address),
    }
}

fn running(address: &str) -> Result<Broker, String> {
    let resolved = address.to_socket_addrs().ok().and_then(|mut all| all.next());
    let address = resolved.ok_or_else(|| {
        format!("--against takes ottla, ottla-secured, ottla-mtls, ottla-bucket, kafka or HOST:PORT, not {address}")
    })?;
    raw::api_versions(address)?;
    Ok(Broker {
        title: address.to_string(),
        address,
        plain: address,
        secured: None,
        control: None,
        _running: None,
    })
}

fn start_kafka() -> Result<Broker, String> {
    let port = process::free_port()?;
    let proxy = Proxy::start(process::local(port))?;
    let node = kafka::start(&kafka::Options {
        listeners: Vec::new(),
        port,
        advertised: proxy.port,
        folder: kafka::fresh_folder(&format!("node-e2e-{port}"))?,
        settings: settings(),
    })?;
    let title = format!("Apache Kafka {}", kafka::VERSION);
    Ok(behind(&proxy, title, Running::Kafka(node)))
}

fn behind(proxy: &Proxy, title: String, running: Running) -> Broker {
    Broker {
        title,
        address: process::local(proxy.port),
        plain: process::local(proxy.port),
        secured: None,
        control: Some(proxy.control),
        _running: Some(running),
    }
}

fn start_ottla(binary: &Path) -> Result<Broker, String> {
    let port = process::free_port()?;
    let proxy = Proxy::start(process::local(port))?;
    let data = fresh_data(&process::root(), port)?;
    let log = data.with_extension("log");
    let guard = wait_until_ready(ottla(binary, port, proxy.port, &data, &log)?, port, &log)?;
    Ok(behind(&proxy, "Ottla".to_owned(), Running::Ottla(guard)))
}

/// Three nodes. Clients bootstrap at the last one, which is a replica and writes data objects.
fn start_on_bucket(binary: &Path) -> Result<Broker, String> {
    let port = process::free_port()?;
    let (proxy, data) = (Proxy::start(process::local(port))?, fresh_data(&process::root(), port)?);
    let store = Store::start(&data)?;
    let start = |port: u16, advertised| {
        let log = data.with_extension(format!("{port}.log"));
        let mut command = ottla(binary, port, advertised, &data, &log)?;
        use_bucket(command.arg("--http=off"), store.port);
        if advertised == proxy.port {
            use_data_objects(&mut command, 10);
        }
        wait_until_ready(command, port, &log)
    };
    let mut nodes = Vec::new();
    for _ in 0..2 {
        let other = process::free_port()?;
        nodes.push(start(other, proxy.add(process::local(other))?)?);
    }
    nodes.push(start(port, proxy.port)?);
    Ok(behind(&proxy, "Ottla, three nodes on a bucket".to_owned(), Running::OnBucket((nodes, store))))
}

fn start_secured(binary: &Path, credential: Credential) -> Result<Broker, String> {
    let (plain, tls) = (process::free_port()?, process::free_port()?);
    let proxy = Proxy::start(process::local(tls))?;
    let data = fresh_data(&process::root(), plain)?;
    let secured = secure(binary, &data, credential, Ports { plain, tls, advertised: proxy.port })?;
    let log = data.with_extension("log");
    let mut command = ottla(binary, plain, plain, &data, &log)?;
    command.args(secured.arguments());
    let guard = wait_until_ready(command, plain, &log)?;
    let broker = behind(&proxy, secured.title.to_owned(), Running::Ottla(guard));
    Ok(Broker { plain: process::local(plain), secured: Some(secured), ..broker })
}

/// Prepares the folder `data` for a secured Ottla. The broker runs once with a super user, who creates the ACLs.
pub(crate) fn secure(
    binary: &Path,
    data: &Path,
    credential: Credential,
    ports: Ports,
) -> Result<Secured, String> {
    let secured = Secured::create(binary, data, credential, ports)?;
    let log = data.with_extension("log");
    let mut command = ottla(binary, ports.plain, ports.plain, data, &log)?;
    command.args(secured.arguments()).args(["--set", "super.users=User:ANONYMOUS"]);
    let _broker = wait_until_ready(command, ports.plain, &log)?;
    access::create_acls(ports.plain, secured::acls())?;
    Ok(secured)
}

fn fresh_data(root: &Path, port: u16) -> Result<PathBuf, String> {
    let data = root.join(format!("target/e2e/ottla-{port}"));
    if data.exists() {
        fs::remove_dir_all(&data).map_err(|e| format!("cannot empty {}: {e}", data.display()))?;
    }
    let parent = root.join("target/e2e");
    fs::create_dir_all(&parent).map_err(|e| format!("cannot make {}: {e}", parent.display()))?;
    Ok(data)
}

/// The settings that both brokers get, as owned pairs.
pub(crate) fn settings() -> Vec<(String, String)> {
    let times = ["consumer", "share", "streams"].map(|group_type| {
        GROUP_TIMES.map(|(name, millis)| (format!("group.{group_type}.{name}.ms"), millis.to_string()))
    });
    [&SETTINGS.map(|(n, v)| (n.to_owned(), v.to_owned())), times.as_flattened()].concat()
}

/// Builds Ottla as users run it and returns the binary, unless `OTTLA_BINARY` names one.
pub fn build_ottla() -> Result<PathBuf, String> {
    if let Some(binary) = std::env::var_os("OTTLA_BINARY") {
        return Ok(binary.into());
    }
    let root = process::root();
    process::run(&root, &["cargo", "build", "--release", "-p", "ottla"])?;
    Ok(process::built("release/ottla"))
}

/// The command of `ottla serve` with [`settings`].
pub(crate) fn ottla(
    binary: &Path,
    port: u16,
    advertised: u16,
    data: &Path,
    log: &Path,
) -> Result<Command, String> {
    let mut command = ottla_with_defaults(binary, port, advertised, data, log)?;
    command.args(settings().iter().map(|(name, value)| format!("--set={name}={value}")));
    Ok(command)
}

/// The command of `ottla serve`, with what it prints appended to the log.
pub(crate) fn ottla_with_defaults(
    binary: &Path,
    port: u16,
    advertised: u16,
    data: &Path,
    log: &Path,
) -> Result<Command, String> {
    let out = fs::OpenOptions::new().create(true).append(true).open(log);
    let out = out.map_err(|e| format!("cannot write {}: {e}", log.display()))?;
    let err = out.try_clone().map_err(|e| e.to_string())?;
    let mut command = Command::new(binary);
    command.args(["serve", "--listen", &format!("127.0.0.1:{port}")]);
    command.env("OTTLA_DATA", data);
    // A broker with several listeners refuses the flag.
    if advertised != port {
        command.args(["--advertise", &format!("127.0.0.1:{advertised}")]);
    }
    command.stdin(Stdio::null()).stdout(out).stderr(err);
    Ok(command)
}

/// Starts a command of `ottla serve` and returns when it answers requests at the port.
pub(crate) fn wait_until_ready(mut command: Command, port: u16, log: &Path) -> Result<Guard, String> {
    let mut guard = Guard::start(&mut command)?;
    let deadline = Instant::now() + Duration::from_secs(30);
    let log = log.display();
    loop {
        let unready = match raw::api_versions(process::local(port)) {
            Ok(_) => return Ok(guard),
            Err(unready) => unready,
        };
        if let Some(status) = guard.ended()? {
            return Err(format!("ottla serve ended with {status}; see {log}"));
        }
        if Instant::now() >= deadline {
            return Err(format!("ottla serve is not ready after 30 s: {unready}; see {log}"));
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}
