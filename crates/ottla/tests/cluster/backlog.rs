//! Consumers of a backlog in the bucket get every batch, with few requests and few wasted bytes.

use crate::cluster::console::{get, start_console};
use crate::cluster::data_objects::{ALWAYS, start_uploads};
use crate::cluster::requests::{TOPIC, fetch, latest_offset};
use crate::cluster::slow_bucket::{create_partitions, produce_to};
use crate::cluster::world::{Cluster, Node, eventually};
use ottla_wire::messages::fetch_request::FetchPartition;
use ottla_wire::messages::list_offsets_request::ListOffsetsPartition;
use ottla_wire::{Records, Uuid, batch};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

const CACHE: &str = "ottla.bucket.read.cache.bytes";

/// Writes batches of these sizes to each partition. With `ottla.tail.max.batches` at one less than twice their number,
/// the last one causes a flush of all.
async fn write_run(node: &Node, partitions: i32, sizes: &[usize]) -> Uuid {
    let mut peer = node.connect().await;
    let topic = create_partitions(&mut peer).await;
    for size in sizes {
        for partition in 0..partitions {
            produce_to(&mut peer, partition, *size).await;
        }
    }
    let is_flushed =
        async || node.host.peek(|shard, _, _| shard.partitions().tail_entries() <= 1).await.unwrap();
    eventually(is_flushed).await;
    *node.gate.prefix.lock().unwrap() = "run/";
    node.gate.passed.store(0, Relaxed);
    topic
}

/// Reads the partitions from an offset to their end, and checks the offset and the size of each batch.
async fn consume(node: &Node, topic: Uuid, partitions: i32, from: i64, sizes: &[usize]) {
    let mut peer = node.connect().await;
    let mut request = fetch(topic, from);
    let first = request.topics[0].partitions[0].clone();
    request.topics[0].partitions =
        (0..partitions).rev().map(|partition| FetchPartition { partition, ..first.clone() }).collect();
    while request.topics[0].partitions.iter().any(|asked| asked.fetch_offset < sizes.len() as i64) {
        let response = peer.call(&request, 13).await;
        let mut batches = 0;
        for (asked, row) in request.topics[0].partitions.iter_mut().zip(&response.responses[0].partitions) {
            assert_eq!(
                (row.partition_index, row.error_code, row.high_watermark),
                (asked.partition, 0, sizes.len() as i64)
            );
            for batch in row.records.iter().flat_map(Records::chunks).flat_map(batch::split) {
                let batch = batch.unwrap();
                assert_eq!(batch.header().base_offset, asked.fetch_offset);
                assert!(batch.header().size() - sizes[asked.fetch_offset as usize] < 100);
                asked.fetch_offset += 1;
                batches += 1;
            }
        }
        assert!(batches > 0, "a response is empty");
    }
}

/// The gate sees each request and its response.
fn requests(node: &Node) -> u64 {
    node.gate.passed.swap(0, Relaxed) / 2
}

async fn runs(node: &Node) -> u64 {
    node.host.peek(|shard, _, _| shard.partitions().runs().count() as u64).await.unwrap()
}

#[tokio::test]
async fn concurrent_consumers_of_many_partitions_share_one_download_per_run() {
    let cluster = Cluster::new(&[("ottla.tail.max.batches", "239")]);
    let node = cluster.node().await;
    let sizes = [10_000; 10];
    let topic = write_run(&node, 12, &sizes).await;
    *node.gate.delay.lock().unwrap() = Duration::from_millis(10);
    tokio::join!(consume(&node, topic, 12, 0, &sizes), consume(&node, topic, 12, 0, &sizes));
    // Opening a run takes two requests.
    assert_eq!(requests(&node), 3 * runs(&node).await);
}

#[tokio::test]
async fn a_lookup_by_time_in_many_partitions_takes_one_download_per_run() {
    let cluster = Cluster::new(&[("ottla.tail.max.batches", "239")]);
    let node = cluster.node().await;
    write_run(&node, 12, &[10_000; 10]).await;
    let mut request = latest_offset();
    let by_time =
        |partition_index| ListOffsetsPartition { partition_index, timestamp: 1, ..Default::default() };
    request.topics[0].partitions = (0..12).map(by_time).collect();
    let response = node.connect().await.call(&request, 7).await;
    let rows = response.topics[0].partitions.iter().map(|row| (row.error_code, row.offset));
    assert_eq!(Vec::from_iter(rows), [(0, 0); 12]);
    assert!((3..=3 * runs(&node).await).contains(&requests(&node)));
}

