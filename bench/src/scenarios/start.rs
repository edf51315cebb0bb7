//! The time and the memory of a start.

use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{KafkaCache, Kfake, OttlaDisk, OttlaMemory};
use crate::work::{Start, Work};

pub(super) fn start() -> Scenario {
    let sides = [OttlaDisk, OttlaMemory, Kfake, KafkaCache];
    let case = Case::new("first record", Work::Start(Start::FirstRecord), &sides);
    Scenario {
        name: "start",
        title: "From exec to the first acknowledged record, idle memory, size of the program",
        method: "The client connects as soon as the port is open, requests Metadata of a new topic, and produces one \
                 record. The memory is read one second later. The program of Apache Kafka is its jars, without a \
                 Java runtime. Apache Kafka starts in every third round.",
        millis: 0,
        rounds: 9,
        cases: vec![Case { schedule: Schedule::KafkaEveryThirdRound, ..case }],
    }
}

pub(super) fn restart() -> Scenario {
    Scenario {
        name: "restart",
        title: "From exec to the first answer: without data, with many partitions, and with a full tail",
        method: "The client sends ApiVersions as soon as the port is open. The memory is read one second later. \
                 For the start with a tail no snapshot is written, so all of it is replayed; by default a start \
                 replays at most 256 MiB. Right before that start, the raw scan reads the same segments in pieces \
                 of 1 MiB with direct I/O.",
        millis: 0,
        rounds: 9,
        cases: vec![
            Case::new("no data", Work::Start(Start::Empty), &[OttlaDisk]),
            Case::new("10,000 partitions, after kill -9", Work::Start(Start::Partitions), &[OttlaDisk]),
            Case::new("500 MiB of tail, after kill -9", Work::Start(Start::FullTail), &[OttlaDisk]),
        ],
    }
}
