//! The schema registry seen through sockets: its addresses, a crash, a node that starts, and clients that are many or
//! slow.
#![expect(clippy::unwrap_used, reason = "a step that fails ends its test")]

use crate::broker_process::BrokerProcess;
use ottla::{Broker, StartError};
use ottla_web::Standby;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const REGISTER: &str = "POST /subjects/s/versions";
const SCHEMA: &str = r#"{"schema": "\"int\""}"#;

/// A connection to the registry at a URL.
struct Connection {
    stream: BufReader<TcpStream>,
    prefix: String,
}

impl Connection {
    fn open(url: &str) -> Connection {
        let rest = url.strip_prefix("http://").unwrap();
        let (address, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.set_nodelay(true).unwrap();
        Connection { stream: BufReader::new(stream), prefix: prefix.to_owned() }
    }

    /// `line` is the method and the path, and `rest` is what follows the header `Host`.
    fn send(&mut self, line: &str, rest: &str) {
        let (method, path) = line.split_once(' ').unwrap();
        let request = format!("{method} {}{path} HTTP/1.1\r\nHost: localhost\r\n{rest}", self.prefix);
        self.stream.get_mut().write_all(request.as_bytes()).unwrap();
    }

    /// The head and the body of the next response.
    fn receive(&mut self) -> (String, Value) {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(self.stream.read_line(&mut head).unwrap(), 0, "closed after {head:?}");
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let mut body = vec![0; length.parse().unwrap()];
        self.stream.read_exact(&mut body).unwrap();
        (head, serde_json::from_slice(&body).unwrap())
    }

    fn call(&mut self, line: &str, body: &str) -> Value {
        self.send(line, &format!("Content-Length: {}\r\n\r\n{body}", body.len()));
        self.receive().1
    }
}

/// `ottla serve`, which ends with SIGKILL.
struct Process {
    _process: BrokerProcess,
    url: String,
}

impl Process {
    fn start(folder: &Path) -> Process {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
        command
            .args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--log", "error", "--data"])
            .arg(folder);
        let process = BrokerProcess::start(command.env("OTTLA_REGISTRY", "127.0.0.1:0"));
        Process { url: process.address_after("registry at "), _process: process }
    }
}

fn embedded() -> (Broker, String) {
    let broker = Broker::in_memory().registry("127.0.0.1:0").start().unwrap();
    let url = broker.registry_url().unwrap();
    (broker, url)
}

#[test]
fn an_embedded_broker_names_its_registry_and_keeps_it_through_a_restart() {
    assert_eq!(Broker::in_memory().start().unwrap().registry_url(), None);
    for builder in [Broker::in_memory().registry("127.0.0.1:0"), Broker::in_memory().http("127.0.0.1:0")] {
        let mut broker = builder.start().unwrap();
        let url = broker.registry_url().unwrap();
        assert_eq!(url.ends_with("/registry"), broker.http_address().is_some());
        assert_eq!(Connection::open(&url).call(REGISTER, SCHEMA)["id"], 1);
        broker.restart().unwrap();
        assert_eq!(Connection::open(&url).call("GET /subjects", ""), json!(["s"]));
    }
}

#[test]
fn the_address_of_the_registry_must_be_free() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let error = Broker::in_memory().registry(taken.local_addr().unwrap().to_string()).start().unwrap_err();
    assert!(
        matches!(error, StartError::Listen { .. }) && error.to_string().contains("--registry"),
        "{error}"
    );
}

