//! The latency of producers. A load at a fixed rate sends each request when it is due, whether earlier ones were
//! answered or not, and its latency counts from then.

use super::{BROKERS, LOCAL_BROKERS, NEAR_SINK, WITH_SINKS, WITHOUT_FLUSH, counted, overview};
use crate::figures::{MEGABYTES, P50, P99, POOLED_P99, TRANSACTIONS};
use crate::goal::Goal;
use crate::scenario::{Case, Horizontal, Plot, Scenario, Schedule};
use crate::sides::Side::{
    self, KafkaCache, KafkaFlush, OttlaDisk, OttlaOs, OttlaRewrites, OttlaSnapshots, Sink, SinkDiscard,
    SinkTransactions,
};
use crate::work::{Background, Load, Rate, Transactions, Work};

const UNLOADED: &str = "1 KiB, one request at a time";
const FULL_SPEED: &str = "16 KiB batches, full speed";
const TENTH_SYNCED: &str = "a tenth of Kafka's rate, synced";
const TENTH_CACHED: &str = "a tenth of Kafka's rate, page cache";
const BACKLOG: &str = "while a backlog is read";
const REWRITE: &str = "while all is rewritten";
const SNAPSHOTS: &str = "while snapshots are written";

fn tenth_of(side: Side) -> Rate {
    Rate::PartOf { parts: 10, case: FULL_SPEED, side }
}

fn paced(rate: Rate) -> Work {
    Work::Paced { load: Load::PACED, rate, consumers: 0 }
}

pub(super) fn idle() -> Scenario {
    let mut cases = vec![Case::new(UNLOADED, Work::Produce(Load::SINGLE), &[Sink, OttlaDisk])];
    let mut goals = vec![
        Goal::new(P50, UNLOADED, OttlaDisk).by(Sink).at_most(1.15),
        Goal::new(P99, UNLOADED, OttlaDisk).by(Sink).at_most(2.0),
    ];
    for producers in [1, 16] {
        let name = format!("transactions, {}", counted(producers, "producer"));
        goals.push(Goal::new(TRANSACTIONS, &name, OttlaDisk).by(SinkTransactions).at_least(0.85));
        let work = Work::Transactions(Transactions { client: None, version: 2, producers, records: 1 });
        cases.push(Case::new(name, work, &[SinkTransactions, OttlaDisk]));
    }
    Scenario {
        name: "latency-idle",
        title: "Single requests and transactions on an idle log, compared with the limit",
        method: "A transaction has one record and one offset, in raw frames of version 2. Its limit is a sink that \
                 syncs each of the three requests.",
        cases,
        goals,
        ..Scenario::long()
    }
}

pub(super) fn low_load() -> Scenario {
    Scenario {
        name: "latency-low-load",
        title: "One request at a time, and a tenth of the rate of Apache Kafka",
        method: "The rate is a tenth of what Apache Kafka reaches at full speed, so that both brokers can keep up. \
                 The latency counts from when a request is due.",
        cases: vec![
            Case::new(UNLOADED, Work::Produce(Load::SINGLE), &WITH_SINKS),
            Case::new(FULL_SPEED, Work::Produce(Load::DEFAULT), &BROKERS),
            Case::new(TENTH_SYNCED, paced(tenth_of(KafkaFlush)), &[Sink, OttlaDisk, KafkaFlush]),
            Case::new(TENTH_CACHED, paced(tenth_of(KafkaCache)), &[SinkDiscard, OttlaOs, KafkaCache]),
        ],
        goals: vec![
            Goal::new(P50, UNLOADED, OttlaDisk).by(Sink).at_most(1.5),
            Goal::new(P99, UNLOADED, OttlaDisk).by(Sink).at_most(2.0),
            Goal::new(P99, TENTH_SYNCED, OttlaDisk).by(KafkaFlush),
            Goal::new(P99, TENTH_SYNCED, OttlaDisk).by(Sink).at_most(1.0 / NEAR_SINK),
            Goal::new(P99, TENTH_CACHED, OttlaOs).by(KafkaCache),
            Goal::new(P99, TENTH_CACHED, OttlaOs).by(SinkDiscard).at_most(1.0 / NEAR_SINK),
        ],
        ..Scenario::SHORT
    }
}

