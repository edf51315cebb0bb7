//! The background work of an archive that was added to an existing directory: uploads the runs, and declares the
//! archive complete once the host's jobs have emptied the older segments too. It has a thread of its own, so that a
//! long upload doesn't delay the copy of the log.

use super::LogCore;
use crate::blob::BlobStore;
use crate::names::Listing;
use crate::remote::{Archive, Backfill, BucketIdentity, Usage};
use ottla_disk_format::history::StorageUnit;
use std::io;
use std::time::{Duration, Instant};

const INTERVAL: Duration = Duration::from_secs(1);
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Small runs are uploaded together, up to this many and this size, because their requests mostly wait.
const PARALLEL_RUNS: usize = 16;
const PARALLEL_BYTES: u64 = 32 << 20;

/// The outcome of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BackfillStep {
    Uploaded,
    Waiting,
    Finished,
}

impl LogCore {
    pub(crate) fn backfill(&self) -> Option<&Backfill> {
        self.archive()?.backfill.as_deref()
    }

    /// The archive has no part of the log before this position, which is the start of a segment.
    pub(crate) fn archive_start(&self) -> u64 {
        self.backfill().map_or(0, |backfill| backfill.mark.archive_start(self.identity.geometry))
    }

    /// About how many bytes the archive still lacks. It is 0 only if the archive is complete.
    pub(crate) fn backfill_bytes(&self) -> u64 {
        let Some(backfill) = self.backfill().filter(|backfill| !backfill.is_complete()) else { return 0 };
        let in_runs: u64 = self.runs_to_upload(backfill).iter().map(|(_, size)| size).sum();
        let in_segments = self.segments_to_empty() as u64 * self.store.segment_size();
        (in_runs + in_segments).max(1)
    }

    /// The body of the thread.
    pub(crate) fn backfill_until_stopped(&self) {
        let mut next_report = Instant::now();
        while !self.lock().stop {
            if next_report <= Instant::now() {
                next_report = Instant::now() + REPORT_INTERVAL;
                if let remaining_bytes @ 1.. = self.backfill_bytes() {
                    tracing::info!(
                        remaining_bytes,
                        "uploading older data; the archive cannot be restored yet"
                    );
                }
            }
            match self.work_on_backfill() {
                BackfillStep::Uploaded => {}
                BackfillStep::Waiting => std::thread::park_timeout(INTERVAL),
                BackfillStep::Finished => return,
            }
        }
    }

    pub(super) fn work_on_backfill(&self) -> BackfillStep {
        let Some((archive, backfill)) = self.archive().zip(self.backfill()) else {
            return BackfillStep::Finished;
        };
        self.backfill_step(archive, backfill).unwrap_or_else(|error| {
            if !self.lock().stop {
                tracing::warn!(%error, "the upload of older data has failed; it will be retried");
            }
            BackfillStep::Waiting
        })
    }

    fn backfill_step(&self, archive: &Archive, backfill: &Backfill) -> io::Result<BackfillStep> {
        // The checkpoints from before the archive are restored from the directory.
        let has_earlier_history = self.history.lock().horizon() < self.archive_start();
        if !has_earlier_history && let Some(_permit) = self.store.permit_freeing() {
            backfill.remove_verified_runs()?;
        }
        if backfill.is_complete() {
            let is_finished = self.earlier_segments().is_empty() && backfill.remove_mark()?;
            return Ok(if is_finished { BackfillStep::Finished } else { BackfillStep::Waiting });
        }
        let runs = first_few(&self.runs_to_upload(backfill));
        if !runs.is_empty() {
            archive.epoch.client.in_parallel(&runs, |run| backfill.upload(*run, &|| self.lock().stop))?;
            return Ok(BackfillStep::Uploaded);
        }
        if self.segments_to_empty() == 0 {
            self.complete_archive(archive, backfill)?;
        }
        Ok(BackfillStep::Waiting)
    }

    /// Readers refuse a bucket without an identity, so creating it is the step that makes the archive usable.
    fn complete_archive(&self, archive: &Archive, backfill: &Backfill) -> io::Result<()> {
        let newest_snapshot = Listing::of(backfill.list()?).snapshots.last().copied();
        assert!(
            newest_snapshot > Some(self.archive_start()),
            "the segment before the archive is released only after a snapshot has passed it"
        );
        // The bucket needs the records that have released whatever was not uploaded.
        self.update_bucket().map_err(io::Error::other)?;
        let own = BucketIdentity { identity: self.identity, usage: Usage::Archive };
        if own.create(&archive.epoch.client).map_err(io::Error::other)? != own {
            return Err(io::Error::other("another broker has begun to use the bucket"));
        }
        backfill.note_complete();
        tracing::info!("the archive is complete");
        Ok(())
    }

    /// Leaves out the runs that only the history needs.
    fn runs_to_upload(&self, backfill: &Backfill) -> Vec<(u64, u64)> {
        let mut runs = backfill.unverified_runs();
        let history = self.history.lock();
        runs.retain(|(number, _)| !history.is_waiting(StorageUnit::Run(*number)));
        runs
    }

    /// Leaves out the segments that only the history needs.
    fn segments_to_empty(&self) -> usize {
        let segments = self.earlier_segments();
        let history = self.history.lock();
        segments.into_iter().filter(|number| !history.is_waiting(StorageUnit::Segment(*number))).count()
    }

    fn earlier_segments(&self) -> Vec<u64> {
        let mut segments = self.store.segments();
        segments.retain(|number| self.precedes_archive(*number));
        segments
    }

    /// Whether only the directory has ever had this segment.
    pub(super) fn precedes_archive(&self, segment: u64) -> bool {
        segment < self.store.segment_of(self.archive_start())
    }
}

/// The numbers of the runs for one step.
fn first_few(runs: &[(u64, u64)]) -> Vec<u64> {
    let mut bytes = 0;
    let fitting = runs.iter().take(PARALLEL_RUNS).take_while(|(_, size)| {
        let is_first = bytes == 0;
        bytes += size;
        is_first || bytes <= PARALLEL_BYTES
    });
    fitting.map(|(number, _)| *number).collect()
}
