//! The machine: a disk that may fail, a clock that may jump, and one life of the broker after the other.

use crate::backups::Backup;
use crate::jobs::step_jobs;
use crate::lock::hold;
use crate::order::{Fate, Order};
use crate::past::{Past, Sampler, difference};
use crate::pipe::Latency;
use crate::plan::{history_of, ms};
use crate::random::Random;
use crate::world::{World, count};
use crate::{bucket, exhausted_epochs};
use ottla_broker::host::{self, DrivenHost, Host};
use ottla_broker::{AdvertisedAddress, Context, ContextOptions, Randomness, StreamServer};
use ottla_bucket::{Clock, MemoryBucket};
use ottla_store::testing::{Fault, FaultMedium};
use ottla_store::{HistoryReader, LogReader, OpenError};
use ottla_types::record::LogRecord;
use ottla_types::{LogPosition, Millis};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, sleep_until};

/// The log is written in blocks of this size.
const BLOCK: u64 = 4096;
/// The wall clock when a run begins.
const EPOCH: i64 = 1_700_000_000_000;
/// How often a broker on a full disk looks for room.
const LOOK_FOR_ROOM: Duration = Duration::from_millis(200);

/// The most that a clock is set back from the furthest that it was ahead. Timeouts that began before end that much
/// later, and the end of a run waits for them.
const FURTHEST_BACK: i64 = 7_200_000;

/// The clock of a life: it starts at any time and then runs steadily.
#[derive(Clone, Copy)]
struct Wall {
    base: i64,
    since: Instant,
}

impl Wall {
    fn now(self) -> Millis {
        Millis(self.base + self.since.elapsed().as_millis() as i64)
    }
}

/// The state at the end of the log at some moment.
struct Dump {
    end: LogPosition,
    rows: Vec<LogRecord>,
}

/// The machine and its state between lives.
pub(crate) struct Machine {
    world: Arc<World>,
    random: Random,
    medium: FaultMedium,
    bucket: Option<MemoryBucket>,
    wall: Wall,
    /// How far the clock was set forward since the beginning, negative for back; and the furthest that it was ahead.
    set: i64,
    furthest: i64,
    /// How far the wall clock is ahead of the steady clock of this life.
    wall_offset: Millis,
    orders: UnboundedReceiver<Order>,
    dumps: Vec<Dump>,
    watching: bool,
    full: bool,
    /// What ends the broker when a snapshot is complete, and whether one is being taken.
    end_at_snapshot: Option<Fate>,
    taking: bool,
    /// None if the broker keeps no history.
    past: Option<Past>,
    backup: Option<Backup>,
}

impl Machine {
    pub(crate) fn new(world: Arc<World>, mut random: Random, orders: UnboundedReceiver<Order>) -> Machine {
        let medium_seed = random.next();
        let medium = FaultMedium::new(medium_seed);
        // Where holes free nothing, adopted segments are evacuated instead.
        medium.set_holes_free_space(medium_seed.is_multiple_of(2));
        let wall = Wall { base: EPOCH, since: Instant::now() };
        Machine {
            bucket: world.plan.has_bucket().then(|| crate::bucket::create(world.plan.seed)),
            past: history_of(world.plan.seed).map(|window| Past::new(window, world.plan.seed)),
            world,
            random,
            medium,
            wall,
            set: 0,
            furthest: 0,
            wall_offset: Millis(0),
            orders,
            dumps: Vec::new(),
            watching: false,
            full: false,
            end_at_snapshot: None,
            taking: false,
            backup: None,
        }
    }

