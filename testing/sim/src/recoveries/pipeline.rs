//! A member of the pipeline's group. It reads the group's offsets only when it gets partitions, or does not know the
//! outcome of a commit.

use super::writers::{commit, start_producer};
use crate::client::Client;
use crate::fetch::Cursor;
use crate::lock::hold;
use crate::member::{Committer, Member, committed, instance};
use crate::place::{ConsumedRecord, IN, OUT, Place};
use crate::random::Random;
use crate::txn::{Producer, ends_generation};
use crate::world::{World, count, rest};
use ottla_checker::recovery::WriteOutcome;
use ottla_wire::ErrorCode;
use std::sync::Arc;

pub(super) const GROUP: &str = "members";

/// What a worker does when a transaction fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// Like Spring Kafka at first, it rewinds from memory.
    Repeat,
    /// It continues with the next record if a recovery is the cause, so only the broker can save the input (T-311).
    Skip,
    /// The same, and like Micronaut, it doesn't name its member in a transaction (T-312).
    SkipAnonymously,
}

impl Reaction {
    pub(crate) fn of_seed(seed: u64) -> Reaction {
        [Reaction::Repeat, Reaction::Skip, Reaction::SkipAnonymously][(seed % 3) as usize]
    }

    /// Nothing fences an anonymous worker whose session has expired, so it must be the only one.
    pub(crate) fn workers(self) -> u64 {
        if self == Reaction::SkipAnonymously { 1 } else { 2 }
    }
}

struct Worker {
    reaction: Reaction,
    client: Client,
    member: Member,
    /// None while the group's offsets must be read.
    cursor: Option<Cursor>,
}

/// Runs until it is aborted.
pub(crate) async fn run(world: Arc<World>, number: u64, reaction: Reaction, mut random: Random) {
    let mut worker = Worker {
        reaction,
        client: Client::new(&world, format!("m{number}r"), random.fork()),
        member: Member::new(GROUP, instance("m", number, &mut random), random.pick(world.plan.protocols)),
        cursor: None,
    };
    loop {
        let mut producer = start_producer(&world, &format!("pipeline-{number}"), &mut random).await;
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
        if self.reaction != Reaction::Repeat {
            return self.copy_one_by_one(producer, &input).await;
        }
        let offsets = Vec::from_iter(cursor.next.clone());
        let outcome = transform(producer, &self.member.committer, &input, &offsets).await;
        if producer.last_error.is_some_and(ends_generation) {
            self.member.lose();
        }
        match outcome {
            WriteOutcome::Acknowledged(_) => return true,
            WriteOutcome::Failed => cursor.next = before,
            WriteOutcome::Unknown => self.cursor = None,
        }
        false
    }

    /// Returns false if the producer must be replaced.
    async fn copy_one_by_one(&mut self, producer: &mut Producer, input: &[ConsumedRecord]) -> bool {
        let committer = match self.reaction {
            Reaction::SkipAnonymously => Committer::outside(GROUP),
            Reaction::Repeat | Reaction::Skip => self.member.committer.clone(),
        };
        for record in input {
            let offsets = [(record.place, record.offset + 1)];
            let outcome = transform(producer, &committer, std::slice::from_ref(record), &offsets).await;
            if matches!(outcome, WriteOutcome::Acknowledged(_)) {
                continue;
            }
            let skips = match producer.last_error.take() {
                Some(ErrorCode::INVALID_PRODUCER_ID_MAPPING) => true,
                // Unlike a real consumer, this one sends no heartbeats while it works, so the cause may be its own
                // expiry. As in Kafka, a classic group forgets that if the broker restarts before the next generation.
                Some(ErrorCode::UNKNOWN_MEMBER_ID) => !self.member.is_overdue(),
                _ => false,
            };
            if !skips || producer.start(true).await.is_err() {
                self.cursor = None;
                return false;
            }
            count(&self.client.world.figures.skipped_records);
        }
        true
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
    committer: &Committer,
    input: &[ConsumedRecord],
    offsets: &[(Place, i64)],
) -> WriteOutcome {
    let world = Arc::clone(&producer.client.world);
    let values = world.fresh_values(input.len() as u64);
    let origins = values.iter().zip(input).map(|(fresh, record)| (fresh.name.clone(), record.name.clone()));
    hold(&world.recoveries).origins.extend(origins);
    let output = Place { topic: OUT, ..input[0].place };
    let steps = match producer.send(&[(output, values.clone())].into()).await {
        Ok(_) => producer.offsets(committer, offsets).await,
        Err(trouble) => Err(trouble),
    };
    commit(producer, values, steps).await
}
