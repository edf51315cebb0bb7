//! Reads batch bytes: from recent groups in memory, else from ranges that were read ahead, else from the store.

mod access;
mod adopted;
mod backlog;
mod status;

use crate::log_core::LogCore;
use crate::medium::ReadMode;
use crate::read_ahead::{LOG_KEY, ReadSource, ReadTarget, SHIFT};
use crate::recent::MemoryReservation;
use crate::remote::{DataObjects, Noticeboard, WriteWaiter};
use crate::runs::Runs;
use crate::space_reserve::ReserveLoan;
use access::{Access, Read, Span};
use bytes::{Bytes, BytesMut};
use ottla_disk_format::{BLOCK, align_up};
use ottla_types::LogPosition;
use ottla_types::record::{BatchPlace, StoredBatch};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// The maximum gap between two ranges that are combined into one read.
const MAX_GAP_BYTES: u64 = 32 << 10;
/// The maximum size of a read that combines several ranges.
const MAX_SPAN_BYTES: u64 = 1280 << 10;
/// Smaller reads are copied out of their buffer. This is half the size of the smallest buffer.
const COPY_THRESHOLD_BYTES: usize = 32 << 10;

/// A scan of a disk reads at most this many bytes at a time.
const SCAN_PIECE_BYTES: u64 = 1 << 20;

/// Scattered batches are loaded this many at a time. One by one, each would wait for a round trip to a cloud's volume,
/// while many more would queue up in front of the log's writes.
const HINTED_SPANS: usize = 16;

/// Reads durable bytes of the log. Clones share one log.
#[derive(Clone)]
pub struct LogReader {
    core: Arc<LogCore>,
    objects: Option<Arc<DataObjects>>,
}

impl std::fmt::Debug for LogReader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogReader").finish_non_exhaustive()
    }
}

impl LogReader {
    pub(crate) fn new(core: Arc<LogCore>) -> LogReader {
        LogReader { objects: core.slot_store().map(|store| Arc::clone(&store.objects)), core }
    }

    /// The data objects; none unless the log is in a bucket.
    pub fn data_objects(&self) -> Option<&Arc<DataObjects>> {
        self.objects.as_ref()
    }

    /// A reader for a restored data directory, which looks up data objects in the bucket it was restored from.
    #[must_use]
    pub fn with_data_objects(self, objects: Arc<DataObjects>) -> LogReader {
        LogReader { objects: Some(objects), ..self }
    }

    /// Reads the batches that are in data objects, and skips the rest. Returns them in order, as clients see them.
    ///
    /// # Errors
    /// `NotFound` if an object was deleted, `InvalidData` if a batch is damaged, and `WouldBlock` if a non-blocking
    /// read would have to wait.
    pub fn read_objects(
        &self,
        batches: &[&StoredBatch],
        leader_epoch: i32,
        mode: ReadMode,
    ) -> io::Result<Vec<Bytes>> {
        self.objects.as_ref().map_or(Ok(Vec::new()), |objects| objects.read(batches, leader_epoch, mode))
    }

    /// Whether runs are written to a bucket.
    pub fn has_bucket(&self) -> bool {
        self.core.remote.is_some()
    }

    /// Whether the log has no threads of its own: its reads then belong on the caller's thread too.
    pub fn is_driven(&self) -> bool {
        !self.core.options.threads
    }

    /// The runs, which hold what was rewritten.
    pub fn runs(&self) -> Runs {
        self.core.runs()
    }

    /// Bytes of the largest record that the log takes: half a segment.
    pub fn largest_record(&self) -> u64 {
        self.core.store.largest_entry()
    }

    /// Whether punching a hole into a segment gives its space back.
    pub fn holes_free_space(&self) -> bool {
        self.core.store.segment_files().is_some_and(|files| files.medium.holes_free_space())
    }

    /// Bytes of a segment.
    pub fn segment_size(&self) -> u64 {
        self.core.store.segment_size()
    }

    /// Number of the segment that holds `position`.
    pub fn segment_of(&self, position: LogPosition) -> u64 {
        self.core.store.segment_of(position.0)
    }

    /// The end of what is durable.
    pub fn durable(&self) -> LogPosition {
        LogPosition(self.core.durable())
    }

