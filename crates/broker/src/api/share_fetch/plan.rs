//! Plans a ShareFetch on the state machine: what has to be read to acquire the next available records.

use crate::api::common::acknowledgements::ShareFailure;
use crate::api::list_offsets::OffsetKind;
use crate::fetch::reading::PartitionRead;
use ottla_core::Shard;
use ottla_core::config::OffsetReset;
use ottla_core::groups::share::{AcquireLimits, SharePartition};
use ottla_core::partitions::{Isolation, Partition};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::{ErrorCode, Text};

/// How much a ShareFetch wants.
#[derive(Clone, Copy, Debug)]
pub(super) struct FetchBounds {
    pub(super) min_bytes: u64,
    pub(super) max_bytes: u64,
    pub(super) limits: AcquireLimits,
}

pub(super) struct FetchPlan {
    pub(super) isolation: Isolation,
    pub(super) failures: Vec<(TopicPartition, ShareFailure)>,
    /// The partitions without a start offset, each with the name of its topic.
    pub(super) unstarted: Vec<(TopicPartition, Text)>,
    /// Where they start (G-128).
    pub(super) reset: OffsetKind,
    pub(super) reads: Vec<(TopicPartition, PartitionRead)>,
    /// The fetch need not wait for more records.
    pub(super) is_enough: bool,
}

impl FetchPlan {
    pub(super) fn new(
        shard: &Shard,
        now: Millis,
        group_id: &str,
        partitions: &[TopicPartition],
        bounds: FetchBounds,
    ) -> FetchPlan {
        let config = shard.catalog().group_config(group_id).share();
        let isolation = if config.is_read_committed { Isolation::Committed } else { Isolation::Uncommitted };
        let mut failures = Vec::new();
        let mut unstarted = Vec::new();
        let mut reads = Vec::new();
        let mut wanted_records = bounds.limits.max_records;
        let mut readable_bytes = 0;
        for &at in partitions {
            match find(shard, group_id, at) {
                Err((code, why)) => failures.push((at, (code, why.to_owned()))),
                Ok((topic, _, state)) if state.start() == Offset::NONE => unstarted.push((at, topic.into())),
                Ok((_, log, state)) => {
                    match state.next_read(log.log_start()..log.end(isolation), config.window, wanted_records)
                    {
                        Some((offsets, available)) => {
                            wanted_records -= available;
                            readable_bytes += log.readable_bytes(offsets.start, bounds.min_bytes, isolation);
                            reads.push((
                                at,
                                PartitionRead::new(
                                    at,
                                    offsets.start,
                                    log.bytes_holding(&offsets, bounds.max_bytes),
                                ),
                            ));
                        }
                        // An acquisition without records still moves the start over deleted records (G-130).
                        None if state.start() < log.log_start() => {
                            reads.push((at, PartitionRead::new(at, log.log_start(), 0)))
                        }
                        None => {}
                    }
                }
            }
        }
        let even_share = bounds.max_bytes / reads.len().max(1) as u64;
        reads.iter_mut().for_each(|(_, read)| read.max_bytes = read.max_bytes.min(even_share));
        let reset = match config.offset_reset {
            OffsetReset::Latest => OffsetKind::Latest,
            OffsetReset::Earliest => OffsetKind::Earliest,
            OffsetReset::ByDuration(age) => OffsetKind::Time(shard.wall(now).since(age).max(Millis(0))),
        };
        let is_enough = readable_bytes >= bounds.min_bytes || wanted_records <= 0;
        FetchPlan { isolation, failures, unstarted, reset, reads, is_enough }
    }
}

/// The name of the topic, the log of the partition, and the group's state of it.
fn find<'a>(
    shard: &'a Shard,
    group_id: &str,
    at: TopicPartition,
) -> Result<(&'a str, &'a Partition, &'a SharePartition), (ErrorCode, &'static str)> {
    let unknown = |why| (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, why);
    let topic =
        shard.catalog().topic(at.topic).ok_or((ErrorCode::UNKNOWN_TOPIC_ID, "there is no such topic"))?;
    let log = shard.partitions().get(at).ok_or(unknown("the topic has no such partition"))?;
    let state = shard.groups().share(group_id).and_then(|group| group.partitions().get(at));
    Ok((
        &topic.name,
        log,
        state.ok_or(unknown("no member of the share group is subscribed to the partition"))?,
    ))
}
