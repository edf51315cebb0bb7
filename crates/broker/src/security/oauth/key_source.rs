//! The key set of a listener: read from its endpoint at start, and again from time to time, when a file changes,
//! and when a token names a key that is not known (S-155, S-156, S-159, S-161). A set that cannot be read leaves the
//! one before in force.

use super::endpoint::Endpoint;
use ottla_auth::jwt::{KeySet, KeySetError};
use ottla_sync::{Condvar, Mutex, MutexGuard, RwLock};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant, SystemTime};
use tokio::sync::watch;

/// How often a file is looked at.
const FILE_INTERVAL: Duration = Duration::from_secs(10);
/// Unknown keys lead to one request in this time, also if several clients name them (S-159).
const DEMAND_PAUSE: Duration = Duration::from_secs(5);
/// How long a login waits for the keys. Java clients give up on a connection after ten seconds.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(8);

/// The keys of those who sign tokens, which a thread keeps up to date until this is dropped.
#[derive(Debug)]
pub(super) struct KeySource {
    shared: Arc<KeyState>,
}

#[derive(Debug)]
struct KeyState {
    endpoint: Endpoint,
    refresh: Duration,
    retry: Duration,
    retry_most: Duration,
    keys: RwLock<Arc<KeySet>>,
    wanted: Mutex<Requests>,
    woken: Condvar,
    last_read: watch::Sender<LastRead>,
}

/// The outcome of the latest attempt to read the keys.
#[derive(Debug, Default)]
struct LastRead {
    began: Option<Instant>,
    /// Why the endpoint gave no key set.
    failure: Option<String>,
    /// Whether this attempt or an earlier one got a key set.
    is_loaded: bool,
}

#[derive(Debug, Default)]
struct Requests {
    stop: bool,
    refresh: bool,
    demanded: Option<Instant>,
}

/// What tells whether a file has changed.
type Stamp = Option<(Option<SystemTime>, u64, u64)>;

impl KeySource {
    /// Reads the key set and starts the thread. An address that does not answer now may answer later.
    ///
    /// # Errors
    /// The address is not allowed, the file cannot be used, or the settings are not legal.
    pub(super) fn start(url: &str, value: &dyn Fn(&str) -> String) -> Result<KeySource, String> {
        let millis = |key: &str| Duration::from_millis(value(key).parse().unwrap_or(1000).max(1));
        let endpoint = Endpoint::of(url, value)?;
        let shared = Arc::new(KeyState {
            refresh: millis("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
            retry: millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
            retry_most: millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
            keys: RwLock::default(),
            wanted: Mutex::default(),
            woken: Condvar::new(),
            last_read: watch::Sender::default(),
            endpoint,
        });
        // Taken before the read, so that a change during the read is noticed.
        let stamp = stamp_of(&shared.endpoint);
        let read = shared.read();
        if let (Err(why), Endpoint::File(_)) = (&read, &shared.endpoint) {
            return Err(why.clone());
        }
        let is_read = read.is_ok();
        let of_thread = Arc::clone(&shared);
        let thread = thread::Builder::new().name("ottla-jwks".to_owned());
        let started = thread.spawn(move || of_thread.keep_up_to_date(is_read, stamp));
        started
            .map_err(|error| format!("cannot start a thread to refresh the token signing keys: {error}"))?;
        Ok(KeySource { shared })
    }

    /// The keys as they were read last.
    pub(super) fn current(&self) -> Arc<KeySet> {
        Arc::clone(&self.shared.keys.read())
    }

    /// Fails with the reason if no key set has been read yet.
    pub(super) fn check_loaded(&self) -> Result<(), String> {
        let last = self.shared.last_read.borrow();
        last.failure.clone().filter(|_| !last.is_loaded).map_or(Ok(()), Err)
    }

    /// Waits for a read of the keys that begins after this call. An earlier one could miss a key that is new.
    ///
    /// # Errors
    /// The read fails, or takes too long.
    pub(super) async fn refresh(&self) -> Result<(), String> {
        let asked = Instant::now();
        self.shared.wanted().refresh = true;
        self.shared.woken.notify_all();
        let mut reads = self.shared.last_read.subscribe();
        match tokio::time::timeout(REFRESH_TIMEOUT, reads.wait_for(|last| last.began >= Some(asked))).await {
            Ok(Ok(last)) => last.failure.clone().map_or(Ok(()), Err),
            _ => Err(format!("{} did not send the token signing keys in time", self.shared.endpoint.name())),
        }
    }
}

impl Drop for KeySource {
    fn drop(&mut self) {
        self.shared.wanted().stop = true;
        self.shared.woken.notify_all();
    }
}

impl KeyState {
    fn wanted(&self) -> MutexGuard<'_, Requests> {
        self.wanted.lock()
    }

