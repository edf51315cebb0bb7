//! Checks that a store has the guarantees on which the log depends (C-34). Several compatible stores have accepted
//! `If-None-Match` without making it atomic, so the probe lets writers race.

use crate::bucket::{Creation, Properties};
use crate::client::Client;
use bytes::Bytes;
use std::io::{self, ErrorKind};
use std::time::{Duration, SystemTime};

/// C-21.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(30);
const BODY_SIZES: [usize; 2] = [64, 1 << 20];
const DELETION_ATTEMPTS: usize = 4;

/// How thoroughly a store is checked.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// The number of races, alternately with 64 bytes and 1 MiB.
    pub rounds: usize,
    /// The number of writers in each race.
    pub writers: u8,
}

/// Why a store cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// A request failed.
    #[error("{} ({})", advice(.0), .0)]
    Request(#[from] io::Error),
    /// The store lacks a guarantee.
    #[error("{0}; Ottla could lose acknowledged records on this store: upgrade it, or choose another")]
    Guarantee(String),
    /// A setting of the bucket or of this machine is wrong.
    #[error("{0}")]
    Setting(String),
}

fn advice(error: &io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::NotFound => "the bucket does not exist: create it, or correct its name",
        ErrorKind::PermissionDenied => {
            "access is denied: check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and the rights to put, get, list and delete"
        }
        _ => {
            "the store cannot be used: check --bucket-endpoint and AWS_REGION, and that there are credentials"
        }
    }
}

impl Probe {
    /// The probe at each start of a broker.
    pub const SHORT: Probe = Probe { rounds: 2, writers: 8 };
    /// The probe of `ottla bucket probe`.
    pub const FULL: Probe = Probe { rounds: 20, writers: 32 };

    /// Writes and deletes objects below `probe/`. The writers use `client` and the `other_endpoints` in turn.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn run(self, client: &Client, other_endpoints: &[Client]) -> Result<Properties, ProbeError> {
        let folder = format!("probe/{:016x}/", fastrand::u64(..));
        let keys: Vec<String> = (0..=self.rounds).map(|round| format!("{folder}{round}")).collect();
        let first = create(client, &keys[0], &Bytes::from_static(b"0123456789"));
        // A wrong clock also makes signatures invalid.
        check_clock(&client.bucket.properties())?;
        first?;
        let endpoints: Vec<&Client> = std::iter::once(client).chain(other_endpoints).collect();
        let mut races = keys[1..].iter().zip(BODY_SIZES.into_iter().cycle());
        let result = check_object(client, &folder, &keys[0])
            .and_then(|()| races.try_for_each(|(key, size)| self.race(&endpoints, key, size)));
        let deleted = client.retry(|bucket| bucket.delete(&keys));
        result?;
        deleted?;
        Ok(client.bucket.properties())
    }

    fn race(self, endpoints: &[&Client], key: &str, size: usize) -> Result<(), ProbeError> {
        let bodies = (0..self.writers).map(|writer| Bytes::from(vec![writer; size]));
        let writers: Vec<_> = bodies.zip(endpoints.iter().cycle()).collect();
        let outcomes = endpoints[0].in_parallel(&writers, |(body, endpoint)| create(endpoint, key, body))?;
        // There is no winner if its response was lost.
        let winners: Vec<_> =
            writers.iter().zip(outcomes).filter(|(_, outcome)| *outcome == Creation::Created).collect();
        require(winners.len() <= 1, &format!("{} concurrent creates of one key succeeded", winners.len()))?;
        for (((body, _), _), endpoint) in winners.iter().cycle().zip(endpoints) {
            let found = endpoint.retry(|bucket| bucket.get(key, None))?;
            require(found.as_ref() == Some(body), "a read did not return the object that was created")?;
        }
        Ok(())
    }
}

/// Does not repeat a request that the configuration makes fail.
fn create(client: &Client, key: &str, bytes: &Bytes) -> io::Result<Creation> {
    client.retry(|bucket| match bucket.create(key, bytes) {
        Err(error) if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            Err(error)
        }
        result => Ok(result),
    })?
}