pub(super) fn by_rate() -> Scenario {
    let load = Load { producers: 4, partitions: 100, ..Load::PACED };
    let cases = [1, 4, 16, 32, 64, 128, 256, 512].map(|megabytes| {
        let work = Work::Paced { load, rate: Rate::Megabytes(megabytes), consumers: 4 };
        Case::new(format!("{megabytes} MB/s"), work, &WITH_SINKS)
    });
    let plot = |file, title, sides| Plot {
        file,
        title,
        horizontal: Horizontal::Figure(MEGABYTES),
        figures: &[P99, P50],
        sides,
    };
    Scenario {
        name: "latency-by-rate",
        title: "100 partitions, 4 producers and 4 consumers at rising rates",
        method: "Batches of 16 KiB go to one partition after the other, and four consumers follow (the sinks have \
                 none). The latency counts from when a request is due. A side that answers less than nine tenths in \
                 time is not measured at higher rates.",
        skips_overloaded: true,
        cases: cases.into(),
        plots: vec![
            plot("latency-synced.svg", "Synced: produce latency by rate", &[OttlaDisk, KafkaFlush, Sink]),
            plot(
                "latency-page-cache.svg",
                "From the page cache: produce latency by rate",
                &[OttlaOs, KafkaCache, SinkDiscard],
            ),
        ],
        ..Scenario::SHORT
    }
}

pub(super) fn under_load() -> Scenario {
    let cases = [4, 16, 64, 256].map(|megabytes| {
        let work = Work::Paced { load: Load::PACED.times(3), rate: Rate::Megabytes(megabytes), consumers: 0 };
        Case::new(format!("{megabytes} MB/s"), work, &LOCAL_BROKERS)
    });
    Scenario {
        name: "latency-under-load",
        title: "A plot of the p99 of Ottla, Apache Kafka and kfake by rate",
        method: "Three producers send batches of 16 KiB at a fixed rate. The latency counts from when a request is due.",
        cases: cases.into(),
        plots: vec![Plot {
            file: "latency-under-load.svg",
            title: "Produce: p99 of the latency by rate",
            horizontal: Horizontal::Figure(MEGABYTES),
            figures: &[P99],
            sides: &LOCAL_BROKERS,
        }],
        ..overview()
    }
}

pub(super) fn busy_broker() -> Scenario {
    const ALONE: &str = "without other work";
    let rate = Rate::PartOf { parts: 3, case: FULL_SPEED, side: Sink };
    let backlog = Work::During { load: Load::PACED, rate, background: Background::Backlog };
    let slowdown = |side| Goal::new(P99, BACKLOG, side).by_case(ALONE, side);
    Scenario {
        name: "latency-busy-broker",
        title: "The p99 at a third of the limit during other work, compared with the p99 without it",
        method: "Batches of 16 KiB arrive at a third of the rate that the synced sink reaches with five in flight. \
                 The backlog is 256 MiB of another topic, which a consumer reads from the disk repeatedly at full \
                 speed. Next to the sink a thread reads a file, which shows what the disk itself does.",
        rounds: 6,
        cases: vec![
            Case::new(FULL_SPEED, Work::Produce(Load::DEFAULT), &[Sink]),
            Case::new(ALONE, paced(rate), &WITHOUT_FLUSH),
            Case::new(BACKLOG, backlog, &WITHOUT_FLUSH),
            Case::new(REWRITE, paced(rate), &[OttlaRewrites]),
            Case::new(SNAPSHOTS, paced(rate), &[OttlaSnapshots]),
        ],
        goals: vec![
            slowdown(OttlaDisk).at_most(2.0),
            slowdown(Sink),
            slowdown(OttlaOs),
            slowdown(KafkaCache),
            Goal::new(P99, REWRITE, OttlaRewrites).by_case(ALONE, OttlaDisk).at_most(2.0),
            Goal::new(P99, SNAPSHOTS, OttlaSnapshots).by_case(ALONE, OttlaDisk).at_most(2.0),
        ],
        ..Scenario::SHORT
    }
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
