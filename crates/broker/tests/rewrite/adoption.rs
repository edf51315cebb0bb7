//! Batches stay in their segments, and are rewritten only when that frees space or compaction needs it.

use crate::rewrite::adopted_files::damaged_files;
use crate::rewrite::world::{BOUND, SEGMENT, World, at, options};
use ottla_broker::host::drive;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget};
use ottla_core::partitions::Isolation;
use ottla_store::Medium;
use ottla_types::{Millis, Offset};
use std::sync::Arc;

const LARGE: usize = 7000;
const SMALL: usize = 100;
/// Also adopts the first segment, of which the creation of the topics takes a third.
const EVERY_SEGMENT: (&str, &str) = ("ottla.adopt.min.batch.bytes", "0");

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
    let before = (world.driven.shard().snapshot(), world.driven.shard().partitions().adopted_bytes());
    world.restart(true);
    assert_eq!((world.driven.shard().snapshot(), world.driven.shard().partitions().adopted_bytes()), before);
    world.check();
}

#[test]
fn large_batches_are_written_once_and_their_segments_go_with_them() {
    let mut world = world(&[EVERY_SEGMENT]);
    fill(&mut world, 100, &[(1, LARGE), (2, LARGE)]);
    assert_eq!((rewritten(&world), world.files("run-").len()), (0, 0));
    assert!(world.tail() <= BOUND && world.files("segment-").len() > 20);
    check_with_a_crash(&mut world);
    [1, 2].into_iter().for_each(|topic| world.delete_before(topic, 100));
    world.run(20);
    assert!(world.files("segment-").len() <= 3, "{:?}", world.files("segment-"));
    assert_eq!(world.files("index-"), []);
}

