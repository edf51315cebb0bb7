//! The throughput of producers.

use super::{NEAR_SINK, WITH_SINKS, WITHOUT_FLUSH, counted};
use crate::figures::{CPU_PER_GB, CPU_PER_REQUEST, MEGABYTES, WRITTEN};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, KafkaFlush, OttlaDisk, OttlaOs, Sink};
use crate::work::{Load, Work};

fn case(name: &str, load: Load) -> Case {
    Case::new(name, Work::Produce(load), &WITH_SINKS)
}

pub(super) fn small_records() -> Scenario {
    const ONE: &str = "1 producer";
    let load = Load { record: 100, batch: 8 << 10, partitions: 6, ..Load::DEFAULT };
    Scenario {
        name: "produce-small-records",
        title: "Records of 100 bytes in batches of 8 KiB, to 6 partitions",
        cases: vec![case(ONE, load), case("3 producers", Load { producers: 3, ..load })],
        goals: vec![
            Goal::new(MEGABYTES, ONE, OttlaOs).by(KafkaCache).at_least(1.3),
            Goal::new(MEGABYTES, ONE, OttlaDisk).by(KafkaFlush).at_least(5.0),
        ],
        ..Scenario::SHORT
    }
}

pub(super) fn batches() -> Scenario {
    const LARGE: &str = "1 MiB batches, 1 producer";
    const DEFAULT: &str = "16 KiB batches, 1 producer";
    const SINGLE: &str = "1 KiB requests, 64 in flight";
    Scenario {
        name: "produce-batches",
        title: "Records of 1 KiB in batches of 1 MiB, of 16 KiB and of one record, from 1, 3 and 50 producers",
        method: "Each producer has its own partition, and five requests in flight (four with 1 MiB).",
        cases: vec![
            case(LARGE, Load::LARGE),
            case("1 MiB batches, 3 producers", Load::LARGE.times(3)),
            case(DEFAULT, Load::DEFAULT),
            case("16 KiB batches, 3 producers", Load::DEFAULT.times(3)),
            case("16 KiB batches, 50 producers", Load::DEFAULT.times(50)),
            case(SINGLE, Load { in_flight: 64, ..Load::SINGLE }),
        ],
        goals: vec![
            Goal::new(MEGABYTES, DEFAULT, OttlaOs).by(KafkaCache).at_least(1.3),
            Goal::new(MEGABYTES, DEFAULT, OttlaDisk).by(KafkaFlush).at_least(5.0),
            Goal::new(MEGABYTES, LARGE, OttlaDisk).by(Sink).at_least(0.65),
            Goal::new(MEGABYTES, DEFAULT, OttlaDisk).by(Sink).at_least(0.6),
            Goal::new(MEGABYTES, SINGLE, OttlaDisk).by(Sink).at_least(0.5),
            Goal::new(CPU_PER_GB, LARGE, OttlaDisk).by(Sink).at_most(1.0 / NEAR_SINK),
            Goal::new(CPU_PER_REQUEST, SINGLE, OttlaDisk).at_most(10.0),
        ],
        ..Scenario::SHORT
    }
}

pub(super) fn keyed() -> Scenario {
    let load = Load { record: 100, batch: 1024, producers: 4, ..Load::DEFAULT };
    Scenario {
        name: "produce-keyed",
        title: "Small batches for many partitions in each request, as records with keys cause them",
        cases: vec![
            case("100 partitions, 25 in each request", Load { partitions: 100, each: 25, ..load }),
            case("1,000 partitions, 50 in each request", Load { partitions: 1000, each: 50, ..load }),
        ],
        ..Scenario::SHORT
    }
}

pub(super) fn sustained() -> Scenario {
    const SMALL: &str = "16 KiB batches, 50 producers";
    let mut cases = Vec::new();
    let mut goals = Vec::new();
    for (size, batch) in [("1 MiB", 1 << 20), ("128 KiB", 128 << 10)] {
        for producers in [1, 3, 50] {
            let name = format!("{size} batches, {}", counted(producers, "producer"));
            goals.extend([
                Goal::new(MEGABYTES, &name, OttlaDisk).by(Sink).at_least(0.75),
                Goal::new(MEGABYTES, &name, OttlaOs).by(KafkaCache).at_least(1.3),
                Goal::new(MEGABYTES, &name, OttlaDisk).by(KafkaCache).at_least(1.0),
                Goal::new(MEGABYTES, &name, OttlaOs).by(OttlaDisk).at_least(1.0),
                Goal::new(CPU_PER_GB, &name, OttlaDisk).by(Sink).at_most(1.0 / NEAR_SINK),
                Goal::new(WRITTEN, &name, OttlaDisk).at_most(1.15),
            ]);
            let load = Load { batch, ..Load::LARGE }.times(producers);
            cases.push(Case::new(name, Work::Sustained(load), &WITHOUT_FLUSH));
        }
    }
    cases.push(Case::new(SMALL, Work::Sustained(Load::DEFAULT.times(50)), &[OttlaDisk]));
    goals.push(Goal::new(WRITTEN, SMALL, OttlaDisk).at_most(2.1));
    Scenario {
        name: "produce-sustained",
        title: "Large batches for a minute, while retention deletes",
        method: "Each producer has its own partition and four requests in flight (five with 16 KiB). Retention keeps \
                 4 GiB of the topic and is checked every second, in Ottla and in Apache Kafka. Bytes written are \
                 `write_bytes` of `/proc/PID/io` in the measured time.",
        millis: 60_000,
        rounds: 1,
        cases,
        goals,
        ..Scenario::long()
    }
}

pub(super) fn retention() -> Scenario {
    Scenario {
        name: "produce-short-retention",
        title: "Latency and disk space at a steady rate while retention deletes",
        method: "The disk at the end has all files of the broker, its log included. A steady state needs `--seconds 900`.",
        millis: 15_000,
        rounds: 1,
        max_bytes: u64::MAX,
        cases: vec![Case::new("50 MiB a second, 64 MiB kept", Work::Retention, &[OttlaDisk, KafkaCache])],
        ..Scenario::SHORT
    }
}
