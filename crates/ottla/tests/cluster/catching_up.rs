//! A node that starts, and a restore, read the log in few steps and do not wait for the leader to pause.

use crate::cluster::requests::{create, produce, produced};
use crate::cluster::world::{Cluster, eventually};
use ottla_broker::host::{Host, Snapshots};
use ottla_bucket::{Client, MemoryBucket};
use ottla_core::nodes::ReserveObjects;
use ottla_store::{BucketOptions, Callbacks, Location, Log, Options, Restore};
use ottla_types::Millis;
use ottla_types::record::ObjectsReserved;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;

/// The leader pauses after this many slots.
const MAX_SLOTS: usize = 1000;

/// A connection during each of whose requests the leader writes a slot. Also returns the count of those slots.
fn slower_than(leader: &Host, bucket: &MemoryBucket) -> (Client, Arc<AtomicUsize>) {
    let leader = leader.clone();
    let slots = Arc::new(AtomicUsize::new(0));
    let written = Arc::clone(&slots);
    let connection = bucket.connect(move |_| {
        if written.fetch_add(1, Relaxed) < MAX_SLOTS {
            let write = || {
                let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
                runtime.block_on(leader.submit(ReserveObjects))
            };
            // The leader is gone when the test has ended.
            drop(thread::scope(|scope| scope.spawn(write).join()));
        }
    });
    (connection.client(), slots)
}

#[tokio::test]
async fn a_node_becomes_a_replica_while_the_leader_writes() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let (client, slots) = slower_than(&leader.host, &cluster.bucket);
    let replica = cluster.start_host(client).unwrap();
    assert!(replica.host.is_replica());
    assert!(slots.load(Relaxed) < MAX_SLOTS, "the node has waited until the leader paused");
    replica.host.stop();
}

#[tokio::test]
async fn a_restore_ends_while_the_leader_writes_and_has_all_that_was_acknowledged_before() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let mut acknowledged = 0;
    for _ in 0..50 {
        acknowledged = leader.host.submit(ReserveObjects).await.unwrap().unwrap().end;
    }
    let (client, slots) = slower_than(&leader.host, &cluster.bucket);
    let mut shard = ottla_core::Shard::new(Default::default());
    let mut replay = |item| ottla_broker::host::replay(&mut shard, &item);
    Restore::replay(&client, &|_| {}, &mut replay).unwrap();
    assert!(slots.load(Relaxed) < MAX_SLOTS, "the restore has waited until the leader paused");
    assert!(shard.needed_objects().next >= acknowledged);
}

#[test]
fn many_takeovers_add_no_requests_in_a_row_to_a_start() {
    let bucket = MemoryBucket::new(1);
    let options = Options { threads: false, log_id: Some(1), ..Options::disk() };
    let open = |client, nonce: u64| {
        let mut records = 0;
        let location = Location::Bucket(BucketOptions::new(client, nonce << 32));
        (Log::open(location, options, Callbacks::none(), &mut |_| records += 1).unwrap().log, records)
    };
    for takeover in 1..=28 {
        let (mut log, _) = open(bucket.client(), takeover);
        for next in 0..5 {
            log.append(&ObjectsReserved { next }.into()).unwrap();
            log.flush().unwrap();
        }
    }
    let caller = thread::current().id();
    let in_a_row = Arc::new(AtomicUsize::new(0));
    let calls = Arc::clone(&in_a_row);
    let connection = bucket.connect(move |_| {
        calls.fetch_add(usize::from(thread::current().id() == caller), Relaxed);
    });
    let (_log, records) = open(Client { parallelism: 4, ..connection.client() }, 29);
    assert_eq!(records, 28 * 5);
    // The hook runs twice for each request. Waiting for the last leader's lease takes about 15 of them.
    let requests = in_a_row.load(Relaxed) / 2;
    assert!(requests < 40, "{requests} requests in a row");
}

#[tokio::test]
async fn the_slots_of_earlier_leaders_count_towards_the_next_snapshot() {
    let snapshots = Snapshots { after: Millis(3_600_000), ..Snapshots::every(1 << 30) };
    let cluster = Cluster { snapshots, ..Cluster::new(&[("ottla.bucket.puts.per.second", "10000")]) };
    let has_snapshot = || cluster.bucket.with_objects(|all| all.keys().any(|key| key.starts_with("snap")));
    let first = cluster.node().await;
    let mut second = cluster.node().await;
    let mut peer = first.connect().await;
    create(&mut peer).await;
    for _ in 0..750 {
        produced(&peer.call(&produce(10), 9).await).unwrap();
    }
    first.gate.close();
    cluster.promote(&mut second).await;
    let mut peer = second.connect().await;
    assert!(!has_snapshot());
    for _ in 0..300 {
        produced(&peer.call(&produce(10), 9).await).unwrap();
    }
    eventually(async || has_snapshot()).await;
}
