//! Metrics and health while the store is away, and while a node changes its role.

use crate::broker_process::BrokerProcess;
use crate::storage::world::World;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Stdio;
use std::sync::{Arc, RwLock};
use std::time::Duration;

/// The status of a response. Waits until the address accepts connections.
fn status(address: SocketAddr, path: &str) -> String {
    let mut attempts = (0..3000)
        .map(|_| TcpStream::connect(address).inspect_err(|_| std::thread::sleep(Duration::from_millis(20))));
    get(attempts.find_map(Result::ok).unwrap(), path).unwrap()[9..12].to_owned()
}

pub(crate) fn get(mut stream: TcpStream, path: &str) -> io::Result<String> {
    stream.set_read_timeout(Some(Duration::from_secs(60)))?;
    stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
    io::read_to_string(stream)
}

#[test]
fn the_address_of_the_metrics_answers_while_the_store_is_away() {
    for place in ["--bucket s3://events/s", "--bucket s3://events/s --archive --data data"] {
        let gate = Arc::new(RwLock::new(()));
        let outage = gate.write().unwrap();
        let shared = Arc::clone(&gate);
        let world = World::with_store(move |request, store| {
            drop(shared.read());
            store.answer(&request)
        });
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let mut command = world.command(&format!("serve {place}"));
        let mut broker =
            BrokerProcess::spawn(command.env("OTTLA_METRICS", address.to_string()).stderr(Stdio::null()));
        let statuses = || ["/health", "/metrics", "/ready"].map(|path| status(address, path));
        assert_eq!(statuses(), ["200", "200", "503"], "{place}");
        drop(outage);
        assert!(broker.await_ready());
        let banner = &broker.banner;
        assert!(banner.contains(&format!("metrics at http://{address}")), "{banner}");
        assert_eq!(statuses(), ["200"; 3], "{place}");
        let _next_outage = gate.write().unwrap();
        assert_eq!(statuses()[..2], ["200"; 2], "{place}");
    }
}

#[test]
fn the_address_of_the_metrics_stays_open_while_a_replica_takes_over() {
    let world = World::new();
    let leader = world.serve("--bucket s3://events/s");
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let _replica = world.serve(&format!("--bucket s3://events/s --metrics {address}"));
    assert!(get(TcpStream::connect(address).unwrap(), "/metrics").unwrap().contains("ottla_is_leader 0"));
    drop(leader);
    let has_taken_over = (0..6000).any(|_| {
        std::thread::sleep(Duration::from_millis(20));
        // No connection is refused. The end of a role cuts those that are open.
        get(TcpStream::connect(address).unwrap(), "/metrics")
            .is_ok_and(|text| text.contains("ottla_is_leader 1"))
    });
    assert!(has_taken_over);
}

#[test]
fn only_one_node_reports_the_lag_of_a_group() {
    let world = World::new();
    let nodes = [(); 2].map(|()| {
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        (world.serve(&format!("--bucket s3://events/s --metrics {address}")), address)
    });
    let replica = &nodes[1].0.address;
    world.out(&format!("produce orders -b {replica}"), "record\n");
    world.out(&format!("group reset billing --create --topic orders --to earliest -b {replica}"), "");
    world.out(&format!("group describe billing -b {replica}"), "");
    let has_lag = |address| {
        get(TcpStream::connect(address).unwrap(), "/metrics").unwrap().contains("kafka_consumergroup_lag{")
    };
    assert_eq!(nodes.each_ref().map(|(_, address)| has_lag(*address)), [true, false]);
}
