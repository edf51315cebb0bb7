//! The totals of the start page.

use super::topics::partitions;
use crate::user::User;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::transactions::Transaction;
use serde::Serialize;

/// Totals over everything that a user may describe.
#[derive(Serialize)]
pub(crate) struct Summary {
    pub(crate) topics: usize,
    pub(crate) partitions: usize,
    /// Offsets between start and high watermark of all partitions.
    pub(crate) records: i64,
    pub(crate) bytes: u64,
    pub(crate) groups: usize,
    pub(crate) members: usize,
    pub(crate) transactional_ids: usize,
    pub(crate) open_transactions: usize,
    /// Partitions whose last stable offset is held back by a transaction.
    pub(crate) held_partitions: usize,
}

pub(crate) async fn summary(broker: &Context, user: User) -> Result<Summary, HostError> {
    broker.host().read(move |shard, _| Summary::of(shard, &user)).await
}

impl Summary {
    fn of(shard: &Shard, user: &User) -> Summary {
        let topics: Vec<_> = shard.catalog().topics().filter(|topic| user.sees_topic(&topic.name)).collect();
        let logs: Vec<_> =
            topics.iter().flat_map(|topic| partitions(shard, topic)).map(|(_, log)| log).collect();
        let groups = shard.groups().list().filter(|group| user.sees_group(group.group_id));
        let members: Vec<_> = groups.map(|group| group.members).collect();
        let is_visible = |one: &&Transaction| user.sees_transactional_id(&one.state().transactional_id);
        Summary {
            topics: topics.len(),
            partitions: logs.len(),
            records: logs.iter().map(|one| one.high_watermark().0 - one.log_start().0).sum(),
            bytes: logs.iter().map(|one| one.bytes()).sum(),
            groups: members.len(),
            members: members.iter().sum(),
            transactional_ids: shard.transactions().iter().filter(is_visible).count(),
            open_transactions: shard.transactions().open().filter(is_visible).count(),
            held_partitions: logs.iter().filter(|one| one.holder().is_some()).count(),
        }
    }
}
