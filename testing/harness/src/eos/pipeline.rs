//! A filler, workers and a broker, and the kills and pauses of them.

mod upgrade;

use super::Options;
use super::broker::Broker;
use super::cluster::Wal;
use super::database::EVENTS_PER_KILL;
use super::deeds::Deeds;
use super::programs::{Client, Scene};
use super::progress::Progress;
use crate::program::Running;
use std::io::Write;
use std::time::{Duration, Instant};

/// The topic that is filled, the topic that the workers write, and the workers' group.
pub(crate) const INPUT: &str = "eos-input";
pub(crate) const OUTPUT: &str = "eos-output";
pub(crate) const GROUP: &str = "eos-group";
/// The topic of the mixers.
pub(crate) const MIX: &str = "eos-mix";

/// How far the input may be ahead of the output, in records: enough that no worker is ever idle.
const AHEAD: u64 = 600;
/// How many records are asked for at once.
const PORTION: u64 = 50;
/// The input may be used up if nothing has moved for this long.
const STARVED: Duration = Duration::from_secs(2);
/// While some clients have not continued after an event, the input grows at this interval, so that each has work.
const FEED_INTERVAL: Duration = Duration::from_secs(1);
/// How a worker ends whose client has reported a fatal error. Any other failure is a crash.
const GAVE_UP: &str = "exit status: 3";
/// A pause after which a replica has taken over, in milliseconds.
const TAKEOVER_PAUSE: u64 = 2300;
/// A pipeline in which nothing moves for so long is broken. Longer than a session and a transaction may take to time
/// out.
const STUCK: Duration = Duration::from_secs(60);
/// A pause that outlasts a session (6 s) and a transaction (8 s), in milliseconds.
const LONG_PAUSE: u64 = 8500;
/// How long a worker that resumes after its successor took over may run before it is ended: it should be fenced.
const ZOMBIE: Duration = Duration::from_secs(5);

/// The task of a worker process.
#[derive(Clone, Copy)]
enum Role {
    /// Moves records, in this slot.
    Work(u32),
    /// Mixes sends, polls and transactions.
    Mix(u32),
}

/// A member of the crew.
struct Hand {
    role: Role,
    /// With its client.
    name: String,
    running: Running,
    progress: Progress,
    /// When it may go on, if it is paused.
    paused: Option<Instant>,
}

/// All running processes.
pub(crate) struct Pipeline<'a> {
    options: &'a Options,
    scene: &'a Scene,
    random: fastrand::Rng,
    pub(crate) broker: Broker,
    filler: Running,
    filler_progress: Progress,
    /// The last thing that was done to the broker.
    event: String,
    crew: Vec<Hand>,
    /// Paused workers that were replaced, with the time at which they wake.
    sleepers: Vec<(Running, Instant)>,
    /// Back again, until then.
    zombies: Vec<(Running, Instant)>,
    /// How many values were asked for; they are numbered from 0.
    pub(crate) fed: u64,
    fed_at: Instant,
    /// Since two nodes were down at once, some client may know of no node but the leader.
    has_narrow_clients: bool,
    pub(crate) deeds: Deeds,
}

