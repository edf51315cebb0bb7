//! Nodes in this process on a bucket in memory, and connections for typed requests.
//!
//! The clock of the bucket stands still, so a lease ends only when a test advances it.

use ottla_broker::host::{self, Host, HostOptions, HostThread, RunningHost, SkippedTime, Snapshots};
use ottla_broker::{
    AdvertisedAddress, ClusterKey, Context, ContextOptions, ListenerConfig, Membership, NodeHealth,
    NodeOptions, Server, WitnessMemory, shared_settings,
};
use ottla_bucket::{Client, Clock, MemoryBucket};
use ottla_core::config::Settings;
use ottla_store::{BucketOptions, LogReader, Options};
use ottla_wire::messages::{MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use ottla_wire::{Message, Request, Text, frame};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// Only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a test looks for a response that must not arrive yet.
pub(crate) const MOMENT: Duration = Duration::from_millis(200);
/// The secret of every cluster.
pub(crate) const SECRET: [u8; 32] = [7; 32];
pub(crate) const NODE_KEYS: &str = "node-key/";

pub(crate) struct Cluster {
    pub(crate) bucket: MemoryBucket,
    pub(crate) settings: Vec<(&'static str, &'static str)>,
    pub(crate) has_wal: bool,
    /// Without any, the leader has no slots in memory to send.
    pub(crate) recent_bytes: usize,
    pub(crate) snapshots: Snapshots,
    /// Replaces `ottla.cluster.level.max`, also by a level that only an older version accepts.
    pub(crate) max_level: Option<i16>,
    /// New nodes advertise this instead of their internal port.
    pub(crate) internal_port: Option<u16>,
}

/// Holds back the requests of one node to the bucket.
#[derive(Default)]
pub(crate) struct Gate {
    is_closed: Mutex<bool>,
    opened: Condvar,
    waiting: AtomicU64,
    /// Counts requests and responses.
    pub(crate) passed: AtomicU64,
    /// Counts the requests and responses for the keys of the nodes, which always pass.
    pub(crate) key_requests: AtomicU64,
    /// It holds back only the requests for keys that begin with this.
    pub(crate) prefix: Mutex<&'static str>,
    /// How long each of those requests takes at least.
    pub(crate) delay: Mutex<Duration>,
}

impl Gate {
    pub(crate) fn close(&self) {
        *self.is_closed.lock().unwrap() = true;
    }

    pub(crate) fn open(&self) {
        *self.is_closed.lock().unwrap() = false;
        self.opened.notify_all();
    }

    /// The number of requests that it holds back.
    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.load(Relaxed)
    }

    /// Nodes list their keys in the background, so holding those requests back would make the tests depend on timing.
    fn pass(&self, key: &str) {
        if key.starts_with(NODE_KEYS) {
            self.key_requests.fetch_add(1, Relaxed);
        } else if key.starts_with(*self.prefix.lock().unwrap()) {
            self.waiting.fetch_add(1, Relaxed);
            drop(self.opened.wait_while(self.is_closed.lock().unwrap(), |is_closed| *is_closed));
            self.waiting.fetch_sub(1, Relaxed);
            self.passed.fetch_add(1, Relaxed);
            let delay = *self.delay.lock().unwrap();
            std::thread::sleep(delay);
        }
    }
}

pub(crate) struct Node {
    pub(crate) server: Option<Server>,
    pub(crate) address: SocketAddr,
    /// Where it accepts other nodes, once it has joined.
    pub(crate) internal: Option<SocketAddr>,
    pub(crate) key: ClusterKey,
    pub(crate) gate: Arc<Gate>,
    pub(crate) host: Host,
    pub(crate) health: NodeHealth,
    pub(crate) witness: WitnessMemory,
    follower: Option<HostThread>,
}

impl Drop for Node {
    fn drop(&mut self) {
        self.gate.open();
        self.host.stop();
    }
}

impl Cluster {
    pub(crate) fn new(settings: &[(&'static str, &'static str)]) -> Cluster {
        Cluster {
            bucket: MemoryBucket::new(1),
            settings: settings.to_vec(),
            has_wal: false,
            recent_bytes: 0,
            snapshots: Snapshots::every(1 << 20),
            max_level: None,
            internal_port: None,
        }
    }

    fn settings(&self) -> Settings {
        let given = self.settings.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let mut settings = Settings::from_configs(&given.collect()).unwrap();
        settings.cluster_level_max = self.max_level.unwrap_or(settings.cluster_level_max);
        settings
    }

    pub(crate) async fn node(&self) -> Node {
        timeout(PATIENCE, self.node_at(None)).await.unwrap()
    }

    /// Replays the log, but does not join the cluster.
    pub(crate) fn start_host(&self, mut client: Client) -> Result<RunningHost, host::StartError> {
        static NONCE: AtomicU64 = AtomicU64::new(1);
        if self.has_wal {
            client.bucket = Arc::new(crate::cluster::flow::WithWal(client.bucket));
        }
        let bucket = BucketOptions::new(client, NONCE.fetch_add(1 << 32, Relaxed));
        let read_cache = self.settings().io.bucket_read_cache_bytes;
        let log = Options { segment_size: 1 << 20, recent: self.recent_bytes, read_cache, ..Options::disk() };
        let snapshots = self.snapshots;
        let options = HostOptions { settings: self.settings(), log, cluster_id: "A".repeat(22), snapshots };
        let shared = shared_settings(&options.settings, &new_key()).unwrap();
        host::start_on_bucket(bucket, options, shared, SkippedTime::default())
    }

    /// `advertised` replaces the node's own address.
    pub(crate) async fn node_at(&self, advertised: Option<SocketAddr>) -> Node {
        self.try_node_at(advertised).await.unwrap()
    }

