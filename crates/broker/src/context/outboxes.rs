//! Where requests meet the relays of outboxes. Only the leader has any.

mod lag;

pub(crate) use lag::Lag;

use super::Context;
use ottla_outbox::OutboxConfig;
use ottla_outbox::status::{Action, Status};
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// An operator's action, and where to send its outcome or the reason for refusing it.
pub(crate) type ActionRequest = (Action, oneshot::Sender<Result<(), String>>);

/// The status of a relay, which the relay keeps up to date.
#[derive(Debug, Default)]
pub(crate) struct LiveStatus {
    pub(crate) status: Status,
    pub(crate) lag: Lag,
}

#[derive(Debug)]
struct RelayHandle {
    /// None if its settings are wrong or missing.
    config: Option<Arc<OutboxConfig>>,
    live: Arc<Mutex<LiveStatus>>,
    actions: mpsc::Sender<ActionRequest>,
}

/// The relays by name. A relay leaves by dropping its receiver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Relays(Arc<Mutex<BTreeMap<String, RelayHandle>>>);

impl Relays {
    pub(crate) fn register(
        &self,
        name: &str,
        config: Option<Arc<OutboxConfig>>,
    ) -> (Arc<Mutex<LiveStatus>>, mpsc::Receiver<ActionRequest>) {
        let status = Status { name: name.to_owned(), ..Status::default() };
        let live = Arc::new(Mutex::new(LiveStatus { status, lag: Lag::default() }));
        let (actions, requests) = mpsc::channel(1);
        self.0.lock().insert(name.to_owned(), RelayHandle { config, live: Arc::clone(&live), actions });
        (live, requests)
    }

    /// The settings of each relay that has valid ones.
    pub(crate) fn configs(&self) -> Vec<Arc<OutboxConfig>> {
        self.0.lock().values().filter_map(|relay| relay.config.clone()).collect()
    }

    pub(crate) fn find(&self, name: &str) -> Option<(Arc<OutboxConfig>, Arc<Mutex<LiveStatus>>)> {
        self.0.lock().get(name).and_then(|relay| Some((relay.config.clone()?, Arc::clone(&relay.live))))
    }

    /// Returns once the relay has carried out the action, or has refused it.
    pub(crate) async fn act(&self, name: &str, action: Action) -> Result<(), String> {
        const UNKNOWN: &str = "the leader has no outbox with this name";
        let actions = self.0.lock().get(name).map(|relay| relay.actions.clone()).ok_or(UNKNOWN)?;
        let (caller, outcome) = oneshot::channel();
        actions.send((action, caller)).await.map_err(|_| UNKNOWN)?;
        outcome.await.map_err(|_| "the relay has ended, so the outcome is unknown")?
    }
}

impl Context {
    /// The outboxes that this node relays, by name. It checks no permissions.
    pub fn own_outboxes(&self) -> Vec<Status> {
        let now = self.host.live().now();
        let status = |relay: &RelayHandle| {
            let live = relay.live.lock();
            let lag_ms = live.lag.since().and_then(|since| u64::try_from(now.since(since).0).ok());
            Status { lag_ms: lag_ms.unwrap_or(0), ..live.status.clone() }
        };
        self.relays.0.lock().values().filter(|relay| !relay.actions.is_closed()).map(status).collect()
    }
}
