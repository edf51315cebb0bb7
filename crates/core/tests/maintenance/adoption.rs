//! Which batches stay in their segments, how many parts they take, and when they are copied after all.

use crate::maintenance::host::{DISK, HOUR, Host, MIB, MINUTE, at};
use ottla_core::maintenance::JobKind::{Flush, Merge, Reclaim};
use ottla_core::maintenance::{ErasureGoal, Storage};
use ottla_types::record::{AdoptedPlace, BatchesAdopted};

const MEDIUM: u64 = 16_000;
const SMALL_DISK: Storage = Storage { segment_bytes: 4 * MIB, ..DISK };

fn host(storage: Storage) -> Host {
    let buffer = (storage.segment_bytes / 2).to_string();
    Host::adopting(storage, &[("ottla.tail.max.bytes", "1"), ("ottla.rewrite.buffer.bytes", &buffer)])
}

/// Produces to the partitions of topic 1 in turn, and lets `millis` pass after each round.
fn fill(host: &mut Host, rounds: u64, partitions: i32, bytes: u64, millis: i64) {
    for _ in 0..rounds {
        (0..partitions).for_each(|partition| host.produce(at(1, partition), bytes));
        host.pass(millis);
    }
}

#[test]
fn only_tiny_batches_quiet_partitions_and_compacted_topics_are_copied() {
    let cases = [
        (12, MEDIUM, "delete", true),
        (200, MEDIUM, "delete", true),
        (1000, MEDIUM, "delete", false),
        (1000, 70_000, "delete", true),
        (200, 7000, "delete", false),
        (12, MIB, "compact", false),
    ];
    for (partitions, bytes, policy, stays) in cases {
        let mut host = host(DISK);
        host.create(1, partitions, &[("cleanup.policy", policy)]);
        fill(&mut host, 400 * MIB / bytes / partitions as u64, partitions, bytes, 1000);
        let outcome = (host.written(Flush) == 0, host.shard.partitions().adopted_bytes() > 0);
        assert_eq!(outcome, (stays, stays), "{partitions} partitions, {bytes} bytes, {policy}");
    }
}

#[test]
fn parts_grow_across_a_few_segments_in_which_they_have_no_batch() {
    // A segment takes four of the other batches.
    for (others, longest) in [(40, 1000..=AdoptedPlace::MAX_SEGMENTS), (400, 1..=1)] {
        let mut host = host(SMALL_DISK);
        host.create(1, 1, &[("retention.ms", "-1")]);
        host.create(2, 1, &[("retention.ms", "-1")]);
        for _ in 0..6000 / others {
            host.produce(at(2, 0), 70_000);
            fill(&mut host, others, 1, 1_000_000, 100);
        }
        let spans =
            host.partition(at(2, 0)).parts().iter().map(|part| part.adopted().unwrap().segments().count());
        assert!(longest.contains(&(spans.max().unwrap() as u64)), "{others}");
        assert_eq!(host.written(Flush) + host.written(Merge) + host.written(Reclaim), 0);
    }
}

/// Produces 60 MiB in rounds of these batches, each to partition 0 of a topic.
fn interleave(host: &mut Host, round: &[(u8, u64)]) {
    for _ in 0..60 * MIB / round.iter().map(|(_, bytes)| bytes).sum::<u64>() {
        round.iter().for_each(|(topic, bytes)| host.produce(at(*topic, 0), *bytes));
        host.pass(10);
    }
    host.pass(MINUTE);
}

#[test]
fn only_batches_that_die_together_are_adopted_together() {
    const NO_HOLES: Storage = Storage { holes_free_space: false, ..SMALL_DISK };
    let mostly_first = [[(1, MEDIUM); 9].as_slice(), &[(2, MEDIUM)]].concat();
    for (storage, config, round, expected) in [
        (SMALL_DISK, ("segment.bytes", "1073741824"), &[(1, MEDIUM), (2, MEDIUM)][..], [true, true]),
        (SMALL_DISK, ("retention.ms", "-1"), &[(1, MEDIUM), (2, MEDIUM)], [false, false]),
        (SMALL_DISK, ("retention.bytes", "1000000000"), &[(1, MEDIUM), (2, MEDIUM)], [false, false]),
        (SMALL_DISK, ("retention.ms", "-1"), &mostly_first, [true, false]),
        (SMALL_DISK, ("retention.ms", "-1"), &[(1, 600_000), (2, 600_000)], [true, true]),
        (NO_HOLES, ("retention.ms", "-1"), &[(1, 600_000), (2, 600_000)], [false, false]),
        (SMALL_DISK, ("cleanup.policy", "compact"), &[(1, MEDIUM), (2, 100)], [true, false]),
    ] {
        let mut host = host(storage);
        host.create(1, 1, &[]);
        host.create(2, 1, &[config]);
        interleave(&mut host, round);
        let adopted = [1, 2].map(|topic| host.partition(at(topic, 0)).has_adopted());
        assert_eq!(adopted, expected, "{config:?}, {round:?}, {storage:?}");
        assert_eq!((host.store.segments.holes, host.store.segments.evacuations), (0, 0));
    }
}

