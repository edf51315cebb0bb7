//! The batches that are not in runs: whether their storage exists, and which of it a job reads.

use super::error::JobError;
use super::job::Job;
use super::pace::Pace;
use ottla_core::Shard;
use ottla_core::partitions::{InstallParts, TailRange};
use ottla_store::{Log, LogReader, OpenError};
use ottla_types::LogPosition;
use ottla_types::record::BatchPlace;
use std::ops::Range;

/// Refuses a folder that lacks a segment with readable batches, or that refers to data objects.
pub(super) fn check_batches_exist(shard: &Shard, log: &Log) -> Result<(), OpenError> {
    if log.reader().has_bucket() {
        return Ok(());
    }
    if shard.partitions().object_bytes() > 0 {
        return Err(OpenError::Refused(
            "`ottla restore` has not finished this folder: remove it, and restore again",
        ));
    }
    let (segments, start_of) = (log.segments(), |segment: u64| LogPosition(segment * log.segment_size()));
    let is_needed =
        |numbers: &Range<u64>| shard.partitions().needs_log(start_of(numbers.start), start_of(numbers.end));
    let gaps = std::iter::once(0).chain(segments.iter().map(|segment| segment + 1)).zip(&segments);
    match gaps
        .map(|(first, end)| first..*end)
        .filter(is_needed)
        .flatten()
        .find(|one| is_needed(&(*one..one + 1)))
    {
        Some(missing) => Err(OpenError::Missing {
            file: format!("segment-{missing:012}"),
            why: "it has batches that are nowhere else".to_owned(),
        }),
        None => Ok(()),
    }
}

/// The range of the log that holds these batches.
pub(super) fn span_of(ranges: &[TailRange]) -> Range<LogPosition> {
    let spans = ranges.iter().flat_map(|range| &range.batches).filter_map(|batch| match batch.place {
        BatchPlace::Log { position, size } => Some(position..LogPosition(position.0 + u64::from(size))),
        BatchPlace::Object { .. } | BatchPlace::Marker(_) => None,
    });
    spans
        .reduce(|all, one| all.start.min(one.start)..all.end.max(one.end))
        .unwrap_or(LogPosition(0)..LogPosition(0))
}

/// Writes batches to runs on the calling thread.
pub(in crate::host) fn write_runs(
    reader: LogReader,
    ranges: &[TailRange],
    buffer: u64,
) -> Result<InstallParts, JobError> {
    let (runs, pace) = (reader.runs(), Pace::new(reader.clone(), false).begin());
    Ok(InstallParts { installs: Job { runs, reader, buffer, pace }.write_tail(ranges)?.installs })
}
