//! Brokers that are down, restart, or are not at the given address.

use crate::cli::{TestBroker, command, finish, run};
use ottla::Broker;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

/// An address without a listener. Each test has a loopback host of its own, so no other test takes the port.
fn free_address(host: &str) -> String {
    TcpListener::bind((host, 0))
        .or_else(|_| TcpListener::bind("127.0.0.1:0"))
        .unwrap()
        .local_addr()
        .unwrap()
        .to_string()
}

/// Reads through the next line that contains `part`, and no further.
fn wait_for(pipe: &mut Option<impl Read>, part: &str) {
    let mut text = String::new();
    let mut reader = BufReader::with_capacity(1, pipe.as_mut().unwrap());
    while !text.contains(part) {
        assert!(reader.read_line(&mut text).unwrap() > 0, "no {part:?} in {text:?}");
    }
}

#[test]
fn commands_wait_for_a_broker_and_streams_survive_its_restart() {
    let address = free_address("127.0.14.1");
    let folder = tempfile::tempdir().unwrap();
    // A process that another test forks holds the folder's lock and the port until it calls exec.
    let start = || loop {
        match Broker::on_folder(folder.path()).listen(&address).start() {
            Err(error) if error.to_string().contains("in use") => std::thread::yield_now(),
            result => break TestBroker(result.unwrap()),
        }
    };
    let spawn = |line: &str| command(&address, &format!("{line} --timeout 300")).spawn().unwrap();
    let mut create = spawn("topic create t");
    wait_for(&mut create.stderr, "retrying for up to 300 s");
    let broker = start();
    assert_eq!(finish(create, "").out, "topic t created\n");

    let [mut producer, mut alone, mut member] =
        ["produce t -v", "consume t -c 2", "consume t -g g -c 2"].map(spawn);
    writeln!(producer.stdin.as_ref().unwrap(), "before").unwrap();
    wait_for(&mut producer.stdout, "offset 0");
    wait_for(&mut alone.stdout, "before");
    wait_for(&mut member.stdout, "before");
    while broker.column("group offsets g", "committed") != "1" {}
    drop(broker);
    writeln!(producer.stdin.as_ref().unwrap(), "during").unwrap();
    for child in [&mut producer, &mut alone, &mut member] {
        wait_for(&mut child.stderr, "retrying");
    }
    let broker = start();
    for (child, expected) in [(producer, "partition 0 offset 1\n"), (alone, "during\n"), (member, "during\n")]
    {
        let ended = finish(child, "");
        assert_eq!((ended.status, ended.out.as_str()), (0, expected), "{ended:?}");
    }
    assert_eq!(broker.out("consume t -e", ""), "before\nduring\n");
}

#[test]
fn the_timeout_ends_the_retries() {
    for (seconds, lines) in [(0, 1), (2, 2)] {
        let started = std::time::Instant::now();
        let ended = run(&free_address("127.0.14.2"), &format!("topic list --timeout {seconds}"), "");
        assert!(started.elapsed().as_secs() >= seconds);
        assert!(
            ended.status == 1 && ended.err.lines().count() <= lines && ended.err.contains("ottla serve"),
            "{ended:?}"
        );
    }
}

#[test]
fn a_wrong_address_is_explained_and_not_retried() {
    let broker = TestBroker(Broker::in_memory().http("127.0.0.1:0").start().unwrap());
    for (address, expected) in [
        ("127.0.0.1:99999", "the port must be a number from 1 to 65535"),
        ("[::1]:x", "the port must"),
        ("http://h:9092", "web server"),
        ("9092", "HOST:PORT"),
        (":9092", "HOST:PORT"),
        (&broker.0.http_address().unwrap().to_string(), "responds with HTTP"),
    ] {
        let error = broker.err(&format!("topic list -b {address}"));
        assert!(error.contains(address) && error.contains(expected), "{error}");
    }
}

#[test]
fn a_properties_file_can_name_the_cluster() {
    let broker = TestBroker::with_digits("t", 1);
    let mut file = tempfile::NamedTempFile::new().unwrap();
    writeln!(file, "bootstrap.servers={}", broker.0.address()).unwrap();
    let mut consume = command("", "consume t -c 1 --command-config");
    assert_eq!(
        consume.arg(file.path()).env_remove("OTTLA_BOOTSTRAP_SERVER").output().unwrap().stdout,
        b"0\n"
    );
}
