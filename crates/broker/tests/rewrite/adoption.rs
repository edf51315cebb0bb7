//! Large batches stay in their segments, and are rewritten only when that frees space or compaction needs it.

use crate::rewrite::world::{BOUND, SEGMENT, World, at, options};
use ottla_broker::host::drive;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget};
use ottla_core::partitions::Isolation;
use ottla_store::Medium;
use ottla_types::record::BatchPlace;
use ottla_types::{Millis, Offset};
use std::sync::Arc;

const LARGE: usize = 7000;
const SMALL: usize = 100;

fn world(more: &[(&str, &str)]) -> World {
    let mut world = World::new(&[&[("ottla.adopt.min.batch.bytes", "4000")], more].concat());
    (1..=3).for_each(|topic| world.create(topic, &[]));
    world
}

fn fill(world: &mut World, rounds: usize, batches: &[(u8, usize)]) {
    for (topic, bytes) in batches.repeat(rounds) {
        world.produce(topic, bytes).unwrap();
    }
    world.run(10);
}

fn rewritten(world: &World) -> u64 {
    world.driven.host().metrics().rewritten.get()
}

fn check_with_a_crash(world: &mut World) {
    world.check();
    let before = (world.driven.shard().snapshot(), world.driven.shard().partitions().adopted());
    world.restart(true);
    assert_eq!((world.driven.shard().snapshot(), world.driven.shard().partitions().adopted()), before);
    world.check();
}

#[test]
fn large_batches_are_written_once_and_their_segments_go_with_them() {
    let mut world = world(&[]);
    fill(&mut world, 100, &[(1, LARGE), (2, LARGE)]);
    assert_eq!((rewritten(&world), world.files("run-").len()), (0, 0));
    assert!(world.tail() <= BOUND && world.files("segment-").len() > 20);
    check_with_a_crash(&mut world);
    [1, 2].into_iter().for_each(|topic| world.delete_before(topic, 100));
    world.run(20);
    assert!(world.files("segment-").len() <= 3, "{:?}", world.files("segment-"));
}

#[test]
fn a_partition_may_have_parts_between_its_adopted_batches() {
    let mut world = world(&[("ottla.runs.max", "2")]);
    for _ in 0..3 {
        fill(&mut world, 40, &[(1, LARGE)]);
        fill(&mut world, 60, &[(1, SMALL)]);
    }
    assert!(rewritten(&world) < 120 * LARGE as u64 / 2, "{}", rewritten(&world));
    let partition = world.driven.shard().partitions().get(at(1)).unwrap();
    assert!(partition.has_adopted() && partition.parts().len() >= 2);
    // Each batch has a later timestamp than the one before it.
    let time_of = |batch: &bytes::Bytes| Millis(i64::from_be_bytes(batch[35..43].try_into().unwrap()));
    for (offset, batch) in (0..).map(Offset).zip(world.batches(at(1))) {
        let found = partition.find_time(time_of(&batch), Offset(0), Isolation::Committed).unwrap();
        assert!((found.base_offset()..=found.last_offset()).contains(&offset), "{offset:?}: {found:?}");
    }
    check_with_a_crash(&mut world);
    world.delete_before(1, 150);
    check_with_a_crash(&mut world);
}

#[test]
fn sparse_segments_are_rewritten() {
    let mut world = world(&[]);
    fill(&mut world, 80, &[(1, LARGE), (2, LARGE), (3, LARGE)]);
    let before = world.files("segment-").len();
    [2, 3].into_iter().for_each(|topic| world.delete(topic));
    world.run(60);
    assert!(
        world.files("segment-").len() <= 8 && before > 25,
        "{before}, then {:?}",
        world.files("segment-")
    );
    check_with_a_crash(&mut world);
}

#[test]
fn a_topic_that_becomes_compacted_loses_its_adopted_batches_first() {
    let mut world = world(&[]);
    fill(&mut world, 100, &[(1, LARGE)]);
    assert!(world.driven.shard().partitions().adopted().batches > 50);
    let ops = vec![("cleanup.policy".to_owned(), ConfigOp::Set("compact".to_owned()))];
    let change = ConfigChange { target: ConfigTarget::Topic("topic-1".to_owned()), replace: false, ops };
    world.submit(AlterConfigs { changes: vec![change], validate_only: false });
    world.run(30);
    assert_eq!(world.driven.shard().partitions().adopted().batches, 0);
    check_with_a_crash(&mut world);
}

#[test]
fn batches_beyond_the_limit_are_rewritten() {
    let mut world = world(&[("ottla.adopt.max.batches", "30")]);
    fill(&mut world, 150, &[(1, LARGE)]);
    assert!((1..=30).contains(&world.driven.shard().partitions().adopted().batches));
    assert!(rewritten(&world) > 80 * LARGE as u64);
    check_with_a_crash(&mut world);
}

#[test]
fn smaller_batches_are_adopted_only_if_they_follow_each_other() {
    let adopted = |batches: &[(u8, usize)]| {
        let mut world = World::new(&[("ottla.adopt.min.batch.bytes", "6000")]);
        (1..=2).for_each(|topic| world.create(topic, &[]));
        fill(&mut world, 50, batches);
        world.driven.shard().partitions().adopted().batches
    };
    assert!(adopted(&[(1, 3800); 4]) > 0);
    // Three batches of the other topic lie between two groups of three.
    assert_eq!(adopted(&[[(1, 3800); 3], [(2, 3800); 3]].concat()), 0);
}

#[test]
fn a_damaged_batch_keeps_only_its_own_segment() {
    let mut world = world(&[]);
    fill(&mut world, 80, &[(1, LARGE), (2, LARGE), (3, LARGE)]);
    let batch = world.driven.shard().partitions().get(at(1)).unwrap().tail().nth(15).unwrap();
    let BatchPlace::Log { position, .. } = batch.place else { panic!("{batch:?}") };
    let segment = format!("segment-{:012}", position.0 / SEGMENT);
    world.medium.damage(&segment, (position.0 % SEGMENT) as usize + 1000, b"x");
    [2, 3].into_iter().for_each(|topic| world.delete(topic));
    world.run(80);
    assert_eq!(world.driven.host().metrics().rewrites_failed.get(), 1);
    assert!(world.files("segment-").len() <= 9 && world.files(&segment).len() == 1);
}

#[test]
fn a_start_is_refused_without_a_segment_of_adopted_batches() {
    let mut world = world(&[]);
    fill(&mut world, 300, &[(1, LARGE)]);
    let medium = world.medium.restart();
    medium.remove("segment-000000000003").unwrap();
    let error = drive(Arc::new(medium), options(&Default::default()), world.now).unwrap_err().to_string();
    assert!(error.contains("segment-000000000003"), "{error}");
}

#[test]
fn on_a_nearly_full_disk_deleting_a_third_of_each_segment_frees_space() {
    let mut world = world(&[]);
    fill(&mut world, 200, &[(1, LARGE), (2, LARGE), (3, LARGE)]);
    let used = |world: &World| world.files("").iter().map(|(_, size)| size).sum::<u64>();
    let before = used(&world);
    world.medium.set_spare(before / 12);
    world.delete(3);
    world.run(60);
    assert!(used(&world) < before - 2 * SEGMENT, "{} of {before}", used(&world));
    world.check();
}