    /// Runs one broker after the other until the end of the run.
    pub(crate) async fn run(mut self) {
        if self.world.plan.exhausted_epochs
            && let Err(why) =
                exhausted_epochs::write_log(&self.medium, &self.world.plan, &mut self.random, Millis(EPOCH))
        {
            self.world.find(format!("the log of an earlier broker cannot be written: {why}"));
        }
        loop {
            let fate = match self.start() {
                Some(driven) => {
                    let fate = self.live(driven).await;
                    self.check_bucket(fate);
                    fate
                }
                // A log that does not open was reported: another attempt would add nothing.
                None if !self.world.findings().is_empty() => Fate::Over,
                None => Fate::Power,
            };
            self.world.say(format_args!("machine: {fate:?}"));
            match fate {
                Fate::Over => return,
                // A log that leaves syncs to the system does not promise to survive a power failure. An outbox does.
                Fate::Power if !self.world.plan.lazy || self.world.plan.has_outbox() => {
                    count(&self.world.figures.power);
                    self.medium = self.medium.crash();
                }
                Fate::Restored if self.world.plan.has_chain() => self.restore_archive(),
                Fate::Restored => self.restore_backup(),
                Fate::Power | Fate::Killed | Fate::Stopped => self.medium = self.medium.restart(),
            }
            self.check_past();
            if self.world.plan.has_backfill() && self.bucket.is_none() && self.random.per_mille(300) {
                self.world.say(format_args!("machine: an archive is added"));
                self.bucket = Some(bucket::create(self.world.plan.seed));
            }
            self.wall = self.next_wall();
            sleep(ms(self.random.within(1..400))).await;
        }
    }

    fn check_bucket(&self, fate: Fate) {
        let Some(bucket) = &self.bucket else { return };
        if self.world.plan.has_backfill() {
            if !bucket.with_objects(|objects| objects.contains_key("identity")) {
                return count(&self.world.figures.interrupted_backfills);
            }
            if fate == Fate::Over {
                count(&self.world.figures.completed_backfills);
            }
        }
        if let Err(error) = bucket::check_restore(bucket, &self.world.plan) {
            self.world.find(format!("the bucket cannot be restored: {error}"));
        }
    }

    fn restore_backup(&mut self) {
        let Some(backup) = &self.backup else { return };
        let disk = backup.restore(&self.world, self.random.next());
        self.replace_disk(disk);
    }

    fn restore_archive(&mut self) {
        let Some(bucket) = &self.bucket else { return };
        match bucket::resume_archive(bucket, &self.world.plan, self.random.next()) {
            // A projection is protected only once the archive knows it.
            Ok((_, shard)) if shard.outboxes().links().is_empty() => self.medium = self.medium.restart(),
            Ok((disk, _)) => {
                // No client can tell how far the archive reaches.
                hold(&self.world.recoveries).lost_times.push(0..self.world.stamp());
                count(&self.world.figures.recoveries);
                self.replace_disk(disk);
            }
            Err(error) => self.world.find(format!("the archive cannot be resumed: {error}")),
        }
    }

    fn replace_disk(&mut self, disk: FaultMedium) {
        self.medium = disk;
        self.dumps.clear();
        // The first start on it is often interrupted.
        if self.random.per_mille(500) {
            self.medium.fail_at(self.medium.steps() + self.random.within(1..60), Fault::Crash);
        }
    }

    /// Now and then takes a sample for [`Machine::check_past`], and checks while the broker runs.
    fn sample_past(&mut self, sampler: &mut Sampler, driven: &DrivenHost) {
        let Some(past) = &mut self.past else { return };
        let wall = self.wall.now().after(self.wall_offset);
        let is_busy = !self.world.is_calm();
        past.samples.extend(sampler.before_turn(driven, wall, is_busy && self.random.per_mille(50)));
        if is_busy && self.random.per_mille(2) {
            self.check_past();
        }
    }

    fn check_past(&mut self) {
        let Some(past) = self.past.as_mut().filter(|past| !past.samples.is_empty()) else { return };
        let history = match &self.bucket {
            Some(bucket) => HistoryReader::of_bucket(&bucket.connect(|_| {}).client()),
            None => HistoryReader::of_folder(Arc::new(self.medium.fork(0))),
        };
        past.has_clock_jumped = self.world.jumped();
        let now = self.wall.now().after(self.wall_offset);
        if let Err(error) = history.map_err(Into::into).and_then(|history| past.check(&history, now)) {
            self.world.find(format!("the past is not restored: {error}"));
        }
        self.world.figures.restores.store(past.restores, Relaxed);
        self.world.figures.restored_aborts.store(past.aborts, Relaxed);
    }

