//! Divides a job by partition into shares, which threads of this node or replicas write at once, each into runs of its
//! own. The shares are installed together, so the rules of one job hold for all of them.
//!
//! A merge is not divided, because its purpose is to leave fewer runs. The steps of a long compaction pass stay on the
//! leader, which holds their keys.

use super::assignment::{JobAssignment, JobOutcome};
use super::error::JobError;
use super::execution::Execution;
use super::job::{Job, JobResult};
use super::workers::Workers;
use ottla_core::maintenance::{Compaction, Task};
use ottla_core::partitions::TailRange;
use ottla_store::{ReserveLoan, Runs};
use ottla_types::{LogPosition, debug_check};
use std::time::Duration;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// The minimum memory for one share's keys, in bytes. The keys of one batch must fit.
const MIN_KEY_BYTES: usize = 16 << 20;
/// How often a thread checks whether its replica has finished, or the job must end.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// A replica gets this long for a flush that producers wait for, plus the time for its bytes at about 32 MB/s.
const BASE_ALLOWANCE: Duration = Duration::from_millis(500);
const BYTES_PER_MILLI: u64 = 32 << 10;
/// Multiplies that allowance while no producer is waiting.
const RELAXED_FACTOR: u32 = 60;
/// Dividing a flush among replicas may add one byte of downloads for this many bytes of the flush.
const BYTES_PER_REPEATED_BYTE: u64 = 8;

/// The effect of one step of a job.
pub(super) enum Progress {
    Advanced,
    /// All unfinished shares wait for replicas.
    Blocked,
    Finished,
}

struct Share {
    /// The local execution, used unless a replica does the work.
    execution: Execution,
    replica: Option<oneshot::Receiver<JobOutcome>>,
    result: Option<Result<JobResult, JobError>>,
}

impl Share {
    /// Takes the replica's result if it has arrived. If the replica has failed or left, the share falls to this node.
    fn look_at_replica(&mut self) {
        let Some(replica) = &mut self.replica else { return };
        self.result = match (self.execution.job.pace.check(), replica.try_recv()) {
            (Err(error), _) => Some(Err(error)),
            (Ok(()), Err(TryRecvError::Empty)) => return,
            (Ok(()), outcome) => outcome.ok().and_then(JobOutcome::result).map(Ok),
        };
        self.replica = None;
        if self.result.is_some() {
            self.execution.discard();
        }
    }

    /// Runs one step of the share locally, unless a replica has it and `is_overdue` is false. An overdue replica keeps
    /// working too, and the first result wins. Returns false if the share is waiting for the replica or has finished.
    fn step(&mut self, is_overdue: bool) -> bool {
        self.look_at_replica();
        if self.result.is_some() || (self.replica.is_some() && !is_overdue) {
            return false;
        }
        self.result = self.execution.step();
        if self.result.is_some() && self.replica.take().is_some() {
            tracing::warn!("a replica was too slow with a job, so the leader has done it");
        }
        true
    }

    fn run_here(&mut self) {
        self.result.get_or_insert_with(|| self.execution.run());
    }
}

pub(super) struct SharedJob {
    shares: Vec<Share>,
    runs: Runs,
    /// The run numbers under which replicas may have written.
    reserved: Vec<u64>,
    is_delegated: bool,
    /// How long the replicas may take while producers depend on them.
    allowance: Duration,
    /// Counted in polls, so that a simulation needs no clock.
    waited: Duration,
    _loan: Option<ReserveLoan>,
}

impl SharedJob {
    /// Divides a task of `bytes` that was planned when the log ended at `position`: among the idle replicas, or else
    /// among `threads`.
    pub(super) fn divide(
        mut job: Job,
        task: Task,
        bytes: u64,
        workers: &Workers,
        position: LogPosition,
        threads: usize,
    ) -> SharedJob {
        let idle = workers.idle_count();
        let is_delegated = idle > 0 && matches!(task, Task::Tail(_) | Task::Merge(_) | Task::Compact(_));
        let tasks = match task {
            Task::Tail(ranges) if is_delegated => {
                let count = idle.min(max_replicas(&ranges));
                split_tail(ranges, count, job.buffer)
            }
            // More runs mean more merging later, which pays only if producers would be throttled.
            Task::Tail(ranges) if job.pace.is_hurried() => split_tail(ranges, threads, job.buffer),
            Task::Compact(work) if !is_delegated => {
                let tasks = split_compaction(work, threads);
                job.buffer /= tasks.len() as u64;
                tasks
            }
            task => vec![task],
        };
        let mut shared = SharedJob {
            shares: Vec::new(),
            runs: job.runs.clone(),
            reserved: Vec::new(),
            is_delegated,
            allowance: BASE_ALLOWANCE
                + Duration::from_millis(bytes / tasks.len().max(1) as u64 / BYTES_PER_MILLI),
            waited: Duration::ZERO,
            _loan: None,
        };
        for task in tasks {
            let replica = is_delegated.then(|| workers.assign(shared.assignment(&task, position)));
            shared.shares.push(Share { execution: Execution::new(job.clone(), task), replica, result: None });
        }
        shared
    }

