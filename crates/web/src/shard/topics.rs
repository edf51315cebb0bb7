//! Topics, and one topic with its partitions and their producers.

use super::MAX_ROWS;
use super::blocking::{Blocker, OpenTransactions};
use super::pieces;
use crate::user::User;
use ottla_broker::host::HostError;
use ottla_broker::{Context, Resource};
use ottla_core::Shard;
use ottla_core::catalog::Topic;
use ottla_core::partitions::{Isolation, Partition};
use ottla_types::acl::Operation;
use ottla_types::{Millis, TopicId, TopicPartition};
use ottla_wire::Uuid;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A topic in the list of topics.
#[derive(Serialize)]
pub(crate) struct TopicRow {
    pub(crate) name: String,
    pub(crate) id: String,
    pub(crate) partitions: i32,
    /// Offsets between start and high watermark of all partitions.
    pub(crate) offsets: i64,
    pub(crate) bytes: u64,
    /// Partitions whose last stable offset is held back by a transaction.
    pub(crate) held_partitions: usize,
    pub(crate) cleanup_policy: &'static str,
    /// The largest timestamp of a record.
    pub(crate) newest_ms: Option<i64>,
}

/// One topic.
pub(crate) struct TopicDetail {
    pub(crate) id: String,
    /// The settings of this topic.
    pub(crate) configs: BTreeMap<String, String>,
    pub(crate) partitions: Vec<PartitionRow>,
    /// At most [`MAX_ROWS`].
    pub(crate) producers: Vec<ProducerRow>,
    pub(crate) producers_left_out: usize,
}

/// A partition of a topic.
#[derive(Serialize)]
pub(crate) struct PartitionRow {
    pub(crate) partition: i32,
    /// The first offset that can be read.
    pub(crate) start: i64,
    /// The end for read_committed readers.
    pub(crate) last_stable_offset: i64,
    /// The end of the durable records, and so the end for read_uncommitted readers.
    pub(crate) high_watermark: i64,
    /// The offset of the next record.
    pub(crate) end: i64,
    pub(crate) bytes: u64,
    pub(crate) producers: usize,
    pub(crate) held: Option<Blocker>,
}

/// A producer that a partition keeps state for.
#[derive(Serialize)]
pub(crate) struct ProducerRow {
    pub(crate) partition: i32,
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) last_sequence: Option<i32>,
    pub(crate) last_append_ms: i64,
    /// First offset of its open transaction.
    pub(crate) transaction_start: Option<i64>,
}

/// The topics whose name contains `filter` or whose id is `filter`, by name.
pub(crate) async fn list(broker: &Context, filter: String) -> Result<Vec<TopicRow>, HostError> {
    let rows = pieces::topics(
        broker,
        (filter.parse().ok(), filter, Vec::new()),
        |(id, filter, rows), view, topic| {
            if !topic.name.contains(&*filter) && *id != Some(Uuid(topic.id.0)) {
                return 0;
            }
            rows.push(TopicRow::of(view.shard, topic));
            topic.partitions as usize
        },
    );
    let (.., rows) = rows.await?;
    broker.host().settled().await?;
    Ok(rows)
}

/// One topic; none if no topic has the name.
pub(crate) async fn find(broker: &Context, name: String) -> Result<Option<TopicDetail>, HostError> {
    broker.host().read(move |shard, now| TopicDetail::of(shard, now, &name)).await
}

/// Those of these topics that exist.
pub(crate) async fn existing(broker: &Context, names: BTreeSet<String>) -> Result<Vec<String>, HostError> {
    let existing = move |shard: &Shard, _| {
        names.into_iter().filter(|name| shard.catalog().topic_named(name).is_some()).collect()
    };
    broker.host().read(existing).await
}

/// The name of the topic that a partition belongs to.
pub(super) fn name_of(shard: &Shard, at: TopicPartition) -> Option<String> {
    shard.catalog().topic(at.topic).map(|topic| topic.name.clone())
}