    /// The end of what was accepted.
    pub fn end(&self) -> LogPosition {
        LogPosition(self.core.lock().end())
    }

    /// On a full disk, frees the space of [`crate::Log::reserve_for_flush`] until the loan is dropped. Blocks.
    pub fn borrow_reserve(&self) -> Option<ReserveLoan> {
        self.core.borrow(&self.core.reserves()?.flush)
    }

    /// Call this for a command whose client is blocked until the command is durable. On a bucket, its records then do
    /// not wait for the PUT budget.
    pub fn expedite_writes(&self, waiter: WriteWaiter) {
        if self.core.slot_store().is_some_and(|store| store.expedite(waiter)) {
            self.core.wake_writer(&self.core.lock());
        }
    }

    /// This leader's slots from `position` on, or none without a bucket. A WAL implies `wants_content`.
    pub fn slots_from(&self, position: LogPosition, wants_content: bool) -> Vec<crate::remote::NextSlot> {
        let unread = position.0..self.core.durable();
        self.core
            .slot_store()
            .map_or_else(Vec::new, |store| store.epoch.slots_from(unread, &self.core.recent, wants_content))
    }

    /// None unless the log is in a bucket.
    pub fn noticeboard(&self) -> Option<Noticeboard> {
        Some(Noticeboard::new(self.core.slot_store()?.epoch.client.clone()))
    }

    /// Whether this is the leader's reader of a log in a bucket, which other nodes may follow.
    pub fn is_shared(&self) -> bool {
        self.core.slot_store().is_some()
    }

    /// The `len` bytes from `position` on, if they are in memory. Never blocks.
    pub fn recent(&self, position: LogPosition, len: usize) -> Option<Bytes> {
        self.core.recent.get(position.0, len)
    }

    /// Takes memory from the recent groups for another use, until the reservation is dropped.
    pub fn reserve_memory(&self, bytes: usize) -> MemoryReservation {
        self.core.recent.reserve(bytes)
    }

    /// The `len` bytes from `position` on, inside one entry. Blocks while the medium reads, if they are not in memory.
    ///
    /// An error names the file: `NotFound` if the segment was freed, `UnexpectedEof` if it is shorter than the log.
    /// Bytes that are not durable yet are refused with `WouldBlock`.
    pub fn read(&self, position: LogPosition, len: usize) -> io::Result<Bytes> {
        self.read_span(position, len, ReadMode::Blocking, Span::OneBatch)
    }

    fn read_span(&self, position: LogPosition, len: usize, mode: ReadMode, span: Span) -> io::Result<Bytes> {
        if position.0.saturating_add(len as u64) > self.core.durable() {
            let why = format!("position {} is not durable yet", position.0);
            return Err(io::Error::new(io::ErrorKind::WouldBlock, why));
        }
        match self.recent(position, len) {
            Some(bytes) => Ok(bytes),
            None => self.read_stored(position.0, len, mode, span),
        }
    }

    /// The bytes of several ranges, each inside one entry, in their order. Ranges that lie near each other are read by
    /// one access.
    ///
    /// Errors are those of [`LogReader::read`].
    pub fn read_all(&self, ranges: &[(LogPosition, usize)]) -> io::Result<Vec<Bytes>> {
        self.read_all_with(ranges, ReadMode::Blocking)
    }

    /// As [`LogReader::read_all`], but a non-blocking read fails with `WouldBlock` if it would have to wait.
    pub fn read_all_with(&self, ranges: &[(LogPosition, usize)], mode: ReadMode) -> io::Result<Vec<Bytes>> {
        let mut all = Vec::with_capacity(ranges.len());
        let mut scattered = self.scattered_spans(ranges).fuse();
        let mut hints = if mode == ReadMode::Blocking { HINTED_SPANS } else { 0 };
        while let Some(&(position, len)) = ranges.get(all.len()) {
            if let Some(bytes) = self.recent(position, len) {
                all.push(bytes);
                continue;
            }
            scattered.by_ref().take(hints).for_each(|range| self.core.store.will_need(range));
            hints = hints.min(1);
            let near = near(|position| self.core.store.segment_of(position), &ranges[all.len()..]);
            let (span, range) = self.span_of(near);
            let bytes = self.read_span(position, (range.end - range.start) as usize, mode, span)?;
            all.extend(cut(&bytes, position.0, near));
        }
        Ok(all)
    }

