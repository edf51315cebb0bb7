//! Each rule of the state machine, with the case in which it must not apply.

use super::*;

const EPOCH: u32 = 5;
const TICK: Duration = Duration::from_millis(250);
const WRONG: Option<ClockSkew> = Some(ClockSkew { millis: 600_000 });

/// A node whose time a test advances.
struct Node {
    health: Health,
    now: Duration,
}

impl Node {
    fn leader(has_wal: bool) -> Node {
        Node { health: Health::new(true, EPOCH, has_wal), now: Duration::ZERO }
    }

    fn replica(has_wal: bool) -> Node {
        let mut node = Node { health: Health::new(false, EPOCH, has_wal), now: Duration::ZERO };
        node.see(Event::SessionAlive);
        node
    }

    fn see(&mut self, event: Event) {
        self.health.observe(self.now, event);
    }

    /// Repeats events at every tick. Returns the seconds until the node yields, and its fault.
    fn live(&mut self, seconds: u32, events: &[Event]) -> Option<(f32, FaultKind)> {
        let start = self.now;
        for _ in 0..4 * seconds {
            events.iter().for_each(|event| self.see(event.clone()));
            let NodeStatus { state, fault, .. } = self.verdict().status;
            if state == NodeState::Yielding {
                return Some(((self.now - start).as_secs_f32(), fault.unwrap().kind));
            }
            self.now += TICK;
        }
        None
    }

    /// Like [`Node::live`], for a replica that sees the log grow but cannot reach the leader.
    fn live_cut_off(&mut self, seconds: u32) -> Option<FaultKind> {
        (0..seconds).find_map(|_| {
            let followed = Event::Followed { epoch: self.health.epoch, position: self.now.as_secs() + 1 };
            self.live(1, &[followed]).map(|(_, kind)| kind)
        })
    }

    fn verdict(&mut self) -> Verdict {
        self.health.decide(self.now)
    }

    fn fault(&mut self) -> Option<FaultKind> {
        self.verdict().status.fault.map(|fault| fault.kind)
    }
}

fn healthy(state: NodeState) -> Report {
    Report { address: "other".to_owned(), state, epoch: EPOCH, ..Report::default() }
}

fn lease(has_lease: bool, sessions: usize) -> Event {
    Event::Leadership { has_lease, sessions }
}

#[test]
fn c_48_a_leader_without_the_log_yields_as_soon_as_it_hears_of_a_successor() {
    let successor = Event::Reported(Report { epoch: EPOCH + 1, ..healthy(NodeState::Leading) });
    assert_eq!(
        Node::leader(false).live(9, &[lease(false, 0), successor.clone()]),
        Some((0.0, FaultKind::Deposed))
    );
    assert_eq!(
        Node::leader(false).live(60, &[lease(true, 0), successor]),
        None,
        "it has a copy of the bucket"
    );
}

#[test]
fn c_48_a_leader_that_has_lost_the_log_and_its_replicas_yields() {
    let mut leader = Node::leader(false);
    leader.live(3, &[lease(true, 2), Event::Reported(healthy(NodeState::Serving))]);
    assert_eq!(leader.live(60, &[lease(false, 0)]), Some((7.0, FaultKind::Log)));
}

#[test]
fn c_48_an_outage_of_the_store_for_all_nodes_changes_no_role() {
    let mut leader = Node::leader(false);
    assert_eq!(leader.live(600, &[lease(false, 2), Event::Reported(healthy(NodeState::Serving))]), None);
    assert_eq!(leader.fault(), Some(FaultKind::Log));
    assert_eq!(Node::leader(false).live(600, &[lease(false, 0)]), None, "it is the only node");

    let mut replica = Node::replica(false);
    let stalled = Event::Connected(Report { is_stalled: true, ..healthy(NodeState::Leading) });
    let refused = Event::SessionFailed(NodeFault::new(FaultKind::Leader, "timed out"));
    assert_eq!(replica.live(600, &[stalled, refused]), None);
    assert_eq!(replica.fault(), Some(FaultKind::Log));
}

#[test]
fn c_48_with_a_wal_a_node_yields_for_the_bucket_only_if_another_one_has_it() {
    for lacks_bucket in [false, true] {
        let expected = (!lacks_bucket).then_some((9.0, FaultKind::Bucket));
        let report = |state| Report { lacks_bucket, ..healthy(state) };
        let mut leader = Node::leader(true);
        let events = [Event::ProbeBegun, lease(true, 1), Event::Reported(report(NodeState::Serving))];
        assert_eq!(leader.live(600, &events), expected);
        let events = [Event::ProbeBegun, Event::SessionAlive, Event::Connected(report(NodeState::Leading))];
        assert_eq!(Node::replica(true).live(600, &events), expected);
        if lacks_bucket {
            assert_eq!(
                leader.live(600, &[lease(true, 0)]),
                None,
                "the replica has stopped during the outage"
            );
            assert_eq!(leader.fault(), Some(FaultKind::Bucket));
        }
    }
}

#[test]
fn c_48_a_node_whose_request_times_out_after_the_end_of_an_outage_stays() {
    let mut replica = Node::replica(true);
    let leader = |lacks_bucket| Event::Connected(Report { lacks_bucket, ..healthy(NodeState::Leading) });
    assert_eq!(replica.live(60, &[Event::ProbeBegun, Event::SessionAlive, leader(true)]), None);
    assert_eq!(replica.live(6, &[Event::SessionAlive, leader(false)]), None);
    assert_eq!(replica.live(60, &[Event::ProbeEnded(Ok(())), Event::SessionAlive, leader(false)]), None);
    assert_eq!(replica.fault(), None);
}

