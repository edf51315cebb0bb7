//! Kafka responds to CreateTopics before the new partitions have leaders.

use crate::failure::Failure;
use ottla_client::{Client, Topic};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) fn by_name(topics: Vec<Topic>) -> BTreeMap<String, Topic> {
    topics.into_iter().map(|topic| (topic.name.clone(), topic)).collect()
}

/// Waits until each topic has this many partitions with leaders, and returns them in the same order.
pub(super) async fn await_topics(client: &Client, wanted: &[(&str, usize)]) -> Result<Vec<Topic>, Failure> {
    let deadline = Instant::now() + client.options().patience;
    loop {
        let mut topics = by_name(client.topics().await?);
        let ready = wanted.iter().map(|(name, count)| {
            let has_leaders =
                |topic: &Topic| topic.partitions.values().filter(|one| one.leader >= 0).count() >= *count;
            topics.remove(*name).filter(has_leaders).ok_or(name)
        });
        match ready.collect() {
            Ok(topics) => return Ok(topics),
            Err(name) if Instant::now() >= deadline => {
                return Err(Failure::new(format!(
                    "the destination's topic {name:?} lacks a leader, or this client may not see it"
                ))
                .into_outage());
            }
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}
