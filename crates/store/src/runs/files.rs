//! The runs of a log: which exist, what of them was freed, and their open handles.
//!
//! ```text
//!              begin                    end(written)                       retire
//!   (absent) ─────────▶ being written ───────────────▶ live ─────────────────────────────▶ (absent)
//!                            │ end(not written)         └ open_to_punch: a range is freed, the rest stays live
//!                            └──────────▶ (absent)
//! ```
//! Freed bytes are undefined, even for a reader that has the run open. So readers check after each read that their
//! part is still live.

use crate::blob::{Blob, BlobStore};
use crate::medium::RemovedFile;
use crate::names::run_name;
use crate::range_cache::RangeCache;
use crate::read_ahead::ReadAhead;
use crate::runs::error::RunError;
use crate::runs::holes::Holes;
use crate::runs::open_run::OpenRun;
use crate::runs::pages::Pages;
use crate::runs::slices::Slices;
use bytes::Bytes;
use ottla_disk_format::BLOCK;
use ottla_disk_format::Identity;
use ottla_disk_format::run::{RunFault, RunFooter, RunId};
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::debug_check;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Files that are kept open. On a bucket all handles are kept: they take little memory, and two requests to open.
const HANDLES: usize = 64;

/// Why a run could not be opened.
pub(crate) struct OpenFailure {
    pub(crate) error: RunError,
    /// The file is intact, but it is another run or has a newer format.
    pub(crate) is_foreign: bool,
}

impl From<RunError> for OpenFailure {
    fn from(error: RunError) -> OpenFailure {
        OpenFailure { error, is_foreign: false }
    }
}

#[derive(Default)]
struct RunState {
    open: Option<OpenRun>,
    /// When the handle was last used.
    used: u64,
    /// What was freed of it since the log was opened. Nothing refers to it, but an older plan may still read it.
    holes: Holes,
}

/// Which runs exist, by number.
#[derive(Default)]
struct RunTable {
    live: BTreeMap<u64, RunState>,
    /// The runs whose files are open. Empty on a bucket.
    open_files: BTreeSet<u64>,
    /// Runs that are being written.
    writing: BTreeSet<u64>,
    /// The largest number that any run has had.
    last: u64,
    /// Counts uses of handles.
    clock: u64,
}

/// The runs of a log.
pub(crate) struct RunFiles {
    pub(crate) blobs: Arc<dyn BlobStore>,
    pub(crate) identity: Identity,
    pub(crate) pages: Pages,
    pub(crate) slices: Slices,
    pub(crate) cache: Arc<RangeCache>,
    /// Downloads from the same run take turns to open it, so that only the first one sends those requests.
    opening: [Mutex<()>; 32],
    pub(crate) read_ahead: Arc<ReadAhead>,
    table: Mutex<RunTable>,
}

impl RunFiles {
    pub(crate) fn new(
        blobs: Arc<dyn BlobStore>,
        identity: Identity,
        read_ahead: Arc<ReadAhead>,
        numbers: &BTreeSet<u64>,
    ) -> RunFiles {
        let table = RunTable {
            live: numbers.iter().map(|number| (*number, RunState::default())).collect(),
            last: numbers.last().copied().unwrap_or(0),
            ..RunTable::default()
        };
        RunFiles {
            blobs,
            identity,
            pages: Pages::default(),
            slices: Slices::default(),
            cache: Arc::default(),
            opening: Default::default(),
            read_ahead,
            table: Mutex::new(table),
        }
    }

