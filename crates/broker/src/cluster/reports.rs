//! Nodes exchange [reports](Report) of their health, each time on a new connection, because forwarded clients need new
//! connections too. A replica reports to the leader every second, and a new leader reports to its predecessor.

use super::health::{Event, Report};
use super::monitor::Monitor;
use super::witness::respond_to_recall;
use crate::observe::node_health::NodeState;
use crate::peers::network::{PeerListener, PeerStream};
use crate::peers::requests::{self, LiveNodes, PeerRequest};
use crate::peers::service::{PrivateService, Service};
use crate::timing::{HEARTBEAT, REPORT_TIMEOUT};
use ottla_types::record::NodeAddress;
use ottla_types::spare::Spare;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use tokio::time::{sleep, timeout};

/// For how many intervals a new leader tries to reach its predecessor.
const ANNOUNCEMENTS: usize = 20;

#[derive(Clone, PartialEq, prost::Message)]
struct ReportMessage {
    #[prost(string, tag = "1")]
    address: String,
    #[prost(bool, tag = "2")]
    is_serving: bool,
    #[prost(bool, tag = "3")]
    is_leading: bool,
    #[prost(uint32, tag = "4")]
    epoch: u32,
    #[prost(bool, tag = "5")]
    lacks_bucket: bool,
    #[prost(bool, tag = "6")]
    has_wrong_clock: bool,
    #[prost(bool, tag = "7")]
    is_stalled: bool,
    #[prost(bool, tag = "8")]
    is_cut_off: bool,
    #[prost(uint64, optional, tag = "9")]
    wall_millis: Option<u64>,
    #[prost(message, repeated, tag = "10")]
    spares: Vec<SpareMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SpareMessage {
    #[prost(string, tag = "1")]
    internal: String,
    #[prost(int32, tag = "2")]
    highest_level: i32,
    #[prost(string, optional, tag = "3")]
    zone: Option<String>,
}

impl From<Spare> for SpareMessage {
    fn from(Spare { internal, highest_level, zone }: Spare) -> SpareMessage {
        SpareMessage { internal, highest_level: highest_level.into(), zone }
    }
}

impl From<SpareMessage> for Spare {
    fn from(SpareMessage { internal, highest_level, zone }: SpareMessage) -> Spare {
        Spare { internal, highest_level: highest_level.try_into().unwrap_or(i16::MAX), zone }
    }
}

impl From<Report> for ReportMessage {
    fn from(report: Report) -> ReportMessage {
        let Report {
            address,
            state,
            epoch,
            lacks_bucket,
            has_wrong_clock,
            wall_millis,
            is_stalled,
            is_cut_off,
            spares,
        } = report;
        let is_serving = state == NodeState::Serving;
        let is_leading = state == NodeState::Leading;
        ReportMessage {
            address,
            is_serving,
            is_leading,
            epoch,
            lacks_bucket,
            has_wrong_clock,
            wall_millis,
            is_stalled,
            is_cut_off,
            spares: spares.into_iter().map(Into::into).collect(),
        }
    }
}

impl From<ReportMessage> for Report {
    fn from(message: ReportMessage) -> Report {
        let state = match (message.is_leading, message.is_serving) {
            (true, _) => NodeState::Leading,
            (false, true) => NodeState::Serving,
            (false, false) if message.spares.is_empty() => NodeState::StandingBy,
            (false, false) => NodeState::Spare,
        };
        let ReportMessage {
            address,
            epoch,
            lacks_bucket,
            has_wrong_clock,
            wall_millis,
            is_stalled,
            is_cut_off,
            spares,
            ..
        } = message;
        let spares = spares.into_iter().map(Into::into).collect();
        Report {
            address,
            state,
            epoch,
            lacks_bucket,
            has_wrong_clock,
            wall_millis,
            is_stalled,
            is_cut_off,
            spares,
        }
    }
}

/// Exchanges reports with another node.
pub(super) async fn exchange(monitor: &Monitor, address: &NodeAddress) -> io::Result<Report> {
    let exchange = async {
        let mut stream = requests::connect(&monitor.key, address).await?;
        let own = ReportMessage::from(monitor.report());
        let other: ReportMessage = requests::call_private(&mut stream, PrivateService::Health, &own).await?;
        Ok(other.into())
    };
    timeout(REPORT_TIMEOUT, exchange).await?
}

/// The other side of [`exchange`].
pub(super) async fn respond(
    monitor: &Monitor,
    mut stream: PeerStream,
    mut request: PeerRequest,
) -> io::Result<()> {
    let other = request.decode_private::<ReportMessage>()?.into();
    if monitor.host.replica().is_none() {
        monitor.observe(Event::Reported(other));
    }
    request.respond_private(&mut stream, &ReportMessage::from(monitor.report())).await
}

/// On a replica: reports to whichever node the log names as the leader.
pub(super) async fn report_to_leader(monitor: &Monitor, nodes: &LiveNodes) -> Infallible {
    loop {
        let leader = requests::leader_address(&nodes.borrow());
        if let Some(leader) = leader {
            let outcome = tokio::select! {
                biased;
                _ = requests::leader_change(nodes.clone(), &leader) => continue,
                outcome = exchange(monitor, &leader) => outcome,
            };
            let failed = |why: &dyn std::fmt::Display| {
                Event::ConnectionFailed(format!(
                    "the leader at {}:{} is unreachable: {why}",
                    leader.host, leader.port
                ))
            };
            monitor.observe(match outcome {
                Ok(report) if report.state != NodeState::Leading => failed(&"that node no longer leads"),
                Ok(report) => Event::Connected(report),
                Err(error) => failed(&error),
            });
        }
        sleep(HEARTBEAT).await;
    }
}

/// Tells the previous leader that this node has taken over. If it cannot reach the bucket, it has no other way to know.
pub(super) async fn announce_takeover(monitor: &Monitor, predecessor: &NodeAddress) {
    for _ in 0..ANNOUNCEMENTS {
        match exchange(monitor, predecessor).await {
            Err(error) if error.kind() != io::ErrorKind::ConnectionRefused => sleep(HEARTBEAT).await,
            _ => return,
        }
    }
}

/// On a replica: responds to the nodes that are cut off from the leader and look for each other, and to a new leader
/// that recalls its witness.
pub(super) async fn accept_reports(monitor: Arc<Monitor>, mut listener: PeerListener) -> Infallible {
    let key = monitor.key.clone();
    let serve = move |stream, request: PeerRequest| {
        let monitor = Arc::clone(&monitor);
        async move {
            match request.service()? {
                Service::Private(PrivateService::Health) => respond(&monitor, stream, request).await,
                _ => respond_to_recall(&monitor.witness, stream, request).await,
            }
        }
    };
    requests::serve_each(&key, &mut listener, serve).await
}
