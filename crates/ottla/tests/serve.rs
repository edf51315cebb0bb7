//! The log of `ottla serve`: its targets, and what happens when no process reads it.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

use crate::broker_process::BrokerProcess;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const LONG: Duration = Duration::from_secs(30);
/// More lines than a pipe and the queue in front of it hold.
const CONNECTIONS: usize = 3000;

/// A broker whose log no process reads.
fn serve() -> BrokerProcess {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command.args(["serve", "--memory", "--listen", "127.0.0.1:0", "--http", "off", "--log", "debug"]);
    BrokerProcess::start(command.stderr(Stdio::piped()))
}

/// Opens a connection, sends a request, and reads at most `most` bytes; fewer if the broker closes it.
fn talk(address: SocketAddr, request: &[u8], most: usize) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LONG)).unwrap();
    stream.write_all(request).unwrap();
    let mut answer = vec![0; most];
    let mut length = 0;
    while length < most {
        match stream.read(&mut answer[length..]) {
            Ok(0) => break,
            Ok(read) => length += read,
            Err(error) if error.kind() == std::io::ErrorKind::ConnectionReset => break,
            Err(error) => panic!("the broker stands still: {error}"),
        }
    }
    answer.truncate(length);
    answer
}

/// Opens connections that the broker closes for what they send, and logs each.
fn fill_the_log(address: SocketAddr) {
    for _ in 0..CONNECTIONS {
        talk(address, &[0xff; 8], 1);
    }
}

#[test]
fn a_log_that_nobody_reads_does_not_stop_the_broker() {
    let mut serving = serve();
    fill_the_log(serving.address());
    // ApiVersions version 0.
    let answer = talk(serving.address(), b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff", 8);
    assert_eq!(answer[4..], [0, 0, 0, 7]);
    let began = Instant::now();
    let report = BufReader::new(serving.child.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap)
        .find(|line| line.contains("log lines were dropped"))
        .unwrap();
    assert!(began.elapsed() < LONG, "{report}");
    let count = report.split("lines=").nth(1).unwrap().trim().parse::<usize>().unwrap();
    assert!((1..=CONNECTIONS).contains(&count), "{report}");
}

#[test]
fn a_log_that_nobody_reads_does_not_keep_the_broker_from_stopping() {
    let mut serving = serve();
    fill_the_log(serving.address());
    let began = Instant::now();
    assert!(serving.terminate().success());
    assert!(began.elapsed() < LONG, "it does not stop");
}

/// Filters of `--log` and the loggers of the admin API name these targets.
#[test]
fn the_lines_of_a_start_have_their_modules_as_targets() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    command
        .args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--log-format", "json"])
        .args(["--log", "off,ottla_cli::serve=info,ottla_node::storage=info", "--data"])
        .arg(folder.path())
        .stderr(Stdio::piped());
    let mut broker = BrokerProcess::start(&mut command);
    broker.terminate();
    let log = broker.read_log();
    let mut targets: Vec<_> = log
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["target"].clone())
        .collect();
    targets.dedup();
    assert_eq!(
        targets,
        ["ottla_cli::serve::resources", "ottla_node::storage", "ottla_cli::serve::roles"],
        "{log}"
    );
}
