//! One node of the cluster, in one process after the other. This file plays the node's threads, and changes its role as
//! the binary does.
//!
//! ```text
//!   start ──▶ replica ──the leader is silent, or has resigned──▶ leader
//!     ▲          │ without a session, or behind the deletions      │ deposed, or yields
//!     └──────────┴─────────────────── or killed or stopped ────────┘
//! ```

use super::clock::{BucketTime, ClockError, ProcessClock, wrong_date};
use crate::jobs::step_jobs;
use crate::network::{Network, host_name};
use crate::plan::ms;
use crate::random::Random;
use crate::world::{World, count, rest};
use ottla_broker::host::{DrivenHost, DrivenNode, DrivenReplica, Host, drive_on_bucket};
use ottla_broker::{
    AdvertisedAddress, ClusterKey, Context, ContextOptions, FaultKind, ListenerConfig, Membership,
    NodeHealth, NodeOptions, PeerListener, Randomness, SecurityProtocol, StreamServer, WitnessMemory,
};
use ottla_bucket::{Client, MemoryBucket, MemoryDatabase, SplitBucket};
use ottla_store::{BucketOptions, LogReader, OpenError};
use ottla_types::Millis;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep, sleep_until};

/// The default of `ottla.bucket.heartbeat.ms`.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// How often a leader at least gets to copy its WAL. In the binary a thread does that, and a leader that omits it for
/// a few seconds counts as dead (C-45).
const COPY_INTERVAL: Duration = Duration::from_secs(1);
/// As in the binary: a leader that has yielded leaves the log to the other nodes for this long.
const HAND_OVER_PAUSE: Duration = Duration::from_secs(3);

/// What happens to the process of a node.
#[derive(Clone, Copy, Debug)]
pub(super) enum Order {
    /// It ends at once, and does not start again before [`Order::Recover`].
    Kill,
    /// The same, but a leader resigns first.
    Stop,
    /// It ends with this request to the bucket, whose response it does not receive, and starts again.
    CrashAfter(u32),
    /// The same, counted from the first write of its next leadership. With 0, that write does not arrive.
    CrashAsLeader(u32),
    /// As [`Order::LoseStores`], from the first write of its next leadership.
    StallAsLeader,
    /// It does nothing until the next order.
    Freeze,
    /// Each of its requests to the stores takes up to 1.5 s.
    SlowDown,
    /// Its requests to the stores get no response, and it keeps running.
    LoseStores,
    /// Its wall clock jumps ahead by this many milliseconds.
    JumpClock(i64),
    /// All its faults end.
    Recover,
}

/// The faults of a node's machine, which outlast its processes.
#[derive(Debug, Default)]
pub(super) struct Ailments {
    is_slow: bool,
    has_lost_stores: bool,
    /// See [`Order::CrashAsLeader`].
    requests_as_leader: Option<u32>,
    stalls_as_leader: bool,
    clock_error: ClockError,
    has_clock_ever_jumped: bool,
}

/// How a process ends.
#[derive(Clone, Copy, Debug, Default)]
struct Exit {
    resigns: bool,
    stays_down: bool,
}

pub(super) struct Node {
    pub(super) world: Arc<World>,
    pub(super) network: Arc<Network>,
    pub(super) number: usize,
    /// The connection of the current process.
    pub(super) bucket: MemoryBucket,
    /// The WAL.
    pub(super) database: Option<MemoryDatabase>,
    pub(super) time: Arc<BucketTime>,
    pub(super) orders: UnboundedReceiver<Order>,
    pub(super) random: Random,
    pub(super) ailments: Ailments,
    /// That of the current role.
    pub(super) health: NodeHealth,
    /// What the process holds as a witness. It remains when the node only reloads its state, as in the binary.
    pub(super) witness: Option<WitnessMemory>,
    /// It grows whenever the node lists the runs, whose number has no limit.
    pub(super) run_listings: Arc<AtomicU64>,
}

/// The client of a process, which reaches the bucket and the WAL through `connection`.
pub(super) fn process_client(
    connection: &MemoryBucket,
    database: Option<&MemoryDatabase>,
    time: &Arc<BucketTime>,
    clock_error: ClockError,
    seed: u64,
) -> Client {
    let clock = Arc::new(ProcessClock::new(Arc::clone(time), connection.clone(), clock_error));
    let mut client = Client { clock, ..connection.client() };
    if let Some(date) = wrong_date(seed) {
        client.bucket = Arc::new(connection.with_wrong_dates(date, Arc::clone(&client.clock)));
    }
    if let Some(database) = database {
        let wal = database.connect(connection);
        client.bucket = Arc::new(SplitBucket { bucket: client.bucket, wal, folder: "log/" });
    }
    client
}

