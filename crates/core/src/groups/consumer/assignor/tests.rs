//! The properties of the assignors, for small random groups and for 1,000 members with 10,000 partitions.

use super::{GroupSpec, MemberSpec};
use ottla_types::{TopicId, TopicPartition};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

type Targets = Vec<Vec<TopicPartition>>;

const ALL: u16 = u16::MAX;

fn subscribes(mask: u16, topic: TopicId) -> bool {
    mask >> topic.0[0] & 1 == 1
}

/// Assigns topics of these sizes to members whose subscriptions are bit masks. Checks that the same input gives
/// the same target (G-60), and that each partition goes to exactly one of its subscribers (G-64).
fn assign(assignor: &str, sizes: &[i32], masks: &[u16], previous: &[Vec<TopicPartition>]) -> Targets {
    let topics = |mask| {
        (0..)
            .map(|n| TopicId([n; 16]))
            .take(sizes.len())
            .zip(sizes.iter().copied())
            .filter(move |(id, _)| subscribes(mask, *id))
    };
    let mut spec = GroupSpec::default();
    let mut numbers = BTreeMap::new();
    for (index, mask) in masks.iter().enumerate() {
        let subscription = *numbers.entry(mask).or_insert_with(|| spec.add_subscription(topics(*mask)));
        spec.members
            .push(MemberSpec { subscription, previous: previous.get(index).map_or(&[], Vec::as_slice) });
    }
    let targets = spec.assign(assignor);
    assert_eq!(targets, spec.assign(assignor));
    for (target, mask) in targets.iter().zip(masks) {
        assert!(target.is_sorted() && target.iter().all(|at| subscribes(*mask, at.topic)));
    }
    let mut assigned = targets.concat();
    assigned.sort();
    let subscribed = topics(masks.iter().fold(0, |all, mask| all | mask));
    let expected = subscribed
        .flat_map(|(topic, size)| (0..size).map(move |partition| TopicPartition { topic, partition }));
    assert_eq!(assigned, expected.collect::<Vec<_>>());
    targets
}

/// Assigns with `uniform`, and checks that the result is balanced and that a repetition moves nothing.
fn uniform(sizes: &[i32], masks: &[u16], previous: &[Vec<TopicPartition>]) -> Targets {
    let targets = assign("uniform", sizes, masks, previous);
    for topic in targets.iter().flatten().map(|at| at.topic).collect::<BTreeSet<_>>() {
        let owners = targets.iter().filter(|target| target.iter().any(|at| at.topic == topic));
        let subscribers = targets.iter().zip(masks).filter(|(_, mask)| subscribes(**mask, topic));
        assert!(owners.map(Vec::len).max() <= subscribers.map(|(target, _)| target.len() + 1).min());
    }
    assert_eq!(assign("uniform", sizes, masks, &targets), targets);
    targets
}

/// Checks that members with equal subscriptions keep as many partitions as a balanced assignment allows.
fn check_stickiness(sizes: &[i32], members: usize, previous: &[Vec<TopicPartition>]) {
    let targets = uniform(sizes, &vec![ALL; members], previous);
    let kept: usize = previous
        .iter()
        .zip(&targets)
        .map(|(old, new)| old.iter().filter(|at| new.contains(at)).count())
        .sum();
    let total = targets.concat().len();
    let quota = total / members;
    let extras = total % members;
    let loads = previous.iter().take(members).map(Vec::len);
    let over_quota = loads.clone().filter(|load| *load > quota).count();
    assert_eq!(kept, loads.map(|load| load.min(quota)).sum::<usize>() + over_quota.min(extras));
}

proptest! {
    #[test]
    fn g_61_equal_subscriptions_move_the_fewest_partitions(
        sizes in vec(1..30, 1..5),
        before in vec(any::<u16>(), 0..12),
        members in 1..20_usize,
    ) {
        check_stickiness(&sizes, members, &assign("range", &sizes, &before, &[]));
    }

    #[test]
    fn g_60_g_62_g_64_different_subscriptions_are_balanced(
        sizes in vec(1..30, 1..8),
        before in vec(any::<u16>(), 0..12),
        after in vec(any::<u16>(), 0..12),
    ) {
        uniform(&sizes, &after, &uniform(&sizes, &before, &[]));
    }
}

#[test]
fn g_61_g_62_the_same_holds_for_10000_partitions_and_1000_members() {
    let sizes = [625; 16];
    let first = uniform(&sizes, &[ALL; 1000], &[]);
    for members in [500, 999, 1001, 1700] {
        check_stickiness(&sizes, members, &first);
    }
    let masks: Vec<u16> = (0..1000_u16).map(|n| (n % 200).wrapping_mul(40_503)).collect();
    uniform(&sizes, &masks, &first);
    assign("range", &sizes, &masks, &first);
}

#[test]
fn g_63_range_divides_equal_topics_alike() {
    let targets = assign("range", &[5, 5, 1], &[ALL; 3], &[]);
    let numbers: Vec<Vec<i32>> =
        targets.iter().map(|target| target.iter().map(|at| at.partition).collect()).collect();
    assert_eq!(numbers, [&[0, 1, 0, 1, 0][..], &[2, 3, 2, 3], &[4, 4]]);
}
