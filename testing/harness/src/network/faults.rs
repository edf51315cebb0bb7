//! What goes wrong, and what the clients and the sick node may show of it.

use super::topology::Host::{self, Bucket, Clients, Wal};
use super::topology::Topology;
use super::{LogStore, clocks};
use crate::launch::Node;
use std::thread::sleep;
use std::time::Duration;

/// The first node leads when a case begins.
const LEADER: Host = Host::Node(0);
const REPLICA: Host = Host::Node(1);
const OTHER_REPLICA: Host = Host::Node(2);
const REPLICAS: [Host; 2] = [REPLICA, OTHER_REPLICA];

/// The store still accepts the signatures of such a node.
const MINUTES_AHEAD: Duration = Duration::from_secs(10 * 60);
/// More than the default retention.
const DAYS_AHEAD: Duration = Duration::from_secs(8 * 24 * 60 * 60);
/// After this time, a replica has reacted to its fault, and its clients have moved.
const SETTLE_TIME: Duration = Duration::from_secs(20);
/// Longer than a node with a fault hesitates before it takes over.
const HEAD_START: Duration = Duration::from_secs(3);
const UPLINK_KILOBYTES_PER_SECOND: u32 = 600;

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Fault {
    /// The leader and the bucket cannot reach each other
    LeaderWithoutBucket,
    /// The leader and the WAL cannot reach each other
    LeaderWithoutWal,
    /// The leader and the replicas cannot reach each other
    LeaderWithoutReplicas,
    /// The leader reaches nothing but the clients
    LeaderWithOnlyClients,
    /// The leader loses the stores, and the first packets with which it closes its clients' connections are dropped
    LostClose,
    /// The packets from the replicas to the leader are dropped
    DeafLeader,
    /// The packets from the leader to the replicas and the clients are dropped
    MuteLeader,
    /// All packets to and from the leader are dropped, as if it had lost power
    VanishedLeader,
    /// A replica and the leader cannot reach each other
    ReplicaWithoutLeader,
    /// A replica and the bucket cannot reach each other
    ReplicaWithoutBucket,
    /// The leader is cut off from a replica, and later from the bucket too
    OverlappingCuts,
    /// A replica that reaches only the stores takes over when the leader restarts
    IsolatedSuccessor,
    /// The leader's clock jumps ten minutes ahead
    LeaderMinutesAhead,
    /// The leader's clock jumps eight days ahead
    LeaderDaysAhead,
    /// A replica whose clock is ten minutes ahead takes over when the leader restarts
    SuccessorMinutesAhead,
    /// A replica uploads to the bucket at 600 kB/s
    SlowUplink,
    /// Each node in turn loses one response of the bucket
    LostResponse,
}

/// What the clients that are already running must achieve while the fault lasts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// Every acknowledgement is prompt.
    NoDelay,
    /// They resume soon, because the sick node can tell them to leave.
    ShortPause,
    /// They resume after their own timeouts.
    OwnTimeouts,
}

/// What the sick node must show while the fault lasts.
pub(super) struct Symptom {
    pub(super) node: usize,
    /// The values of the label of `ottla_node_fault`, of which one must be set.
    pub(super) faults: &'static [&'static str],
    /// A replica needs no clock, so it may serve with a wrong one.
    pub(super) may_serve: bool,
}

impl Fault {
    pub(super) fn applies_to(self, log: LogStore) -> bool {
        self != Fault::LeaderWithoutWal || log == LogStore::Wal
    }

    pub(super) fn changes_clocks(self) -> bool {
        matches!(self, Fault::LeaderMinutesAhead | Fault::LeaderDaysAhead | Fault::SuccessorMinutesAhead)
    }

    pub(super) fn promise(self) -> Promise {
        match self {
            Fault::SlowUplink | Fault::LostResponse => Promise::NoDelay,
            Fault::MuteLeader | Fault::VanishedLeader => Promise::OwnTimeouts,
            _ => Promise::ShortPause,
        }
    }

