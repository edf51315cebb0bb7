//! The connections of clients while the leader of a secured cluster changes.

use crate::cluster::requests::{TOPIC, produce, produced};
use crate::security::world::{AUTHORIZER, Authority, Client, PLAIN_USERS};
use crate::storage::world::{Serving, World, wait_until};
use ottla_test_support::s3::Response;
use ottla_wire::ErrorCode;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::{CreateTopicsRequest, MetadataRequest};
use rustix::process::Signal;
use std::io::ErrorKind;
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

const RELOADING: &str = "loading a newer snapshot";

struct Cluster {
    world: World,
    /// The certificate of the authority; none without TLS.
    trusted: Option<String>,
}

impl Cluster {
    fn new(protocol: &str) -> Cluster {
        Cluster::in_world(World::new(), protocol)
    }

    fn in_world(world: World, protocol: &str) -> Cluster {
        let authority = Authority::new("authority");
        let identity = authority.identity("node");
        std::fs::write(world.path("node.pem"), identity.key + &identity.chain).unwrap();
        let settings = [
            format!("listeners={protocol}://127.0.0.1:0"),
            "ssl.keystore.location=node.pem".to_owned(),
            "sasl.enabled.mechanisms=PLAIN".to_owned(),
            format!("listener.name.{}.plain.sasl.jaas.config={PLAIN_USERS}", protocol.to_lowercase()),
            format!("authorizer.class.name={AUTHORIZER}"),
            "ottla.snapshot.bytes=1MiB".to_owned(),
            "super.users=User:admin".to_owned(),
        ];
        std::fs::write(world.path("server.properties"), settings.join("\n")).unwrap();
        Cluster { world, trusted: protocol.ends_with("SSL").then(|| authority.pem()) }
    }

    fn node(&self) -> Serving {
        self.world.serve("--bucket s3://events/s --config server.properties")
    }

    /// Pauses a replica while another node takes over and writes a snapshot, as if the replica had lost the race.
    fn leave_behind(&self, replica: &Serving, leader: Serving) {
        replica.signal(Signal::STOP);
        drop(leader);
        let winner = self.node();
        let mut admin = self.log_in(&winner.address, "admin");
        assert_eq!(admin.call(&create(TOPIC), 7).topics[0].error_code, 0);
        wait_until("the winner writes a snapshot", || {
            produced(&admin.call(&produce(600_000), 9)).unwrap();
            self.world.store.objects().keys().any(|key| key.contains("snap/"))
        });
        winner.stop();
    }

    fn connect(&self, address: &str) -> Client {
        let address = address.parse().unwrap();
        match &self.trusted {
            Some(trusted) => Client::encrypted(address, trusted, None),
            None => Client::plain(address),
        }
    }

    fn log_in(&self, address: &str, user: &str) -> Client {
        let mut client = self.connect(address);
        assert_eq!(client.log_in_plain(user, &format!("{user}-secret")).error_code, 0);
        client
    }
}

fn create(name: &str) -> CreateTopicsRequest {
    let topic =
        CreatableTopic { name: name.into(), num_partitions: 1, replication_factor: -1, ..Default::default() };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() }
}

/// The admin client of Sarama 1.45 does not replace a connection that a live broker has closed.
#[test]
fn a_replica_that_takes_over_keeps_its_connections_and_their_logins() {
    for protocol in ["SASL_PLAINTEXT", "SASL_SSL"] {
        let cluster = Cluster::new(protocol);
        let leader = cluster.node();
        let replica = cluster.node();
        let mut admin = cluster.log_in(&replica.address, "admin");
        let mut alice = cluster.log_in(&replica.address, "alice");
        let mut waiting = cluster.log_in(&replica.address, "admin");
        let mut logging_in = cluster.connect(&replica.address);
        assert_eq!(logging_in.handshake("PLAIN"), 0);
        let mut anonymous = cluster.connect(&replica.address);
        assert_eq!(anonymous.handshake("PLAIN"), 0);
        let metadata = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let first_leader = alice.call(&metadata, 12).controller_id;

        drop(leader);
        // The replica cannot forward this request, and answers it when it leads.
        assert_ne!(waiting.call(&metadata, 12).controller_id, first_leader, "{protocol}");

        assert_eq!(admin.call(&create("a"), 7).topics[0].error_code, 0, "{protocol}");
        let denied = alice.call(&create("b"), 7).topics[0].error_code;
        assert_eq!(denied, ErrorCode::TOPIC_AUTHORIZATION_FAILED.0, "{protocol}");
        assert_eq!(logging_in.token(b"\0admin\0admin-secret").error_code, 0, "{protocol}");
        assert_eq!(logging_in.call(&create("c"), 7).topics[0].error_code, 0, "{protocol}");
        let refused = anonymous.try_call(&create("d"), 7);
        assert!(refused.iter().all(|response| response.topics[0].error_code != 0), "{protocol}");
    }
}