    fn span_of(&self, near: &[(LogPosition, usize)]) -> (Span, Range<u64>) {
        let start = near.first().map_or(0, |(position, _)| position.0);
        let end = near.last().map_or(0, |(position, len)| position.0 + *len as u64);
        let wanted: u64 = near.iter().map(|(_, len)| *len as u64).sum();
        let is_scattered = end - start < self.core.read_ahead.large || wanted < (end - start) / 3 * 2;
        let span = match near {
            _ if is_scattered && self.objects.is_none() => Span::Scattered,
            [_] => Span::OneBatch,
            _ => Span::SeveralBatches,
        };
        (span, start..end)
    }

    /// The accesses for these ranges that go through the page cache.
    fn scattered_spans(&self, mut ranges: &[(LogPosition, usize)]) -> impl Iterator<Item = Range<u64>> {
        let spans = std::iter::from_fn(move || {
            // Once a batch is in memory, so are the newer ones.
            ranges.first().filter(|(position, len)| self.recent(*position, *len).is_none())?;
            let count = near(|position| self.core.store.segment_of(position), ranges).len();
            Some(self.span_of(ranges.split_off(..count)?))
        });
        spans.filter_map(|(span, range)| (span == Span::Scattered).then_some(range))
    }

    /// How many of the leading batches can be read in one round of I/O, which covers as many log ranges and data
    /// objects as can be read in parallel. The first batch always counts.
    pub fn first_round(&self, batches: &[&StoredBatch]) -> usize {
        let max_objects = self.core.slot_store().map_or(1, |store| store.epoch.client.parallelism.max(1));
        let max_spans = if self.objects.is_none() { HINTED_SPANS } else { 1 };
        let mut span: Option<Range<u64>> = None;
        let mut spans = 0;
        let mut objects = 0;
        let mut last_object = None;
        let mut fits = |place: BatchPlace| match place {
            BatchPlace::Log { position, size } => {
                let range = position.0..position.0 + u64::from(size);
                let segment_of = |position| self.core.store.segment_of(position);
                if !span.as_mut().is_some_and(|span| extend(span, range.clone(), segment_of)) {
                    span = Some(range);
                    spans += 1;
                }
                spans <= max_spans
            }
            BatchPlace::Object { address, .. } => {
                objects += usize::from(last_object.replace(address.object()) != Some(address.object()));
                objects <= max_objects
            }
            BatchPlace::Marker(_) => true,
        };
        batches.iter().take_while(|batch| fits(batch.place)).count()
    }

    /// Passes the durable bytes of `ranges` to `show`, in order and in chunks, each with the position of its first
    /// byte. Each range must lie within one segment, and padding may be omitted. This is meant for jobs that read much
    /// of the log. It fails like [`LogReader::read`], or with the error that `show` returns.
    pub fn scan(
        &self,
        ranges: &[Range<LogPosition>],
        show: &mut dyn FnMut(LogPosition, &[u8]) -> io::Result<()>,
    ) -> io::Result<()> {
        if let Some(range) = ranges.iter().find(|range| range.end.0 > self.core.durable()) {
            let why = format!("position {} is not durable yet", range.end.0);
            return Err(io::Error::new(io::ErrorKind::WouldBlock, why));
        }
        if let Some(store) = self.core.slot_store() {
            return store.epoch.scan(ranges, &self.core.recent, show);
        }
        for range in ranges {
            let mut at = range.start.0;
            while at < range.end.0 {
                let limit = range
                    .end
                    .0
                    .min(self.core.store.segment_end(at))
                    .min(at / BLOCK * BLOCK + SCAN_PIECE_BYTES);
                let mut piece = match self.core.recent.rest_of_group(at) {
                    Some(bytes) => bytes,
                    None => self.read_for_scan(&(at..limit))?,
                };
                piece.truncate((limit - at) as usize);
                show(LogPosition(at), &piece)?;
                // A group in memory lacks its padding. Any other piece ends with a block or with the range.
                at = (at + piece.len() as u64).next_multiple_of(BLOCK);
            }
        }
        Ok(())
    }

