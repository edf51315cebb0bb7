//! The throughput of consumers.

use super::NEAR_SINK;
use crate::figures::{CPU_PER_GB, MEGABYTES, READ_BY_SCAN};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, OttlaDisk, SinkDiscard};
use crate::work::Work;

const RECENT: &str = "8 MiB that were just written";
const CACHED: &str = "256 MiB from the page cache";

fn cached(mebibytes: u64, consumers: u32) -> Work {
    Work::Fetch { mebibytes, consumers }
}

pub(super) fn consumers() -> Scenario {
    const SHARED: &str = "100 consumers of the same 32 MiB";
    let sides = [OttlaDisk, KafkaCache, SinkDiscard];
    let goals = [RECENT, CACHED, SHARED].map(|case| {
        [
            Goal::new(MEGABYTES, case, OttlaDisk).by(SinkDiscard).at_least(NEAR_SINK),
            Goal::new(CPU_PER_GB, case, OttlaDisk).by(SinkDiscard).at_most(1.0 / NEAR_SINK),
            Goal::new(MEGABYTES, case, OttlaDisk).by(KafkaCache),
            Goal::new(CPU_PER_GB, case, OttlaDisk).by(KafkaCache),
        ]
    });
    Scenario {
        name: "fetch-consumers",
        title: "Rate and CPU of one consumer and of 100, compared with the limit and with Apache Kafka",
        method: "A consumer fetches at most 1 MiB at a time, compares every checksum, and begins again at the end. \
                 The sink sends one prepared response repeatedly, so it shows the limit.",
        cases: vec![
            Case::warm_up(cached(8, 1), &[KafkaCache], 3000),
            Case::new(RECENT, cached(8, 1), &sides),
            Case { warm_millis: 1000, ..Case::new(CACHED, cached(256, 1), &sides) },
            Case { warm_millis: 1000, ..Case::new(SHARED, cached(32, 100), &sides) },
        ],
        goals: goals.concat(),
        ..Scenario::long()
    }
}

pub(super) fn large_batches() -> Scenario {
    const CASE: &str = "1 MiB batches of 3 producers";
    const LIMIT: &str = "one consumer of the sink";
    Scenario {
        name: "fetch-large-batches",
        title: "Large batches from the disk, compared with the sink and a raw scan",
        method: "The producers write twice `--megabytes`. When the broker has stopped writing, its files are dropped \
                 from the page cache, and one consumer reads all three partitions. The raw scan reads a file of the \
                 same size in pieces of 1 MiB with direct I/O. The sink sends 1 MiB from memory repeatedly.",
        cases: vec![
            Case::new(CASE, Work::Readback, &[OttlaDisk]),
            Case::new(LIMIT, cached(8, 1), &[SinkDiscard]),
        ],
        goals: vec![
            Goal::new(MEGABYTES, CASE, OttlaDisk).by_case(LIMIT, SinkDiscard).at_least(0.8),
            Goal::new(READ_BY_SCAN, CASE, OttlaDisk),
        ],
        ..Scenario::long()
    }
}
