//! The session of a replica with the leader.
//!
//! ```text
//!   connect ──▶ register ──▶ catch up ──▶ in session: asks for news of the log, and for read indexes
//!      ▲                                      │ an error, a timeout, or the log names another leader
//!      └──────────────── pause ◀──────────────┘
//!                          └── no session for MAX_ISOLATION after there was one ──▶ the replica ends
//! ```

use super::jobs::Worker;
use super::{objects, settings};
use crate::api::LEVEL_FEATURE;
use crate::host::Replica;
use crate::peers::forwarding::{LeaderRoute, RECONNECT_PAUSE};
use crate::peers::network::PeerStream;
use crate::peers::requests::{self, in_time};
use ottla_core::nodes::{DATA_OBJECTS_LEVEL, FIRST_LEVEL, RegisterNode};
use ottla_types::LogPosition;
use ottla_types::record::{NodeAddress, SharedSettings};
use ottla_wire::messages::BrokerRegistrationRequest;
use ottla_wire::messages::broker_registration_request::{Feature, Listener};
use ottla_wire::{ErrorCode, Text};
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// How long the leader holds a request for news. Each request is also a heartbeat.
const NEWS_WAIT: Duration = Duration::from_secs(1);
/// How long a replica serves clients without a session. It covers a takeover.
const MAX_ISOLATION: Duration = Duration::from_secs(10);
/// A node that is not admitted logs the reason after this time, and then once a minute. It also tries less often.
const FIRST_WARNING: Duration = Duration::from_secs(4);

struct Session<'a> {
    replica: &'a Replica,
    route: &'a LeaderRoute,
    worker: &'a Worker,
    registration: RegisterNode,
    settings: SharedSettings,
    /// Receives the id of the node.
    joined: watch::Sender<Option<i32>>,
    /// When the leader has last answered within a session, or when the first attempt began.
    last_contact: Instant,
}

/// Runs until it is dropped, or stops the replica.
pub(super) async fn keep_session(
    worker: Worker,
    route: Arc<LeaderRoute>,
    registration: RegisterNode,
    settings: SharedSettings,
    joined: watch::Sender<Option<i32>>,
) {
    let host = &worker.host;
    let Some(replica) = host.replica() else { return };
    let mut session = Session {
        replica,
        route: &route,
        worker: &worker,
        registration,
        settings,
        joined,
        last_contact: Instant::now(),
    };
    let mut next_warning = Instant::now() + FIRST_WARNING;
    loop {
        let Err(error) = session.attempt().await;
        replica.lose_leader();
        let has_joined = session.joined.borrow().is_some();
        let isolation = session.last_contact.elapsed();
        if has_joined && isolation > MAX_ISOLATION {
            tracing::warn!(%error, "the leader is unreachable; this node is no longer serving clients");
            return host.stop();
        }
        if !has_joined && Instant::now() >= next_warning {
            tracing::warn!(%error, "this node is on standby because it cannot join the cluster");
            next_warning = Instant::now() + Duration::from_secs(60);
        }
        sleep(if isolation > FIRST_WARNING { 10 * RECONNECT_PAUSE } else { RECONNECT_PAUSE }).await;
    }
}

