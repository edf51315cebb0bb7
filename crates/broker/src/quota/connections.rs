//! The limits of connections that the configuration sets: how many may be open, and how fast they are accepted (S-15,
//!

use super::meter::{Rate, Windows};
use crate::observe::metrics::Metrics;
use crate::observe::reached_limits::Limit;
use ottla_core::config::{Settings, connections_of_addresses};
use ottla_sync::{Mutex, RwLock};
use rustix::process::{Resource, getrlimit};
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::time::Instant;

/// How many connections are open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenCounts {
    /// On all listeners.
    pub(crate) all: usize,
    /// On the listener that accepted the new one.
    pub(crate) of_listener: usize,
    /// From the address of the new one.
    pub(crate) of_address: usize,
}

/// What becomes of a connection that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// It is served.
    Served,
    /// It is closed at once. The text gives the reason and goes to the log.
    Rejected(String),
    /// It is held for this long without being read, and then closed.
    Held(Duration),
}

/// The connection limits, and the meters for the connection rate.
#[derive(Debug)]
pub(crate) struct ConnectionLimits {
    configured: RwLock<Arc<Configured>>,
    /// Keyed by listener name. The `None` entry covers all listeners together.
    rates: Mutex<HashMap<Option<String>, Rate>>,
    begun: Instant,
    forwarded: Arc<AtomicUsize>,
}

/// Counts a connection between two nodes that carries the requests of a client, until it is dropped.
#[derive(Debug)]
pub(crate) struct ForwardedConnection(Arc<AtomicUsize>);

impl Drop for ForwardedConnection {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

#[derive(Debug)]
struct Configured {
    settings: Settings,
    max_by_open_files: usize,
    of_addresses: BTreeMap<IpAddr, usize>,
    windows: Windows,
}

impl ConnectionLimits {
    pub(crate) fn new(settings: &Settings) -> ConnectionLimits {
        let configured = RwLock::new(Arc::new(Configured::of(settings)));
        ConnectionLimits {
            configured,
            rates: Mutex::default(),
            begun: Instant::now(),
            forwarded: Arc::default(),
        }
    }

    /// Takes new settings.
    pub(crate) fn configure(&self, settings: &Settings) {
        *self.configured.write() = Arc::new(Configured::of(settings));
    }

    /// Admits or rejects a new connection based on how many are open: in total, on its listener, and from its address.
    pub(crate) fn admit(&self, listener: &str, address: IpAddr, open: OpenCounts) -> Admission {
        let configured = self.configured();
        let most = configured.number(None, "max.connections");
        if open.all >= most {
            return Admission::Rejected(format!("max.connections ({most}) has been reached"));
        }
        if open.all + self.forwarded() >= configured.max_by_open_files {
            return Admission::Rejected(format!(
                "{} connections are open, which is all that the open file limit allows; raise the hard limit",
                open.all + self.forwarded()
            ));
        }
        let most = configured.number(Some(listener), "max.connections");
        if open.of_listener >= most {
            return Admission::Rejected(format!(
                "max.connections ({most}) has been reached on listener {listener}"
            ));
        }
        let own = configured.of_addresses.get(&address.to_canonical()).copied();
        let most = own.unwrap_or_else(|| configured.number(None, "max.connections.per.ip"));
        if open.of_address >= most {
            return Admission::Rejected(format!(
                "max.connections.per.ip ({most}) has been reached for this address"
            ));
        }
        Admission::Served
    }

    /// Admits or rejects a forwarded connection, at either end. A quarter of the file descriptors is kept for the
    /// node's own clients, so that producers on replicas cannot lock all consumer groups out of the leader.
    pub(crate) fn admit_forwarded(&self, metrics: &Metrics) -> Option<ForwardedConnection> {
        let configured = self.configured();
        let others = self.forwarded.fetch_add(1, Relaxed);
        let counted = ForwardedConnection(Arc::clone(&self.forwarded));
        let clients = metrics.accepted.get().saturating_sub(metrics.closed.get()) as usize;
        let files = configured.max_by_open_files;
        let limit = if others + clients.max(files / 4) >= files {
            Limit::OpenFiles
        } else if others >= configured.number(None, "ottla.cluster.forwarded.connections.max") {
            Limit::ForwardedConnections
        } else {
            return Some(counted);
        };
        metrics.limits.reached(limit, 1);
        None
    }

    pub(crate) fn forwarded(&self) -> usize {
        self.forwarded.load(Relaxed)
    }

