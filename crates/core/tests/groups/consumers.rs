//! Consumer groups (KIP-848): timers, limits, and the rules in which Ottla differs from Kafka. The conformance scripts
//! compare the others with Kafka.

use crate::groups::ledger::p;
use crate::groups::world::{Joiner, TOPIC, World, kind, me};
use ottla_core::groups::{
    ConsumerGroupView, ConsumerHeartbeat, GroupState, HeartbeatError, HeartbeatOutcome, JoinError,
    MemberStatus, MembershipError,
};
use ottla_types::Millis;
use ottla_types::record::GroupConfigured;
use std::ops::Range;

const NO_INTERVAL: (&str, &str) = ("group.consumer.assignment.interval.ms", "0");

pub(crate) fn beat(member_id: &str, member_epoch: i32) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        member_epoch,
        ..Default::default()
    }
}

pub(crate) fn join(member_id: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        rebalance_timeout: Some(Millis(20_000)),
        topics: Some(vec!["topic".to_owned()]),
        ..owning(member_id, 0, 0..0)
    }
}

fn owning(member_id: &str, epoch: i32, partitions: Range<i32>) -> ConsumerHeartbeat {
    ConsumerHeartbeat { owned: Some([(TOPIC, partitions.collect())].into()), ..beat(member_id, epoch) }
}

fn of_instance(instance_id: &str, request: ConsumerHeartbeat) -> ConsumerHeartbeat {
    ConsumerHeartbeat { instance_id: Some(instance_id.to_owned()), ..request }
}

impl World {
    pub(crate) fn consume(&mut self, request: ConsumerHeartbeat) -> Result<MemberStatus, MembershipError> {
        let HeartbeatOutcome::Accepted(status) = kind(self.ask(request))? else {
            panic!("a regex is unresolved")
        };
        Ok(status)
    }

    pub(crate) fn consumer_group(&self) -> Option<ConsumerGroupView<'_>> {
        self.shard.groups().describe_consumer("g", self.shard.catalog())
    }

    /// The ids of the members, whatever the type of the group.
    pub(crate) fn member_ids(&self) -> Vec<String> {
        let classic = self.shard.groups().describe("g").into_iter().flat_map(|group| group.members);
        let consumers = self.consumer_group().into_iter().flat_map(|group| group.members);
        classic
            .map(|member| member.member_id)
            .chain(consumers.map(|member| member.metadata.member_id.clone()))
            .collect()
    }

    /// Member `a` is at epoch 2 and has to revoke partitions 5 to 9 for `b`, which is at epoch 3.
    fn revoking() -> World {
        let mut world = World::with(&[NO_INTERVAL]);
        for request in [join("a"), join("b"), beat("a", 2)] {
            world.consume(request).unwrap();
        }
        world
    }
}

#[test]
fn g_31_g_50_only_heartbeats_keep_a_session_and_they_write_nothing() {
    let mut world = World::new();
    world.consume(join("a")).unwrap();
    world.pass(44_999);
    let records = world.log.len();
    world.consume(beat("a", 2)).unwrap();
    assert_eq!(world.log.len(), records);
    world.pass(44_999);
    world.commit(&me("a", 2), p(0), 1).unwrap();
    world.pass(1);
    assert_eq!(world.consume(beat("a", 2)), Err(MembershipError::UnknownMember));
}

#[test]
fn g_50_g_52_a_member_has_its_rebalance_timeout_to_revoke_and_a_restart_renews_it() {
    for (confirms, expected) in [(true, &["a", "b"][..]), (false, &["b"])] {
        let mut world = World::revoking();
        world.pass(19_999);
        world.restart();
        world.pass(19_999);
        world.consume(owning("a", 2, 0..if confirms { 5 } else { 6 })).unwrap();
        world.pass(1);
        assert_eq!(world.member_ids(), expected);
    }
}

#[test]
fn g_50_a_removal_that_the_log_refuses_is_repeated() {
    let mut world = World::new();
    world.consume(join("a")).unwrap();
    world.refuse(|world| world.pass(45_000));
    assert_eq!(world.member_ids(), ["a"]);
    world.pass(1000);
    assert!(world.member_ids().is_empty());
}

#[test]
fn g_27_g_83_the_previous_epoch_is_accepted_after_a_lost_response() {
    let mut world = World::revoking();
    assert_eq!(world.consume(owning("a", 2, 0..5)).unwrap().member_epoch, 3);
    assert_eq!(world.consume(beat("a", 2)).unwrap().assignment, Some((0..5).map(p).collect()));
    assert_eq!(world.consume(owning("a", 2, 0..6)), Err(MembershipError::FencedEpoch));
    let may_fetch = |epoch| world.shard.groups().check_offset_fetch("g", Some("a"), epoch).is_ok();
    assert_eq!([1, 2, 3, 4].map(may_fetch), [false, true, true, false]);
}

