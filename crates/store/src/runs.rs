//! Runs: immutable files of rewritten batches, each written by one job, read by any thread, and removed when the
//! record that releases them is durable.
//!
//! ```text
//!   writer(number) ──▶ finish: durable, published ──▶ a record refers to it ──▶ read, scan
//!                                  a record releases it ──▶ remove: waits for that record, then the run is deleted
//! ```

mod bulk;
mod cached;
mod error;
mod files;
mod holes;
mod open_run;
mod pages;
mod part;
mod part_stream;
mod parts_scan;
mod read;
mod salvage;
mod scan;
mod slices;
mod verify;
mod writer;

pub(crate) use cached::{PartRange, WHOLE_PART_BYTES};
pub use error::RunError;
pub(crate) use files::RunFiles;
pub use parts_scan::PartsScan;
pub use read::{PartBatch, PartSlice, ReadRange};
pub(crate) use salvage::salvage_part;
pub use scan::PartScan;
pub use verify::PartReport;
pub use writer::{PartEnd, RunWriter};

use crate::buffer::Pool;
use crate::error::OpenError;
use crate::free::{FreeQueue, FreeTarget};
use crate::medium::ReadMode;
use crate::names::run_name;
use bulk::{BulkReader, Requests};
use files::OpenFailure;
use ottla_disk_format::run::RunRow;
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset};
use part::PartView;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// How many runs have their header and footer checked when the log is opened. The rest are checked on first read.
const MAX_CHECKED_RUNS: usize = 128;

/// What a run was written with, according to its footer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSummary {
    /// The offset in the file at which the last part ends, with its directory.
    pub end: u64,
    /// The number of parts, including those that were freed since.
    pub parts: u64,
}

/// The runs of a log. Clones share everything.
#[derive(Clone)]
pub struct Runs {
    files: Arc<RunFiles>,
    pool: Arc<Pool>,
    /// None if the runs can only be read.
    queue: Option<Arc<dyn FreeQueue>>,
    /// The numbers that new runs may have.
    numbers: Range<u64>,
    /// The next of those numbers, if the leader has reserved them. Each job has its own counter, because a replica may
    /// run several jobs at once and in any order.
    next_reserved: Option<Arc<AtomicU64>>,
}

impl std::fmt::Debug for Runs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Runs").field("numbers", &self.list()).finish_non_exhaustive()
    }
}

impl Runs {
    /// Without a queue the runs can only be read.
    pub(crate) fn new(files: Arc<RunFiles>, pool: Arc<Pool>, queue: Option<Arc<dyn FreeQueue>>) -> Runs {
        Runs { files, pool, queue, numbers: 0..u64::MAX, next_reserved: None }
    }

    fn free_later(&self, targets: Vec<FreeTarget>) {
        if let Some(queue) = &self.queue {
            queue.free_later(targets);
        }
    }

    /// Whether the space of removed runs and ranges is freed only when the history no longer needs it.
    pub fn keeps_history(&self) -> bool {
        self.queue.as_ref().is_some_and(|queue| queue.keeps_history())
    }

    /// Numbers of the existing runs, in order.
    pub fn list(&self) -> Vec<u64> {
        self.files.list()
    }

    /// A run number that has not been used since the data directory was opened.
    pub fn next_number(&self) -> u64 {
        self.next_reserved.as_ref().map_or_else(|| self.files.next_number(), |next| next.load(Relaxed))
    }

    /// Sets numbers aside for runs that another node will write.
    pub fn reserve_numbers(&self, count: u64) -> Range<u64> {
        self.files.reserve(count)
    }

    /// The runs for a job that may write only under the numbers that the leader has reserved for it.
    #[must_use]
    pub fn with_numbers(self, numbers: Range<u64>) -> Runs {
        Runs { next_reserved: Some(Arc::new(numbers.start.into())), numbers, ..self }
    }

    /// Registers a run that another node has written, or may have written, so that it can be read and removed.
    pub fn add(&self, number: u64) {
        self.files.add(number);
    }

