//! One rule of the planner at a time.

use crate::maintenance::host::{BUCKET, DAY, DISK, HOUR, Host, MIB, MINUTE, at};
use ottla_core::maintenance::JobKind::{Compaction, Erasure, Flush, Merge, Reclaim};
use ottla_core::maintenance::{MAX_JOB_PARTS, PartPlace};

const FOREVER: (&str, &str) = ("retention.ms", "-1");
const COMPACTED: [(&str, &str); 2] = [("cleanup.policy", "compact"), ("segment.ms", "1000")];

/// Each flush gets one batch of `bytes` for every partition.
pub(crate) fn flushes(host: &mut Host, count: usize, bytes: u64) {
    let partitions: Vec<_> = host.shard.partitions().iter().map(|(at, _)| at).collect();
    for _ in 0..count {
        for partition in &partitions {
            host.produce(*partition, bytes);
        }
        host.flush();
    }
}

fn is_clean(host: &Host, topic: u8, partition: i32) -> bool {
    host.partition(at(topic, partition)).parts().iter().all(|part| part.clean)
}

#[test]
fn flushes_continue_while_all_other_jobs_hang() {
    let mut host = Host::new(BUCKET, &[]);
    host.hanging = vec![Merge, Compaction];
    host.create(1, 50, &[]);
    host.create(2, 5, &COMPACTED);
    flushes(&mut host, 200, MIB);
    assert_eq!(host.jobs.len(), 2, "both slots are taken");
    assert!(host.planner.debt_bytes(host.now, &host.shard, &host.conditions, Merge) >= 200 * 50 * MIB);
}

#[test]
fn a_busy_log_is_flushed_earlier_than_a_burst() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 1, &[]);
    let limit = host.planner.tail_bound().bytes / MIB;
    let mut flushes_after = |pause, mebibytes| {
        host.pass(pause);
        let before = host.written(Flush);
        (0..mebibytes).for_each(|_| host.produce(at(1, 0), MIB));
        host.pass(5000);
        host.written(Flush) > before
    };
    assert!(!flushes_after(0, limit / 4 + 8));
    assert!(flushes_after(0, limit / 4));
    assert!(flushes_after(0, limit / 4));
    assert!(!flushes_after(MINUTE, limit / 4));
}

#[test]
fn a_few_data_objects_neither_delay_nor_enlarge_the_flushes_of_a_busy_log() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 10, &[]);
    let mut levels = Vec::new();
    let mut largest = 0;
    // 20 MiB per second, of which 2% go to data objects.
    for batch in 0..2000 {
        host.uses_objects = batch % 49 == 0;
        host.produce(at(1, batch % 10), MIB);
        let before = host.written(Flush);
        host.pass(50);
        largest = largest.max((host.written(Flush) - before) / MIB);
        levels.push(host.tail_fill());
    }
    assert!((60..70).contains(&largest), "a flush took {largest} MiB instead of two buffers");
    let fullest = *levels[500..].iter().max().unwrap();
    assert!(fullest < 350, "the tail reached {fullest} thousandths of its limit");
    host.flush();
    assert_eq!(host.shard.partitions().object_bytes(), 0);
}

#[test]
fn a_tail_in_a_bucket_is_flushed_by_slots_and_by_age() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 1, &[]);
    let mut runs_after = |batches, slots, time| {
        (0..batches).for_each(|_| host.produce(at(1, 0), 200));
        host.conditions.written_slots = Some(slots);
        host.pass(time);
        host.store.files.len()
    };
    assert_eq!(runs_after(1, 100, MINUTE), 0);
    assert_eq!(runs_after(1, 4195, MINUTE), 0);
    assert_eq!(runs_after(0, 4196, MINUTE), 1);
    assert_eq!(runs_after(0, 90_000, DAY), 1, "heartbeats alone cause no flush");
    assert_eq!(runs_after(1, 90_001, 14 * MINUTE), 1);
    assert_eq!(runs_after(0, 90_001, 3 * MINUTE), 2);
}

#[test]
fn a_window_is_merged_in_slices_but_not_on_a_scarce_disk() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 1000, &[]);
    flushes(&mut host, 31, 10_000);
    host.pass(MINUTE);
    host.conditions.is_scarce = true;
    flushes(&mut host, 1, 10_000);
    host.pass(MINUTE);
    assert_eq!(host.written(Merge), 0);
    host.conditions.is_scarce = false;
    host.pass(MINUTE);
    assert_eq!((host.parts(), host.store.files.len(), host.largest_job.parts), (1000, 2, MAX_JOB_PARTS));
}

