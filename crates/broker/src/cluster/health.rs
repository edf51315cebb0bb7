//! Decides whether a node leads, serves, stands by or yields (C-48). It has no clock and no I/O: the
//! [monitor](super::monitor) gives it events and the time.
//!
//! ```text
//!                 gets a session                    claims the log
//!   standing by ─────────────────▶ serving ──────────────────────────▶ leading
//!        ▲                            │ no session or no new               │ another node has taken over
//!        │                            │ connection for 10 s; lacks         │ it is outnumbered by cut-off nodes
//!        │                            │ the bucket that the leader has     │ a replica has the bucket or the time,
//!        │                            ▼                                    │ and it has not
//!        └──────── starts again ── yielding ◀──────────────────────────────┘ it has lost a store and its replicas
//! ```
//!
//! A node yields only if another node is healthier, or if it cannot tell. So nodes that share a fault keep their roles.
//! Each role gets a new state machine, and a node on standby may also claim the log. If such a node shares the leader's
//! address, it counts as a spare for as long as it has no fault.

#[cfg(test)]
mod tests;

use crate::observe::node_health::{FaultKind, NodeFault, NodeState, NodeStatus};
use crate::timing::{
    CLOCK_TOLERANCE, CONFIRMATION_TIME, FAULT_GRACE, HANDICAP, MAX_ISOLATION, REPORT_LIFETIME,
    SAME_CAUSE_WINDOW,
};
use ottla_store::ClockSkew;
use ottla_types::spare::Spare;
use std::collections::BTreeMap;
use std::time::Duration;

/// What a node tells another one about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Report {
    /// The address at which the node accepts other nodes, which identifies it.
    pub(super) address: String,
    pub(super) state: NodeState,
    /// The epoch that it leads or follows.
    pub(super) epoch: u32,
    pub(super) lacks_bucket: bool,
    pub(super) has_wrong_clock: bool,
    /// Its wall clock, in milliseconds since 1970. None until it has read the clock.
    pub(super) wall_millis: Option<u64>,
    /// It leads, and cannot write the log.
    pub(super) is_stalled: bool,
    /// It sees the log grow, and cannot connect to the leader.
    pub(super) is_cut_off: bool,
    /// A spare lists itself, and the leader lists all spares.
    pub(super) spares: Vec<Spare>,
}

/// Something that the node has observed.
#[derive(Clone, Debug)]
pub(super) enum Event {
    /// The latest comparison with the store's clock.
    Clock(Option<ClockSkew>),
    /// A reading of this node's wall clock, in milliseconds since 1970.
    WallClock(u64),
    /// With a WAL: a read of the bucket has begun, has succeeded, or has failed for this reason.
    ProbeBegun,
    ProbeEnded(Result<(), String>),
    /// On the leader: whether it holds its lease, and how many replicas have a session.
    Leadership {
        has_lease: bool,
        sessions: usize,
    },
    /// On the leader: the report of another node.
    Reported(Report),
    /// On the leader: the size of the largest group of nodes that can reach each other but not the leader, according to
    /// their notices.
    CutOffNodes(usize),
    /// On a starting replica: the fault that ended the node's previous role.
    Rejoined(FaultKind),
    /// On a replica: how far it has read the log.
    Followed {
        epoch: u32,
        position: u64,
    },
    /// On a replica: whether the log shows that most nodes have no session with the leader.
    LeaderInMinority(bool),
    /// On a replica: the leader has answered within a session.
    SessionAlive,
    /// On a node that shares the leader's address: the leader has answered, and the node has caught up.
    SpareAlive(Spare),
    SessionFailed(NodeFault),
    /// On a replica: a new connection to the leader.
    Connected(Report),
    ConnectionFailed(String),
    /// On a cut-off replica: how many other cut-off nodes it can reach.
    ReachedOthers(usize),
}

/// What follows from the events so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) status: NodeStatus,
    /// How much longer than others the node waits before it claims the log.
    pub(super) handicap: Duration,
    /// The node should tell the leader through the bucket that it is cut off.
    pub(super) posts_notices: bool,
}

