//! A broker without threads, and what each request costs it.

use bytes::Bytes;
use ottla_broker::host::{self, DrivenHost, HostOptions, Snapshots};
use ottla_broker::{AdvertisedAddress, Context, ContextOptions, Randomness, StreamServer};
use ottla_core::config::Settings;
use ottla_store::{MemoryMedium, Options};
use ottla_test_support::allocations::Growth;
use ottla_types::Millis;
use ottla_wire::{Response, frame};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

pub(crate) const NOW: Millis = Millis(1_700_000_000_000);
pub(crate) const MIB: usize = 1 << 20;

const SETTINGS: [(&str, &str); 4] = [
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("auto.create.topics.enable", "false"),
    ("group.initial.rebalance.delay.ms", "0"),
];

pub(crate) struct World {
    host: DrivenHost,
    server: StreamServer,
    /// The last response, without its length prefix. Its memory is allocated before anything is measured.
    received: Vec<u8>,
}

/// What a request cost, in bytes.
#[derive(Debug)]
pub(crate) struct Cost {
    /// None if the broker closed the connection, or waits for another event.
    pub(crate) response: Option<usize>,
    /// The greatest growth of the broker's memory.
    pub(crate) memory: usize,
    /// The same within one hold of the state machine's lock.
    pub(crate) under_lock: usize,
}

/// Runs the broker whenever it has something to do, and notes the costliest turn.
async fn drive(host: &mut DrivenHost, under_lock: &mut usize) {
    let wake = Arc::clone(host.wake());
    loop {
        let growth = Growth::start();
        assert!(host.turn(NOW));
        *under_lock = growth.bytes().max(*under_lock);
        if host.has_work() { host.write() } else { wake.notified().await }
    }
}

impl World {
    pub(crate) async fn new() -> World {
        let settings = SETTINGS.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let options = HostOptions {
            settings: Settings::from_configs(&settings).unwrap(),
            log: Options { segment_size: 64 << 20, ..Options::memory() },
            cluster_id: "ottla-test-cluster-id0".to_owned(),
            snapshots: Snapshots::every(u64::MAX),
        };
        let mut host = host::drive(Arc::new(MemoryMedium::new()), options, NOW).unwrap();
        let advertised = AdvertisedAddress { host: "localhost".to_owned(), port: 9092 };
        let options =
            ContextOptions { randomness: Randomness::seeded(1), ..ContextOptions::new(advertised, "memory") };
        let context = Context::new(host.host().clone(), host.reader(), options);
        let mut under_lock = 0;
        let context = tokio::select! {
            context = context => context.unwrap(),
            () = drive(&mut host, &mut under_lock) => unreachable!(),
        };
        World { host, server: StreamServer::new(context), received: Vec::with_capacity(512 * MIB) }
    }

    /// Sends a frame on a new connection and receives the response.
    pub(crate) async fn send(&mut self, frame: &[u8]) -> Cost {
        let growth = Growth::start();
        let (mut near, far) = tokio::io::duplex(256 << 10);
        let (source, sink) = tokio::io::split(far);
        let serve = self.server.serve(SocketAddr::from((Ipv4Addr::LOCALHOST, 1)), source, sink);
        let received = &mut self.received;
        received.clear();
        let exchange = async {
            near.write_all(frame).await.ok()?;
            let size = near.read_u32().await.ok()?;
            (&mut near).take(size.into()).read_to_end(received).await.ok()
        };
        let mut under_lock = 0;
        let response = tokio::select! {
            biased;
            response = exchange => response,
            why = serve => {
                assert!(!why.contains("cannot encode"), "{why}");
                println!("the connection ended: {why}");
                None
            }
            () = drive(&mut self.host, &mut under_lock) => unreachable!(),
            // The clock is paused: this ends when nothing else can happen.
            () = tokio::time::sleep(Duration::from_secs(20)) => None,
        };
        Cost { response, memory: growth.bytes(), under_lock }
    }

    /// The last response.
    pub(crate) fn response<R: Response>(&self, version: i16) -> R {
        let received = Bytes::copy_from_slice(&self.received);
        let (_, mut body) = frame::read_response_header(&received, R::KEY, version).unwrap();
        let response = R::decode(&mut body, version).unwrap();
        assert_eq!(body.remaining(), 0);
        response
    }

    /// The errors that responses have had, each with its API.
    pub(crate) fn errors(&self) -> Vec<String> {
        let apis = self.server.context().metrics().apis();
        let errors = apis.flat_map(|(key, api)| api.errors().into_iter().map(move |(code, _)| (key, code)));
        errors.filter(|(_, code)| code.0 != 0).map(|(key, code)| format!("{key}: {code}")).collect()
    }
}
