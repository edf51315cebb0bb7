//! A host without threads, for simulation: its caller decides what time it is, when the state machine runs and when the
//! log writes. If the medium, the clock and the network follow from a seed, so does the whole run.

use super::following::{self, forget_unused_objects, read_to_end, replica_host, runs_of};
use super::machine::{Machine, OpenLogFn, Ready, prepare};
use super::mailbox::Wakeup;
use super::replica::Replica;
use super::start::open_at;
use super::stored::read_plan;
use super::{Host, HostOptions, RoleEnd, SkippedTime};
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::maintenance::{JobId, JobKind};
use ottla_core::partitions::ReadPlan;
use ottla_store::{
    BucketOptions, FollowStep, Location, LogFollower, LogReader, OpenError, Options, RecoveryReport,
};
use ottla_types::{LogPosition, Millis};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// A host that is driven by its caller.
pub struct DrivenHost {
    machine: Machine,
    host: Host,
    wake: Arc<Notify>,
    ended: watch::Receiver<Option<RoleEnd>>,
    recovered: RecoveryReport,
}

impl std::fmt::Debug for DrivenHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Driven").field("log", &self.machine.log).finish_non_exhaustive()
    }
}

/// Replays the log at time `now`. [`Options::threads`] is treated as false.
///
/// # Errors
/// The log cannot be opened.
pub fn drive(
    location: impl Into<Location>,
    options: HostOptions,
    now: Millis,
) -> Result<DrivenHost, OpenError> {
    let options = without_threads(options);
    lead(Shard::new(options.settings.clone()), open_at(location.into(), options.log), options, now)
}

fn without_threads(options: HostOptions) -> HostOptions {
    HostOptions { log: Options { threads: false, ..options.log }, ..options }
}

fn lead(
    shard: Shard,
    open: impl OpenLogFn,
    options: HostOptions,
    now: Millis,
) -> Result<DrivenHost, OpenError> {
    let wake = Arc::new(Notify::new());
    let Ready { machine, host, ended, recovered } =
        prepare(shard, open, options, &|| now, Wakeup::Driver(Arc::clone(&wake)))?;
    Ok(DrivenHost { machine, host, wake, ended, recovered })
}

impl DrivenHost {
    /// The handle.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Reads batches from the log.
    pub fn reader(&self) -> LogReader {
        self.machine.log.reader()
    }

    /// As [`DrivenNode::read`].
    ///
    /// # Errors
    /// As there.
    pub async fn read(&self, plan: &ReadPlan) -> std::io::Result<Vec<Bytes>> {
        Ok(read_plan(&self.reader(), plan).await?.chunks)
    }

    /// Notified when a command arrives and [`DrivenHost::turn`] should be called.
    pub fn wake(&self) -> &Arc<Notify> {
        &self.wake
    }

    /// What was found in the log.
    pub fn recovered(&self) -> &RecoveryReport {
        &self.recovered
    }

    /// Why the log failed, if it did. A real process would exit.
    pub fn failure(&self) -> Option<String> {
        self.ended.borrow().as_ref().map(|end| end.reason().to_owned())
    }

    /// The state as it is, durable or not.
    pub fn shard(&self) -> &Shard {
        &self.machine.shard
    }

    /// The log's appended end and its durable end.
    pub fn ends(&self) -> (LogPosition, LogPosition) {
        (self.machine.log.end(), self.machine.log.durable())
    }

    /// Sets how far the wall clock is ahead of the time passed to each turn.
    pub fn set_wall_offset(&mut self, now: Millis, offset: Millis) {
        self.machine.set_wall_offset(now, offset);
    }

    /// Handles queued commands and any work that is due at `now`. Returns false once the host has stopped.
    pub fn turn(&mut self, now: Millis) -> bool {
        self.machine.run_at(now)
    }

    /// How long the caller may sleep unless [`DrivenHost::wake`] is notified.
    pub fn patience(&mut self, now: Millis) -> Duration {
        self.machine.idle_time(now)
    }

    /// Whether [`DrivenHost::write`] has something to do.
    pub fn has_work(&self) -> bool {
        let (end, durable) = self.ends();
        end > durable || self.machine.housekeeping.has_work() || !self.jobs().is_empty()
    }

    /// Writes the pending snapshot pieces, then the log, then runs. With real threads, the snapshot writer can get this
    /// far ahead of the log writer. The next turn sees the results.
    pub fn write(&mut self) {
        self.write_snapshot();
        self.write_log();
        self.write_runs();
    }

    /// Lets the log write and sync what was appended, prepare and free segments.
    pub fn write_log(&mut self) {
        self.machine.log.drive();
    }

    /// Begins to write what was appended: later records go into the next group.
    pub fn begin_group(&mut self) {
        self.machine.log.drive_seal();
    }

    /// Begins an empty group, as the writer of an idle leader does so that no replica takes over.
    pub fn begin_heartbeat(&mut self) {
        self.machine.log.mark();
        self.machine.log.kick();
    }

    /// Writes and syncs one group. The next turn sees the result, even if more groups are queued behind it.
    pub fn write_group(&mut self) {
        self.machine.log.drive_group();
    }

    /// Prepares and frees segments and runs, up to the log's durable position. With real threads, the maintenance
    /// thread can get this far ahead of the writer.
    pub fn do_chores(&mut self) {
        self.machine.log.drive_maintenance();
    }

