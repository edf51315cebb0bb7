//! Older records come from the bucket through the read cache, in a cluster and in an archive.

use crate::storage::monitoring::get;
use crate::storage::world::{World, wait_until};
use ottla_test_support::s3::Response;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

fn metric(address: SocketAddr, name: &str) -> f64 {
    let page = get(TcpStream::connect(address).unwrap(), "/metrics").unwrap();
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok()).unwrap()
}

#[test]
fn a_backlog_is_read_whole_from_a_store_that_throttles() {
    const REFUSALS: u64 = 4;
    for place in ["--bucket s3://events/s", "--bucket s3://events/s --archive --data data"] {
        let refusals = Arc::new(AtomicU64::new(0));
        let remaining = Arc::clone(&refusals);
        let world = World::with_store(move |request, store| {
            let reads_a_run = request.operation() == "GetObject" && request.key.contains("/run/");
            if reads_a_run && remaining.try_update(Relaxed, Relaxed, |count| count.checked_sub(1)).is_ok() {
                return Response::error(503, "SlowDown");
            }
            store.answer(&request)
        });
        let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let broker = world.serve(&format!("{place} --metrics {address} --set ottla.tail.max.batches=8"));
        let mut records = String::new();
        for number in 0..6 {
            let record = format!("{}\n", number.to_string().repeat(10_000));
            world.out(&format!("produce t -b {}", broker.address), &record);
            records += &record;
        }
        wait_until("the tail was flushed", || metric(address, "ottla_runs") > 0.0);
        refusals.store(REFUSALS, Relaxed);
        assert!(
            world.out(&format!("consume t --exit-at-end -b {}", broker.address), "") == records,
            "{place}"
        );
        assert_eq!(metric(address, "ottla_bucket_throttled_requests_total"), REFUSALS as f64, "{place}");
        assert!(metric(address, "ottla_read_cache_downloaded_bytes_total") > 0.0, "{place}");
    }
}
