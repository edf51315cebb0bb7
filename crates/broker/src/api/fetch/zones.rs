//! Sends a consumer with a `client.rack` to a node in its own zone (KIP-392).

use crate::context::{Context, to_topic_id};
use crate::fetch::reading::{PartitionRead, TopicKey};
use crate::host::HostError;
use crate::peers::routing::TopicLayout;
use crate::session::Session;
use ottla_core::Shard;
use ottla_wire::Records;
use ottla_wire::messages::fetch_response::PartitionData;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Computing a placement takes time for every partition of the topic, so a failed search is not repeated on each Fetch.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);

/// Whether this is a cluster node, and it and the consumer are configured with different zones.
pub(super) fn is_elsewhere(ctx: &Context, rack: &str) -> bool {
    !rack.is_empty() && ctx.role.is_in_cluster() && ctx.given_settings.rack().is_some_and(|own| own != rack)
}

/// For each read, the node in the consumer's zone that should serve it instead.
///
/// Any node could serve it, but the Java client only accepts one that Metadata lists as a replica of the partition.
pub(super) async fn preferred_replicas(
    ctx: &Context,
    session: &Session,
    rack: &str,
    reads: &[PartitionRead],
) -> Result<Vec<Option<i32>>, HostError> {
    let mut preferred = vec![None; reads.len()];
    if session.no_closer_replica_at.lock().is_some_and(|time| time.elapsed() < SEARCH_INTERVAL) {
        return Ok(preferred);
    }
    let brokers = ctx.brokers(session);
    if brokers.all.iter().all(|broker| broker.rack.as_deref() != Some(rack)) {
        return Ok(preferred);
    }
    let mut by_topic = BTreeMap::<TopicKey, Vec<usize>>::new();
    for (index, read) in reads.iter().enumerate() {
        by_topic.entry(read.topic.clone()).or_default().push(index);
    }
    for (topic, indexes) in by_topic {
        let Some(layout) = ctx.host.peek(move |shard, _, _| layout_of(shard, &topic)).await? else {
            continue;
        };
        let placement = brokers.place(&layout);
        for index in
            indexes.into_iter().filter(|index| (0..layout.partitions).contains(&reads[*index].partition))
        {
            preferred[index] = placement
                .replicas(reads[index].partition)
                .iter()
                .find(|id| brokers.rack_of(*id) == Some(rack));
        }
    }
    *session.no_closer_replica_at.lock() = preferred.iter().all(Option::is_none).then(Instant::now);
    Ok(preferred)
}

fn layout_of(shard: &Shard, topic: &TopicKey) -> Option<TopicLayout> {
    match topic {
        TopicKey::Name(name) => shard.catalog().topic_named(name).map(TopicLayout::from),
        TopicKey::Id(id) => shard.catalog().topic(to_topic_id(*id)).map(TopicLayout::from),
    }
}

/// Redirects each row that has a preferred replica and drops its records. Counts the rest as cross-zone traffic.
pub(super) fn redirect(ctx: &Context, rows: &mut [PartitionData], preferred: &[Option<i32>]) {
    for (row, preferred) in rows.iter_mut().zip(preferred) {
        if let Some(id) = preferred.filter(|_| row.error_code == 0) {
            row.preferred_read_replica = id;
            row.records = Some(Records::default());
            row.aborted_transactions = None;
        }
        ctx.metrics().cross_zone.to_consumers.add(row.records.as_ref().map_or(0, Records::len) as u64);
    }
}