impl<'a> Pipeline<'a> {
    /// Starts the filler and the crew.
    pub(crate) fn start(
        options: &'a Options,
        scene: &'a Scene,
        broker: Broker,
        random: fastrand::Rng,
    ) -> Result<Pipeline<'a>, String> {
        let partitions = options.partitions.to_string();
        let (filler, filler_progress) =
            scene.start(options.client.filler(), "fill", &["fill", &scene.bootstrap, INPUT, &partitions])?;
        let mut pipeline = Pipeline {
            options,
            scene,
            random,
            broker,
            filler,
            filler_progress,
            event: "the start".to_owned(),
            crew: Vec::new(),
            sleepers: Vec::new(),
            zombies: Vec::new(),
            fed: 0,
            fed_at: Instant::now(),
            has_narrow_clients: false,
            deeds: Deeds::default(),
        };
        let roles = (0..options.workers).map(Role::Work).chain((0..options.mixers).map(Role::Mix));
        for role in roles {
            let hand = pipeline.begin(role)?;
            pipeline.crew.push(hand);
        }
        Ok(pipeline)
    }

    fn begin(&mut self, role: Role) -> Result<Hand, String> {
        let seed = self.random.u64(..u64::MAX).to_string();
        let bootstrap = &self.broker.bootstrap();
        let start = |client: Client, name: String, words: &[&str]| {
            let (running, progress) = self.scene.start(client, &name, words)?;
            Ok(Hand { role, name: format!("{name} ({})", client.name()), running, progress, paused: None })
        };
        match role {
            // The last one is a dynamic member, whose death the group notices when its session times out; the others
            // are static members, whose successors take over at once.
            Role::Work(slot) => {
                let kind = match &*self.options.protocol {
                    // KIP-848 lets no successor in before the session of a killed static member has expired.
                    "consumer" => "consumer",
                    _ if slot + 1 == self.options.workers => "dynamic",
                    _ => "static",
                };
                let slot = slot.to_string();
                let words = ["work", bootstrap, INPUT, OUTPUT, GROUP, &slot, kind, &seed];
                start(self.options.client, format!("work-{slot}"), &words)
            }
            Role::Mix(slot) => {
                let slot = slot.to_string();
                let others = format!("{INPUT},{OUTPUT}");
                let words = ["mix", bootstrap, MIX, &others, &slot, &seed];
                start(Client::Librdkafka, format!("mix-{slot}"), &words)
            }
        }
    }

    /// Waits until every client works.
    pub(crate) fn warm_up(&mut self) -> Result<(), String> {
        self.progress(1)?;
        self.wait_for_every_client().map(drop)
    }

    /// Turns the single broker into a cluster. No client may give up over that.
    pub(crate) fn import_folder(&mut self) -> Result<(), String> {
        self.progress(10 * self.options.gap)?;
        let restarts = self.deeds.restarts;
        let summary = self.broker.cluster()?.import_folder()?;
        self.has_narrow_clients = true;
        self.recover_from("the import of the folder".to_owned())?;
        if self.deeds.restarts > restarts {
            return Err("a client has given up during the import of the folder".to_owned());
        }
        println!("eos: all clients have continued after the import, which {summary}");
        Ok(())
    }

    /// Keeps the pipeline full and does something to it after every so many records that were moved.
    pub(crate) fn run_with_kills(&mut self, kills: u64) -> Result<(), String> {
        for kill in 0..kills {
            let gap = 1 + self.random.u64(..=2 * self.options.gap);
            self.progress(gap)?;
            std::thread::sleep(Duration::from_millis(self.random.u64(..20)));
            let has_database = self.options.wal == Some(Wal::Postgres);
            if has_database {
                self.disturb_database()?;
            }
            // These events take the longest, so most of them give way to those of the database.
            if !has_database || kill < 2 || self.random.u64(..5) == 0 {
                self.disturb(kill)?;
            }
            self.kill_broker()?;
        }
        self.progress(1 + self.options.gap)
    }

    /// Records an event, and fails unless every client continues after it.
    fn recover_from(&mut self, event: String) -> Result<(), String> {
        self.event = event;
        let waited = self.wait_for_every_client()?;
        self.deeds.longest_wait = self.deeds.longest_wait.max(waited);
        let path = self.scene.folder.join("events.log");
        let file = std::fs::File::options().create(true).append(true).open(&path);
        file.and_then(|mut file| writeln!(file, "{}: all clients continued after {waited:.1?}", self.event))
            .map_err(|error| format!("cannot write {}: {error}", path.display()))
    }

    /// Waits until every client has completed work that it began after this call. Returns how long that took.
    fn wait_for_every_client(&mut self) -> Result<Duration, String> {
        let begun = Instant::now();
        loop {
            let stalled = self.stalled_since(begun);
            if stalled.is_empty() {
                return Ok(begun.elapsed());
            }
            if begun.elapsed().as_secs() >= self.options.stall_after {
                let seconds = self.options.stall_after;
                let logs: String = (self.crew.iter().filter(|hand| stalled.contains(&hand.name)))
                    .map(|hand| hand.running.end_of_log())
                    .collect();
                return Err(format!(
                    "stall: {} made no progress in {seconds} s after {}{logs}",
                    stalled.join(", "),
                    self.event
                ));
            }
            let moved = self.scene.ledger.moved();
            if self.fed < moved + AHEAD || self.fed_at.elapsed() > FEED_INTERVAL {
                self.feed_portion()?;
            }
            self.watch()?;
        }
    }

    /// The names of the clients that are not paused, and have completed nothing that began after `time`.
    fn stalled_since(&self, time: Instant) -> Vec<String> {
        let waiting = self.crew.iter().filter(|hand| hand.paused.is_none() && !hand.progress.is_after(time));
        let (mut workers, mixers): (Vec<&Hand>, Vec<&Hand>) =
            waiting.partition(|hand| matches!(hand.role, Role::Work(_)));
        // With more workers than partitions, some have no work.
        if workers.len() <= self.options.workers.saturating_sub(self.options.partitions) as usize {
            workers.clear();
        }
        let filler = format!("fill ({})", self.options.client.filler().name());
        let filler = (!self.filler_progress.is_after(time)).then_some(filler);
        workers.iter().chain(&mixers).map(|hand| hand.name.clone()).chain(filler).collect()
    }

    /// Waits until so many more records were moved.
    fn progress(&mut self, records: u64) -> Result<(), String> {
        let mut last = self.scene.ledger.moved();
        let goal = last + records;
        let mut moved_at = Instant::now();
        while last < goal {
            self.feed(last, moved_at)?;
            self.watch()?;
            let now = self.scene.ledger.moved();
            if now > last {
                last = now;
                moved_at = Instant::now();
            }
            if moved_at.elapsed() > STUCK {
                return Err(format!(
                    "stall: no record was moved for {} s after {}",
                    STUCK.as_secs(),
                    self.event
                ));
            }
        }
        Ok(())
    }

    /// Asks for more records when the workers may run dry. A worker that was killed after a commit did not report
    /// it, so the input also grows while nothing moves.
    fn feed(&mut self, moved: u64, moved_at: Instant) -> Result<(), String> {
        let hungry = self.fed < moved + AHEAD || self.fed_at.max(moved_at).elapsed() > STARVED;
        if hungry { self.feed_portion() } else { Ok(()) }
    }

    fn feed_portion(&mut self) -> Result<(), String> {
        self.filler.say(&PORTION.to_string())?;
        self.fed += PORTION;
        self.fed_at = Instant::now();
        Ok(())
    }

    /// What happens besides the kill of the broker. The first two times it is one kill and one pause of a worker, so
    /// that few kills test both.
    fn disturb(&mut self, number: u64) -> Result<(), String> {
        match if number < 2 { number } else { self.random.u64(..12) } {
            // The group may need a session timeout after a worker's fault, and a cluster has more events of its own.
            2..10 if self.broker.is_cluster() => self.pause_broker(),
            0 | 2 => self.kill_worker(),
            1 | 3 => self.pause_worker(),
            4 if self.random.u64(..2) == 0 => self.pause_broker(),
            _ => Ok(()),
        }
    }

    fn disturb_database(&mut self) -> Result<(), String> {
        for _ in 0..EVENTS_PER_KILL {
            let event = self.broker.cluster()?.disturb_database(&mut self.random)?;
            self.recover_from(event)?;
        }
        Ok(())
    }

    fn kill_broker(&mut self) -> Result<(), String> {
        self.deeds.broker_kills += 1;
        let mut event = self.broker.kill();
        let was_leader = event.contains("the leader");
        while self.random.u64(..if self.broker.is_cluster() { 8 } else { 3 }) == 0 {
            let after = Duration::from_millis(self.random.u64(..15));
            if self.broker.stumble(after)? {
                self.deeds.broker_kills += 1;
                self.deeds.double_kills += 1;
                event.push_str(", and another one during the recovery");
            }
        }
        // A node that returns wakes clients up, so they must continue before that.
        let may_know_no_survivor = self.has_narrow_clients || !self.broker.has_known_survivor();
        // The end of the leader makes its clients ask for the nodes again.
        self.has_narrow_clients =
            !self.broker.has_known_survivor() || (self.has_narrow_clients && !was_leader);
        if may_know_no_survivor {
            std::thread::sleep(Duration::from_millis(self.random.u64(..200)));
            self.broker.restart()?;
            return self.recover_from(event);
        }
        // The last reads need all nodes, also after a stall.
        let recovered = self.recover_from(event);
        self.broker.restart().and(recovered)
    }

    fn pause_broker(&mut self) -> Result<(), String> {
        self.deeds.broker_pauses += 1;
        let least = match (self.broker.is_cluster(), self.random.u64(..9)) {
            (false, 0..3) | (true, 0) => LONG_PAUSE,
            (true, 1..4) => TAKEOVER_PAUSE,
            _ => 100,
        };
        let event = self.broker.pause(Duration::from_millis(least + self.random.u64(..1000)));
        self.recover_from(event)
    }

    fn kill_worker(&mut self) -> Result<(), String> {
        self.deeds.worker_kills += 1;
        let old = self.replace()?;
        // Sometimes both run at once: then the old one must be fenced, and no record may be duplicated.
        if self.random.u64(..3) == 0 {
            std::thread::sleep(Duration::from_millis(self.random.u64(..800)));
        }
        old.kill();
        Ok(())
    }

    /// Puts another worker in the place of one, and returns the old one.
    fn replace(&mut self) -> Result<Running, String> {
        let place = self.random.u64(..self.crew.len() as u64) as usize;
        let next = self.begin(self.crew[place].role)?;
        Ok(std::mem::replace(&mut self.crew[place], next).running)
    }

    /// Stops one of the crew for a while, short or longer than its session and its transaction last; sometimes another
    /// worker takes its place meanwhile.
    fn pause_worker(&mut self) -> Result<(), String> {
        self.deeds.worker_pauses += 1;
        let long = self.random.u64(..2) == 0;
        let time = if long { LONG_PAUSE } else { 0 } + self.random.u64(..2000);
        let until = Instant::now() + Duration::from_millis(time);
        if self.random.u64(..2) == 0 {
            self.deeds.zombies += 1;
            let old = self.replace()?;
            old.pause();
            self.sleepers.push((old, until));
        } else {
            let place = self.random.u64(..self.crew.len() as u64) as usize;
            let hand = &mut self.crew[place];
            hand.running.pause();
            hand.paused = Some(until);
        }
        Ok(())
    }

    /// Resumes the workers whose pause is over, and ends zombies whose time is over.
    fn wake(&mut self, now: Instant) {
        for hand in &mut self.crew {
            if hand.paused.is_some_and(|until| until <= now) {
                hand.running.resume();
                hand.paused = None;
            }
        }
        for (sleeper, _) in self.sleepers.extract_if(.., |(_, until)| *until <= now) {
            sleeper.resume();
            self.zombies.push((sleeper, now + ZOMBIE));
        }
        for (zombie, _) in self.zombies.extract_if(.., |(_, until)| *until <= now) {
            zombie.kill();
        }
    }

    /// Starts workers anew that gave up.
    fn revive(&mut self) -> Result<(), String> {
        for place in 0..self.crew.len() {
            if self.crew[place].running.has_ended()? {
                let hand = &mut self.crew[place];
                if let Some(error) =
                    hand.running.finish(STUCK).err().filter(|error| !error.ends_with(GAVE_UP))
                {
                    let log = hand.running.end_of_log();
                    return Err(format!("stall: {} crashed after {}: {error}{log}", hand.name, self.event));
                }
                self.deeds.restarts += 1;
                if self.deeds.restarts > 50 + 10 * self.deeds.broker_kills {
                    return Err("the workers do not stay alive".to_owned());
                }
                self.crew[place] = self.begin(self.crew[place].role)?;
            }
        }
        Ok(())
    }

    /// Lets everything be moved.
    pub(crate) fn drain(&mut self) -> Result<(), String> {
        self.filler.close();
        while !self.filler.has_ended()? {
            self.watch()?;
        }
        self.filler.finish(STUCK).map_err(|error| format!("the filler {error}"))?;
        let scene = self.scene;
        let seconds = STUCK.as_secs().to_string();
        let words = ["drained", &scene.bootstrap, GROUP, INPUT, &seconds];
        loop {
            let moved = scene.ledger.moved();
            let mut drained = scene.start(Client::FranzGo, "drained", &words)?.0;
            while !drained.has_ended()? || !self.sleepers.is_empty() || !self.zombies.is_empty() {
                self.watch()?;
            }
            // On a busy machine, the workers may need longer than one wait.
            let outcome = drained.finish(STUCK);
            let now_moved = scene.ledger.moved();
            if outcome.is_ok() || now_moved == moved || now_moved > self.fed {
                return outcome.map_err(|error| format!("the input is not consumed; drained {error}"));
            }
        }
    }

    /// Ends the workers cleanly.
    pub(crate) fn dismiss(&mut self) {
        self.sleepers.clear();
        self.zombies.clear();
        for hand in &mut self.crew {
            hand.running.resume();
            // One that gives up now may leave a transaction open, which has to time out: the readers wait for that.
            self.deeds.restarts += u64::from(hand.running.finish(STUCK).is_err());
        }
    }

    /// The checks and restarts that are due while waiting.
    fn watch(&mut self) -> Result<(), String> {
        self.wake(Instant::now());
        self.revive()?;
        self.broker.check()?;
        std::thread::sleep(Duration::from_millis(2));
        Ok(())
    }
}