/// rsyslog discards messages for 30 s after a broken connection.
#[test]
fn an_orderly_handover_closes_no_connection_of_a_producer_without_idempotence() {
    let cluster = Cluster::new("SASL_PLAINTEXT");
    let leader = cluster.node();
    let replicas = [cluster.node(), cluster.node()];
    assert_eq!(cluster.log_in(&leader.address, "admin").call(&create(TOPIC), 7).topics[0].error_code, 0);
    let started = AtomicUsize::new(0);
    let has_stopped = AtomicBool::new(false);
    let write_throughout = |address: &str, bytes| {
        let mut client = cluster.log_in(address, "admin");
        let mut write = || produced(&client.call(&produce(bytes), 9)).unwrap();
        let mut offsets = vec![write()];
        started.fetch_add(1, Ordering::Relaxed);
        while !has_stopped.load(Ordering::Relaxed) {
            offsets.push(write());
        }
        offsets.push(write());
        offsets
    };
    let mut offsets = std::thread::scope(|scope| {
        let mut producers = Vec::new();
        for (replica, bytes) in replicas.iter().flat_map(|replica| [(replica, 10), (replica, 200_000)]) {
            let address = &replica.address;
            producers.push(scope.spawn(move || write_throughout(address, bytes)));
        }
        wait_until("all producers write", || started.load(Ordering::Relaxed) == producers.len());
        leader.stop();
        has_stopped.store(true, Ordering::Relaxed);
        Vec::from_iter(producers.into_iter().flat_map(|producer| producer.join().unwrap()))
    });
    offsets.sort_unstable();
    assert_eq!(offsets, Vec::from_iter(0..offsets.len() as i64), "each record is stored once");
}

#[test]
fn a_replica_that_reloads_its_state_keeps_its_port_and_its_connections() {
    for (protocol, has_leader) in [("SASL_SSL", true), ("SASL_PLAINTEXT", false)] {
        let cluster = Cluster::new(protocol);
        let leader = cluster.node();
        let replica = cluster.node();
        let mut admin = cluster.log_in(&replica.address, "admin");
        let mut alice = cluster.log_in(&replica.address, "alice");
        cluster.leave_behind(&replica, leader);
        let _leader = has_leader.then(|| cluster.node());

        replica.signal(Signal::CONT);
        wait_until("the replica reloads", || replica.log().contains(RELOADING));

        let mut newcomer = cluster.log_in(&replica.address, "admin");
        assert_eq!(newcomer.call(&create("a"), 7).topics[0].error_code, 0, "{protocol}");
        let duplicate = admin.call(&create(TOPIC), 7).topics[0].error_code;
        assert_eq!(duplicate, ErrorCode::TOPIC_ALREADY_EXISTS.0, "{protocol}");
        let denied = alice.call(&create("b"), 7).topics[0].error_code;
        assert_eq!(denied, ErrorCode::TOPIC_AUTHORIZATION_FAILED.0, "{protocol}");
    }
}

#[test]
fn a_replica_that_cannot_reload_its_state_releases_its_clients() {
    let is_failing = Arc::new(AtomicBool::new(false));
    let fails = Arc::clone(&is_failing);
    let world = World::with_store(move |request, store| {
        if request.key.contains("snap/") && fails.load(Ordering::Relaxed) {
            return Response::error(503, "SlowDown");
        }
        store.answer(&request)
    });
    let cluster = Cluster::in_world(world, "SASL_PLAINTEXT");
    let leader = cluster.node();
    let replica = cluster.node();
    let mut admin = cluster.log_in(&replica.address, "admin");
    cluster.leave_behind(&replica, leader);
    is_failing.store(true, Ordering::Relaxed);

    replica.signal(Signal::CONT);
    wait_until("the replica reloads", || replica.log().contains(RELOADING));

    let error = admin.try_call(&create("a"), 7).unwrap_err();
    assert!(matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe), "{error}");
    wait_until("the port is closed", || TcpStream::connect(&replica.address).is_err());
}
