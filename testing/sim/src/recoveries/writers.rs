//! Producers that write until the faults end. They start again only after an error, or now and then to take a new id.

use crate::client::{Care, Client};
use crate::lock::hold;
use crate::place::{IN, LOG, Place};
use crate::random::Random;
use crate::records::{self, Fresh, Sender};
use crate::sender::request_of;
use crate::txn::{Producer, Trouble};
use crate::world::{World, rest};
use ottla_checker::recovery::{AtomicWrite, WriteOutcome};
use ottla_wire::messages::InitProducerIdRequest;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const RETRY_TIME: Duration = Duration::from_secs(12);
const TRANSACTION_TIMEOUT_MILLIS: u64 = 20_000;

/// An idempotent producer of the pipeline's input.
pub(super) async fn send(world: Arc<World>, number: u64, random: Random) {
    let mut client = Client::new(&world, format!("s{number}"), random);
    while !world.is_calm() {
        rest(&mut client.random, 200).await;
        let Some(id) = new_producer_id(&mut client).await else { continue };
        hold(&world.recoveries).producer_ids.push(id);
        let mut sequences = BTreeMap::new();
        while !world.is_calm() && client.random.per_mille(950) {
            rest(&mut client.random, 400).await;
            let place = any_place(&mut client, IN);
            if !send_batch(&mut client, id, place, sequences.entry(place).or_default()).await {
                break;
            }
        }
    }
}

async fn new_producer_id(client: &mut Client) -> Option<i64> {
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    let settled = client.settle(&request, 4, Care::Strict, Instant::now() + RETRY_TIME).await.ok()?;
    (settled.answer.error_code == 0).then_some(settled.answer.producer_id)
}

/// Returns whether the batch was acknowledged.
async fn send_batch(client: &mut Client, id: i64, place: Place, sequence: &mut i32) -> bool {
    let world = Arc::clone(&client.world);
    let values = world.fresh_values(client.random.within(1..3));
    let sender = Sender { id, epoch: 0, transactional: false };
    let request = request_of(&world, place, records::batch(sender, *sequence, &values, &mut client.random));
    *sequence += values.len() as i32;
    let sent = world.stamp();
    let settled = client.settle(&request, 9, Care::Late, Instant::now() + RETRY_TIME).await;
    let is_acknowledged = settled.is_ok_and(|settled| {
        let mut rows = settled.answer.responses.iter().flat_map(|topic| &topic.partition_responses);
        rows.next().is_some_and(|row| row.error_code == 0)
    });
    let outcome =
        if is_acknowledged { WriteOutcome::Acknowledged(sent..world.stamp()) } else { WriteOutcome::Unknown };
    note(&world, values, outcome);
    is_acknowledged
}

/// A producer of transactions that are slow enough for a backup to fall between their records.
pub(super) async fn transact(world: Arc<World>, number: u64, mut random: Random) {
    let id = format!("t{number}");
    while !world.is_calm() {
        let mut producer = start_producer(&world, &id, &mut random).await;
        while !world.is_calm() {
            let mut values = Vec::new();
            let steps = write_slowly(&mut producer, &mut values).await;
            if !matches!(commit(&mut producer, values, steps).await, WriteOutcome::Acknowledged(_)) {
                break;
            }
        }
    }
    // This aborts what the last producer has left open.
    start_producer(&world, &id, &mut random).await;
}

async fn write_slowly(producer: &mut Producer, values: &mut Vec<Fresh>) -> Result<(), Trouble> {
    for _ in 0..3 {
        let fresh = producer.client.world.fresh_values(1);
        values.extend(fresh.clone());
        let place = any_place(&mut producer.client, LOG);
        producer.send(&[(place, fresh)].into()).await?;
        rest(&mut producer.client.random, 800).await;
    }
    Ok(())
}

/// A new owner of a transactional id, at either transaction version.
pub(super) async fn start_producer(world: &Arc<World>, id: &str, random: &mut Random) -> Producer {
    loop {
        rest(random, 200).await;
        let client = Client::new(world, id.to_owned(), random.fork());
        let mut producer =
            Producer::new(client, id.to_owned(), random.per_mille(500), TRANSACTION_TIMEOUT_MILLIS);
        if producer.start(false).await.is_ok() {
            return producer;
        }
    }
}

/// Commits a transaction if its steps have succeeded, and notes it. After any failure, the producer must be replaced.
pub(super) async fn commit(
    producer: &mut Producer,
    values: Vec<Fresh>,
    steps: Result<(), Trouble>,
) -> WriteOutcome {
    let world = Arc::clone(&producer.client.world);
    let sent = world.stamp();
    let outcome = match steps {
        Err(_) => WriteOutcome::Failed,
        Ok(()) => match producer.end(true).await {
            Ok(()) => WriteOutcome::Acknowledged(sent..world.stamp()),
            Err(Trouble::Doubt | Trouble::Over { doubt: true }) => WriteOutcome::Unknown,
            Err(_) => WriteOutcome::Failed,
        },
    };
    note(&world, values, outcome.clone());
    outcome
}

fn any_place(client: &mut Client, topic: usize) -> Place {
    Place { topic, partition: client.random.within(0..client.world.plan.partitions as u64) as i32 }
}

fn note(world: &World, values: Vec<Fresh>, outcome: WriteOutcome) {
    let values = values.into_iter().map(|fresh| fresh.name).collect();
    hold(&world.recoveries).writes.push(AtomicWrite { values, outcome });
}
