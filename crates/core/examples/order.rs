//! Measures the work of the state machine for each produced batch, on one core and without I/O:
//! `cargo run --release -p ottla-core --example order`.
//!
//! Each request has a batch for 16 random partitions, and each partition has one idempotent producer.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "a benchmark reads the clock and prints"
)]

use ottla_core::catalog::{CreateTopics, NewTopic, TopicRef};
use ottla_core::config::Settings;
use ottla_core::partitions::{Produce, ProduceBatch};
use ottla_core::transactions::TransactionCheck;
use ottla_core::{Command, Effect, Effects, Input, RecordPosition, Shard, Ticket, TicketId};
use ottla_types::record::LogRecord;
use ottla_types::{BatchSummary, LogPosition, Millis, ProducerEpoch, ProducerId, TimestampType, TopicId};
use std::time::{Duration, Instant};

const NOW: Millis = Millis(1_700_000_000_000);
const REQUESTS: usize = 30_000;
const BATCHES_PER_REQUEST: usize = 16;
/// The log becomes durable after this many requests.
const REQUESTS_PER_GROUP: usize = 64;
const PARTITIONS_PER_TOPIC: usize = 100;
const BATCH_BYTES: u32 = 1000;

struct Node {
    shard: Shard,
    end: u64,
    effects: Effects,
}

impl Node {
    fn new() -> Node {
        Node { shard: Shard::new(Settings::default()), end: 0, effects: Effects::default() }
    }

    fn apply(&mut self, record: &LogRecord) {
        self.shard.apply(
            RecordPosition { position: LogPosition(self.end), payload: LogPosition(self.end) },
            record,
        );
        self.end += u64::from(BATCH_BYTES);
    }

    fn step(&mut self, input: Input, log: &mut Vec<LogRecord>) {
        let mut effects = std::mem::take(&mut self.effects);
        self.shard.step(NOW, input, &mut effects);
        for effect in effects.drain() {
            if let Effect::Append(record) = effect {
                self.apply(&record);
                log.push(record);
            }
        }
        self.effects = effects;
    }

    fn make_durable(&mut self) {
        self.step(Input::Durable(LogPosition(self.end)), &mut Vec::new());
    }
}

fn input(command: impl Command) -> Input {
    command.into_input(Ticket::new(TicketId(0)))
}

fn topic_id(number: usize) -> TopicId {
    TopicId((number as u128 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_be_bytes())
}

fn create(number: usize) -> Input {
    let (name, partitions, (assignments, configs)) =
        (format!("topic-{number}"), PARTITIONS_PER_TOPIC as i32, Default::default());
    let topic =
        NewTopic { name, id: topic_id(number), partitions, replication_factor: 1, assignments, configs };
    input(CreateTopics { topics: vec![topic], validate_only: false })
}

fn batch(index: usize, sequence: &mut i32) -> ProduceBatch {
    let summary = BatchSummary {
        size: BATCH_BYTES,
        last_offset_delta: 0,
        record_count: 1,
        base_timestamp: NOW,
        max_timestamp: NOW,
        timestamp_type: TimestampType::CreateTime,
        producer_id: ProducerId(1),
        producer_epoch: ProducerEpoch(0),
        base_sequence: std::mem::replace(sequence, *sequence + 1),
        transactional: false,
        control: false,
    };
    let topic = TopicRef::Id(topic_id(index / PARTITIONS_PER_TOPIC));
    let partition = (index % PARTITIONS_PER_TOPIC) as i32;
    ProduceBatch {
        topic,
        partition,
        keyless: false,
        earliest: NOW,
        stamped: false,
        summary,
        payload: Default::default(),
        address: None,
    }
}

/// Nanoseconds for each batch on the leader and on a replica.
fn measure(partitions: usize) -> [u128; 2] {
    let mut leader = Node::new();
    let mut replica = Node::new();
    let mut log = Vec::new();
    (0..partitions / PARTITIONS_PER_TOPIC).for_each(|number| leader.step(create(number), &mut log));
    log.drain(..).for_each(|record| replica.apply(&record));
    let mut sequences = vec![0; partitions];
    let mut random = 1_u64;
    let mut times = [Duration::ZERO; 2];
    let mut batches = 0;
    let mut request = || {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let indexes =
            (0..BATCHES_PER_REQUEST).map(|step| ((random >> 33) as usize + step * 7919) % partitions);
        let batches = indexes.map(|index| batch(index, &mut sequences[index])).collect();
        input(Produce { transactional_id: None, check: TransactionCheck::Add, is_internal: false, batches })
    };
    for _ in 0..REQUESTS / REQUESTS_PER_GROUP {
        let group: Vec<_> = (0..REQUESTS_PER_GROUP).map(|_| request()).collect();
        let begun = Instant::now();
        group.into_iter().for_each(|request| leader.step(request, &mut log));
        leader.make_durable();
        let led = Instant::now();
        batches += log.len() as u128;
        log.drain(..).for_each(|record| replica.apply(&record));
        replica.make_durable();
        times = [times[0] + (led - begun), times[1] + led.elapsed()];
    }
    assert_eq!(batches as usize, REQUESTS / REQUESTS_PER_GROUP * REQUESTS_PER_GROUP * BATCHES_PER_REQUEST);
    times.map(|time| time.as_nanos() / batches)
}

fn main() {
    println!("partitions  leader, ns  replica, ns   (medians of 5)");
    for partitions in [100, 1000, 10_000, 100_000] {
        let (mut leader, mut replica): (Vec<_>, Vec<_>) = (0..5).map(|_| measure(partitions).into()).unzip();
        leader.sort_unstable();
        replica.sort_unstable();
        println!("{partitions:>10}  {:>10}  {:>11}", leader[2], replica[2]);
    }
}