    /// Keeps the reserve of a full disk free until the job has ended.
    pub(super) fn with_loan(self, loan: Option<ReserveLoan>) -> SharedJob {
        SharedJob { _loan: loan, ..self }
    }

    fn assignment(&mut self, task: &Task, position: LogPosition) -> JobAssignment {
        let mut assignment = JobAssignment::of(task);
        let numbers = self.runs.reserve_numbers(assignment.max_runs());
        assignment.position = position.0;
        assignment.first_run = numbers.start;
        assignment.end_run = numbers.end;
        self.reserved.extend(numbers);
        assignment
    }

    pub(super) fn run(mut self) -> Result<JobResult, JobError> {
        // Shares from failed replicas run sequentially, because this node only has memory for one of them.
        if !self.is_delegated
            && let Some((first, others)) = self.shares.split_first_mut()
        {
            std::thread::scope(|scope| {
                for share in others {
                    // If the thread cannot be spawned, the loop below runs the share.
                    let thread = std::thread::Builder::new().name("ottla-rewrite".to_owned());
                    let _ = thread.spawn_scoped(scope, || share.run_here());
                }
                first.run_here();
            });
        }
        for index in 0..self.shares.len() {
            while self.shares[index].replica.is_some() {
                let is_overdue = self.is_overdue();
                let share = &mut self.shares[index];
                if !share.step(is_overdue) && share.replica.is_some() {
                    std::thread::sleep(POLL_INTERVAL);
                    self.waited += POLL_INTERVAL;
                }
            }
            self.shares[index].run_here();
        }
        self.collect()
    }

    fn is_overdue(&self) -> bool {
        let is_hurried = self.shares.iter().any(|share| share.execution.job.pace.is_hurried());
        self.waited >= self.allowance * if is_hurried { 1 } else { RELAXED_FACTOR }
    }

    /// Without threads: does one step of each share that can continue.
    pub(super) fn step(&mut self) -> Progress {
        let mut progress = Progress::Blocked;
        let is_overdue = self.is_overdue();
        for share in &mut self.shares {
            if share.step(is_overdue) {
                progress = Progress::Advanced;
            }
        }
        self.waited += POLL_INTERVAL;
        if self.shares.iter().all(|share| share.result.is_some()) { Progress::Finished } else { progress }
    }

    /// The result of all shares, which must have ended. If one has failed, the runs of the others are removed.
    pub(super) fn collect(&mut self) -> Result<JobResult, JobError> {
        let mut all = JobResult::default();
        let mut failure = None;
        for share in self.shares.drain(..) {
            debug_check!(share.result.is_some());
            match share.result.unwrap_or(Err(JobError::Stopped)) {
                Ok(result) => all.add(result),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        let mut unused = std::mem::take(&mut self.reserved);
        for run in &unused {
            self.runs.add(*run);
        }
        unused.retain(|run| !all.report.runs.contains_key(run));
        if failure.is_some() {
            unused.extend(all.report.runs.keys());
        }
        self.runs.remove(&unused);
        failure.map_or(Ok(all), Err)
    }
}

/// How many replicas may share a flush. Each downloads only its own ranges of the data objects, but all of the slots,
/// which are not sorted. So a flush is divided only while those repeated downloads stay negligible.
fn max_replicas(ranges: &[TailRange]) -> usize {
    let bytes: u64 = ranges.iter().map(TailRange::bytes).sum();
    let log_bytes: u64 = ranges.iter().map(TailRange::log_bytes).sum();
    1 + (bytes / BYTES_PER_REPEATED_BYTE / log_bytes.max(1)) as usize
}

/// At most `count` shares of about the same size, and of at least `min_bytes` except for the last one.
fn split_tail(ranges: Vec<TailRange>, count: usize, min_bytes: u64) -> Vec<Task> {
    let share_bytes = ranges.iter().map(TailRange::bytes).sum::<u64>().div_ceil(count as u64).max(min_bytes);
    let mut shares = Vec::<Vec<TailRange>>::new();
    let mut bytes = 0;
    for range in ranges {
        let size = range.bytes();
        match shares.last_mut().filter(|_| bytes < share_bytes) {
            Some(share) => share.push(range),
            None => {
                shares.push(vec![range]);
                bytes = 0;
            }
        }
        bytes += size;
    }
    shares.into_iter().map(Task::Tail).collect()
}

/// At most `count` shares, which divide the partitions and the memory for keys, as Kafka's cleaner threads do.
fn split_compaction(mut work: Compaction, count: usize) -> Vec<Task> {
    let count = count.min(work.plan.len()).min(work.memory / MIN_KEY_BYTES).max(1);
    let share = |remaining_shares: usize| {
        let partitions = work.plan.len() / remaining_shares;
        let plan = work.plan.drain(..partitions).collect();
        Task::Compact(Compaction { plan, memory: work.memory / count, now: work.now })
    };
    (1..=count).rev().map(share).collect()
}