/// The health of a node in one role. Times are those of its steady clock.
#[derive(Debug)]
pub(super) struct Health {
    state: NodeState,
    epoch: u32,
    has_wal: bool,
    wrong_clock: Option<ClockSkew>,
    wall_millis: Option<u64>,
    /// Since when reads of the bucket have not succeeded, and the last error.
    bucket_silent_since: Option<Duration>,
    bucket_error: Option<String>,
    /// Since when this node has been unable to reach the bucket while another node could.
    worse_off_since: Option<Duration>,
    /// The last report of each other node, with its time. A replica has only that of the leader.
    reports: BTreeMap<String, (Duration, Report)>,
    leading: Leading,
    following: Following,
    reason_to_yield: Option<NodeFault>,
}

#[derive(Debug, Default)]
struct Leading {
    stalled_since: Option<Duration>,
    sessions: usize,
    cut_off_nodes: usize,
}

#[derive(Debug, Default)]
struct Following {
    position: u64,
    last_growth: Duration,
    /// A new epoch resets both this and `last_connection`, to give the new leader a fresh chance.
    last_session: Duration,
    last_connection: Duration,
    session_fault: Option<NodeFault>,
    connection_error: Option<String>,
    /// Unlike the timestamps, this carries over into a new epoch, because the handicap matters precisely when a leader
    /// resigns.
    is_cut_off: bool,
    reached_others: usize,
    is_leader_in_minority: bool,
    /// This node, once it has followed a leader that has its address.
    as_spare: Option<Spare>,
}

impl Health {
    /// Time starts at zero for each role.
    pub(super) fn new(leads: bool, epoch: u32, has_wal: bool) -> Health {
        Health {
            state: if leads { NodeState::Leading } else { NodeState::StandingBy },
            epoch,
            has_wal,
            wrong_clock: None,
            wall_millis: None,
            bucket_silent_since: None,
            bucket_error: None,
            worse_off_since: None,
            reports: BTreeMap::new(),
            leading: Leading::default(),
            following: Following::default(),
            reason_to_yield: None,
        }
    }

    pub(super) fn observe(&mut self, now: Duration, event: Event) {
        let following = &mut self.following;
        match event {
            Event::Clock(skew) => self.wrong_clock = skew.filter(|skew| skew.is_excessive()),
            Event::WallClock(millis) => self.wall_millis = Some(millis),
            Event::ProbeBegun => _ = self.bucket_silent_since.get_or_insert(now),
            Event::ProbeEnded(outcome) => {
                self.bucket_silent_since.take_if(|_| outcome.is_ok());
                self.bucket_error = outcome.err();
            }
            Event::Leadership { has_lease, sessions } => {
                self.leading.stalled_since = (!has_lease).then(|| self.leading.stalled_since.unwrap_or(now));
                self.leading.sessions = sessions;
            }
            Event::Reported(report) => {
                self.reports.retain(|_, (time, _)| now < *time + 4 * SAME_CAUSE_WINDOW);
                self.reports.insert(report.address.clone(), (now, report));
            }
            Event::CutOffNodes(count) => self.leading.cut_off_nodes = count,
            Event::Rejoined(fault) => {
                following.is_cut_off = matches!(fault, FaultKind::Leader | FaultKind::Isolation);
            }
            Event::Followed { epoch, position } => {
                if std::mem::replace(&mut following.position, position) < position {
                    following.last_growth = now;
                }
                if std::mem::replace(&mut self.epoch, epoch) != epoch {
                    following.last_session = now;
                    following.last_connection = now;
                    self.reports.clear();
                }
            }
            Event::LeaderInMinority(is_in_minority) => following.is_leader_in_minority = is_in_minority,
            Event::SessionAlive => {
                following.last_session = now;
                following.session_fault = None;
                if self.state == NodeState::StandingBy {
                    self.state = NodeState::Serving;
                    // The session has just connected, however long the leader was unreachable before.
                    following.last_connection = now;
                }
            }
            Event::SpareAlive(spare) => {
                following.last_session = now;
                following.session_fault = None;
                following.as_spare = Some(spare);
            }
            Event::SessionFailed(fault) => following.session_fault = Some(fault),
            Event::Connected(report) => {
                following.last_connection = now;
                following.connection_error = None;
                following.is_cut_off = false;
                following.reached_others = 0;
                // A leader that cannot write admits no replicas. If it alone has that fault, a replica will take over.
                if report.is_stalled {
                    following.last_session = now;
                }
                self.reports = BTreeMap::from([(report.address.clone(), (now, report))]);
            }
            Event::ConnectionFailed(error) => following.connection_error = Some(error),
            Event::ReachedOthers(count) => following.reached_others = count,
        }
    }