impl Node {
    /// Runs until it is dropped.
    pub(super) async fn run(mut self) {
        loop {
            rest(&mut self.random, 400).await;
            let exit = self.run_process().await;
            if exit.stays_down || self.has_crashed() {
                self.witness = None;
            }
            self.bucket.disconnect_after(0);
            self.say(format_args!("ends: {exit:?}"));
            if exit.resigns && !exit.stays_down {
                sleep(HAND_OVER_PAUSE).await;
            }
            if exit.stays_down || self.ailments.has_lost_stores {
                while !matches!(self.orders.recv().await, None | Some(Order::Recover)) {}
                self.ailments = Ailments::default();
            }
        }
    }

    fn say(&self, words: std::fmt::Arguments<'_>) {
        self.world.say(format_args!("node {}: {words}", self.number));
    }

    fn now(&self) -> Millis {
        Millis(1_700_000_000_000 + self.world.now() as i64)
    }

    async fn run_process(&mut self) -> Exit {
        let run_listings = Arc::clone(&self.run_listings);
        self.bucket =
            self.bucket.connect(move |key| _ = run_listings.fetch_add((key == "run/").into(), Relaxed));
        let client = process_client(
            &self.bucket,
            self.database.as_ref(),
            &self.time,
            Arc::clone(&self.ailments.clock_error),
            self.world.plan.seed,
        );
        let options = BucketOptions {
            cache_bytes: self.random.pick(&[0, 1 << 20]),
            delete_delay: ms(self.random.pick(&[1000, 60_000])),
            ..BucketOptions::new(client, self.random.next())
        };
        let heartbeat = HEARTBEAT.min(options.timing().max_heartbeat);
        count(&self.world.figures.lives);
        let started = drive_on_bucket(options, self.world.plan.host(), &|| self.now());
        let witness = self.witness.get_or_insert_with(|| WitnessMemory::new(self.random.next())).clone();
        let mut role = started.map_err(|error| self.note_failure(&error));
        loop {
            let node = match role {
                Ok(node) => node,
                Err(exit) => return exit,
            };
            let joining = tokio::spawn(self.join(node.host().clone(), node.reader(), witness.clone()));
            role = match node {
                DrivenNode::Leader(leader) => Err(self.lead(leader, heartbeat).await),
                DrivenNode::Replica(replica) => self.follow(replica).await,
            };
            joining.abort();
            self.network.detach(self.number);
        }
    }

    /// A node that cannot start or follow is a finding, unless the bucket has failed or the node was too slow.
    fn note_failure(&self, error: &OpenError) -> Exit {
        self.say(format_args!("{error}"));
        if let OpenError::Lost(_) | OpenError::OtherHistory { .. } = error {
            count(&self.world.figures.refusals_of_wal);
        } else if !matches!(error, OpenError::Outdated | OpenError::Bucket(_) | OpenError::Medium { .. }) {
            self.world.find(format!("the log does not open: {error}"));
            // Each further start would replay a longer log, only to fail in the same way.
            return Exit { resigns: false, stays_down: true };
        }
        Exit::default()
    }

    /// Joins the cluster, and then lets clients reach the node.
    fn join(
        &mut self,
        host: Host,
        reader: LogReader,
        witness: WitnessMemory,
    ) -> impl Future<Output = Option<()>> + use<> {
        let network = Arc::clone(&self.network);
        let number = self.number;
        let (dialer, peers) = network.attach(number);
        let settings = self.world.plan.host().settings;
        self.health = NodeHealth::default();
        let health = self.health.clone();
        let randomness = Randomness::seeded(self.random.next());
        let world = Arc::clone(&self.world);
        async move {
            let advertised = AdvertisedAddress { host: host_name(number), port: 9092 };
            let listener = ListenerConfig {
                name: "PLAINTEXT".to_owned(),
                protocol: SecurityProtocol::Plaintext,
                bind: String::new(),
                advertised: Some(advertised.clone()),
            };
            let options = NodeOptions {
                key: ClusterKey::in_memory(dialer),
                zone: None,
                listeners: vec![
                    listener.serve(&settings, SocketAddr::from((Ipv4Addr::LOCALHOST, 9092))).ok()?,
                ],
                internal: AdvertisedAddress { port: 9093, ..advertised.clone() },
                settings,
                health,
                witness,
            };
            let membership = Membership::join(&host, &reader, options, PeerListener::InMemory(peers)).await;
            let outbox_database = Some(world.outbox.database());
            let options =
                ContextOptions { randomness, outbox_database, ..ContextOptions::new(advertised, "bucket") };
            let context = Context::new(host, reader, options).await.ok()?;
            let server = StreamServer::of_node(context, membership.ok()?);
            world.outbox.note_broker(server.context());
            network.open(number, server);
            Some(())
        }
    }

