//! A cluster with its network: three nodes on one bucket, and the clients of the single broker, each connected to any
//! node. The nodes run the product's connections, dispatch, sessions, read indexes, forwarding and uploads, over
//! streams in memory. Only TLS, and the jobs that a leader gives to replicas, do not run.
//!
//! Nodes are killed, stopped, frozen and slowed down, lose the stores or each other, and have their clocks set. In some
//! runs, the bucket sends wrong dates or empty pages, or refuses to delete objects.
//! `ottla_checker` judges the history, and [`progress`] checks that the healthy nodes serve while a fault lasts.

mod clock;
mod copies;
mod events;
mod lost_writes;
mod node;
mod progress;
mod witness_events;

use crate::client::LATEST;
use crate::plan::{NODES, Plan, ms};
use crate::random::Random;
use crate::world::World;
use crate::{Report, create_topics, reader, registrar, report, work};
use events::Cluster;
use node::{Ailments, Node};
use ottla_broker::NodeHealth;
use ottla_bucket::MemoryDatabase;
use progress::Probes;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::sync::mpsc::unbounded_channel;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub(crate) async fn play(seed: u64, text: bool) -> Report {
    let mut random = Random::new(seed.wrapping_mul(0x2545_f491_4f6c_dd1d));
    // No machine of a single broker takes orders here.
    let world = Arc::new(World::new(Plan::of(seed), text, unbounded_channel().0));
    let Some((network, plan)) = world.network.clone().zip(world.plan.cluster) else { return report(&world) };
    let bucket = crate::bucket::create(seed);
    bucket.set_date(clock::store_date());
    let time = Arc::new(clock::BucketTime::start());
    let database = Plan::of(seed).has_wal().then(|| MemoryDatabase::new(seed));
    let mut nodes = JoinSet::new();
    let start = |number| {
        let (sender, orders) = unbounded_channel();
        let node = Node {
            world: Arc::clone(&world),
            network: Arc::clone(&network),
            number,
            bucket: bucket.clone(),
            database: database.clone(),
            time: Arc::clone(&time),
            orders,
            random: random.fork(),
            ailments: Ailments::default(),
            health: NodeHealth::default(),
            witness: None,
            run_listings: Arc::default(),
        };
        nodes.spawn(node.run());
        sender
    };
    let cluster = Cluster { world: Arc::clone(&world), orders: (0..NODES).map(start).collect(), network };
    create_topics(&world, &mut random).await;
    let mut probes = Probes::new(&world, &mut random);
    probes.check(None, "the start").await;

    let old_copy = database.as_ref().map(MemoryDatabase::copy);
    world.set_calm(false);
    if world.plan.has_early_acks() {
        let mut nemeses = JoinSet::new();
        nemeses.spawn(cluster.clone().witness_events(random.fork()));
        if world.plan.may_lose_steps() && random.per_mille(300) {
            bucket.set_faults(plan.bucket_faults);
            nemeses.spawn(cluster.clone().random_events(random.fork()));
        }
        work(&world, &mut random).await;
    } else if plan.has_single_events {
        let mut events_random = random.fork();
        tokio::join!(cluster.single_events(&mut probes, &mut events_random), work(&world, &mut random));
    } else {
        bucket.set_faults(plan.bucket_faults);
        database.iter().for_each(|database| database.set_faults(random.pick(&[2, 10, 30])));
        let mut nemeses = JoinSet::new();
        for _ in 0..2 {
            nemeses.spawn(cluster.clone().random_events(random.fork()));
        }
        work(&world, &mut random).await;
    }
    world.set_calm(true);
    bucket.set_faults(0);
    database.iter().for_each(|database| database.set_faults(0));
    (0..NODES).for_each(|node| cluster.recover(node));
    probes.check(None, "the last fault").await;
    if world.plan.has_outbox() {
        crate::outbox::finish(&world, &mut random).await;
    }

    if let Some((database, old_copy)) = database.as_ref().zip(old_copy) {
        copies::check(&world, &bucket, &time, &old_copy, random.next()).await;
        copies::check(&world, &bucket, &time, &database.copy(), random.next()).await;
    }
    // Requests in flight arrive.
    sleep(ms(2 * LATEST)).await;
    if timeout(ms(600_000), reader::drain(&world, &mut random)).await.is_err() {
        world.find("the drain does not come to an end".to_owned());
    }
    registrar::audit(&world, &mut random).await;
    if let Some(database) = &database {
        world.figures.failovers.store(database.failovers(), Relaxed);
        lost_writes::check(&world, database).await;
    }
    if let Some(Err(error)) = nodes.try_join_next() {
        world.find(format!("a node panicked: {error}"));
    }
    report(&world)
}
