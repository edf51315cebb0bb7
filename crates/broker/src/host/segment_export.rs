//! A step of `ottla import folder`. The new log has none of the source's segments, so their batches go into runs.

use super::rewrite::write_runs;
use ottla_core::maintenance::Task;
use ottla_core::partitions::{MergeRange, PartLimits, PartitionCommand, RetentionClass, TailPlan};
use ottla_core::{Effect, Effects, Input, RecordPosition, Shard};
use ottla_store::LogReader;
use ottla_types::{LogPosition, Millis};
use std::io;

/// One job takes this much of the tail. It exceeds the largest batch.
const JOB_BYTES: u64 = 256 << 20;

/// Writes every batch that lies in a segment to a run of `reader`, and installs the runs in `shard` without a record in
/// any log. The same shard always gives the same runs. `progress` receives the bytes of each job.
///
/// # Errors
/// A batch is damaged, or the storage fails.
pub fn export_segments(shard: &mut Shard, reader: &LogReader, progress: &dyn Fn(u64)) -> io::Result<()> {
    let end = reader.durable();
    let buffer = shard.catalog().settings().rewrite_buffer;
    while shard.partitions().needs_log(LogPosition(0), end) {
        let parts = write_runs(reader.clone(), next_job(shard), buffer).map_err(io::Error::other)?;
        let bytes = parts.installs.iter().map(|install| install.bytes).sum();
        let mut effects = Effects::default();
        shard.step(Millis(0), Input::Partitions(PartitionCommand::InstallParts(parts)), &mut effects);
        let mut has_advanced = false;
        for effect in effects.drain() {
            if let Effect::Append(record) = effect {
                shard.apply(RecordPosition { position: end, payload: end }, &record);
                has_advanced = true;
            }
        }
        if !has_advanced {
            return Err(io::Error::other(
                "some batches cannot be written to runs; please report this as a bug",
            ));
        }
        progress(bytes);
    }
    Ok(())
}

/// The oldest adopted batches, or else the oldest ones of the tail.
fn next_job(shard: &Shard) -> Task {
    let partitions = shard.partitions();
    if let segment @ Some(_) = partitions.unindexed_segments().next() {
        return Task::Tail(partitions.plan_unindexed(shard.catalog(), segment));
    }
    if let Some(segment) = partitions.adopted_segments().next() {
        return Task::Merge(adopted_ranges(shard, segment));
    }
    let oldest = partitions.oldest_live().unwrap_or_default();
    let mut plan = TailPlan::new(LogPosition(oldest.0 + JOB_BYTES), usize::MAX);
    while !shard.plan_tail(&mut plan, usize::MAX) {}
    Task::Tail(plan.ranges)
}

/// As many of the parts that span a segment as one job takes.
fn adopted_ranges(shard: &Shard, segment: u64) -> Vec<MergeRange> {
    let mut ranges = Vec::new();
    let mut bytes = 0;
    for (partition, part) in shard.partitions().parts_in_segment(segment) {
        let Some(topic) = shard.catalog().stored_topic(partition.topic).filter(|_| bytes < JOB_BYTES) else {
            break;
        };
        bytes += part.bytes;
        ranges.push(MergeRange {
            class: RetentionClass::of(&topic.settings),
            partition,
            cut: PartLimits::of(&topic.settings),
            start: part.base_offset,
            parts: vec![*part],
        });
    }
    ranges.sort_by_key(|range| (range.class, range.partition));
    ranges
}