    /// None if all nodes stay healthy.
    pub(super) fn symptom(self) -> Option<Symptom> {
        let stands_by = |node, faults| Some(Symptom { node, faults, may_serve: false });
        let has_wrong_clock = |node| Some(Symptom { node, faults: &["clock"], may_serve: true });
        match self {
            Fault::LeaderWithoutBucket | Fault::OverlappingCuts => stands_by(0, &["bucket"]),
            Fault::LeaderWithoutWal => stands_by(0, &["log"]),
            // It learns of its successor first, and without both stores it needs long to close its log.
            Fault::LostClose => stands_by(0, &["deposed", "bucket", "log"]),
            Fault::LeaderWithOnlyClients | Fault::VanishedLeader => stands_by(0, &["bucket", "log"]),
            Fault::LeaderWithoutReplicas | Fault::DeafLeader | Fault::MuteLeader => stands_by(0, &["leader"]),
            Fault::ReplicaWithoutLeader | Fault::IsolatedSuccessor => stands_by(1, &["leader"]),
            Fault::ReplicaWithoutBucket => stands_by(1, &["bucket"]),
            Fault::LeaderMinutesAhead | Fault::LeaderDaysAhead => has_wrong_clock(0),
            Fault::SuccessorMinutesAhead => has_wrong_clock(1),
            Fault::SlowUplink | Fault::LostResponse => None,
        }
    }

    pub(super) fn cause(self, topology: &Topology, nodes: &mut [Node]) -> Result<(), String> {
        match self {
            Fault::LeaderWithoutBucket => topology.cut(LEADER, &[Bucket]),
            Fault::LeaderWithoutWal => topology.cut(LEADER, &[Wal]),
            Fault::LeaderWithoutReplicas => topology.cut(LEADER, &REPLICAS),
            Fault::LeaderWithOnlyClients => topology.cut(LEADER, &[REPLICA, OTHER_REPLICA, Bucket, Wal]),
            Fault::LostClose => topology.lose_closes(LEADER, || topology.cut(LEADER, &[Bucket, Wal])),
            Fault::DeafLeader => topology.mute(&REPLICAS, &[LEADER]),
            Fault::MuteLeader => topology.mute(&[LEADER], &[REPLICA, OTHER_REPLICA, Clients]),
            Fault::VanishedLeader => topology.cut(LEADER, &[REPLICA, OTHER_REPLICA, Bucket, Wal, Clients]),
            Fault::ReplicaWithoutLeader => topology.cut(REPLICA, &[LEADER]),
            Fault::ReplicaWithoutBucket => topology.cut(REPLICA, &[Bucket]),
            Fault::OverlappingCuts => {
                topology.cut(LEADER, &[REPLICA])?;
                sleep(SETTLE_TIME);
                topology.cut(LEADER, &[Bucket])
            }
            Fault::IsolatedSuccessor => {
                topology.cut(REPLICA, &[LEADER, OTHER_REPLICA])?;
                sleep(SETTLE_TIME);
                topology.cut(REPLICA, &[Clients])?;
                restart_leader_in_favor_of_second_node(nodes)
            }
            Fault::LeaderMinutesAhead => clocks::set_ahead(&nodes[0], MINUTES_AHEAD),
            Fault::LeaderDaysAhead => clocks::set_ahead(&nodes[0], DAYS_AHEAD),
            Fault::SuccessorMinutesAhead => {
                clocks::set_ahead(&nodes[1], MINUTES_AHEAD)?;
                sleep(SETTLE_TIME / 4);
                restart_leader_in_favor_of_second_node(nodes)
            }
            Fault::SlowUplink => topology.slow_uplink(REPLICA, UPLINK_KILOBYTES_PER_SECOND),
            Fault::LostResponse => [LEADER, REPLICA, OTHER_REPLICA].into_iter().try_for_each(|node| {
                topology.lose_response(node)?;
                // Longer than a request to the bucket waits for its response.
                sleep(SETTLE_TIME / 3);
                Ok(())
            }),
        }
    }
}

/// The third node is paused meanwhile, so that it cannot win the race for the log.
fn restart_leader_in_favor_of_second_node(nodes: &mut [Node]) -> Result<(), String> {
    let [leader, _, rival] = nodes else { unreachable!("a cluster has three nodes") };
    let rival = rival.process().ok_or("the third node does not run")?;
    rival.pause();
    std::thread::scope(|scope| {
        scope.spawn(|| leader.stop());
        sleep(HEAD_START);
        rival.resume();
    });
    leader.spawn().map(drop)
}
