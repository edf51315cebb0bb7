//! Sends a consumer with a `client.rack` to a node in its own zone (KIP-392).

use crate::context::{Context, to_topic_id};
use crate::fetch::reading::{PartitionRead, TopicKey};
use crate::fetch::redirects::{Candidate, Routing};
use crate::host::HostError;
use crate::peers::routing::{Brokers, TopicLayout, TopicPlacement};
use crate::session::Session;
use ottla_core::Shard;
use ottla_types::TopicPartition;
use ottla_wire::messages::fetch_response::PartitionData;
use ottla_wire::{ErrorCode, Records};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Whether this is a cluster node, and it and the consumer are configured with different zones.
pub(super) fn is_elsewhere(ctx: &Context, rack: &str) -> bool {
    !rack.is_empty() && ctx.role.is_in_cluster() && ctx.given_settings.rack().is_some_and(|own| own != rack)
}

/// Decides for each read whether this node serves it.
pub(super) async fn route(
    ctx: &Context,
    session: &Session,
    rack: &str,
    reads: &[PartitionRead],
) -> Result<Vec<Routing>, HostError> {
    if !ctx.given_settings.redirects_consumers() || !session.redirects.lock().is_search_due(Instant::now()) {
        return Ok(vec![Routing::Serve; reads.len()]);
    }
    let closer = preferred_replicas(ctx, session, rack, reads).await?;
    let last_join = ctx.host.cluster().shares.last_arrival();
    Ok(session.redirects.lock().route(Instant::now(), last_join, &closer))
}

/// For each read, the node in the consumer's zone that should serve it instead.
///
/// Any node could serve it, but the Java client only accepts one that Metadata lists as a replica of the partition.
async fn preferred_replicas(
    ctx: &Context,
    session: &Session,
    rack: &str,
    reads: &[PartitionRead],
) -> Result<Vec<Option<Candidate>>, HostError> {
    let brokers = ctx.brokers(session);
    if brokers.all.iter().all(|broker| broker.rack.as_deref() != Some(rack)) {
        return Ok(vec![None; reads.len()]);
    }
    let in_zone = |placement: &TopicPlacement<'_>, partition| {
        placement.replicas(partition).iter().find(|id| brokers.rack_of(*id) == Some(rack))
    };
    candidates(ctx, &brokers, reads, in_zone).await
}

/// For each read of an existing partition, the node that `choose` names.
pub(super) async fn candidates(
    ctx: &Context,
    brokers: &Brokers,
    reads: &[PartitionRead],
    choose: impl Fn(&TopicPlacement<'_>, i32) -> Option<i32>,
) -> Result<Vec<Option<Candidate>>, HostError> {
    let mut preferred = vec![None; reads.len()];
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
            let at = TopicPartition { topic: layout.id, partition: reads[index].partition };
            let node = choose(&placement, at.partition);
            preferred[index] = node.map(|node| Candidate { at, offset: reads[index].from.0, node });
        }
    }
    Ok(preferred)
}

fn layout_of(shard: &Shard, topic: &TopicKey) -> Option<TopicLayout> {
    match topic {
        TopicKey::Name(name) => shard.catalog().topic_named(name).map(TopicLayout::from),
        TopicKey::Id(id) => shard.catalog().topic(to_topic_id(*id)).map(TopicLayout::from),
    }
}

/// Puts the routings into the rows that have no error. Counts the remaining records if they cross zones.
pub(super) fn apply(ctx: &Context, rack: &str, rows: &mut [PartitionData], routings: &[Routing]) {
    for (row, routing) in rows.iter_mut().zip(routings).filter(|(row, _)| row.error_code == 0) {
        match *routing {
            Routing::Serve => {}
            Routing::Refresh => *row = super::refused(ErrorCode::NOT_LEADER_OR_FOLLOWER),
            Routing::Redirect(id) => {
                row.preferred_read_replica = id;
                row.records = Some(Records::default());
                row.aborted_transactions = None;
            }
        }
    }
    if is_elsewhere(ctx, rack) {
        let bytes: usize = rows.iter().flat_map(|row| &row.records).map(Records::len).sum();
        ctx.metrics().cross_zone.to_consumers.add(bytes as u64);
    }
}
