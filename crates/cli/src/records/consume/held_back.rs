//! Finds the open transactions at which a reader of committed records waits.

use crate::output::advice::last_argument;
use crate::output::out::counted;
use ottla_client::{Client, ClientError, Isolation, Start};
use std::collections::BTreeMap;

/// The partitions of each topic.
pub(super) type Partitions = BTreeMap<String, Vec<i32>>;

/// A sentence about the partitions whose last stable offset is below their end; none if there is no such partition.
pub(super) async fn describe(
    client: &Client,
    partitions: &Partitions,
) -> Result<Option<String>, ClientError> {
    let mut held = Vec::new();
    for (topic, partitions) in partitions {
        let latest = |isolation| client.start_offsets(topic, partitions, Start::Latest, isolation);
        // The ends are read first, so that records which arrive between the two requests do not count.
        let ends = latest(Isolation::ReadUncommitted).await?;
        let mut stable = latest(Isolation::ReadCommitted).await?;
        stable.retain(|partition, stable| ends.get(partition).is_some_and(|end| *stable < *end));
        held.extend(stable.into_iter().map(|(partition, offset)| (topic, partition, offset)));
    }
    let Some(((topic, partition, offset), others)) = held.split_first() else { return Ok(None) };
    let others = match others.len() {
        0 => String::new(),
        count => format!(", and in {}", counted(count, "other partition")),
    };
    let argument = last_argument(topic);
    Ok(Some(format!(
        "an open transaction holds back the records from offset {offset} in partition {partition} of \
         topic {topic:?}{others}. Run `ottla txn producers {argument}` to see its producer, or use \
         --isolation read_uncommitted to read them"
    )))
}
