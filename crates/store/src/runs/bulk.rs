//! The reads of jobs: large, several at a time, and past the caches that consumers use.

use crate::buffer::Pool;
use crate::disk_budget::DiskBudget;
use crate::read_ahead::SHIFT;
use crate::runs::error::RunError;
use crate::runs::open_run::OpenRun;
use bytes::Bytes;
use ottla_disk_format::BLOCK;
use ottla_sync::Mutex;
use ottla_types::debug_check_eq;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// How a kind of store is read best.
struct Tuning {
    in_flight: usize,
    request_bytes: usize,
    /// Reading through a gap of this size is cheaper than another request.
    gap_bytes: u64,
    alignment: u64,
    /// No request begins after this many have failed. Each takes ten seconds to fail while a bucket is unavailable.
    max_failures: usize,
}

const DISK: Tuning = Tuning {
    in_flight: 4,
    request_bytes: 1 << 20,
    gap_bytes: 16 << 10,
    alignment: BLOCK,
    max_failures: usize::MAX,
};
const BUCKET: Tuning =
    Tuning { in_flight: 16, request_bytes: 2 << 20, gap_bytes: 128 << 10, alignment: 1, max_failures: 4 };

/// Sends requests to a store, several at a time.
#[derive(Clone, Copy)]
pub(crate) struct Requests {
    tuning: &'static Tuning,
    is_parallel: bool,
}

impl Requests {
    pub(crate) fn new(is_remote: bool, is_parallel: bool) -> Requests {
        Requests { tuning: if is_remote { &BUCKET } else { &DISK }, is_parallel }
    }

    /// Calls `request` for each item, and returns the results in the order of the items.
    pub(crate) fn send<I: Send, T: Send>(
        self,
        items: Vec<I>,
        request: impl Fn(I) -> Result<T, RunError> + Sync,
    ) -> Vec<Result<T, RunError>> {
        let threads = if self.is_parallel { self.tuning.in_flight.min(items.len()) } else { 1 };
        let mut results: Vec<_> = items.iter().map(|_| None).collect();
        let failures = AtomicUsize::new(0);
        let queue = Mutex::new(items.into_iter().zip(&mut results));
        let work = || {
            while failures.load(Relaxed) < self.tuning.max_failures {
                let Some((item, result)) = queue.lock().next() else { break };
                if let Err(RunError::Medium { source, .. }) = result.insert(request(item))
                    && source.kind() != io::ErrorKind::NotFound
                {
                    failures.fetch_add(1, Relaxed);
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 1..threads {
                // If the system refuses a thread, the others do its share.
                let _ = std::thread::Builder::new().name("ottla-scan".to_owned()).spawn_scoped(scope, work);
            }
            work();
        });
        drop(queue);
        results.into_iter().map(|result| result.unwrap_or_else(|| Err(not_sent()))).collect()
    }
}

fn not_sent() -> RunError {
    let source = io::Error::other("not read, because earlier requests to the bucket failed");
    RunError::Medium { file: "a run".to_owned(), offset: 0, source }
}

/// A range of a run in memory.
#[derive(Clone, Default)]
pub(crate) struct Chunk {
    start: u64,
    bytes: Bytes,
}

impl Chunk {
    /// The bytes of `range`, if the chunk has all of them.
    pub(crate) fn get(&self, range: &Range<u64>) -> Option<Bytes> {
        let start = range.start.checked_sub(self.start)?;
        let end = range.end.checked_sub(self.start)?;
        (end <= self.bytes.len() as u64).then(|| self.bytes.slice(start as usize..end as usize))
    }
}

/// Reads ranges of runs into the memory of one scan.
#[derive(Clone)]
pub(crate) struct BulkReader {
    pub(crate) requests: Requests,
    pub(crate) memory_bytes: u64,
    pub(crate) budget: Option<Arc<DiskBudget>>,
    /// It reads through the page cache after all.
    pub(crate) is_cached: bool,
    /// In the log's pool, one window would displace the buffers of all consumers.
    pool: Arc<Pool>,
}

impl BulkReader {
    pub(crate) fn new(requests: Requests, memory_bytes: u64) -> BulkReader {
        let memory_bytes = memory_bytes.clamp(BLOCK, 1 << 30);
        // The pool rounds a size up by at most a half.
        let kept_bytes = memory_bytes as usize / 2 * 3;
        BulkReader {
            requests,
            memory_bytes,
            budget: None,
            is_cached: false,
            pool: Pool::with_huge_pages(kept_bytes, kept_bytes),
        }
    }

    /// The largest gap between two parts that is read with them. Gaps take memory too.
    pub(crate) fn gap_bytes(&self) -> u64 {
        self.requests.tuning.gap_bytes.min(self.memory_bytes / 64)
    }

    /// Widens a range so that reading it bypasses the page cache.
    pub(crate) fn align(&self, range: Range<u64>) -> Range<u64> {
        let alignment = self.requests.tuning.alignment;
        range.start / alignment * alignment..range.end.next_multiple_of(alignment)
    }

    /// Reads aligned ranges into one buffer, and returns a result for each.
    pub(crate) fn read(&self, ranges: &[(&OpenRun, Range<u64>)]) -> Vec<Result<Chunk, RunError>> {
        let request_bytes = self.requests.tuning.request_bytes;
        let len = |range: &Range<u64>| (range.end - range.start) as usize;
        // A read into memory that does not begin with a block goes through the page cache.
        let shift = if self.is_cached { SHIFT } else { 0 };
        let total = shift + ranges.iter().map(|(_, range)| len(range)).sum::<usize>();
        // Windows of similar sizes reuse one buffer.
        let full = self.memory_bytes as usize;
        let mut buffer = self.pool.take(if total > full / 2 { total.max(full) } else { total });
        buffer.resize_for_read(total);
        let mut pieces = Vec::new();
        let mut rest = &mut buffer.as_mut()[shift..];
        for (run, range) in ranges {
            debug_check_eq!(*range, self.align(range.clone()));
            let (target, after) = rest.split_at_mut(len(range));
            rest = after;
            for (piece, offset) in target.chunks_mut(request_bytes).zip(range.clone().step_by(request_bytes))
            {
                pieces.push((*run, piece, offset));
            }
        }
        let results = self.requests.send(pieces, |(run, piece, offset)| {
            if let Some(budget) = &self.budget {
                budget.spend(piece.len() as u64);
            }
            run.fill(piece, offset)
        });
        let mut results = results.into_iter();
        let mut all = Bytes::from_owner(buffer).slice(shift..);
        let mut chunks = Vec::with_capacity(ranges.len());
        for (_, range) in ranges {
            let chunk = Chunk { start: range.start, bytes: all.split_to(len(range)) };
            let own: Vec<_> = results.by_ref().take(len(range).div_ceil(request_bytes)).collect();
            chunks.push(own.into_iter().find_map(Result::err).map_or(Ok(chunk), Err));
        }
        chunks
    }
}