    /// Reads through the page cache, where the writer leaves the groups that the next scan will want.
    fn read_for_scan(&self, range: &Range<u64>) -> io::Result<Bytes> {
        let len = (range.end - range.start) as usize;
        self.core.store.note_read(range.start);
        let mut buffer = self.core.read_pool.take(SHIFT + len);
        buffer.resize_for_read(SHIFT + len);
        self.core.store.read(range.start, &mut buffer.as_mut()[SHIFT..], ReadMode::Blocking)?;
        Ok(Bytes::from_owner(buffer).slice(SHIFT..))
    }

    /// How to read a range that is not among the recent groups.
    fn access(&self, range: &Range<u64>, span: Span) -> Access {
        let store = &self.core.store;
        let ahead = &self.core.read_ahead;
        Access::of(Read {
            span,
            is_large: range.end - range.start >= ahead.large,
            was_written_to_cache: store.note_read(range.start),
            was_read_before: ahead.access_counts.count(LOG_KEY, range) > 0,
            is_old: range.start + 2 * store.segment_size() < self.core.durable(),
            is_on_disk: !self.has_bucket() && !store.is_memory(),
        })
    }

    /// Starts prefetching a batch that a reader will need next, if the page cache would not have it.
    pub fn read_ahead(&self, position: LogPosition, len: usize) {
        let range = position.0..position.0 + len as u64;
        if range.end <= self.core.durable()
            && self.recent(position, len).is_none()
            && self.access(&range, Span::OneBatch) == Access::Alone
        {
            let blocks = range.start / BLOCK * BLOCK..align_up(range.end);
            let target = ReadTarget::Log(Arc::clone(&self.core.store));
            let source = ReadSource { target, end: blocks.end, cached: false };
            self.core.read_ahead.request(source, blocks, &self.core.read_pool);
        }
    }

    /// Reads bytes that are not in recent groups. A large read takes them from ranges that were read ahead, and starts
    /// the read-ahead of the next range.
    fn read_stored(&self, position: u64, len: usize, mode: ReadMode, span: Span) -> io::Result<Bytes> {
        let store = &self.core.store;
        let ahead = &self.core.read_ahead;
        let range = position..position + len as u64;
        let access = self.access(&range, span);
        let may_be_cached = || ahead.access_counts.count(LOG_KEY, &range) > 0;
        if access == Access::Cached || (mode == ReadMode::NonBlocking && may_be_cached()) {
            return self.read_store(position, len, mode);
        }
        let found = ahead.find(LOG_KEY, &range, mode == ReadMode::Blocking);
        if found.is_none() && mode == ReadMode::NonBlocking {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        ahead.access_counts.add(LOG_KEY, &range);
        let bytes = match found {
            Some(bytes) if store.is_live(store.segment_of(position)) => bytes,
            // If the segment was freed, go to the store so that it reports the error.
            _ if access == Access::CachedStream => self.read_store(position, len, mode)?,
            _ => self.read_in_blocks(&range)?,
        };
        if access == Access::Alone {
            ahead.release(LOG_KEY, &range);
        } else {
            self.continue_from(&range, access == Access::CachedStream);
        }
        Ok(bytes)
    }

    /// Starts the read-ahead of the next range in the segment, if the reader is sequential.
    fn continue_from(&self, range: &Range<u64>, cached: bool) {
        let store = &self.core.store;
        let end = self.core.durable().min(store.segment_end(range.start)) / BLOCK * BLOCK;
        let source = ReadSource { target: ReadTarget::Log(Arc::clone(store)), end, cached };
        self.core.read_ahead.note_read(source, range, &self.core.read_pool);
    }

    /// Reads a range by way of the whole blocks that hold it.
    fn read_in_blocks(&self, range: &Range<u64>) -> io::Result<Bytes> {
        let block = range.start / BLOCK * BLOCK;
        let len = (range.end - block) as usize;
        let bytes = match self.read_store(block, align_up(range.end - block) as usize, ReadMode::Blocking) {
            // The last block of a file need not be whole.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.read_store(block, len, ReadMode::Blocking)
            }
            other => other,
        };
        Ok(bytes?.slice((range.start - block) as usize..len))
    }

