//! The batches that are not in runs: whether their storage exists, and their copy into runs without a running broker.

use super::error::JobError;
use super::execution::Execution;
use super::job::Job;
use super::pace::Pace;
use ottla_core::Shard;
use ottla_core::maintenance::Task;
use ottla_core::partitions::InstallParts;
use ottla_store::{Log, LogReader, OpenError};
use ottla_types::LogPosition;
use std::ops::Range;

/// Refuses a folder that lacks a segment with readable batches, or that refers to data objects.
pub(super) fn check_batches_exist(shard: &Shard, log: &Log) -> Result<(), OpenError> {
    let reader = log.reader();
    if reader.has_bucket() && reader.archive_lag().is_none() {
        return Ok(());
    }
    if shard.partitions().object_bytes() > 0 {
        return Err(OpenError::Refused(
            "`ottla restore` did not finish writing this directory: remove it and restore again",
        ));
    }
    check_segments_exist(shard, log)
}

fn check_segments_exist(shard: &Shard, log: &Log) -> Result<(), OpenError> {
    let segments = log.segments();
    let start_of = |segment: u64| LogPosition(segment * log.segment_size());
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
            why: "it holds the only copy of some batches".to_owned(),
        }),
        None => Ok(()),
    }
}

/// Writes batches to runs on the calling thread.
pub(in crate::host) fn write_runs(
    reader: LogReader,
    task: Task,
    buffer: u64,
) -> Result<InstallParts, JobError> {
    let pace = Pace::new(&reader, false).begin(true);
    let result =
        Execution::new(Job { runs: reader.runs(), reader, buffer, window: None, pace }, task).run()?;
    if let Some(place) = result.report.damaged.first() {
        let what = "a batch of the part that begins here cannot be read; run `ottla log verify`".to_owned();
        return Err(JobError::Damaged { position: place.data, what });
    }
    Ok(InstallParts { installs: result.installs })
}