    fn table(&self) -> MutexGuard<'_, RunTable> {
        self.table.lock()
    }

    /// Numbers of the runs, in order.
    pub(crate) fn list(&self) -> Vec<u64> {
        self.table().live.keys().copied().collect()
    }

    pub(crate) fn next_number(&self) -> u64 {
        self.table().last + 1
    }

    /// The next number. No other caller gets it.
    pub(crate) fn take_number(&self) -> u64 {
        let mut table = self.table();
        table.last += 1;
        table.last
    }

    /// Makes the numbers of new runs begin after `base`.
    pub(crate) fn skip_to(&self, base: u64) {
        self.table().last = base;
    }

    /// Numbers that [`RunFiles::next_number`] will not return.
    pub(crate) fn reserve(&self, count: u64) -> Range<u64> {
        let mut table = self.table();
        table.last += count;
        table.last + 1 - count..table.last + 1
    }

    /// Marks a number as being written; false if a run has it already, or will have it.
    pub(crate) fn begin(&self, number: u64) -> bool {
        let mut table = self.table();
        table.last = table.last.max(number);
        !table.live.contains_key(&number) && table.writing.insert(number)
    }

    /// Ends the writing of a run. It is live from now on if `written`.
    pub(crate) fn end(&self, number: u64, written: bool) {
        let mut table = self.table();
        table.writing.remove(&number);
        if written {
            table.live.insert(number, RunState::default());
        }
    }

    /// Makes a run live that another node has written.
    pub(crate) fn add(&self, number: u64) {
        self.table().live.entry(number).or_default();
    }

    /// Opens a run and checks its header and footer.
    pub(crate) fn open(&self, number: u64) -> Result<OpenRun, RunError> {
        self.open_and_keep(number).map_err(|failure| failure.error)
    }

    /// Opens a run and reads a range of it.
    pub(crate) fn download(&self, number: u64, range: Range<u64>) -> io::Result<Bytes> {
        let run = self.open_non_blocking(number).or_else(|_| {
            let _turn = self.opening[number as usize % self.opening.len()].lock();
            self.open(number)
        });
        run?.blob.read_range(range)
    }

    /// As [`RunFiles::open`], and tells a foreign file from a damaged one.
    pub(crate) fn open_and_keep(&self, number: u64) -> Result<OpenRun, OpenFailure> {
        if let Some(open) = self.kept_handle(number)? {
            return Ok(open);
        }
        let open = self.open_file(number)?;
        let mut table = self.table();
        if let Some(state) = table.live.get_mut(&number) {
            state.open = Some(open.clone());
            if !self.blobs.is_remote() {
                table.add_open_file(number);
            }
        }
        Ok(open)
    }

    /// As [`RunFiles::open`], but closes no file that consumers read.
    pub(crate) fn open_for_job(&self, number: u64) -> Result<OpenRun, RunError> {
        match self.kept_handle(number)? {
            Some(open) => Ok(open),
            None if self.blobs.is_remote() => self.open(number),
            None => self.open_file(number).map_err(|failure| failure.error),
        }
    }

    fn kept_handle(&self, number: u64) -> Result<Option<OpenRun>, RunError> {
        let mut table = self.table();
        table.clock += 1;
        let clock = table.clock;
        let gone = || RunError::Freed { file: run_name(number) };
        let state = table.live.get_mut(&number).ok_or_else(gone)?;
        state.used = clock;
        Ok(state.open.clone())
    }

    /// The run, if it is open and was checked, for reads that do not wait.
    pub(crate) fn open_non_blocking(&self, number: u64) -> Result<OpenRun, RunError> {
        let table = self.table();
        let gone = || RunError::Freed { file: run_name(number) };
        let open = table.live.get(&number).ok_or_else(gone)?.open.clone();
        open.map(|open| OpenRun { non_blocking: true, ..open }).ok_or_else(|| RunError::Medium {
            file: run_name(number),
            offset: 0,
            source: io::ErrorKind::WouldBlock.into(),
        })
    }

    fn open_file(&self, number: u64) -> Result<OpenRun, OpenFailure> {
        let opened = self.open_checked(number);
        opened.map_err(|failure| OpenFailure { error: self.or_freed(number, failure.error), ..failure })
    }

    /// The error, or [`RunError::Freed`] if the run has been retired, because its file is then missing or cut short.
    pub(crate) fn or_freed(&self, number: u64, error: RunError) -> RunError {
        match self.table().live.contains_key(&number) {
            true => error,
            false => RunError::Freed { file: run_name(number) },
        }
    }

    fn open_checked(&self, number: u64) -> Result<OpenRun, OpenFailure> {
        let id = RunId::of(&self.identity, number);
        let file = run_name(number);
        let medium = |source: io::Error| RunError::Medium { file: run_name(number), offset: 0, source };
        let damaged = |offset| {
            move |fault: RunFault| OpenFailure {
                error: RunError::Damaged { file: run_name(number), offset, what: fault.to_string() },
                is_foreign: matches!(fault, RunFault::Foreign { .. } | RunFault::NewerFormat(_)),
            }
        };
        let blob = self.blobs.open(&file).map_err(medium)?;
        let size = blob.size().map_err(medium)?;
        let mut block = vec![0; BLOCK as usize];
        let found = blob.read_at(&mut block, 0).map_err(medium)?;
        id.check_header(&block[..found]).map_err(damaged(0))?;
        let last = size.saturating_sub(BLOCK);
        let found = blob.read_at(&mut block, last).map_err(medium)?;
        let footer = id.check_footer(&block[..found], size).map_err(damaged(last))?;
        Ok(OpenRun { id, blob, footer, non_blocking: false })
    }

    /// Opens a run without a check of its header and footer, to salvage what it holds.
    pub(crate) fn open_unchecked(&self, number: u64) -> Result<OpenRun, RunError> {
        let id = RunId::of(&self.identity, number);
        let medium = |source: io::Error| match source.kind() {
            io::ErrorKind::NotFound => RunError::Freed { file: run_name(number) },
            _ => RunError::Medium { file: run_name(number), offset: 0, source },
        };
        let blob = self.blobs.open(&run_name(number)).map_err(medium)?;
        let length = blob.size().map_err(medium)?;
        let footer = RunFooter { length, table: length, parts: 0, checksum: 0 };
        Ok(OpenRun { id, blob, footer, non_blocking: false })
    }

    /// Takes a run out of use, and removes it. A missing or unreadable file is no error.
    pub(crate) fn retire(&self, number: u64) -> io::Result<Option<RemovedFile>> {
        if self.table().live.remove(&number).is_none() {
            return Ok(None);
        }
        self.table().open_files.remove(&number);
        self.pages.forget(number, 0..u64::MAX);
        match self.blobs.unlink(&run_name(number)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) if self.open_file(number).is_err() => {
                tracing::error!(file = run_name(number), %error, "an unreadable run could not be removed");
                Ok(None)
            }
            result => result,
        }
    }

    /// Takes a range of a run out of use, and returns the file in which the caller frees it. If the file cannot be
    /// opened or is in a bucket, the range is freed with the run.
    pub(crate) fn open_to_punch(&self, number: u64, range: &Range<u64>) -> Option<Arc<dyn Blob>> {
        if self.blobs.is_remote() {
            return None;
        }
        let opened = self.open_and_keep(number).or_else(|failure| match failure.error {
            // Deleted records must also leave a run whose header or footer is unreadable.
            RunError::Damaged { .. } | RunError::Medium { .. } if !failure.is_foreign => {
                self.open_unchecked(number)
            }
            error => Err(error),
        });
        let open = match opened {
            Ok(open) => open,
            Err(RunError::Freed { .. }) => return None,
            Err(error) => {
                tracing::error!(
                    %error,
                    "a range of a run could not be freed, and will remain until the run is removed"
                );
                return None;
            }
        };
        if let Some(state) = self.table().live.get_mut(&number) {
            state.holes.add(range.clone());
        }
        self.pages.forget(number, range.clone());
        Some(open.blob)
    }

    /// Whether nothing of `range` was freed.
    pub(crate) fn is_live(&self, number: u64, range: &Range<u64>) -> bool {
        self.table().live.get(&number).is_some_and(|state| !state.holes.overlaps(range))
    }
}

impl RunTable {
    /// Closes the least recently used file if too many are open.
    fn add_open_file(&mut self, number: u64) {
        self.open_files.insert(number);
        let last_use = |number: &u64| self.live.get(number).map(|state| state.used);
        if self.open_files.len() > HANDLES
            && let Some(oldest) = self.open_files.iter().copied().min_by_key(last_use)
        {
            self.open_files.remove(&oldest);
            self.live.entry(oldest).and_modify(|state| state.open = None);
        }
        debug_check!(self.open_files.len() <= HANDLES);
    }
}