    /// The clock of the next life, which begins with the wall clock as it stands: it may have been set meanwhile.
    fn next_wall(&mut self) -> Wall {
        let Millis(ahead) = std::mem::replace(&mut self.wall_offset, Millis(0));
        let mut base = self.wall.now().0 + ahead;
        self.set += ahead;
        if self.world.is_calm() && self.set < self.furthest {
            // The operator sets the clock: no time that was recorded lies ahead of it any more.
            base += self.furthest - self.set;
            self.set = self.furthest;
            self.world.say(format_args!("machine: the clock is set right"));
        }
        if self.world.plan.faults.clock && !self.world.is_calm() && self.random.per_mille(300) {
            let jump = self.random.pick(&[-7_200_000, -60_000, -1000, 1000, 60_000, 7_200_000]);
            let jump = self.bounded(jump);
            self.set += jump;
            self.furthest = self.furthest.max(self.set);
            base += jump;
            self.world.say(format_args!("machine: the clock jumps by {jump} ms"));
            self.world.set_jumped();
        }
        Wall { base, since: Instant::now() }
    }

    /// How far to set the clock: to the furthest again instead of too far back.
    fn bounded(&self, jump: i64) -> i64 {
        if self.set + jump < self.furthest - FURTHEST_BACK { self.furthest - self.set } else { jump }
    }

    /// Sets the wall clock while the broker runs, as a correction or a suspend does; the steady clock does not notice.
    fn step_wall_clock(&mut self) {
        if self.world.is_calm() {
            // The operator sets the clock: no time that was recorded lies ahead of it any more.
            self.wall_offset = Millis(self.furthest - self.set);
        } else if self.world.plan.faults.clock && self.random.per_mille(2) {
            let offset = self.random.pick(&[-7_200_000, -1000, 0, 1000, 7_200_000]);
            let offset = self.bounded(offset);
            self.wall_offset = Millis(offset);
            self.furthest = self.furthest.max(self.set + offset);
            self.world.say(format_args!("machine: the wall clock is {offset} ms ahead"));
            self.world.set_jumped();
        }
    }

    /// A process that loses its connection to the bucket counts as killed.
    fn is_alive(&self) -> bool {
        self.medium.is_alive() && self.bucket.as_ref().is_none_or(MemoryBucket::is_connected)
    }

    fn disconnect_after(&self, requests: u64) {
        self.bucket.iter().for_each(|bucket| bucket.disconnect_after(requests as u32));
    }

    /// Opens the log. None if the disk failed meanwhile.
    fn start(&mut self) -> Option<DrivenHost> {
        let disk = Arc::new(self.medium.clone());
        let location = match &mut self.bucket {
            Some(connection) => bucket::connect(connection, disk, &self.world.plan, &mut self.random),
            None => disk.into(),
        };
        if !self.world.is_calm() && self.random.per_mille(100) {
            let steps = self.random.within(1..60);
            self.medium.fail_at(self.medium.steps() + steps, Fault::Crash);
            self.disconnect_after(steps);
        }
        let mut options = self.world.plan.host();
        let may_be_copy = self.backup.is_some() || self.world.plan.has_chain();
        options.log.copy_nonce = may_be_copy.then(|| self.random.next());
        let opened = host::drive(location, options, self.wall.now());
        match opened {
            Ok(driven) => {
                count(&self.world.figures.lives);
                self.compare(&driven);
                Some(driven)
            }
            Err(error) => {
                self.world.say(format_args!("machine: the log does not open: {error}"));
                if self.is_alive() && !self.full && !matches!(error, OpenError::Outdated) {
                    self.world.find(format!("the log does not open: {error}"));
                }
                // It may have written a new group where one was lost, so equal positions no longer mean equal logs.
                self.dumps.clear();
                self.full = false;
                self.medium.set_capacity(u64::MAX);
                None
            }
        }
    }