#[test]
fn no_byte_is_merged_more_than_twice() {
    let mut host = Host::new(BUCKET, &[("ottla.runs.max", "8"), ("ottla.run.max.bytes", "8388608")]);
    host.create(1, 600, &[FOREVER]);
    flushes(&mut host, 256, 4000);
    host.pass(HOUR);
    assert_eq!(host.written(Merge) / host.produced_bytes, 2);
    assert!(host.parts() < 1500, "{}", host.parts());
}

#[test]
fn a_disk_merges_parts_that_it_reads_at_full_speed_only_if_memory_is_short() {
    let merges = |storage, bytes, memory_limit: u64| {
        let mut host = Host::new(storage, &[("ottla.memory.limit.bytes", &memory_limit.to_string())]);
        host.create(1, 1000, &[FOREVER]);
        flushes(&mut host, 128, bytes);
        host.pass(HOUR);
        host.written(Merge) > 0
    };
    assert!(!merges(DISK, MIB / 2, 4096 * MIB));
    assert!(merges(DISK, MIB / 8, 4096 * MIB) && merges(BUCKET, MIB / 2, 4096 * MIB));
    assert!(merges(DISK, MIB / 2, 128 * MIB));
}

#[test]
fn a_second_merge_must_leave_at_most_an_eighth_of_the_parts() {
    let merges = |segment_ms| {
        let mut host = Host::new(DISK, &[("ottla.runs.max", "8")]);
        host.create(1, 20, &[FOREVER, ("segment.ms", segment_ms)]);
        for _ in 0..128 {
            flushes(&mut host, 1, 125_000);
            host.pass(MINUTE);
        }
        host.written(Merge) / host.produced_bytes
    };
    assert_eq!((merges("600000"), merges("1200000")), (1, 2));
}

#[test]
fn parts_that_segment_ms_would_cut_again_are_not_merged() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 100, &[FOREVER, ("segment.ms", "3600000")]);
    for _ in 0..280 {
        flushes(&mut host, 1, 10_000);
        host.pass(HOUR);
    }
    assert_eq!((host.parts(), host.written(Merge)), (28_000, 0));
}

#[test]
fn an_index_that_is_short_of_memory_is_merged_earlier() {
    let parts = |limit| {
        let mut host = Host::new(DISK, &[("ottla.memory.limit.bytes", limit)]);
        host.create(1, 3000, &[]);
        flushes(&mut host, 30, 1000);
        host.pass(MINUTE);
        host.parts()
    };
    assert_eq!(parts("8589934592"), 90_000);
    assert!(parts("134217728") < 60_000);
}

#[test]
fn a_failing_merge_holds_up_no_other_lane() {
    let mut host = Host::new(DISK, &[]);
    host.failing = vec![Merge];
    host.create(
        1,
        10,
        &[("cleanup.policy", "compact"), ("segment.ms", "10000"), ("min.cleanable.dirty.ratio", "0")],
    );
    flushes(&mut host, 40, 100_000);
    host.pass(MINUTE);
    assert!(is_clean(&host, 1, 0) && host.jobs.is_empty());
}

#[test]
fn a_damaged_part_stops_only_the_compaction_of_its_own_partition() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 10, &COMPACTED);
    flushes(&mut host, 3, MIB);
    let damaged = PartPlace::of(&host.partition(at(1, 4)).parts()[1]);
    host.store.damaged.insert(damaged);
    flushes(&mut host, 40, MIB);
    host.pass(HOUR);
    assert_eq!(Vec::from_iter((0..10).filter(|partition| !is_clean(&host, 1, *partition))), [4]);
    assert_eq!(host.planner.quarantined_runs(), [damaged.run]);
    assert_eq!(host.shard.partitions().run(damaged.run).unwrap().parts, 1);
    host.purge(at(1, 4), 0);
    host.pass(MINUTE);
    assert_eq!(host.planner.quarantined_runs(), [0; 0]);
}

#[test]
fn a_partition_that_is_due_again_waits_for_the_backoff() {
    let mut host = Host::new(DISK, &[("log.cleaner.backoff.ms", "3600000")]);
    host.create(1, 1, &[COMPACTED[0], COMPACTED[1], ("min.cleanable.dirty.ratio", "0")]);
    for _ in 0..2 {
        flushes(&mut host, 2, MIB);
        host.pass(10 * MINUTE);
        assert!(!is_clean(&host, 1, 0));
        host.pass(HOUR);
        assert!(is_clean(&host, 1, 0));
    }
}