    fn keep_up_to_date(&self, mut is_read: bool, mut stamp: Stamp) {
        let mut retry = self.retry;
        let mut read_at = Instant::now();
        loop {
            let pause = match &self.endpoint {
                Endpoint::File(_) => FILE_INTERVAL.min(self.refresh),
                Endpoint::Url(..) if is_read => self.refresh.saturating_sub(read_at.elapsed()),
                Endpoint::Url(..) => retry,
            };
            let Some(is_demanded) = self.wait(pause) else { return };
            let now = stamp_of(&self.endpoint);
            let is_unchanged = matches!(self.endpoint, Endpoint::File(_)) && now == stamp;
            let is_due = is_demanded || !is_read || read_at.elapsed() >= self.refresh;
            if is_unchanged && !is_due {
                continue;
            }
            stamp = now;
            is_read = self.read().is_ok();
            retry = if is_read { self.retry } else { (retry * 2).min(self.retry_most) };
            read_at = Instant::now();
        }
    }

    /// Waits for this long, or until keys are demanded, which is returned. None at the end.
    fn wait(&self, pause: Duration) -> Option<bool> {
        let idle = |wanted: &mut Requests| !wanted.stop && !wanted.refresh;
        let (mut wanted, _) = self.woken.wait_timeout_while(self.wanted(), pause, idle);
        if wanted.refresh {
            let rest =
                wanted.demanded.map_or(Duration::ZERO, |last| DEMAND_PAUSE.saturating_sub(last.elapsed()));
            (wanted, _) = self.woken.wait_timeout_while(wanted, rest, |wanted| !wanted.stop);
            wanted.demanded = Some(Instant::now());
        }
        if wanted.stop { None } else { Some(std::mem::take(&mut wanted.refresh)) }
    }

    /// Reads the keys. If there is no key set, the previous keys stay in force. A key set without usable keys
    /// revokes them (S-161).
    fn read(&self) -> Result<(), String> {
        let began = Some(Instant::now());
        let parsed = self.endpoint.read().map(|text| KeySet::parse(&text));
        let revokes_all = matches!(parsed, Ok(Err(KeySetError::NoKey(_))));
        let from = self.endpoint.name();
        let result = match parsed.and_then(|keys| keys.map_err(|error| error.to_string())) {
            Ok(keys) => {
                tracing::info!(from, keys = keys.len(), "token signing keys loaded");
                *self.keys.write() = Arc::new(keys);
                Ok(())
            }
            Err(why) => Err(format!("cannot read the token signing keys from {from}: {why}")),
        };
        if let Err(why) = &result {
            let consequence = if revokes_all {
                *self.keys.write() = Arc::default();
                "all tokens are rejected"
            } else if self.last_read.borrow().is_loaded {
                "the previous keys remain in effect"
            } else {
                "the broker is not ready until it has them"
            };
            tracing::error!("{why}; {consequence}");
        }
        let failure = result.clone().err().filter(|_| !revokes_all);
        self.last_read.send_modify(|last| {
            *last = LastRead { began, is_loaded: last.is_loaded || failure.is_none(), failure };
        });
        result
    }
}

fn stamp_of(endpoint: &Endpoint) -> Stamp {
    let Endpoint::File(path) = endpoint else { return None };
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.modified().ok(), metadata.len(), metadata.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = r#"{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}"#;

    #[tokio::test]
    async fn s_161_a_set_that_cannot_be_read_leaves_the_one_before() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.json");
        let write = |keys: &str| fs::write(&path, format!(r#"{{"keys":[{keys}]}}"#)).unwrap();
        write(KEY);
        let source =
            KeySource::start(&format!("file://{}", path.display()), &|_| "3600000".to_owned()).unwrap();
        assert_eq!(source.current().len(), 1);
        write("not JSON");
        assert!(source.shared.read().is_err());
        assert_eq!(source.current().len(), 1);
        write("");
        assert!(source.shared.read().is_err());
        assert!(source.current().is_empty(), "the last key was revoked");
        write(&format!("{KEY},{KEY}"));
        source.refresh().await.unwrap();
        assert_eq!(source.current().len(), 2);
    }
}
