//! The session of a replica with the leader.
//!
//! ```text
//!   connect ──▶ catch up ──▶ register ──▶ in session: asks for news of the log, and for read indexes
//!      ▲                                      │ an error, a timeout, or the log names another leader
//!      └──────────────── pause ◀──────────────┘
//! ```
//! A node with the leader's own address cannot register. It only asks for news, and is a *spare*.
//!
//! The node's [health](super::health) decides for how long it serves clients without a session.

use super::health::Event;
use super::jobs::Worker;
use super::monitor::Monitor;
use super::{objects, settings, stops, vetting, witness};
use crate::api::LEVEL_FEATURE;
use crate::host::Replica;
use crate::observe::node_health::{FaultKind, NodeFault};
use crate::peers::forwarding::{LeaderRoute, RECONNECT_PAUSE};
use crate::peers::network::PeerStream;
use crate::peers::news::NewsReader;
use crate::peers::requests::{self, in_time};
use crate::timing::{EAGER_TIME, HEARTBEAT};
use ottla_core::nodes::{BASE_LEVEL, RegisterNode};
use ottla_types::LogPosition;
use ottla_types::record::{NodeAddress, SharedSettings};
use ottla_types::spare::Spare;
use ottla_wire::messages::BrokerRegistrationRequest;
use ottla_wire::messages::broker_registration_request::{Feature, Listener};
use ottla_wire::{ErrorCode, Text};
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

const LEVEL_TOO_HIGH: &str = "the cluster level is higher than this node supports";

/// The node's id once it has joined, or the reason why it can never join.
pub(super) type Admission = Option<Result<i32, String>>;

/// The error of a replica that falls behind, although it reaches the leader.
#[derive(Debug, thiserror::Error)]
#[error("the log cannot be read from the bucket in time")]
struct FallsBehind;

pub(super) struct Session<'a> {
    pub(super) replica: &'a Replica,
    pub(super) route: &'a LeaderRoute,
    pub(super) worker: &'a Worker,
    pub(super) monitor: &'a Monitor,
    pub(super) registration: RegisterNode,
    pub(super) settings: SharedSettings,
    pub(super) admission: watch::Sender<Admission>,
}

