//! Measures a store with the sizes and the concurrency of the log. No broker on it can be faster.

use crate::client::Client;
use bytes::Bytes;
use std::io;
use std::time::Duration;

const OBJECTS: usize = 64;
const LARGE_BYTES: usize = 4 << 20;

/// The speed of creates.
#[derive(Clone, Copy, Debug)]
pub struct Speed {
    /// The median for 1 KiB, one at a time.
    pub put: Duration,
    /// With eight objects of 4 MiB in flight.
    pub bytes_per_second: f64,
}

impl Speed {
    /// Writes and deletes objects below `probe/`.
    ///
    /// # Errors
    /// A request fails for ten seconds.
    pub fn measure(client: &Client) -> io::Result<Speed> {
        let (put, _) = write(&Client { parallelism: 1, ..client.clone() }, 1 << 10)?;
        let (_, total) = write(&Client { parallelism: 8, ..client.clone() }, LARGE_BYTES)?;
        Ok(Speed { put, bytes_per_second: (OBJECTS * LARGE_BYTES) as f64 / total.as_secs_f64() })
    }
}

/// Returns the median duration of a create, and the duration of all.
fn write(client: &Client, size: usize) -> io::Result<(Duration, Duration)> {
    let keys: Vec<String> = (0..OBJECTS).map(|_| format!("probe/{:016x}", fastrand::u64(..))).collect();
    let (body, begun) = (Bytes::from(vec![1; size]), client.clock.now());
    let durations = client.in_parallel(&keys, |key| {
        let begun = client.clock.now();
        client.retry(|bucket| bucket.create(key, &body)).map(|_| client.clock.now() - begun)
    });
    let total = client.clock.now() - begun;
    client.retry(|bucket| bucket.delete(&keys))?;
    Ok((*durations?.select_nth_unstable(OBJECTS / 2).1, total))
}
