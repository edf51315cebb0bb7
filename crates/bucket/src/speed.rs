//! Measures a store with the sizes and the concurrency of the log. No broker on it can be faster.

use crate::client::Client;
use crate::scratch;
use bytes::Bytes;
use std::io;
use std::time::Duration;

const OBJECTS: usize = 64;
const LARGE_BYTES: usize = 4 << 20;
/// For each size, no create begins later than this.
const TIME_LIMIT: Duration = Duration::from_secs(15);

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
        let (small, _) = write(&Client { parallelism: 1, ..client.clone() }, 1 << 10)?;
        let (large, total) = write(&Client { parallelism: 8, ..client.clone() }, LARGE_BYTES)?;
        Ok(Speed {
            put: small.get(small.len() / 2).copied().unwrap_or(TIME_LIMIT),
            bytes_per_second: (large.len() * LARGE_BYTES) as f64 / total.as_secs_f64(),
        })
    }
}

/// Returns the sorted durations of the creates, and the duration of all.
fn write(client: &Client, size: usize) -> io::Result<(Vec<Duration>, Duration)> {
    let folder = scratch::new_folder();
    let keys: Vec<String> = (0..OBJECTS).map(|number| format!("{folder}{number}")).collect();
    let body = Bytes::from(vec![1; size]);
    let first = client.clock.now();
    let durations = client.in_parallel(&keys, |key| match client.clock.now() {
        begun if begun - first >= TIME_LIMIT => Ok(None),
        begun => client.retry(|bucket| bucket.create(key, &body)).map(|_| Some(client.clock.now() - begun)),
    });
    let total = client.clock.now() - first;
    scratch::delete(client, &folder, &keys)?;
    let mut durations: Vec<Duration> = durations?.into_iter().flatten().collect();
    durations.sort_unstable();
    Ok((durations, total))
}
