//! The lane that copies the adopted parts of topics that have become compacted into runs.

use super::context::{Context, PlannedJob};
use super::job::{PartPlace, Task};
use super::limits::RETRY_DELAY;
use crate::partitions::MergeRange;
use ottla_types::TopicPartition;
use ottla_types::record::RunPart;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct ConversionLane {
    /// No compacted topic had an adopted part at the last look, and nothing has been configured or adopted since.
    pub(super) is_settled: bool,
}

impl ConversionLane {
    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        if self.is_settled || !context.may_reclaim() {
            return None;
        }
        let parts = of_compacted_topics(context);
        self.is_settled = parts.is_empty();
        if self.is_settled { None } else { copy(context, parts) }
    }
}

/// The oldest come first, so that a job reads few segments.
fn of_compacted_topics(context: &Context<'_>) -> Vec<(TopicPartition, RunPart)> {
    let partitions = context.shard.partitions();
    let mut parts = Vec::new();
    if partitions.adopted_parts() == 0 {
        return parts;
    }
    let can_copy =
        |part: &&RunPart| part.adopted().is_some() && !context.runs.is_damaged(PartPlace::of(part));
    for topic in context.shard.catalog().stored_topics().filter(|topic| topic.settings.compact) {
        for at in (0..topic.partitions).map(|partition| TopicPartition { topic: topic.id, partition }) {
            if let Some(partition) = partitions.stored(at).filter(|partition| partition.has_adopted()) {
                parts.extend(partition.parts().iter().filter(can_copy).map(|part| (at, *part)));
            }
        }
    }
    parts.sort_unstable_by_key(|(_, part)| part.adopted().map(|place| place.start));
    parts
}

/// The job for as many of the first parts as fit into a run and on the disk.
fn copy(context: &mut Context<'_>, parts: Vec<(TopicPartition, RunPart)>) -> Option<PlannedJob> {
    let mut budget = context.budget();
    let range = |(at, part): (TopicPartition, RunPart)| {
        let topic = context.shard.catalog().stored_topic(at.topic)?;
        let partition = context.shard.partitions().stored(at)?;
        Some(MergeRange { parts: vec![part], ..context.merge_range(topic, at, partition) })
    };
    let mut ranges: Vec<_> =
        parts.into_iter().take_while(|(_, part)| budget.admit(part)).filter_map(range).collect();
    if ranges.is_empty() {
        context.wake_at(context.now.after(RETRY_DELAY));
        return None;
    }
    ranges.sort_by_key(|range| (range.class, range.partition));
    Some(PlannedJob { task: Task::Merge(ranges), cost: budget.cost(), runs: BTreeSet::new() })
}
