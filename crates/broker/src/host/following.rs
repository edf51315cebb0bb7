//! Starts the host of a node on a bucket: as the leader if no other node leads, and otherwise as a replica, whose
//! thread reads the log until the node takes over.

use super::clock::{Clock, SkippedTime};
use super::import::check_servable;
use super::machine::{HostOptions, OpenLogFn};
use super::replica::{Replica, replay};
use super::start::{HostThread, RunningHost, StartError, launch};
use super::{Backend, Host, RoleEnd};
use ottla_core::Shard;
use ottla_core::nodes::check_settings;
use ottla_store::{BucketOptions, FollowStep, LogFollower, OpenError, RecoveryReport, ReplayItem};
use ottla_types::record::{LogRecord, SharedSettings};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How often a replica without a session looks for the next slot. It begins with the shortest interval, because a
/// leader that stops ends the session first and then seals the log.
const POLL_INTERVAL: Range<Duration> = Duration::from_millis(5)..Duration::from_millis(100);
/// How often a starting node logs its replay progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// After this many slots, a replica forgets the objects that its state no longer refers to.
const SLOTS_BETWEEN_CLEANUPS: usize = 256;
/// A cleanup visits every run, so cleanups are at least `runs / RUNS_PER_SLOT` slots apart.
const RUNS_PER_SLOT: usize = 64;

/// Replays the log in a bucket to its end, and starts the host. [`Host::is_replica`] tells its role.
///
/// # Errors
/// The log cannot be opened, the node does not fit its cluster, or the system gives no thread.
pub fn start_on_bucket(
    bucket: BucketOptions,
    options: HostOptions,
    shared: SharedSettings,
    skipped: SkippedTime,
) -> Result<RunningHost, StartError> {
    let description = format!("a replica of {}", bucket.client.bucket.url());
    // An offline command does not have the nodes' settings. It serves no clients and declares no settings.
    let shared = (!options.log.is_offline).then_some(shared);
    let (mut follower, shard, has_claimed) =
        read_and_claim_if(bucket, &options, &|shard| check_fit(shard, shared.as_ref()).is_ok())?;
    check_fit(&shard, shared.as_ref())?;
    if has_claimed {
        return lead(follower, shard, options, skipped);
    }
    let reader = follower.reader(runs_of(&shard))?;
    let end = follower.end();
    let (replica, host) = replica_host(shard, &follower, skipped.clone());
    let (sender, ended) = watch::channel(None);
    let thread = std::thread::Builder::new().name("ottla-follow".to_owned()).spawn(move || {
        let mut end = ReplicaEnd { replica, cause: RoleEnd::Reloading, sender };
        let has_claimed = follow(&mut follower, &end.replica, shared.as_ref())?;
        let shard = end.replica.take_shard().filter(|_| has_claimed);
        if shard.is_some() {
            end.cause = RoleEnd::TookOver;
        }
        let live = Arc::clone(&end.replica.live);
        drop(end);
        let leader = shard.map(|shard| lead(follower, shard, options, skipped)).transpose()?;
        Ok(leader
            .inspect(|leader| leader.host.cluster().former_leaders.inherit(&live.cluster.former_leaders)))
    })?;
    let recovered = RecoveryReport { end, ..RecoveryReport::default() };
    Ok(RunningHost { host, reader, ended, recovered, description, thread: HostThread(thread) })
}

/// A node that is incompatible with its cluster must neither serve clients nor claim the log (C-37).
fn check_fit(shard: &Shard, shared: Option<&SharedSettings>) -> Result<(), StartError> {
    let level = shard.nodes().level();
    let max_level = shard.catalog().given_settings().cluster_level_max;
    if level > max_level {
        let why =
            format!("the cluster is at level {level}, but ottla.cluster.level.max is {max_level}: raise it");
        return Err(StartError::Settings(why));
    }
    let Some(shared) = shared else { return Ok(()) };
    check_servable(shard)?;
    let accepted = shard.nodes().accepted_settings();
    check_settings(accepted, shared).map_err(|why| StartError::Settings(why.to_string()))?;
    // While security is being turned on node by node, the nodes with the previous version must keep serving.
    if accepted.iter().all(|settings| settings.version != shared.version) {
        shard.check_access_control().map_err(|why| StartError::Settings(why.to_owned()))?;
    }
    Ok(())
}

/// Replays the log, except for the last slots of a busy leader. Also returns whether the node has claimed it.
pub(super) fn read_to_end(
    bucket: BucketOptions,
    options: &HostOptions,
) -> Result<(LogFollower, Shard, bool), OpenError> {
    read_and_claim_if(bucket, options, &|_| true)
}

fn read_and_claim_if(
    bucket: BucketOptions,
    options: &HostOptions,
    may_claim: &dyn Fn(&Shard) -> bool,
) -> Result<(LogFollower, Shard, bool), OpenError> {
    let clock = Arc::clone(&bucket.client.clock);
    let mut next_report = clock.now();
    let mut follower = LogFollower::open(bucket, options.log)?;
    let mut shard = Shard::new(options.settings.clone());
    loop {
        if clock.now() >= next_report {
            let position = follower.end().0;
            tracing::info!(position, remaining_slots = follower.remaining_slots(), "replaying the log");
            next_report = clock.now() + PROGRESS_INTERVAL;
        }
        follower.set_may_claim(may_claim(&shard));
        match follower.read_next(&mut |item| replay(&mut shard, &item))? {
            FollowStep::Advanced if !follower.is_near_end() => {}
            step => return Ok((follower, shard, step == FollowStep::Claimed)),
        }
    }
}

