//! Reads the offsets that an OffsetFetch asks for. The nested lists of the request become one list of steps, so that
//! the read can pause anywhere.

use crate::api::common::group_member::fencing_code;
use crate::api::common::offset_topics::topic_ref;
use crate::api::common::partition_lists;
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::work::pieces::{Piece, Scan};
use ottla_core::Shard;
use ottla_core::offsets::OffsetLookup;
use ottla_types::{Millis, TopicId, TopicPartition};
use ottla_wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use ottla_wire::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use ottla_wire::{ErrorCode, Text, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What applies to all groups of a request.
#[derive(Clone, Copy)]
pub(super) struct Query {
    pub(super) require_stable: bool,
    pub(super) by_id: bool,
}

/// A part of the request. `group` and `topic` are positions in its lists.
#[derive(Clone, Copy)]
enum Step {
    Group { group: usize },
    Topic { group: usize, topic: usize },
    Partition { group: usize, topic: usize, index: i32 },
    AllPartitions { group: usize },
}

/// The next step, and within [`Step::AllPartitions`] the next partition.
#[derive(Default)]
struct Cursor {
    step: usize,
    partition: Option<TopicPartition>,
}

/// A part of the response. A topic belongs to the group before it, and a partition to the topic before it.
enum Row {
    Group { group_id: Text, error: ErrorCode },
    Topic { name: Text, topic_id: Uuid, is_named: bool },
    Partition(OffsetFetchResponsePartitions),
}

impl Query {
    /// The groups of the response. `is_visible` decides on the topics that the request does not name.
    pub(super) async fn read(
        self,
        ctx: &Context,
        groups: Vec<OffsetFetchRequestGroup>,
        is_visible: impl Fn(&str) -> bool,
    ) -> Result<Vec<OffsetFetchResponseGroup>, HostError> {
        let groups = Arc::new(groups);
        let without_repeats = || self.scan(Arc::new(merge_groups(&groups)));
        let rows = ctx.rows().scan_or_distinct(self.scan(Arc::clone(&groups)), without_repeats);
        Ok(nest(rows.await?, is_visible))
    }

    fn scan(self, groups: Arc<Vec<OffsetFetchRequestGroup>>) -> impl Scan<Cursor, Row> {
        let steps = steps(&groups);
        move |shard: &Shard, _: Millis, mut from: Cursor, piece: &mut Piece<Row>| {
            for (step, what) in steps.iter().enumerate().skip(from.step) {
                if piece.is_full() {
                    return Some(Cursor { step, partition: None });
                }
                let row = match *what {
                    Step::Group { group } => group_row(shard, &groups[group]),
                    Step::Topic { group, topic } => {
                        let asked = named_topic(&groups[group], topic);
                        Row::Topic { name: asked.name.clone(), topic_id: asked.topic_id, is_named: true }
                    }
                    Step::Partition { group, topic, index } => {
                        Row::Partition(self.partition(shard, &groups[group], topic, index))
                    }
                    Step::AllPartitions { group } => {
                        match self.all(shard, &groups[group].group_id, from.partition.take(), piece) {
                            None => continue,
                            partition => return Some(Cursor { step, partition }),
                        }
                    }
                };
                push(piece, row);
            }
            None
        }
    }

    /// A partition that the request names. An unknown topic name is no error, an unknown id is.
    fn partition(
        self,
        shard: &Shard,
        group: &OffsetFetchRequestGroup,
        topic: usize,
        index: i32,
    ) -> OffsetFetchResponsePartitions {
        let asked = named_topic(group, topic);
        let topic = match self.by_id {
            true => shard.catalog().topic_by(&topic_ref(&asked.name, asked.topic_id, true)),
            false => shard.catalog().topic_named(&asked.name),
        };
        match topic {
            Some(_) if self.require_stable && shard.withholds_offsets(&group.group_id) => {
                partition_row(index, OffsetLookup::Unstable)
            }
            Some(topic) => {
                let at = TopicPartition { topic: topic.id, partition: index };
                partition_row(index, shard.offsets().fetch(&group.group_id, at, self.require_stable))
            }
            None if self.by_id => without(index, ErrorCode::UNKNOWN_TOPIC_ID),
            None => without(index, ErrorCode::NONE),
        }
    }

    /// Adds the partitions with a committed offset from `first` on (T-182). Returns the first that did not fit.
    fn all(
        self,
        shard: &Shard,
        group_id: &str,
        first: Option<TopicPartition>,
        piece: &mut Piece<Row>,
    ) -> Option<TopicPartition> {
        let mut current: Option<TopicId> = None;
        let offsets = shard.offsets().fetch_from(group_id, first, self.require_stable);
        let next = piece.fill(offsets, |piece, (at, lookup)| {
            let Some(topic) = shard.catalog().topic(at.topic) else { return };
            if current.replace(at.topic) != Some(at.topic) {
                let topic_id = if self.by_id { to_uuid(at.topic) } else { Uuid::ZERO };
                push(piece, Row::Topic { name: topic.name.as_str().into(), topic_id, is_named: false });
            }
            push(piece, Row::Partition(partition_row(at.partition, lookup)));
        });
        next.map(|(at, _)| at)
    }
}

fn named_topic(group: &OffsetFetchRequestGroup, topic: usize) -> &OffsetFetchRequestTopics {
    &group.topics.as_deref().unwrap_or_default()[topic]
}

fn steps(groups: &[OffsetFetchRequestGroup]) -> Vec<Step> {
    let mut steps = Vec::new();
    for (group, asked) in groups.iter().enumerate() {
        steps.push(Step::Group { group });
        if asked.topics.is_none() {
            steps.push(Step::AllPartitions { group });
        }
        for (topic, asked) in asked.topics.iter().flatten().enumerate() {
            steps.push(Step::Topic { group, topic });
            steps.extend(asked.partition_indexes.iter().map(|index| Step::Partition { group, topic, index }));
        }
    }
    steps
}

fn push(piece: &mut Piece<Row>, row: Row) {
    let heap_bytes = match &row {
        Row::Group { group_id: text, .. } | Row::Topic { name: text, .. } => text.len(),
        Row::Partition(partition) => partition.metadata.as_deref().map_or(0, str::len),
    };
    piece.push(row, heap_bytes);
}

/// Each group once, with everything that any of its entries asks for. The first entry names the member.
fn merge_groups(groups: &[OffsetFetchRequestGroup]) -> Vec<OffsetFetchRequestGroup> {
    let mut by_id: BTreeMap<&Text, Vec<&OffsetFetchRequestGroup>> = BTreeMap::new();
    for group in groups {
        by_id.entry(&group.group_id).or_default().push(group);
    }
    let merge = |first: &OffsetFetchRequestGroup| {
        let entries = by_id.remove(&first.group_id)?;
        let lists: Option<Vec<_>> = entries.iter().map(|entry| entry.topics.as_ref()).collect();
        Some(OffsetFetchRequestGroup {
            group_id: first.group_id.clone(),
            member_id: first.member_id.clone(),
            member_epoch: first.member_epoch,
            topics: lists.map(|lists| merge_topics(lists.into_iter().flatten())),
            ..Default::default()
        })
    };
    groups.iter().filter_map(merge).collect()
}

fn merge_topics<'a>(
    topics: impl Iterator<Item = &'a OffsetFetchRequestTopics>,
) -> Vec<OffsetFetchRequestTopics> {
    let lists = topics.map(|topic| ((&topic.name, topic.topic_id), &topic.partition_indexes));
    let merged = partition_lists::merge(lists).into_iter().map(|((name, topic_id), partition_indexes)| {
        OffsetFetchRequestTopics { name: name.clone(), topic_id, partition_indexes, ..Default::default() }
    });
    merged.collect()
}

