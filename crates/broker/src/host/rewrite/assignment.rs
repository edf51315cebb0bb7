//! A job and its result as messages between nodes. The envelope is Protocol Buffers, and batches, parts and producers
//! are records in the format of the log.

use super::job::JobResult;
use ottla_core::compaction::Compactable;
use ottla_core::maintenance::{Compaction, JobReport, RunSize, Task};
use ottla_core::partitions::{Install, MergeRange, PartLimits, RetentionClass, TailRange};
use ottla_store::{decode_record, encode_record};
use ottla_types::record::{
    AbortedRestored, BatchesRestored, LogRecord, PartitionRecord, PartsInstalled, PartsRestored,
    ProducerRestored, StoredBatch,
};
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// A job for a replica. It has ranges in one of its three lists.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JobAssignment {
    /// The replica must have applied the log up to here, so that it finds what the job reads.
    #[prost(uint64, tag = "1")]
    pub(crate) position: u64,
    /// The numbers of the new runs begin here, and end before `end_run`.
    #[prost(uint64, tag = "2")]
    pub(super) first_run: u64,
    #[prost(uint64, tag = "3")]
    pub(super) end_run: u64,
    /// [`Compaction::now`].
    #[prost(int64, tag = "4")]
    now: i64,
    #[prost(message, repeated, tag = "5")]
    tail: Vec<RangeMessage>,
    #[prost(message, repeated, tag = "6")]
    merge: Vec<RangeMessage>,
    #[prost(message, repeated, tag = "7")]
    compact: Vec<RangeMessage>,
}

/// A [`Compactable`], and batches outside of runs. The ranges of the other jobs have a subset of its fields.
#[derive(Clone, PartialEq, prost::Message)]
struct RangeMessage {
    #[prost(bool, tag = "1")]
    is_compacted: bool,
    /// A replica only compares it with that of the range before, to see where a new run begins.
    #[prost(uint32, tag = "2")]
    class_number: u32,
    #[prost(uint64, tag = "3")]
    part_bytes: u64,
    #[prost(int64, tag = "4")]
    part_span: i64,
    #[prost(int64, tag = "5")]
    delete_retention: i64,
    #[prost(int64, tag = "6")]
    last: i64,
    /// [`Compactable::dirty`], or [`MergeRange::start`].
    #[prost(int64, tag = "7")]
    start: i64,
    /// Rows of a snapshot. The first one is a `PartsRestored`.
    #[prost(bytes = "vec", repeated, tag = "8")]
    rows: Vec<Vec<u8>>,
}

/// A [`JobResult`].
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JobOutcome {
    /// A `PartsInstalled` for each install.
    #[prost(bytes = "vec", repeated, tag = "1")]
    installs: Vec<Vec<u8>>,
    /// [`Install::bytes`] of each.
    #[prost(uint64, repeated, tag = "2")]
    replaced_bytes: Vec<u64>,
    #[prost(btree_map = "uint64, uint64", tag = "3")]
    ends: BTreeMap<u64, u64>,
    #[prost(uint64, tag = "4")]
    bytes: u64,
    /// [`JobReport::uncleanable`], as two lists of the same length.
    #[prost(bytes = "vec", repeated, tag = "5")]
    aside_topics: Vec<Vec<u8>>,
    #[prost(int32, repeated, tag = "6")]
    aside_partitions: Vec<i32>,
    /// [`RunSize::parts`] of each run.
    #[prost(btree_map = "uint64, uint64", tag = "7")]
    part_counts: BTreeMap<u64, u64>,
    /// [`JobReport::deleted_from`].
    #[prost(bytes = "vec", repeated, tag = "8")]
    deleted_from: Vec<Vec<u8>>,
}

fn encode(record: impl Into<LogRecord>) -> Vec<u8> {
    let mut row = Vec::new();
    encode_record(&record.into(), &mut row);
    row
}

