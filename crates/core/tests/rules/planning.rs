//! Which partitions are compacted when, and what a partition forgets when it was.

use crate::rules::world::{World, at, plain};
use ottla_core::Input;
use ottla_core::compaction::Compactable;
use ottla_core::maintenance::{Action, Conditions, Planner, Storage, Task};
use ottla_core::partitions::PartitionCommand;
use ottla_core::partitions::{Install, InstallParts, TailPlan, TailRange};
use ottla_types::record::RunPart;
use ottla_types::{LogPosition, Millis, Offset, TopicPartition};

const COMPACT: (&str, &str) = ("cleanup.policy", "compact");

/// What a new planner compacts first, after each batch of the tail has become a part.
fn plan(world: &mut World) -> Vec<Compactable> {
    flush(world);
    let mut planner = Planner::new(
        world.now,
        &world.shard,
        Storage {
            segment_bytes: 1 << 20,
            has_bucket: false,
            archive_start: LogPosition(0),
            holes_free_space: true,
        },
        LogPosition(0),
    );
    let end = LogPosition(0);
    let conditions = Conditions {
        end,
        durable: end,
        written_slots: None,
        has_waiting_producers: false,
        free_bytes: u64::MAX,
        reserve_bytes: 0,
        is_scarce: false,
        keeps_history: false,
    };
    let mut actions = Vec::new();
    while planner.poll(world.now, &world.shard, conditions, &mut actions) {
        for action in actions.drain(..) {
            let Action::Start(job) = action else { continue };
            if let Task::Compact(work) = job.task {
                return work.plan;
            }
            // The survey claims the runs. After a failure it pauses.
            planner.finish(world.now, &world.shard, job.id, Err(Default::default()));
        }
    }
    Vec::new()
}

fn flush(world: &mut World) {
    let mut tail = TailPlan::new(LogPosition(u64::MAX), usize::MAX);
    while !world.shard.plan_tail(&mut tail, 1) {}
    for range in tail.ranges {
        for batch in &range.batches {
            let mut one = TailRange { batches: vec![*batch], ..range.clone() }.install();
            let part = clean_part(100, one.from);
            one.parts.push(RunPart {
                last_offset: one.to,
                bytes: one.bytes,
                max_timestamp: batch.max_timestamp,
                clean: false,
                ..part
            });
            install(world, one);
        }
    }
}

fn install(world: &mut World, one: Install) {
    world.step(Input::Partitions(PartitionCommand::InstallParts(InstallParts { installs: vec![one] })));
    world.sync();
}

fn places(world: &mut World) -> Vec<(TopicPartition, i64, i64)> {
    plan(world).iter().map(|one| (one.partition, one.dirty.0, one.to().0)).collect()
}

/// Puts a clean part in the place of what a plan has up to `to`, as if nothing but its first record had stayed.
fn compact(world: &mut World, one: &Compactable, run: u64, to: i64) {
    install(world, one.install(Offset(to), vec![clean_part(run, one.first())]));
}

fn clean_part(run: u64, offset: Offset) -> RunPart {
    RunPart {
        run,
        base_offset: offset,
        last_offset: offset,
        bytes: 70,
        max_timestamp: Millis(1_000_000),
        appended: Millis(0),
        data: 4096,
        directory: 4166,
        pages: 0,
        clean: true,
        horizon: Millis::NONE,
    }
}

#[test]
fn nothing_is_due_while_the_cleaner_is_disabled() {
    for (enable, due) in [("true", 1), ("false", 0)] {
        let mut world = World::with(&[("log.cleaner.enable", enable)]);
        world.create_topic(1, 1, &[COMPACT, ("segment.ms", "1000")]);
        world.write(at(1, 0), plain(3)).unwrap();
        world.pass(1000);
        assert_eq!(plan(&mut world).len(), due);
    }
}