    /// Counts an accepted connection, and returns how long its listener should pause before accepting another.
    pub(crate) fn accept_pause(&self, listener: &str) -> Duration {
        let configured = self.configured();
        let now = self.begun.elapsed().as_secs_f64();
        let mut rates = self.rates.lock();
        let mut pause = Duration::ZERO;
        for of in [None, Some(listener)] {
            let limit = configured.number(of, "max.connection.creation.rate");
            if limit >= UNLIMITED {
                continue;
            }
            let rate = rates.entry(of.map(str::to_owned)).or_default();
            rate.record(1.0, configured.windows, now);
            pause = pause.max(rate.throttle(limit as f64, configured.windows, now));
        }
        pause.min(configured.windows.one())
    }

    fn configured(&self) -> Arc<Configured> {
        Arc::clone(&self.configured.read())
    }
}

/// Kafka's default for these limits, which means no limit.
const UNLIMITED: usize = i32::MAX as usize;

/// The file descriptors reserved for the log, runs, the bucket and HTTP, capped at a quarter of the open file limit.
const RESERVED_FILES: u64 = 1024;

fn reserve(open_files: Option<u64>) -> u64 {
    open_files.map_or(RESERVED_FILES, |open_files| RESERVED_FILES.min(open_files / 4))
}

/// The number of file descriptors that client connections may not use.
pub(crate) fn reserved_files() -> usize {
    reserve(getrlimit(Resource::Nofile).current) as usize
}

/// The connections that a limit of open files allows, including forwarded ones.
fn max_connections(open_files: Option<u64>) -> usize {
    open_files.and_then(|files| usize::try_from(files - reserve(open_files)).ok()).unwrap_or(UNLIMITED)
}

impl Configured {
    fn of(settings: &Settings) -> Configured {
        let (count, seconds) = settings.quota_windows;
        let text = settings.value("max.connections.per.ip.overrides").unwrap_or_default();
        Configured {
            settings: settings.clone(),
            max_by_open_files: max_connections(getrlimit(Resource::Nofile).current),
            // An invalid value would have been rejected when it was set.
            of_addresses: connections_of_addresses(&text).unwrap_or_default(),
            windows: Windows { count, seconds: f64::from(seconds) },
        }
    }

    /// The value of a key, for one listener if it is given.
    fn number(&self, listener: Option<&str>, key: &str) -> usize {
        let text = match listener {
            Some(listener) => self.settings.value_for(listener, None, key),
            None => self.settings.value(key),
        };
        text.and_then(|text| text.trim().parse().ok()).unwrap_or(UNLIMITED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(given: &[(&str, &str)]) -> ConnectionLimits {
        let given = given.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        ConnectionLimits::new(&Settings::from_configs(&given).unwrap())
    }

    #[test]
    fn s_15_connections_are_counted_in_all_by_listener_and_by_address() {
        let limits = limits(&[
            ("max.connections", "10"),
            ("listener.name.out.max.connections", "5"),
            ("max.connections.per.ip", "3"),
            ("max.connections.per.ip.overrides", "10.0.0.9:1, ::1:4"),
        ]);
        let served = |listener, address: &str, all, of_listener, of_address| {
            let open = OpenCounts { all, of_listener, of_address };
            matches!(limits.admit(listener, address.parse().unwrap(), open), Admission::Served)
        };
        assert!(served("IN", "10.0.0.1", 9, 9, 2));
        assert!(!served("IN", "10.0.0.1", 10, 9, 2));
        assert!(!served("OUT", "10.0.0.1", 9, 5, 2));
        assert!(served("OUT", "10.0.0.1", 9, 4, 2));
        assert!(!served("IN", "10.0.0.1", 9, 9, 3));
        assert!(!served("IN", "10.0.0.9", 9, 9, 1));
        assert!(!served("IN", "::ffff:10.0.0.9", 9, 9, 1));
        assert!(served("IN", "::1", 9, 9, 3));
    }

    #[tokio::test(start_paused = true)]
    async fn q_28_a_listener_pauses_when_connections_come_too_fast() {
        let limits = limits(&[
            ("max.connection.creation.rate", "2"),
            ("listener.name.out.max.connection.creation.rate", "1"),
        ]);
        // Each limit allows a burst of ten seconds' worth of connections.
        for _ in 0..10 {
            assert_eq!(limits.accept_pause("OUT"), Duration::ZERO);
        }
        assert_eq!(limits.accept_pause("OUT"), Duration::from_secs(1));
        for _ in 11..20 {
            assert_eq!(limits.accept_pause("IN"), Duration::ZERO);
        }
        assert!(limits.accept_pause("IN") > Duration::from_millis(400));
    }
}
