//! Compaction in steps: each range is installed by itself, and a reader sees the same table after every one.

use crate::rewrite::world::{World, at};
use ottla_core::maintenance::JobKind;
use ottla_types::Offset;
use ottla_wire::batch::Batch;
use std::collections::BTreeMap;

/// A compacted topic that is due as soon as its records are `lag_ms` old.
pub(crate) fn create_compacted(world: &mut World, topic: u8, lag_ms: &str) {
    let configs = [
        ("cleanup.policy", "compact"),
        ("min.compaction.lag.ms", lag_ms),
        ("max.compaction.lag.ms", lag_ms),
        ("delete.retention.ms", "1"),
    ];
    world.create(topic, &configs);
}

/// The key and the value's length of each record.
pub(crate) fn records(world: &World, topic: u8) -> Vec<(Vec<u8>, Option<usize>)> {
    let mut all = Vec::new();
    for bytes in world.batches(at(topic)) {
        let batch = Batch::only(&bytes).unwrap();
        for record in batch.records(1 << 20).unwrap().iter().filter(|_| !batch.header().is_control()) {
            let record = record.unwrap();
            all.push((record.key.unwrap().to_vec(), record.value.map(<[u8]>::len)));
        }
    }
    all
}

fn table(world: &World) -> BTreeMap<Vec<u8>, usize> {
    let last: BTreeMap<_, _> = records(world, 1).into_iter().collect();
    last.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

fn skip_an_hour(world: &mut World) {
    world.now.0 += 3_600_000;
}

#[test]
fn a_partition_larger_than_the_free_space_is_compacted() {
    let mut world = World::new(&[]);
    create_compacted(&mut world, 1, "3600000");
    for number in 0..400 {
        world.put(1, number % 300, Some(10_000), None);
    }
    world.run(20);
    let before = table(&world);
    // Three megabytes survive.
    world.medium.set_spare(600_000);
    skip_an_hour(&mut world);
    world.run(200);
    assert_eq!((records(&world, 1).len(), table(&world)), (300, before));
    assert_eq!(world.driven.host().metrics().rewrites_failed.get(), 0);
}

#[test]
fn a_crash_between_any_two_steps_brings_back_no_deleted_value() {
    let mut interrupted = 0;
    for seconds in 0..45 {
        let mut world = World::new(&[("ottla.run.max.bytes", "8192")]);
        create_compacted(&mut world, 1, "3600000");
        for number in 0..60 {
            world.put(1, number % 25, (number < 45).then_some(1000 + number as usize), None);
        }
        let before = table(&world);
        skip_an_hour(&mut world);
        world.run(seconds);
        world.restart(true);
        let parts = world.driven.shard().partitions().get(at(1)).unwrap().parts();
        interrupted += usize::from(parts.iter().any(|part| !part.clean) && records(&world, 1).len() < 60);
        for _ in 0..80 {
            assert_eq!(table(&world), before, "crash after {seconds} s");
            world.run(1);
        }
        // Ten values, and the tombstone that ends the partition.
        assert_eq!(records(&world, 1).len(), 11, "crash after {seconds} s");
    }
    assert!(interrupted > 2, "no crash came in the middle of a pass");
}

#[test]
fn more_keys_than_fit_into_memory_take_several_passes() {
    for run_bytes in ["16384", "1073741824"] {
        let mut world =
            World::new(&[("ottla.run.max.bytes", run_bytes), ("log.cleaner.dedupe.buffer.size", "32768")]);
        create_compacted(&mut world, 1, "3600000");
        for number in 0..1800 {
            world.put(1, number % 900, Some(1 + number as usize / 900), None);
        }
        let before = table(&world);
        skip_an_hour(&mut world);
        world.run(200);
        assert_eq!((records(&world, 1).len(), table(&world)), (900, before));
    }
}

#[test]
fn t_212_a_transaction_that_spans_steps_keeps_its_marker() {
    for commit in [true, false] {
        let mut world = World::new(&[("ottla.run.max.bytes", "4096")]);
        create_compacted(&mut world, 1, "3600000");
        let owner = world.init();
        world.put(1, 0, Some(1000), Some((owner, 0)));
        for key in 1..20 {
            world.put(1, key, Some(1000), None);
        }
        let owner = world.end(owner, commit);
        world.put(1, 20, Some(1000), Some((owner, 0)));
        world.end(owner, true);
        skip_an_hour(&mut world);
        world.run(200);
        assert_eq!(records(&world, 1).len(), 20 + usize::from(commit));
        let partition = world.driven.shard().partitions().get(at(1)).unwrap();
        assert_eq!(partition.aborted_between(Offset(0), Offset(30)).len(), usize::from(!commit));
        let headers = world.batches(at(1)).into_iter().map(|bytes| *Batch::only(&bytes).unwrap().header());
        let markers = headers.filter(|header| header.is_control() && header.record_count == 1);
        assert_eq!(Vec::from_iter(markers.map(|header| header.base_offset)), [20, 22], "commit: {commit}");
    }
}

#[test]
fn producers_never_wait_for_a_compaction_or_a_merge() {
    let mut world = World::new(&[("ottla.runs.max", "8")]);
    create_compacted(&mut world, 1, "1");
    world.create(2, &[]);
    world.frozen = vec![JobKind::Merge, JobKind::Compaction];
    for _ in 0..300 {
        world.put(1, 0, Some(100), None);
        world.produce(2, 5000).unwrap();
    }
    let metrics = world.driven.host().metrics();
    let jobs = &metrics.maintenance;
    assert_eq!((jobs.merge.running.get(), jobs.compaction.running.get()), (1, 1));
    assert_eq!((metrics.waited.get(), metrics.throttled.get()), (0, 0));
    assert!(jobs.flush.jobs.get() > 10 && jobs.merge.debt_bytes.get() > 1_000_000);
    world.frozen.clear();
    world.run(200);
    assert_eq!(
        (records(&world, 1).len(), world.driven.host().metrics().maintenance.merge.debt_bytes.get()),
        (1, 0)
    );
    world.expected.remove(&at(1));
    world.check();
}
