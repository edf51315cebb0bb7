//! The folders below `probe/`, which hold the temporary objects of a probe or a measurement. The name of a folder has
//! its time, so that the objects of a process that was killed can be deleted later.

use crate::bucket::Undeleted;
use crate::client::Client;
use std::io;
use std::time::{Duration, SystemTime};

const ROOT: &str = "probe/";
/// No probe still uses a folder of this age.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
const MAX_KEYS_PER_DELETE: usize = 1000;

pub(crate) fn new_folder() -> String {
    format!("{ROOT}{}-{:016x}/", since_1970().as_secs(), fastrand::u64(..))
}

/// Deletes the keys, then everything else in their folder, and all abandoned folders. A create that has timed out may
/// take effect after the first delete.
pub(crate) fn delete(client: &Client, folder: &str, keys: &[String]) -> io::Result<()> {
    client.retry_transient(|bucket| bucket.delete(keys))?;
    let listed = client.retry_transient(|bucket| bucket.list(ROOT, ""))?.into_iter().map(|object| object.key);
    let remaining: Vec<String> = listed.filter(|key| key.starts_with(folder) || is_abandoned(key)).collect();
    for keys in remaining.chunks(MAX_KEYS_PER_DELETE) {
        // The store has shown that it deletes objects, so a hold on a leftover must not keep a node from starting.
        if let Some(Undeleted { keys, error }) = client.delete_each(keys.to_vec()) {
            tracing::warn!(%error, first = keys.first(), "some objects of a probe could not be deleted");
        }
    }
    Ok(())
}

fn is_abandoned(key: &str) -> bool {
    let seconds = key.strip_prefix(ROOT).and_then(|rest| rest.split_once('-')?.0.parse().ok());
    seconds.is_some_and(|seconds| since_1970().saturating_sub(Duration::from_secs(seconds)) > ABANDONED_AFTER)
}

fn since_1970() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}
