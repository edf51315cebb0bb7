//! DescribeLogDirs 1-5: the data folder, and the bytes of each partition's records in it.
//! A node lists the partitions of which Metadata calls it a replica, so that sums over all nodes are those of Kafka.
//! Left out: cordoned folders. In memory there is no volume, and its bytes are -1.

use super::common::authorization::{CLUSTER_DENIED, Verdict};
use super::common::partition_lists;
use crate::context::Context;
use crate::host::HostError;
use crate::peers::routing::{Brokers, TopicLayout};
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work::pieces::{Piece, by_keys};
use ottla_core::Shard;
use ottla_core::catalog::Topic;
use ottla_types::acl::Operation;
use ottla_types::{Millis, TopicPartition};
use ottla_wire::Text;
use ottla_wire::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use ottla_wire::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

/// The bytes of the records of a partition.
struct PartitionSize {
    topic: Text,
    layout: TopicLayout,
    partition: i32,
    bytes: u64,
}

/// Needs DESCRIBE on the cluster (S-339). Versions before 3 have no field for the error.
pub(crate) fn authorize(
    _request: &mut DescribeLogDirsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeLogDirsResponse> {
    Verdict::when(rights.allows(Operation::Describe, Resource::Cluster), || DescribeLogDirsResponse {
        error_code: CLUSTER_DENIED,
        ..Default::default()
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeLogDirsRequest,
    _version: i16,
) -> Result<DescribeLogDirsResponse, HostError> {
    let rows = ctx.rows();
    let sizes: Vec<PartitionSize> = match request.topics {
        None => rows.scan(all_sizes).await?,
        Some(topics) => {
            let mut topics =
                partition_lists::merge(topics.iter().map(|topic| (&topic.topic, &topic.partitions)));
            topics.sort_unstable_by_key(|(name, _)| *name);
            let named =
                topics.iter().flat_map(|(name, list)| list.iter().map(|index| (Text::clone(name), index)));
            let sizes = rows.scan(by_keys(named.collect::<Vec<_>>(), named_size, |_| 0)).await?;
            sizes.into_iter().flatten().collect()
        }
    };
    let brokers = ctx.brokers(session);
    let (total_bytes, usable_bytes) = volume(&ctx.data_folder);
    let folder = DescribeLogDirsResult {
        total_bytes,
        usable_bytes,
        log_dir: ctx.data_folder.as_str().into(),
        topics: sizes
            .chunk_by(|a, b| a.topic == b.topic)
            .filter_map(|sizes| topic(sizes, &brokers, ctx.node_id))
            .collect(),
        ..Default::default()
    };
    Ok(DescribeLogDirsResponse { results: vec![folder], ..Default::default() })
}

/// The bytes of the volume of the data folder, and those of them that are free for this process.
fn volume(folder: &str) -> (i64, i64) {
    let Ok(volume) = rustix::fs::statvfs(folder) else { return (-1, -1) };
    let bytes = |blocks: u64| i64::try_from(blocks.saturating_mul(volume.f_frsize)).unwrap_or(i64::MAX);
    (bytes(volume.f_blocks), bytes(volume.f_bavail))
}

fn size(shard: &Shard, name: Text, topic: &Topic, partition: i32) -> PartitionSize {
    let stored = shard.partitions().get(TopicPartition { topic: topic.id, partition });
    PartitionSize {
        topic: name,
        layout: topic.into(),
        partition,
        bytes: stored.map_or(0, |stored| stored.bytes()),
    }
}

/// None if the partition does not exist.
fn named_size(shard: &Shard, (name, partition): &(Text, i32)) -> Option<PartitionSize> {
    let at = shard.catalog().partition_named(name, *partition)?;
    Some(size(shard, name.clone(), shard.catalog().topic(at.topic)?, *partition))
}

/// The sizes of all partitions, by topic name and partition.
fn all_sizes(
    shard: &Shard,
    _now: Millis,
    (first_topic, first_partition): (String, i32),
    piece: &mut Piece<PartitionSize>,
) -> Option<(String, i32)> {
    for topic in shard.catalog().topics_by_name_from(&first_topic) {
        let name = Text::from(topic.name.as_str());
        let first = if topic.name == first_topic { first_partition } else { 0 };
        let next = piece.fill(first..topic.partitions, |piece, partition| {
            let heap_bytes = if partition == first { name.len() } else { 0 };
            piece.push(size(shard, name.clone(), topic, partition), heap_bytes);
        });
        if let Some(partition) = next {
            return Some((topic.name.clone(), partition));
        }
    }
    None
}

/// The row of those partitions of one topic that have a replica on the node; none if there are none.
fn topic(sizes: &[PartitionSize], brokers: &Brokers, node_id: i32) -> Option<DescribeLogDirsTopic> {
    // The topic may have grown while the sizes were read.
    let last = sizes.last()?;
    let placement = brokers.place(&last.layout);
    let is_own = |size: &&PartitionSize| placement.replicas(size.partition).iter().any(|id| id == node_id);
    let partition = |size: &PartitionSize| DescribeLogDirsPartition {
        partition_index: size.partition,
        partition_size: i64::try_from(size.bytes).unwrap_or(i64::MAX),
        ..Default::default()
    };
    let partitions: Vec<_> = sizes.iter().filter(is_own).map(partition).collect();
    (!partitions.is_empty()).then(|| DescribeLogDirsTopic {
        name: last.topic.clone(),
        partitions,
        ..Default::default()
    })
}