#[test]
fn g_26_g_29_a_static_member_may_repeat_its_join_and_is_kept_until_its_session_expires() {
    let mut world = World::new();
    let first = world.consume(of_instance("i", join("a"))).unwrap();
    assert_eq!(world.consume(of_instance("i", join("a"))), Ok(first));
    assert_eq!(world.consume(of_instance("j", join("a"))), Err(MembershipError::ChangedInstance));
    world.pass(44_999);
    world.consume(of_instance("i", beat("a", -2))).unwrap();
    assert_eq!(world.member_ids(), ["a"]);
    world.pass(1);
    assert!(world.member_ids().is_empty());
}

#[test]
fn g_10_g_23_a_full_group_refuses_only_new_members() {
    let mut world = World::with(&[("group.consumer.max.size", "1")]);
    world.consume(of_instance("i", join("a"))).unwrap();
    assert_eq!(world.consume(join("b")), Err(MembershipError::GroupFull));
    world.consume(of_instance("i", beat("a", -2))).unwrap();
    world.consume(of_instance("i", join("b"))).unwrap();
}

#[test]
fn g_13_a_stored_value_outside_the_bounds_is_clamped() {
    let mut world = World::new();
    let configs = vec![("consumer.heartbeat.interval.ms".to_owned(), "30000".to_owned())];
    world.append(GroupConfigured { group_id: "g".to_owned(), configs }.into());
    world.restart();
    assert_eq!(world.consume(join("a")).unwrap().heartbeat_interval, Millis(15_000));
}

#[test]
fn g_43_most_votes_choose_the_assignor_and_the_broker_breaks_ties() {
    let mut world = World::new();
    for (member, vote, expected) in [
        ("a", Some("range"), "range"),
        ("b", None, "range"),
        ("c", Some("uniform"), "uniform"),
        ("d", Some("range"), "range"),
    ] {
        world.consume(ConsumerHeartbeat { assignor: vote.map(str::to_owned), ..join(member) }).unwrap();
        assert_eq!(world.consumer_group().unwrap().assignor, expected);
    }
}

#[test]
fn g_57_g_58_a_regex_is_resolved_within_the_heartbeat_and_again_when_topics_change() {
    let mut world = World::with(&[NO_INTERVAL]);
    let by_regex = |member| ConsumerHeartbeat {
        topics: None,
        regex: Some(".*".to_owned()),
        topics_version: 1,
        ..join(member)
    };
    let resolve = |world: &mut World, request: ConsumerHeartbeat, names: &[&str]| {
        assert_eq!(world.ask(request.clone()), Ok(HeartbeatOutcome::ResolveRegex(".*".to_owned())));
        let resolution = Some((".*".to_owned(), names.iter().map(ToString::to_string).collect()));
        world.consume(ConsumerHeartbeat { resolution, ..request }).unwrap().assignment.map(|all| all.len())
    };
    assert_eq!(resolve(&mut world, by_regex("a"), &["topic"]), Some(10));
    world.restart();
    assert_eq!(resolve(&mut world, beat("a", 2), &["topic"]), None);
    assert_eq!(
        resolve(&mut world, ConsumerHeartbeat { topics_version: 1, ..beat("a", 2) }, &["other", "topic"]),
        Some(20)
    );
    for request in [by_regex("b"), beat("a", -1), beat("b", -1)] {
        world.consume(request).unwrap();
    }
    assert_eq!(resolve(&mut world, by_regex("c"), &[]), Some(0));
}

#[test]
fn g_84_offsets_expire_without_a_subscriber_and_then_the_group_does() {
    let mut world =
        World::with(&[("offsets.retention.minutes", "1"), ("offsets.retention.check.interval.ms", "1000")]);
    world.consume(join("a")).unwrap();
    world.commit(&me("a", 2), p(0), 1).unwrap();
    for _ in 0..3 {
        world.pass(40_000);
        world.consume(beat("a", 2)).unwrap();
    }
    assert_eq!(world.fetch(p(0)), Some(1));
    world.consume(beat("a", -1)).unwrap();
    world.pass(1000);
    assert_eq!((world.fetch(p(0)), world.consumer_group()), (None, None));
}

#[test]
fn g_70_g_71_g_75_the_policy_decides_about_migration() {
    for (policy, upgrades, downgrades) in [
        ("bidirectional", true, true),
        ("upgrade", true, false),
        ("downgrade", false, true),
        ("disabled", false, false),
    ] {
        let new_world = || World::with(&[NO_INTERVAL, ("group.consumer.migration.policy", policy)]);
        let mut world = new_world();
        world.join(&Joiner::new("old"));
        assert_eq!(world.consume(join("a")).is_ok(), upgrades, "{policy}");

        let mut world = new_world();
        world.consume(join("a")).unwrap();
        let ticket = world.join(&Joiner::new("old"));
        if policy == "disabled" {
            assert_eq!(world.join_error(ticket), JoinError::InconsistentProtocol);
            continue;
        }
        world.consume(beat("a", -1)).unwrap();
        world.restart();
        assert_eq!(world.state(), downgrades.then_some(GroupState::PreparingRebalance), "{policy}");
        assert_eq!(world.heartbeat(&me("old", 3)), Err(HeartbeatError::RebalanceInProgress), "{policy}");
    }
}