#[test]
fn c_48_a_leader_yields_only_to_a_larger_group() {
    for (sessions, cut_off, yields) in [(0, 1, false), (0, 2, true), (1, 2, false), (1, 3, true)] {
        let outcome = Node::leader(false).live(60, &[lease(true, sessions), Event::CutOffNodes(cut_off)]);
        assert_eq!(outcome, yields.then_some((0.0, FaultKind::Isolation)), "{sessions} and {cut_off}");
    }
}

#[test]
fn c_21_c_48_a_leader_with_a_wrong_clock_hands_over_to_a_replica_with_a_right_one() {
    for (report, yields) in [
        (healthy(NodeState::Serving), true),
        (healthy(NodeState::StandingBy), false),
        (Report { has_wrong_clock: true, ..healthy(NodeState::Serving) }, false),
        (Report { lacks_bucket: true, ..healthy(NodeState::Serving) }, false),
    ] {
        let mut leader = Node::leader(true);
        let outcome = leader.live(60, &[lease(true, 1), Event::Clock(WRONG), Event::Reported(report)]);
        assert_eq!(outcome, yields.then_some((0.0, FaultKind::Clock)));
        assert_eq!(leader.fault(), Some(FaultKind::Clock));
    }
    let mut replica = Node::replica(false);
    let leader = Event::Connected(Report { has_wrong_clock: true, ..healthy(NodeState::Leading) });
    assert_eq!(replica.live(60, &[Event::Clock(WRONG), Event::SessionAlive, leader]), None);
    assert_eq!(replica.verdict().handicap, HANDICAP);
}

#[test]
fn c_48_a_replica_needs_both_its_session_and_new_connections() {
    for working in [Event::SessionAlive, Event::Connected(healthy(NodeState::Leading))] {
        assert_eq!(Node::replica(false).live(60, &[working]), Some((10.0, FaultKind::Leader)));
    }
    let behind = Event::SessionFailed(NodeFault::new(FaultKind::Bucket, "timed out"));
    assert_eq!(
        Node::replica(false).live(60, &[Event::Connected(healthy(NodeState::Leading)), behind]),
        Some((10.0, FaultKind::Bucket))
    );
}

#[test]
fn c_48_a_replica_keeps_its_clients_for_a_hand_over_and_for_a_new_leader() {
    let mut replica = Node::replica(false);
    assert_eq!(replica.live_cut_off(5), None);
    replica.see(Event::ReachedOthers(1));
    assert_eq!(replica.live_cut_off(14), None);
    replica.see(Event::Followed { epoch: EPOCH + 1, position: 1 });
    assert!(!replica.verdict().posts_notices, "the new leader has not had its chance");
    assert_eq!(replica.live_cut_off(19), None);
    assert_eq!(replica.live_cut_off(2), Some(FaultKind::Leader));
}

#[test]
fn c_48_a_replica_keeps_its_clients_longer_if_the_leader_has_lost_most_nodes() {
    for (is_in_minority, seconds) in [(false, 10.0), (true, 20.0)] {
        let yielded = Node::replica(false).live(60, &[Event::LeaderInMinority(is_in_minority)]);
        assert_eq!(yielded, Some((seconds, FaultKind::Leader)));
    }
}

#[test]
fn c_48_a_node_that_joins_after_a_long_cut_does_not_yield_for_that_cut() {
    let mut node = Node { health: Health::new(false, EPOCH, false), now: Duration::ZERO };
    assert_eq!(node.live(60, &[Event::ConnectionFailed("timed out".to_owned())]), None);
    assert_eq!(node.live(60, &[Event::SessionAlive]), Some((10.0, FaultKind::Leader)));
}

#[test]
fn c_48_only_a_node_that_is_cut_off_alone_from_a_living_leader_claims_late() {
    let mut orphan = Node::replica(false);
    orphan.live(9, &[]);
    assert_eq!((orphan.verdict().handicap, orphan.verdict().posts_notices), (Duration::ZERO, false));

    let mut replica = Node::replica(false);
    replica.live_cut_off(5);
    assert!(replica.verdict().posts_notices);
    replica.see(Event::Followed { epoch: EPOCH + 1, position: 9 });
    assert_eq!(replica.verdict().handicap, HANDICAP, "the leader has resigned");
    replica.see(Event::ReachedOthers(1));
    assert_eq!(replica.verdict().handicap, Duration::ZERO);
}

#[test]
fn c_48_a_node_that_has_yielded_for_a_cut_claims_late_until_it_reaches_a_leader() {
    for (fault, handicap) in [
        (FaultKind::Leader, HANDICAP),
        (FaultKind::Isolation, HANDICAP),
        (FaultKind::Deposed, Duration::ZERO),
    ] {
        let mut node = Node { health: Health::new(false, EPOCH, false), now: Duration::ZERO };
        node.see(Event::Rejoined(fault));
        assert_eq!(node.verdict().handicap, handicap, "{fault:?}");
        node.see(Event::Connected(healthy(NodeState::Leading)));
        assert_eq!(node.verdict().handicap, Duration::ZERO);
    }
}

#[test]
fn c_48_a_leader_keeps_its_role_if_its_replicas_show_the_same_time() {
    for (replica_millis, yields) in [(998_000, false), (400_000, true)] {
        let report = Report { wall_millis: Some(replica_millis), ..healthy(NodeState::Serving) };
        let events =
            [lease(true, 1), Event::WallClock(1_000_000), Event::Clock(WRONG), Event::Reported(report)];
        let mut leader = Node::leader(false);
        assert_eq!(leader.live(60, &events).is_some(), yields);
        assert_eq!(leader.fault(), Some(FaultKind::Clock));
    }
}
