//! Takes a cluster node from one role to the next, and decides which sockets and connections it keeps (decision 65).
//!
//! | role | end | clients | next role |
//! | --- | --- | --- | --- |
//! | replica | took over | kept | leader |
//! | replica | reloading | kept | replays the log |
//! | replica | yielded | released | replays the log |
//! | leader | deposed | released | replays the log |
//! | leader | yielded | released | pauses unless another node already leads, then replays the log |
//!
//! A node that has replayed the log becomes a replica, or the leader if no other node leads.

use super::expiring::Expiring;
use super::recalls::RecallResponder;
use crate::config::Config;
use crate::error::StartError;
use crate::node::{JOIN_PATIENCE, Node};
use crate::sockets::Sockets;
use crate::storage::{Environment, NodeHost, start_host};
use ottla_broker::host::RoleEnd;
use ottla_broker::{FaultKind, KeptConnections, NodeFault, ServedListener};
use std::time::Duration;

/// How long a leader waits after a handover, so that another node can claim the log first.
const HAND_OVER_PAUSE: Duration = Duration::from_secs(3);
/// The pause between attempts to reach the bucket when a node rejoins its cluster.
const REJOIN_PAUSE: Duration = Duration::from_secs(1);

/// What a node begins a role with.
pub(super) struct RoleStart {
    pub(super) host: NodeHost,
    pub(super) sockets: Sockets,
    /// They are reset if the node takes too long to serve again, so that their clients try another node.
    pub(super) connections: Option<Expiring<KeptConnections>>,
}

impl RoleStart {
    /// Binds the sockets that `kept` lacks. They keep the users and signing keys of the `previous` listeners.
    pub(super) fn new(
        config: &Config,
        host: NodeHost,
        kept: Sockets,
        previous: &[ServedListener],
    ) -> Result<RoleStart, StartError> {
        if !kept.kafka.is_empty() {
            return Ok(RoleStart { host, sockets: kept, connections: None });
        }
        let bound =
            Sockets::bind(config, previous, kept.internal).inspect_err(|_| host.running.host.stop())?;
        Ok(RoleStart { host, sockets: Sockets { http: kept.http, ..bound }, connections: None })
    }
}

/// How a node leaves its role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transition {
    /// The node keeps its sockets and connections.
    KeepClients,
    /// The node closes its sockets and connections.
    ReleaseClients,
    /// The leader releases its clients, and waits for [`HAND_OVER_PAUSE`].
    HandOver,
}

impl Transition {
    /// `end` is `None` if the replica is still ending, or if the program ends the role of a working node.
    fn of_replica(end: Option<RoleEnd>) -> Transition {
        match end {
            None | Some(RoleEnd::TookOver | RoleEnd::Reloading) => Transition::KeepClients,
            Some(RoleEnd::Yielded(_)) => Transition::ReleaseClients,
            Some(end @ (RoleEnd::Deposed(_) | RoleEnd::LogFailed(_))) => {
                unreachable!("a replica writes no log, but has ended with {end:?}")
            }
        }
    }

    fn of_leader(end: Option<RoleEnd>) -> Transition {
        match end {
            Some(RoleEnd::Yielded(fault)) if fault.kind != FaultKind::Deposed => Transition::HandOver,
            None | Some(RoleEnd::Yielded(_) | RoleEnd::Deposed(_) | RoleEnd::LogFailed(_)) => {
                Transition::ReleaseClients
            }
            Some(end @ (RoleEnd::TookOver | RoleEnd::Reloading)) => {
                unreachable!("a leader follows no log, but has ended with {end:?}")
            }
        }
    }
}

/// Ends a node's current role. A healthy replica keeps its sockets and connections, whether it has taken over or must
/// reload its state. Any other node keeps only the HTTP sockets and the internal one.
///
/// `unserved` holds the connections from the previous role, if the current one ended before it could serve them.
pub(super) fn next_role(
    config: &Config,
    environment: &Environment,
    mut node: Node,
    sockets: Sockets,
    unserved: Option<Expiring<KeptConnections>>,
) -> Result<RoleStart, StartError> {
    let was_replica = node.is_replica;
    let end = node.role_end();
    let transition = if was_replica { Transition::of_replica(end) } else { Transition::of_leader(end) };
    let listeners = sockets.listeners();
    let Sockets { kafka: sockets, http, internal } = sockets;
    let (sockets, connections) = match transition {
        Transition::KeepClients => {
            let suspended =
                node.suspend_clients().map(|connections| Expiring::new(connections, JOIN_PATIENCE));
            (Some(sockets), suspended.or(unserved))
        }
        Transition::ReleaseClients | Transition::HandOver => {
            // Closing the log takes many seconds if the bucket is unreachable. Clients must not wait for that, or
            // connect in the meantime.
            drop((sockets, unserved));
            node.release_clients();
            (None, None)
        }
    };
    let responder = node.key.clone().zip(internal.as_ref()).map(|(key, (socket, _))| {
        RecallResponder::start(key, environment.witness.clone(), socket)
            .inspect_err(|error| tracing::warn!(%error, "cannot respond as a witness until the next role"))
    });
    // A replica may claim the log until its thread has ended, even if it is yielding.
    let successor = node.into_successor();
    assert!(was_replica || successor.is_none(), "only a replica takes over");
    environment.health.stand_by(None);
    let (host, sockets) = match successor {
        Some(leader) => (leader, sockets),
        None => {
            if transition == Transition::HandOver {
                std::thread::sleep(HAND_OVER_PAUSE);
            }
            let sockets = sockets.map(|sockets| Expiring::new(sockets, JOIN_PATIENCE));
            (reload(config, environment)?, sockets.and_then(Expiring::take))
        }
    };
    // A connection's login refers to the users of its listener, so it must not outlive that listener.
    let connections = connections.filter(|_| sockets.is_some());
    drop(responder);
    let kept = Sockets { kafka: sockets.unwrap_or_default(), http, internal };
    Ok(RoleStart { connections, ..RoleStart::new(config, host, kept, &listeners)? })
}

/// Replays the log from the newest snapshot. While the bucket is unavailable, this waits.
fn reload(config: &Config, environment: &Environment) -> Result<NodeHost, StartError> {
    loop {
        match start_host(config, environment) {
            Err(error @ StartError::Bucket { .. }) => {
                tracing::warn!(%error, "cannot rejoin the cluster; retrying");
                // The store refuses requests if the clock is far off, so keep reporting the clock as the fault.
                let kind = environment
                    .health
                    .fault()
                    .map(|fault| fault.kind)
                    .filter(|kind| *kind == FaultKind::Clock);
                environment.health.stand_by(Some(NodeFault::new(kind.unwrap_or(FaultKind::Bucket), error)));
                std::thread::sleep(REJOIN_PAUSE);
            }
            started => return started,
        }
    }
}
