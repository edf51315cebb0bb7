//! Figures of topics, groups and transactions.

use super::{Labels, MetricsEncoder};
use crate::shard::figures::{GROUP_STATES, OffsetFigures, PartitionFigures, ShardFigures};
use crate::shard::lag::TopicLag;
use ottla_broker::{Metrics, Placement, TopicMetrics};
use ottla_types::TopicId;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

/// Writes the metrics that are specific to this node.
pub(super) fn write_node(
    figures: &ShardFigures,
    metrics: &Metrics,
    encoder: &mut MetricsEncoder<'_>,
) -> fmt::Result {
    write_traffic(figures, metrics, encoder)?;
    write_memory(figures, encoder)
}

/// Writes the metrics that are the same on all nodes of a cluster.
pub(super) fn write_cluster(
    figures: &ShardFigures,
    placement: &Placement,
    encoder: &mut MetricsEncoder<'_>,
) -> fmt::Result {
    let partitions =
        figures.topics.iter().map(|topic| (vec![("topic", (&topic.name).into())], topic.layout.partitions));
    encoder.gauges("kafka_topic_partitions", "Number of partitions in a topic", partitions)?;
    write_partitions(figures, encoder)?;
    write_replicas(figures, placement, encoder)?;
    write_groups(figures, encoder)?;
    encoder.gauge("ottla_transactions_open", "Open transactions", figures.open_transactions)?;
    encoder.gauge(
        "ottla_oldest_transaction_age_seconds",
        "Age of the oldest open transaction; 0 if there is none",
        figures.oldest_transaction_age_ms as f64 / 1000.0,
    )?;
    encoder.gauges(
        "ottla_early_ack_producer",
        "1 for each transactional id whose steps are acknowledged early",
        figures.early_ack_ids.iter().map(|id| (vec![("transactional_id", id.as_str().into())], 1)),
    )?;
    encoder.gauge("ottla_transactional_ids", "Known transactional ids", figures.transactional_ids)?;
    encoder.gauge(
        "ottla_producers",
        "Producers tracked by partitions, counted once per partition",
        figures.producers,
    )?;
    encoder.gauge("ottla_acls", "ACLs", figures.acls)?;
    encoder.gauge("ottla_delegation_tokens", "Delegation tokens", figures.delegation_tokens)?;
    let what = "Topics, partitions, groups and offsets whose series are omitted because there are too many";
    encoder.gauge("ottla_series_left_out", what, figures.left_out)
}

fn write_memory(figures: &ShardFigures, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let parts = figures.state_bytes.parts().map(|(name, bytes)| (vec![("of", name.into())], bytes));
    encoder.gauges("ottla_state_bytes", "Estimated memory used by the stored state", parts)?;
    let what = "Memory limit for the stored state; once it is reached, new state is rejected";
    encoder.gauge("ottla_state_limit_bytes", what, figures.state_limit_bytes)?;
    let what = "Requests to create new state that were rejected for lack of memory";
    encoder.counter("ottla_state_refusals", what, figures.memory_refusals)?;
    encoder.gauge("ottla_process_memory_limit_bytes", "ottla.memory.limit.bytes", figures.memory_limit_bytes)
}

fn write_traffic(figures: &ShardFigures, metrics: &Metrics, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let traffic: HashMap<TopicId, Arc<TopicMetrics>> = metrics.topics().into_iter().collect();
    let counts = |figure: fn(&TopicMetrics) -> u64| -> Vec<(Labels<'_>, u64)> {
        let rows =
            figures.topics.iter().filter_map(|topic| Some((&topic.name, traffic.get(&topic.layout.id)?)));
        rows.map(|(name, topic)| (vec![("topic", name.into())], figure(topic))).collect()
    };
    let name = "ottla_topic_produced_bytes";
    encoder.counters(name, "Batch bytes appended", counts(|topic| topic.produced_bytes.get()))?;
    let name = "ottla_topic_produced_records";
    encoder.counters(name, "Records appended", counts(|topic| topic.produced_records.get()))?;
    let name = "ottla_topic_fetched_bytes";
    encoder.counters(name, "Batch bytes sent to consumers", counts(|topic| topic.fetched_bytes.get()))?;
    let name = "ottla_topic_fetched_records";
    encoder.counters(
        name,
        "Offsets covered by the batches sent to consumers",
        counts(|topic| topic.fetched_records.get()),
    )
}

fn write_partitions(figures: &ShardFigures, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let by_partition = |figure: fn(&PartitionFigures) -> i64| {
        figures.partitions.iter().map(move |one| (labels(figures, one), figure(one)))
    };
    encoder.gauges(
        "kafka_topic_partition_current_offset",
        "High watermark of a partition: the end of its durable records",
        by_partition(|one| one.high_watermark),
    )?;
    encoder.gauges(
        "kafka_topic_partition_oldest_offset",
        "Oldest readable offset of a partition",
        by_partition(|one| one.start),
    )?;
    encoder.gauges(
        "ottla_partition_last_stable_offset_lag",
        "Offsets between the last stable offset and the high watermark, which read_committed consumers \
         cannot read yet",
        by_partition(|one| one.high_watermark - one.last_stable),
    )?;
    let sizes = figures.partitions.iter().map(|one| (labels(figures, one), one.bytes));
    encoder.gauges("ottla_partition_size_bytes", "Total size of a partition's readable batches", sizes)
}