    /// Why a new node may not join.
    pub(crate) async fn refusal(&self) -> String {
        timeout(PATIENCE, self.try_node_at(None)).await.unwrap().err().unwrap().to_string()
    }

    async fn try_node_at(&self, advertised: Option<SocketAddr>) -> io::Result<Node> {
        let gate = Arc::new(Gate::default());
        let own = Arc::clone(&gate);
        let RunningHost { host, reader, thread, .. } =
            self.start_host(self.bucket.connect(move |key| own.pass(key)).client()).unwrap();
        let follower = host.is_replica().then_some(thread);
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut node = Node {
            server: None,
            address: socket.local_addr().unwrap(),
            internal: None,
            key: new_key(),
            gate,
            host,
            health: NodeHealth::default(),
            witness: WitnessMemory::default(),
            follower,
        };
        self.serve(&mut node, reader, socket, advertised).await?;
        Ok(node)
    }

    async fn serve(
        &self,
        node: &mut Node,
        reader: LogReader,
        socket: TcpListener,
        advertised: Option<SocketAddr>,
    ) -> io::Result<()> {
        let settings = self.settings();
        let internal = TcpListener::bind("127.0.0.1:0").await.unwrap();
        node.internal = internal.local_addr().ok();
        let listener = ListenerConfig::all(&settings, "127.0.0.1:0").unwrap().remove(0);
        let served = listener.serve(&settings, advertised.unwrap_or(node.address)).unwrap();
        let options = NodeOptions {
            key: node.key.clone(),
            zone: settings.rack().map(str::to_owned),
            listeners: vec![served.clone()],
            internal: AdvertisedAddress {
                host: "127.0.0.1".to_owned(),
                port: self.internal_port.unwrap_or(internal.local_addr().unwrap().port()),
            },
            settings,
            health: node.health.clone(),
            witness: node.witness.clone(),
        };
        let membership = Membership::join(&node.host, &reader, options, internal).await?;
        let options = ContextOptions::new(served.advertised().clone(), "bucket");
        let context = Context::new(node.host.clone(), reader, options).await.unwrap();
        node.server =
            Some(Server::prepare(vec![(socket, served)], context, Some(membership)).open().unwrap());
        Ok(())
    }

    /// Lets the leader's lease end, and serves the replica as the leader. No other replica may reach the bucket.
    pub(crate) async fn promote(&self, node: &mut Node) {
        let follower = node.follower.take().unwrap();
        while !follower.is_finished() {
            self.bucket.sleep(Duration::from_secs(3));
            sleep(Duration::from_millis(20)).await;
        }
        let running = follower.join().unwrap().unwrap();
        node.server.take().unwrap().stop().await;
        node.host = running.host;
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let name = std::mem::replace(&mut node.address, socket.local_addr().unwrap());
        self.serve(node, running.reader, socket, Some(name)).await.unwrap();
    }
}

fn new_key() -> ClusterKey {
    ClusterKey::new(&SECRET).unwrap()
}

/// Repeats a check until it holds.
pub(crate) async fn eventually(mut holds: impl AsyncFnMut() -> bool) {
    let repeat = async {
        while !holds().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, repeat).await.unwrap();
}

impl Node {
    pub(crate) async fn connect(&self) -> Peer {
        Peer(TcpStream::connect(self.address).await.unwrap(), "test")
    }

    /// Waits until this replica has claimed the log that its leader has given up.
    pub(crate) async fn await_claim(&self) {
        eventually(async || self.follower.as_ref().unwrap().is_finished()).await;
    }

    /// The password of a user is its name.
    pub(crate) async fn log_in(&self, user: &str) -> Peer {
        let mut peer = self.connect().await;
        peer.call(&SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() }, 1).await;
        let login =
            SaslAuthenticateRequest { auth_bytes: format!("\0{user}\0{user}").into(), ..Default::default() };
        assert_eq!(peer.call(&login, 1).await.error_code, 0);
        peer
    }

    /// Waits until Metadata names these brokers, and returns the controller.
    pub(crate) async fn wait_for_brokers(&self, ids: &[i32]) -> i32 {
        let mut peer = self.connect().await;
        let look = async {
            loop {
                let metadata =
                    peer.call(&MetadataRequest { topics: Some(Vec::new()), ..Default::default() }, 12).await;
                if metadata.brokers.iter().map(|broker| broker.node_id).eq(ids.iter().copied()) {
                    return metadata.controller_id;
                }
                sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(PATIENCE, look).await.unwrap()
    }
}

/// A connection and its client id.
pub(crate) struct Peer(TcpStream, pub(crate) &'static str);

impl Peer {
    pub(crate) async fn send<R: Request>(&mut self, request: &R, version: i16) {
        let frame = frame::request(1, Some(&Text::from_static(self.1)), request, version).unwrap();
        self.0.write_all(&frame.to_bytes()).await.unwrap();
    }

    /// An error if the node has closed the connection.
    pub(crate) async fn receive<R: Request>(&mut self, version: i16) -> io::Result<R::Response> {
        let mut frame = vec![0; timeout(PATIENCE, self.0.read_u32()).await.unwrap()? as usize];
        self.0.read_exact(&mut frame).await?;
        let (_, mut body) = frame::read_response_header(&frame.into(), R::KEY, version).unwrap();
        Ok(R::Response::decode(&mut body, version).unwrap())
    }

    pub(crate) async fn call<R: Request>(&mut self, request: &R, version: i16) -> R::Response {
        self.send(request, version).await;
        self.receive::<R>(version).await.unwrap()
    }

    pub(crate) async fn assert_silent(&self) {
        assert!(timeout(MOMENT, self.0.peek(&mut [0])).await.is_err(), "the node has answered");
    }
}
