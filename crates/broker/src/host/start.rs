//! Starts a host with threads: opens the log, and puts the state machine with a clock into its lock.

use super::clock::{Clock, SkippedTime};
use super::lock::{self, FollowUp, MachineLock, Run};
use super::machine::{HostOptions, Machine, OpenLogFn, Ready, prepare};
use super::mailbox::Wakeup;
use super::replica::replay;
use super::{Host, RoleEnd};
use crate::observe::serial_time::TurnMeter;
use ottla_core::Shard;
use ottla_store::{Location, Log, LogReader, OpenError, Options, RecoveryReport};
use ottla_types::Millis;
use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::watch;

/// The maximum number of consecutive turns that a thread runs after queuing a message.
const RUNS_IN_A_ROW: usize = 8;
/// A turn takes no more messages after this long, so that a thread's consecutive turns finish within about 10 ms.
const TURN_TIME: Duration = Duration::from_millis(1);

/// Why a host could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The log cannot be opened: it is in use, damaged, or cannot be read or written.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// A thread could not be spawned.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] io::Error),
    /// The node's settings are incompatible with its cluster. The message lists the keys.
    #[error("{0}")]
    Settings(String),
    /// The thread of the host has panicked.
    #[error("the thread of the host crashed")]
    Crashed,
}

/// A running host and its resources.
#[derive(Debug)]
pub struct RunningHost {
    /// The handle.
    pub host: Host,
    /// Reads batches from the log.
    pub reader: LogReader,
    /// Says why the host has ended, unless a leader was stopped without a failure.
    pub ended: watch::Receiver<Option<RoleEnd>>,
    /// What was found in the log.
    pub recovered: RecoveryReport,
    /// The log and its medium, in a few words.
    pub description: String,
    /// The thread, which ends after [`Host::stop`].
    pub thread: HostThread,
}

/// The thread that runs the timers of a leader, or follows the log for a replica.
#[derive(Debug)]
pub struct HostThread(pub(super) JoinHandle<Result<Option<RunningHost>, StartError>>);

impl HostThread {
    /// Waits for the thread to end. Returns the host of the leader if a replica has taken over.
    ///
    /// # Errors
    /// A replica could not follow the log or open it as the leader, or the thread has panicked.
    pub fn join(self) -> Result<Option<RunningHost>, StartError> {
        self.0.join().map_err(|_| StartError::Crashed)?
    }

    /// Whether [`HostThread::join`] would return at once.
    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }

    /// Makes a leader compute again how long it may sleep.
    pub fn wake_timers(&self) {
        self.0.thread().unpark();
    }
}

/// Replays the log, then starts the host's thread. On a bucket, it waits for as long as another node leads.
///
/// # Errors
/// The log cannot be opened, or the system gives no thread.
pub fn start(location: impl Into<Location>, options: HostOptions) -> Result<RunningHost, StartError> {
    start_ahead(location.into(), options, SkippedTime::default())
}

/// As [`start`], with clocks that a test can advance.
///
/// # Errors
/// As for [`start`].
pub fn start_ahead(
    location: Location,
    options: HostOptions,
    skipped: SkippedTime,
) -> Result<RunningHost, StartError> {
    launch(
        Shard::new(options.settings.clone()),
        open_at(location, options.log),
        options,
        Clock::start(skipped),
    )
}

/// Opens the log at a location and replays it into a shard.
pub(super) fn open_at(location: Location, options: Options) -> impl OpenLogFn {
    move |shard: &mut Shard, callbacks| {
        Log::open(location, options, callbacks, &mut |item| replay(shard, &item))
    }
}

/// Opens the log, and starts the host's thread.
pub(super) fn launch(
    shard: Shard,
    open: impl OpenLogFn,
    options: HostOptions,
    clock: Clock,
) -> Result<RunningHost, StartError> {
    let lock = Arc::new(MachineLock::new(RUNS_IN_A_ROW));
    let wakeup = Wakeup::Lock(Arc::clone(&lock));
    let Ready { machine, host, ended, recovered } = prepare(shard, open, options, &|| clock.now(), wakeup)?;
    let reader = machine.log.reader();
    let description = machine.log.describe();
    lock.install(Box::new(ClockedMachine { machine, clock, meter: TurnMeter::new() }));
    let thread = std::thread::Builder::new().name("ottla-shard".to_owned()).spawn(move || {
        lock.run_timers();
        Ok(None)
    })?;
    Ok(RunningHost { host, reader, ended, recovered, description, thread: HostThread(thread) })
}

/// The state machine with the clock that it runs by.
struct ClockedMachine {
    machine: Machine,
    clock: Clock,
    meter: TurnMeter,
}

impl lock::Machine for ClockedMachine {
    fn run(&mut self) -> Run {
        let turn = self.meter.begin();
        let now = self.clock.now();
        self.machine.set_wall_offset(now, self.clock.wall_offset(now));
        if !self.machine.run_while(now, || turn.elapsed() < TURN_TIME) {
            return Run::Ended;
        }
        let next_timer = self.machine.next_timer().filter(|due| now < *due);
        turn.end(&self.machine.metrics.serial);
        Run::Continues(next_timer.map(|due| due.0))
    }

    fn follow_up(&mut self) -> FollowUp {
        Box::new(self.machine.follow_up())
    }

    fn sleep(&mut self) -> (Duration, i64) {
        let now = self.clock.now();
        let span = self.machine.idle_time(now);
        (span, now.after(Millis(i64::try_from(span.as_millis()).unwrap_or(i64::MAX))).0)
    }

    fn finish(&mut self) {
        self.machine.finish();
    }
}