    /// Compares the replayed state with the live state at the same end of the log.
    fn compare(&mut self, driven: &DrivenHost) {
        let recovered = driven.recovered();
        let end = recovered.end.0;
        self.world.say(format_args!(
            "machine: a life begins at {end}, snapshot {:?}, {} records, cut {}",
            recovered.snapshot.map(|at| at.0),
            recovered.records,
            recovered.torn.is_some()
        ));
        let same = self.dumps.iter().rev().find(|dump| dump.end.0.next_multiple_of(BLOCK) == end);
        if let Some(dump) = same {
            count(&self.world.figures.compared);
            let replayed = driven.shard().snapshot();
            if let Some(difference) = difference(&dump.rows, &replayed) {
                self.world.find(format!("replay differs from live at {end}: {difference}"));
            }
        }
        self.dumps.clear();
        self.watching = false;
        self.end_at_snapshot = None;
        self.taking = false;
    }

    /// One life of the broker, to its end.
    async fn live(&mut self, mut driven: DrivenHost) -> Fate {
        let randomness = Randomness::seeded(self.random.next());
        let opening = open(Arc::clone(&self.world), driven.host().clone(), driven.reader(), randomness);
        let opening = tokio::spawn(opening);
        let fate = self.turn_until_end(&mut driven).await;
        opening.abort();
        self.count_rewriting(&driven);
        if matches!(fate, Fate::Stopped | Fate::Over) {
            self.world.stop_server();
            self.dump(&driven);
            driven.finish();
            self.world.close();
            // A clean stop writes an empty group.
            if let Some(dump) = self.dumps.last() {
                let end = LogPosition(dump.end.0.next_multiple_of(BLOCK) + BLOCK);
                let rows = dump.rows.clone();
                self.dumps.push(Dump { end, rows });
            }
            return fate;
        }
        // A broker that was killed writes nothing: the log must not flush when it is dropped.
        if self.is_alive() && driven.ends().0 == driven.ends().1 {
            self.dump(&driven);
        }
        self.disconnect_after(0);
        self.medium = self.medium.restart();
        self.world.close();
        fate
    }

    /// Counts the bytes that went into runs. A job must not fail on a disk without faults.
    fn count_rewriting(&self, driven: &DrivenHost) {
        let metrics = driven.host().metrics();
        let figures = &self.world.figures;
        figures.rewritten.fetch_add(metrics.rewritten.get(), Relaxed);
        figures.waited.fetch_add(metrics.waited.get(), Relaxed);
        let faults = self.world.plan.faults;
        let failed = metrics.rewrites_failed.get();
        if failed > 0 && !faults.disk_errors && !faults.disk_full && self.is_alive() {
            self.world.find(format!("runs could not be written {failed} times"));
        }
        if let Some(run) =
            metrics.maintenance.quarantined().first().filter(|_| !faults.disk_errors && self.is_alive())
        {
            self.world.find(format!("run {run} is quarantined"));
        }
    }

