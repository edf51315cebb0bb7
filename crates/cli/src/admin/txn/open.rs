//! Open transactions: those that coordinators know, and `ottla txn find-hanging`, which starts from the partitions.

use super::requests::{DescribeProducers, DescribeTransactions};
use super::{DescribedTransaction, list};
use crate::arguments::lookup;
use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::output::advice::{last_argument, with_connection};
use crate::output::out::Out;
use clap::Args;
use ottla_admin::units::parse_duration_ms;
use ottla_client::{Client, Isolation, Start, Topic, TopicPartition, all_ok};
use ottla_text::shell_word;
use ottla_wire::messages::describe_producers_response::ProducerState;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Find open transactions that block read_committed consumers, and show how to end each one.
#[derive(Args)]
pub(super) struct FindHanging {
    /// Search these topics [default: all]
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// Report transactions that have been open for at least this long. Those that belong to no transactional id are
    /// always reported.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_duration_ms)]
    older_than: i64,
}

/// The transactions that are open or ending, the oldest first.
pub(in crate::admin) async fn ongoing(client: &Client) -> Result<Vec<DescribedTransaction>, Failure> {
    let listed = list(client, &["Ongoing", "PrepareCommit", "PrepareAbort"]).await?;
    let ids = listed.iter().map(|txn| txn.transactional_id.to_string());
    let mut open = Vec::from_iter(all_ok(client.call_batch(&DescribeTransactions, ids).await)?.into_values());
    open.retain(|txn| txn.transaction_state == "Ongoing" || txn.transaction_state.starts_with("Prepare"));
    open.sort_by_key(|txn| txn.transaction_start_time_ms);
    Ok(open)
}

/// The transaction of a coordinator that includes this producer's open transaction on a partition.
pub(super) fn owner_of<'a>(
    known: &'a [DescribedTransaction],
    producer_id: i64,
    topic: &str,
    partition: i32,
) -> Option<&'a DescribedTransaction> {
    known.iter().find(|txn| {
        txn.producer_id == producer_id
            && txn
                .topics
                .iter()
                .any(|one| &*one.topic == topic && one.partitions.to_vec().contains(&partition))
    })
}

/// An open transaction as one partition knows it.
struct Blocker {
    topic: String,
    partition: i32,
    end: i64,
    producer: ProducerState,
}

impl FindHanging {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let blockers = blockers_of(client, &lookup::topics_or_all(client, &self.topics).await?).await?;
        let known = ongoing(client).await?;
        // A transaction that ended between the two requests above would seem to have no owner.
        let partitions = blockers.iter().map(Blocker::topic_partition);
        let producers = all_ok(client.call_batch(&DescribeProducers, partitions).await)?;
        let open = blockers.iter().filter(|blocker| blocker.is_among(&producers[&blocker.topic_partition()]));
        let rows =
            Vec::from_iter(open.filter_map(|blocker| blocker.report(&known, now_ms(), self.older_than)));
        if rows.is_empty() && !json {
            return Ok(out.line("no hanging transactions")?);
        }
        let columns = [
            "topic",
            "partition",
            "start_offset",
            "blocked_offsets",
            "age_seconds",
            "transactional_id",
            "remedy",
        ];
        out.objects(json, &columns, &rows)?;
        if !json {
            for command in BTreeSet::from_iter(rows.iter().map(remedy)) {
                out.line(with_connection(&command))?;
            }
        }
        Ok(())
    }
}

/// The sentence with the command that ends the transaction of a row.
fn remedy(row: &Value) -> String {
    match row["transactional_id"].as_str() {
        Some(id) => format!("to fence: `ottla txn fence {}`", last_argument(id)),
        None => format!(
            "to abort: `ottla txn abort --topic={} --partition={} --start-offset={}`",
            shell_word(row["topic"].as_str().unwrap_or_default()),
            row["partition"],
            row["start_offset"]
        ),
    }
}

async fn blockers_of(client: &Client, topics: &[Topic]) -> Result<Vec<Blocker>, Failure> {
    let partitions = Vec::from_iter(topics.iter().flat_map(Topic::all_partitions));
    let latest = async |isolation| all_ok(client.offsets(&partitions, Start::Latest, isolation).await);
    let stable = latest(Isolation::ReadCommitted).await?;
    let mut ends = latest(Isolation::ReadUncommitted).await?;
    ends.retain(|at, end| stable[at] != *end);
    let mut blockers = Vec::new();
    for (at, producers) in all_ok(client.call_batch(&DescribeProducers, ends.keys().cloned()).await)? {
        let end = ends[&at];
        let open =
            producers.into_iter().filter(|producer| (0..end).contains(&producer.current_txn_start_offset));
        blockers.extend(open.map(|producer| Blocker {
            topic: at.topic.to_string(),
            partition: at.partition,
            end,
            producer,
        }));
    }
    Ok(blockers)
}

impl Blocker {
    fn topic_partition(&self) -> TopicPartition {
        TopicPartition::new(&self.topic, self.partition)
    }

    fn is_among(&self, producers: &[ProducerState]) -> bool {
        producers.iter().any(|now| now.current_txn_start_offset == self.producer.current_txn_start_offset)
    }

    /// The row of the output; none if the transaction has an owner and is younger than `min_age_ms`.
    fn report(&self, known: &[DescribedTransaction], now_ms: i64, min_age_ms: i64) -> Option<Value> {
        let owner = owner_of(known, self.producer.producer_id, &self.topic, self.partition);
        let since = owner.map_or(self.producer.last_timestamp, |txn| txn.transaction_start_time_ms);
        let age_ms = now_ms.saturating_sub(since).max(0);
        if owner.is_some() && age_ms < min_age_ms {
            return None;
        }
        Some(json!({
            "topic": self.topic,
            "partition": self.partition,
            "start_offset": self.producer.current_txn_start_offset,
            "blocked_offsets": self.end - self.producer.current_txn_start_offset,
            "age_seconds": age_ms / 1000,
            "producer_id": self.producer.producer_id,
            "transactional_id": owner.map(|txn| &*txn.transactional_id),
            "remedy": if owner.is_some() { "fence" } else { "abort" },
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_wire::messages::describe_transactions_response::TopicData;

    #[test]
    fn an_owner_has_the_producer_id_and_the_partition() {
        let producer = ProducerState { producer_id: 7, current_txn_start_offset: 2, ..Default::default() };
        let blocker = Blocker { topic: "t".to_owned(), partition: 1, end: 5, producer };
        let remedy = |producer_id, partition: i32, now_ms| {
            let topics =
                vec![TopicData { topic: "t".into(), partitions: [partition].into(), ..Default::default() }];
            let known = [DescribedTransaction { producer_id, topics, ..Default::default() }];
            blocker.report(&known, now_ms, 100).map(|row| row["remedy"].clone())
        };
        assert_eq!(remedy(7, 1, 99), None);
        assert_eq!(remedy(7, 1, 100), Some("fence".into()));
        assert_eq!(remedy(7, 0, 0), Some("abort".into()));
        assert_eq!(remedy(8, 1, 0), Some("abort".into()));
    }
}