    /// Begins to write a run under the next number. Several threads may do so at once.
    pub fn next_writer(&self) -> Result<RunWriter, RunError> {
        self.writer(match &self.next_reserved {
            Some(next) => next.fetch_add(1, Relaxed),
            None => self.files.take_number(),
        })
    }

    /// Begins to write run `number`, which must be new.
    pub fn writer(&self, number: u64) -> Result<RunWriter, RunError> {
        if !self.numbers.contains(&number) {
            let what = "the number is not reserved for this job".to_owned();
            return Err(RunError::InvalidInput { file: run_name(number), what });
        }
        if let Some(next) = &self.next_reserved {
            next.fetch_max(number + 1, Relaxed);
        }
        RunWriter::create(&self.files, &self.pool, number)
    }

    /// Reads whole batches of a part. Blocks while the medium reads.
    ///
    /// The heads of the batches are checked against the directory. The checksums of the batches are not: the client
    /// checks them.
    pub fn read(&self, part: &RunPart, wanted: ReadRange) -> Result<PartSlice, RunError> {
        self.read_with(part, wanted, ReadMode::Blocking)
    }

    /// As [`Runs::read`], but a non-blocking read fails with `WouldBlock` if it would have to wait.
    pub fn read_with(
        &self,
        part: &RunPart,
        wanted: ReadRange,
        mode: ReadMode,
    ) -> Result<PartSlice, RunError> {
        if let Some(Ok(slice)) = self.cached_view(part).map(|view| view.slice(&wanted)) {
            return Ok(slice);
        }
        PartView::open(&self.files, &self.pool, part, mode)?.slice(&wanted)
    }

    /// The first batch from offset `from` on, ending before `to`, that has a timestamp of `time` or later.
    pub fn find_time(
        &self,
        part: &RunPart,
        time: Millis,
        from: Offset,
        to: Offset,
    ) -> Result<Option<PartBatch>, RunError> {
        if let Some(Ok(found)) = self.cached_view(part).map(|view| view.find_time(time, from, to)) {
            return Ok(found);
        }
        self.view(part)?.find_time(time, from, to)
    }

    /// The first batch that has the largest timestamp of those that end before `to`; nothing if none has a timestamp.
    pub fn latest_time(&self, part: &RunPart, to: Offset) -> Result<Option<PartBatch>, RunError> {
        self.view(part)?.latest_time(to)
    }

    /// Reads a part sequentially in large reads that bypass the page cache where that is possible, and checks
    /// everything.
    pub fn scan(&self, part: &RunPart) -> Result<PartScan, RunError> {
        Ok(PartScan::new(self.view(part)?))
    }

    /// Reads many parts for a job, about `memory_bytes` at a time, or one batch if that is larger. Neighbours in a run
    /// share a request. Without `is_parallel` no thread is started, and requests have a fixed order.
    pub fn scan_parts(&self, parts: Vec<RunPart>, memory_bytes: u64, is_parallel: bool) -> PartsScan {
        let reader = BulkReader::new(self.requests(is_parallel), memory_bytes);
        PartsScan::new(&self.files, &self.pool, reader, parts)
    }

    /// The summary of each of these runs. With `is_parallel`, several footers are read at a time.
    pub fn summaries(&self, numbers: &[u64], is_parallel: bool) -> Vec<Result<RunSummary, RunError>> {
        self.requests(is_parallel).send(numbers.to_vec(), |number| {
            let footer = self.files.open_for_job(number)?.footer;
            Ok(RunSummary { end: footer.table, parts: u64::from(footer.parts) })
        })
    }

    fn requests(&self, is_parallel: bool) -> Requests {
        Requests::new(self.files.blobs.is_remote(), is_parallel)
    }

    /// The parts that run `number` was written with. Some may have been freed.
    pub fn parts(&self, number: u64) -> Result<Vec<RunRow>, RunError> {
        verify::table(&self.files, number)
    }

