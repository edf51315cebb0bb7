//! What exactly-once applications and plain consumers see on each kind of storage.

use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{self, Bucket, BucketEarly, KafkaCache, Limit, OttlaDisk, Wal, WalEarly};
use crate::work::{Client, PipelineWork, Work};

const TRANSACTIONAL: [Side; 7] = [OttlaDisk, KafkaCache, Bucket, BucketEarly, Wal, WalEarly, Limit];
const PLAIN: [Side; 4] = [OttlaDisk, KafkaCache, Bucket, Wal];

pub(super) fn pipeline() -> Scenario {
    let work =
        |client, kind, records_per_second| Work::Pipeline(PipelineWork { client, kind, records_per_second });
    let java = |kind, records_per_second| work(Client::Java, kind, records_per_second);
    let commits =
        Case::new("200 asynchronous commits per second", work(Client::Librdkafka, "commit", 200), &[Bucket]);
    Scenario {
        name: "pipeline",
        title: "Exactly-once pipelines and end-to-end latency on a disk, a bucket and a WAL",
        method: "One side runs at a time, with all its servers and the clients on one machine. Clients have their \
                 defaults, and Kafka Streams has `exactly_once_v2`. Topics have six partitions, and records have a key \
                 and 1,000 bytes. Each measurement follows two seconds of the same load. A small transaction has ten \
                 records of 100 bytes and one offset, and the next one follows at once. The backlog has 600 MB, and \
                 only committed records count. Latency from end to end runs from the time at which a record is due to \
                 be sent until a read_committed consumer has it. The consumer with asynchronous commits runs for a \
                 minute, which is longer than its session timeout; its latency runs until a record's commit is confirmed.",
        millis: 10_000,
        rounds: 3,
        cases: vec![
            Case::warm_up(java("copy", 0), &[OttlaDisk, KafkaCache], 10_000),
            Case::warm_up(java("stages", 500), &[OttlaDisk, KafkaCache], 10_000),
            Case::new("small transaction, Java", java("transact", 0), &TRANSACTIONAL),
            Case::new(
                "small transaction, librdkafka",
                work(Client::Librdkafka, "transact", 0),
                &TRANSACTIONAL,
            ),
            Case::new("Kafka Streams copies a backlog", java("copy", 0), &TRANSACTIONAL),
            Case::new("three stages of Kafka Streams at 500 records/s", java("stages", 500), &TRANSACTIONAL),
            Case::new("producer to consumer at 1 MB/s", java("tail", 1000), &PLAIN),
            Case::new("producer to consumer at 10 MB/s", java("tail", 10_000), &[OttlaDisk, KafkaCache, Wal]),
            Case::new("one producer at full speed", java("produce", 0), &PLAIN),
            Case { schedule: Schedule::FirstRound, ..commits },
        ],
    }
}