    async fn turn_until_end(&mut self, driven: &mut DrivenHost) -> Fate {
        let wake = Arc::clone(driven.wake());
        let mut due: Option<Instant> = None;
        let mut sampler = Sampler::default();
        loop {
            self.step_wall_clock();
            // Leases end, and deletions become due.
            self.bucket.iter().for_each(|bucket| bucket.sleep(ms(50)));
            driven.set_wall_offset(self.wall.now(), self.wall_offset);
            self.sample_past(&mut sampler, driven);
            let goes_on = driven.turn(self.wall.now());
            if !self.is_alive() {
                return Fate::Power;
            }
            if let Some(why) = driven.failure() {
                self.world.say(format_args!("machine: the log failed: {why}"));
                return if self.random.per_mille(500) { Fate::Killed } else { Fate::Power };
            }
            if !goes_on {
                return Fate::Stopped;
            }
            if let Some(fate) = self.fate_at_snapshot(driven) {
                return fate;
            }
            if due.is_none() && driven.has_work() {
                due = Some(Instant::now() + self.disk_delay());
            }
            if due.is_none() && self.full {
                due = Some(Instant::now() + LOOK_FOR_ROOM);
            }
            let patience = driven.patience(self.wall.now());
            tokio::select! {
                biased;
                order = self.orders.recv() => match order {
                    None => return Fate::Over,
                    Some(Order::End(fate)) => return fate,
                    Some(Order::Restore) => return Fate::Restored,
                    Some(Order::Pause(span)) => {
                        self.world.say(format_args!("machine: pauses for {span} ms"));
                        self.world.set_paused(true);
                        sleep(ms(span)).await;
                        self.world.set_paused(false);
                    }
                    Some(order) => self.execute(order),
                },
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    due = None;
                    self.write(driven);
                    self.world.note(1, &driven.ends().1.0.to_le_bytes());
                }
                () = wake.notified() => {}
                () = sleep(patience) => {}
            }
        }
    }

    /// The planned end of the broker, if a snapshot has just become complete.
    fn fate_at_snapshot(&mut self, driven: &DrivenHost) -> Option<Fate> {
        let taking = driven.is_taking_snapshot();
        let whole = std::mem::replace(&mut self.taking, taking) && !taking;
        if whole { self.end_at_snapshot.take() } else { None }
    }

    /// Runs the writing threads of the broker, at random speeds.
    fn write(&mut self, driven: &mut DrivenHost) {
        if self.watching {
            self.dump(driven);
        }
        if self.random.per_mille(300) {
            driven.do_chores();
        }
        driven.write_snapshot();
        // The next piece is then taken from a state that is further ahead of the durable log.
        if driven.is_taking_snapshot() && self.random.per_mille(500) {
            return;
        }
        match self.random.within(0..8) {
            // The write takes a while, and more records arrive meanwhile.
            0 => return driven.begin_group(),
            1 | 2 => driven.write_group(),
            _ => driven.write_log(),
        }
        if !self.random.per_mille(self.world.plan.slow_jobs) {
            step_jobs(&self.world, driven, &mut self.random);
        }
    }

    fn disk_delay(&mut self) -> Duration {
        let Latency { usual, slow } = self.world.plan.disk;
        if self.random.per_mille(slow) && !self.world.is_calm() {
            return ms(self.random.within(20..2000));
        }
        ms(self.random.within(0..usual + 1))
    }

    fn execute(&mut self, order: Order) {
        self.world.say(format_args!("machine: {order:?}"));
        match order {
            Order::Watch => self.watching = true,
            Order::Disk(after, fault) => {
                self.watching |= fault == Fault::Crash;
                self.disconnect_after(after);
                self.medium.fail_at(self.medium.steps() + after, fault);
            }
            Order::CrashAtFile(naming, prefix, after) => {
                self.medium.fail_after(naming, prefix, after, Fault::Crash)
            }
            Order::EndAtSnapshot(fate) => self.end_at_snapshot = Some(fate),
            Order::Fill(spare) => {
                self.medium.set_spare(spare);
                self.full = true;
            }
            Order::Empty => {
                self.medium.set_capacity(u64::MAX);
                self.full = false;
            }
            Order::BackUp => match Backup::of(&self.medium, &self.world, self.wall.now()) {
                Ok(backup) => self.backup = Some(backup),
                Err(error) => self.world.find(format!("the backup fails: {error}")),
            },
            Order::End(_) | Order::Pause(_) | Order::Restore => {}
        }
    }

    fn dump(&mut self, driven: &DrivenHost) {
        self.dumps.push(Dump { end: driven.ends().0, rows: driven.shard().snapshot() });
    }
}

/// Lets clients reach the broker as soon as its host answers.
async fn open(world: Arc<World>, host: Host, reader: LogReader, randomness: Randomness) {
    let advertised = AdvertisedAddress { host: "broker".to_owned(), port: 9092 };
    let outbox_database = Some(world.outbox.database());
    let options = ContextOptions { randomness, outbox_database, ..ContextOptions::new(advertised, "memory") };
    if let Ok(context) = Context::new(host, reader, options).await {
        world.open(StreamServer::new(context));
        world.say(format_args!("machine: open, life {}", world.figures.lives.load(Relaxed)));
    }
}