#[test]
fn compacted_topics_are_due_when_their_end_is_old_enough() {
    let mut world = World::with(&[("log.retention.ms", "-1")]);
    world.create_topic(1, 1, &[]);
    world.create_topic(2, 1, &[COMPACT, ("segment.ms", "1000")]);
    world.create_topic(3, 1, &[COMPACT, ("segment.ms", "1000"), ("min.compaction.lag.ms", "5000")]);
    world.create_topic(4, 1, &[("cleanup.policy", "compact,delete")]);
    for topic in 1..=4 {
        world.write(at(topic, 0), plain(3)).unwrap();
    }
    assert_eq!(places(&mut world), []);
    world.pass(1000);
    assert_eq!(places(&mut world), [(at(2, 0), 0, 2)]);
    world.pass(4000);
    assert_eq!(places(&mut world), [(at(2, 0), 0, 2), (at(3, 0), 0, 2)]);
    world.pass(7 * 86_400_000);
    assert_eq!(places(&mut world).len(), 3);
    // The state of a new class comes first, and what is planned is there again after a restart.
    let before = plan(&mut world);
    assert!(before.is_sorted_by_key(|one| (one.class, one.partition)));
    world.restart_from_snapshot();
    assert_eq!(plan(&mut world), before);
}

#[test]
fn t_212_nothing_past_the_last_stable_offset_is_compacted() {
    let mut world = World::with(&[]);
    world.create_topic(1, 1, &[COMPACT, ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")]);
    let me = world.init_with("t", None, 900_000).unwrap();
    world.write(at(1, 0), plain(2)).unwrap();
    world.write_in("t", me, at(1, 0), 0).unwrap();
    world.write(at(1, 0), plain(1)).unwrap();
    world.pass(10);
    assert_eq!(places(&mut world), [(at(1, 0), 0, 1)]);
    world.end("t", me, false, true).unwrap();
    world.pass(10);
    assert_eq!(places(&mut world), [(at(1, 0), 0, 4)]);
    let one = plan(&mut world).remove(0);
    assert_eq!((one.last, one.aborted.len(), one.producers.len()), (Offset(4), 1, 1));
    compact(&mut world, &one, 1, 4);
    assert_eq!(places(&mut world), []);
    world.write(at(1, 0), plain(1)).unwrap();
    world.pass(10);
    assert_eq!(places(&mut world), [(at(1, 0), 1, 5)]);
}

#[test]
fn b_66_an_aborted_transaction_is_remembered_until_all_of_its_data_is_gone() {
    let mut world = World::with(&[]);
    world.create_topic(1, 1, &[COMPACT, ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")]);
    let me = world.init("t", None).unwrap();
    let mut me = me;
    for _ in 0..2 {
        for sequence in 0..5 {
            world.write_in("t", me, at(1, 0), sequence).unwrap();
        }
        me = world.end("t", me, false, true).unwrap();
    }
    world.pass(10);
    let aborted = |world: &World| {
        let all = world.shard.partitions().get(at(1, 0)).unwrap().aborted_between(Offset(0), Offset(100));
        all.iter().map(|one| (one.first_offset.0, one.marker_offset.0)).collect::<Vec<_>>()
    };
    assert_eq!(aborted(&world), [(0, 5), (6, 11)]);
    let one = plan(&mut world).remove(0);
    assert_eq!((one.first(), one.to()), (Offset(0), Offset(11)));
    compact(&mut world, &one, 1, 8);
    // Half of the second transaction is there, and so a reader of it must hear of it.
    assert_eq!(aborted(&world), [(6, 11)]);
    world.restart_from_snapshot();
    assert_eq!(aborted(&world), [(6, 11)]);
    world.pass(10);
    let one = plan(&mut world).remove(0);
    assert_eq!((one.first(), one.dirty, one.to()), (Offset(0), Offset(1), Offset(11)));
    assert_eq!(one.aborted.len(), 1);
    compact(&mut world, &one, 2, 11);
    assert_eq!(aborted(&world), []);
    assert_eq!(world.replayed().snapshot(), world.shard.snapshot());
}