fn decode(row: &[u8]) -> Option<PartitionRecord> {
    if let LogRecord::Partitions(record) = decode_record(row).ok()?.record { Some(record) } else { None }
}

fn empty_range(class: RetentionClass, partition: TopicPartition, cut: PartLimits) -> Compactable {
    Compactable {
        class,
        partition,
        cut,
        delete_retention: Millis(0),
        last: Offset(0),
        dirty: Offset(0),
        parts: Vec::new(),
        aborted: Vec::new(),
        producers: Vec::new(),
    }
}

/// The messages for ranges that are sorted by class.
fn messages(ranges: impl Iterator<Item = (Compactable, Vec<StoredBatch>)>) -> Vec<RangeMessage> {
    let mut last_class = None;
    let mut class_number = 0_u8;
    let mut messages = Vec::new();
    for (range, batches) in ranges {
        if last_class.replace(range.class) != Some(range.class) {
            class_number = class_number.wrapping_add(1);
        }
        messages.push(RangeMessage::of(range, batches, class_number));
    }
    messages
}

impl RangeMessage {
    fn of(range: Compactable, batches: Vec<StoredBatch>, class_number: u8) -> RangeMessage {
        let Compactable { class, partition, cut, delete_retention, last, dirty, parts, aborted, producers } =
            range;
        let mut rows =
            vec![encode(PartsRestored { partition, parts }), encode(BatchesRestored { partition, batches })];
        rows.extend((!aborted.is_empty()).then(|| encode(AbortedRestored { partition, aborted })));
        rows.extend(producers.into_iter().map(|state| encode(ProducerRestored { partition, state })));
        RangeMessage {
            is_compacted: class.compact,
            class_number: class_number.into(),
            part_bytes: cut.bytes,
            part_span: cut.span.0,
            delete_retention: delete_retention.0,
            last: last.0,
            start: dirty.0,
            rows,
        }
    }

    fn range(&self) -> Option<(Compactable, Vec<StoredBatch>)> {
        let (first, rows) = self.rows.split_first()?;
        let PartitionRecord::PartsRestored(PartsRestored { partition, parts }) = decode(first)? else {
            return None;
        };
        let class = RetentionClass::new(self.is_compacted, self.class_number.try_into().ok()?);
        let mut batches = Vec::new();
        let mut range = Compactable {
            delete_retention: Millis(self.delete_retention),
            last: Offset(self.last),
            dirty: Offset(self.start),
            parts,
            ..empty_range(
                class,
                partition,
                PartLimits { bytes: self.part_bytes, span: Millis(self.part_span) },
            )
        };
        for row in rows {
            match decode(row)? {
                PartitionRecord::BatchesRestored(row) => batches = row.batches,
                PartitionRecord::AbortedRestored(row) => range.aborted = row.aborted,
                PartitionRecord::ProducerRestored(row) => range.producers.push(row.state),
                _ => return None,
            }
        }
        Some((range, batches))
    }
}

impl JobAssignment {
    /// The caller sets the position and the numbers of the runs.
    pub(super) fn of(task: &Task) -> JobAssignment {
        let mut assignment = JobAssignment::default();
        match task {
            Task::Tail(ranges) => {
                let range =
                    |one: &TailRange| (empty_range(one.class, one.partition, one.cut), one.batches.clone());
                assignment.tail = messages(ranges.iter().map(range));
            }
            Task::Merge(ranges) => {
                let range = |one: &MergeRange| Compactable {
                    dirty: one.start,
                    parts: one.parts.clone(),
                    ..empty_range(one.class, one.partition, one.cut)
                };
                assignment.merge = messages(ranges.iter().map(|one| (range(one), Vec::new())));
            }
            Task::Compact(work) => {
                assignment.now = work.now.0;
                assignment.compact = messages(work.plan.iter().map(|one| (one.clone(), Vec::new())));
            }
            Task::CollectKeys(_)
            | Task::Clean(_)
            | Task::Survey(_)
            | Task::FindDeadParts(_)
            | Task::Adopt(_)
            | Task::Sweep(_)
            | Task::Evacuate(_)
            | Task::RepairIndex(_) => {}
        }
        assignment
    }

