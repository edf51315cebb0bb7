//! Three nodes with their log in PostgreSQL, next to three nodes of Apache Kafka.

use crate::figures::{DATABASE_SHARE, LONGEST_WAIT, MEGABYTES, MONTHLY_COST, P50, P99, TAKEOVER};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side::{self, KafkaCluster, OttlaCluster};
use crate::work::{ClusterWork, JavaLoad, Work};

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
        title: "Three nodes with PostgreSQL and a bucket, compared with three nodes of Apache Kafka",
        method: "One cluster runs at a time, with all its servers and the client on one machine. Records have 1 KiB, \
                 and a topic has six partitions. Clients have their defaults unless a case names a setting. For \
                 acknowledgements and transactions, the Java client sends one record at a time, to the partitions in \
                 turn. By default it waits 5 ms before it sends, so the goals of an acknowledgement have \
                 `linger.ms=0`. pgbench sends the bare INSERT, of 1 KiB, to the same primary. The tuned producer is the \
                 Java client with batches of 1 MB, requests of 8 MB, a buffer of 128 MB and `linger.ms=50`. The bytes \
                 through PostgreSQL are the growth of its own log. A takeover lasts from the kill of the leader until \
                 another node acknowledges a record; the longest wait is that of a Java producer meanwhile. A new \
                 cluster is idle for 20 times `--seconds`. A million GETs cost $0.40, and a million other requests $5.",
        millis: 3000,
        cases: cases(),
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

fn cases() -> Vec<Case> {
    const TUNING: &str = "batch.size=1000000 max.request.size=8000000 buffer.memory=128000000 linger.ms=50";
    let java = |load| Work::Cluster(ClusterWork::Java(load));
    let librdkafka =
        |is_idempotent, partitions| Work::Cluster(ClusterWork::Librdkafka { is_idempotent, partitions });
    let on_ottla = |name, work| Case::new(name, Work::Cluster(work), &[OttlaCluster]);
    let no_linger = java(JavaLoad { settings: "linger.ms=0", ..JavaLoad::ACKNOWLEDGE });
    let tuned = JavaLoad { settings: TUNING, bytes_per_second: 100_000_000, ..JavaLoad::STREAM };
    vec![
        // Three brokers have more to compile than the client.
        Case::warm_up(java(JavaLoad::STREAM), &[KafkaCluster], 10_000),
        Case::warm_up(no_linger, &[KafkaCluster], 30_000),
        Case::warm_up(no_linger, &BOTH, 10_000),
        on_ottla(INSERT, ClusterWork::Insert),
        Case::new(NO_LINGER, no_linger, &BOTH),
        Case::new(LINGER, java(JavaLoad::ACKNOWLEDGE), &BOTH),
        Case::new(TRANSACTION, java(JavaLoad::TRANSACT), &BOTH),
        on_ottla(KILL, ClusterWork::Takeover),
        Case::new(JAVA, java(JavaLoad::STREAM), &BOTH),
        Case::new(LIBRDKAFKA, librdkafka(false, 6), &BOTH),
        Case::new(IDEMPOTENT, librdkafka(true, 6), &BOTH),
        Case::new(IDEMPOTENT_WIDE, librdkafka(true, 15), &BOTH),
        on_ottla(TUNED, ClusterWork::Java(tuned)),
        Case { schedule: Schedule::FirstRound, ..on_ottla(IDLE, ClusterWork::Idle) },
    ]
}