#[test]
fn dead_batches_are_punched_out_only_in_long_stretches_and_copying_needs_much_waste() {
    const NO_HOLES: Storage = Storage { holes_free_space: false, ..SMALL_DISK };
    let mostly_first = [[(1, MEDIUM); 9].as_slice(), &[(2, MEDIUM)]].concat();
    for (storage, round, expected) in [
        (SMALL_DISK, &[(1, MEDIUM), (2, MEDIUM)][..], "evacuated"),
        (SMALL_DISK, &mostly_first, "overwritten"),
        (SMALL_DISK, &[(1, 600_000), (2, 600_000)], "punched"),
        (NO_HOLES, &[(1, 600_000), (2, 600_000)], "evacuated"),
    ] {
        let mut host = host(storage);
        (1..=2).for_each(|topic| host.create(topic, 1, &[]));
        interleave(&mut host, round);
        let kept_bytes = host.partition(at(1, 0)).bytes();
        host.purge(at(2, 0), 0);
        host.planner.begin_erasure(host.now, ErasureGoal { tail_below: None, objects: Default::default() });
        host.pass(10);
        assert!(host.planner.debt_bytes(host.now, &host.shard, &host.conditions, Reclaim) > 40 * MIB);
        host.pass(MINUTE);
        assert_eq!(host.planner.take_erasure_outcome(), Some(true));
        let segments = &host.store.segments;
        let counts = [
            ("evacuated", segments.evacuations),
            ("overwritten", segments.overwrites),
            ("punched", segments.holes),
        ];
        let used = Vec::from_iter(counts.iter().filter(|(_, count)| *count > 0).map(|(name, _)| *name));
        assert_eq!((used, host.partition(at(1, 0)).bytes()), (vec![expected], kept_bytes), "{round:?}");
    }
}

#[test]
fn an_evacuation_leaves_the_other_segments_of_its_parts_alone() {
    let mut host = host(SMALL_DISK);
    (1..=2).for_each(|topic| host.create(topic, 1, &[]));
    // A segment takes 260 batches, and a part 524.
    fill(&mut host, 260, 1, MEDIUM, 10);
    for _ in 0..130 {
        (1..=2).for_each(|topic| host.produce(at(topic, 0), MEDIUM));
    }
    fill(&mut host, 1500, 1, MEDIUM, 10);
    host.purge(at(2, 0), 0);
    host.pass(MINUTE);
    let parts = host.partition(at(1, 0)).parts();
    let places = Vec::from_iter(parts.iter().map(|part| part.adopted().map(|place| place.segments())));
    assert_eq!(places[..3], [Some(0..1), None, Some(2..3)]);
    assert!(places[3..].iter().all(Option::is_some));
    assert_eq!((host.store.segments.evacuations, host.partition(at(1, 0)).bytes()), (1, 1890 * MEDIUM));
}

#[test]
fn partitions_of_any_rate_expire_together_and_at_most_a_span_late() {
    let mut host = host(SMALL_DISK);
    host.create(1, 4, &[("retention.ms", &(32 * HOUR).to_string())]);
    for _ in 0..40 * 60 {
        for partition in [0, 0, 1, 0, 2, 0, 1, 0, 3] {
            host.produce(at(1, partition), 100_000);
        }
        host.pass(MINUTE);
    }
    let minutes = host.partition(at(1, 3)).bytes() / 100_000;
    assert!((32 * 60..=33 * 60 + 5).contains(&minutes), "{minutes}");
    // At most one for each span that has ended within a segment.
    let segments = &host.store.segments;
    assert!((1..=8).contains(&(segments.holes + segments.evacuations)) && segments.overwrites <= 8);
}

#[test]
fn a_partition_that_is_adopted_now_and_then_is_merged() {
    let mut host = Host::adopting(
        SMALL_DISK,
        &[("ottla.tail.max.bytes", "1"), ("ottla.rewrite.buffer.bytes", "2097152")],
    );
    (1..=2).for_each(|topic| host.create(topic, 1, &[]));
    for round in 0..300 {
        host.produce(at(2, 0), [MEDIUM, 100][round % 2]);
        fill(&mut host, 4, 1, 1_000_000, 1000);
    }
    assert!(host.partition(at(2, 0)).parts().len() < 80, "{}", host.partition(at(2, 0)).parts().len());
}

#[test]
fn unindexed_batches_become_parts_without_a_copy_unless_their_segment_is_mostly_dead() {
    for (live_partitions, is_copied) in [(4, false), (1, true)] {
        let mut host = host(SMALL_DISK);
        host.create(1, 4, &[]);
        (0..400).for_each(|batch| host.produce(at(1, batch % 4), 104_000));
        for partition in (0..4).map(|partition| at(1, partition)) {
            let end = host.partition(partition).next_offset();
            host.apply(&BatchesAdopted { partition, end, segment_bytes: 4 << 20 }.into(), false);
        }
        (live_partitions..4).for_each(|partition| host.purge(at(1, partition), 0));
        // An upgrade may be interrupted by a restart from a snapshot.
        let mut restored = ottla_core::Shard::new(Default::default());
        host.shard.snapshot().iter().for_each(|row| restored.restore(row));
        assert_eq!(restored.partitions().unindexed(), host.shard.partitions().unindexed());
        host.restart();
        host.pass(MINUTE);
        assert_eq!(host.shard.partitions().unindexed().batches, 0);
        assert_eq!((host.partition(at(1, 0)).bytes(), host.written(Reclaim) > 0), (100 * 104_000, is_copied));
    }
}

#[test]
fn no_erasure_pass_succeeds_before_a_damaged_index_has_been_repaired() {
    let mut host = host(SMALL_DISK);
    host.create(1, 2, &[]);
    fill(&mut host, 100, 2, 100_000, 1000);
    host.damaged_index = Some(1);
    host.purge(at(1, 0), 0);
    let mut erase = || {
        host.planner.begin_erasure(host.now, ErasureGoal { tail_below: None, objects: Default::default() });
        host.pass(MINUTE);
        (host.planner.take_erasure_outcome(), host.damaged_index)
    };
    assert_eq!([erase(), erase()], [(Some(false), None), (Some(true), None)]);
}