/// Puts the rows into their groups and topics. A group with an error has no topics.
fn nest(rows: Vec<Row>, is_visible: impl Fn(&str) -> bool) -> Vec<OffsetFetchResponseGroup> {
    let mut groups: Vec<OffsetFetchResponseGroup> = Vec::new();
    let mut is_shown = false;
    for row in rows {
        match (row, groups.last_mut()) {
            (Row::Group { group_id, error }, _) => {
                groups.push(OffsetFetchResponseGroup { group_id, error_code: error.0, ..Default::default() });
            }
            (Row::Topic { name, topic_id, is_named }, Some(group)) => {
                is_shown = group.error_code == 0 && (is_named || is_visible(&name));
                // A piece that begins within a topic names it again.
                let continues = !is_named && group.topics.last().is_some_and(|last| last.name == name);
                if is_shown && !continues {
                    group.topics.push(OffsetFetchResponseTopics { name, topic_id, ..Default::default() });
                }
            }
            (Row::Partition(partition), Some(group)) => {
                if let Some(topic) = group.topics.last_mut().filter(|_| is_shown) {
                    topic.partitions.push(partition);
                }
            }
            (_, None) => {}
        }
    }
    groups
}

fn group_row(shard: &Shard, asked: &OffsetFetchRequestGroup) -> Row {
    let checked =
        shard.groups().check_offset_fetch(&asked.group_id, asked.member_id.as_deref(), asked.member_epoch);
    let error = checked.map_or_else(|rejection| fencing_code(rejection.error), |_| ErrorCode::NONE);
    Row::Group { group_id: asked.group_id.clone(), error }
}

fn partition_row(index: i32, lookup: OffsetLookup<'_>) -> OffsetFetchResponsePartitions {
    match lookup {
        OffsetLookup::None => without(index, ErrorCode::NONE),
        OffsetLookup::Unstable => without(index, ErrorCode::UNSTABLE_OFFSET_COMMIT),
        OffsetLookup::Offset(committed) => OffsetFetchResponsePartitions {
            partition_index: index,
            committed_offset: committed.offset.0,
            committed_leader_epoch: committed.leader_epoch,
            metadata: Some(committed.metadata.as_str().into()),
            ..Default::default()
        },
    }
}

/// The row of a partition without an offset.
pub(super) fn without(index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index: index,
        committed_offset: -1,
        metadata: Some(Text::default()),
        error_code: error.0,
        ..Default::default()
    }
}
