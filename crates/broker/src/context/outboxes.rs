//! Where requests meet the relays of outboxes. Only the leader has any.

use super::Context;
use ottla_outbox::status::{Action, Status};
use ottla_sync::Mutex;
use ottla_types::Millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// An operator's action, and where to send its outcome or the reason for refusing it.
pub(crate) type ActionRequest = (Action, oneshot::Sender<Result<(), String>>);

/// The status of a relay, which the relay keeps up to date.
#[derive(Debug, Default)]
pub(crate) struct LiveStatus {
    pub(crate) status: Status,
    /// The commit time of the oldest transaction that has arrived and is not published.
    pub(crate) behind_since: Option<Millis>,
}

#[derive(Debug)]
struct RelayHandle {
    live: Arc<Mutex<LiveStatus>>,
    actions: mpsc::Sender<ActionRequest>,
}

/// The relays by name. A relay leaves by dropping its receiver.
#[derive(Clone, Debug, Default)]
pub(crate) struct Relays(Arc<Mutex<BTreeMap<String, RelayHandle>>>);

impl Relays {
    pub(crate) fn register(&self, name: &str) -> (Arc<Mutex<LiveStatus>>, mpsc::Receiver<ActionRequest>) {
        let status = Status { name: name.to_owned(), ..Status::default() };
        let live = Arc::new(Mutex::new(LiveStatus { status, behind_since: None }));
        let (actions, requests) = mpsc::channel(1);
        self.0.lock().insert(name.to_owned(), RelayHandle { live: Arc::clone(&live), actions });
        (live, requests)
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
            let lag_ms = live.behind_since.and_then(|since| u64::try_from(now.since(since).0).ok());
            Status { lag_ms: lag_ms.unwrap_or(0), ..live.status.clone() }
        };
        self.relays.0.lock().values().filter(|relay| !relay.actions.is_closed()).map(status).collect()
    }
}