    /// Carries out an order. An error ends the process.
    async fn obey(&mut self, mut order: Option<Order>) -> Result<(), Exit> {
        while let Some(Order::Freeze) = order {
            order = self.orders.recv().await;
        }
        match order {
            None | Some(Order::Kill) => return Err(Exit { resigns: false, stays_down: true }),
            Some(Order::Stop) => return Err(Exit { resigns: true, stays_down: true }),
            Some(Order::CrashAfter(requests)) => self.bucket.disconnect_after(requests),
            Some(Order::CrashAsLeader(requests)) => self.ailments.requests_as_leader = Some(requests),
            Some(Order::StallAsLeader) => self.ailments.stalls_as_leader = true,
            Some(Order::SlowDown) => self.ailments.is_slow = true,
            Some(Order::LoseStores) => {
                self.ailments.has_lost_stores = true;
                self.bucket.disconnect_after(0);
            }
            Some(Order::JumpClock(millis)) => {
                self.ailments.has_clock_ever_jumped = true;
                self.ailments.clock_error.store(millis, Relaxed);
            }
            Some(Order::Recover) => {
                self.ailments.is_slow = false;
                self.ailments.requests_as_leader = None;
                self.ailments.stalls_as_leader = false;
                self.ailments.clock_error.store(0, Relaxed);
                if std::mem::take(&mut self.ailments.has_lost_stores) {
                    self.bucket.disconnect_after(u32::MAX);
                }
            }
            Some(Order::Freeze) => {}
        }
        Ok(())
    }

    /// Whether [`Order::CrashAfter`] has taken effect.
    fn has_crashed(&self) -> bool {
        !self.bucket.is_connected() && !self.ailments.has_lost_stores
    }

    /// Plays the follower thread. Returns the leader that the node has become.
    async fn follow(&mut self, mut replica: Box<DrivenReplica>) -> Result<DrivenNode, Exit> {
        self.say(format_args!("follows from {}", replica.applied().0));
        let uploaded = |node: &DrivenNode| node.host().metrics().uploaded.get();
        let mut counted = 0;
        let mut counted_jobs = 0;
        loop {
            let before = replica.applied();
            let listings_before = self.run_listings.load(Relaxed);
            let node = match self.ailments.has_lost_stores {
                true => DrivenNode::Replica(replica),
                false => replica.follow(&|| self.now()).map_err(|error| self.note_failure(&error))?,
            };
            if self.run_listings.load(Relaxed) > listings_before {
                self.world.find(format!("age: node {} lists all runs to follow or take over", self.number));
            }
            let new = uploaded(&node).saturating_sub(counted);
            counted += new;
            self.world.figures.uploaded.fetch_add(new, Relaxed);
            let jobs = node.host().metrics().jobs_for_leader.get();
            self.world.figures.replica_jobs.fetch_add(jobs.saturating_sub(counted_jobs), Relaxed);
            counted_jobs = jobs;
            let DrivenNode::Replica(next) = node else { return Ok(node) };
            replica = next;
            if replica.is_stopped() || self.has_crashed() {
                return Err(Exit::default());
            }
            let pause = if replica.applied() > before { self.request_time() } else { ms(100) };
            tokio::select! {
                biased;
                order = self.orders.recv() => self.obey(order).await?,
                () = sleep(pause) => {}
            }
        }
    }

