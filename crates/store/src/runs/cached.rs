//! Reads parts from the ranges that were downloaded ahead, and finds the ranges that such reads need.

use super::Runs;
use super::open_run::OpenRun;
use super::part::PartView;
use super::part_stream::directory_end;
use crate::blob::Blob;
use crate::range_cache::{File, RangeCache};
use ottla_disk_format::run::Stretch;
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// A part of up to this size is downloaded whole, which is faster than asking for its directory first.
pub(crate) const WHOLE_PART_BYTES: u64 = 512 << 10;
/// Batches are rarely so uneven in size that a reader's estimate exceeds this. It then gets fewer offsets.
const MAX_RANGE_BYTES: u64 = 12 << 20;

/// The range of a run that a read of a part needs next.
pub(crate) enum PartRange {
    /// All that it needs, and the offset at which these batches end.
    Batches(Range<u64>, Offset),
    Directory(Range<u64>),
}

impl Runs {
    /// A view whose reads fail unless their bytes are cached. Whatever the error, the bucket has to be asked then.
    pub(super) fn cached_view(&self, part: &RunPart) -> Option<PartView> {
        if !self.files.blobs.is_remote() {
            return None;
        }
        let run = self.files.open_non_blocking(part.run).ok()?;
        let blob = CachedBlob { cache: Arc::clone(&self.files.cache), run: part.run, object: run.blob };
        let run = OpenRun { blob: Arc::new(blob), ..run };
        PartView::of_run(&self.files, &self.pool, run, part, None).ok().map(PartView::without_read_ahead)
    }

    /// With `is_read_next`, the result also means that the part's directory is in memory.
    pub(crate) fn locate_offsets(
        &self,
        part: &RunPart,
        offsets: &Range<Offset>,
        is_read_next: bool,
    ) -> PartRange {
        if offsets.start <= part.base_offset
            && part.last_offset < offsets.end
            && part.bytes <= MAX_RANGE_BYTES
        {
            return whole(part);
        }
        let locate = || self.locate(part, |stretch| stretch.next_offset > offsets.start, offsets.end);
        if is_read_next {
            return locate();
        }
        if let Some((range, end)) = self.files.slices.get(part, offsets) {
            return PartRange::Batches(range, end);
        }
        let found = locate();
        if let PartRange::Batches(range, end) = &found {
            self.files.slices.insert(part, offsets, (range.clone(), *end));
        }
        found
    }

    pub(crate) fn locate_time(&self, part: &RunPart, time: Millis) -> PartRange {
        self.locate(part, |stretch| stretch.max_timestamp >= time, Offset(0))
    }

    /// The stretches from the first wanted one up to `end`.
    fn locate(&self, part: &RunPart, is_wanted: impl Fn(&Stretch) -> bool, end: Offset) -> PartRange {
        if part.bytes <= WHOLE_PART_BYTES {
            return whole(part);
        }
        let from_directory = || {
            let view = self.cached_view(part)?;
            // The read may need other pages than this search, and nothing keeps the directory's range in the cache.
            (0..part.pages).try_for_each(|index| view.page(index, true).map(drop)).ok()?;
            let data_end = part.data + part.bytes;
            let Some(first) = view.peek(&mut view.seek(is_wanted).ok()?).ok()? else {
                return Some(PartRange::Batches(data_end..data_end, part.last_offset.plus(1)));
            };
            let limit = data_end.min(first.place + MAX_RANGE_BYTES);
            let is_last =
                |stretch: &Stretch| stretch.next_offset >= end.max(first.next_offset) || stretch.end >= limit;
            let last = view.peek(&mut view.seek(is_last).ok()?).ok()??;
            let end = if last.end == data_end { part.last_offset.plus(1) } else { last.next_offset };
            Some(PartRange::Batches(first.place..last.end, end))
        };
        from_directory().unwrap_or(PartRange::Directory(part.directory..directory_end(part)))
    }
}

fn whole(part: &RunPart) -> PartRange {
    PartRange::Batches(part.data..directory_end(part), part.last_offset.plus(1))
}

/// An object whose reads need not wait if they are cached.
struct CachedBlob {
    cache: Arc<RangeCache>,
    run: u64,
    object: Arc<dyn Blob>,
}

impl Blob for CachedBlob {
    fn size(&self) -> io::Result<u64> {
        self.object.size()
    }

    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.object.read_at(buf, offset)
    }

    fn try_read_at(&self, buf: &mut [u8], offset: u64) -> bool {
        let cached = self.cache.get(File::Run(self.run), offset..offset + buf.len() as u64);
        cached.map(|bytes| buf.copy_from_slice(&bytes)).is_some()
    }

    fn free_range(&self, range: Range<u64>) -> io::Result<()> {
        self.object.free_range(range)
    }
}