    /// What this node tells others. The caller adds the address.
    pub(super) fn report(&self, now: Duration) -> Report {
        let state = self.visible_state(now);
        Report {
            address: String::new(),
            state,
            epoch: self.epoch,
            lacks_bucket: self.lacks_bucket(now),
            has_wrong_clock: self.wrong_clock.is_some(),
            wall_millis: self.wall_millis,
            is_stalled: self.leading.stalled_since.is_some(),
            is_cut_off: self.following.is_cut_off,
            spares: match state {
                NodeState::Spare => self.following.as_spare.iter().cloned().collect(),
                NodeState::Leading => self.spares(now),
                NodeState::StandingBy | NodeState::Serving | NodeState::Yielding => Vec::new(),
            },
        }
    }

    /// Call this several times a second.
    pub(super) fn decide(&mut self, now: Duration) -> Verdict {
        let is_worse_off = self.lacks_bucket(now) && self.peers(now).any(|peer| !peer.lacks_bucket);
        self.worse_off_since = is_worse_off.then(|| self.worse_off_since.unwrap_or(now));
        // If the log is not growing, the leader may simply be gone, and this node must not delay its takeover.
        let Following { last_connection, last_growth, .. } = self.following;
        let posts_notices =
            now >= last_connection + FAULT_GRACE && last_growth >= last_connection + FAULT_GRACE / 2;
        self.following.is_cut_off |= posts_notices;

        let reason_to_yield = match self.state {
            NodeState::Leading => self.leader_must_yield(now),
            NodeState::Serving => self.replica_must_yield(now),
            NodeState::StandingBy | NodeState::Spare | NodeState::Yielding => None,
        };
        if reason_to_yield.is_some() {
            self.state = NodeState::Yielding;
            self.reason_to_yield = reason_to_yield;
        }
        let is_alone = self.following.is_cut_off && self.following.reached_others == 0;
        let is_handicapped = is_alone || self.wrong_clock.is_some() || self.lacks_bucket(now);
        Verdict {
            status: NodeStatus {
                state: self.visible_state(now),
                fault: self.reason_to_yield.clone().or_else(|| self.fault(now)),
                spares: self.spares(now),
            },
            handicap: if is_handicapped { HANDICAP } else { Duration::ZERO },
            posts_notices,
        }
    }

    fn visible_state(&self, now: Duration) -> NodeState {
        let is_spare = self.state == NodeState::StandingBy && self.following.as_spare.is_some();
        if is_spare && self.fault(now).is_none() { NodeState::Spare } else { self.state }
    }

    /// The spares that the recent reports list.
    fn spares(&self, now: Duration) -> Vec<Spare> {
        let recent = self.reports.values().filter(|(time, _)| now < *time + REPORT_LIFETIME);
        let current = recent.filter(|(_, report)| report.epoch == self.epoch);
        current.flat_map(|(_, report)| report.spares.clone()).collect()
    }

    fn leader_must_yield(&self, now: Duration) -> Option<NodeFault> {
        let Leading { stalled_since, sessions, cut_off_nodes } = self.leading;
        // A node running on a copy of the bucket also reports later epochs, but in that case this node still holds its
        // lease.
        if stalled_since.is_some() && self.reports.values().any(|(_, report)| report.epoch > self.epoch) {
            let reason = "another node has taken over, because this one could not write to the log";
            return Some(NodeFault::new(FaultKind::Deposed, reason));
        }
        if stalled_since.is_none() && cut_off_nodes > 1 + sessions {
            let reason = "a majority of the other nodes are unreachable, and they reach each other";
            return Some(NodeFault::new(FaultKind::Isolation, reason));
        }
        if self.has_long_been_worse_off(now) {
            return self.bucket_fault(now);
        }
        if self.peers(now).any(|peer| self.has_better_clock(peer) && !peer.lacks_bucket)
            && let Some(fault) = self.clock_fault()
        {
            return Some(fault);
        }
        // With a WAL, a leader that can reach the bucket sees a successor's claim there, however long the WAL is down.
        let since = if self.has_wal { self.bucket_silent_since } else { stalled_since }?;
        self.has_lost_its_replicas(now, since).then(|| self.fault(now))?
    }

