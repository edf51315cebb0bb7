//! Executes a task on one thread: all at once, or step by step so that a simulation can interleave jobs.

use super::error::{JobError, catching_panics};
use super::job::{Job, JobResult, Output};
use ottla_core::maintenance::Task;
use std::ops::Range;

/// A simulation divides the ranges of a task into this many steps. Publishing the last run is one more.
const STEPS: usize = 3;

pub(super) struct Execution {
    pub(super) job: Job,
    task: Task,
    output: Output,
    /// How many of the task's ranges have been written.
    done: usize,
}

impl Execution {
    pub(super) fn new(job: Job, task: Task) -> Execution {
        Execution { output: Output::new(job.runs.clone()), job, task, done: 0 }
    }

    pub(super) fn run(&mut self) -> Result<JobResult, JobError> {
        loop {
            if let Some(result) = self.advance(self.range_count()) {
                return result;
            }
        }
    }

    /// Returns the result after the last step.
    pub(super) fn step(&mut self) -> Option<Result<JobResult, JobError>> {
        self.advance(self.range_count().div_ceil(STEPS))
    }

    /// Removes what the steps so far have written.
    pub(super) fn discard(&mut self) {
        self.output.discard();
    }

    fn advance(&mut self, count: usize) -> Option<Result<JobResult, JobError>> {
        let next = self.done..self.range_count().min(self.done + count);
        self.done = next.end;
        let result = catching_panics(|| match next.is_empty() {
            true => self.output.finish().map(Some),
            false => self.write(next).map(|()| None),
        });
        result.inspect_err(|_| self.output.discard()).transpose()
    }

    fn range_count(&self) -> usize {
        match &self.task {
            Task::Tail(ranges) => ranges.len(),
            Task::Merge(ranges) => ranges.len(),
            Task::Compact(work) => work.plan.len(),
            Task::CollectKeys(_)
            | Task::Clean(_)
            | Task::Survey(_)
            | Task::FindDeadParts(_)
            | Task::Adopt(_)
            | Task::Sweep(_)
            | Task::Evacuate(_)
            | Task::RepairIndex(_) => 1,
        }
    }

    fn write(&mut self, next: Range<usize>) -> Result<(), JobError> {
        let Execution { job, output, .. } = self;
        job.pace.check()?;
        match &mut self.task {
            Task::Tail(ranges) => job.write_tail(&ranges[next], output),
            Task::Merge(ranges) => job.merge(&ranges[next], output),
            Task::Compact(work) => {
                work.plan[next].iter().try_for_each(|range| job.compact(work, range, output))
            }
            Task::CollectKeys(step) => job.continue_pass(step, false, output),
            Task::Clean(step) => job.continue_pass(step, true, output),
            Task::Adopt(adoption) => job.adopt(adoption, output),
            Task::Sweep(sweep) => job.sweep(sweep, output),
            Task::Evacuate(evacuation) => job.evacuate(evacuation, output),
            Task::RepairIndex(repair) => job.repair_index(repair, output),
            Task::Survey(runs) => job.survey(runs, output),
            Task::FindDeadParts(live) => job.find_dead_parts(live, output),
        }
    }
}
