//! A step of `ottla import folder`. The new log has none of the source's segments, so their batches go into runs.

use super::rewrite::write_runs;
use ottla_core::partitions::{PartitionCommand, TailPlan, TailRange};
use ottla_core::{Effect, Effects, Input, RecordPosition, Shard};
use ottla_store::LogReader;
use ottla_types::{LogPosition, Millis};
use std::collections::BTreeSet;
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
        let ranges = next_job(shard);
        let parts = write_runs(reader.clone(), &ranges, buffer).map_err(io::Error::other)?;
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
        progress(ranges.iter().map(TailRange::bytes).sum());
    }
    Ok(())
}

/// The oldest adopted batches, or else the oldest ones of the tail.
fn next_job(shard: &Shard) -> Vec<TailRange> {
    let partitions = shard.partitions();
    let adopted = partitions.plan_adopted_through(shard.catalog(), u64::MAX, &BTreeSet::new());
    let Some(oldest) = partitions.oldest_live().filter(|_| adopted.is_empty()) else { return adopted };
    let mut plan = TailPlan::new(LogPosition(oldest.0 + JOB_BYTES), usize::MAX);
    while !shard.plan_tail(&mut plan, usize::MAX) {}
    plan.ranges
}