    /// Reads all of a part and reports every fault.
    pub fn verify(&self, row: RunRow) -> PartReport {
        verify::check_part(&self.files, &self.pool, row)
    }

    fn view(&self, part: &RunPart) -> Result<PartView, RunError> {
        PartView::open(&self.files, &self.pool, part, ReadMode::Blocking)
    }

    /// Removes runs that nothing refers to any more, once all that was appended so far is durable.
    pub fn remove(&self, numbers: &[u64]) {
        self.free_later(numbers.iter().map(|number| FreeTarget::Run(*number)).collect());
    }

    /// Frees the space of a range of run `number` that nothing refers to any more, once all that was appended so far is
    /// durable. On a medium that cannot do that, the space is freed with the run.
    pub fn punch(&self, number: u64, range: Range<u64>) {
        self.free_later(vec![FreeTarget::RunRange(number, range)]);
    }

    /// The bytes of a part in its run, directory included if it has its own pages. [`Runs::punch`] can free them when
    /// the part is released.
    pub fn extent(part: &RunPart) -> Range<u64> {
        part::extent(part)
    }

    /// After a replay, checks that every run referenced by the state exists, and removes all others. Returns the
    /// numbers of the removed runs. A damaged run is not an error here, but one from another log or in a newer format
    /// is.
    pub fn settle(&self, referenced: &BTreeSet<u64>) -> Result<Vec<u64>, OpenError> {
        let found: BTreeSet<u64> = self.list().into_iter().collect();
        if let Some(missing) = referenced.difference(&found).next() {
            let why = "it holds the only copy of some log data".to_owned();
            return Err(OpenError::Missing { file: run_name(*missing), why });
        }
        // A takeover must not wait for hundreds of requests.
        let checked = if self.files.blobs.is_remote() { 0 } else { MAX_CHECKED_RUNS };
        for number in referenced.iter().rev().take(checked) {
            self.check_at_start(*number)?;
        }
        self.remove_surplus(found.difference(referenced).copied().collect())
    }

    /// Does the work of [`Runs::settle`] for a leader that has begun without a listing. `listed` has the runs in the
    /// bucket whose numbers are below `first_own`.
    pub(crate) fn reconcile(&self, listed: &BTreeSet<u64>, first_own: u64) -> Result<(), OpenError> {
        let in_use = BTreeSet::from_iter(self.list().into_iter().filter(|number| *number < first_own));
        for missing in in_use.difference(listed) {
            tracing::error!(
                file = run_name(*missing),
                "a run is missing from the bucket, and reads from it will fail"
            );
        }
        let surplus = Vec::from_iter(listed.difference(&in_use).copied());
        surplus.iter().for_each(|number| self.add(*number));
        self.remove_surplus(surplus).map(drop)
    }

    /// Returns the runs that were removed at once.
    fn remove_surplus(&self, surplus: Vec<u64>) -> Result<Vec<u64>, OpenError> {
        if self.keeps_history() {
            self.remove(&surplus);
            return Ok(Vec::new());
        }
        for number in &surplus {
            let file = run_name(*number);
            self.files.retire(*number).map_err(OpenError::medium(&file, "removing"))?;
        }
        Ok(surplus)
    }

    fn check_at_start(&self, number: u64) -> Result<(), OpenError> {
        let Err(OpenFailure { error, is_foreign }) = self.files.open_and_keep(number) else { return Ok(()) };
        match error {
            RunError::Damaged { .. } if !is_foreign => {
                tracing::error!(%error, "a run is damaged, and reads from it will fail");
                Ok(())
            }
            RunError::Damaged { file, offset, what } => Err(OpenError::Damaged { file, offset, what }),
            RunError::Medium { file, source, .. } => {
                Err(OpenError::Medium { file, doing: "opening", source })
            }
            other => Err(OpenError::Missing { file: run_name(number), why: other.to_string() }),
        }
    }
}
