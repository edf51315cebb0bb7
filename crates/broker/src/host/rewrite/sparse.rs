//! Frees what is dead in runs and in segments with adopted batches, and begins the jobs for those that are mostly dead.

use super::error::JobError;
use super::outside_runs::span_of;
use super::task::Task;
use super::{PAUSE, Rewriter, State};
use crate::host::space::DiskPressure;
use ottla_core::Shard;
use ottla_core::partitions::{RunBounds, RunsPlan, TailRange};
use ottla_types::{LogPosition, Millis};

impl Rewriter {
    /// Begins to rewrite the adopted batches of sparse segments and of compacted topics.
    pub(super) fn look_at_adopted(&mut self, now: Millis, shard: &Shard, pressure: DiskPressure) {
        if let State::Idle = self.state
            && self.has_room_for_copies(pressure)
            && let ranges = shard.plan_adopted(pressure > DiskPressure::Plenty, &self.damaged_segments)
            && !ranges.is_empty()
        {
            self.start_cleanup(now, ranges);
        }
    }

    /// Starts a job that rewrites adopted batches.
    pub(super) fn start_cleanup(&mut self, now: Millis, ranges: Vec<TailRange>) {
        self.start(now, span_of(&ranges), Task::Tail(ranges));
        if let State::Writing(busy) = &mut self.state {
            busy.is_cleanup = true;
        }
    }

    /// Rewriting adopted batches has failed. That must not hold up the tail.
    pub(super) fn skip_cleanup(&mut self, now: Millis, error: &JobError) {
        if let JobError::Damaged { position, .. } = error {
            self.damaged_segments.insert(self.reader.segment_of(LogPosition(*position)));
        }
        (self.changed, self.look_at) = (true, now.after(PAUSE));
        self.erasure.has_failed = true;
        self.metrics.rewrites_failed.add(1);
        tracing::warn!(%error, "adopted batches were not rewritten");
    }

    /// Removes dead runs, gives dead ranges back, and begins to write runs again that are half dead or too many.
    pub(super) fn look_at_runs(&mut self, now: Millis, shard: &Shard, pressure: DiskPressure) {
        let partitions = shard.partitions();
        let dead: Vec<u64> = self.ends.keys().copied().filter(|run| partitions.run(*run).is_none()).collect();
        if !dead.is_empty() {
            tracing::debug!(runs = dead.len(), "runs hold nothing readable any more");
            self.runs.remove(&dead);
            self.ends.retain(|run, _| !dead.contains(run));
            self.punched.retain(|hole| !dead.contains(&hole.run));
        }
        self.metrics.runs.set(self.ends.len() as u64);
        if !self.is_worth_a_plan(shard) {
            return;
        }
        let bounds = RunBounds { scarce: pressure > DiskPressure::Plenty, ..self.bounds };
        let RunsPlan { holes, inputs, ranges } = shard.plan_runs(&self.ends, bounds);
        for hole in holes {
            if self.punched.insert(hole) {
                self.runs.punch(hole.run, hole.from..hole.from + hole.bytes);
            }
        }
        if !ranges.is_empty() && self.has_room_for_copies(pressure) {
            tracing::info!(runs = inputs.len(), "writing runs again");
            self.changed = true;
            self.start(now, LogPosition(0)..LogPosition(0), Task::Merge(ranges));
        }
    }

    /// A history keeps the original of a copy, so a rewrite would fill a scarce disk further.
    fn has_room_for_copies(&self, pressure: DiskPressure) -> bool {
        pressure == DiskPressure::Plenty || !self.runs.keeps_history()
    }

    /// False if a plan for the runs would surely be empty: it looks at every part.
    fn is_worth_a_plan(&self, shard: &Shard) -> bool {
        let (mut runs, mut parts, mut dead) = (0, 0, false);
        for (run, used) in shard.partitions().runs() {
            runs += 1;
            parts += used.parts;
            let end = self.ends.get(&run).copied().unwrap_or(0);
            dead |= end.saturating_sub(used.bytes) >= (1 << 20).min(end / 2);
        }
        dead || runs > self.bounds.runs || parts > self.bounds.parts as u64
    }
}
