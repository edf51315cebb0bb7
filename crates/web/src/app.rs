//! The state that every handler shares.

use crate::authentication::Authenticator;
use crate::chart::{self, Chart, ChartKind};
use crate::error::HttpError;
use crate::history::{History, Subject};
use crate::outcomes::Outcomes;
use axum::http::StatusCode;
use ottla_broker::Context;
use ottla_broker::host::RoleEnd;
use ottla_broker::registry::Registry;
use std::fmt;
use std::hash::{BuildHasher, Hash, RandomState};
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, LazyLock};
use std::time::{Instant, SystemTime};
use tokio::sync::{Semaphore, watch};

/// The maximum number of threads that decompress, decode and search records or compare schemas at the same time.
const SEARCH_THREADS: usize = 2;

/// When this process first served a broker. It outlasts the roles of a node, so that only a restart changes it.
static PROCESS_START: LazyLock<(Instant, SystemTime)> = LazyLock::new(|| (Instant::now(), SystemTime::now()));

/// The state that every handler shares.
pub struct App {
    pub(crate) broker: Arc<Context>,
    /// Why the host has ended, once it has.
    pub(crate) ended: watch::Receiver<Option<RoleEnd>>,
    /// The result of the last readiness check for the metrics.
    pub(crate) was_ready: AtomicBool,
    pub(crate) started: Instant,
    /// The same moment by the wall clock.
    pub(crate) started_at: SystemTime,
    pub(crate) address: SocketAddr,
    /// Host names that a request may use besides IP addresses and localhost; lower case.
    pub(crate) names: Vec<String>,
    pub(crate) authenticator: Authenticator,
    /// The secret key of [`App::digest`].
    digest_key: RandomState,
    /// Why the pages refuse changes; none if they accept them.
    pub(crate) read_only: Option<&'static str>,
    /// Whether the broker was started with `--http-read-only`.
    pub(crate) has_read_only_flag: bool,
    pub(crate) outcomes: Outcomes,
    pub(crate) history: History,
    pub(crate) search_slots: Arc<Semaphore>,
    /// Serializes redrives, because concurrent ones would not detect each other's duplicates.
    pub(crate) republishing: tokio::sync::Mutex<()>,
}

impl App {
    /// Charts of the last `minutes`. A replica leaves out those of writes, which only the leader counts.
    pub(crate) fn charts(&self, subject: Subject<'_>, kinds: &[ChartKind], minutes: u16) -> Vec<Chart> {
        let kinds = kinds.iter().filter(|kind| !(self.broker.is_replica() && kind.shows_writes()));
        chart::draw(&self.history, subject, kinds, minutes)
    }

    /// The state of a server. `ended` says why the broker's host has ended, once it has. `address` is where HTTP
    /// listens. `names` are host names that a request may use besides IP addresses, localhost and the broker's
    /// advertised name.
    pub fn new(
        broker: Arc<Context>,
        ended: watch::Receiver<Option<RoleEnd>>,
        address: SocketAddr,
        mut names: Vec<String>,
    ) -> App {
        let authenticator = Authenticator::new(&broker);
        names.extend(authenticator.settings.host_names.iter().cloned());
        names.push(broker.advertised().host.clone());
        names.iter_mut().for_each(|name| name.make_ascii_lowercase());
        App {
            read_only: broker.is_replica().then_some("this node is a replica"),
            has_read_only_flag: false,
            outcomes: Outcomes::default(),
            history: History::default(),
            republishing: tokio::sync::Mutex::default(),
            search_slots: Arc::new(Semaphore::new(SEARCH_THREADS)),
            broker,
            ended,
            was_ready: AtomicBool::new(true),
            started: PROCESS_START.0,
            started_at: PROCESS_START.1,
            address,
            names,
            authenticator,
            digest_key: RandomState::new(),
        }
    }

    /// With `true`, the pages and the registry at their address refuse every change.
    #[must_use]
    pub fn read_only(mut self, is_on: bool) -> App {
        self.read_only = self.read_only.or(is_on.then_some("the broker was started with --http-read-only"));
        self.has_read_only_flag |= is_on;
        self
    }

    /// On a secured broker, logs the security implications of a console that other machines can reach.
    pub(crate) fn warn_of_exposure(&self) {
        if !self.broker.is_secured() || self.address.ip().is_loopback() {
            return;
        }
        let Authenticator { settings, tls, .. } = &self.authenticator;
        if settings.allows_anonymous_read {
            tracing::warn!(address = %self.address, "ottla.http.anonymous.read shows all records to every client of this address");
        } else if tls.is_none() && !settings.allows_cleartext_login {
            tracing::info!("no listener has TLS, so the console accepts logins only from this machine");
        }
    }

    /// Adds a sample to the charts. [`crate::Web`] calls this every five seconds.
    pub async fn sample(&self) {
        // Ignore the error, because the overview page already reports that the host is gone.
        let _ = self.history.sample(&self.broker).await;
    }

    /// The token that the forms of a principal carry.
    pub(crate) fn form_token(&self, principal: &str) -> String {
        format!("{:032x}", self.digest(("form", principal)))
    }

    /// A keyed hash that only this server can compute.
    pub(crate) fn digest(&self, value: impl Hash) -> u128 {
        let half = |part: u8| u128::from(self.digest_key.hash_one((part, &value)));
        half(0) << 64 | half(1)
    }

    pub(crate) fn registry(&self) -> Registry {
        Registry::new(&self.broker)
    }

    /// Runs work that takes long or blocks, outside of the threads that serve Kafka clients.
    pub(crate) async fn in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, HttpError> {
        let slot = Arc::clone(&self.search_slots).acquire_owned().await;
        let task = tokio::task::spawn_blocking(move || {
            let _slot = slot;
            work()
        });
        task.await.map_err(|error| {
            HttpError::new(
                StatusCode::INTERNAL_SERVER_ERROR,
                format!("the page cannot be generated: {error}"),
            )
        })
    }

    /// Free space on the data volume, in bytes. `None` for a bucket, or if the system call fails.
    pub(crate) fn disk_free(&self) -> Option<u64> {
        self.broker.reader().free_space().ok().filter(|free| *free < u64::MAX)
    }
}

impl fmt::Debug for App {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("App")
            .field("address", &self.address)
            .field("names", &self.names)
            .finish_non_exhaustive()
    }
}
