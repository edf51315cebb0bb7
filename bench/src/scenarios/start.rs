//! The time and the memory of a start.

use crate::figures::{RESIDENT, START, START_BY_SCAN};
use crate::goal::Goal;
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
        rounds: 9,
        cases: vec![Case { schedule: Schedule::KafkaEveryThirdRound, ..case }],
        ..Scenario::SHORT
    }
}

pub(super) fn restart() -> Scenario {
    const EMPTY: &str = "no data";
    const PARTITIONS: &str = "10,000 partitions, after kill -9";
    const TAIL: &str = "500 MiB of tail, after kill -9";
    Scenario {
        name: "restart",
        title: "From exec to the first answer: without data, with many partitions, and with a full tail",
        method: "The client sends ApiVersions as soon as the port is open. The memory is read one second later. \
                 For the start with a tail no snapshot is written, so all of it is replayed; by default a start \
                 replays at most 256 MiB. Right before that start, the raw scan reads the same segments in pieces \
                 of 1 MiB with direct I/O.",
        rounds: 9,
        cases: vec![
            Case::new(EMPTY, Work::Start(Start::Empty), &[OttlaDisk]),
            Case::new(PARTITIONS, Work::Start(Start::Partitions), &[OttlaDisk]),
            Case::new(TAIL, Work::Start(Start::FullTail), &[OttlaDisk]),
        ],
        goals: vec![
            Goal::new(START, EMPTY, OttlaDisk).at_most(20.0),
            Goal::new(START, PARTITIONS, OttlaDisk).at_most(300.0),
            Goal::new(RESIDENT, PARTITIONS, OttlaDisk).at_most(150.0),
            Goal::new(START_BY_SCAN, TAIL, OttlaDisk).at_most(1.5),
        ],
        ..Scenario::SHORT
    }
}