    /// Two nodes that show the same time may still judge it differently, because they have heard from different
    /// gateways of the store, or at different moments. A handover would gain nothing then.
    fn has_better_clock(&self, peer: &Report) -> bool {
        let difference = self.wall_millis.zip(peer.wall_millis).map(|(own, other)| own.abs_diff(other));
        !peer.has_wrong_clock
            && difference.is_none_or(|millis| Duration::from_millis(millis) > CLOCK_TOLERANCE)
    }

    /// Whether possibly healthy replicas went silent at about the time that a store did, which was at `since`.
    fn has_lost_its_replicas(&self, now: Duration, since: Duration) -> bool {
        let mut reports = self.reports.values();
        now >= since + CONFIRMATION_TIME
            && reports.clone().all(|(time, _)| now >= *time + CONFIRMATION_TIME)
            && reports.any(|(time, report)| *time + SAME_CAUSE_WINDOW >= since && !report.lacks_bucket)
    }

    fn replica_must_yield(&self, now: Duration) -> Option<NodeFault> {
        if self.has_long_been_worse_off(now) {
            return self.bucket_fault(now);
        }
        // If other nodes cannot reach the leader either, it may hand over, and until then clients have no better node
        // to use.
        let expects_handover = self.following.reached_others > 0 || self.following.is_leader_in_minority;
        let patience = if expects_handover { 2 * MAX_ISOLATION } else { MAX_ISOLATION };
        self.leader_fault(now, patience)
    }

    /// The fault to report, whether or not the node yields for it.
    fn fault(&self, now: Duration) -> Option<NodeFault> {
        let of_role = match (self.state, self.leading.stalled_since) {
            (NodeState::Leading, Some(since)) if now >= since + FAULT_GRACE => {
                let store = if self.has_wal { "WAL" } else { "bucket" };
                Some(NodeFault::new(FaultKind::Log, format!("the {store} accepts no writes to the log")))
            }
            (NodeState::Leading, _) => None,
            _ if self.peers(now).any(|leader| leader.is_stalled)
                && self.following.session_fault.is_some() =>
            {
                Some(NodeFault::new(FaultKind::Log, "the leader cannot write to the log"))
            }
            _ => self.leader_fault(now, FAULT_GRACE),
        };
        self.bucket_fault(now).or(of_role).or_else(|| self.clock_fault())
    }

    fn leader_fault(&self, now: Duration, patience: Duration) -> Option<NodeFault> {
        let Following { last_session, last_connection, session_fault, connection_error, .. } =
            &self.following;
        let silence = || "the leader does not respond".to_owned();
        if now >= *last_connection + patience {
            Some(NodeFault::new(FaultKind::Leader, connection_error.clone().unwrap_or_else(silence)))
        } else if now >= *last_session + patience {
            Some(session_fault.clone().unwrap_or_else(|| NodeFault::new(FaultKind::Leader, silence())))
        } else {
            None
        }
    }

    fn bucket_fault(&self, now: Duration) -> Option<NodeFault> {
        let cause = self.bucket_error.as_deref().unwrap_or("it does not respond");
        self.lacks_bucket(now)
            .then(|| NodeFault::new(FaultKind::Bucket, format!("the bucket cannot be read: {cause}")))
    }

    fn clock_fault(&self) -> Option<NodeFault> {
        self.wrong_clock
            .map(|skew| NodeFault::new(FaultKind::Clock, format!("{skew}: synchronize the clocks")))
    }

    fn lacks_bucket(&self, now: Duration) -> bool {
        self.bucket_silent_since.is_some_and(|since| now >= since + FAULT_GRACE / 2)
    }

    fn has_long_been_worse_off(&self, now: Duration) -> bool {
        self.worse_off_since.is_some_and(|since| now >= since + CONFIRMATION_TIME)
    }

    /// The recent reports of the nodes that serve clients in this epoch, or are ready to.
    fn peers(&self, now: Duration) -> impl Iterator<Item = &Report> {
        let recent = self.reports.values().filter(move |(time, _)| now < *time + REPORT_LIFETIME);
        let serves = |report: &&Report| {
            matches!(report.state, NodeState::Spare | NodeState::Serving | NodeState::Leading)
        };
        recent.map(|(_, report)| report).filter(serves).filter(|report| report.epoch == self.epoch)
    }
}
