//! The whole broker, from its connections to its disk, on a virtual clock, network and disk: one thread, one seed. It
//! must not know how the broker decides or keeps anything: it sees what clients see, and compares the live state with
//! the replayed one.
//!
//! A seed gives the sizes, the clients, what they do, and what goes wrong: connections that break, requests that arrive
//! late or twice, clients that crash or continue as zombies, power failures at any call to the disk, after which any
//! part of the unsynced bytes survives, errors, a full disk, clocks that jump. Time is tokio's paused clock, which
//! advances when no task has anything to do. Every seed runs twice, and both runs must leave the same trace before its
//! history is judged.
#![forbid(unsafe_code)]

mod backups;
mod bucket;
mod chain;
mod client;
mod cluster;
mod crash_points;
mod database;
mod exhausted_epochs;
mod fetch;
mod heartbeater;
mod jobs;
mod ledger;
mod lock;
mod machine;
mod member;
mod nemesis;
mod network;
mod networked;
mod order;
mod outbox;
mod owner;
mod panics;
mod past;
mod pipe;
mod place;
mod plain_sender;
mod plan;
mod queue;
mod random;
mod reader;
mod records;
mod recoveries;
mod registrar;
mod registrations;
mod repeater;
mod schedule;
mod sender;
mod table;
mod takeovers;
mod topic_churn;
mod trace;
mod transactor;
mod transformer;
mod txn;
mod world;

use client::{Care, Client, LATEST};
use lock::hold;
use machine::Machine;
use order::{Fate, Order};
use ottla_wire::messages::CreateTopicsRequest;
use ottla_wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use place::{DEAD_LETTERS, TABLE, TOPICS};
use plan::{Plan, ms};
use random::Random;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::mpsc::unbounded_channel;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use transformer::Manner;
use world::{Figures, World};

/// The longest that the clients work, in virtual time.
const LONGEST: Duration = Duration::from_secs(1200);

/// The first seed whose broker has its log (even seeds) or its archive (odd seeds) in a bucket.
pub const BUCKET_SEEDS: u64 = 1_000_000_000;
/// The first seed in which three nodes compete for one bucket.
pub const TAKEOVER_SEEDS: u64 = 2_000_000_000;
/// The first seed of a cluster whose replicas serve reads and write data objects.
pub const CLUSTER_SEEDS: u64 = 3_000_000_000;
/// The first seed whose transactional producers behave as librdkafka when its application aborts without a flush.
pub const LIBRDKAFKA_SEEDS: u64 = 4_000_000_000;
/// The first seed of three nodes with their network: clients with transactions use any node, and replicas forward.
pub const NETWORKED_SEEDS: u64 = 5_000_000_000;
/// The first seed with clients of the schema registry: on three such nodes (even seeds), or on a disk (odd seeds).
pub const REGISTRY_SEEDS: u64 = 6_000_000_000;
/// The first seed whose history is restored to random instants. The seeds have in turn: a bucket, an archive, a disk,
/// and a cluster as in [`CLUSTER_SEEDS`].
pub const HISTORY_SEEDS: u64 = 7_000_000_000;
/// The first seed of a cluster as in [`NETWORKED_SEEDS`] whose slots lie in a database that fails over.
pub const WAL_SEEDS: u64 = 8_000_000_000;
/// The first seed in which an abort of librdkafka may leave several batches of a partition on their way. Some of these
/// seeds fail: with version 1 of transactions, a late batch can be indistinguishable from one of the next transaction.
pub const LATE_BATCHES_SEEDS: u64 = 9_000_000_000;
/// The first seed with early acknowledgements. Of eight seeds, the first has a disk and the others a cluster, two of
/// them with a WAL. An odd seed spares the witness whenever it strikes the leader, and an even one does not.
pub const EARLY_ACK_SEEDS: u64 = 10_000_000_000;
/// The first seed in which the disk is replaced by earlier backups while the clients keep running.
pub const RECOVERY_SEEDS: u64 = 11_000_000_000;
/// The first seed with an outbox. Of four seeds, two have a disk, one a cluster, and one a cluster with a WAL.
pub const OUTBOX_SEEDS: u64 = 12_000_000_000;
/// The first seed in which rows go from a database back to it, while the disk is replaced from its archive.
pub const CHAIN_SEEDS: u64 = 13_000_000_000;
/// The first seed whose disk gets an archive at one of its restarts.
pub const BACKFILL_SEEDS: u64 = 14_000_000_000;

/// The result of a seed.
#[derive(Clone, Debug)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// A checksum of the trace, in which two runs must agree.
    pub hash: u64,
    /// The anomalies, as text. Empty if there are none.
    pub findings: Vec<String>,
    /// How much happened, by name.
    pub figures: Vec<(&'static str, u64)>,
    /// The trace as text, if it was requested, with the plan as the first line.
    pub lines: Vec<String>,
}

impl Report {
    /// The report of a seed that has not run to its end.
    fn of_failure(seed: u64, finding: &str) -> Report {
        Report { seed, hash: 0, findings: vec![finding.to_owned()], figures: Vec::new(), lines: Vec::new() }
    }
}

