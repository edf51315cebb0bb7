//! Finds the open transactions at which a reader of committed records waits.

use crate::output::advice::last_argument;
use crate::output::out::counted;
use ottla_client::{Client, ClientError, Isolation, Start, TopicPartition, all_ok};

/// A sentence about the partitions whose last stable offset is below their end; none if there is no such partition.
pub(super) async fn describe(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<Option<String>, ClientError> {
    let latest = async |isolation| all_ok(client.offsets(partitions, Start::Latest, isolation).await);
    // The ends are read first, so that records which arrive between the two requests do not count.
    let ends = latest(Isolation::ReadUncommitted).await?;
    let mut held = latest(Isolation::ReadCommitted).await?;
    held.retain(|at, stable| *stable < ends[at]);
    let Some((TopicPartition { topic, partition }, offset)) = held.pop_first() else { return Ok(None) };
    let others = match held.len() {
        0 => String::new(),
        count => format!(", and in {}", counted(count, "other partition")),
    };
    let argument = last_argument(&topic);
    Ok(Some(format!(
        "an open transaction holds back the records from offset {offset} in partition {partition} of \
         topic {topic:?}{others}. Run `ottla txn producers {argument}` to see its producer, or use \
         --isolation read_uncommitted to read them"
    )))
}