/// The first line of `ottla serve`, which is empty if it does not start, and its log.
fn start_as_in_the_image(default_address: &str, flags: &[&str]) -> (String, String) {
    let dockerfile = include_str!("../../../Dockerfile");
    let variable = dockerfile.split_whitespace().find_map(|word| word.strip_suffix("=0.0.0.0:8081")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--memory", "--listen", "127.0.0.1:0", "--http", "off"]).args(flags);
    let mut broker = BrokerProcess::spawn(command.env(variable, default_address).stderr(Stdio::piped()));
    if broker.await_ready() {
        // After SIGTERM the broker flushes its log.
        broker.terminate();
    }
    (broker.banner.clone(), broker.read_log())
}

#[test]
fn the_image_starts_with_a_warning_if_the_port_of_the_registry_is_taken() {
    const WARNING: &str = "starting without a separate port for the schema registry";
    let other_registry = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = other_registry.local_addr().unwrap().to_string();

    let (line, log) = start_as_in_the_image(&taken, &[]);
    assert!(line.starts_with("Ottla serves on") && !line.contains(&taken), "{line}{log}");
    assert!(log.lines().any(|line| line.contains(WARNING) && line.contains(&taken)), "{log}");

    let (line, log) = start_as_in_the_image("127.0.0.1:0", &[]);
    assert!(line.contains("registry at") && !log.contains(WARNING), "{line}{log}");

    for off in [["--registry", "off"], ["--set", "ottla.registry=off"]] {
        let (line, log) = start_as_in_the_image("127.0.0.1:0", &off);
        assert!(line.starts_with("Ottla serves on") && !line.contains("registry at"), "{line}{log}");
    }

    let (line, log) = start_as_in_the_image(&taken, &["--registry", &taken]);
    assert!(line.is_empty() && log.contains(&taken), "an explicit address must be free: {line}{log}");
}

#[test]
fn what_was_answered_survives_kill_9() {
    let folder = tempfile::tempdir().unwrap();
    let reads =
        ["GET /schemas?deleted=true", "GET /subjects/s/versions", "GET /config/s", "GET /mode/frozen"];
    let process = Process::start(folder.path());
    let mut connection = Connection::open(&process.url);
    for (line, body) in [
        ("PUT /config/s", r#"{"compatibility": "NONE"}"#),
        ("PUT /mode/frozen", r#"{"mode": "READONLY"}"#),
        (REGISTER, SCHEMA),
        (REGISTER, r#"{"schemaType": "JSON", "schema": "{}"}"#),
        (REGISTER, r#"{"schemaType": "PROTOBUF", "schema": "message M {}"}"#),
        (REGISTER, r#"{"schema": "\"long\""}"#),
        ("DELETE /subjects/s/versions/1", ""),
        ("DELETE /subjects/s/versions/4", ""),
        ("DELETE /subjects/s/versions/4?permanent=true", ""),
    ] {
        let answer = connection.call(line, body);
        assert!(answer.get("error_code").is_none(), "{line}: {answer}");
    }
    let before = reads.map(|line| connection.call(line, ""));
    assert_eq!(before[1], json!([2, 3]));
    let last = connection.call("POST /subjects/last/versions", r#"{"schema": "\"bytes\""}"#);
    drop(process);

    let process = Process::start(folder.path());
    let mut connection = Connection::open(&process.url);
    assert_eq!(connection.call("GET /subjects/last/versions/1", "")["guid"], last["guid"]);
    connection.call("DELETE /subjects/last", "");
    connection.call("DELETE /subjects/last?permanent=true", "");
    assert_eq!(reads.map(|line| connection.call(line, "")), before);
    assert_eq!(connection.call(REGISTER, r#"{"schema": "\"null\""}"#)["id"], 6);
}

#[test]
fn a_node_that_starts_answers_with_an_error_of_the_registry() {
    let [console, registry] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let urls = [(&console, "/registry"), (&registry, "")].map(|(listener, prefix)| {
        listener.set_nonblocking(true).unwrap();
        format!("http://{}{prefix}", listener.local_addr().unwrap())
    });
    let _standby = Standby::start(vec![console], Some(registry), Duration::ZERO, Default::default()).unwrap();
    for url in urls {
        let mut connection = Connection::open(&url);
        for (line, body) in [("GET /", ""), (REGISTER, SCHEMA)] {
            let error = connection.call(line, body);
            assert_eq!(error, json!({"error_code": 503, "message": error["message"].as_str().unwrap()}));
        }
    }
}

#[test]
fn idle_connections_keep_no_client_waiting() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let process = Process::start(folder.path());
    let mut connections = Vec::new();
    let mut kept = 0;
    for _ in 0..1100 {
        let mut connection = Connection::open(&process.url);
        connection.send("GET /", "\r\n");
        kept += usize::from(!connection.receive().0.contains("connection: close"));
        connections.push(connection);
    }
    assert!((190..1024).contains(&kept), "{kept}");
}

#[test]
fn a_client_gets_to_read_the_refusal_of_a_large_body() {
    let (_broker, url) = embedded();
    let mut connection = Connection::open(&url);
    let body = " ".repeat(30 << 20);
    assert_eq!(connection.call(REGISTER, &body)["error_code"], 42209);
    assert_eq!(connection.call("POST /nothing", &body)["error_code"], 404);
    connection.send(REGISTER, "Content-Length: 9999999999\r\nExpect: 100-continue\r\n\r\n");
    assert_eq!(connection.receive().1["error_code"], 42209);
}

#[test]
fn a_body_that_stalls_gives_its_memory_to_the_next() {
    let (_broker, url) = embedded();
    let mut stalled = Connection::open(&url);
    stalled.send(REGISTER, "Content-Length: 10000000\r\nExpect: 100-continue\r\n\r\n");
    // The broker asks for the body when it has the memory.
    let mut interim = [0; 25];
    stalled.stream.read_exact(&mut interim).unwrap();
    assert_eq!(&interim, b"HTTP/1.1 100 Continue\r\n\r\n");
    assert_eq!(Connection::open(&url).call(REGISTER, &(" ".repeat(1 << 20) + SCHEMA))["id"], 1);
    assert_eq!(stalled.receive().1["error_code"], 408);
}

#[test]
#[cfg(target_os = "linux")]
fn the_port_that_the_image_implies_is_on_loopback_if_the_listeners_are() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--memory", "--listen", "127.0.0.1:0", "--http", "off", "--log", "error"]);
    let process = BrokerProcess::start(command.env("OTTLA_REGISTRY_IF_FREE", "0.0.0.0:0"));
    let url = process.address_after("registry at ");
    let port: u16 = url.rsplit_once(':').unwrap().1.parse().unwrap();
    // A socket on all addresses would have this one too.
    TcpListener::bind(("127.0.0.2", port)).unwrap();
    assert_eq!(Connection::open(&url).call(REGISTER, SCHEMA)["id"], 1);
}
