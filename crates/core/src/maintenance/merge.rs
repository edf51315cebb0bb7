//! The merge lane: takes windows that are due, checks that merging them pays, and copies them slice by slice.

use super::budget::Budget;
use super::context::{Context, PlannedJob};
use super::copy::{RunCopy, Slice};
use super::job::{JobId, JobReport};
use super::limits::Limits;
use super::run_table::is_crowded;
use super::windows::{Generation, Window, WindowRules};
use crate::partitions::{MergeRange, PartKey};
use crate::shard::Shard;
use ottla_types::{Millis, debug_check};
use std::collections::VecDeque;

/// The windows of one level that are merged at once. A long merge of one level thus never delays another level.
const WINDOWS_PER_LEVEL: usize = 4;
/// A merge must divide the number of parts by this, or by the number of its generations if that is smaller.
const MIN_GAIN: u64 = 3;
/// The same above the first level. A record's fourth copy has to achieve more, unless the index is short of memory.
const MIN_SECOND_GAIN: u64 = 8;
/// A window below this size is merged just to have fewer files, and the result counts as unmerged.
const TINY_WINDOW_BYTES: u64 = 4 << 20;

/// Counts the parts that a merge would leave.
#[derive(Debug)]
struct Estimate {
    cursor: PartKey,
    /// The merge pays if the rest of the window leaves no more parts than this.
    allowed_parts: u64,
}

#[derive(Debug)]
struct Merge {
    level: u8,
    copy: RunCopy,
    /// None once the merge is known to pay.
    estimate: Option<Estimate>,
    job: Option<JobId>,
}

#[derive(Debug, Default)]
pub(super) struct MergeLane {
    /// The merge that has waited longest is first.
    merges: VecDeque<Merge>,
}

impl MergeLane {
    /// `id` is the id that the job will get.
    pub(super) fn plan(&mut self, context: &mut Context<'_>, id: JobId) -> Option<PlannedJob> {
        while let Some(index) = self.merges.iter().position(|merge| merge.copy.has_ended()) {
            self.merges.remove(index)?.close(context);
        }
        if context.conditions.is_scarce {
            return None;
        }
        self.open_windows(context);
        for index in 0..self.merges.len() {
            let merge = &mut self.merges[index];
            if merge.job.is_some() {
                continue;
            }
            if merge.estimate.is_some() {
                if !merge.may_pay(context) {
                    self.merges.remove(index)?.close(context);
                }
                context.wake_at(context.now);
                return None;
            }
            if let Some(job) = merge.copy.plan(context) {
                merge.job = Some(id);
                let merge = self.merges.remove(index)?;
                self.merges.push_back(merge);
                return Some(job);
            }
        }
        None
    }

    fn open_windows(&mut self, context: &mut Context<'_>) {
        let rules = rules(context.now, context.shard, context.limits);
        while let Some(window) = context.runs.windows.take_due(rules, |level| self.has_room(level)) {
            self.merges.push_back(Merge::open(context, window, rules));
        }
    }

    fn has_room(&self, level: u8) -> bool {
        self.merges.iter().filter(|merge| merge.level == level).count() < WINDOWS_PER_LEVEL
    }

    pub(super) fn finish_job(&mut self, now: Millis, id: JobId, report: Option<&JobReport>) {
        if let Some(merge) = self.merges.iter_mut().find(|merge| merge.job == Some(id)) {
            merge.job = None;
            merge.copy.finish_job(now, report);
        }
    }

    pub(super) fn remaining_bytes(&self, shard: &Shard) -> u64 {
        self.merges.iter().map(|merge| merge.copy.remaining_bytes(shard)).sum()
    }
}

pub(super) fn rules(now: Millis, shard: &Shard, limits: &Limits) -> WindowRules {
    WindowRules { now, unmerged_runs: limits.unmerged_runs, is_crowded: is_crowded(shard) }
}

impl Merge {
    fn open(context: &mut Context<'_>, window: Window, rules: WindowRules) -> Merge {
        let mut parts = 0;
        let mut bytes = 0;
        for run in &window.runs {
            let live = context.shard.partitions().run(*run).unwrap_or_default();
            parts += live.parts;
            bytes += live.bytes;
        }
        let is_tiny = bytes < TINY_WINDOW_BYTES.min(context.limits.job_bytes);
        let level = window.first.level;
        let target = Generation { level: level.saturating_add(u8::from(!is_tiny)), ..window.first };
        let gain = if level == 0 || rules.is_crowded { MIN_GAIN } else { MIN_SECOND_GAIN };
        let allowed_parts = parts / gain.min(window.generations as u64);
        Merge {
            level,
            copy: RunCopy::new(context.runs, window.runs.into_iter().collect(), target),
            estimate: (!is_tiny).then_some(Estimate { cursor: PartKey::FIRST, allowed_parts }),
            job: None,
        }
    }

    /// Estimates one more slice. Returns false as soon as the merge is known not to pay.
    fn may_pay(&mut self, context: &Context<'_>) -> bool {
        let Some(estimate) = self.estimate.take() else { return true };
        let budget = Budget::new(u64::MAX, u64::MAX, u64::MAX);
        let slice = Slice::of(context, &self.copy.inputs, estimate.cursor, budget);
        let parts = slice.ranges.iter().map(parts_after_merge).sum();
        let Some(allowed_parts) = estimate.allowed_parts.checked_sub(parts) else { return false };
        self.estimate = slice.next.map(|cursor| Estimate { cursor, allowed_parts });
        true
    }

    /// Inputs that were not copied move up a level as they are. A wider window may make merging them worthwhile.
    fn close(self, context: &mut Context<'_>) {
        debug_check!(self.job.is_none());
        let next = Generation { level: self.level.saturating_add(1), ..self.copy.target };
        for run in self.copy.close(context.shard, context.runs) {
            context.runs.enqueue(context.shard, run, next);
            context.runs.changed.insert(run);
        }
    }
}

/// About how many parts a range is cut into by `segment.bytes`, `segment.ms` and the progress of compaction.
fn parts_after_merge(range: &MergeRange) -> u64 {
    let alike = range.parts.chunk_by(|one, next| one.clean == next.clean && one.horizon == next.horizon);
    let counts = alike.map(|parts| {
        let times = || parts.iter().map(|part| part.max_timestamp.max(part.appended).0);
        let span = times().max().unwrap_or(0).abs_diff(times().next().unwrap_or(0));
        let by_time = span / range.cut.span.0.max(1).unsigned_abs() + 1;
        let by_size = parts.iter().map(|part| part.bytes).sum::<u64>().div_ceil(range.cut.bytes.max(1));
        by_time.max(by_size).min(parts.len() as u64)
    });
    counts.sum()
}