#[test]
fn a_partition_may_have_parts_between_its_adopted_batches() {
    let mut world = world(&[("ottla.runs.max", "2")]);
    for _ in 0..3 {
        fill(&mut world, 40, &[(1, LARGE)]);
        fill(&mut world, 60, &[(1, SMALL)]);
    }
    // Only the segments in which the sizes change are copied. Their tiny runs are then merged again and again.
    let flushed = world.driven.host().metrics().maintenance.flush.written_bytes.get();
    assert!(flushed < 120 * LARGE as u64 / 4, "{flushed}");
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
fn every_offset_is_found_although_some_segments_lack_the_partition() {
    let mut world = world(&[EVERY_SEGMENT]);
    for others in [0, 1, 20, 0, 0, 9, 30, 2, 0, 15, 40] {
        fill(&mut world, 1, &[(1, LARGE)]);
        fill(&mut world, others, &[(2, LARGE)]);
    }
    assert_eq!(rewritten(&world), 0);
    for topic in [1, 2] {
        let all = world.batches(at(topic));
        for (offset, batch) in (0..).zip(&all) {
            assert_eq!(world.read(&world.plan(at(topic), offset, 1)).unwrap(), [batch]);
            let some = world.read(&world.plan(at(topic), offset, 3 * batch.len() as u64)).unwrap();
            assert!((1..=3).contains(&some.len()) && all[offset as usize..].starts_with(&some));
        }
    }
    check_with_a_crash(&mut world);
}

#[test]
fn a_reader_whose_batches_were_punched_out_has_to_plan_again() {
    let mut world = world(&[EVERY_SEGMENT]);
    fill(&mut world, 3, &[(1, LARGE), (2, LARGE)]);
    let in_tail = world.plan(at(1), 0, 1);
    fill(&mut world, 20, &[(1, LARGE), (2, LARGE)]);
    let adopted = world.plan(at(1), 0, 1);
    world.delete(1);
    world.run(60);
    assert_eq!(world.files("holes-000000000000").len(), 1);
    for plan in [in_tail, adopted] {
        assert_eq!(world.read(&plan).unwrap_err().kind(), std::io::ErrorKind::NotFound);
    }
}

/// Topic 1 has one batch in each segment, and topic 2 has the others.
fn with_a_small_topic() -> World {
    let mut world = world(&[("ottla.adopt.min.batch.bytes", "7000")]);
    fill(&mut world, 30, &[[(1, LARGE)].as_slice(), &[(2, LARGE); 6]].concat());
    assert!(world.files("segment-").len() >= 30);
    world
}

#[test]
fn a_small_topic_does_not_pin_the_segments_of_a_busy_one() {
    let mut world = with_a_small_topic();
    let before = rewritten(&world);
    world.delete_before(2, 180);
    world.run(200);
    assert!(world.files("segment-").len() <= 3, "{:?}", world.files("segment-"));
    assert!(rewritten(&world) - before < 31 * LARGE as u64);
    check_with_a_crash(&mut world);
}

#[test]
fn a_topic_that_becomes_compacted_loses_its_adopted_batches_first() {
    let mut world = world(&[]);
    fill(&mut world, 100, &[(1, LARGE)]);
    assert!(world.driven.shard().partitions().adopted_bytes() > 50 * LARGE as u64);
    let ops = vec![("cleanup.policy".to_owned(), ConfigOp::Set("compact".to_owned()))];
    let change = ConfigChange { target: ConfigTarget::Topic("topic-1".to_owned()), replace: false, ops };
    world.submit(AlterConfigs { changes: vec![change], validate_only: false });
    world.run(30);
    assert_eq!(world.driven.shard().partitions().adopted_bytes(), 0);
    check_with_a_crash(&mut world);
}

#[test]
fn batches_beyond_the_limit_are_rewritten() {
    let mut world = world(&[("ottla.adopt.max.batches", "1")]);
    fill(&mut world, 150, &[(1, LARGE)]);
    assert_eq!(world.driven.shard().partitions().adopted_parts(), 1);
    assert!(rewritten(&world) > 80 * LARGE as u64);
    check_with_a_crash(&mut world);
}

#[test]
fn a_damaged_part_stays_where_it_is_and_is_not_tried_again() {
    let mut world = with_a_small_topic();
    let position = world.position_of(1, 15);
    let segment = format!("segment-{:012}", position / SEGMENT);
    world.medium.damage(&segment, (position % SEGMENT) as usize + 1000, b"x");
    world.delete(2);
    world.run(200);
    let before = rewritten(&world);
    world.run(200);
    assert_eq!((rewritten(&world), world.position_of(1, 15)), (before, position));
    assert!(world.read(&world.plan(at(1), 16, 1)).is_ok());
}

#[test]
fn a_start_is_refused_without_an_adopted_segment() {
    let mut world = world(&[]);
    fill(&mut world, 300, &[(1, LARGE)]);
    let name = "segment-000000000003";
    let medium = world.medium.fork(2);
    medium.remove(name).unwrap();
    let error = drive(Arc::new(medium), options(&Default::default()), world.now).unwrap_err().to_string();
    assert!(error.contains(name), "{error}");
}

/// Whether any file has a value of this topic.
fn has_remains(world: &World, topic: u8) -> bool {
    let has_value = |bytes: Vec<u8>| bytes.windows(SMALL).any(|window| window == [topic; SMALL]);
    world.files("").iter().any(|(name, _)| has_value(world.medium.contents(name)))
}

#[test]
fn deleting_one_of_two_interleaved_topics_copies_the_other_and_leaves_no_holes() {
    let mut world = world(&[]);
    fill(&mut world, 20, &[(1, LARGE)]);
    fill(&mut world, 40, &[(1, LARGE), (2, LARGE)]);
    fill(&mut world, 80, &[(1, LARGE)]);
    let before = (world.batches(at(1)), rewritten(&world));
    world.delete(2);
    world.run(150);
    let copied = (rewritten(&world) - before.1) / LARGE as u64;
    assert!((38..=48).contains(&copied), "{copied}");
    assert!(world.files("holes-").len() <= 3 && !has_remains(&world, 2));
    assert_eq!((world.batches(at(1)), damaged_files(&world)), (before.0, vec![]));
    check_with_a_crash(&mut world);
}

#[test]
fn a_trickle_is_erased_from_adopted_segments_without_copying_them() {
    let mut world = world(&[]);
    fill(&mut world, 100, &[(1, 2 * LARGE), (2, SMALL)]);
    world.delete(2);
    world.run(150);
    assert!(rewritten(&world) < 20 * LARGE as u64, "{}", rewritten(&world));
    assert!(!has_remains(&world, 2) && has_remains(&world, 1));
    check_with_a_crash(&mut world);
}

#[test]
fn an_evacuation_keeps_the_largest_timestamp_and_a_start_inside_a_part() {
    let mut world = world(&[]);
    fill(&mut world, 20, &[(1, LARGE)]);
    fill(&mut world, 20, &[(1, LARGE), (2, LARGE)]);
    fill(&mut world, 80, &[(1, LARGE)]);
    world.delete_before(1, 23);
    world.delete(2);
    world.run(150);
    let partition = world.driven.shard().partitions().get(at(1)).unwrap();
    let time_of = |batch: &bytes::Bytes| Millis(i64::from_be_bytes(batch[35..43].try_into().unwrap()));
    let batches = world.batches(at(1));
    for part in partition.parts() {
        assert_eq!(part.max_timestamp, time_of(&batches[part.last_offset.0 as usize - 23]), "{part:?}");
    }
    check_with_a_crash(&mut world);
}

#[test]
fn on_a_nearly_full_disk_deleting_a_third_of_each_segment_frees_space() {
    let mut world = world(&[]);
    fill(&mut world, 100, &[(1, 16_000), (2, 16_000), (3, 16_000)]);
    let spare = 100 * SEGMENT / 12;
    world.medium.set_spare(spare);
    world.delete(3);
    world.run(150);
    let free = world.medium.free_space().unwrap();
    assert!(free > spare + 100 * 16_000 / 3, "{free} after {spare}");
    world.check();
}
