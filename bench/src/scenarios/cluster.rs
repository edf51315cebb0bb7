//! Three nodes on a bucket, with and without a WAL, next to three nodes of Apache Kafka.

use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{self, KafkaCluster, OttlaCluster, OttlaNoWal};
use crate::work::{ClusterWork, IDEMPOTENCE, JavaLoad, Work};

const BOTH: [Side; 2] = [OttlaCluster, KafkaCluster];

pub(super) fn cluster() -> Scenario {
    Scenario {
        name: "cluster",
        title: "Three nodes on a bucket, with and without a WAL, and three nodes of Apache Kafka",
        method: "One cluster runs at a time, with all its servers and the client on one machine. Records have 1 KiB, \
                 and a topic has six partitions. Clients have their defaults unless a case names a setting. For \
                 acknowledgements and transactions, the Java client sends one record at a time, to the partitions in \
                 turn. The tuned producer is the Java client with batches of 1 MB, requests of 8 MB, a buffer of \
                 128 MB and `linger.ms=50`. The bytes through PostgreSQL are the growth of its own log. Without a \
                 WAL, a producer sends all its requests to one replica. A takeover lasts from the kill of the leader \
                 until another node acknowledges a record; the longest wait is that of a Java producer meanwhile. A \
                 new cluster is idle for 20 times `--seconds`. A million GETs cost $0.40, and a million other \
                 requests $5.",
        millis: 3000,
        rounds: 3,
        cases: [with_wal(), producers_without_wal(), vec![idle()]].concat(),
    }
}

fn java(load: JavaLoad, partitions: u32) -> Work {
    Work::Cluster(ClusterWork::Java { load, partitions })
}

fn librdkafka(settings: &'static str, partitions: u32) -> Work {
    Work::Cluster(ClusterWork::Librdkafka { settings, partitions })
}

fn with_wal() -> Vec<Case> {
    const TUNING: &str = "batch.size=1000000 max.request.size=8000000 buffer.memory=128000000 linger.ms=50";
    let no_linger = java(JavaLoad { settings: "linger.ms=0", ..JavaLoad::ACKNOWLEDGE }, 6);
    let tuned = JavaLoad { settings: TUNING, bytes_per_second: 100_000_000, ..JavaLoad::STREAM };
    vec![
        // Three brokers have more to compile than the client.
        Case::warm_up(java(JavaLoad::STREAM, 6), &[KafkaCluster], 10_000),
        Case::warm_up(no_linger, &[KafkaCluster], 30_000),
        Case::warm_up(no_linger, &BOTH, 10_000),
        Case::new("acknowledgement, linger.ms=0", no_linger, &BOTH),
        Case::new("acknowledgement, default linger.ms=5", java(JavaLoad::ACKNOWLEDGE, 6), &BOTH),
        Case::new("transaction with one record and one offset", java(JavaLoad::TRANSACT, 6), &BOTH),
        // A cluster without a WAL has this case too.
        Case::new(
            "takeover after kill -9",
            Work::Cluster(ClusterWork::Takeover),
            &[OttlaCluster, OttlaNoWal],
        ),
        Case::new("default producer, Java", java(JavaLoad::STREAM, 6), &BOTH),
        Case::new("default producer, librdkafka", librdkafka("", 6), &BOTH),
        Case::new("idempotent producer, librdkafka", librdkafka(IDEMPOTENCE, 6), &BOTH),
        Case::new("idempotent producer, librdkafka, 15 partitions", librdkafka(IDEMPOTENCE, 15), &BOTH),
        Case::new("tuned producer at 100 MB/s", java(tuned, 6), &[OttlaCluster]),
    ]
}

/// The table "Producers on a bucket" of docs/guide/performance.md.
fn producers_without_wal() -> Vec<Case> {
    let large_batches = JavaLoad { settings: "batch.size=1000000", ..JavaLoad::STREAM };
    let cases = [
        ("on a replica: Java, 1 partition", java(JavaLoad::STREAM, 1)),
        ("on a replica: Java, 6 partitions", java(JavaLoad::STREAM, 6)),
        ("on a replica: Java, batches of 1 MB, 1 partition", java(large_batches, 1)),
        ("on a replica: idempotent librdkafka, 1 partition", librdkafka(IDEMPOTENCE, 1)),
        ("on a replica: idempotent librdkafka, 6 partitions", librdkafka(IDEMPOTENCE, 6)),
        ("on a replica: librdkafka, 1 partition", librdkafka("", 1)),
    ];
    cases.map(|(name, work)| Case::new(name, work, &[OttlaNoWal])).into()
}

fn idle() -> Case {
    let case = Case::new("idle", Work::Cluster(ClusterWork::Idle), &[OttlaCluster, OttlaNoWal]);
    Case { schedule: Schedule::FirstRound, ..case }
}
