//! What users of stock clients and of the commands get.

use super::BROKERS;
use crate::figures::{CONSUME_BY_KCAT, PRODUCE_BY_KCAT};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaCache, OttlaDisk};
use crate::work::{Client, Work};

pub(super) fn stock_clients() -> Scenario {
    let mut cases = Vec::new();
    for (title, client) in [("Kafka's tools", Client::Java), ("librdkafka", Client::Librdkafka)] {
        for record in [1024, 100] {
            let work = Work::ProduceWith { client, record };
            cases.push(Case::new(format!("{title}: produce {record} B"), work, &BROKERS));
        }
        let work = Work::ConsumeWith(client);
        cases.push(Case::new(format!("{title}: consume 1 KiB"), work, &[OttlaDisk, KafkaCache]));
    }
    Scenario {
        name: "stock-clients",
        title: "Produce and consume with Kafka's perf tools and with librdkafka",
        method: "`kafka-producer-perf-test` and `kafka-consumer-perf-test` have acks=all, and a C program has an \
                 idempotent librdkafka producer; other settings are defaults. The first fifth of the produced records \
                 is not counted. These clients use most of a core, so on two cores the figures show what a user gets, \
                 and not what the brokers can do.",
        rounds: 2,
        cases,
        ..Scenario::SHORT
    }
}

pub(super) fn commands() -> Scenario {
    const CASE: &str = "lines of 1 KiB";
    Scenario {
        name: "commands",
        title: "`ottla produce` and `ottla consume`, compared with kcat",
        method: "Each tool sends a file of `--megabytes` from standard input to its own topic of one partition, and \
                 reads that topic to `/dev/null`. kcat has `enable.idempotence=true` and otherwise its defaults.",
        cases: vec![Case::new(CASE, Work::Commands, &[OttlaDisk])],
        goals: vec![
            Goal::new(PRODUCE_BY_KCAT, CASE, OttlaDisk).at_most(1.5),
            Goal::new(CONSUME_BY_KCAT, CASE, OttlaDisk).at_most(1.5),
        ],
        ..Scenario::long()
    }
}
