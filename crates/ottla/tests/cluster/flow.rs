//! Which batches go into the log and which into data objects, with and without a WAL, and what they wait for.

use crate::cluster::requests::{create, end_offset, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Node, Peer, eventually};
use bytes::Bytes;
use ottla_bucket::{Bucket, Creation, Page, Properties, Undeleted, Upload};
use ottla_wire::messages::ProduceRequest;
use std::io;
use std::ops::Range;
use std::sync::Arc;

const LARGE_BYTES: usize = 200_000;
/// With a WAL, every large batch goes into a data object.
const NO_ALLOWANCE: (&str, &str) = ("ottla.cluster.inline.bytes.per.second", "0");

/// One store that stands for a bucket and its WAL.
#[derive(Debug)]
pub(crate) struct WithWal(pub(crate) Arc<dyn Bucket>);

impl Bucket for WithWal {
    fn url(&self) -> &str {
        self.0.url()
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        self.0.create(key, bytes)
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        self.0.upload(key)
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        self.0.get(key, range)
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        self.0.list_page(folder, after, token)
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        self.0.delete_each(keys)
    }

    fn properties(&self) -> Properties {
        self.0.properties()
    }

    fn has_wal(&self) -> bool {
        true
    }
}

fn with_wal(settings: &[(&'static str, &'static str)]) -> Cluster {
    Cluster { has_wal: true, ..Cluster::new(settings) }
}

fn stored_bytes(cluster: &Cluster, folder: &str) -> usize {
    cluster.bucket.with_objects(|objects| {
        objects.iter().filter(|(key, _)| key.starts_with(folder)).map(|(_, bytes)| bytes.len()).sum()
    })
}

/// Produces until the node has numbers for objects. Returns that connection, because the first batch of a new one would
/// go into the log.
async fn start_uploads(node: &Node) -> Peer {
    let mut peer = node.connect().await;
    eventually(async || {
        produced(&peer.call(&produce(LARGE_BYTES), 9).await).is_ok() && node.host.metrics().uploaded.get() > 0
    })
    .await;
    peer
}

fn hold_back(node: &Node, prefix: &'static str) {
    *node.gate.prefix.lock().unwrap() = prefix;
    node.gate.close();
}

async fn assert_offsets(peer: &mut Peer, offsets: Range<i64>) {
    for offset in offsets {
        assert_eq!(produced(&peer.receive::<ProduceRequest>(9).await.unwrap()), Ok(offset));
    }
}

#[tokio::test]
async fn c_22_with_a_wal_every_node_uploads_bulk_in_order_and_other_clients_do_not_wait_for_it() {
    let cluster = with_wal(&[NO_ALLOWANCE]);
    let nodes = [cluster.node().await, cluster.node().await];
    let topic = create(&mut nodes[0].connect().await).await;
    for node in &nodes {
        let mut peer = start_uploads(node).await;
        let first = end_offset(&mut peer).await;
        let log_bytes = stored_bytes(&cluster, "log/");
        hold_back(node, "data/");
        peer.send(&produce(LARGE_BYTES), 9).await;
        eventually(async || node.gate.waiting() == 1).await;
        for bytes in [5, LARGE_BYTES, 70] {
            peer.send(&produce(bytes), 9).await;
        }
        // The second upload does not wait for the first.
        eventually(async || node.gate.waiting() == 2).await;
        assert_eq!(produced(&node.connect().await.call(&produce(16_000), 9).await), Ok(first));
        node.gate.open();
        assert_offsets(&mut peer, first + 1..first + 5).await;
        assert!(stored_bytes(&cluster, "log/") - log_bytes < LARGE_BYTES);
        for reader in &nodes {
            let mut peer = reader.connect().await;
            for offset in first..end_offset(&mut peer).await {
                assert_eq!(fetched(&peer.call(&fetch(topic, offset), 13).await).unwrap()[0], offset);
            }
        }
    }
}

#[tokio::test]
async fn c_30_the_objects_of_a_leader_are_deleted_after_they_are_rewritten() {
    let cluster =
        with_wal(&[NO_ALLOWANCE, ("ottla.tail.max.batches", "8"), ("ottla.bucket.delete.delay.ms", "0")]);
    let leader = cluster.node().await;
    let topic = create(&mut leader.connect().await).await;
    let mut peer = start_uploads(&leader).await;
    let uploaded = end_offset(&mut peer).await - 1;
    eventually(async || {
        produced(&peer.call(&produce(10), 9).await).is_ok() && stored_bytes(&cluster, "data/") == 0
    })
    .await;
    assert_eq!(fetched(&peer.call(&fetch(topic, uploaded), 13).await).unwrap()[0], uploaded);
}

#[tokio::test]
async fn without_a_wal_a_client_with_a_full_window_gets_no_further_objects() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    create(&mut leader.connect().await).await;
    let mut peer = start_uploads(&replica).await;
    let first = end_offset(&mut peer).await;
    let uploaded = stored_bytes(&cluster, "data/");
    let on_leader = leader.connect().await.call(&produce(LARGE_BYTES), 9).await;
    assert_eq!(produced(&on_leader), Ok(first));
    hold_back(&leader, "log/");
    // Each request gets a slot of its own, which shows that it has arrived.
    for (number, bytes) in (1..).zip([10, 10, 10, 10, LARGE_BYTES]) {
        peer.send(&produce(bytes), 9).await;
        eventually(async || leader.gate.waiting() >= number).await;
    }
    leader.gate.open();
    assert_offsets(&mut peer, first + 1..first + 6).await;
    assert_eq!(stored_bytes(&cluster, "data/"), uploaded);
}

#[tokio::test]
async fn a_client_with_a_full_window_does_not_wait_for_the_budget_of_puts() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    create(&mut leader.connect().await).await;
    // The clock of the bucket stands still, so the budget stays empty.
    for _ in 0..20 {
        leader.connect().await.call(&produce(10), 9).await;
    }
    hold_back(&leader, "log/");
    let mut peer = leader.connect().await;
    for _ in 0..4 {
        peer.send(&produce(10), 9).await;
        eventually(async || leader.gate.waiting() > 0).await;
    }
    peer.assert_silent().await;
    assert_eq!(leader.gate.waiting(), 1);
    peer.send(&produce(10), 9).await;
    eventually(async || leader.gate.waiting() > 1).await;
    leader.gate.open();
    assert_offsets(&mut peer, 20..25).await;
}
