//! Warns at a start about listeners at which no client can log in, because they have only SCRAM and there is no user.

use crate::config::{Config, Storage};
use ottla_broker::ListenerConfig;
use ottla_broker::host::Host;
use ottla_core::Shard;
use ottla_core::config::{Settings, list_items};
use std::collections::BTreeSet;

pub(super) fn warn_if_missing(config: &Config, settings: &Settings, host: &Host) {
    // The start refuses listeners that are not legal when it binds them.
    let listeners = ListenerConfig::all(settings, &config.listen).unwrap_or_default();
    for listener in listeners.iter().filter(|listener| listener.protocol.has_sasl()) {
        let enabled = settings.value_for(&listener.name, None, "sasl.enabled.mechanisms").unwrap_or_default();
        let mechanisms: Vec<&str> = list_items(&enabled).collect();
        let Some(first) =
            mechanisms.first().filter(|_| mechanisms.iter().all(|name| name.starts_with("SCRAM-")))
        else {
            continue;
        };
        if mechanisms_of_users(host).is_some_and(|used| !mechanisms.iter().any(|name| used.contains(name))) {
            tracing::warn!(
                listener = listener.name,
                "no client can log in at this listener, because no user has a password for {}: {}",
                mechanisms.join(" or "),
                advice(config, first)
            );
        }
    }
}

/// None if the host has ended already.
fn mechanisms_of_users(host: &Host) -> Option<BTreeSet<&'static str>> {
    let of_users = |shard: &Shard| {
        shard.users().all().flat_map(|(_, credentials)| credentials.keys().map(|one| one.name())).collect()
    };
    let look = || {
        let runtime = tokio::runtime::Builder::new_current_thread().build().ok()?;
        runtime.block_on(host.peek(move |shard, _, _| of_users(shard))).ok()
    };
    // The caller may be inside another runtime.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, look);
        let thread =
            thread.inspect_err(|error| tracing::warn!(%error, "cannot start a thread to look for users"));
        thread.ok()?.join().ok()?
    })
}

fn advice(config: &Config, mechanism: &str) -> String {
    let endpoint =
        config.bucket_endpoint.as_ref().map_or_else(String::new, |url| format!(" --bucket-endpoint {url}"));
    let (stopped, place) = match (&config.storage, &config.bucket) {
        (Storage::Memory, _) => {
            return "add one with `ottla user add` through another listener, or enable PLAIN too".to_owned();
        }
        (_, Some(url)) if !config.archive => ("all nodes", format!("--bucket {url}{endpoint}")),
        (Storage::Folder(folder), Some(url)) => {
            ("the broker", format!("--data {} --archive --bucket {url}{endpoint}", folder.display()))
        }
        (Storage::Folder(folder), None) => ("the broker", format!("--data {}", folder.display())),
    };
    format!("stop {stopped} and run `ottla user add NAME --mechanism {mechanism} {place}`")
}
