//! The state that every handler shares.

use crate::history::History;
use ottla_broker::Context;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{Semaphore, watch};

/// The most threads that decompress and match records for searches at the same time.
const SEARCH_THREADS: usize = 2;

/// The state that every handler shares.
pub struct App {
    pub(crate) broker: Arc<Context>,
    /// A message once the log has failed.
    pub(crate) failure: watch::Receiver<Option<String>>,
    pub(crate) started: Instant,
    pub(crate) address: SocketAddr,
    /// Host names that a request may use besides IP addresses and localhost; lower case.
    pub(crate) names: Vec<String>,
    /// Part of every form that changes something. Other sites cannot read it, so only this server's pages can send such
    /// a form.
    pub(crate) token: String,
    /// Why the pages refuse changes; none if they accept them.
    pub(crate) read_only: Option<&'static str>,
    /// Converts the value that a form gives for a configuration key.
    pub(crate) without_unit: fn(&str, &str) -> String,
    pub(crate) history: History,
    pub(crate) search_slots: Arc<Semaphore>,
}

impl App {
    /// The state of a server. `failure` holds a message once the broker's log has failed. `address` is where HTTP
    /// listens. `names` are host names that a request may use besides IP addresses, localhost and the broker's
    /// advertised name.
    ///
    /// # Errors
    /// The operating system gives no random bytes.
    pub fn new(
        broker: Arc<Context>,
        failure: watch::Receiver<Option<String>>,
        address: SocketAddr,
        mut names: Vec<String>,
    ) -> Result<App, getrandom::Error> {
        let mut random = [0; 16];
        getrandom::fill(&mut random)?;
        names.push(broker.advertised().host.clone());
        names.iter_mut().for_each(|name| name.make_ascii_lowercase());
        let token = format!("{:032x}", u128::from_be_bytes(random));
        let secured = "the broker has TLS, SASL or an authorizer, and the pages have no login";
        Ok(App {
            read_only: broker
                .is_secured()
                .then_some(secured)
                .or(broker.is_replica().then_some("this node is a replica")),
            without_unit: |_, value| value.to_owned(),
            history: History::default(),
            search_slots: Arc::new(Semaphore::new(SEARCH_THREADS)),
            broker,
            failure,
            started: Instant::now(),
            address,
            names,
            token,
        })
    }

    /// With `true`, the pages refuse every change. Those of a secured broker do so in any case.
    #[must_use]
    pub fn read_only(mut self, is_on: bool) -> App {
        self.read_only = self.read_only.or(is_on.then_some("the broker was started with --http-read-only"));
        self
    }

    /// Lets the forms accept configuration values with units, such as `7d`. `without_unit` takes the name of a key and
    /// its value, and returns the value that the protocol takes.
    #[must_use]
    pub fn with_units(self, without_unit: fn(&str, &str) -> String) -> App {
        App { without_unit, ..self }
    }

    /// Adds the figures of this moment to the charts. [`crate::Web`] calls it every five seconds.
    pub async fn sample(&self) {
        // The overview reports a host that is gone.
        let _ = self.history.sample(&self.broker).await;
    }

    /// Free bytes where the data is; none in a bucket, or if the system call fails.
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
