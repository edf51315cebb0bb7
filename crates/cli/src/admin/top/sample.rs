//! One reading of a cluster. All of it but the metrics uses Kafka's protocol, so it works with any broker.

use super::metrics::Metrics;
use crate::admin::{group, txn};
use crate::arguments::position::now_ms;
use crate::connection::metrics_page::MetricsPage;
use crate::failure::Failure;
use crate::output::out::numbers;
use ottla_client::{Client, Isolation, Start};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Instant;

pub(super) struct Sample {
    pub(super) at: Instant,
    /// The sum of the end offsets of each topic that is not internal.
    pub(super) ends: BTreeMap<String, i64>,
    /// The rows of `ottla group list`.
    pub(super) groups: Vec<Value>,
    /// The open transactions, the oldest first.
    pub(super) transactions: Vec<Value>,
    /// The error says why there are none.
    pub(super) metrics: Result<Metrics, String>,
}

impl Sample {
    pub(super) async fn take(client: &Client, page: Option<&MetricsPage>) -> Result<Sample, Failure> {
        let metrics = match page {
            Some(page) => page.fetch().await.map(|text| Metrics::parse(&text)),
            None => Err("specify the HTTP address of an Ottla broker with --http".to_owned()),
        };
        Ok(Sample {
            metrics,
            at: Instant::now(),
            ends: end_offsets(client).await?,
            groups: group::summaries(client).await?,
            transactions: transactions(client).await?,
        })
    }
}

async fn end_offsets(client: &Client) -> Result<BTreeMap<String, i64>, Failure> {
    let mut sums = BTreeMap::new();
    for topic in client.topics().await?.into_iter().filter(|topic| !topic.internal) {
        let partitions: Vec<i32> = topic.partitions.keys().copied().collect();
        match client.start_offsets(&topic.name, &partitions, Start::Latest, Isolation::ReadUncommitted).await
        {
            Ok(ends) => sums.insert(topic.name, ends.into_values().fold(0, i64::saturating_add)),
            // The topic was deleted meanwhile.
            Err(error) if error.code().is_some() => continue,
            Err(error) => return Err(error.into()),
        };
    }
    Ok(sums)
}

async fn transactions(client: &Client) -> Result<Vec<Value>, Failure> {
    let rows = txn::ongoing(client).await?.into_iter().map(|txn| {
        let topics =
            txn.topics.iter().map(|one| format!("{}[{}]", one.topic, numbers(&one.partitions.to_vec())));
        json!({
            "transactional_id": &*txn.transactional_id,
            "age_s": now_ms().saturating_sub(txn.transaction_start_time_ms).max(0) / 1000,
            "timeout_s": txn.transaction_timeout_ms / 1000,
            "partitions": topics.collect::<Vec<_>>().join(" "),
        })
    });
    Ok(rows.collect())
}
