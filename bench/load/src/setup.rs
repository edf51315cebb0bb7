//! Prepares a broker for the transactions of e2e/bench/txn.

use crate::connection::Connection;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::{CreateTopicsRequest, FindCoordinatorRequest};
use ottla_wire::{ErrorCode, Text};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The topic whose offsets are committed. Nothing is in it.
const INPUT: &str = "bench-input";
/// The topic that records go to, a partition for each producer.
const OUTPUT: &str = "bench-output";
/// The group whose offsets are committed.
const GROUP: &str = "bench-group";
/// Partitions of both topics, and the most producers.
const PARTITIONS: i32 = 16;

const LIMIT: Duration = Duration::from_secs(30);
const GROUP_KEY: i8 = 0;
const TRANSACTION_KEY: i8 = 1;

/// Creates the topics and waits until both coordinators are there.
pub(crate) fn topics(broker: &str) -> Result<(), String> {
    let mut connection = Connection::open(broker)?;
    let topics = [INPUT, OUTPUT].map(|name| CreatableTopic {
        name: Text::from_static(name),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..Default::default()
    });
    let ask = CreateTopicsRequest { topics: topics.into(), timeout_ms: 20_000, ..Default::default() };
    let answer = connection.call(&ask, 5)?;
    let settled = [0, ErrorCode::TOPIC_ALREADY_EXISTS.0];
    if let Some(bad) = answer.topics.iter().find(|topic| !settled.contains(&topic.error_code)) {
        return Err(format!("creating {} answered error {}", &*bad.name, bad.error_code));
    }
    for (key, key_type) in [(GROUP, GROUP_KEY), ("bench", TRANSACTION_KEY)] {
        let ask = FindCoordinatorRequest { key: key.into(), key_type, ..Default::default() };
        let begun = Instant::now();
        while connection.call(&ask, 3)?.error_code != 0 {
            if begun.elapsed() > LIMIT {
                return Err(format!("no coordinator for {key}"));
            }
            sleep(Duration::from_millis(20));
        }
    }
    Ok(())
}
