//! All lanes, and the queue in which those other than the flush take turns.

use super::adopted::AdoptedLane;
use super::compaction::CompactionLane;
use super::context::{Context, PlannedJob};
use super::erasure::ErasureLane;
use super::flush::FlushLane;
use super::holes::{plan_search, plan_survey};
use super::job::{JobId, JobKind, JobReport};
use super::limits::RETRY_DELAY;
use super::merge::MergeLane;
use super::reclaim::ReclaimLane;
use ottla_types::{LogPosition, Millis};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Flush,
    Survey,
    Holes,
    Reclaim,
    Adopted,
    Merge,
    Compaction,
    Erasure,
}

impl Lane {
    pub(super) fn kind(self) -> JobKind {
        match self {
            Lane::Flush => JobKind::Flush,
            Lane::Survey | Lane::Holes | Lane::Reclaim | Lane::Adopted => JobKind::Reclaim,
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
    pub(super) adopted: AdoptedLane,
    pub(super) merge: MergeLane,
    pub(super) compaction: CompactionLane,
    pub(super) erasure: ErasureLane,
    /// A lane that starts a job goes to the back, so every lane with work gets a slot within one round.
    queue: [Lane; 7],
    paused_until: BTreeMap<Lane, Millis>,
}

impl Lanes {
    pub(super) fn new() -> Lanes {
        Lanes {
            flush: FlushLane::default(),
            reclaim: ReclaimLane::default(),
            adopted: AdoptedLane::default(),
            merge: MergeLane::default(),
            compaction: CompactionLane::default(),
            erasure: ErasureLane::default(),
            queue: [
                Lane::Survey,
                Lane::Holes,
                Lane::Reclaim,
                Lane::Adopted,
                Lane::Merge,
                Lane::Compaction,
                Lane::Erasure,
            ],
            paused_until: BTreeMap::new(),
        }
    }

    /// The job of the first lane in the queue that has one, if a slot is free. `id` is the id that it will get.
    pub(super) fn plan(
        &mut self,
        context: &mut Context<'_>,
        running: &BTreeMap<JobId, RunningJob>,
        id: JobId,
    ) -> Option<(Lane, PlannedJob)> {
        if running.values().filter(|job| job.lane != Lane::Flush).count() >= context.limits.slots {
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
                Lane::Adopted => self.adopted.plan(context),
                Lane::Merge => self.merge.plan(context, id),
                Lane::Compaction => self.compaction.plan(context, &mut self.flush),
                Lane::Erasure if running.keys().any(|id| *id < self.erasure.first_job) => None,
                Lane::Erasure => self.erasure.plan(context, &mut self.flush, &mut self.adopted),
            };
            if let Some(job) = job {
                self.queue[index..].rotate_left(1);
                return Some((lane, job));
            }
        }
        None
    }

    /// Gives a lane the report of its job, or none if the job has failed. A failure pauses that lane only.
    pub(super) fn finish_job(&mut self, now: Millis, lane: Lane, id: JobId, report: Option<JobReport>) {
        if report.is_none() {
            match lane {
                Lane::Flush => self.erasure.note_failed_flush(),
                // A failed merge backs off individually, without pausing the lane.
                Lane::Merge => {}
                _ => _ = self.paused_until.insert(lane, now.after(RETRY_DELAY)),
            }
        }
        match lane {
            Lane::Flush => self.flush.finish_job(now, report.as_ref()),
            Lane::Survey | Lane::Holes | Lane::Adopted => {}
            Lane::Reclaim => self.reclaim.finish_job(now, report.as_ref()),
            Lane::Merge => self.merge.finish_job(now, id, report.as_ref()),
            Lane::Compaction => self.compaction.finish_job(report),
            Lane::Erasure => self.erasure.finish_job(now, report.as_ref()),
        }
    }
}
