//! Nodes that advertise one address: one leads, and the others are spares.

use crate::broker_process::BrokerProcess;
use crate::storage::world::{World, wait_until};
use serde_json::Value;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};

/// Each node has an address of its own on the loopback interface, with the same ports.
struct Node {
    _process: BrokerProcess,
    kafka: String,
    http: String,
}

impl Node {
    fn start(world: &World, host: &str, ports: [u16; 2], advertised: &str) -> Node {
        let [kafka, http] = ports.map(|port| format!("{host}:{port}"));
        let line = format!(
            "serve --bucket s3://events/s --listen {kafka} --http {http} --advertise {advertised} --zone a \
             --advertise-internal {host}:0 --apply {host}.yaml"
        );
        std::fs::write(world.path(&format!("{host}.yaml")), format!("topics: [{{name: from-{host}}}]"))
            .unwrap();
        let process = BrokerProcess::spawn(world.command(&line).stderr(std::process::Stdio::null()));
        world.out(&format!("health --wait 120 --http {http}"), "");
        Node { _process: process, kafka, http }
    }

    /// The response to a request as HAProxy sends it by default: HTTP/1.0, without any header.
    fn check(&self, request: &str) -> String {
        let mut stream = TcpStream::connect(&self.http).unwrap();
        write!(stream, "{request} HTTP/1.0\r\n\r\n").unwrap();
        let mut response = String::new();
        // A node that changes its role may reset the connection.
        let _ = stream.read_to_string(&mut response);
        response
    }

    fn passes(&self, request: &str) -> bool {
        self.check(request).starts_with("HTTP/1.0 200")
    }

    fn metrics(&self) -> String {
        ureq::get(format!("http://{}/metrics", self.http))
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap()
    }
}

fn roles(world: &World, node: &Node) -> Vec<String> {
    let nodes: Vec<Value> =
        serde_json::from_str(&world.out(&format!("cluster nodes -o json -b {}", node.kafka), "")).unwrap();
    nodes.iter().map(|node| node["role"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_spare_is_listed_fails_the_checks_of_a_balancer_and_takes_over() {
    let world = World::new();
    // These keep the ports from being handed out again.
    let reservations = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let ports = [0, 1].map(|index| reservations[index].local_addr().unwrap().port());
    let shared = format!("127.0.0.2:{}", ports[0]);
    let leader = Node::start(&world, "127.0.0.2", ports, &shared);
    let replica = Node::start(&world, "127.0.0.4", ports, &format!("127.0.0.4:{}", ports[0]));
    let spare = Node::start(&world, "127.0.0.3", ports, &shared);

    assert_eq!(world.out(&format!("health --http {}", spare.http), ""), "spare\n");
    for method in ["GET", "HEAD", "OPTIONS"] {
        let verdicts =
            |path| [&leader, &replica, &spare].map(|node| node.passes(&format!("{method} {path}")));
        assert_eq!(verdicts("/health"), [true, true, true], "{method}");
        assert_eq!(verdicts("/ready"), [true, true, false], "{method}");
        assert_eq!(verdicts("/ready?spare=ok"), [true, true, true], "{method}");
        assert_eq!(verdicts("/leader"), [true, false, false], "{method}");
    }
    wait_until("the spare refuses clients", || TcpStream::connect(&spare.kafka).is_err());
    assert!(spare.check("GET /topics").contains("this node is a spare"));
    for node in [&leader, &replica] {
        wait_until("the spare is counted", || node.metrics().contains("\nottla_spares 1\n"));
        assert_eq!(roles(&world, node), ["leader", "replica", "spare"]);
    }
    assert!(spare.metrics().contains("\nottla_is_spare 1\n"));
    let partial = world.run(&format!("cluster connections --http {}", replica.http), "").err;
    assert!(partial.contains("only the connections of node 2; ask the other nodes (1)"), "{partial}");

    drop((replica, leader));
    wait_until("the spare has taken over", || spare.passes("GET /leader"));
    assert!(TcpStream::connect(&spare.kafka).is_ok());
    assert!(spare.metrics().contains("\nottla_is_spare 0\n"));
    let topics =
        ureq::get(format!("http://{}/api/v1/topics", spare.http)).call().unwrap().body_mut().read_to_string();
    let topics = topics.unwrap();
    assert!(topics.contains("from-127.0.0.2") && !topics.contains("from-127.0.0.3"), "{topics}");
}
