//! Many parts of many runs, in the order in which a job needs them.
//!
//! ```text
//!   parts   a1 b1 c1 a2 b2 c2 │ a3 b3 c3 …      a window is as many parts as fit into the memory
//!   spans   a1 a2, b1 b2, c1 c2                 neighbours in a run are read together
//! ```
//! Loading a window reports no error. A part that was not loaded is read on its own when the job reaches it, so an
//! error always belongs to the part for which it is returned.

use crate::buffer::Pool;
use crate::disk_budget::DiskBudget;
use crate::runs::bulk::{BulkReader, Chunk};
use crate::runs::error::RunError;
use crate::runs::files::RunFiles;
use crate::runs::open_run::OpenRun;
use crate::runs::part::PartView;
use crate::runs::part_stream::{PartStream, directory_end};
use crate::runs::read::PartBatch;
use crate::runs::scan::PartScan;
use ottla_types::debug_check;
use ottla_types::record::RunPart;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A scan of more files than this holds none of them open between reads, to save file descriptors.
const MAX_OPEN_FILES: usize = 32;
/// Bytes that are checked at once. Up to this many are read twice at the end of each chunk of a large part.
const PIECE_BYTES: u64 = 128 << 10;

/// Returns the batches of a list of parts, with the checks of [`PartScan`].
///
/// A batch shares the memory of its whole window, so a caller that keeps batches should copy them.
pub struct PartsScan {
    files: Arc<RunFiles>,
    pool: Arc<Pool>,
    reader: BulkReader,
    parts: Vec<RunPart>,
    runs: BTreeMap<u64, OpenRun>,
    closes_files: bool,
    /// The index of the first part of the window.
    window_start: usize,
    /// For each part of the window, the chunk that holds it. It is empty if the read failed.
    window: Vec<Chunk>,
    /// The index of the last call, and the scan of that part.
    index: usize,
    scan: Option<PartScan>,
}

/// A range of a run that holds parts of a window.
struct Span {
    run: u64,
    range: Range<u64>,
    /// Indexes in the window.
    parts: Vec<usize>,
}

impl std::fmt::Debug for PartsScan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PartsScan")
            .field("parts", &self.parts.len())
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

impl PartsScan {
    pub(crate) fn new(
        files: &Arc<RunFiles>,
        pool: &Arc<Pool>,
        reader: BulkReader,
        parts: Vec<RunPart>,
    ) -> PartsScan {
        let numbers: BTreeSet<u64> = parts.iter().map(|part| part.run).collect();
        PartsScan {
            files: Arc::clone(files),
            pool: Arc::clone(pool),
            reader,
            parts,
            runs: BTreeMap::new(),
            closes_files: !files.blobs.is_remote() && numbers.len() > MAX_OPEN_FILES,
            window_start: 0,
            window: Vec::new(),
            index: 0,
            scan: None,
        }
    }

    /// Makes each read wait for its share of a budget, if there is one.
    #[must_use]
    pub fn with_budget(mut self, budget: Option<Arc<DiskBudget>>) -> PartsScan {
        self.reader.budget = budget;
        self
    }

    /// Reads through the page cache, for parts that were written to it or will be read again.
    #[must_use]
    pub fn cached(mut self) -> PartsScan {
        self.reader.is_cached = true;
        self
    }

    /// The next batch of part `index`; none after its last one. The index may skip parts, but must not decrease.
    ///
    /// # Errors
    /// This part is damaged, was freed, or cannot be read. The scan can continue with a later part.
    ///
    /// # Panics
    /// If there is no part `index`.
    pub fn next_batch(&mut self, index: usize) -> Result<Option<PartBatch>, RunError> {
        debug_check!(index >= self.index, "part {index} after part {}", self.index);
        if index != self.index {
            self.index = index;
            self.scan = None;
        }
        if let Some(scan) = &mut self.scan {
            return scan.next_batch();
        }
        let scan = self.begin_part()?;
        self.scan.insert(scan).next_batch()
    }

    fn begin_part(&mut self) -> Result<PartScan, RunError> {
        let part = self.parts[self.index];
        if !(self.window_start..self.window_start + self.window.len()).contains(&self.index) {
            self.load_window();
        }
        let run = match self.runs.get(&part.run) {
            Some(run) => run.clone(),
            None => {
                let run = self.open(part.run)?;
                self.runs.insert(part.run, run.clone());
                run
            }
        };
        let loaded = self.window.get(self.index - self.window_start).cloned().unwrap_or_default();
        let stream = PartStream::new(self.reader.clone(), loaded);
        let view = PartView::of_run(&self.files, &self.pool, run, &part, Some(stream))?;
        Ok(PartScan::with_pieces(view, PIECE_BYTES.min(self.reader.memory_bytes / 8)))
    }

    fn open(&self, number: u64) -> Result<OpenRun, RunError> {
        let run = self.files.open_for_job(number)?;
        Ok(if self.closes_files { run.without_handle(&self.files.blobs) } else { run })
    }

    /// Loads parts from the current one on. The window stays empty if that part alone exceeds the memory.
    fn load_window(&mut self) {
        let mut spans = self.plan_window();
        self.window_start = self.index;
        self.window = vec![Chunk::default(); spans.iter().map(|span| span.parts.len()).sum()];
        let unopened: BTreeSet<u64> =
            spans.iter().map(|span| span.run).filter(|run| !self.runs.contains_key(run)).collect();
        let opened = self.reader.requests.send(Vec::from_iter(unopened), |number| self.open(number));
        self.runs.extend(opened.into_iter().flatten().map(|run| (run.id.run, run)));
        spans.retain(|span| self.runs.contains_key(&span.run));
        let ranges: Vec<_> = spans.iter().map(|span| (&self.runs[&span.run], span.range.clone())).collect();
        for (span, chunk) in spans.iter().zip(self.reader.read(&ranges)) {
            let Ok(chunk) = chunk else { continue };
            for part in &span.parts {
                self.window[*part] = chunk.clone();
            }
        }
    }

    fn plan_window(&self) -> Vec<Span> {
        let mut spans: Vec<Span> = Vec::new();
        let mut last_span_of_run: BTreeMap<u64, usize> = BTreeMap::new();
        let mut free_bytes = self.reader.memory_bytes;
        for (index, part) in self.parts[self.index..].iter().enumerate() {
            // An impossible part is refused when the job reaches it.
            if !(part.data..u64::MAX / 2).contains(&directory_end(part)) {
                break;
            }
            let range = self.reader.align(part.data..directory_end(part));
            let neighbour = last_span_of_run.get(&part.run).map(|span| &mut spans[*span]).filter(|span| {
                (span.range.start..=span.range.end + self.reader.gap_bytes()).contains(&range.start)
            });
            let added_bytes =
                range.end.saturating_sub(neighbour.as_ref().map_or(range.start, |span| span.range.end));
            if added_bytes > free_bytes {
                break;
            }
            free_bytes -= added_bytes;
            if let Some(span) = neighbour {
                span.range.end += added_bytes;
                span.parts.push(index);
            } else {
                last_span_of_run.insert(part.run, spans.len());
                spans.push(Span { run: part.run, range, parts: vec![index] });
            }
        }
        spans
    }
}
