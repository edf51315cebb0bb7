//! The download of one range into the cache.

use crate::log_core::LogCore;
use crate::medium::ReadMode;
use crate::range_cache::{File, RangeCache};
use bytes::Bytes;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Weak};

/// A shorter response may be a slice of the HTTP client's much larger buffer, so it is copied.
const COPIED_BYTES: usize = 512 << 10;

/// However it ends, dropping it tells the cache.
pub(super) struct Download {
    /// A queue of downloads must not keep a closed log open.
    core: Weak<LogCore>,
    cache: Arc<RangeCache>,
    file: File,
    range: Range<u64>,
    bytes: Option<Bytes>,
}

impl Download {
    pub(super) fn new(core: &Arc<LogCore>, file: File, range: Range<u64>) -> Download {
        Download { core: Arc::downgrade(core), cache: Arc::clone(&core.runs.cache), file, range, bytes: None }
    }

    pub(super) fn run(mut self) {
        match self.fetch() {
            Ok(bytes) if bytes.len() < COPIED_BYTES => self.bytes = Some(Bytes::copy_from_slice(&bytes)),
            Ok(bytes) => self.bytes = Some(bytes),
            // A reader that needs these bytes asks the bucket itself, and reports the error.
            Err(error) => tracing::debug!(%error, file = ?self.file, "prefetching failed"),
        }
    }

    fn fetch(&self) -> io::Result<Bytes> {
        let core = self.core.upgrade().ok_or(io::ErrorKind::Interrupted)?;
        let range = self.range.clone();
        match self.file {
            File::Run(number) => {
                // The log of an archive holds the lock on its folder, which a restart in this process needs.
                let runs = Arc::clone(&core.runs);
                drop(core);
                runs.download(number, range)
            }
            File::Object(number) => {
                core.slot_store().ok_or(io::ErrorKind::NotFound)?.objects.download(number, range)
            }
            File::Segment(_) => {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                core.store.read(range.start, &mut bytes, ReadMode::Blocking)?;
                Ok(bytes.into())
            }
        }
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        self.cache.finish((self.file, self.range.start), self.bytes.take());
    }
}
