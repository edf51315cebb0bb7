//! Three nodes on a bucket, with and without a WAL, next to three nodes of Apache Kafka.

use crate::figures::{DATABASE_SHARE, LONGEST_WAIT, MEGABYTES, MONTHLY_COST, P50, P99, TAKEOVER};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{self, KafkaCluster, OttlaCluster, OttlaNoWal};
use crate::work::{ClusterWork, IDEMPOTENCE, JavaLoad, Work};

const BOTH: [Side; 2] = [OttlaCluster, KafkaCluster];

const INSERT: &str = "a bare INSERT";
const NO_LINGER: &str = "acknowledgement, linger.ms=0";
const LINGER: &str = "acknowledgement, default linger.ms=5";
const TRANSACTION: &str = "transaction with one record and one offset";
const JAVA: &str = "default producer, Java";
const LIBRDKAFKA: &str = "default producer, librdkafka";
const IDEMPOTENT: &str = "idempotent producer, librdkafka";
const IDEMPOTENT_WIDE: &str = "idempotent producer, librdkafka, 15 partitions";
const TUNED: &str = "tuned producer at 100 MB/s";
const KILL: &str = "takeover after kill -9";
const IDLE: &str = "idle";

pub(super) fn cluster() -> Scenario {
    let ottla = |figure, case| Goal::new(figure, case, OttlaCluster);
    let by_kafka = |figure, case| ottla(figure, case).by(KafkaCluster);
    Scenario {
        name: "cluster",
        title: "Three nodes on a bucket, with and without a WAL, and three nodes of Apache Kafka",
        method: "One cluster runs at a time, with all its servers and the client on one machine. Records have 1 KiB, \
                 and a topic has six partitions. Clients have their defaults unless a case names a setting. For \
                 acknowledgements and transactions, the Java client sends one record at a time, to the partitions in \
                 turn. By default it waits 5 ms before it sends, so the goals of an acknowledgement have \
                 `linger.ms=0`. pgbench sends the bare INSERT, of 1 KiB, to the same primary. The tuned producer is the \
                 Java client with batches of 1 MB, requests of 8 MB, a buffer of 128 MB and `linger.ms=50`. The bytes \
                 through PostgreSQL are the growth of its own log. Without a WAL, a producer sends all its \
                 requests to one replica. A takeover lasts from the kill of the leader until \
                 another node acknowledges a record; the longest wait is that of a Java producer meanwhile. A new \
                 cluster is idle for 20 times `--seconds`. A million GETs cost $0.40, and a million other requests $5.",
        millis: 3000,
        cases: [with_wal(), producers_without_wal(), vec![idle()]].concat(),
        goals: vec![
            ottla(P50, NO_LINGER).by_case(INSERT, OttlaCluster).at_most(3.0),
            by_kafka(P50, NO_LINGER).at_most(0.6),
            by_kafka(P99, NO_LINGER).at_most(1.0),
            by_kafka(P50, LINGER),
            by_kafka(P99, LINGER),
            by_kafka(P50, TRANSACTION).at_most(0.05),
            by_kafka(MEGABYTES, JAVA).at_least(1.0),
            by_kafka(MEGABYTES, LIBRDKAFKA).at_least(1.0),
            by_kafka(MEGABYTES, IDEMPOTENT),
            by_kafka(MEGABYTES, IDEMPOTENT_WIDE),
            ottla(MEGABYTES, TUNED),
            ottla(DATABASE_SHARE, TUNED).at_most(0.1),
            ottla(TAKEOVER, KILL).at_most(1.5),
            ottla(LONGEST_WAIT, KILL),
            ottla(MONTHLY_COST, IDLE).at_most(1.0),
        ],
        ..Scenario::SHORT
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
        Case::new(INSERT, Work::Cluster(ClusterWork::Insert), &[OttlaCluster]),
        Case::new(NO_LINGER, no_linger, &BOTH),
        Case::new(LINGER, java(JavaLoad::ACKNOWLEDGE, 6), &BOTH),
        Case::new(TRANSACTION, java(JavaLoad::TRANSACT, 6), &BOTH),
        // A cluster without a WAL has this case too.
        Case::new(KILL, Work::Cluster(ClusterWork::Takeover), &[OttlaCluster, OttlaNoWal]),
        Case::new(JAVA, java(JavaLoad::STREAM, 6), &BOTH),
        Case::new(LIBRDKAFKA, librdkafka("", 6), &BOTH),
        Case::new(IDEMPOTENT, librdkafka(IDEMPOTENCE, 6), &BOTH),
        Case::new(IDEMPOTENT_WIDE, librdkafka(IDEMPOTENCE, 15), &BOTH),
        Case::new(TUNED, java(tuned, 6), &[OttlaCluster]),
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
    let case = Case::new(IDLE, Work::Cluster(ClusterWork::Idle), &[OttlaCluster, OttlaNoWal]);
    Case { schedule: Schedule::FirstRound, ..case }
}
