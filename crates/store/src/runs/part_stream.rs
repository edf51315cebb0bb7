//! The bytes of one part for a job: from the window that holds the part, or else in chunks from front to back.

use crate::runs::bulk::{BulkReader, Chunk};
use crate::runs::error::RunError;
use crate::runs::open_run::OpenRun;
use bytes::Bytes;
use ottla_disk_format::BLOCK;
use ottla_disk_format::run::{PAGE, SMALL_DIRECTORY};
use ottla_sync::Mutex;
use ottla_types::record::RunPart;
use std::ops::Range;

/// One byte in this many of a scan's memory is for directory pages.
const DIRECTORY_SHARE: u64 = 16;

/// The end of what a scan of the part reads.
pub(crate) fn directory_end(part: &RunPart) -> u64 {
    part.directory.saturating_add(match part.pages {
        0 => SMALL_DIRECTORY as u64,
        pages => u64::from(pages) * PAGE as u64,
    })
}

/// A scan advances through the batches and through the directory behind them, so each has its own chunk.
pub(crate) struct PartStream {
    reader: BulkReader,
    batches: Mutex<Chunk>,
    directory: Mutex<Chunk>,
}

impl PartStream {
    /// `loaded` holds the whole part, or is empty.
    pub(crate) fn new(reader: BulkReader, loaded: Chunk) -> PartStream {
        PartStream { reader, batches: Mutex::new(loaded.clone()), directory: Mutex::new(loaded) }
    }

    pub(crate) fn read(&self, run: &OpenRun, part: &RunPart, range: Range<u64>) -> Result<Bytes, RunError> {
        let is_directory = range.start >= part.directory;
        let mut chunk = if is_directory { self.directory.lock() } else { self.batches.lock() };
        if let Some(bytes) = chunk.get(&range) {
            return Ok(bytes);
        }
        let directory_bytes = self.reader.memory_bytes / DIRECTORY_SHARE;
        // Alignment adds up to a block at each end.
        let batch_bytes = (self.reader.memory_bytes - directory_bytes).saturating_sub(2 * BLOCK);
        let end = match is_directory {
            true => directory_end(part).min(range.start + directory_bytes),
            false => part.directory.min(range.start + batch_bytes),
        };
        // The next chunk reuses the buffer of this one.
        *chunk = Chunk::default();
        for loaded in self.reader.read(&[(run, self.reader.align(range.start..end.max(range.end)))]) {
            *chunk = loaded?;
        }
        chunk.get(&range).ok_or_else(|| run.damaged(range.start, "the directory has an invalid range"))
    }
}