pub(super) fn replica_host(
    shard: Shard,
    follower: &LogFollower,
    skipped: SkippedTime,
) -> (Arc<Replica>, Host) {
    let replica = Arc::new(Replica::new(shard, follower.end(), follower.epoch(), Clock::start(skipped)));
    let metrics = Arc::clone(&replica.metrics);
    let live = Arc::clone(&replica.live);
    (Arc::clone(&replica), Host { backend: Backend::Replica(replica), metrics, live, traced: None })
}

/// Ends the replica when its thread stops following, also after an error or a panic.
struct ReplicaEnd {
    replica: Arc<Replica>,
    cause: RoleEnd,
    sender: watch::Sender<Option<RoleEnd>>,
}

impl Drop for ReplicaEnd {
    fn drop(&mut self) {
        self.replica.take_shard();
        self.sender.send_replace(Some(self.cause.clone()));
    }
}

fn lead(
    follower: LogFollower,
    shard: Shard,
    options: HostOptions,
    skipped: SkippedTime,
) -> Result<RunningHost, StartError> {
    let clock = Clock::start(skipped).not_ahead_of_store(follower.clock_skew());
    launch(shard, take_over(follower), options, clock)
}

/// Opens the log that a follower has claimed.
pub(super) fn take_over(follower: LogFollower) -> impl OpenLogFn {
    |shard: &mut Shard, callbacks| follower.lead(callbacks, Some(runs_of(shard)))
}

pub(super) fn runs_of(shard: &Shard) -> BTreeSet<u64> {
    shard.partitions().runs().map(|(run, _)| run).collect()
}

/// Applies slot after slot. Returns true when the node has claimed the log, and false when it was stopped.
///
/// With a session, the follower reads a slot only after the leader has reported it, so it never requests an unwritten
/// slot unless the leader goes silent.
fn follow(
    follower: &mut LogFollower,
    replica: &Replica,
    shared: Option<&SharedSettings>,
) -> Result<bool, StartError> {
    let mut items = Vec::new();
    let mut slots = 0;
    let mut step = FollowStep::AtEnd;
    let mut cleanup_slots = SLOTS_BETWEEN_CLEANUPS;
    let mut poll_interval = POLL_INTERVAL.start;
    loop {
        let news = replica.news();
        if news.is_stopped {
            return Ok(false);
        }
        follower.set_reported(news.end);
        follower.set_handicap(news.handicap);
        let until_claim = follower.time_until_claim();
        if news.end.is_some_and(|end| follower.has_reached(end)) && !until_claim.is_zero() {
            follower.note_end();
            poll_interval = POLL_INTERVAL.start;
            replica.wait_for_news(news, until_claim);
            continue;
        }
        if step == FollowStep::AtEnd {
            replica.wait_for_news(news, until_claim.min(poll_interval));
            poll_interval = POLL_INTERVAL.end.min(2 * poll_interval);
        }
        follower.set_next_slots(replica.replace_next_slots(Vec::new()));
        step = match follower.read_next(&mut |item| items.push(item)) {
            Err(error) if items.is_empty() && follower.outlast(&error) => {
                tracing::warn!(%error, "the log cannot be read; this node continues to serve the data it has");
                FollowStep::AtEnd
            }
            step => step?,
        };
        replica.set_epoch(follower.epoch());
        match step {
            FollowStep::Advanced if !replica.apply(&items, follower.end()) => return Ok(false),
            FollowStep::Advanced => slots += 1,
            FollowStep::AtEnd => {}
            FollowStep::Claimed => return Ok(true),
        }
        if items.iter().any(|item| matches!(item, ReplayItem::Entry(_, LogRecord::Nodes(_)))) {
            replica.with_shard(|shard| check_fit(shard, shared)).transpose()?;
        }
        items.clear();
        if slots == cleanup_slots {
            slots = 0;
            let runs = forget_unused_objects(follower, replica);
            cleanup_slots = SLOTS_BETWEEN_CLEANUPS.max(runs / RUNS_PER_SLOT);
        }
    }
}

/// Makes the reader of a replica forget the runs and slots that its state no longer refers to.
/// Returns the number of runs that remain.
pub(super) fn forget_unused_objects(follower: &LogFollower, replica: &Replica) -> usize {
    // Only this thread changes the state, so the lock can be released between steps to let clients read.
    let runs = replica.with_shard(|shard| Vec::from_iter(shard.partitions().runs().map(|(run, _)| run)));
    let Some(runs) = runs.map(BTreeSet::from_iter) else { return 0 };
    follower.retain(&runs, &|start, end| {
        replica.with_shard(|shard| shard.partitions().needs_log(start, end)).unwrap_or(true)
    });
    runs.len()
}
