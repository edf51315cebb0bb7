//! Orders go from the database through the outbox, a transactional pipeline and a projection back into the database,
//! while the broker's disk is lost and replaced from its archive. No client is told. Each order must end up with
//! exactly one invoice.

use crate::client::{Client, LATEST};
use crate::database::model::Commit;
use crate::fetch::Cursor;
use crate::lock::hold;
use crate::member::committed;
use crate::order::Order;
use crate::place::{ConsumedRecord, IN, OUT, Place, TOPICS};
use crate::plan::ms;
use crate::random::Random;
use crate::recoveries::{self, CATCH_UP_LIMIT, pipeline, places};
use crate::world::{World, rest};
use crate::{nemesis, outbox};
use ottla_outbox::InputOffset;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const GROUP: &str = "projection";
const LOSSES: usize = 6;

/// Runs the applications and the faults, and judges the database.
pub(crate) async fn exercise(world: &Arc<World>, random: &mut Random) {
    hold(&world.outbox.model).topic = TOPICS[IN];
    let mut tasks = JoinSet::new();
    let standby = (Arc::clone(world), random.fork());
    tasks.spawn(async move { outbox::replicate(&standby.0, standby.1).await });
    // As the guide says, the projection stores its positions before it starts.
    for place in places(world, OUT) {
        apply(world, place, &[]).await;
    }
    sleep(ms(5000)).await;
    let reaction = pipeline::Reaction::of_seed(world.plan.seed);
    for number in 0..reaction.workers() {
        tasks.spawn(pipeline::run(Arc::clone(world), number, reaction, random.fork()));
    }
    tasks.spawn(project(Client::new(world, GROUP.to_owned(), random.fork())));

    world.set_calm(false);
    hold(&world.outbox.model).faults = random.pick(&[0, 0, 3]);
    let has_database_faults = random.per_mille(300);
    tokio::select! {
        biased;
        () = lose_disks(world, random.fork()) => {}
        () = place_orders(world, random.fork()) => {}
        () = outbox::strike(world, random.fork()), if has_database_faults => {}
        () = nemesis::run(Arc::clone(world), random.fork()), if world.plan.faults.machine.is_some() => {}
    }
    hold(&world.outbox.model).faults = 0;
    world.set_calm(true);

    let mut client = Client::new(world, "auditor".to_owned(), random.fork());
    let catch_up = async {
        while invoices(world).values().any(|count| *count == 0) {
            sleep(ms(500)).await;
        }
    };
    if timeout(CATCH_UP_LIMIT, catch_up).await.is_err() {
        world.find(format!("the chain does not catch up: {:?}", world.outbox.status()));
    }
    if timeout(CATCH_UP_LIMIT, recoveries::audit(&mut client)).await.is_err() {
        world.find("the pipeline does not catch up".to_owned());
    }
    // Whatever is doubled must have time to arrive.
    sleep(ms(2 * LATEST)).await;
    let invoices = invoices(world);
    world.figures.applied_records.store(invoices.values().sum(), Relaxed);
    let published = hold(&world.recoveries).input.clone();
    for (order, count) in invoices.iter().filter(|(_, count)| **count != 1).take(5) {
        let records = published.iter().filter(|name| *name == order).count();
        world.find(format!("chain: {order} has {records} records and {count} invoices"));
    }
}

async fn lose_disks(world: &World, mut random: Random) {
    for _ in 0..LOSSES {
        let longest = random.pick(&[1000, 10_000, 20_000]);
        rest(&mut random, longest).await;
        world.order(Order::Restore);
    }
    rest(&mut random, 3000).await;
}

async fn place_orders(world: &World, mut random: Random) {
    loop {
        rest(&mut random, 400).await;
        let ids = (0..random.within(1..3)).map(|_| world.outbox.next_row());
        let rows = ids.map(|id| (id, format!("order-{id}"))).collect();
        hold(&world.outbox.model).commit(Commit { rows, ..Commit::default() });
    }
}

/// The number of invoices of each order.
fn invoices(world: &World) -> BTreeMap<String, u64> {
    let model = hold(&world.outbox.model);
    let origins = &hold(&world.recoveries).origins;
    let orders = model.wal.iter().flat_map(|commit| commit.rows.values());
    let mut counts = BTreeMap::from_iter(orders.map(|order| (order.clone(), 0)));
    for invoice in model.wal.iter().flat_map(|commit| &commit.applied) {
        *counts.entry(origins[invoice].clone()).or_default() += 1;
    }
    counts
}

/// A consumer with `assign()`, which no rebalance can move. It starts over only if a commit has failed, or at random.
async fn project(mut client: Client) {
    let world = Arc::clone(&client.world);
    loop {
        rest(&mut client.random, 200).await;
        let Some(mut cursor) = read_offsets(&mut client).await else { continue };
        let mut is_running = true;
        while is_running && client.random.per_mille(995) {
            rest(&mut client.random, 50).await;
            let records = cursor.fetch(&mut client, 100).await.unwrap_or_default().given;
            for batch in records.chunk_by(|one, next| one.place == next.place) {
                is_running = is_running && apply(&world, batch[0].place, batch).await;
            }
        }
    }
}

async fn read_offsets(client: &mut Client) -> Option<Cursor> {
    let mut cursor = Cursor::new(true, false);
    for place in places(&client.world, OUT) {
        cursor.next.insert(place, committed(client, GROUP, place).await.ok()?.unwrap_or(0));
    }
    Some(cursor)
}

/// A transaction with `ottla.advance_offset`. Returns whether it is known to have committed.
async fn apply(world: &World, place: Place, batch: &[ConsumedRecord]) -> bool {
    let (commits, generation) = {
        let mut model = hold(&world.outbox.model);
        let stored = model.positions().into_iter().find(|row| row.partition == place.partition);
        let first_new = stored.map_or(0, |row| row.offset);
        let offset = first_new.max(batch.last().map_or(0, |last| last.offset + 1));
        let position = InputOffset {
            group: GROUP.to_owned(),
            topic: place.name().to_owned(),
            partition: place.partition,
            offset,
        };
        let applied =
            batch.iter().filter(|record| record.offset >= first_new).map(|record| record.name.clone());
        (
            model.commit(Commit {
                position: Some(position),
                applied: applied.collect(),
                ..Commit::default()
            }),
            model.generation,
        )
    };
    loop {
        sleep(ms(5)).await;
        let model = hold(&world.outbox.model);
        if model.generation != generation || model.replicated >= commits {
            return model.generation == generation;
        }
    }
}
