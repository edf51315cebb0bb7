//! Frees the space of dead parts: removes dead runs, chooses runs for holes, and copies runs that are mostly dead.

use super::classes::retention;
use super::context::{Context, PlannedJob};
use super::copy::{RunCopy, copy_of_neighbours};
use super::job::JobReport;
use crate::partitions::RunUse;
use crate::shard::Shard;
use ottla_types::Millis;
use std::collections::BTreeSet;

/// The runs that one poll reviews.
const RUNS_PER_POLL: usize = 1024;
/// Fewer dead bytes are not worth a hole, which costs the file system something too.
const MIN_HOLE_BYTES: u64 = 1 << 20;
/// A run with fewer live bytes is copied without asking whether they will soon be dead too.
const SMALL_COPY_BYTES: u64 = 1 << 20;
/// How often the sparse runs that were passed over are reviewed again.
const REVIEW_INTERVAL: Millis = Millis(600_000);
/// What a run takes in addition to its batches: a header, and at least a small directory for each part.
const HEADER_BYTES: u64 = 4096;
const DIRECTORY_BYTES: u64 = 128;

#[derive(Debug, Default)]
pub(super) struct ReclaimLane {
    /// Runs with enough dead bytes for a hole.
    pub(super) punchable: BTreeSet<u64>,
    /// Runs that are more than half dead.
    sparse: BTreeSet<u64>,
    /// Sparse runs that are expected to die by themselves, or that could not be copied.
    postponed: BTreeSet<u64>,
    next_review: Millis,
    was_scarce: bool,
    copy: Option<RunCopy>,
}

impl ReclaimLane {
    /// Reviews the runs that have lost parts. Returns the dead ones, which the planner has then forgotten.
    pub(super) fn review(&mut self, context: &mut Context<'_>, is_compacting: bool) -> Vec<u64> {
        let is_scarce = context.conditions.is_scarce;
        if std::mem::replace(&mut self.was_scarce, is_scarce) != is_scarce || self.next_review <= context.now
        {
            self.next_review = context.now.after(REVIEW_INTERVAL);
            context.runs.changed.append(&mut self.postponed);
        }
        let mut dead = Vec::new();
        for _ in 0..RUNS_PER_POLL {
            let Some(run) = context.runs.changed.pop_first() else { return dead };
            if context.runs.is_busy(run) {
                continue;
            }
            match context.shard.partitions().run(run) {
                Some(live) => self.review_live(context, run, live, is_compacting),
                None => {
                    context.runs.remove(run);
                    dead.push(run);
                }
            }
        }
        context.wake_at(context.now);
        dead
    }

    fn review_live(&mut self, context: &Context<'_>, run: u64, live: RunUse, is_compacting: bool) {
        let Some(state) = context.runs.get(run) else { return };
        let Some(size) = state.size.filter(|size| live.parts < size.parts) else { return };
        let is_scarce = context.conditions.is_scarce;
        // Each slice of a copy takes a little from every input, and a search after each one would be wasted.
        let min_hole = if state.copies > 0 && !is_scarce { size.end / 2 } else { 0 }.max(MIN_HOLE_BYTES);
        let lost_bytes = context.runs.losses.get(&run).map_or(0, |losses| losses.bytes);
        if !context.limits.storage.has_bucket && lost_bytes >= min_hole {
            self.punchable.insert(run);
        }
        let is_sparse = 2 * (live.bytes + live.parts * DIRECTORY_BYTES + HEADER_BYTES) < size.end;
        if !is_sparse || self.copy.as_ref().is_some_and(|copy| copy.inputs.contains(&run)) {
            return;
        }
        // Compaction empties a run one partition after another. It is not awaited for a run that is nearly empty.
        let awaits_compaction =
            is_compacting && state.class.is_some_and(|class| class.compact) && live.bytes > size.end / 16;
        let ends_soon = || live.bytes > SMALL_COPY_BYTES && (awaits_compaction || expires_soon(context, run));
        if !is_scarce && (state.copies > 0 || ends_soon()) {
            self.postponed.insert(run);
        } else {
            self.sparse.insert(run);
        }
    }

    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        if let Some(copy) = self.copy.take_if(|copy| copy.has_ended()) {
            self.postponed.extend(copy.close(context.shard, context.runs));
        }
        if !context.may_reclaim() {
            return None;
        }
        if self.copy.is_none() {
            self.copy = copy_of_neighbours(context, &mut self.sparse);
        }
        self.copy.as_mut()?.plan(context)
    }

    pub(super) fn finish_job(&mut self, now: Millis, report: Option<&JobReport>) {
        if let Some(copy) = &mut self.copy {
            copy.finish_job(now, report);
        }
    }

    pub(super) fn remaining_bytes(&self, shard: &Shard) -> u64 {
        let queued = self.sparse.iter().filter_map(|run| shard.partitions().run(*run)).map(|live| live.bytes);
        queued.chain(self.copy.iter().map(|copy| copy.remaining_bytes(shard))).sum()
    }
}

/// Whether the newest record of a run is in the last quarter of its retention, judged by the run's first live topic.
fn expires_soon(context: &Context<'_>, run: u64) -> bool {
    let shard = context.shard;
    let first = shard.partitions().parts_of_run(run).next();
    let Some(topic) = first.and_then(|(at, _)| shard.catalog().topic(at.topic)) else { return false };
    let age = shard.wall(context.now).since(shard.partitions().newest_in_run(run));
    age.0 > retention(topic).0 / 4 * 3
}
