//! Decides when the tail is rewritten, how much of it, and which batches stay in their segments.

use super::outside_runs::span_of;
use super::task::Task;
use super::{PAUSE, RewriteConditions, Rewriter, State};
use crate::host::tail::{Tail, TailBound};
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_core::partitions::{AdoptBatches, AdoptionLimits, TailPlan};
use ottla_store::Log;
use ottla_types::{LogPosition, Millis};

/// Segments that the bound on the tail holds at least: one that is filled, one that is rewritten, one between them.
const MIN_SEGMENTS: u64 = 3;
/// The tail is rewritten when it has more data objects. Each may be large although little of it is alive.
const MAX_OBJECTS: usize = 2048;

impl Rewriter {
    /// What the tail holds.
    pub(in crate::host) fn tail(&self, shard: &Shard, log: &Log) -> Tail {
        let partitions = shard.partitions();
        let end = log.end().0;
        let bytes = partitions.oldest_live().map_or(0, |oldest| end.saturating_sub(oldest.0));
        Tail { bytes: bytes + partitions.object_bytes(), batches: partitions.tail_entries() }
    }

    pub(super) fn plan_tail(&mut self, below: LogPosition) {
        let most = usize::try_from(self.bound.batches / 4).unwrap_or(usize::MAX);
        self.state = State::Planning(TailPlan::new(below, most.max(1)));
    }

    /// The end of the whole segments that one job takes from `start` on.
    pub(super) fn end_of_job(&self, start: u64, segment_size: u64) -> LogPosition {
        let enough = start.saturating_add(self.buffer.saturating_mul(2)).next_multiple_of(segment_size);
        LogPosition(enough.max(start + segment_size))
    }

    /// Up to where the tail is to be rewritten, if half of what is allowed lies in whole segments, or more in
    /// batches, or if a waiting Produce adds more than the rest.
    pub(super) fn due(
        &self,
        shard: &Shard,
        log: &Log,
        tail: Tail,
        conditions: RewriteConditions,
    ) -> Option<LogPosition> {
        let durable = conditions.durable;
        if shard.partitions().object_bytes() > 0 {
            // Data objects have no position, so the whole tail is taken.
            let has_many = shard.partitions().objects().len() > MAX_OBJECTS;
            return (self.bound.level(tail) > 500 || has_many || conditions.waiting).then_some(durable);
        }
        // Markers have no position either, and may fill the tail alone.
        let oldest = shard.partitions().oldest_live().unwrap_or(durable);
        let size = log.segment_size();
        let start = log.segment_of(oldest).saturating_mul(size);
        let sealed = log.segment_of(durable).saturating_mul(size);
        if sealed.saturating_sub(start) >= self.bound.bytes / 2 {
            return Some(self.end_of_job(start, size).min(LogPosition(sealed)));
        }
        let wanted = tail.batches > self.bound.batches / 2 || (conditions.waiting && tail.batches > 0);
        wanted.then_some(durable)
    }

    pub(super) fn write_tail(&mut self, now: Millis, shard: &Shard, log: &Log) {
        let State::Planning(mut plan) = std::mem::replace(&mut self.state, State::Idle) else { return };
        if plan.ranges.is_empty() {
            // Positions are rounded: what seems live is not.
            self.again_at = Some(now.after(PAUSE));
            return;
        }
        // In a bucket, each adopted batch would cost a request of each reader. An archive must empty its disk.
        let may_adopt = |oldest| oldest >= self.erasure.adopts_from;
        if !self.reader.has_bucket() && shard.partitions().oldest_live().is_none_or(may_adopt) {
            let settings = shard.catalog().settings();
            self.adoptions = Some(plan.adopt(AdoptionLimits {
                min_batch_bytes: settings.adopt_min_batch_bytes,
                adopted_batches: shard.partitions().adopted().batches,
                max_batches: settings.adopt_max_batches,
                segment_bytes: log.segment_size() as u32,
            }));
            self.request_turn();
        }
        if !plan.ranges.is_empty() {
            self.start(now, span_of(&plan.ranges), Task::Tail(plan.ranges));
        }
    }

    /// The batches that are to be adopted. They must be before the next [`Rewriter::consider`].
    pub(in crate::host) fn adoptions(&mut self, now: Millis) -> Option<AdoptBatches> {
        let adoptions = self.adoptions.take().filter(|adoptions| !adoptions.0.is_empty())?;
        // Their records end this pause. If the log refuses those, the same plan must not follow at once.
        self.again_at = Some(now.after(PAUSE));
        Some(adoptions)
    }
}

pub(super) fn bound_of(settings: &Settings, segment: u64) -> TailBound {
    let bytes = settings.tail_max_bytes.max(segment.saturating_mul(MIN_SEGMENTS));
    TailBound { bytes, batches: settings.tail_max_batches as u64 }
}