    /// Writes the pieces of a snapshot that are ready.
    pub fn write_snapshot(&mut self) {
        self.machine.housekeeping.work();
    }

    /// The background jobs that have steps left.
    pub fn jobs(&self) -> Vec<(JobId, JobKind)> {
        self.machine.rewriter.unfinished_jobs()
    }

    /// Does up to `steps` steps of a job. In a process with threads, anything may happen between two steps.
    pub fn step_job(&mut self, job: JobId, steps: usize) {
        self.machine.rewriter.step(job, steps);
    }

    /// Runs every job to its end, or until it waits for a replica.
    pub fn write_runs(&mut self) {
        for (job, _) in self.jobs() {
            self.step_job(job, usize::MAX);
        }
    }

    /// Writes any snapshot and runs that are due. The log must have been written first.
    pub fn work(&mut self) {
        self.write_snapshot();
        self.write_runs();
    }

    /// Whether pieces of a snapshot are being taken and written.
    pub fn is_taking_snapshot(&self) -> bool {
        self.machine.housekeeping.is_taking()
    }

    /// Shuts down cleanly: makes all appended records durable and sends the replies that were waiting for them.
    pub fn finish(mut self) {
        self.machine.finish();
    }
}

/// A cluster node that is driven by its caller.
#[derive(Debug)]
pub enum DrivenNode {
    /// It writes the log.
    Leader(Box<DrivenHost>),
    /// Another node writes the log.
    Replica(Box<DrivenReplica>),
}

/// A replica whose caller stands in for the follower thread and the session with the leader.
#[derive(Debug)]
pub struct DrivenReplica {
    follower: LogFollower,
    replica: Arc<Replica>,
    host: Host,
    reader: LogReader,
    options: HostOptions,
}

/// As [`super::start_on_bucket`], without threads. `clock` gives the time of a takeover.
///
/// # Errors
/// The log cannot be opened.
pub fn drive_on_bucket(
    bucket: BucketOptions,
    options: HostOptions,
    clock: &dyn Fn() -> Millis,
) -> Result<DrivenNode, OpenError> {
    let options = without_threads(options);
    let (mut follower, shard, has_claimed) = read_to_end(bucket, &options)?;
    if has_claimed {
        return take_over(follower, shard, options, clock());
    }
    let reader = follower.reader(runs_of(&shard))?;
    let (replica, host) = replica_host(shard, &follower, SkippedTime::default());
    Ok(DrivenNode::Replica(Box::new(DrivenReplica { follower, replica, host, reader, options })))
}

fn take_over(
    follower: LogFollower,
    shard: Shard,
    options: HostOptions,
    now: Millis,
) -> Result<DrivenNode, OpenError> {
    Ok(DrivenNode::Leader(Box::new(lead(shard, following::take_over(follower), options, now)?)))
}

impl DrivenNode {
    /// The handle.
    pub fn host(&self) -> &Host {
        match self {
            DrivenNode::Leader(leader) => leader.host(),
            DrivenNode::Replica(replica) => &replica.host,
        }
    }

    /// Reads batches from the log and from data objects.
    pub fn reader(&self) -> LogReader {
        match self {
            DrivenNode::Leader(leader) => leader.reader(),
            DrivenNode::Replica(replica) => replica.reader.clone(),
        }
    }

    /// Reads a plan as a Fetch does. Each chunk holds whole batches.
    ///
    /// # Errors
    /// The bucket fails, or `NotFound` if the data was moved or deleted since the plan was made.
    pub async fn read(&self, plan: &ReadPlan) -> std::io::Result<Vec<Bytes>> {
        Ok(read_plan(&self.reader(), plan).await?.chunks)
    }
}

impl DrivenReplica {
    /// Applies the next slot if there is one, or takes over if the leader has been silent for long enough.
    ///
    /// # Errors
    /// The bucket fails, or the replica has fallen behind the deletions. It must start anew.
    pub fn follow(mut self: Box<Self>, clock: &dyn Fn() -> Millis) -> Result<DrivenNode, OpenError> {
        let mut items = Vec::new();
        let news = self.replica.news();
        self.follower.set_reported(news.end);
        self.follower.set_handicap(news.handicap);
        self.follower.set_next_slots(self.replica.replace_next_slots(Vec::new()));
        match self.follower.read_next(&mut |item| items.push(item))? {
            FollowStep::Advanced => {
                self.replica.set_epoch(self.follower.epoch());
                self.replica.apply(&items, self.follower.end());
                forget_unused_objects(&self.follower, &self.replica);
            }
            FollowStep::AtEnd => {}
            FollowStep::Claimed => {
                let shard = self.replica.take_shard().ok_or(OpenError::Outdated)?;
                return take_over(self.follower, shard, self.options, clock());
            }
        }
        Ok(DrivenNode::Replica(self))
    }

    /// Whether [`Host::stop`] was called. A replica stops itself after a long time without a session with the leader.
    pub fn is_stopped(&self) -> bool {
        self.replica.news().is_stopped
    }

    /// The position up to which the log was applied.
    pub fn applied(&self) -> LogPosition {
        self.replica.applied()
    }

    /// Gives the oldest `count` reads their read index (C-18).
    pub fn set_read_index(&self, count: usize, index: LogPosition) {
        self.replica.set_read_index(count, index);
    }
}
