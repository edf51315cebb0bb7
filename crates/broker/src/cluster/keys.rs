//! Keeps a node's [keyring](crate::peers::keyring) in step with the bucket: publishes its key, lists those of the other
//! nodes, and, on the leader, deletes those of departed nodes (C-52).

use super::monitor::Monitor;
use crate::peers::keyring::Keyring;
use crate::security::crypto::KeyId;
use crate::timing::KEY_ABANDONED_AFTER;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::pending;
use std::io;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause after each listing. It bounds the requests that strangers can cause by presenting unknown keys.
const MIN_INTERVAL: Duration = Duration::from_millis(250);
/// How long a deleted key can remain trusted.
const MAX_INTERVAL: Duration = Duration::from_secs(60);

/// Runs until it is dropped.
pub(super) async fn keep_current(monitor: &Monitor) -> Infallible {
    let Some(keyring) = monitor.key.keyring() else { match pending::<Infallible>().await {} };
    let is_leader = monitor.host.replica().is_none();
    let mut nodes = monitor.host.cluster().nodes();
    let role_begun = Instant::now();
    loop {
        // A deposed leader hears from no node, and would take all keys for abandoned.
        if is_leader && role_begun.elapsed() >= KEY_ABANDONED_AFTER && monitor.reader.holds_lease() {
            remove(monitor, keyring.unused_for(KEY_ABANDONED_AFTER)).await;
        }
        nodes.mark_unchanged();
        let begun = Instant::now();
        keyring.update(begun, list_and_publish(monitor, keyring).await);
        sleep(MIN_INTERVAL).await;
        tokio::select! {
            biased;
            () = keyring.until_listing_is_wanted() => {}
            // A replica learns a new node's key at once, so that a takeover need not wait for the bucket.
            Ok(()) = nodes.changed(), if !is_leader => {}
            () = sleep(MAX_INTERVAL - MIN_INTERVAL) => {}
        }
    }
}

async fn list_and_publish(monitor: &Monitor, keyring: &Keyring) -> io::Result<BTreeSet<KeyId>> {
    let mut listing = monitor.ask_bucket(|board| board.node_keys().list()).await?;
    if let Some(own) = keyring.key_to_publish(&listing)? {
        listing.insert(own.clone());
        let owner = format!("{}:{}", monitor.address.host, monitor.address.port);
        monitor.ask_bucket(move |board| board.node_keys().publish(&own, owner)).await?;
    }
    Ok(listing)
}

async fn remove(monitor: &Monitor, abandoned: Vec<KeyId>) {
    if !abandoned.is_empty() {
        // If this fails, they show up again in the next listing.
        let _ = monitor.ask_bucket(move |board| board.node_keys().remove(&abandoned)).await;
    }
}