    fn read_store(&self, position: u64, len: usize, mode: ReadMode) -> io::Result<Bytes> {
        let mut buffer = self.core.read_pool.take(len);
        buffer.resize_for_read(len);
        self.core.store.read(position, buffer.as_mut(), mode)?;
        // A few bytes must not hold a large buffer in memory.
        if len < COPY_THRESHOLD_BYTES {
            return Ok(Bytes::copy_from_slice(buffer.as_ref()));
        }
        Ok(Bytes::from_owner(buffer))
    }
}

/// The longest prefix of `ranges` that one read can cover: ascending, in one segment, and with small gaps.
fn near(segment_of: impl Fn(u64) -> u64, ranges: &[(LogPosition, usize)]) -> &[(LogPosition, usize)] {
    let Some((first, first_len)) = ranges.first() else { return ranges };
    let mut span = first.0..first.0 + *first_len as u64;
    let mut fits = |(position, len): &(LogPosition, usize)| {
        extend(&mut span, position.0..position.0 + *len as u64, &segment_of)
    };
    let more = ranges[1..].iter().take_while(|range| fits(range)).count();
    &ranges[..=more]
}

/// Extends the span of one access up to the end of a later range. False if that range needs an access of its own.
fn extend(span: &mut Range<u64>, range: Range<u64>, segment_of: impl Fn(u64) -> u64) -> bool {
    let gap = range.start.checked_sub(span.end);
    span.end = range.end;
    gap.is_some_and(|gap| gap <= MAX_GAP_BYTES)
        && segment_of(range.start) == segment_of(span.start)
        && span.end - span.start <= MAX_SPAN_BYTES
}

/// Slices `ranges` out of `bytes`, which begins at position `start`. If they add up to less than half of the buffer,
/// they are copied so that they do not keep it alive.
fn cut(bytes: &Bytes, start: u64, ranges: &[(LogPosition, usize)]) -> Vec<Bytes> {
    let place = |(position, len): &(LogPosition, usize)| {
        let from = usize::try_from(position.0 - start).unwrap_or(usize::MAX);
        from..from + len
    };
    let wanted: usize = ranges.iter().map(|(_, len)| len).sum();
    if bytes.len() <= 2 * wanted {
        return ranges.iter().map(|range| bytes.slice(place(range))).collect();
    }
    let mut copy = BytesMut::with_capacity(wanted);
    let cut = |range| {
        copy.extend_from_slice(&bytes[place(range)]);
        copy.split().freeze()
    };
    ranges.iter().map(cut).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(position: u64, len: usize) -> (LogPosition, usize) {
        (LogPosition(position), len)
    }

    #[test]
    fn ranges_are_near_as_long_as_little_lies_between_them() {
        let geometry = ottla_disk_format::Geometry::new(1 << 20).unwrap();
        let count = |ranges: &[_]| near(|position| geometry.segment_of(position), ranges).len();
        assert_eq!(count(&[at(5000, 100)]), 1);
        assert_eq!(count(&[at(5000, 100), at(5100, 50), at(5000 + MAX_GAP_BYTES, 9), at(90_000, 1)]), 3);
        assert_eq!(count(&[at(5000, 100), at(4000, 50)]), 1, "behind each other");
        let end = geometry.end_of(geometry.segment_of(5000));
        assert_eq!(count(&[at(end - 100, 50), at(end + 4096, 50)]), 1, "another segment");
    }

    #[test]
    fn what_is_cut_out_of_much_keeps_nothing_of_it() {
        let bytes = Bytes::from((0..=255).collect::<Vec<u8>>());
        let few = cut(&bytes, 1000, &[at(1000, 2), at(1100, 3)]);
        assert_eq!(few, [&[0, 1][..], &[100, 101, 102]]);
        assert!(!bytes.as_ptr_range().contains(&few[1].as_ptr()));
        let most = cut(&bytes, 1000, &[at(1000, 100), at(1110, 100)]);
        assert!(bytes.as_ptr_range().contains(&most[1].as_ptr()));
        assert_eq!(most[1][0], 110);
    }
}