fn check_object(client: &Client, folder: &str, key: &str) -> Result<(), ProbeError> {
    let (other, get) = (Bytes::from_static(b"other"), |range: Option<_>| {
        client.retry(|bucket| bucket.get(key, range.clone()))
    });
    require(client.list(folder, "")?.iter().any(|object| object.key == key), "a new object was not listed")?;
    require(get(Some(3..6))?.as_deref() == Some(b"345"), "a read of a range returned other bytes")?;
    check_settings(&client.bucket.properties())?;
    require(create(client, key, &other)? == Creation::Exists, "a PUT with If-None-Match replaced an object")?;
    check_deletion(client, folder)
}

/// A create or delete that timed out may still take effect later, and a good store then fails an attempt. So each
/// attempt has its own key, and only a store that fails all of them is refused.
fn check_deletion(client: &Client, folder: &str) -> Result<(), ProbeError> {
    let [first, second] = [b"1", b"2"].map(|body| Bytes::from_static(body));
    for attempt in 0..DELETION_ATTEMPTS {
        let keys @ [key] = &[format!("{folder}deleted-{attempt}")];
        create(client, key, &first)?;
        client.retry(|bucket| bucket.delete(keys))?;
        create(client, key, &second)?;
        let found = client.retry(|bucket| bucket.get(key, None))?;
        client.retry(|bucket| bucket.delete(keys))?;
        if found.as_ref() == Some(&second) {
            return Ok(());
        }
    }
    Err(ProbeError::Guarantee("a deleted key could not be created again".to_owned()))
}

fn require(holds: bool, violation: &str) -> Result<(), ProbeError> {
    if holds { Ok(()) } else { Err(ProbeError::Guarantee(violation.to_owned())) }
}

fn check_clock(properties: &Properties) -> Result<(), ProbeError> {
    let skew = properties
        .date
        .map(|date| SystemTime::now().duration_since(date).unwrap_or_else(|ahead| ahead.duration()));
    match skew {
        Some(skew) if skew > MAX_CLOCK_SKEW => Err(ProbeError::Setting(format!(
            "the clock of this machine differs from the store's by {} s: synchronize the clocks",
            skew.as_secs()
        ))),
        _ => Ok(()),
    }
}

/// C-36.
fn check_settings(properties: &Properties) -> Result<(), ProbeError> {
    let why = if properties.expires_objects {
        "a lifecycle rule deletes objects below this prefix: remove it, and limit the data with retention.ms"
    } else if properties.locks_objects {
        "object lock prevents the deletion of objects: choose a bucket without default retention"
    } else {
        return Ok(());
    };
    Err(ProbeError::Setting(why.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::{Flaw, MemoryBucket};

    #[test]
    fn c_34_a_good_store_passes_and_keeps_no_object() {
        let bucket = MemoryBucket::new(1);
        Probe::SHORT.run(&bucket.client(), &[bucket.client()]).unwrap();
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn c_34_a_create_that_takes_effect_late_does_not_fail_a_good_store() {
        let bucket = MemoryBucket::new(1);
        let store = bucket.clone();
        let connection = bucket.connect(move |key| {
            // The first body is there again whenever the probe uses its first key after the deletion.
            if key.ends_with("deleted-0") {
                store.with_objects(|objects| objects.insert(key.to_owned(), Bytes::from_static(b"1")));
            }
        });
        Probe::SHORT.run(&connection.client(), &[]).unwrap();
        assert!(bucket.with_objects(|objects| objects.is_empty()));
    }

    #[test]
    fn c_21_c_34_c_36_each_flaw_is_named() {
        for (flaw, text) in [
            (Flaw::IgnoresCondition, "replaced an object"),
            (Flaw::StaleListing, "not listed"),
            (Flaw::IgnoresOffset, "range"),
            (Flaw::IgnoresDeletes, "deleted key"),
            (Flaw::ExpiresObjects, "lifecycle"),
            (Flaw::WrongClock, "clock"),
        ] {
            let bucket = MemoryBucket::new(1);
            bucket.set_flaw(flaw);
            let error = Probe::SHORT.run(&bucket.client(), &[]).unwrap_err().to_string();
            assert!(error.contains(text), "{flaw:?}: {error}");
        }
    }

    #[test]
    fn c_34_endpoints_that_decide_separately_are_refused() {
        let error =
            Probe::SHORT.run(&MemoryBucket::new(1).client(), &[MemoryBucket::new(2).client()]).unwrap_err();
        assert!(error.to_string().starts_with("2 concurrent creates"), "{error}");
    }
}
