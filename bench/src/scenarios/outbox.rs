//! An outbox table in PostgreSQL, relayed by Ottla and by Debezium.

use crate::scenario::{Case, Scenario};
use crate::sides::Side::{Debezium, OttlaDisk};
use crate::work::Work;

pub(super) fn outbox() -> Scenario {
    Scenario {
        name: "outbox",
        title: "From an outbox table in PostgreSQL to a consumer",
        method: "Rows have 500 bytes and go to six partitions. After a warm-up of 200,000 rows, the relay drains \
                 300,000 rows in transactions of ten. CPU and peak memory are those of the broker and of Kafka \
                 Connect, without PostgreSQL. Only Ottla deletes the rows and uses transactions. Then single rows \
                 are committed at 100 per second, and timed from the start of the INSERT to librdkafka. PostgreSQL \
                 runs without fsync. Debezium polls every 5 ms, and has large batches and linger.ms=0.",
        millis: 20_000,
        rounds: 3,
        cases: vec![Case::new("rows of 500 bytes", Work::Outbox, &[OttlaDisk, Debezium])],
    }
}