#[test]
fn an_uncleanable_partition_is_tried_only_once() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 2, &COMPACTED);
    host.store.unparsable.insert(at(1, 0), 0);
    flushes(&mut host, 3, MIB);
    host.pass(HOUR);
    assert_eq!(host.store.unparsable[&at(1, 0)], 1);
    assert!(is_clean(&host, 1, 1));
}

#[test]
fn a_long_pass_fits_the_disk_and_keeps_its_progress_through_a_restart() {
    let mut host = Host::new(DISK, &[("log.cleaner.backoff.ms", "600000")]);
    host.conditions.free_bytes = 200 * MIB;
    host.create(1, 1, &[COMPACTED[0], COMPACTED[1], ("min.cleanable.dirty.ratio", "0")]);
    flushes(&mut host, 100, 30 * MIB);
    let deadline = host.now.0 + HOUR;
    while host.written(Compaction) < 500 * MIB {
        assert!(host.now.0 < deadline);
        let before = host.written(Compaction);
        host.pass(100);
        assert!(host.written(Compaction) - before <= 100 * MIB);
    }
    host.restart();
    let parts = host.partition(at(1, 0)).parts();
    assert!(parts[0].clean && parts.is_sorted_by_key(|part| !part.clean) && !is_clean(&host, 1, 0));
    host.pass(HOUR);
    assert!(is_clean(&host, 1, 0));
}

#[test]
fn dead_parts_become_holes_once_and_a_half_dead_run_is_copied() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 5, &[]);
    flushes(&mut host, 1, 2 * MIB);
    let places = host.store.files[&1].clone();
    for partition in [0, 2] {
        host.purge(at(1, partition), 0);
        host.pass(MINUTE);
    }
    assert_eq!(host.holes, [(1, places[0]..places[1]), (1, places[2]..places[3])]);
    assert_eq!(host.written(Reclaim), 0);
    host.purge(at(1, 3), 0);
    // The next planner has to find the dead parts by itself.
    host.restart();
    host.pass(MINUTE);
    assert_eq!((Vec::from_iter(host.store.files.keys()), host.parts()), (vec![&2], 2));
}

#[test]
fn a_purged_topic_has_its_neighbours_copied_once_and_at_a_limited_rate() {
    let mut host = Host::new(
        BUCKET,
        &[("ottla.erase.max.bytes.per.second", "1048576"), ("ottla.run.max.bytes", "134217728")],
    );
    host.create(1, 99, &[FOREVER]);
    host.create(2, 1, &[FOREVER]);
    flushes(&mut host, 5, MIB);
    host.purge(at(2, 0), 0);
    host.erase();
    host.pass(3 * MINUTE);
    assert!((128 * MIB..(180 + 128) * MIB).contains(&host.written(Erasure)));
    for _ in 0..20 {
        host.pass(15 * MINUTE);
        flushes(&mut host, 1, MIB);
        host.purge(at(2, 0), 0);
        assert!(host.erase());
    }
    assert!((495 * MIB..505 * MIB).contains(&host.written(Erasure)), "{}", host.written(Erasure));
}

#[test]
fn expired_records_leave_a_bucket_after_their_grace_period() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 1, &[]);
    host.create(2, 99, &[("retention.ms", "1036800000")]);
    flushes(&mut host, 1, MIB);
    host.pass(7 * DAY + HOUR);
    host.erase();
    host.pass(HOUR);
    assert_eq!((host.parts(), host.written(Erasure)), (99, 0));
    let grace = host.planner.end_of_erasure_grace().unwrap().since(host.now).0;
    assert!(grace < 7 * DAY / 4);
    host.pass(grace);
    host.erase();
    host.pass(HOUR);
    assert!(!host.store.files.contains_key(&1) && host.parts() == 99);
}

#[test]
fn an_erasure_pass_covers_what_a_running_job_copies() {
    let mut host = Host::new(DISK, &[]);
    host.create(1, 10, &[]);
    flushes(&mut host, 32, MIB / 8);
    assert!(host.jobs.values().any(|job| job.kind == Merge));
    host.purge(at(1, 0), 30);
    host.erase();
    host.pass(MINUTE);
    assert_eq!(host.planner.take_erasure_outcome(), Some(true));
    assert_eq!(host.partition(at(1, 0)).parts()[0].base_offset.0, 2);
}
