//! A member of the pipeline's group. Like Spring Kafka, it rewinds from memory after a failed transaction. It reads the
//! group's offsets only when it gets partitions, or does not know the outcome of a commit.

use super::writers::{commit, start_producer};
use crate::client::Client;
use crate::fetch::Cursor;
use crate::lock::hold;
use crate::member::{Member, committed, instance};
use crate::place::{ConsumedRecord, IN, OUT, Place};
use crate::random::Random;
use crate::txn::{Producer, Trouble};
use crate::world::{World, rest};
use ottla_checker::recovery::WriteOutcome;
use std::sync::Arc;

pub(super) const GROUP: &str = "members";

struct Worker {
    client: Client,
    member: Member,
    /// None while the group's offsets must be read.
    cursor: Option<Cursor>,
}

/// Runs until it is aborted.
pub(super) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    let mut worker = Worker {
        client: Client::new(&world, format!("m{number}r"), random.fork()),
        member: Member::new(GROUP, instance("m", number, &mut random), random.pick(world.plan.protocols)),
        cursor: None,
    };
    loop {
        let mut producer = start_producer(&world, &format!("m{number}"), &mut random).await;
        while worker.operate(&mut producer).await {
            rest(&mut random, 300).await;
        }
    }
}

impl Worker {
    /// Returns false if the producer must be replaced.
    async fn operate(&mut self, producer: &mut Producer) -> bool {
        if self.member.attend(&mut self.client).await || self.cursor.is_none() {
            self.cursor = self.read_offsets().await;
        }
        let Some(cursor) = self.cursor.as_mut().filter(|cursor| !cursor.next.is_empty()) else { return true };
        let before = cursor.next.clone();
        let input = cursor.fetch(&mut self.client, 50).await.unwrap_or_default().given;
        if input.is_empty() {
            return true;
        }
        let offsets = Vec::from_iter(cursor.next.clone());
        let outcome = transform(producer, &mut self.member, &input, &offsets).await;
        match outcome {
            WriteOutcome::Acknowledged(_) => return true,
            WriteOutcome::Failed => cursor.next = before,
            WriteOutcome::Unknown => self.cursor = None,
        }
        false
    }

    async fn read_offsets(&mut self) -> Option<Cursor> {
        let mut cursor = Cursor::new(true, false);
        for &partition in &self.member.dealt {
            let place = Place { topic: IN, partition };
            cursor.next.insert(place, committed(&mut self.client, GROUP, place).await.ok()?.unwrap_or(0));
        }
        Some(cursor)
    }
}

async fn transform(
    producer: &mut Producer,
    member: &mut Member,
    input: &[ConsumedRecord],
    offsets: &[(Place, i64)],
) -> WriteOutcome {
    let world = Arc::clone(&producer.client.world);
    let values = world.fresh_values(input.len() as u64);
    let origins = values.iter().zip(input).map(|(fresh, record)| (fresh.name.clone(), record.name.clone()));
    hold(&world.recoveries).origins.extend(origins);
    let output = Place { topic: OUT, ..input[0].place };
    let steps = match producer.send(&[(output, values.clone())].into()).await {
        Ok(_) => producer.offsets(&member.committer, offsets).await,
        Err(trouble) => Err(trouble),
    };
    if steps == Err(Trouble::Rejoin) {
        member.lose();
    }
    commit(producer, values, steps).await
}
