//! The figures of topics, groups and transactions. They are read in pieces, between which clients are served.

use super::group_ranking::{RankedGroup, ranked_groups};
use super::lag::{self, TopicLag};
use super::lag_age::{AGE_READ_TIME, MAX_AGE_READS, OldestUnread};
use super::lag_largest::Largest;
use super::pieces::{self, View};
use super::topics::partitions;
use ottla_broker::host::HostError;
use ottla_broker::{Context, TopicLayout};
use ottla_core::catalog::Topic;
use ottla_core::groups::GroupState;
use ottla_core::registry::RegistryCounts;
use ottla_core::{Shard, StateBytes};
use ottla_types::Millis;
use std::sync::Arc;

/// The states of a group, by Kafka's names.
pub(crate) const GROUP_STATES: [GroupState; 7] = [
    GroupState::Empty,
    GroupState::PreparingRebalance,
    GroupState::CompletingRebalance,
    GroupState::NotReady,
    GroupState::Assigning,
    GroupState::Reconciling,
    GroupState::Stable,
];

/// What the shard holds.
#[derive(Debug, Default)]
pub(crate) struct ShardFigures {
    pub(crate) topics: Vec<TopicFigures>,
    pub(crate) partitions: Vec<PartitionFigures>,
    pub(crate) groups: Vec<GroupFigures>,
    /// The number of groups in each of [`GROUP_STATES`], including those without a series.
    pub(crate) groups_by_state: [usize; GROUP_STATES.len()],
    pub(crate) offsets: Vec<OffsetFigures>,
    pub(crate) transactional_ids: usize,
    pub(crate) open_transactions: usize,
    /// The first transactional ids that get early acknowledgements.
    pub(crate) early_ack_ids: Vec<String>,
    /// 0 if no transaction is open.
    pub(crate) oldest_transaction_age_ms: i64,
    pub(crate) now_ms: i64,
    /// The lag of each group in each of its topics, excluding share groups.
    pub(crate) sums: Vec<(Arc<str>, TopicLag)>,
    worst_with_members: WorstLags,
    worst_without_members: WorstLags,
    pub(crate) producers: usize,
    pub(crate) state_bytes: StateBytes,
    pub(crate) state_limit_bytes: usize,
    pub(crate) memory_limit_bytes: u64,
    pub(crate) memory_refusals: u64,
    pub(crate) acls: usize,
    pub(crate) registry: RegistryCounts,
    pub(crate) delegation_tokens: usize,
    /// The maximum number of partitions, of groups and of committed offsets that get their own series. Beyond this
    /// limit, only the worst lags get a series, and the rest are just counted.
    max_series: usize,
    /// Topics, partitions, groups and offsets beyond that.
    pub(crate) left_out: usize,
}

/// The lags that get a series although they are beyond the limit.
#[derive(Debug, Default)]
struct WorstLags {
    oldest: Largest<OffsetFigures>,
    uncommitted: Largest<(Arc<str>, TopicLag)>,
}

#[derive(Debug)]
pub(crate) struct TopicFigures {
    pub(crate) name: String,
    pub(crate) layout: TopicLayout,
}

#[derive(Debug)]
pub(crate) struct PartitionFigures {
    /// Index of the topic in [`ShardFigures::topics`].
    pub(crate) topic: usize,
    pub(crate) partition: i32,
    pub(crate) start: i64,
    pub(crate) last_stable: i64,
    pub(crate) high_watermark: i64,
    pub(crate) bytes: u64,
}

#[derive(Debug)]
pub(crate) struct GroupFigures {
    pub(crate) id: Arc<str>,
    pub(crate) members: usize,
}

#[derive(Debug)]
pub(crate) struct OffsetFigures {
    pub(crate) group: Arc<str>,
    pub(crate) is_share: bool,
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) lag: i64,
    pub(crate) oldest_unread: Option<OldestUnread>,
}

/// Reads the current values.
pub(crate) async fn figures(broker: &Context) -> Result<ShardFigures, HostError> {
    // Metrics are needed most when the disk is slow, so do not wait for it.
    let totals = broker.host().peek(|shard, now, _| ShardFigures::totals(shard, now)).await?;
    let mut figures = pieces::topics(broker, totals, ShardFigures::add_topic).await?;
    // The node's own traffic needs the names of topics, but no groups.
    let groups = if broker.omits_cluster_metrics() { Vec::new() } else { ranked_groups(broker).await? };
    figures.groups_by_state =
        GROUP_STATES.map(|state| groups.iter().filter(|group| group.state == state).count());
    let mut figures = pieces::each(broker, figures, groups, ShardFigures::add_group).await?;
    figures.add_worst_lags();
    if figures.left_out > 0 {
        // Log only once instead of on every scrape. The metric reports the current count.
        static LOGGED: std::sync::Once = std::sync::Once::new();
        LOGGED.call_once(|| {
            tracing::warn!(
                limit = "ottla.metrics.series.max",
                "a limit has been reached: metrics leave out some series"
            );
        });
    }
    let is_estimate = |one: &&mut OffsetFigures| one.oldest_unread.is_some_and(|oldest| oldest.is_estimate);
    let refine = async {
        for one in figures.offsets.iter_mut().filter(is_estimate).take(MAX_AGE_READS) {
            if let Ok(oldest) = OldestUnread::in_batches(broker, &one.topic, one.partition, one.offset).await
            {
                one.oldest_unread = oldest;
            }
        }
    };
    // If the disk is slow, the remaining values stay estimates.
    let _ = tokio::time::timeout(AGE_READ_TIME, refine).await;
    Ok(figures)
}