/// Runs a seed twice and judges it.
pub fn run(seed: u64) -> Report {
    let mut first = run_once(seed, false);
    let second = run_once(seed, false);
    if first.hash != second.hash {
        let one = first.hash;
        let other = second.hash;
        first.findings.insert(0, format!("two runs differ: {one:016x} and {other:016x}"));
    }
    first
}

/// Runs a seed once and judges it; `text` keeps what happened as lines.
pub fn run_once(seed: u64, text: bool) -> Report {
    panics::watch(seed, || simulate(seed, text))
}

fn simulate(seed: u64, text: bool) -> Report {
    if (CLUSTER_SEEDS..LIBRDKAFKA_SEEDS).contains(&seed)
        || (plan::history_of(seed).is_some() && seed % 4 == 3)
    {
        return cluster::run(seed);
    }
    if (TAKEOVER_SEEDS..CLUSTER_SEEDS).contains(&seed) {
        return takeovers::run(seed);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    match runtime {
        Ok(runtime) if Plan::of(seed).cluster.is_some() => runtime.block_on(networked::play(seed, text)),
        Ok(runtime) => runtime.block_on(play(seed, text)),
        Err(error) => Report::of_failure(seed, &format!("no runtime: {error}")),
    }
}

async fn play(seed: u64, text: bool) -> Report {
    let mut random = Random::new(seed.wrapping_mul(0x2545_f491_4f6c_dd1d));
    let (orders, received) = unbounded_channel();
    let world = Arc::new(World::new(Plan::of(seed), text, orders));
    let machine = Machine::new(Arc::clone(&world), random.fork(), received);
    let mut machine = tokio::spawn(machine.run());
    create_topics(&world, &mut random).await;
    if world.plan.has_recoveries() {
        recoveries::exercise(&world, &mut random).await;
    } else if world.plan.has_chain() {
        chain::exercise(&world, &mut random).await;
    } else {
        exercise(&world, &mut random).await;
    }
    world.order(Order::End(Fate::Stopped));
    sleep(ms(2000)).await;
    world.order(Order::End(Fate::Over));
    if timeout(ms(60_000), &mut machine).await.is_err() {
        world.find("the machine does not come to an end".to_owned());
        machine.abort();
    }
    report(&world)
}

/// Runs the clients, and then reads everything that they have left.
async fn exercise(world: &Arc<World>, random: &mut Random) {
    queue::configure(world, random).await;
    world.set_calm(false);
    work(world, random).await;
    world.set_calm(true);
    world.order(Order::Empty);
    if world.jumped() {
        // The next life begins with a correct clock.
        world.order(Order::End(Fate::Stopped));
    }
    if world.plan.has_outbox() {
        return outbox::finish(world, random).await;
    }
    // Requests in flight arrive.
    sleep(ms(2 * LATEST)).await;
    if timeout(ms(24 * 3_600_000), reader::drain(world, random)).await.is_err() {
        world.find("the drain does not come to an end".to_owned());
    }
    queue::drain(world, random).await;
    owner::converge(world, random).await;
    table::settle(world, random).await;
    registrar::audit(world, random).await;
}

/// Runs the clients and the faults until all operations are done.
async fn work(world: &Arc<World>, random: &mut Random) {
    let crew = world.plan.crew;
    let mut clients = JoinSet::new();
    for number in 0..crew.senders {
        clients.spawn(sender::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.plain_senders {
        clients.spawn(plain_sender::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.transactors {
        clients.spawn(transactor::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.repeaters {
        clients.spawn(repeater::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.transformers {
        clients.spawn(transformer::run(Arc::clone(world), number, Manner::Alone, random.fork()));
    }
    for number in 0..crew.members {
        clients.spawn(transformer::run(Arc::clone(world), number, Manner::Member, random.fork()));
    }
    for number in 0..crew.readers {
        clients.spawn(reader::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.consumers {
        clients.spawn(reader::consume(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.topic_churn {
        clients.spawn(topic_churn::run(Arc::clone(world), number, random.fork()));
    }
    let nemesis = tokio::spawn(nemesis::run(Arc::clone(world), random.fork()));
    for number in 0..crew.table_writers {
        clients.spawn(table::keep(Arc::clone(world), number, random.fork()));
    }
    if crew.table_writers > 0 {
        clients.spawn(table::audit(Arc::clone(world), random.fork()));
    }
    for number in 0..crew.share_consumers {
        clients.spawn(queue::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.owners {
        clients.spawn(owner::run(Arc::clone(world), number, random.fork()));
    }
    for number in 0..crew.registrars {
        clients.spawn(registrar::run(Arc::clone(world), number, random.fork()));
    }
    if world.plan.has_outbox() {
        clients.spawn(outbox::work(Arc::clone(world), random.fork()));
    }
    let all = async {
        while clients.join_next().await.is_some() {}
        for zombie in world.zombies() {
            // A panic is already a finding.
            let _ = zombie.await;
        }
    };
    if timeout(LONGEST, all).await.is_err() {
        world.say(format_args!("the clients are stopped"));
        clients.abort_all();
    }
    nemesis.abort();
}

async fn create_topics(world: &Arc<World>, random: &mut Random) {
    let mut client = Client::new(world, "founder".to_owned(), random.fork());
    let topics = TOPICS.iter().enumerate().map(|(index, name)| CreatableTopic {
        name: (*name).into(),
        num_partitions: world.plan.partitions,
        replication_factor: 1,
        configs: match index {
            TABLE => table::configs(&world.plan),
            DEAD_LETTERS => queue::dead_letter_configs(),
            _ => Vec::from_iter(world.plan.write_path(index).map(|path| CreatableTopicConfig {
                name: "ottla.write.path".into(),
                value: Some(path.into()),
                ..Default::default()
            })),
        },
        ..Default::default()
    });
    let request = CreateTopicsRequest { topics: topics.collect(), timeout_ms: 5000, ..Default::default() };
    let until = Instant::now() + Duration::from_secs(60);
    let ids = match client.settle(&request, 7, Care::Strict, until).await {
        Ok(settled) => settled.answer.topics.iter().map(|topic| topic.topic_id).collect(),
        Err(_) => Vec::new(),
    };
    if ids.len() != TOPICS.len() {
        world.find("the topics cannot be created".to_owned());
    }
    world.set_topic_ids(ids);
}

fn report(world: &World) -> Report {
    let mut findings = world.findings();
    let history = world.history();
    findings.extend(ottla_checker::check(&history).iter().map(ToString::to_string));
    let heartbeats = hold(&world.heartbeats);
    let queue = hold(&world.queue);
    let violations = [ottla_checker::ownership::judge(&heartbeats), ottla_checker::queue::judge(&queue)];
    findings.extend(violations.iter().flatten().map(ToString::to_string));
    findings.extend(ottla_checker::recovery::judge(&hold(&world.recoveries)).iter().map(ToString::to_string));
    let mut trace = hold(&world.trace);
    let mut lines = vec![format!("{:?}", world.plan)];
    lines.append(&mut trace.take_lines());
    let mut figures = figures(&world.figures);
    figures.push(("heartbeats of owners", heartbeats.len() as u64));
    figures.push(("share deliveries", queue.deliveries.values().flatten().count() as u64));
    figures.push(("dead letters", queue.dead_letters.len() as u64));
    figures.push(("events", trace.events()));
    figures.push(("virtual ms", world.now()));
    Report { seed: world.plan.seed, hash: trace.hash(), findings, figures, lines }
}

fn figures(figures: &Figures) -> Vec<(&'static str, u64)> {
    let get = |figure: &AtomicU64| figure.load(Relaxed);
    vec![
        ("requests", get(&figures.requests)),
        ("lost answers", get(&figures.lost)),
        ("repeated requests", get(&figures.ghosts)),
        ("lives of the broker", get(&figures.lives)),
        ("power failures", get(&figures.power)),
        ("states compared", get(&figures.compared)),
        ("commits", get(&figures.commits)),
        ("aborts", get(&figures.aborts)),
        ("fenced", get(&figures.fenced)),
        ("aborts with unanswered batches", get(&figures.purges)),
        ("false duplicates refused", get(&figures.false_duplicates)),
        ("commits refused after a crash", get(&figures.refused_commits)),
        ("early acknowledgements", get(&figures.early_acks)),
        ("records recovered from a witness", get(&figures.recovered_records)),
        ("outbox rows", get(&figures.outbox_rows)),
        ("records applied to the database", get(&figures.applied_records)),
        ("outbox recoveries", get(&figures.outbox_recoveries)),
        ("fetches of readers", get(&figures.reads)),
        ("audits of the table", get(&figures.audits)),
        ("rows seen compacted", get(&figures.compacted)),
        ("bytes rewritten", get(&figures.rewritten)),
        ("steps of concurrent jobs", get(&figures.concurrent_steps)),
        ("jobs on replicas", get(&figures.replica_jobs)),
        ("requests that waited for room", get(&figures.waited)),
        ("faults of nodes", get(&figures.node_faults)),
        ("hand-overs by a sick leader", get(&figures.handovers)),
        ("failovers of the WAL", get(&figures.failovers)),
        ("refusals of a WAL that has lost slots", get(&figures.refusals_of_wal)),
        ("refusals of a copy of the WAL", get(&figures.refused_copies)),
        ("takeovers", get(&figures.takeovers)),
        ("undeletions", get(&figures.undeletions)),
        ("bytes in data objects", get(&figures.uploaded)),
        ("bytes in objects of leaders", get(&figures.uploaded_by_leaders)),
        ("checks of progress", get(&figures.progress_checks)),
        ("registrations", get(&figures.registrations)),
        ("recoveries", get(&figures.recoveries)),
        ("interrupted backfills", get(&figures.interrupted_backfills)),
        ("completed backfills", get(&figures.completed_backfills)),
        ("skipped records", get(&figures.skipped_records)),
        ("instants restored", get(&figures.restores)),
        ("aborts in restored copies", get(&figures.restored_aborts)),
    ]
}