impl Session<'_> {
    /// Starts a new session whenever the previous one ends, until the future is dropped.
    pub(super) async fn keep(&self) -> Infallible {
        let mut last_end = Instant::now();
        loop {
            let mut has_begun = false;
            let fault = self.attempt(&mut has_begun).await;
            self.replica.lose_leader();
            if has_begun {
                tracing::info!(reason = fault.reason, "the session with the leader has ended");
                last_end = Instant::now();
            }
            self.monitor.observe(Event::SessionFailed(fault));
            sleep(if last_end.elapsed() > EAGER_TIME { 10 * RECONNECT_PAUSE } else { RECONNECT_PAUSE }).await;
        }
    }

    async fn attempt(&self, has_begun: &mut bool) -> NodeFault {
        let nodes = self.route.nodes.clone();
        let Some(leader) = requests::leader_address(&nodes.borrow()) else {
            return NodeFault::new(FaultKind::Leader, "the log does not name a leader");
        };
        let error = tokio::select! {
            biased;
            error = requests::leader_change(nodes, &leader) => error,
            Err(error) = self.run(&leader, has_begun) => error,
        };
        if error.get_ref().is_some_and(|inner| inner.is::<FallsBehind>()) {
            return NodeFault::new(FaultKind::Bucket, error);
        }
        let mut reason = format!("the leader at {}:{}: {error}", leader.host, leader.port);
        if self.has_address_of_leader() && self.monitor.address.host == leader.host {
            reason.push_str("; nodes that share an address each need their own --advertise-internal");
        }
        NodeFault::new(FaultKind::Leader, reason)
    }

    fn has_address_of_leader(&self) -> bool {
        let own = self.registration.listeners.first().map(|(_, address)| address);
        self.route.nodes.borrow().iter().any(|node| node.internal.is_some() && node.address() == own)
    }

    async fn follow_as_spare(&self, mut news: NewsReader) -> io::Result<Infallible> {
        let spare = Spare {
            internal: self.monitor.address_text(),
            highest_level: self.registration.max_level,
            zone: self.registration.zone.clone(),
        };
        loop {
            self.monitor.observe(Event::SpareAlive(spare.clone()));
            follow_once(self.replica, self.monitor, &mut news, HEARTBEAT).await?;
        }
    }

    async fn run(&self, leader: &NodeAddress, has_begun: &mut bool) -> io::Result<Infallible> {
        let Session { replica, route, worker, monitor, .. } = *self;
        let key = &route.key;
        let is_new = self.admission.borrow().is_none();
        if is_new && let Some(misfit) = vetting::find_misfit(monitor, leader, &worker.settings).await? {
            return self.give_up(misfit).await;
        }
        let (news, indexes) =
            tokio::try_join!(requests::connect(key, leader), requests::connect(key, leader))?;
        let [mut news, mut indexes] = [news, indexes].map(NewsReader::new);
        // A node that cannot keep up must not appear in Metadata. A nonzero wait lets the leader respond without a
        // lease.
        follow_once(replica, monitor, &mut indexes, Duration::from_millis(1)).await?;
        // A leader of this version raises the level before it accepts other nodes.
        let level = worker.host.cluster().level();
        if level < BASE_LEVEL {
            let misfit = format!(
                "the cluster is running at level {level}, and this version needs level {BASE_LEVEL}: run `ottla \
                 cluster level {BASE_LEVEL}` against its nodes, and start this node again"
            );
            return self.give_up(misfit).await;
        }
        if self.has_address_of_leader() {
            if self.registration.max_level < level {
                return Err(io::Error::other(LEVEL_TOO_HIGH));
            }
            drop(news);
            *has_begun = true;
            return self.follow_as_spare(indexes).await;
        }
        let registered_at = self.register(&mut news.stream).await?;
        catch_up(replica, registered_at).await?;
        let listeners = &self.registration.listeners;
        let id = route.nodes.borrow().iter().find(|node| node.listeners == *listeners).map(|node| node.id);
        let id = id.ok_or_else(|| io::Error::other("it closed the session"))?;
        monitor.observe(Event::SessionAlive);
        self.admission.send_replace(Some(Ok(id)));
        *has_begun = true;
        tracing::info!(id, "joined the cluster as a replica");
        let follow = async {
            loop {
                follow_once(replica, monitor, &mut news, HEARTBEAT).await?;
                monitor.observe(Event::SessionAlive);
            }
        };
        tokio::select! {
            biased;
            result = follow => result,
            result = ask_for_read_indexes(replica, monitor, indexes) => result,
            never = repeat(|| objects::keep_numbers(route, leader)) => match never {},
            never = repeat(|| worker.take_jobs(key, leader)) => match never {},
            never = repeat(|| stops::follow(&worker.host, route, leader)) => match never {},
            never = repeat(|| witness::volunteer(monitor, leader, id)) => match never {},
        }
    }

    /// Reports why the node can never join, which stops it.
    async fn give_up(&self, misfit: String) -> io::Result<Infallible> {
        self.admission.send_replace(Some(Err(misfit)));
        std::future::pending().await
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
                min_supported_version: BASE_LEVEL,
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
                "a replica advertises the same address; give each node its own with --advertise"
            }
            ErrorCode::INVALID_REGISTRATION => "its listener names differ from this node's",
            ErrorCode::UNSUPPORTED_VERSION => LEVEL_TOO_HIGH,
            other => other.meaning(),
        }))
    }
}

/// Keeps a connection open. The session does not depend on it.
async fn repeat<F: Future<Output = io::Result<Infallible>>>(connection: impl Fn() -> F) -> Infallible {
    loop {
        let Err(error) = connection().await;
        tracing::debug!(%error, "a connection to the leader was closed");
        sleep(10 * RECONNECT_PAUSE).await;
    }
}

/// Asks for news of the log, and applies it up to the reported end.
async fn follow_once(
    replica: &Replica,
    monitor: &Monitor,
    news: &mut NewsReader,
    wait: Duration,
) -> io::Result<()> {
    let (end, slots) = news.fetch_end(replica.applied(), wait, monitor.wanted()).await?;
    replica.replace_next_slots(slots);
    catch_up(replica, end).await
}

async fn catch_up(replica: &Replica, end: LogPosition) -> io::Result<()> {
    let reading = async {
        replica.catch_up(end).await;
        Ok(())
    };
    in_time(reading).await.map_err(|_| io::Error::other(FallsBehind))
}

/// All waiting reads share a single in-flight request (C-18).
async fn ask_for_read_indexes(
    replica: &Replica,
    monitor: &Monitor,
    mut news: NewsReader,
) -> io::Result<Infallible> {
    let mut count = 0;
    loop {
        let (index, slots) = news.fetch_end(replica.applied(), Duration::ZERO, monitor.wanted()).await?;
        replica.replace_next_slots(slots);
        replica.set_read_index(count, index);
        // The leader closes a connection that is silent.
        count = timeout(super::leader::IDLE_TIMEOUT / 2, replica.reads_without_index()).await.unwrap_or(0);
    }
}
