//! The latency of producers. A load at a fixed rate sends each request when it is due, whether earlier ones were
//! answered or not, and its latency counts from then.

use super::{BROKERS, NEAR_SINK};
use crate::figures::POOLED_P99;
use crate::goal::Goal;
use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{self, KafkaCache, KafkaFlush, OttlaDisk, OttlaOs, Sink, SinkDiscard};
use crate::work::{Background, Load, Rate, Work};

const FULL_SPEED: &str = "16 KiB batches, full speed";
const TENTH_SYNCED: &str = "a tenth of Kafka's rate, synced";
const TENTH_CACHED: &str = "a tenth of Kafka's rate, page cache";
const BACKLOG: &str = "while a backlog is read";
const REWRITE: &str = "while all is rewritten";
const SNAPSHOTS: &str = "while snapshots are written";

fn tenth_of(side: Side) -> Rate {
    Rate { parts: 10, case: FULL_SPEED, side }
}

fn paced(rate: Rate) -> Work {
    Work::Paced { load: Load::PACED, rate }
}

pub(super) fn tail() -> Scenario {
    let during = |name: &str, background, partitions| {
        let load = Load { partitions, ..Load::PACED };
        let sides = [Sink, OttlaDisk, SinkDiscard, OttlaOs, KafkaCache];
        Case::new(name, Work::During { load, rate: tenth_of(KafkaCache), background }, &sides)
    };
    let full_speed = Case::new(FULL_SPEED, Work::Produce(Load::DEFAULT), &[KafkaFlush, KafkaCache]);
    let cases = vec![
        Case { schedule: Schedule::Calibration { millis: 2000 }, ..full_speed },
        Case::new(TENTH_SYNCED, paced(tenth_of(KafkaFlush)), &[Sink, OttlaDisk, KafkaFlush]),
        Case::new(TENTH_CACHED, paced(tenth_of(KafkaCache)), &[SinkDiscard, OttlaOs, KafkaCache]),
        during(BACKLOG, Background::Backlog, 1),
        Case {
            properties: &[("ottla.tail.max.batches", "2000")],
            ..during(REWRITE, Background::Rewrite, 100)
        },
        Case {
            properties: &[("ottla.snapshot.bytes", "4194304")],
            ..during(SNAPSHOTS, Background::Snapshots, 1)
        },
        during("while a topic is compacted and deleted", Background::Compaction, 1),
    ];
    let mut goals = Vec::new();
    for case in &cases[1..] {
        let synced = Goal::new(POOLED_P99, &case.name, OttlaDisk);
        let cached = Goal::new(POOLED_P99, &case.name, OttlaOs);
        if case.sides.contains(&KafkaFlush) {
            goals.extend([synced.clone().by(Sink).at_most(1.0 / NEAR_SINK), synced.by(KafkaFlush)]);
        } else if case.sides.contains(&Sink) {
            goals.push(synced.by(Sink).at_most(2.0));
        }
        if case.sides.contains(&KafkaCache) {
            goals.extend([cached.clone().by(SinkDiscard).at_most(1.0 / NEAR_SINK), cached.by(KafkaCache)]);
        }
    }
    Scenario {
        name: "latency-tail",
        title: "The p99 at a tenth of the rate of Apache Kafka, alone and during background work",
        method: TAIL_METHOD,
        millis: 20_000,
        rounds: 5,
        cases,
        goals,
        ..Scenario::long()
    }
}

const TAIL_METHOD: &str = "Batches of 16 KiB arrive at a tenth of Kafka's rate at full speed; during background work, \
    at a tenth of its rate from the page cache. A goal compares the p99 of the requests of all rounds together.\n\n\
    - Backlog: a consumer reads 256 MiB from the disk repeatedly. Next to the sink, a thread reads a file.\n\
    - Rewriting: the load goes to 100 partitions, and Ottla's tail may have 2,000 batches. Next to the sink, a thread \
      writes, syncs and reads a file of 8 MiB for each 8 MiB of load. Kafka has no such work.\n\
    - Snapshots: Ottla has 10,000 more partitions, and begins a snapshot after each 4 MiB. Next to the sink, the file \
      has 1 MiB for each 4 MiB of load. Kafka has no such work.\n\
    - Compaction: once in each measurement, a topic with 1,000,000 records of 100 bytes and 500,000 keys is \
      compacted, and deleted when nine tenths are done. Next to the sink, the file has 56 MiB.";

pub(super) fn end_to_end() -> Scenario {
    Scenario {
        name: "latency-end-to-end",
        title: "One record at a time, from the producer to a consumer that waits",
        method: "A record of 1 KiB is sent, and the latency ends when the consumer has it. Then the next one is sent.",
        cases: vec![Case::new("end to end", Work::EndToEnd, &BROKERS)],
        ..Scenario::SHORT
    }
}