impl Session<'_> {
    async fn attempt(&mut self) -> io::Result<Infallible> {
        let nodes = self.route.nodes.clone();
        let leader = requests::leader_address(&nodes.borrow())
            .ok_or_else(|| io::Error::other("the log does not name a leader"))?;
        let error = tokio::select! {
            biased;
            error = requests::leader_change(nodes, &leader) => error,
            Err(error) = self.run(&leader) => error,
        };
        Err(io::Error::other(format!("the leader at {}:{}: {error}", leader.host, leader.port)))
    }

    async fn run(&mut self, leader: &NodeAddress) -> io::Result<Infallible> {
        let replica = self.replica;
        let route = self.route;
        let worker = self.worker;
        let key = &self.route.key;
        let (mut news, indexes) =
            tokio::try_join!(requests::connect(key, leader), requests::connect(key, leader))?;
        let registered_at = self.register(&mut news).await?;
        catch_up(replica, registered_at).await?;
        self.last_contact = Instant::now();
        let listeners = &self.registration.listeners;
        let id =
            self.route.nodes.borrow().iter().find(|node| node.listeners == *listeners).map(|node| node.id);
        self.joined.send_replace(Some(id.ok_or_else(|| io::Error::other("it closed the session"))?));
        tracing::info!(id, "joined the cluster as a replica");
        let follow = async {
            loop {
                self.last_contact = Instant::now();
                let (end, slots) = requests::fetch_end(&mut news, replica.applied(), NEWS_WAIT).await?;
                replica.replace_next_slots(slots);
                catch_up(replica, end).await?;
            }
        };
        tokio::select! {
            biased;
            result = follow => result,
            result = ask_for_read_indexes(replica, indexes) => result,
            never = repeat(worker, || objects::keep_numbers(route, leader)) => match never {},
            never = repeat(worker, || worker.take_jobs(key, leader)) => match never {},
        }
    }

    /// Returns a position after the record that names this node as live.
    async fn register(&self, stream: &mut PeerStream) -> io::Result<LogPosition> {
        let listener = |(name, address): &(String, NodeAddress)| Listener {
            name: name.as_str().into(),
            host: address.host.as_str().into(),
            port: address.port,
            ..Default::default()
        };
        let mut request = BrokerRegistrationRequest {
            broker_id: -1,
            listeners: self.registration.listeners.iter().map(listener).collect(),
            features: vec![Feature {
                name: Text::from_static(LEVEL_FEATURE),
                min_supported_version: FIRST_LEVEL,
                max_supported_version: self.registration.max_level,
                ..Default::default()
            }],
            rack: self.registration.zone.as_deref().map(Text::from),
            ..Default::default()
        };
        settings::declare(&mut request, &self.settings);
        let response = requests::call(stream, None, &request, 0).await?;
        Err(io::Error::other(match ErrorCode(response.error_code) {
            ErrorCode::NONE => return Ok(LogPosition(response.broker_epoch.cast_unsigned())),
            ErrorCode::DUPLICATE_BROKER_REGISTRATION => {
                "a live node advertises the same address; give each node its own with --advertise"
            }
            ErrorCode::INVALID_REGISTRATION => "its listener names differ from this node's",
            ErrorCode::UNSUPPORTED_VERSION => "the cluster level is higher than this node supports",
            other => other.meaning(),
        }))
    }
}

/// Keeps a connection open that needs [`DATA_OBJECTS_LEVEL`]. The session does not depend on it.
async fn repeat<F: Future<Output = io::Result<Infallible>>>(
    worker: &Worker,
    connection: impl Fn() -> F,
) -> Infallible {
    loop {
        if worker.host.settings().level() >= DATA_OBJECTS_LEVEL {
            let Err(error) = connection().await;
            tracing::debug!(%error, "a connection to the leader was closed");
        }
        sleep(10 * RECONNECT_PAUSE).await;
    }
}

async fn catch_up(replica: &Replica, end: LogPosition) -> io::Result<()> {
    let reading = async {
        replica.catch_up(end).await;
        Ok(())
    };
    in_time(reading).await.map_err(|_| io::Error::other("timed out reading its log from the bucket"))
}

/// One request is in flight for all reads that wait (C-18).
async fn ask_for_read_indexes(replica: &Replica, mut stream: PeerStream) -> io::Result<Infallible> {
    let mut count = 0;
    loop {
        let (index, slots) = requests::fetch_end(&mut stream, replica.applied(), Duration::ZERO).await?;
        replica.replace_next_slots(slots);
        replica.set_read_index(count, index);
        // The leader closes a connection that is silent.
        count = timeout(super::leader::IDLE_TIMEOUT / 2, replica.unindexed_reads()).await.unwrap_or(0);
    }
}
