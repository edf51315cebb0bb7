//! The broker's data directory is replaced by earlier backups while its clients keep running (C-51). No client is told,
//! and each continues from what it has in memory for as long as the broker lets it.

pub(crate) mod pipeline;
mod writers;

use crate::client::{Client, LATEST};
use crate::fetch::Cursor;
use crate::lock::hold;
use crate::member::committed;
use crate::order::Order;
use crate::place::{ConsumedRecord, IN, LOG, OUT, Place};
use crate::plan::ms;
use crate::random::Random;
use crate::world::{World, rest};
use crate::{nemesis, registrar};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const ROUNDS: usize = 4;
/// The longest time from the last write until the pipeline has processed everything.
pub(crate) const CATCH_UP_LIMIT: Duration = Duration::from_secs(600);

/// Runs the clients and the recoveries, and notes the final records.
pub(crate) async fn exercise(world: &Arc<World>, random: &mut Random) {
    world.set_calm(false);
    let mut workers = JoinSet::new();
    let mut others = JoinSet::new();
    let reaction = pipeline::Reaction::of_seed(world.plan.seed);
    for number in 0..reaction.workers() {
        workers.spawn(pipeline::run(Arc::clone(world), number, reaction, random.fork()));
    }
    for number in 0..2 {
        others.spawn(writers::send(Arc::clone(world), number, random.fork()));
        others.spawn(writers::transact(Arc::clone(world), number, random.fork()));
    }
    others.spawn(registrar::run(Arc::clone(world), 0, random.fork()));
    let faults = tokio::spawn(nemesis::run(Arc::clone(world), random.fork()));
    for round in 0..ROUNDS {
        rest(random, 6000).await;
        // Otherwise the same backup is restored once more.
        if round == 0 || random.per_mille(600) {
            world.order(Order::BackUp);
        }
        let longest = random.pick(&[100, 1000, 4000]);
        rest(random, longest).await;
        world.order(Order::Restore);
    }
    rest(random, 6000).await;
    faults.abort();
    world.set_calm(true);
    // After a finding, the machine may have ended for good, and the clients would retry forever.
    if timeout(CATCH_UP_LIMIT, others.join_all()).await.is_err() {
        world.find("the producers do not come to an end".to_owned());
    }
    sleep(ms(2 * LATEST)).await;
    let mut client = Client::new(world, "auditor".to_owned(), random.fork());
    if timeout(CATCH_UP_LIMIT, audit(&mut client)).await.is_err() {
        world.find("the pipeline does not catch up".to_owned());
    }
}

/// Waits for the pipeline, and notes the final records.
pub(crate) async fn audit(client: &mut Client) {
    let input = read_all(client, IN).await;
    for place in places(&client.world, IN) {
        let last = input.iter().filter(|record| record.place == place).map(|record| record.offset).max();
        // An offset beyond the end shows as missing output.
        while !committed(client, pipeline::GROUP, place).await.is_ok_and(|next| next > last || last.is_none())
        {
            sleep(ms(500)).await;
        }
    }
    let mut others = read_all(client, OUT).await;
    others.extend(read_all(client, LOG).await);
    let mut history = hold(&client.world.recoveries);
    history.input = input.into_iter().map(|record| record.name).collect();
    history.others = others.into_iter().map(|record| record.name).collect();
}

pub(crate) fn places(world: &World, topic: usize) -> Vec<Place> {
    (0..world.plan.partitions).map(|partition| Place { topic, partition }).collect()
}

/// The committed records of a topic, once no transaction is open in it.
async fn read_all(client: &mut Client, topic: usize) -> Vec<ConsumedRecord> {
    let mut records = Vec::new();
    for place in places(&client.world, topic) {
        let mut cursor = Cursor::new(true, false).at_start([place]);
        loop {
            let fetched = cursor.fetch(client, 100).await.unwrap_or_default();
            records.extend(fetched.given);
            if fetched.ends.first().is_some_and(|(_, high, _)| cursor.next[&place] >= *high) {
                break;
            }
            rest(&mut client.random, 20).await;
        }
    }
    records
}
