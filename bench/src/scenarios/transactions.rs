//! The rate and the duration of transactions.

use super::{BROKERS, counted};
use crate::figures::TRANSACTIONS;
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{self, KafkaCache, KafkaFlush, Kfake, KfakeSync, OttlaDisk, SinkTransactions};
use crate::work::{Client, Transactions, Work};

const RAW: Transactions = Transactions { client: None, version: 2, producers: 1, records: 1 };
const RAW_1: Transactions = Transactions { version: 1, ..RAW };
const JAVA: Transactions = Transactions { client: Some(Client::Java), ..RAW };
const LIBRDKAFKA: Transactions = Transactions { client: Some(Client::Librdkafka), ..RAW_1 };

fn name(work: Transactions) -> String {
    let client = match work.client {
        None => "raw frames",
        Some(Client::Java) => "Java client",
        Some(Client::Librdkafka) => "librdkafka",
    };
    let producers = counted(work.producers, "producer");
    format!("{client}, version {}, {producers}, {}", work.version, counted(work.records, "record"))
}

/// The sink accepts only raw frames. kfake is measured only where its own figures are known.
fn sides(work: Transactions) -> Vec<Side> {
    let more: &[Side] = match work.client {
        None => &[SinkTransactions],
        Some(Client::Librdkafka) if work.producers == 1 => &[KfakeSync, Kfake],
        Some(_) => &[],
    };
    [&BROKERS, more].concat()
}

pub(super) fn by_client() -> Scenario {
    let mut cases = Vec::new();
    for raw in [RAW_1, RAW] {
        let work = Work::Transactions(Transactions { producers: 16, records: 10, ..raw });
        cases.push(Case::warm_up(work, &[KafkaFlush, KafkaCache], 4000));
    }
    for client in [RAW_1, JAVA, LIBRDKAFKA] {
        let work = Transactions { records: 10, ..client };
        cases.push(Case::warm_up(Work::Transactions(work), &sides(work), 1500));
    }
    for client in [RAW, RAW_1, JAVA, LIBRDKAFKA] {
        for producers in [1, 16] {
            for records in [1, 10, 750] {
                let work = Transactions { producers, records, ..client };
                cases.push(Case::new(name(work), Work::Transactions(work), &sides(work)));
            }
        }
    }
    let by_limit = |work| Goal::new(TRANSACTIONS, &name(work), OttlaDisk).by(SinkTransactions);
    Scenario {
        name: "transactions",
        title: "Transactions per second and their duration, with raw frames and stock clients",
        method: "A transaction writes records of 100 bytes to the partition of its producer, commits one offset, and \
                 ends. Version 1 of the transaction protocol needs five requests for that, version 2 three. Raw \
                 frames wait for each answer and use the least CPU, so they show what the broker can do. librdkafka \
                 and Kafka's Java client have `linger.ms=0`. They use far more CPU than the broker, which limits \
                 them here. Apache Kafka has 5 partitions in each internal topic.",
        millis: 700,
        cases: cases.into_iter().map(|case| Case { warm_millis: 0, ..case }).collect(),
        goals: vec![
            by_limit(RAW).at_least(0.6),
            by_limit(Transactions { producers: 16, ..RAW }).at_least(0.5),
        ],
        ..Scenario::SHORT
    }
}
