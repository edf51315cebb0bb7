//! Lists of partition numbers in requests.
//!
//! A number takes four bytes of a frame and no memory when it is decoded, but it becomes a row of a hundred bytes. So
//! these lists have a limit of their own, and are charged before a request is authorized.

use ottla_wire::messages::{
    AddPartitionsToTxnRequest, AlterReplicaLogDirsRequest, DescribeLogDirsRequest, DescribeProducersRequest,
    ElectLeadersRequest, FetchRequest, ListPartitionReassignmentsRequest, ListTransactionsRequest,
    OffsetFetchRequest, ShareFetchRequest, WriteTxnMarkersRequest,
};
use ottla_wire::{ApiKey, Numbers};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};

/// The most numbers in the lists of one request.
pub(crate) const MAX_NUMBERS: usize = 250_000;
/// The memory of the row of a number, in bytes.
const ROW_BYTES: usize = 128;

/// The memory of the rows for `count` numbers, in bytes. The numbers of a fetch are partitions to forget, which get no
/// rows. A fetch must hold no charge anyway, because it may wait for as long as its client wants.
pub(crate) fn row_bytes(key: ApiKey, count: usize) -> usize {
    if key == ApiKey::FETCH || key == ApiKey::SHARE_FETCH { 0 } else { count * ROW_BYTES }
}

/// The numbers in a request that become keys or rows. The APIs of groups limit their lists themselves.
pub(crate) fn count(key: ApiKey, request: &dyn Any) -> usize {
    fn sum<'a, T: 'a>(items: impl IntoIterator<Item = &'a T>, list: fn(&T) -> &Numbers<i32>) -> usize {
        items.into_iter().map(|item| list(item).len()).sum()
    }
    // The most frequent request is not compared with every type.
    if key == ApiKey::PRODUCE {
        0
    } else if let Some(request) = request.downcast_ref::<FetchRequest>() {
        sum(&request.forgotten_topics_data, |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<OffsetFetchRequest>() {
        let of_groups = request.groups.iter().flat_map(|group| group.topics.iter().flatten());
        sum(of_groups, |topic| &topic.partition_indexes)
            + sum(request.topics.iter().flatten(), |topic| &topic.partition_indexes)
    } else if let Some(request) = request.downcast_ref::<AddPartitionsToTxnRequest>() {
        let of_transactions = request.transactions.iter().flat_map(|transaction| &transaction.topics);
        sum(of_transactions.chain(&request.v3_and_below_topics), |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<WriteTxnMarkersRequest>() {
        sum(request.markers.iter().flat_map(|marker| &marker.topics), |topic| &topic.partition_indexes)
    } else if let Some(request) = request.downcast_ref::<AlterReplicaLogDirsRequest>() {
        sum(request.dirs.iter().flat_map(|folder| &folder.topics), |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<DescribeLogDirsRequest>() {
        sum(request.topics.iter().flatten(), |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<ElectLeadersRequest>() {
        sum(request.topic_partitions.iter().flatten(), |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<ListPartitionReassignmentsRequest>() {
        sum(request.topics.iter().flatten(), |topic| &topic.partition_indexes)
    } else if let Some(request) = request.downcast_ref::<DescribeProducersRequest>() {
        sum(&request.topics, |topic| &topic.partition_indexes)
    } else if let Some(request) = request.downcast_ref::<ShareFetchRequest>() {
        sum(&request.forgotten_topics_data, |topic| &topic.partitions)
    } else if let Some(request) = request.downcast_ref::<ListTransactionsRequest>() {
        request.producer_id_filters.len()
    } else {
        0
    }
}

/// Each topic once, in the order of its first occurrence, with its distinct partitions in ascending order.
pub(crate) fn merge<'a, K: Ord + Clone>(
    topics: impl Iterator<Item = (K, &'a Numbers<i32>)>,
) -> Vec<(K, Numbers<i32>)> {
    let mut positions = BTreeMap::new();
    let mut merged: Vec<(K, BTreeSet<i32>)> = Vec::new();
    for (topic, partitions) in topics {
        let position = *positions.entry(topic.clone()).or_insert(merged.len());
        if position == merged.len() {
            merged.push((topic, BTreeSet::new()));
        }
        merged[position].1.extend(partitions);
    }
    merged.into_iter().map(|(topic, partitions)| (topic, partitions.into_iter().collect())).collect()
}