impl ShardFigures {
    fn totals(shard: &Shard, now: Millis) -> ShardFigures {
        let ages = shard.transactions().open().map(|one| now.since(one.state().started).0);
        let max_series = shard.catalog().settings().count("ottla.metrics.series.max");
        ShardFigures {
            max_series,
            transactional_ids: shard.transactions().count(),
            early_ack_ids: shard
                .transactions()
                .permit_holders()
                .take(max_series)
                .map(str::to_owned)
                .collect(),
            open_transactions: shard.transactions().open_count(),
            oldest_transaction_age_ms: ages.fold(0, i64::max),
            now_ms: shard.wall(now).0,
            state_bytes: shard.state_bytes(),
            state_limit_bytes: shard.catalog().settings().memory.state,
            memory_limit_bytes: shard.catalog().settings().memory.limit,
            memory_refusals: shard.memory_refusals(),
            acls: shard.acls().all().count(),
            registry: shard.registry().counts(),
            delegation_tokens: shard.delegation_tokens().all().count(),
            ..ShardFigures::default()
        }
    }

    fn add_topic(&mut self, view: View<'_>, topic: &Topic) -> usize {
        let index = self.topics.len();
        if index < self.max_series {
            self.topics.push(TopicFigures { name: topic.name.clone(), layout: topic.into() });
        } else {
            self.left_out += 1;
        }
        for (number, partition) in partitions(view.shard, topic) {
            self.producers += partition.producer_count();
            if index >= self.max_series || self.partitions.len() >= self.max_series {
                self.left_out += 1;
                continue;
            }
            self.partitions.push(PartitionFigures {
                topic: index,
                partition: number,
                start: partition.log_start().0,
                last_stable: partition.last_stable().0,
                high_watermark: partition.high_watermark().0,
                bytes: partition.bytes(),
            });
        }
        topic.partitions as usize
    }

    fn add_group(&mut self, view: View<'_>, group: RankedGroup) -> usize {
        let work = group.members + self.add_lags(view.shard, &group);
        if self.groups.len() < self.max_series {
            self.groups.push(GroupFigures { id: group.id, members: group.members });
        } else {
            self.left_out += 1;
        }
        work
    }

    /// Adds the offsets of a group. Its sums cover the partitions without a series too. Returns the number of its
    /// partitions.
    fn add_lags(&mut self, shard: &Shard, ranked: &RankedGroup) -> usize {
        let group = &ranked.id;
        let lags = lag::of_group(shard, group);
        let is_share = shard.groups().share(group).is_some();
        // Abandoned groups have the oldest lags, so they must not compete with running ones.
        let worst =
            if ranked.members > 0 { &mut self.worst_with_members } else { &mut self.worst_without_members };
        for sum in lag::by_topic(&lags).into_iter().filter(|_| !is_share) {
            if self.sums.len() < self.max_series {
                self.sums.push((Arc::clone(group), sum));
                continue;
            }
            self.left_out += 1;
            if sum.uncommitted > 0 {
                worst.uncommitted.offer(sum.uncommitted, (Arc::clone(group), sum));
            }
        }
        for one in &lags {
            let Some(offset) = one.offset else { continue };
            let figures = OffsetFigures {
                group: Arc::clone(group),
                is_share,
                topic: one.topic.to_owned(),
                partition: one.at.partition,
                offset,
                lag: one.lag,
                oldest_unread: OldestUnread::in_index(one.log, offset),
            };
            if self.offsets.len() < self.max_series {
                self.offsets.push(figures);
                continue;
            }
            self.left_out += 1;
            if let Some(oldest) = figures.oldest_unread {
                worst.oldest.offer(self.now_ms.saturating_sub(oldest.timestamp_ms), figures);
            }
        }
        lags.len()
    }

    /// Gives series to the worst lags beyond the limit, so that an alert on lag misses no group.
    fn add_worst_lags(&mut self) {
        for worst in [&mut self.worst_with_members, &mut self.worst_without_members] {
            let offsets = worst.oldest.take();
            let sums = worst.uncommitted.take();
            self.left_out -= offsets.len() + sums.len();
            self.offsets.extend(offsets);
            self.sums.extend(sums);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::config::Settings;

    #[test]
    fn the_age_of_records_is_measured_by_the_wall_clock() {
        let mut shard = Shard::new(Settings::default());
        let now = Millis(100_000);
        shard.set_wall_offset(now, Millis(-30_000));
        assert_eq!(ShardFigures::totals(&shard, now).now_ms, 70_000);
    }
}
