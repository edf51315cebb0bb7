//! The batches of a partition that are not in runs: one small entry for each, in chunks that know their largest
//! timestamp and their bytes. A clone copies only the last chunk and shares the others.

use super::batch_size::{MARKER_BYTES, size};
use ottla_types::record::{BatchPlace, Marker, StoredBatch};
use ottla_types::{LogPosition, Millis, ObjectAddress, Offset, debug_check, debug_check_eq};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Entries in a chunk, at most.
const CHUNK: usize = 128;

/// Flags in [`Entry::place`]: the rest is the address of a data object, and the batch has log append time.
const IN_OBJECT: u64 = 1 << 63;
const HAS_APPEND_TIME: u64 = 1 << 62;

/// A batch, in 32 bytes: there may be a million.
#[derive(Clone, Copy, Debug)]
struct Entry {
    base_offset: Offset,
    /// The largest timestamp, if not negative. Else -1 less the time of the append, which counts only then.
    stamp: i64,
    /// A log position, or an address with its flags.
    place: u64,
    /// 0 for a marker, which lies elsewhere.
    size: u32,
    /// Last offset less the first.
    span: u32,
}

const _: () = assert!(size_of::<Entry>() == 32);

/// Some batches that follow each other.
#[derive(Clone, Debug, Default)]
struct Chunk {
    entries: Vec<Entry>,
    markers: Vec<(Offset, Marker)>,
    latest: Millis,
    bytes: u64,
}

/// The batches in offset order.
#[derive(Clone, Debug, Default)]
pub(super) struct Tail {
    /// The chunks before the open one, if there are any. None of them is empty.
    sealed: Option<Arc<VecDeque<Arc<Chunk>>>>,
    /// The last chunk. It is never shared, so an append needs no atomic operation.
    open: Chunk,
    entries: usize,
    bytes: u64,
}

impl Entry {
    fn new(batch: &StoredBatch) -> Entry {
        let StoredBatch { base_offset, last_offset, max_timestamp, appended, .. } = *batch;
        let stamp = if max_timestamp.0 >= 0 { max_timestamp.0 } else { -1 - appended.0.max(0) };
        let (place, size) = match batch.place {
            BatchPlace::Log { position, size } => (position.0, size),
            BatchPlace::Object { address, size, has_append_time } => {
                (IN_OBJECT | if has_append_time { HAS_APPEND_TIME } else { 0 } | address.bits(), size)
            }
            BatchPlace::Marker(_) => (0, 0),
        };
        let span = u32::try_from(last_offset.0 - base_offset.0).unwrap_or(0);
        Entry { base_offset, stamp, place, size, span }
    }

    /// Where the bytes are, unless it is a marker.
    fn place(&self) -> BatchPlace {
        let Entry { place, size, .. } = *self;
        if place & IN_OBJECT == 0 {
            return BatchPlace::Log { position: LogPosition(place), size };
        }
        let has_append_time = place & HAS_APPEND_TIME != 0;
        BatchPlace::Object { address: ObjectAddress::from_bits(place), size, has_append_time }
    }

    fn last_offset(&self) -> Offset {
        self.base_offset.plus(i64::from(self.span))
    }

    fn max_timestamp(&self) -> Millis {
        Millis(self.stamp).max(Millis::NONE)
    }

    fn bytes(&self) -> u64 {
        u64::from(if self.size == 0 { MARKER_BYTES } else { self.size })
    }
}

impl Chunk {
    fn push(&mut self, batch: &StoredBatch) {
        debug_check!(self.entries.len() < CHUNK);
        if let BatchPlace::Marker(marker) = batch.place {
            self.markers.push((batch.base_offset, marker));
        }
        let entry = Entry::new(batch);
        let latest = if self.entries.is_empty() { Millis::NONE } else { self.latest };
        self.latest = latest.max(entry.max_timestamp());
        self.bytes += entry.bytes();
        self.entries.push(entry);
    }

    /// Where the entry is that holds `offset`, or else the next one.
    fn find(&self, offset: Offset) -> usize {
        self.entries.partition_point(|entry| entry.last_offset() < offset)
    }

