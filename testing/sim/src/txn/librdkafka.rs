//! How librdkafka sends the batches of a transaction. It has version 1 of transactions, one batch in each request, and
//! up to five requests in flight.
//!
//! A batch whose connection broke returns to the queue of its partition. An abort purges that queue and keeps the
//! epoch, so the next transaction uses the sequence numbers of that batch again, although the broker may have it or
//! may still receive it. Only a refusal or a timeout makes the producer ask for a new epoch after the abort.

use super::{Batches, Producer, Trouble, landed, offsets_from};
use crate::client::{Care, LATEST, PATIENCE, is_passing};
use crate::place::Place;
use crate::plan::Purge;
use crate::random::Random;
use crate::records::{self, Fresh, Sender};
use crate::world::{count, rest};
use ottla_checker::Value;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::{ErrorCode, Records};
use std::collections::BTreeSet;
use tokio::time::Instant;

/// The newest version of Produce that librdkafka sends.
const VERSION: i16 = 10;
const MAX_IN_FLIGHT: usize = 5;

/// What aborts have left behind in the current epoch.
#[derive(Debug, Default)]
pub(super) struct Purges {
    /// The partitions whose next sequence number a purged batch has carried.
    reused: BTreeSet<Place>,
    pub(super) needs_new_epoch: bool,
}

/// The batches of one partition that are not acknowledged yet.
struct PartitionQueue<'a> {
    place: Place,
    batches: Vec<&'a [Fresh]>,
    /// How many of them were sent without an answer.
    unanswered: usize,
}

/// Random numbers that follow from a value, so that equal values give batches with equal bytes.
fn random_of(values: &[Fresh]) -> Random {
    let name = values.iter().take(1).flat_map(|fresh| fresh.name.bytes());
    Random::new(name.fold(0, |seed: u64, byte| seed.wrapping_mul(257) ^ u64::from(byte)))
}

impl Producer {
    /// Returns the offset of each value. After [`Trouble::Abort`] the caller aborts.
    pub(super) async fn send_as_librdkafka(
        &mut self,
        batches: &Batches,
    ) -> Result<Vec<(Value, i64)>, Trouble> {
        self.begun.get_or_insert_with(Instant::now);
        // The library gives a request to the coordinator up only by failing the producer.
        let added = self.add_partitions(batches.keys().copied().collect()).await;
        added.map_err(
            |trouble| if trouble == Trouble::Doubt { Trouble::Over { doubt: false } } else { trouble },
        )?;
        let mut offsets = Vec::new();
        for (place, values) in batches {
            if self.purges().reused.contains(place) && self.client.random.per_mille(500) {
                // The purged batch may arrive meanwhile, and the broker may restart.
                rest(&mut self.client.random, 2 * LATEST).await;
            }
            let batches = values.chunks(random_of(values).pick(&[1, 2, 3])).collect();
            self.flush(PartitionQueue { place: *place, batches, unanswered: 0 }, &mut offsets).await?;
        }
        Ok(offsets)
    }

    fn purges(&mut self) -> &mut Purges {
        self.purges.get_or_insert_default()
    }

    /// Sends a queue until it is empty, or until the application aborts.
    async fn flush(
        &mut self,
        mut queue: PartitionQueue<'_>,
        offsets: &mut Vec<(Value, i64)>,
    ) -> Result<(), Trouble> {
        let until = self.until();
        loop {
            self.attempt(&mut queue, offsets).await?;
            if queue.batches.is_empty() {
                return Ok(());
            }
            let world = &self.client.world;
            let may_purge = queue.unanswered == 1
                || (queue.unanswered > 1 && world.plan.librdkafka == Some(Purge::SeveralBatches));
            if may_purge && !world.is_calm() && self.client.random.per_mille(700) {
                world.say(format_args!("{} purges {} unanswered", self.client.name, queue.unanswered));
                count(&world.figures.purges);
                self.purges().reused.insert(queue.place);
                return Err(Trouble::Abort);
            }
            if Instant::now() >= until {
                self.purges().needs_new_epoch = true;
                return Err(Trouble::Abort);
            }
            rest(&mut self.client.random, 150).await;
        }
    }

    /// Sends the first batches of the queue once, and removes those that are acknowledged.
    async fn attempt(
        &mut self,
        queue: &mut PartitionQueue<'_>,
        offsets: &mut Vec<(Value, i64)>,
    ) -> Result<(), Trouble> {
        let requests = self.requests(queue);
        let posted = self.client.post_all(&requests, VERSION, Care::Late).await;
        if posted.is_ok() || posted.is_err_and(|lost| lost.doubt) {
            queue.unanswered = queue.unanswered.max(requests.len());
        }
        let mut failure = None;
        for _ in requests.iter().filter(|_| posted.is_ok()) {
            let Ok(answer) = self.client.receive::<ProduceRequest>(VERSION, PATIENCE).await else { break };
            let row = landed(&self.client.world, &answer, queue.place);
            match row.map(|row| (ErrorCode(row.error_code), row.base_offset)) {
                // The answers behind a failure are only drained.
                _ if failure.is_some() => {}
                Some((ErrorCode::NONE, base)) => {
                    let values = queue.batches.remove(0);
                    queue.unanswered -= 1;
                    offsets.extend(offsets_from(base, values));
                    *self.sequences.entry(queue.place).or_default() += values.len() as i32;
                    self.purges().reused.remove(&queue.place);
                }
                row => failure = Some(row.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |(code, _)| code)),
            }
        }
        failure.filter(|code| !is_passing(*code)).map_or(Ok(()), |code| Err(self.refusal(code, queue.place)))
    }

    /// A sequence number may be refused only if a purged batch has carried it. So a true retry must succeed.
    fn refusal(&mut self, code: ErrorCode, place: Place) -> Trouble {
        self.purges().needs_new_epoch = true;
        let is_about_sequence =
            matches!(code, ErrorCode::UNKNOWN_PRODUCER_ID | ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
        let has_several = self.client.world.plan.librdkafka == Some(Purge::SeveralBatches);
        if !(is_about_sequence && (has_several || self.purges().reused.contains(&place))) {
            return self.trouble(code, false, "Produce");
        }
        let world = &self.client.world;
        world.say(format_args!("{}: Produce is answered {}", self.client.name, code.name()));
        if code == ErrorCode::UNKNOWN_PRODUCER_ID {
            count(&world.figures.false_duplicates);
        }
        Trouble::Abort
    }

    fn requests(&self, queue: &PartitionQueue<'_>) -> Vec<ProduceRequest> {
        let sender = Sender { id: self.producer, epoch: self.epoch, transactional: true };
        let mut sequence = self.sequences.get(&queue.place).copied().unwrap_or(0);
        let request = |values: &&[Fresh]| {
            let batch = records::batch(sender, sequence, values, &mut random_of(values));
            sequence += values.len() as i32;
            let partition = PartitionProduceData {
                index: queue.place.partition,
                records: Some(Records::from(batch)),
                ..Default::default()
            };
            let name = queue.place.name().into();
            ProduceRequest {
                transactional_id: Some(self.id.as_str().into()),
                acks: -1,
                timeout_ms: 5000,
                topic_data: vec![TopicProduceData {
                    name,
                    partition_data: vec![partition],
                    ..Default::default()
                }],
                ..Default::default()
            }
        };
        queue.batches.iter().take(MAX_IN_FLIGHT).map(request).collect()
    }
}
