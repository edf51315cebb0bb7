//! Deleted records leave all files, and the records that shared those files stay.

use crate::rewrite::world::{World, at};
use ottla_core::catalog::UndeleteTopic;
use std::collections::BTreeSet;

/// The values of a topic consist of its number, which is no byte of a length.
const GONE: u8 = 201;
const KEPT: u8 = 202;
/// The time that the guide states, in steps of a second.
const A_MINUTE: usize = 60;
const LARGE: usize = 7000;

fn world(configs: &[(&str, &str)]) -> World {
    let mut world = World::new(configs);
    world.create(GONE, &[]);
    world.create(KEPT, &[]);
    world
}

fn fill(world: &mut World, rounds: usize, batches: &[(u8, usize)]) {
    for (topic, bytes) in batches.repeat(rounds) {
        world.produce(topic, bytes).unwrap();
    }
}

/// The lengths of the values of a topic, or of pieces of them, in all files.
pub(crate) fn values_in_files(world: &World, topic: u8) -> Vec<usize> {
    let mut lengths = BTreeSet::new();
    for (name, _) in world.files("") {
        let bytes = world.medium.contents(&name);
        // The id of the topic has 16 such bytes.
        lengths.extend(bytes.split(|byte| *byte != topic).map(<[u8]>::len).filter(|length| *length > 32));
    }
    lengths.into_iter().collect()
}

fn assert_erased(world: &mut World, remaining: &[usize]) {
    world.run(A_MINUTE);
    assert_eq!(values_in_files(world, GONE), remaining, "{:?}", world.files(""));
    world.check();
    world.restart(true);
    world.check();
}

#[test]
fn a_topic_leaves_an_idle_tail() {
    let mut world = world(&[]);
    fill(&mut world, 2, &[(GONE, 100), (KEPT, 100)]);
    world.delete(GONE);
    assert_eq!(values_in_files(&world, GONE), [100]);
    assert_erased(&mut world, &[]);
}

#[test]
fn a_topic_leaves_spares_reused_segments_and_shared_runs() {
    for rounds in [30, 37, 45, 60] {
        let mut world = world(&[]);
        fill(&mut world, rounds, &[(GONE, 300), (KEPT, 3000)]);
        assert!(!world.files("run-").is_empty());
        world.delete(GONE);
        assert_erased(&mut world, &[]);
    }
}

#[test]
fn a_hidden_topic_is_rewritten_with_its_neighbours_and_returns_whole() {
    for bytes in [300, LARGE] {
        let mut world = world(&[
            ("ottla.history.ms", "86400000"),
            ("ottla.adopt.min.batch.bytes", "4000"),
            ("ottla.runs.max", "4"),
        ]);
        fill(&mut world, 40, &[(GONE, bytes), (KEPT, LARGE), (KEPT, LARGE)]);
        let before = world.batches(at(GONE));
        world.delete(GONE);
        fill(&mut world, 300, &[(KEPT, 3000)]);
        world.delete_before(KEPT, 370);
        world.run(2 * A_MINUTE);
        assert_eq!(world.driven.shard().partitions().stored(at(GONE)).unwrap().tail().count(), 0);
        world.restart(true);
        let old_name = format!("topic-{GONE}");
        world.submit(UndeleteTopic { id: at(GONE).topic, old_name, name: "back".to_owned() }).unwrap();
        assert_eq!(world.batches(at(GONE)), before);
        world.check();
    }
}

#[test]
fn a_hidden_topic_leaves_after_its_window() {
    let mut world = world(&[("ottla.history.ms", "120000")]);
    fill(&mut world, 45, &[(GONE, 300), (KEPT, 3000)]);
    world.delete(GONE);
    world.run(A_MINUTE);
    assert!(values_in_files(&world, GONE).contains(&300));
    world.run(10 * A_MINUTE);
    assert_erased(&mut world, &[]);
}

#[test]
fn records_leave_a_part_that_stays() {
    let mut world = world(&[]);
    fill(&mut world, 3, &[(GONE, 100)]);
    fill(&mut world, 60, &[(GONE, 200), (KEPT, 3000)]);
    assert!(world.driven.shard().partitions().get(at(GONE)).unwrap().parts()[0].last_offset.0 > 3);
    world.delete_before(GONE, 3);
    assert_erased(&mut world, &[200]);
}

#[test]
fn expired_records_leave_too() {
    let mut world = World::new(&[("log.retention.check.interval.ms", "1000")]);
    world.create(GONE, &[("retention.ms", "200000")]);
    world.create(KEPT, &[("retention.ms", "260000")]);
    fill(&mut world, 3, &[(GONE, 100), (KEPT, 100)]);
    world.run(195);
    assert_eq!(values_in_files(&world, GONE), [100]);
    world.expected.clear();
    world.run(50);
    assert_eq!((values_in_files(&world, GONE), values_in_files(&world, KEPT)), (vec![], vec![100]));
}