    fn without(&self, places: Range<usize>) -> Chunk {
        let mut rest = Chunk::default();
        self.batches(0)
            .take(places.start)
            .chain(self.batches(places.end))
            .for_each(|batch| rest.push(&batch));
        debug_check_eq!(rest.bytes + self.entries[places].iter().map(Entry::bytes).sum::<u64>(), self.bytes);
        rest
    }

    fn batches(&self, skip: usize) -> impl Iterator<Item = StoredBatch> {
        self.entries[skip..].iter().map(|entry| self.batch(entry))
    }

    fn at_time(&self, time: Millis, skip: usize) -> Option<StoredBatch> {
        self.entries[skip..].iter().find(|entry| entry.max_timestamp() >= time).map(|entry| self.batch(entry))
    }

    fn batch(&self, entry: &Entry) -> StoredBatch {
        let Entry { base_offset, stamp, .. } = *entry;
        StoredBatch {
            base_offset,
            last_offset: entry.last_offset(),
            max_timestamp: entry.max_timestamp(),
            appended: if stamp < 0 { Millis(-1 - stamp) } else { Millis::NONE },
            place: self.marker(entry).map_or_else(|| entry.place(), BatchPlace::Marker),
        }
    }

    fn marker(&self, entry: &Entry) -> Option<Marker> {
        if entry.size > 0 {
            return None;
        }
        let found = self.markers.binary_search_by_key(&entry.base_offset, |(offset, _)| *offset).ok()?;
        self.markers.get(found).map(|(_, marker)| *marker)
    }
}

impl Tail {
    /// Loads the last entry into the processor's cache.
    pub(super) fn prefetch(&self) {
        std::hint::black_box(self.open.entries.last().map(|last| last.size));
    }

    pub(super) fn push(&mut self, batch: &StoredBatch) {
        if self.open.entries.len() == CHUNK {
            self.seal();
        }
        self.entries += 1;
        self.bytes += u64::from(size(batch));
        self.open.push(batch);
    }

    #[cold]
    fn seal(&mut self) {
        let full = Arc::new(std::mem::take(&mut self.open));
        Arc::make_mut(self.sealed.get_or_insert_default()).push_back(full);
    }

