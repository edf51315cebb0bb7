//! Producers send as fast as they may while the bucket is slow. The lag of the WAL's copy is measured outside the
//! broker: each record carries the time at which it was sent, and the check looks for it in the bundles.

use super::case::Case;
use super::requests::{self, LIMIT, PRODUCE_VERSION};
use crate::launch::Storage;
use ottla_client::BlockingConnection;
use ottla_test_support::s3::{self, Store};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

const MAX_LAG: Duration = Duration::from_secs(10);
const LOAD_TIME: Duration = Duration::from_secs(40);
const PRODUCERS: usize = 8;
/// Batches of this size go through the WAL.
const RECORD_BYTES: usize = 25_000;
const STAMP: &str = "sent at millisecond ";
const STAMP_DIGITS: usize = 8;
/// Uploads take turns on a shared link in pieces of this size.
const PIECE_BYTES: usize = 32 << 10;

/// Each upload carries 1.5 MB/s, so the producers reach twice that only if several run at once.
pub(super) fn slow_uploads(case: &mut Case) -> Result<(), String> {
    check(case, 3e6, |bytes| sleep(Duration::from_secs_f64(bytes as f64 / 1.5e6)))
}

/// All uploads share 2 MB/s, so only throttling keeps the copy close.
pub(super) fn slow_bucket(case: &mut Case) -> Result<(), String> {
    let busy_until = Mutex::new(Instant::now());
    check(case, 1e6, move |bytes| {
        for _ in 0..bytes / PIECE_BYTES {
            let mut end = busy_until.lock().unwrap_or_else(PoisonError::into_inner);
            *end = Instant::now().max(*end) + Duration::from_secs_f64(PIECE_BYTES as f64 / 2e6);
            let pause = end.saturating_duration_since(Instant::now());
            drop(end);
            sleep(pause);
        }
    })
}

/// `transfer` takes as long as an upload of so many bytes.
fn check(
    case: &mut Case,
    min_bytes_per_second: f64,
    transfer: impl Fn(usize) + Send + Sync + 'static,
) -> Result<(), String> {
    let store = Arc::<Store>::default();
    let served = Arc::clone(&store);
    let address = s3::serve(move |request| {
        transfer(request.body.len());
        served.answer(&request)
    });
    let port = address.map_err(|error| format!("cannot start the store: {error}"))?.port();
    case.deployment.nodes[0].storage = Storage::Bucket(port);
    case.start()?;

    let node = case.deployment.nodes[0].address();
    let begun = Instant::now();
    let producers = Vec::from_iter((0..PRODUCERS).map(|_| std::thread::spawn(move || produce(node, begun))));
    let mut copied_until = Duration::ZERO;
    let mut lag = Duration::ZERO;
    while begun.elapsed() < LOAD_TIME {
        sleep(Duration::from_millis(100));
        lag = lag.max(begun.elapsed() - copied_until);
        copied_until = newest_stamp(&store).unwrap_or(copied_until);
    }
    let mut bytes = 0;
    for producer in producers {
        bytes += producer.join().map_err(|_| "a producer has panicked")??;
    }
    let rate = bytes as f64 / LOAD_TIME.as_secs_f64();
    let result = format!("at {:.1} MB/s, the copy is at most {lag:.1?} behind", rate / 1e6);
    if lag > MAX_LAG || rate < min_bytes_per_second {
        return Err(format!("{result}; the limits are {} MB/s and {MAX_LAG:?}", min_bytes_per_second / 1e6));
    }
    println!("wal: {result}");
    Ok(())
}

/// Returns the acknowledged bytes.
fn produce(node: SocketAddr, begun: Instant) -> Result<usize, String> {
    let mut connection = BlockingConnection::open(node, "xtask", LIMIT).map_err(|error| error.to_string())?;
    let padding = " ".repeat(RECORD_BYTES);
    let mut bytes = 0;
    while begun.elapsed() < LOAD_TIME {
        let value = format!("{padding}{STAMP}{:0STAMP_DIGITS$}", begun.elapsed().as_millis());
        let response = connection.call(&requests::produce_request(&value)?, PRODUCE_VERSION);
        let response = response.map_err(|error| error.to_string())?;
        requests::acknowledged_offset(&response)
            .ok_or_else(|| format!("a record is refused: {response:?}"))?;
        bytes += value.len();
    }
    Ok(bytes)
}

/// When the last record of the newest bundle was sent.
fn newest_stamp(store: &Store) -> Option<Duration> {
    let bundle = store.objects().iter().rfind(|(key, _)| key.contains("/bundle/"))?.1.clone();
    let stamp =
        bundle.windows(STAMP.len() + STAMP_DIGITS).rfind(|bytes| bytes.starts_with(STAMP.as_bytes()))?;
    Some(Duration::from_millis(str::from_utf8(&stamp[STAMP.len()..]).ok()?.parse().ok()?))
}
