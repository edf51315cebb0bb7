//! Where requests meet the relays of outboxes. Only the leader has any.

mod lag;

pub(crate) use lag::Lag;

use super::Context;
use crate::host::HostError;
use ottla_core::config::OutboxSettings;
use ottla_outbox::OutboxConfig;
use ottla_outbox::status::{Action, Status};
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

/// An operator's action, and where to send its outcome or the reason for refusing it.
pub(crate) type ActionRequest = (Action, oneshot::Sender<Result<(), String>>);

/// A request to create an outbox, or to alter its settings.
#[derive(Default)]
pub(crate) struct SettingsChange {
    pub(crate) name: String,
    pub(crate) creates: bool,
    /// The password is in clear.
    pub(crate) set: OutboxSettings,
    pub(crate) deleted: Vec<String>,
    pub(crate) validate_only: bool,
}

/// A change, and where to send its outcome or the reason for refusing it.
pub(crate) type ChangeRequest = (SettingsChange, oneshot::Sender<Result<(), String>>);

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
#[derive(Clone, Debug)]
pub(crate) struct Relays {
    handles: Arc<Mutex<BTreeMap<String, RelayHandle>>>,
    changes: mpsc::Sender<ChangeRequest>,
    /// It waits here until the relays start, because a client may be faster.
    change_requests: Arc<Mutex<Option<mpsc::Receiver<ChangeRequest>>>>,
    /// Every stored outbox has its handle.
    have_started: watch::Sender<bool>,
}

impl Default for Relays {
    fn default() -> Relays {
        let (changes, requests) = mpsc::channel(1);
        Relays {
            handles: Arc::default(),
            changes,
            change_requests: Arc::new(Mutex::new(Some(requests))),
            have_started: watch::Sender::new(false),
        }
    }
}

impl Relays {
    /// Only the first call gets them.
    pub(crate) fn take_change_requests(&self) -> Option<mpsc::Receiver<ChangeRequest>> {
        self.change_requests.lock().take()
    }

    pub(crate) fn note_start(&self) {
        self.have_started.send_replace(true);
    }

    /// Returns once the change is durable and its relay has been started, or once it has been refused.
    pub(crate) async fn change(&self, change: SettingsChange) -> Result<(), String> {
        let (caller, outcome) = oneshot::channel();
        self.changes.send((change, caller)).await.map_err(|_| "this node is no longer the leader")?;
        outcome.await.map_err(|_| "this node is no longer the leader, so the outcome is unknown")?
    }

    pub(crate) fn remove(&self, name: &str) {
        self.handles.lock().remove(name);
    }

    pub(crate) fn register(
        &self,
        name: &str,
        config: Option<Arc<OutboxConfig>>,
    ) -> (Arc<Mutex<LiveStatus>>, mpsc::Receiver<ActionRequest>) {
        let status = Status { name: name.to_owned(), ..Status::default() };
        let live = Arc::new(Mutex::new(LiveStatus { status, lag: Lag::default() }));
        let (actions, requests) = mpsc::channel(1);
        self.handles.lock().insert(name.to_owned(), RelayHandle { config, live: Arc::clone(&live), actions });
        (live, requests)
    }

    /// The settings of each relay that has valid ones.
    pub(crate) fn configs(&self) -> Vec<Arc<OutboxConfig>> {
        self.handles.lock().values().filter_map(|relay| relay.config.clone()).collect()
    }

    pub(crate) fn find(&self, name: &str) -> Option<(Arc<OutboxConfig>, Arc<Mutex<LiveStatus>>)> {
        self.handles.lock().get(name).and_then(|relay| Some((relay.config.clone()?, Arc::clone(&relay.live))))
    }

    /// Returns once the relay has carried out the action, or has refused it.
    pub(crate) async fn act(&self, name: &str, action: Action) -> Result<(), String> {
        const UNKNOWN: &str = "the leader has no outbox with this name";
        let actions = self.handles.lock().get(name).map(|relay| relay.actions.clone()).ok_or(UNKNOWN)?;
        let (caller, outcome) = oneshot::channel();
        actions.send((action, caller)).await.map_err(|_| UNKNOWN)?;
        outcome.await.map_err(|_| "the relay has ended, so the outcome is unknown")?
    }
}

const HOST_CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl Context {
    /// A request that is faster than the start of the relays would conclude that there are no outboxes.
    pub(crate) async fn await_relays(&self) -> Result<(), HostError> {
        let mut have_started = self.relays.have_started.subscribe();
        while self.role.writes_log() && !*have_started.borrow_and_update() {
            if timeout(HOST_CHECK_INTERVAL, have_started.changed()).await.is_err() {
                // They never start if the host has ended.
                self.host.peek(|_, _, _| ()).await?;
            }
        }
        Ok(())
    }

    /// The outboxes that this node relays, by name. It checks no permissions.
    pub fn own_outboxes(&self) -> Vec<Status> {
        let now = self.host.live().now();
        let status = |relay: &RelayHandle| {
            let live = relay.live.lock();
            let lag_ms = live.lag.since().and_then(|since| u64::try_from(now.since(since).0).ok());
            Status { lag_ms: lag_ms.unwrap_or(0), ..live.status.clone() }
        };
        self.relays.handles.lock().values().filter(|relay| !relay.actions.is_closed()).map(status).collect()
    }
}