/// The largest timestamp of a record of the partition.
pub(super) fn newest_ms(partition: &Partition) -> Option<i64> {
    Some(partition.find_latest_time(Isolation::Uncommitted)?.max_timestamp().0).filter(|millis| *millis >= 0)
}

/// The id and the name of every topic. It does not wait for the log.
pub(crate) async fn names(broker: &Context) -> Result<Vec<(TopicId, String)>, HostError> {
    let all = pieces::topics(broker, Vec::new(), |names, _, topic| {
        names.push((topic.id, topic.name.clone()));
        0
    });
    all.await
}

impl TopicRow {
    fn of(shard: &Shard, topic: &Topic) -> TopicRow {
        let all = || partitions(shard, topic).map(|(_, partition)| partition);
        TopicRow {
            name: topic.name.clone(),
            id: Uuid(topic.id.0).to_string(),
            partitions: topic.partitions,
            offsets: all().map(|one| one.high_watermark().0 - one.log_start().0).sum(),
            bytes: all().map(Partition::bytes).sum(),
            held_partitions: all().filter(|one| one.holder().is_some()).count(),
            cleanup_policy: match (topic.settings.compact, topic.settings.delete) {
                (true, true) => "compact, delete",
                (true, false) => "compact",
                (false, true) => "delete",
                (false, false) => "none",
            },
            newest_ms: all().filter_map(newest_ms).max(),
        }
    }
}

/// The partitions of a topic by ascending number.
pub(super) fn partitions<'a>(shard: &'a Shard, topic: &Topic) -> impl Iterator<Item = (i32, &'a Partition)> {
    let id = topic.id;
    (0..topic.partitions).filter_map(move |partition| {
        Some((partition, shard.partitions().get(TopicPartition { topic: id, partition })?))
    })
}

impl TopicDetail {
    /// Leaves out what DescribeConfigs, DescribeProducers and DescribeTransactions would refuse to the user.
    pub(crate) fn restrict_to(&mut self, user: &User, name: &str) {
        if !user.may(Operation::DescribeConfigs, Resource::Topic(name)) {
            self.configs.clear();
        }
        if !user.may(Operation::Read, Resource::Topic(name)) {
            self.producers.clear();
            self.producers_left_out = 0;
        }
        self.partitions.iter_mut().flat_map(|one| &mut one.held).for_each(|held| held.restrict_to(user));
    }

    fn of(shard: &Shard, now: Millis, name: &str) -> Option<TopicDetail> {
        let topic = shard.catalog().topic_named(name)?;
        let open = OpenTransactions::new(shard, now);
        let producers = partitions(shard, topic).flat_map(|(number, partition)| {
            partition.producers().map(move |state| ProducerRow {
                partition: number,
                producer_id: state.producer_id.0,
                epoch: state.epoch.0,
                last_sequence: state.batches.last().map(|batch| batch.last_sequence),
                last_append_ms: state.last_append.0,
                transaction_start: state.transaction_start.map(|offset| offset.0),
            })
        });
        let producer_count: usize = partitions(shard, topic).map(|(_, one)| one.producer_count()).sum();
        Some(TopicDetail {
            id: Uuid(topic.id.0).to_string(),
            configs: topic.configs.clone(),
            producers: producers.take(MAX_ROWS).collect(),
            producers_left_out: producer_count.saturating_sub(MAX_ROWS),
            partitions: partitions(shard, topic)
                .map(|(number, one)| PartitionRow::of(number, one, &open))
                .collect(),
        })
    }
}

impl PartitionRow {
    fn of(number: i32, partition: &Partition, open: &OpenTransactions<'_>) -> PartitionRow {
        PartitionRow {
            partition: number,
            start: partition.log_start().0,
            last_stable_offset: partition.last_stable().0,
            high_watermark: partition.high_watermark().0,
            end: partition.next_offset().0,
            bytes: partition.bytes(),
            producers: partition.producer_count(),
            held: open.blocker(partition),
        }
    }
}