    pub(super) fn len(&self) -> usize {
        self.entries
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = StoredBatch> {
        self.batches(0, 0)
    }

    pub(super) fn into_batches(self) -> impl Iterator<Item = StoredBatch> {
        let sealed = self.sealed.map(Arc::unwrap_or_clone).unwrap_or_default();
        sealed.into_iter().chain([Arc::new(self.open)]).flat_map(|chunk| chunk.batches(0).collect::<Vec<_>>())
    }

    /// The batches from the one that holds `offset`, or else follows it, onwards.
    pub(super) fn from(&self, offset: Offset) -> impl Iterator<Item = StoredBatch> {
        let (chunk, entry) = self.find(offset);
        self.batches(chunk, entry)
    }

    /// Bytes of the batches from `offset` on that end before `end`, counted up to `enough`.
    pub(super) fn bytes_between(&self, offset: Offset, end: Offset, enough: u64) -> u64 {
        let (first, entry) = self.find(offset);
        let mut bytes = 0;
        let mut skip = entry;
        for chunk in self.chunks(first) {
            let whole = skip == 0 && chunk.entries.last().is_some_and(|last| last.last_offset() < end);
            if whole {
                bytes += chunk.bytes;
            } else {
                let within = chunk.entries[skip..].iter().take_while(|entry| entry.last_offset() < end);
                bytes += within.map(Entry::bytes).sum::<u64>();
            }
            if bytes >= enough || chunk.entries.last().is_none_or(|last| last.last_offset() >= end) {
                break;
            }
            skip = 0;
        }
        bytes
    }

    /// The first batch from `from` on that may hold a record of this time or later. Timestamps have no order, so this
    /// passes over chunks by their largest one.
    pub(super) fn at_time(&self, time: Millis, from: Offset) -> Option<StoredBatch> {
        let (first, skip) = self.find(from);
        let mut later = self.chunks(first + 1).filter(|chunk| chunk.latest >= time);
        self.chunk(first).at_time(time, skip).or_else(|| later.find_map(|chunk| chunk.at_time(time, 0)))
    }

    /// The first batch with the largest timestamp of all, which is -1 if none has any.
    pub(super) fn latest_time(&self) -> Option<StoredBatch> {
        let latest = self.chunks(0).map(|chunk| chunk.latest).max()?;
        self.at_time(latest, Offset(0))
    }

    /// Takes out the batches that end at or after `from`, and before `end`.
    pub(super) fn remove(&mut self, from: Offset, end: Offset) -> Vec<StoredBatch> {
        let removed: Vec<_> = self.from(from).take_while(|batch| batch.last_offset < end).collect();
        if removed.is_empty() {
            return removed;
        }
        let (first, mut skip) = self.find(from);
        let mut remaining = removed.len();
        let mut touched = first..first;
        let mut rests = Vec::new();
        while let Some(chunk) = self.sealed().get(touched.end).filter(|_| remaining > 0) {
            let count = remaining.min(chunk.entries.len() - skip);
            if count < chunk.entries.len() {
                rests.push(chunk.without(skip..skip + count));
            }
            remaining -= count;
            skip = 0;
            touched.end += 1;
        }
        self.replace_sealed(touched, rests);
        if remaining > 0 {
            self.open = self.open.without(skip..skip + remaining);
        }
        self.entries -= removed.len();
        self.bytes -= removed.iter().map(|batch| u64::from(size(batch))).sum::<u64>();
        debug_check_eq!(self.sealed.is_none(), self.entries == self.open.entries.len());
        debug_check!(self.entries > 0 || self.bytes == 0);
        removed
    }

    fn replace_sealed(&mut self, numbers: Range<usize>, new: Vec<Chunk>) {
        let Some(sealed) = self.sealed.as_mut().map(Arc::make_mut) else { return };
        sealed.drain(numbers.clone());
        for (number, chunk) in numbers.zip(new) {
            sealed.insert(number, Arc::new(chunk));
        }
        if sealed.is_empty() {
            self.sealed = None;
        } else if sealed.capacity() > 4 * sealed.len() {
            sealed.shrink_to(2 * sealed.len());
        }
    }

    fn sealed(&self) -> &VecDeque<Arc<Chunk>> {
        static EMPTY: VecDeque<Arc<Chunk>> = VecDeque::new();
        self.sealed.as_deref().unwrap_or(&EMPTY)
    }

    /// The open chunk has the number after the last sealed one.
    fn chunk(&self, number: usize) -> &Chunk {
        debug_check!(number <= self.sealed().len());
        self.sealed().get(number).map_or(&self.open, Arc::as_ref)
    }

    /// The chunks that have entries, from number `first` on.
    fn chunks(&self, first: usize) -> impl Iterator<Item = &Chunk> {
        let end = self.sealed().len() + usize::from(!self.open.entries.is_empty());
        (first..end).map(|number| self.chunk(number))
    }

    /// The batches from place `skip` of chunk `first` on.
    fn batches(&self, first: usize, skip: usize) -> impl Iterator<Item = StoredBatch> {
        self.chunk(first).batches(skip).chain(self.chunks(first + 1).flat_map(|chunk| chunk.batches(0)))
    }

    /// Chunk and place in it of the batch that holds `offset`, or else follows it.
    fn find(&self, offset: Offset) -> (usize, usize) {
        let before =
            |chunk: &Arc<Chunk>| chunk.entries.last().is_some_and(|last| last.last_offset() < offset);
        // Most readers are near the end.
        let is_in_open = self.open.entries.first().is_some_and(|first| first.base_offset <= offset);
        let number = if is_in_open { self.sealed().len() } else { self.sealed().partition_point(before) };
        (number, self.chunk(number).find(offset))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::{ProducerEpoch, ProducerId};

    /// Numbers without an obvious order.
    fn numbers() -> impl Iterator<Item = i64> {
        std::iter::successors(Some(12_345_u64), |last| Some(last.wrapping_mul(6_364_136_223_846_793_005) + 1))
            .map(|number| (number >> 40) as i64)
    }

    fn batches(count: usize) -> Vec<StoredBatch> {
        let mut numbers = numbers();
        let mut next = || numbers.next().unwrap_or_default();
        let mut offset = Offset(0);
        let one = |_| {
            let base_offset = offset;
            let time = Millis(next() % 1000 - 1);
            let is_marker = next() % 4 == 0;
            let last_offset = if is_marker { base_offset } else { base_offset.plus(next() % 5) };
            offset = last_offset.plus(1);
            let marker = Marker {
                commit: true,
                producer_id: ProducerId(next()),
                producer_epoch: ProducerEpoch(0),
                coordinator_epoch: 0,
                at: time,
            };
            let place = match is_marker {
                true => BatchPlace::Marker(marker),
                false if next() % 3 == 0 => BatchPlace::Object {
                    address: ObjectAddress::from_bits((next() as u64) << 40),
                    size: 70,
                    has_append_time: next() % 2 == 0,
                },
                false => {
                    BatchPlace::Log { position: LogPosition(next() as u64), size: 61 + (next() % 100) as u32 }
                }
            };
            let appended = if time < Millis(0) { Millis(next()) } else { Millis::NONE };
            StoredBatch { base_offset, last_offset, max_timestamp: time, appended, place }
        };
        (0..count).map(one).collect()
    }

    fn tail(batches: &[StoredBatch]) -> Tail {
        let mut tail = Tail::default();
        batches.iter().for_each(|batch| tail.push(batch));
        tail
    }

    #[test]
    fn many_chunks_are_as_one_list() {
        let mut list = batches(1000);
        let mut tail = tail(&list);
        let end = list[999].last_offset.0 + 2;
        for (first, last) in [(0, 0), (0, 1), (0, 127), (5, 9), (100, 400), (0, 128), (400, 437)] {
            let shared = tail.clone();
            let removed = tail.remove(list[first].base_offset, list[last].base_offset);
            assert_eq!(shared.into_batches().collect::<Vec<_>>(), list);
            assert_eq!(removed, list.drain(first..last).collect::<Vec<_>>());
            assert_eq!(tail.iter().collect::<Vec<_>>(), list);
            let bytes: u64 = list.iter().map(|batch| u64::from(size(batch))).sum();
            assert_eq!((tail.len(), tail.bytes()), (list.len(), bytes));
            for offset in (0..end).step_by(7).map(Offset) {
                let from = list.partition_point(|batch| batch.last_offset < offset);
                assert!(tail.from(offset).eq(list[from..].iter().copied()));
                let time = Millis(offset.0 % 1001);
                let late = list[from..].iter().find(|batch| batch.max_timestamp >= time);
                assert_eq!(tail.at_time(time, offset).as_ref(), late);
                let to = Offset(offset.0 * 2);
                let within = list[from..].iter().take_while(|batch| batch.last_offset < to);
                let within = within.map(|batch| u64::from(size(batch))).sum();
                assert_eq!(tail.bytes_between(offset, to, u64::MAX), within);
                assert!(tail.bytes_between(offset, to, 500) >= within.min(500));
            }
            let latest = list.iter().map(|batch| batch.max_timestamp).max();
            assert_eq!(tail.latest_time().map(|batch| batch.max_timestamp), latest);
        }
        assert_eq!(tail.remove(Offset(0), Offset(end)).len(), list.len());
        assert_eq!((tail.len(), tail.bytes(), tail.open.markers.len(), tail.chunks(0).count()), (0, 0, 0, 0));
    }

    #[test]
    fn an_entry_keeps_the_time_of_its_append_only_where_it_has_no_other() {
        let mut batch = batches(1)[0];
        batch.max_timestamp = Millis(-7);
        batch.appended = Millis(5);
        let kept = |batch: &StoredBatch| {
            tail(&[*batch]).iter().next().map(|one| (one.max_timestamp.0, one.appended.0))
        };
        assert_eq!(kept(&batch), Some((-1, 5)));
        batch.max_timestamp = Millis(0);
        assert_eq!(kept(&batch), Some((0, -1)));
    }
}
