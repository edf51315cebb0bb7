//! One reading of a cluster. All of it but the metrics uses Kafka's protocol, so it works with any broker.

use super::metrics::Metrics;
use crate::admin::{group, txn};
use crate::arguments::position::now_ms;
use crate::connection::metrics_page::MetricsPage;
use crate::failure::Failure;
use crate::output::out::numbers;
use ottla_client::{Client, Isolation, Start, Topic, without_refused};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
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
    let topics = client.topics().await?;
    let partitions =
        Vec::from_iter(topics.iter().filter(|topic| !topic.internal).flat_map(Topic::all_partitions));
    let ends = client.offsets(&partitions, Start::Latest, Isolation::ReadUncommitted).await;
    // Such a topic was deleted meanwhile, or has no leader. The sum of its other partitions would falsify the rates.
    let incomplete =
        BTreeSet::from_iter(ends.iter().filter(|(_, end)| end.is_err()).map(|(at, _)| at.topic.clone()));
    let mut sums = BTreeMap::<String, i64>::new();
    for (at, end) in without_refused(ends)?.into_iter().filter(|(at, _)| !incomplete.contains(&at.topic)) {
        let sum = sums.entry(at.topic.to_string()).or_default();
        *sum = sum.saturating_add(end);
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