fn labels<'a>(figures: &'a ShardFigures, one: &PartitionFigures) -> Labels<'a> {
    let topic = figures.topics.get(one.topic).map_or("", |topic| &topic.name);
    vec![("topic", topic.into()), ("partition", one.partition.to_string().into())]
}

fn write_groups(figures: &ShardFigures, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let counts = GROUP_STATES.into_iter().zip(figures.groups_by_state);
    let states = counts.map(|(state, count)| (vec![("state", state.name().into())], count));
    encoder.gauges("ottla_groups", "Number of groups in each state", states)?;
    let members =
        figures.groups.iter().map(|group| (vec![("consumergroup", (&*group.id).into())], group.members));
    encoder.gauges("kafka_consumergroup_members", "Number of members in a group", members)?;
    write_offsets(figures, encoder)?;
    write_sums(figures, encoder)
}

fn write_offsets(figures: &ShardFigures, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let rows = |is_share: bool| {
        figures.offsets.iter().filter(move |one| one.is_share == is_share).map(move |one| {
            let labels: Labels<'_> = vec![
                (if is_share { "sharegroup" } else { "consumergroup" }, (&*one.group).into()),
                ("topic", (&one.topic).into()),
                ("partition", one.partition.to_string().into()),
            ];
            (labels, one)
        })
    };
    let lags = |is_share| rows(is_share).map(|(labels, one)| (labels, one.lag));
    let seconds = |one: &OffsetFigures| {
        let age_ms = one.oldest_unread.map_or(0, |oldest| figures.now_ms.saturating_sub(oldest.timestamp_ms));
        age_ms.max(0) as f64 / 1000.0
    };
    let ages = |is_share| rows(is_share).map(|(labels, one)| (labels, seconds(one)));
    let offsets = rows(false).map(|(labels, one)| (labels, one.offset));
    encoder.gauges("kafka_consumergroup_current_offset", "A group's committed offset", offsets)?;
    let help = "Readable offsets between a group's committed offset and the high watermark";
    encoder.gauges("kafka_consumergroup_lag", help, lags(false))?;
    encoder.gauges("ottla_sharegroup_lag", "Offsets that a share group has not completed", lags(true))?;
    let help = "Age of the first batch that the group has not processed, based on its timestamp";
    encoder.gauges("ottla_consumergroup_lag_seconds", help, ages(false))?;
    encoder.gauges("ottla_sharegroup_lag_seconds", help, ages(true))
}

fn write_sums(figures: &ShardFigures, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let sums = |figure: fn(&TopicLag) -> i64| {
        figures.sums.iter().map(move |(group, one)| {
            (vec![("consumergroup", (&**group).into()), ("topic", (&one.topic).into())], figure(one))
        })
    };
    let help = "Sum of a group's committed offsets in a topic";
    encoder.gauges("kafka_consumergroup_current_offset_sum", help, sums(|one| one.offset_sum))?;
    let help = "A group's total lag in a topic, over the partitions that have a committed offset";
    encoder.gauges("kafka_consumergroup_lag_sum", help, sums(|one| one.lag - one.uncommitted))?;
    let help = "Offsets in the partitions of a topic for which the group has not committed an offset";
    encoder.gauges("ottla_consumergroup_uncommitted_lag", help, sums(|one| one.uncommitted))
}

/// Writes the Kafka exporter's replica series, which common alert rules need. The values match Metadata responses.
fn write_replicas(
    figures: &ShardFigures,
    placement: &Placement,
    encoder: &mut MetricsEncoder<'_>,
) -> fmt::Result {
    let shown = figures.partitions.last().map_or(0, |last| last.topic + 1);
    let topics: Vec<_> = figures.topics[..shown].iter().map(|topic| placement.of(&topic.layout)).collect();
    let leader = |one: &PartitionFigures| topics[one.topic].leader(one.partition).into();
    let replicas = |one: &PartitionFigures| topics[one.topic].replicas(one.partition).len() as i64;
    let mut write = |name: &str, help: &str, value: &dyn Fn(&PartitionFigures) -> i64| {
        encoder.gauges(name, help, figures.partitions.iter().map(|one| (labels(figures, one), value(one))))
    };
    write("kafka_topic_partition_leader", "The node that leads a partition", &leader)?;
    write("kafka_topic_partition_leader_is_preferred", "1 if the preferred node leads a partition", &|_| 1)?;
    write("kafka_topic_partition_replicas", "Replicas of a partition", &replicas)?;
    write("kafka_topic_partition_in_sync_replica", "Replicas of a partition that are in sync", &replicas)?;
    write("kafka_topic_partition_under_replicated_partition", "1 if a replica is not in sync", &|_| 0)
}
