//! A transactional producer whose application often sends the records of an aborted transaction again, byte for byte.
//!
//! A history allows one write of each value. So a value counts as written by the last transaction that sent it: it
//! must be visible exactly once if that one commits, and never if it aborts.

use crate::client::Client;
use crate::place::{LOG, Place};
use crate::random::Random;
use crate::transactor::{Habit, finish};
use crate::txn::{Batches, Producer, Trouble};
use crate::world::{World, rest};
use ottla_checker::{Kind, OpId, Process};
use std::sync::Arc;

/// Performs its operations in one life after the other.
pub(crate) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    let habit = Habit { timeout: 30_000, ..Habit::new(format!("repeater-{number}"), &mut random) };
    let mut left = 2 * world.plan.crew.ops;
    let mut life = 0;
    while left > 0 {
        life += 1;
        left -= 1;
        let name = format!("p{number}.{life}");
        let process = world.history().process(&name);
        let mut producer = habit.producer(Client::new(&world, name, random.fork()));
        let mut result = producer.start(false).await.map(|()| None);
        while let (Ok(repeated), 1..) = (result, left) {
            left -= 1;
            rest(&mut random, 100).await;
            result = operate(&mut producer, process, repeated).await;
        }
    }
}

/// One transaction. Returns its records if the next one sends them again. An error ends this producer.
async fn operate(
    producer: &mut Producer,
    process: Process,
    repeated: Option<Batches>,
) -> Result<Option<Batches>, Trouble> {
    let world = Arc::clone(&producer.client.world);
    let batches = repeated.unwrap_or_else(|| fresh_batches(&world, &mut producer.client.random));
    let op = world.history().begin(process, Kind::Txn, world.stamp());
    let sent = producer.send(&batches).await;
    let repeats = sent.is_err() && producer.client.random.per_mille(400);
    if !repeats {
        note_writes(&world, op, &batches);
        sent.iter().flatten().for_each(|(value, offset)| world.history().ack(op, *value, *offset));
    }
    let commit = producer.client.random.per_mille(900);
    finish(producer, op, sent.map(drop), commit).await?;
    Ok(repeats.then_some(batches))
}

fn fresh_batches(world: &World, random: &mut Random) -> Batches {
    let place = Place { topic: LOG, partition: random.within(0..world.plan.partitions as u64) as i32 };
    Batches::from([(place, world.fresh_values(random.pick(&[1, 1, 1, 2])))])
}

fn note_writes(world: &World, op: OpId, batches: &Batches) {
    for (place, values) in batches {
        let key = world.key(*place);
        values.iter().for_each(|fresh| world.history().write(op, key, fresh.value));
    }
}