#[test]
fn the_originals_of_a_deleted_part_leave_the_open_segment() {
    let mut world = world(&[("ottla.tail.max.batches", "10")]);
    fill(&mut world, 4, &[(GONE, 100)]);
    fill(&mut world, 3, &[(KEPT, 100)]);
    world.run(5);
    assert_eq!(world.driven.shard().partitions().get(at(GONE)).unwrap().tail_entries(), 0);
    world.delete(GONE);
    assert_erased(&mut world, &[]);
}

fn with_adopted_segments(gone_bytes: usize) -> World {
    let mut world = world(&[("ottla.adopt.min.batch.bytes", "4000")]);
    fill(&mut world, 6, &[(GONE, gone_bytes), (KEPT, LARGE), (KEPT, LARGE), (KEPT, LARGE), (KEPT, LARGE)]);
    fill(&mut world, 100, &[(KEPT, LARGE)]);
    assert!(world.driven.shard().partitions().adopted_bytes() > 60 * LARGE as u64);
    world
}

#[test]
fn a_topic_leaves_adopted_segments_and_its_neighbours_stay_in_place() {
    // Small batches were rewritten from those segments, and large ones were adopted.
    for gone_bytes in [100, LARGE] {
        let mut world = with_adopted_segments(gone_bytes);
        let position = world.position_of(KEPT, 12);
        world.delete(GONE);
        assert_erased(&mut world, &[]);
        assert_eq!(world.position_of(KEPT, 12), position);
    }
}

#[test]
fn records_leave_an_adopted_part_that_stays() {
    let mut world = world(&[("ottla.adopt.min.batch.bytes", "4000")]);
    fill(&mut world, 10, &[(GONE, LARGE + 1), (KEPT, LARGE)]);
    fill(&mut world, 30, &[(GONE, LARGE), (KEPT, LARGE)]);
    world.position_of(GONE, 9);
    world.delete_before(GONE, 10);
    assert_erased(&mut world, &[LARGE]);
}

#[test]
fn records_that_were_deleted_from_the_tail_leave_a_segment_that_is_adopted_later() {
    for restarts in [false, true] {
        let mut world = world(&[("ottla.adopt.min.batch.bytes", "4000")]);
        fill(&mut world, 9, &[(KEPT, LARGE)]);
        fill(&mut world, 1, &[(GONE, 100), (KEPT, LARGE)]);
        world.delete(GONE);
        if restarts {
            world.restart(true);
        }
        fill(&mut world, 30, &[(KEPT, LARGE)]);
        assert_eq!(world.files("index-000000000001").is_empty(), restarts);
        assert_erased(&mut world, &[]);
    }
}

#[test]
fn a_crash_at_any_second_only_postpones_the_erasure() {
    for seconds in [0, 5].into_iter().chain(29..50) {
        let mut world = with_adopted_segments(100);
        world.delete(GONE);
        if seconds > 0 {
            // The replay does not see the deletion then.
            let host = world.driven.host().clone();
            world.wait(async move { host.snapshot().await.unwrap() });
        }
        world.run(seconds);
        world.restart(true);
        assert_erased(&mut world, &[]);
    }
}

#[test]
fn without_a_deletion_or_with_the_setting_off_nothing_is_rewritten() {
    for (delay, deletes) in [("30000", false), ("-1", true)] {
        let mut world = world(&[("ottla.erase.delay.ms", delay)]);
        fill(&mut world, 2, &[(GONE, 100), (KEPT, 100)]);
        if deletes {
            world.delete(GONE);
        }
        world.run(2 * A_MINUTE);
        assert_eq!((world.files("run-").len(), values_in_files(&world, GONE)), (0, vec![100]));
    }
}

#[test]
fn a_value_leaves_once_compaction_has_applied_its_tombstone() {
    for bytes in [100, LARGE] {
        let mut world = World::new(&[]);
        world.create(GONE, &[("cleanup.policy", "compact"), ("max.compaction.lag.ms", "1000")]);
        world.put(GONE, 1, Some(bytes), None);
        world.put(GONE, 2, Some(200), None);
        world.run(A_MINUTE);
        world.put(GONE, 1, None, None);
        assert!(values_in_files(&world, GONE).contains(&bytes));
        world.run(2 * A_MINUTE);
        assert_eq!(values_in_files(&world, GONE), [200], "{:?}", world.files(""));
    }
}
