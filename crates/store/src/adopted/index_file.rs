//! Reads the index of one segment, page by page.

use crate::medium::{MediumFile, is_shortage};
use crate::names::index_name;
use crate::runs::RunError;
use crate::segments::SegmentFiles;
use ottla_disk_format::BLOCK;
use ottla_disk_format::segment_index::{IndexEntry, IndexHead, SegmentId};
use ottla_types::{LogPosition, Offset};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

/// No head or page is this large, so a damaged length cannot exhaust the memory.
const MAX_READ_BYTES: u64 = 16 << 20;

struct IndexFile {
    id: SegmentId,
    file: Arc<dyn MediumFile>,
}

/// Passes the entries of an index to `visit`, from an offset of a part on, until it returns false. If the index cannot
/// be read, it is noted for a rebuild.
pub(super) fn visit(
    files: &SegmentFiles,
    id: SegmentId,
    part: LogPosition,
    from: Offset,
    visit: &mut dyn FnMut(IndexEntry) -> bool,
) -> Result<(), RunError> {
    let outcome = IndexFile::open(files, id).and_then(|index| index.visit(part, from, visit));
    let is_damaged = match &outcome {
        Err(RunError::Damaged { .. }) => true,
        Err(RunError::Medium { source, .. }) => !is_shortage(source),
        _ => false,
    };
    if is_damaged {
        files.damaged_indexes.lock().insert(id.segment);
    }
    outcome
}

impl IndexFile {
    fn open(files: &SegmentFiles, id: SegmentId) -> Result<IndexFile, RunError> {
        let name = index_name(id.segment);
        match files.medium.open(&name) {
            Ok(file) => Ok(IndexFile { id, file }),
            Err(_) if !files.is_live(id.segment) => Err(RunError::Freed { file: name }),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Err(RunError::Damaged { file: name, offset: 0, what: "the file is missing".to_owned() })
            }
            Err(source) => Err(RunError::Medium { file: name, offset: 0, source }),
        }
    }

    fn visit(
        &self,
        part: LogPosition,
        from: Offset,
        visit: &mut dyn FnMut(IndexEntry) -> bool,
    ) -> Result<(), RunError> {
        let head = self.head()?;
        for page in head.pages_from(part, from) {
            let entries = self.id.decode_page(&head, page.start, &self.read(page.clone())?);
            let entries = entries.ok_or_else(|| self.damaged(page.start, "page"))?;
            let mut wanted =
                entries.into_iter().skip_while(|(key, batch)| (*key, batch.last_offset) < (part, from));
            if !wanted.all(&mut *visit) {
                break;
            }
        }
        Ok(())
    }

    fn head(&self) -> Result<IndexHead, RunError> {
        let mut bytes = self.read(0..BLOCK)?;
        if let Some(end) = IndexHead::end(&bytes).filter(|end| *end > BLOCK) {
            bytes = self.read(0..end)?;
        }
        self.id.decode_head(&bytes).ok_or_else(|| self.damaged(0, "head"))
    }

    /// Returns fewer bytes if the file ends within the range.
    fn read(&self, range: Range<u64>) -> Result<Vec<u8>, RunError> {
        let failed = |source: io::Error| RunError::Medium {
            file: index_name(self.id.segment),
            offset: range.start,
            source,
        };
        let mut bytes = vec![0; (range.end - range.start).min(MAX_READ_BYTES) as usize];
        let found = self.file.read_at(&mut bytes, range.start).map_err(failed)?;
        bytes.truncate(found);
        Ok(bytes)
    }

    fn damaged(&self, offset: u64, piece: &str) -> RunError {
        let what = format!("the checksum of the index {piece} does not match");
        RunError::Damaged { file: index_name(self.id.segment), offset, what }
    }
}
