//! The totals of the start page.

use super::pieces::{self, View};
use super::topics::partitions;
use super::transactions::is_open;
use crate::user::User;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::catalog::Topic;
use ottla_core::groups::GroupListing;
use ottla_core::transactions::Transaction;
use serde::Serialize;

/// Totals over everything that a user may describe.
#[derive(Default, Serialize)]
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
    let mut state = (Summary::default(), user);
    state = pieces::topics(broker, state, add_topic).await?;
    state = pieces::groups(broker, state, add_group).await?;
    state = pieces::transactions(broker, state, add_transaction).await?;
    broker.host().settled().await?;
    Ok(state.0)
}

fn add_topic((summary, user): &mut (Summary, User), view: View<'_>, topic: &Topic) -> usize {
    if !user.sees_topic(&topic.name) {
        return 0;
    }
    summary.topics += 1;
    for (_, log) in partitions(view.shard, topic) {
        summary.partitions += 1;
        summary.records += log.high_watermark().0 - log.log_start().0;
        summary.bytes += log.bytes();
        summary.held_partitions += usize::from(log.holder().is_some());
    }
    topic.partitions as usize
}

fn add_group((summary, user): &mut (Summary, User), _: View<'_>, group: &GroupListing<'_>) -> usize {
    if user.sees_group(group.group_id) {
        summary.groups += 1;
        summary.members += group.members;
    }
    group.members
}

fn add_transaction((summary, user): &mut (Summary, User), _: View<'_>, transaction: &Transaction) -> usize {
    if user.sees_transactional_id(&transaction.state().transactional_id) {
        summary.transactional_ids += 1;
        summary.open_transactions += usize::from(is_open(transaction));
    }
    0
}
