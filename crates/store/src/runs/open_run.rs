//! A run that is open for reading.

use crate::blob::{Blob, BlobStore};
use crate::names::run_name;
use crate::runs::error::RunError;
use ottla_disk_format::run::{RunFooter, RunId};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// An open run whose header and footer were checked.
#[derive(Clone)]
pub(crate) struct OpenRun {
    pub(crate) id: RunId,
    pub(crate) blob: Arc<dyn Blob>,
    pub(crate) footer: RunFooter,
    /// Reads that would have to wait fail with `WouldBlock`.
    pub(crate) non_blocking: bool,
}

impl OpenRun {
    pub(crate) fn name(&self) -> String {
        run_name(self.id.run)
    }

    pub(crate) fn damaged(&self, offset: u64, what: impl ToString) -> RunError {
        RunError::Damaged { file: self.name(), offset, what: what.to_string() }
    }

    /// The same run, but its file is open only during a read. The header and the footer are not checked again.
    pub(crate) fn without_handle(self, blobs: &Arc<dyn BlobStore>) -> OpenRun {
        OpenRun { blob: Arc::new(ClosedBlob { blobs: Arc::clone(blobs), name: self.name() }), ..self }
    }

    /// Fills `buf` from `offset`.
    pub(crate) fn fill(&self, buf: &mut [u8], offset: u64) -> Result<(), RunError> {
        let found = match self.non_blocking {
            false => self.blob.read_at(buf, offset),
            true if self.blob.try_read_at(buf, offset) => Ok(buf.len()),
            true => Err(io::ErrorKind::WouldBlock.into()),
        };
        let found = found.map_err(|source| RunError::Medium { file: self.name(), offset, source })?;
        if found == buf.len() {
            return Ok(());
        }
        Err(self.damaged(offset + found as u64, "the file ends here"))
    }
}

struct ClosedBlob {
    blobs: Arc<dyn BlobStore>,
    name: String,
}

impl Blob for ClosedBlob {
    fn size(&self) -> io::Result<u64> {
        self.blobs.open(&self.name)?.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.blobs.open(&self.name)?.read_at(buf, offset)
    }

    fn try_read_at(&self, _buf: &mut [u8], _offset: u64) -> bool {
        false
    }

    fn free_range(&self, range: Range<u64>) -> io::Result<()> {
        self.blobs.open(&self.name)?.free_range(range)
    }
}
