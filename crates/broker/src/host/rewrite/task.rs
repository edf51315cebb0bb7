//! What a job of rewriting does.

use super::compact::Compaction;
use super::error::JobError;
use super::job::{DeadParts, Job, JobResult};
use ottla_core::partitions::{MergeRange, TailRange};
use ottla_store::Runs;
use std::collections::{BTreeMap, BTreeSet};

/// What is to be done.
pub(super) enum Task {
    /// Batches of the log go into runs.
    Tail(Vec<TailRange>),
    /// Parts go into new runs.
    Merge(Vec<MergeRange>),
    /// The ends of these runs are read from their files.
    Survey(Vec<u64>),
    /// The tables of these runs are searched for parts that begin at none of these places.
    FindDeadParts(BTreeMap<u64, BTreeSet<u64>>),
    /// Partitions are compacted.
    Compact(Compaction),
}

impl Job {
    pub(super) fn run(&mut self, task: &Task) -> Result<JobResult, JobError> {
        match task {
            Task::Tail(ranges) => self.write_tail(ranges),
            Task::Merge(ranges) => self.merge(ranges),
            Task::Survey(runs) => self.survey(runs),
            Task::FindDeadParts(live) => self.find_dead_parts(live),
            Task::Compact(work) => self.compact(work),
        }
    }

    fn find_dead_parts(&mut self, live: &BTreeMap<u64, BTreeSet<u64>>) -> Result<JobResult, JobError> {
        let mut result = JobResult::default();
        for (&run, places) in live {
            self.pace.check()?;
            let rows = self.runs.parts(run)?;
            let extents: Vec<_> = rows.iter().map(|row| Runs::extent(&row.part)).collect();
            let neighbours = extents.split(|extent| places.contains(&extent.start));
            let ranges = neighbours.filter_map(|dead| Some(dead.first()?.start..dead.last()?.end)).collect();
            result.dead.push(DeadParts { run, live_parts: places.len() as u64, ranges });
        }
        Ok(result)
    }

    /// Reads where the last part of each run ends.
    fn survey(&mut self, runs: &[u64]) -> Result<JobResult, JobError> {
        let mut written = JobResult::default();
        for run in runs {
            let end = self.runs.parts(*run)?.iter().map(|row| Runs::extent(&row.part).end).max();
            written.ends.insert(*run, end.unwrap_or(0));
        }
        Ok(written)
    }
}
