//! The figures of the README: what users of stock clients get from both brokers at their defaults.

use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, OttlaDisk};
use crate::work::{JavaLoad, Transactions, Work};

pub(super) fn headline() -> Scenario {
    let transactions = Work::Transactions(Transactions { producers: 16, records: 10 });
    let stream = Work::Java(JavaLoad::STREAM);
    let one_at_a_time = Work::Java(JavaLoad { settings: "linger.ms=0", ..JavaLoad::ACKNOWLEDGE });
    let librdkafka = |record_bytes, partitions| Work::Librdkafka { record_bytes, partitions };
    let mut cases = vec![
        Case::warm_up(transactions, &[KafkaCache], 60_000),
        Case::warm_up(stream, &[KafkaCache], 15_000),
        Case::warm_up(one_at_a_time, &[KafkaCache], 15_000),
        Case::warm_up(librdkafka(100, 6), &[KafkaCache], 10_000),
    ];
    for (name, work) in [
        ("Java: transactions of 16 producers", transactions),
        ("Java: one record at a time", one_at_a_time),
        ("Java: records of 1 KiB", stream),
        ("librdkafka: records of 1 KiB", librdkafka(1024, 6)),
        ("librdkafka: records of 100 bytes", librdkafka(100, 6)),
        ("librdkafka: records of 100 bytes, one partition", librdkafka(100, 1)),
    ] {
        cases.push(Case::new(name, work, &[KafkaCache, OttlaDisk]));
    }
    Scenario {
        name: "headline",
        title: "Stock clients under sustained load, with both brokers at their defaults",
        method: "Producers are idempotent and write to six partitions, unless a case says otherwise. \
                 A transaction has ten records of 100 bytes and \
                 one offset. Transactions and single records have `linger.ms=0`; all other client settings are \
                 defaults. Apache Kafka is warmed up with the same clients, and Ottla starts anew for each \
                 measurement.",
        millis: 60_000,
        rounds: 1,
        cases,
    }
}