    async fn lead(&mut self, mut leader: Box<DrivenHost>, heartbeat: Duration) -> Exit {
        self.say(format_args!("leads from {}", leader.ends().0.0));
        count(&self.world.figures.takeovers);
        if std::mem::take(&mut self.ailments.stalls_as_leader) {
            self.ailments.has_lost_stores = true;
            self.bucket.disconnect_after(0);
        }
        let uploaded_before = leader.host().metrics().uploaded.get();
        let Err(exit) = self.turn_until_exit(&mut leader, heartbeat).await;
        let uploaded = leader.host().metrics().uploaded.get() - uploaded_before;
        self.world.figures.uploaded_by_leaders.fetch_add(uploaded, Relaxed);
        self.world.figures.rewritten.fetch_add(leader.host().metrics().rewritten.get(), Relaxed);
        self.world.figures.early_acks.fetch_add(leader.host().metrics().early_acks.get(), Relaxed);
        self.world
            .figures
            .recovered_records
            .fetch_add(leader.host().metrics().recovered_records.get(), Relaxed);
        // The log flushes and resigns when it is dropped.
        if !exit.resigns {
            self.bucket.disconnect_after(0);
        }
        exit
    }

    /// Plays the threads of the state machine, the writer and the jobs.
    async fn turn_until_exit(
        &mut self,
        leader: &mut DrivenHost,
        heartbeat: Duration,
    ) -> Result<std::convert::Infallible, Exit> {
        let wake = Arc::clone(leader.wake());
        let mut write_at: Option<Instant> = None;
        let mut heartbeat_at = Instant::now() + heartbeat;
        let mut copy_at = Instant::now() + COPY_INTERVAL;
        loop {
            self.set_wall_clock(leader);
            if !leader.turn(self.now()) || leader.failure().is_some() || self.has_crashed() {
                return Err(Exit::default());
            }
            if let Some(fault) = self.health.reason_to_yield() {
                self.say(format_args!("yields: {}", fault.reason));
                if fault.kind != FaultKind::Deposed {
                    count(&self.world.figures.handovers);
                }
                return Err(Exit { resigns: true, stays_down: false });
            }
            if write_at.is_none() && leader.has_work() {
                write_at = Some(Instant::now() + self.request_time());
            }
            let patience = leader.patience(self.now()).min(heartbeat);
            tokio::select! {
                biased;
                order = self.orders.recv() => self.obey(order).await?,
                () = sleep_until(write_at.unwrap_or(heartbeat_at)), if !self.ailments.has_lost_stores => {
                    if write_at.take().is_none() {
                        leader.begin_heartbeat();
                    }
                    let durable = leader.ends().1;
                    self.write(leader);
                    if self.database.is_some() && copy_at <= Instant::now() {
                        leader.do_chores();
                        copy_at = Instant::now() + COPY_INTERVAL;
                    }
                    if leader.ends().1 > durable {
                        heartbeat_at = Instant::now() + heartbeat;
                    }
                }
                () = wake.notified() => {}
                () = sleep(patience) => {}
            }
        }
    }

    fn set_wall_clock(&self, leader: &mut DrivenHost) {
        let blames_clock = self.health.fault().is_some_and(|fault| fault.kind == FaultKind::Clock);
        if blames_clock && !self.ailments.has_clock_ever_jumped {
            self.world
                .find(format!("wrong clock: node {} blames its clock for a gateway's date", self.number));
        }
        let now = self.now();
        leader.set_wall_offset(now, Millis(self.ailments.clock_error.load(Relaxed)));
        if leader.shard().wall(now) != now {
            self.world.find(format!(
                "wrong clock: node {} leads by a time that the store contradicts",
                self.number
            ));
        }
    }

    fn write(&mut self, leader: &mut DrivenHost) {
        if let Some(requests) = self.ailments.requests_as_leader.take() {
            self.bucket.disconnect_after(requests);
        }
        match self.random.within(0..8) {
            0 => leader.begin_group(),
            1 | 2 => leader.write_group(),
            _ => {
                leader.write_snapshot();
                leader.write_log();
                step_jobs(&self.world, leader, &mut self.random);
            }
        }
        self.world.note(1, &leader.ends().1.0.to_le_bytes());
    }

    /// The time of a request to the bucket.
    fn request_time(&mut self) -> Duration {
        let latency = self.world.plan.disk;
        let is_slow = self.ailments.is_slow || (!self.world.is_calm() && self.random.per_mille(latency.slow));
        ms(self.random.within(1..if is_slow { 1500 } else { latency.usual + 2 }))
    }
}