    /// How many runs the job writes at most: one for each retention class.
    pub(super) fn max_runs(&self) -> u64 {
        let class = |range: &RangeMessage| (range.is_compacted, range.class_number);
        let lists = [&self.tail, &self.merge, &self.compact];
        lists.iter().map(|ranges| ranges.chunk_by(|one, next| class(one) == class(next)).count() as u64).sum()
    }

    /// None if the message is malformed. `key_memory` is [`Compaction::memory`].
    pub(super) fn task(&self, key_memory: usize) -> Option<Task> {
        let ranges = |list: &[RangeMessage]| list.iter().map(RangeMessage::range).collect::<Option<Vec<_>>>();
        if !self.compact.is_empty() {
            let plan = ranges(&self.compact)?.into_iter().map(|(range, _)| range).collect();
            return Some(Task::Compact(Compaction { plan, now: Millis(self.now), memory: key_memory }));
        }
        if !self.merge.is_empty() {
            let range = |(Compactable { class, partition, cut, dirty, parts, .. }, _)| MergeRange {
                class,
                partition,
                cut,
                start: dirty,
                parts,
            };
            return Some(Task::Merge(ranges(&self.merge)?.into_iter().map(range).collect()));
        }
        let range = |(Compactable { class, partition, cut, .. }, batches)| TailRange {
            class,
            partition,
            cut,
            batches,
        };
        Some(Task::Tail(ranges(&self.tail)?.into_iter().map(range).collect()))
    }
}

impl JobOutcome {
    pub(super) fn of(JobResult { installs, bytes, report }: JobResult) -> JobOutcome {
        let row = |Install { partition, from, to, parts, bytes }| {
            (encode(PartsInstalled { partition, from, to, parts }), bytes)
        };
        let (installs, replaced_bytes) = installs.into_iter().map(row).unzip();
        let (aside_topics, aside_partitions) =
            report.uncleanable.iter().map(|at| (at.topic.0.to_vec(), at.partition)).unzip();
        let ends = report.runs.iter().map(|(run, size)| (*run, size.end)).collect();
        let part_counts = report.runs.iter().map(|(run, size)| (*run, size.parts)).collect();
        let deleted_from = report.deleted_from.iter().map(|topic| topic.0.to_vec()).collect();
        JobOutcome {
            installs,
            replaced_bytes,
            ends,
            bytes,
            aside_topics,
            aside_partitions,
            part_counts,
            deleted_from,
        }
    }

    /// None if the message is malformed.
    pub(super) fn result(self) -> Option<JobResult> {
        let install = |(row, bytes): (&Vec<u8>, u64)| match decode(row)? {
            PartitionRecord::PartsInstalled(PartsInstalled { partition, from, to, parts }) => {
                Some(Install { partition, from, to, bytes, parts })
            }
            _ => None,
        };
        let partition = |(topic, partition): (Vec<u8>, i32)| {
            Some(TopicPartition { topic: TopicId(topic.try_into().ok()?), partition })
        };
        let installs: Vec<Install> =
            self.installs.iter().zip(self.replaced_bytes).map(install).collect::<Option<_>>()?;
        let size =
            |(run, end)| (run, RunSize { end, parts: self.part_counts.get(&run).copied().unwrap_or(0) });
        let uncleanable = self.aside_topics.into_iter().zip(self.aside_partitions).map(partition);
        let deleted_from = self.deleted_from.into_iter().map(|topic| topic.try_into().ok().map(TopicId));
        let report = JobReport {
            deleted_from: deleted_from.collect::<Option<_>>()?,
            runs: self.ends.into_iter().map(size).collect(),
            uncleanable: uncleanable.collect::<Option<_>>()?,
            ..JobReport::default()
        };
        Some(JobResult { installs, bytes: self.bytes, report })
    }
}
