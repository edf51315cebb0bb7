//! The lane that copies adopted parts into runs after all: those of topics that have become compacted, and the last
//! survivors in segments that are mostly dead.

use super::classes::retention;
use super::context::{Context, PlannedJob};
use super::job::{PartPlace, SweptSegment, Task};
use super::limits::RETRY_DELAY;
use crate::partitions::{MergeRange, time_of};
use ottla_types::record::RunPart;
use ottla_types::{Millis, TopicPartition};
use std::collections::{BTreeSet, VecDeque};

/// Retention by size makes segments sparse shortly before it frees them, so their survivors get this long to die.
const SPARSE_DELAY: Millis = Millis(60_000);

#[derive(Debug, Default)]
pub(super) struct EvacuationLane {
    /// No compacted topic had an adopted part at the last look, and nothing has been configured or adopted since.
    pub(super) is_settled: bool,
    /// The segments that are less than a quarter live.
    sparse: BTreeSet<u64>,
    /// When to look at the parts in each of them.
    reviews: VecDeque<(Millis, u64)>,
}

impl EvacuationLane {
    pub(super) fn note_sweep(&mut self, now: Millis, swept: &SweptSegment) {
        if swept.live_bytes < swept.used_bytes / 4 && self.sparse.insert(swept.segment) {
            self.reviews.push_back((now.after(SPARSE_DELAY), swept.segment));
        }
    }

    pub(super) fn forget(&mut self, segment: u64) {
        self.sparse.remove(&segment);
    }

    pub(super) fn plan(&mut self, context: &mut Context<'_>) -> Option<PlannedJob> {
        if !context.may_reclaim() {
            return None;
        }
        if !self.is_settled {
            let parts = of_compacted_topics(context);
            if !parts.is_empty() {
                return copy(context, parts);
            }
            self.is_settled = true;
        }
        let &(_, segment) = self.reviews.front().filter(|(due, _)| context.has_reached(*due))?;
        let parts = context.shard.partitions().parts_in_segment(segment).map(|(at, part)| (at, *part));
        let survivors: Vec<_> = parts.filter(|(at, part)| self.is_survivor(context, *at, part)).collect();
        if survivors.is_empty() {
            self.reviews.pop_front();
            context.wake_at(context.now);
            return None;
        }
        copy(context, survivors)
    }

    /// Most of the part's segments must be sparse. Otherwise each copy would make the next segments sparse in turn.
    fn is_survivor(&self, context: &Context<'_>, at: TopicPartition, part: &RunPart) -> bool {
        let Some((place, topic)) = part.adopted().zip(context.shard.catalog().stored_topic(at.topic)) else {
            return false;
        };
        let age = context.shard.wall(context.now).since(time_of(part.max_timestamp, part.appended));
        age.0 <= retention(topic).0 / 4 * 3
            && !context.runs.is_damaged(PartPlace::of(part))
            && 4 * self.sparse.range(place.segments()).count() >= 3 * place.segments().count()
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
