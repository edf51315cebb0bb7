//! The first SCRAM users: a start creates those of the configuration, and warns about listeners at which no client can
//! log in because there is none.

use crate::config::{Config, Storage};
use crate::error::StartError;
use bytes::Bytes;
use ottla_auth::scram::{Credential, Mechanism, SALT_RANDOM_BYTES, salt};
use ottla_auth::secret::Secret;
use ottla_broker::ListenerConfig;
use ottla_broker::host::Host;
use ottla_core::Shard;
use ottla_core::config::{Settings, list_items};
use ottla_core::users::{AlterScram, ScramChange};
use ottla_text::{shell_flag, shell_word};
use ottla_types::record::{ScramCredential, ScramMechanism};
use std::collections::BTreeSet;

/// Rounds of hashing: the default of Kafka's tools.
const ITERATIONS: u32 = 4096;

pub(super) fn create_if_missing(config: &Config, host: &Host) -> Result<(), StartError> {
    if config.first_users.is_empty() || !mechanisms_of_users(host).is_some_and(|used| used.is_empty()) {
        return Ok(());
    }
    let mut changes = Vec::new();
    for (name, password) in &config.first_users {
        for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
            let password = Secret::new(password.as_str());
            changes.push(ScramChange::Store(credential(name, mechanism, &password, ITERATIONS)?));
        }
    }
    match block_on(host.submit(AlterScram { changes })) {
        Some(Ok(results)) if results.iter().all(Result::is_ok) => {
            tracing::info!(
                users = ?config.first_users.keys(),
                "created the initial SCRAM users"
            );
        }
        results => tracing::warn!(?results, "cannot create the initial SCRAM users"),
    }
    Ok(())
}

/// What is stored of a password, with a random salt.
pub(crate) fn credential(
    user: &str,
    mechanism: Mechanism,
    password: &Secret,
    iterations: u32,
) -> Result<ScramCredential, StartError> {
    let keys = Credential::from_password(
        mechanism,
        password,
        salt(super::random::<SALT_RANDOM_BYTES>()?),
        iterations,
    );
    Ok(ScramCredential {
        user: user.to_owned(),
        mechanism: match mechanism {
            Mechanism::Sha256 => ScramMechanism::Sha256,
            Mechanism::Sha512 => ScramMechanism::Sha512,
        },
        salt: keys.salt.into(),
        iterations: i32::try_from(iterations).unwrap_or(i32::MAX),
        stored_key: Bytes::from_owner(keys.stored_key),
        server_key: Bytes::from_owner(keys.server_key),
    })
}

pub(super) fn warn_if_missing(config: &Config, settings: &Settings, host: &Host) {
    // The start refuses listeners that are not legal when it binds them.
    let listeners = ListenerConfig::all(settings, &config.listen).unwrap_or_default();
    for listener in listeners.iter().filter(|listener| listener.protocol.has_sasl()) {
        let enabled = settings.value_for(&listener.name, None, "sasl.enabled.mechanisms").unwrap_or_default();
        let mechanisms: Vec<&str> = list_items(&enabled).filter(|name| *name != "GSSAPI").collect();
        let Some(first) =
            mechanisms.first().filter(|_| mechanisms.iter().all(|name| name.starts_with("SCRAM-")))
        else {
            continue;
        };
        if mechanisms_of_users(host).is_some_and(|used| !mechanisms.iter().any(|name| used.contains(name))) {
            tracing::warn!(
                listener = listener.name,
                "no client can log in on this listener, because no user has a password for {}: {}",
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
    block_on(host.peek(move |shard, _, _| of_users(shard)))?.ok()
}

fn block_on<T: Send>(work: impl Future<Output = T> + Send) -> Option<T> {
    let look =
        || Some(tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?.block_on(work));
    // The caller may be inside another runtime.
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, look);
        let thread =
            thread.inspect_err(|error| tracing::warn!(%error, "cannot start a thread to check for users"));
        thread.ok()?.join().ok()?
    })
}

fn advice(config: &Config, mechanism: &str) -> String {
    let flag = |name: &str, value: &Option<String>| shell_flag(name, value.as_deref());
    let endpoint = flag("bucket-endpoint", &config.bucket_endpoint);
    let wal = flag("wal", &config.wal) + &flag("wal-endpoint", &config.wal_endpoint);
    let (stopped, place) = match (&config.storage, config.bucket.as_ref().map(shell_word)) {
        (Storage::Memory, _) => {
            return "add one with `ottla user add` through another listener, or also enable PLAIN".to_owned();
        }
        (_, Some(url)) if !config.archive => ("all nodes", format!("--bucket {url}{endpoint}{wal}")),
        (Storage::Folder(folder), Some(url)) => (
            "the broker",
            format!("--data {} --archive --bucket {url}{endpoint}", shell_word(folder.display())),
        ),
        (Storage::Folder(folder), None) => ("the broker", format!("--data {}", shell_word(folder.display()))),
    };
    format!("stop {stopped} and run `ottla user add NAME --mechanism {mechanism} {place}`")
}
