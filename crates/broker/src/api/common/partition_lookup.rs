//! From topic names and partition numbers to partitions.

use crate::context::Context;
use crate::host::HostError;
use crate::work::pieces::{SMALL_ENTRIES, by_keys};
use ottla_core::Shard;
use ottla_types::TopicPartition;
use ottla_wire::Text;

/// Looks up partitions, in their order. Waits until the log is durable if one does not exist, because its deletion may
/// not be durable yet. For a partition that exists, the command that follows waits.
pub(crate) async fn find(
    ctx: &Context,
    asked: Vec<(Text, i32)>,
) -> Result<Vec<Option<TopicPartition>>, HostError> {
    let place =
        |shard: &Shard, (name, partition): &(Text, i32)| shard.catalog().partition_named(name, *partition);
    if asked.len() > SMALL_ENTRIES {
        return Box::pin(ctx.rows().scan(by_keys(asked, place, |_| 0))).await;
    }
    let look = ctx.host.peek(move |shard, _, _| asked.iter().map(|at| place(shard, at)).collect::<Vec<_>>());
    let found = look.await?;
    if found.iter().any(Option::is_none) {
        ctx.host.settled().await?;
    }
    Ok(found)
}

/// The name under which transactions list the partitions of committed offsets.
pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";
