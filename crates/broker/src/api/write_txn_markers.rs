//! WriteTxnMarkers 1-2: ends a transaction on partitions for an administrator (T-120 to T-131, T-234). Left out:
//! markers for the offsets topic. Its partitions do not exist as partitions, and a transaction and its offsets end in
//! one record, so none can hang there.

use super::common::authorization::{CLUSTER_DENIED, Verdict};
use super::common::partition_lookup;
use super::common::subject::{Partition, Reason};
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::partitions::{MarkerError, TxnMarker, WriteTxnMarkers};
use ottla_core::{Facts, Rejection};
use ottla_types::acl::Operation;
use ottla_types::{ProducerEpoch, ProducerId, TopicPartition};
use ottla_wire::messages::write_txn_markers_request::WritableTxnMarker;
use ottla_wire::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use ottla_wire::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use ottla_wire::{ErrorCode, Text, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// Needs ALTER or CLUSTER_ACTION on the cluster (S-332).
pub(crate) fn authorize(
    request: &mut WriteTxnMarkersRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<WriteTxnMarkersResponse> {
    let allowed = rights.probes(Operation::Alter, Resource::Cluster)
        || rights.allows(Operation::ClusterAction, Resource::Cluster);
    Verdict::when(allowed, || {
        let mut codes = std::iter::repeat(ErrorCode(CLUSTER_DENIED));
        let marker = |marker: &WritableTxnMarker| WritableTxnMarkerResult {
            producer_id: marker.producer_id,
            topics: topics(marker, &mut codes),
            ..Default::default()
        };
        let markers = request.markers.iter().map(marker).collect();
        WriteTxnMarkersResponse { markers, ..Default::default() }
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: WriteTxnMarkersRequest,
    _version: i16,
) -> Result<WriteTxnMarkersResponse, super::AnswerError> {
    let asked: Vec<(Text, i32)> = request.markers.iter().flat_map(named).collect();
    let without_producer: Vec<bool> =
        request.markers.iter().flat_map(|m| named(m).map(|_| has_no_producer(m))).collect();
    let mut found = partition_lookup::find(ctx, asked.clone()).await?;
    for (place, _) in
        found.iter_mut().zip(&without_producer).filter(|(_, without_producer)| **without_producer)
    {
        *place = None;
    }
    let mut rest = found.iter();
    let markers: Vec<TxnMarker> = request.markers.iter().map(|marker| to_core(marker, &mut rest)).collect();
    let results = ctx.host.submit(session.attributed(WriteTxnMarkers { markers })).await?;
    let mut written = results.into_iter().flatten();
    let places = found.iter().zip(&without_producer);
    let mut codes = places.zip(&asked).map(|((found, without_producer), (topic, partition))| {
        if *without_producer {
            let code = ErrorCode::INVALID_REQUEST;
            let why = "a marker needs a producer id and an epoch";
            ctx.refused(Partition(topic, Uuid::ZERO, *partition), code, &Reason(None, why));
            return code;
        }
        let unknown = || {
            let error = MarkerError::UnknownPartition;
            let facts = Facts::None;
            Err(Rejection { error, rule: Some("T-123"), facts })
        };
        let result = if found.is_some() { written.next().unwrap_or_else(unknown) } else { unknown() };
        let Err(refusal) = result else { return ErrorCode::NONE };
        let code = code(refusal.error);
        ctx.refused(Partition(topic, Uuid::ZERO, *partition), code, &refusal);
        code
    });
    let results = request.markers.iter().map(|marker| {
        let topics = topics(marker, &mut codes);
        log(session, marker, &topics);
        (marker.producer_id, topics)
    });
    let markers = concatenate_by_key(results).into_iter().map(|(producer_id, topics)| {
        WritableTxnMarkerResult { producer_id, topics: merge(topics), ..Default::default() }
    });
    Ok(WriteTxnMarkersResponse { markers: markers.collect(), ..Default::default() })
}

fn log(session: &Session, marker: &WritableTxnMarker, topics: &[WritableTxnMarkerTopicResult]) {
    let what = if marker.transaction_result { "commit marker written" } else { "abort marker written" };
    let producer = format!("producer {} with epoch {}", marker.producer_id, marker.producer_epoch);
    for topic in topics {
        let written = topic.partitions.iter().filter(|one| one.error_code == 0);
        let written = written.map(|one| (one.partition_index, String::new()));
        audit::partition_changes(session.caller(), what, &producer, &topic.name, written);
    }
}

/// Whether a marker has no producer id or no epoch.
fn has_no_producer(marker: &WritableTxnMarker) -> bool {
    marker.producer_id < 0 || marker.producer_epoch < 0
}

fn named(marker: &WritableTxnMarker) -> impl Iterator<Item = (Text, i32)> {
    let topics = marker.topics.iter();
    topics.flat_map(|topic| topic.partition_indexes.iter().map(|partition| (topic.name.clone(), partition)))
}

/// The marker as a command of the core. Takes the marker's partitions from the iterator.
fn to_core<'a>(
    marker: &WritableTxnMarker,
    found: &mut impl Iterator<Item = &'a Option<TopicPartition>>,
) -> TxnMarker {
    let count = named(marker).count();
    TxnMarker {
        producer_id: ProducerId(marker.producer_id),
        producer_epoch: ProducerEpoch(marker.producer_epoch),
        coordinator_epoch: marker.coordinator_epoch,
        commit: marker.transaction_result,
        bumped: marker.transaction_version >= 2,
        partitions: found.take(count).copied().flatten().collect(),
    }
}

fn topics(
    marker: &WritableTxnMarker,
    codes: &mut impl Iterator<Item = ErrorCode>,
) -> Vec<WritableTxnMarkerTopicResult> {
    let mut topics = Vec::with_capacity(marker.topics.len());
    for topic in &marker.topics {
        let partitions = topic.partition_indexes.iter().zip(codes.by_ref());
        let partitions = partitions.map(|(partition_index, code)| WritableTxnMarkerPartitionResult {
            partition_index,
            error_code: code.0,
            ..Default::default()
        });
        topics.push(WritableTxnMarkerTopicResult {
            name: topic.name.clone(),
            partitions: partitions.collect(),
            ..Default::default()
        });
    }
    topics
}

/// Merges the results of the markers of one producer (T-123). The last result of a partition counts.
fn merge(topics: Vec<WritableTxnMarkerTopicResult>) -> Vec<WritableTxnMarkerTopicResult> {
    let by_name = concatenate_by_key(topics.into_iter().map(|topic| (topic.name, topic.partitions)));
    let merged = by_name.into_iter().map(|(name, mut partitions)| {
        let mut seen = BTreeSet::new();
        partitions.reverse();
        partitions.retain(|partition| seen.insert(partition.partition_index));
        partitions.reverse();
        WritableTxnMarkerTopicResult { name, partitions, ..Default::default() }
    });
    merged.collect()
}

/// Concatenates the lists of equal keys. The keys keep the order of their first occurrence.
fn concatenate_by_key<K: Ord + Clone, V>(lists: impl Iterator<Item = (K, Vec<V>)>) -> Vec<(K, Vec<V>)> {
    let mut positions = BTreeMap::new();
    let mut result: Vec<(K, Vec<V>)> = Vec::new();
    for (key, list) in lists {
        let position = *positions.entry(key.clone()).or_insert(result.len());
        match result.get_mut(position) {
            Some((_, earlier)) => earlier.extend(list),
            None => result.push((key, list)),
        }
    }
    result
}

fn code(error: MarkerError) -> ErrorCode {
    match error {
        MarkerError::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        MarkerError::StaleEpoch => ErrorCode::INVALID_PRODUCER_EPOCH,
        MarkerError::CoordinatorFenced => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
    }
}
