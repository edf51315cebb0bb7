//! The throughput of producers.

use super::counted;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, OttlaDisk, OttlaOs};
use crate::work::{Load, Work};

pub(super) fn sustained() -> Scenario {
    let mut cases = Vec::new();
    for (size, batch) in [("1 MiB", 1 << 20), ("128 KiB", 128 << 10)] {
        for producers in [1, 3, 50] {
            let name = format!("{size} batches, {}", counted(producers, "producer"));
            let load = Load { batch, producers, in_flight: 4 };
            cases.push(Case::new(name, Work::Sustained(load), &[OttlaDisk, OttlaOs, KafkaCache]));
        }
    }
    let small_batches = Work::Sustained(Load { producers: 50, ..Load::DEFAULT });
    cases.push(Case::new("16 KiB batches, 50 producers", small_batches, &[OttlaDisk]));
    Scenario {
        name: "produce-sustained",
        title: "Large batches under sustained load, while retention deletes",
        method: "Each producer has its own partition and four requests in flight (five with 16 KiB). Retention keeps \
                 4 GiB of the topic and is checked every second, in Ottla and in Apache Kafka. Bytes written are \
                 `write_bytes` of `/proc/PID/io` in the measured time.",
        millis: 60_000,
        rounds: 1,
        cases,
    }
}