#[tokio::test]
async fn a_lookup_by_time_downloads_large_batches_in_turns_if_the_cache_is_small() {
    let cluster = Cluster::new(&[("ottla.tail.max.batches", "287"), (CACHE, "2000000")]);
    let node = cluster.node().await;
    // The first job takes the oldest quarter. Its parts are too large to be downloaded whole, so a lookup has to guess.
    write_run(&node, 12, &[300_000; 12]).await;
    let mut request = latest_offset();
    let by_time =
        |partition_index| ListOffsetsPartition { partition_index, timestamp: 1, ..Default::default() };
    request.topics[0].partitions = (0..12).map(by_time).collect();
    let response = node.connect().await.call(&request, 7).await;
    let rows = response.topics[0].partitions.iter().map(|row| (row.error_code, row.offset));
    assert_eq!(Vec::from_iter(rows), [(0, 0); 12]);
    // Only a last search that is left alone asks the bucket itself.
    let cache = node.server.as_ref().unwrap().context().reader().read_cache_stats().unwrap();
    assert!(cache.refused_downloads > 0 && cache.served_bytes >= 11 * 300_000, "{cache:?}");
}

#[tokio::test]
async fn large_uneven_parts_are_read_whole_from_any_offset_with_any_cache() {
    let sizes: Vec<usize> =
        (0..60).map(|number| if number % 30 < 20 { 400_000 } else { 300 + number }).collect();
    for cache in ["0", "3000000", "268435456"] {
        let cluster = Cluster::new(&[("ottla.tail.max.batches", "239"), (CACHE, cache)]);
        let node = cluster.node().await;
        let topic = write_run(&node, 2, &sizes).await;
        for from in [47, 21, 0] {
            consume(&node, topic, 2, from, &sizes).await;
        }
    }
}

#[tokio::test]
async fn scattered_batches_of_the_tail_are_downloaded_at_once() {
    let cluster = Cluster::new(&[]);
    let node = cluster.node().await;
    let mut peer = node.connect().await;
    let topic = create_partitions(&mut peer).await;
    for _ in 0..10 {
        produce_to(&mut peer, 0, 10).await;
        produce_to(&mut peer, 1, 40_000).await;
    }
    node.gate.close();
    let open = async {
        eventually(async || node.gate.waiting() >= 10).await;
        node.gate.open();
    };
    tokio::join!(consume(&node, topic, 1, 0, &[10; 10]), open);
}

#[tokio::test]
async fn batches_of_older_data_objects_are_downloaded_at_once() {
    let cluster = Cluster::new(&ALWAYS);
    let _leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    let topic = create_partitions(&mut peer).await;
    let first = start_uploads(&replica, &mut peer).await;
    for _ in 0..10 {
        produce_to(&mut peer, 0, 10).await;
    }
    // These take the place of the others in the cache of the newest objects.
    for _ in 0..6 {
        produce_to(&mut peer, 1, 300_000).await;
    }
    let node = cluster.node().await;
    *node.gate.prefix.lock().unwrap() = "data/";
    node.gate.close();
    let open = async {
        eventually(async || node.gate.waiting() >= 10).await;
        node.gate.open();
    };
    let sizes = vec![10; first as usize + 10];
    tokio::join!(consume(&node, topic, 1, first, &sizes), open);
    assert!(node.server.as_ref().unwrap().context().reader().read_cache_stats().unwrap().served_bytes > 0);
}

/// The partition and the offset of each record that a search of the console finds.
async fn search(node: &Node) -> BTreeSet<(i64, i64)> {
    let (_web, address) = start_console(node).await;
    let mut found = BTreeSet::new();
    let mut query = "count=200".to_owned();
    loop {
        let path = format!("/api/v1/topics/{TOPIC}/messages?{}", query.trim_start_matches('?'));
        let response = get(address, &path).await;
        let page: serde_json::Value =
            serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
        for record in page["records"].as_array().unwrap() {
            assert!(
                found.insert((record["partition"].as_i64().unwrap(), record["offset"].as_i64().unwrap()))
            );
        }
        let Some(next) = page["next"].as_str() else { return found };
        query = next.to_owned();
    }
}

fn every_record(partitions: i64, offsets: i64) -> BTreeSet<(i64, i64)> {
    (0..partitions).flat_map(|partition| (0..offsets).map(move |offset| (partition, offset))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_of_the_console_downloads_many_partitions_at_once() {
    let cluster = Cluster::new(&[("ottla.tail.max.batches", "239")]);
    let node = cluster.node().await;
    write_run(&node, 12, &[10_000; 10]).await;
    assert_eq!(search(&node).await, every_record(12, 10));
    // Opening a run takes two requests, and the search has two rounds of downloads.
    let requests = requests(&node);
    assert!((3..=4 * runs(&node).await).contains(&requests), "{requests} requests");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_of_the_console_finds_each_record_of_large_parts_with_any_cache() {
    let sizes: Vec<usize> = (0..60).map(|number| if number % 30 < 10 { 300_000 } else { 300 }).collect();
    for cache in ["0", "1024", "3000000", "268435456"] {
        let cluster = Cluster::new(&[("ottla.tail.max.batches", "239"), (CACHE, cache)]);
        let node = cluster.node().await;
        write_run(&node, 2, &sizes).await;
        assert_eq!(search(&node).await, every_record(2, 60), "with a cache of {cache} bytes");
    }
}
