//! All lanes, and the queue in which those other than the flush take turns.

use super::compaction::CompactionLane;
use super::context::{Context, PlannedJob};
use super::conversion::ConversionLane;
use super::erasure::ErasureLane;
use super::flush::FlushLane;
use super::holes::{plan_search, plan_survey};
use super::job::{JobFailure, JobId, JobKind, JobReport};
use super::limits::{Limits, RETRY_DELAY};
use super::merge::MergeLane;
use super::reclaim::ReclaimLane;
use super::sweeps::SweepLane;
use super::unindexed::UnindexedLane;
use ottla_types::{LogPosition, Millis};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Flush,
    Survey,
    Holes,
    Reclaim,
    Unindexed,
    Conversion,
    Sweep,
    Merge,
    Compaction,
    Erasure,
}

impl Lane {
    pub(super) fn kind(self) -> JobKind {
        match self {
            Lane::Flush => JobKind::Flush,
            Lane::Survey | Lane::Holes | Lane::Reclaim | Lane::Unindexed | Lane::Conversion | Lane::Sweep => {
                JobKind::Reclaim
            }
            Lane::Merge => JobKind::Merge,
            Lane::Compaction => JobKind::Compaction,
            Lane::Erasure => JobKind::Erasure,
        }
    }
}

/// What a job holds from its start until its parts are installed.
#[derive(Debug)]
pub(super) struct RunningJob {
    pub(super) lane: Lane,
    pub(super) runs: BTreeSet<u64>,
    /// Whether it copies batches that are not in runs yet.
    pub(super) copies_batches: bool,
    pub(super) log_range: Option<Range<LogPosition>>,
    /// The disk space that is set aside for its output.
    pub(super) reserved_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Lanes {
    pub(super) flush: FlushLane,
    pub(super) reclaim: ReclaimLane,
    unindexed: UnindexedLane,
    pub(super) conversion: ConversionLane,
    pub(super) sweeps: SweepLane,
    pub(super) merge: MergeLane,
    pub(super) compaction: CompactionLane,
    pub(super) erasure: ErasureLane,
    /// A lane that starts a job goes to the back, so every lane with work gets its turn within one round.
    queue: [Lane; 9],
    paused_until: BTreeMap<Lane, Millis>,
}

impl Lanes {
    pub(super) fn new() -> Lanes {
        Lanes {
            flush: FlushLane::default(),
            reclaim: ReclaimLane::default(),
            unindexed: UnindexedLane::default(),
            conversion: ConversionLane::default(),
            sweeps: SweepLane::default(),
            merge: MergeLane::default(),
            compaction: CompactionLane::default(),
            erasure: ErasureLane::default(),
            queue: [
                Lane::Survey,
                Lane::Holes,
                Lane::Reclaim,
                Lane::Unindexed,
                Lane::Conversion,
                Lane::Sweep,
                Lane::Merge,
                Lane::Compaction,
                Lane::Erasure,
            ],
            paused_until: BTreeMap::new(),
        }
    }

    /// The job of the first lane in the queue that has one, if another job may run. `id` is the id that it will get.
    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        running: &BTreeMap<JobId, RunningJob>,
        id: JobId,
    ) -> Option<(Lane, PlannedJob)> {
        if running.values().filter(|job| job.lane != Lane::Flush).count() >= context.limits.concurrent_jobs {
            return None;
        }
        for (index, lane) in self.queue.into_iter().enumerate() {
            let is_busy = lane != Lane::Merge && running.values().any(|job| job.lane == lane);
            if is_busy || self.paused_until.get(&lane).is_some_and(|until| !context.has_reached(*until)) {
                continue;
            }
            let job = match lane {
                Lane::Flush => None,
                Lane::Survey => plan_survey(context),
                Lane::Holes => plan_search(context, &mut self.reclaim.punchable),
                Lane::Reclaim => self.reclaim.plan(context),
                Lane::Unindexed => self.unindexed.plan(context),
                Lane::Conversion => self.conversion.plan(context),
                Lane::Sweep => {
                    let pinned = self.pinned_log(running);
                    self.sweeps.plan(context, &pinned, running.values().any(|job| job.lane == Lane::Erasure))
                }
                Lane::Merge => self.merge.plan(context, id),
                Lane::Compaction => self.compaction.plan(context, &mut self.flush),
                Lane::Erasure if running.keys().any(|id| *id < self.erasure.first_job) => None,
                // Of a trim and an evacuation of the same part, only the first to end would be installed.
                Lane::Erasure if context.evacuated.is_some() => None,
                Lane::Erasure => {
                    self.erasure.plan(context, &mut self.flush, &self.unindexed, &mut self.sweeps)
                }
            };
            if let Some(job) = job {
                self.queue[index..].rotate_left(1);
                return Some((lane, job));
            }
        }
        None
    }

    /// The ranges of the log that running jobs and the unfinished plan of a flush depend on.
    pub(super) fn pinned_log(&self, running: &BTreeMap<JobId, RunningJob>) -> Vec<Range<LogPosition>> {
        running.values().filter_map(|job| job.log_range.clone()).chain(self.flush.planned_range()).collect()
    }

    /// Gives a lane the outcome of its job. A failure pauses that lane only.
    pub(super) fn finish_job(
        &mut self,
        now: Millis,
        limits: &Limits,
        lane: Lane,
        id: JobId,
        outcome: Result<JobReport, JobFailure>,
    ) {
        if let Err(failure) = outcome {
            if lane == Lane::Unindexed {
                self.unindexed.note_failure(limits, failure);
                self.erasure.note_failed_flush();
            }
            match lane {
                Lane::Flush => self.erasure.note_failed_flush(),
                // A failed merge backs off individually, without pausing the lane.
                Lane::Merge => {}
                _ => _ = self.paused_until.insert(lane, now.after(RETRY_DELAY)),
            }
        }
        let report = outcome.as_ref().ok();
        match lane {
            Lane::Flush => self.flush.finish_job(now, report),
            Lane::Survey | Lane::Holes | Lane::Unindexed | Lane::Conversion => {}
            Lane::Sweep => self.sweeps.finish_job(now, outcome.as_ref()),
            Lane::Reclaim => self.reclaim.finish_job(now, report),
            Lane::Merge => self.merge.finish_job(now, id, report),
            Lane::Compaction => self.compaction.finish_job(outcome.ok()),
            Lane::Erasure => self.erasure.finish_job(now, report),
        }
    }
}
