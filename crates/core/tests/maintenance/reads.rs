//! The bytes that a job reads, and the rule that a flush reads the log once.

use crate::maintenance::host::{BUCKET, DISK, Host, MIB, MINUTE, at};
use ottla_core::maintenance::JobKind::Flush;
use ottla_core::maintenance::{Job, Storage, Task};
use ottla_core::partitions::TailRange;
use ottla_types::record::BatchPlace;
use std::ops::Range;

/// As the host reads them, including the gaps between batches that share a read. Directories are left out.
pub(crate) fn read_bytes(job: &Job, storage: Storage) -> u64 {
    let ranges = match &job.task {
        Task::Tail(ranges) => ranges,
        // Once for the keys, and once to copy the survivors.
        Task::Compact(_) => return 2 * job.cost.bytes,
        // Adopted batches are read in whole blocks. Each has one record.
        Task::Merge(ranges) => {
            let adopted =
                ranges.iter().flat_map(|range| &range.parts).filter(|part| part.adopted().is_some());
            let batches: i64 = adopted.map(|part| part.last_offset.0 - part.base_offset.0 + 1).sum();
            return job.cost.bytes + 4096 * batches as u64;
        }
        // The model of the segment counts this.
        Task::Evacuate(_) => return 0,
        _ => return job.cost.bytes,
    };
    let log_bytes: u64 = ranges.iter().map(TailRange::log_bytes).sum();
    let window_bytes = if log_bytes <= job.log_memory_bytes { log_bytes } else { job.memory_bytes };
    let max_gap = if storage.has_bucket { 256 << 10 } else { 32 << 10 };
    let mut gaps = 0;
    let mut window = Vec::new();
    let mut held = 0;
    for batch in ranges.iter().flat_map(|range| &range.batches) {
        let BatchPlace::Log { position, size } = batch.place else { continue };
        if held + u64::from(size) > window_bytes {
            gaps += gap_bytes(std::mem::take(&mut window), max_gap);
            held = 0;
        }
        held += u64::from(size);
        window.push(position.0..position.0 + u64::from(size));
    }
    job.cost.bytes + gaps + gap_bytes(window, max_gap)
}

fn gap_bytes(mut batches: Vec<Range<u64>>, max_gap: u64) -> u64 {
    batches.sort_unstable_by_key(|batch| batch.start);
    batches.windows(2).map(|pair| pair[1].start - pair[0].end).filter(|gap| *gap <= max_gap).sum()
}

#[test]
fn a_flush_reads_the_log_once_whichever_limit_it_exceeds() {
    let limits = [
        ("ottla.memory.limit.bytes", 4096 * MIB),
        ("ottla.memory.limit.bytes", 1024 * MIB),
        ("ottla.memory.limit.bytes", 128 * MIB),
        ("ottla.tail.max.batches", 8000),
        ("ottla.run.max.bytes", 20 * MIB),
    ];
    for storage in [DISK, BUCKET] {
        for (key, value) in limits {
            let mut host = Host::new(storage, &[(key, &value.to_string())]);
            host.uses_objects = false;
            host.create(1, 4, &[]);
            for batch in 0..30_000 {
                host.produce(at(1, batch % 4), 10_000);
            }
            host.pass(MINUTE);
            host.flush();
            let read = host.read(Flush);
            assert!(
                (host.produced_bytes..=host.conditions.end.0).contains(&read),
                "{read} with {key}={value}"
            );
        }
    }
}

#[test]
fn a_flush_of_several_jobs_continues_after_its_cause_has_gone() {
    let mut host = Host::new(DISK, &[("ottla.rewrite.buffer.bytes", "65536")]);
    host.create(1, 4, &[]);
    for batch in 0..200 {
        // Some batches exceed the memory by themselves.
        host.produce(at(1, batch % 4), if batch % 50 == 0 { MIB } else { 10_000 });
    }
    host.conditions.has_waiting_producers = true;
    host.pass(1);
    host.conditions.has_waiting_producers = false;
    host.pass(MINUTE);
    assert_eq!(host.shard.partitions().tail_entries(), 0);
    assert_eq!(host.largest_job.bytes, MIB);
}
