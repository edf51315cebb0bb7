//! Divides a job by partition into shares, which threads of this node write at once, each into runs of its own.
//!
//! The shares are installed together, so the rules of one job hold for all of them. A merge is not divided, because its
//! purpose is to leave fewer runs.

use super::compact::Compaction;
use super::error::JobError;
use super::job::{Job, JobResult};
use super::task::Task;
use ottla_core::partitions::TailRange;

/// The least memory for the keys of one share, in bytes. The keys of one batch must fit.
const MIN_KEY_BYTES: usize = 16 << 20;

impl Job {
    /// Runs a task on at most `threads` threads. If a share fails, the runs of the others are removed.
    pub(super) fn run_in_shares(&mut self, task: Task, threads: usize) -> Result<JobResult, JobError> {
        let shares = match task {
            // More runs mean more merging later, which pays only while producers are throttled.
            Task::Tail(ranges) if threads > 1 && self.pace.is_hurried() => {
                split_tail(ranges, threads, self.buffer)
            }
            Task::Compact(work) => split_compaction(work, threads),
            task => vec![task],
        };
        self.pace.is_shared = shares.len() > 1;
        let mut all = JobResult::default();
        let mut failure = None;
        for result in self.run_all(&shares) {
            match result {
                Ok(result) => all.add(result),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        let Some(failure) = failure else { return Ok(all) };
        self.runs.remove(&Vec::from_iter(all.ends.into_keys()));
        Err(failure)
    }

    /// The results in the order of the shares. A simulation runs one after the other.
    fn run_all(&mut self, shares: &[Task]) -> Vec<Result<JobResult, JobError>> {
        let Some((first, others)) = shares.split_first().filter(|_| !self.reader.is_driven()) else {
            return shares.iter().map(|share| self.run(share)).collect();
        };
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for share in others {
                let mut job = self.clone();
                let thread = std::thread::Builder::new().name("ottla-rewrite".to_owned());
                threads.push(thread.spawn_scoped(scope, move || job.run(share)));
            }
            let others = threads.into_iter().map(|thread| {
                thread
                    .map_err(JobError::Thread)?
                    .join()
                    .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            });
            std::iter::once(self.run(first)).chain(others).collect()
        })
    }
}

/// At most `count` shares of about the same size, and of at least `min_bytes` except for the last one.
pub(super) fn split_tail(ranges: Vec<TailRange>, count: usize, min_bytes: u64) -> Vec<Task> {
    let share_bytes = ranges.iter().map(TailRange::bytes).sum::<u64>().div_ceil(count as u64).max(min_bytes);
    let (mut shares, mut bytes) = (Vec::<Vec<TailRange>>::new(), 0);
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
        Task::Compact(Compaction {
            plan,
            memory: work.memory / count,
            now: work.now,
            gives_way: work.gives_way,
        })
    };
    (1..=count).rev().map(share).collect()
}
