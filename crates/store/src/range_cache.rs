//! Ranges of a bucket's objects that were downloaded for readers of a backlog.
//!
//! ```text
//!   (absent) ──admit──▶ downloading ──finish──▶ cached ──evicted or expired──▶ (absent)
//!                            └── failed ──▶ (absent)
//! ```
//! Ranges never overlap, so no byte is in two downloads at once. A read that misses goes to the bucket by itself.

use bytes::Bytes;
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::debug_check;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

/// A reader that has not asked for a range for this long no longer protects it from eviction.
const PIN_TIME: Duration = Duration::from_secs(10);
/// Only clients verify the checksums of batches, so a range that was damaged in transit must not stay forever.
const LIFETIME: Duration = Duration::from_secs(60);
/// The least that a range counts, in bytes. It bounds the number of ranges, which eviction has to sort.
pub(crate) const MIN_WEIGHT: u64 = 16 << 10;

/// What a range is a part of. The offsets within a segment are log positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum File {
    Run(u64),
    Object(u64),
    Segment(u64),
}

/// The start of a range.
pub(crate) type Key = (File, u64);

/// The ranges that one reader is going to read. They are not evicted while this exists.
#[derive(Debug, Default)]
pub(crate) struct Pins(BTreeMap<Key, Arc<()>>);

/// The parts of a wanted range that cannot be read yet.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Lack {
    pub(crate) absent: Vec<Range<u64>>,
    pub(crate) downloading: Vec<Key>,
}

/// Figures of the cache since the log was opened.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReadCacheStats {
    /// The memory of its ranges, including those that are being downloaded.
    pub held_bytes: u64,
    /// The bytes of all successful downloads.
    pub downloaded_bytes: u64,
    /// The bytes that were read from it.
    pub served_bytes: u64,
    /// Downloads that a request was waiting for, and for which there was no room.
    pub refused_downloads: u64,
}

struct Entry {
    end: u64,
    /// None during the download.
    bytes: Option<Bytes>,
    waiters: Vec<Waker>,
    pin: Arc<()>,
    admitted: Duration,
    /// When a reader last asked for it. The counter orders uses at the same time.
    last_use: (Duration, u64),
}

#[derive(Default)]
pub(crate) struct RangeCache(Mutex<Ranges>);

#[derive(Default)]
pub(crate) struct Ranges {
    entries: BTreeMap<Key, Entry>,
    now: (Duration, u64),
    next_expiry: Duration,
    pub(crate) stats: ReadCacheStats,
}

/// The ranges that admissions may evict, found once for a series of them.
pub(crate) struct Evictable {
    /// The least recently used is last.
    keys: Vec<Key>,
    bytes: u64,
}

impl RangeCache {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Ranges> {
        self.0.lock()
    }

    /// The bytes of a range, if all of them are cached. Copy them soon, because they keep a whole download in memory.
    pub(crate) fn get(&self, file: File, range: Range<u64>) -> Option<Bytes> {
        let mut ranges = self.lock();
        let mut pieces = Vec::new();
        let mut position = range.start;
        for ((_, start), entry) in ranges.overlapping(file, &range) {
            let end = entry.end.min(range.end);
            pieces.push(
                entry.bytes.as_ref()?.slice(position.checked_sub(*start)? as usize..(end - start) as usize),
            );
            position = end;
        }
        if position < range.end {
            return None;
        }
        ranges.stats.served_bytes += range.end - range.start;
        drop(ranges);
        if pieces.len() == 1 { pieces.pop() } else { Some(pieces.concat().into()) }
    }

    /// Ends a download; without bytes if it has failed.
    pub(crate) fn finish(&self, key: Key, bytes: Option<Bytes>) {
        let mut ranges = self.lock();
        let Some(entry) = ranges.entries.get_mut(&key) else { return };
        debug_check!(entry.bytes.is_none(), "{key:?} was downloaded twice");
        let waiters = std::mem::take(&mut entry.waiters);
        let length = entry.end - key.1;
        entry.bytes = bytes.filter(|bytes| bytes.len() as u64 == length);
        if entry.bytes.is_some() {
            ranges.stats.downloaded_bytes += length;
        } else {
            ranges.remove(key);
        }
        drop(ranges);
        waiters.into_iter().for_each(Waker::wake);
    }
}

impl Ranges {
    /// Sets the time of the following calls, and drops expired ranges.
    pub(crate) fn advance(&mut self, now: Duration) {
        self.now = (now, self.now.1 + 1);
        if now < self.next_expiry {
            return;
        }
        self.next_expiry = now + LIFETIME / 4;
        let has_expired =
            |_: &Key, entry: &mut Entry| entry.bytes.is_some() && entry.admitted + LIFETIME <= now;
        let expired = self.entries.extract_if(.., has_expired);
        self.stats.held_bytes -= expired.map(|((_, start), entry)| weight(start..entry.end)).sum::<u64>();
    }

    /// Pins what the cache has of a range.
    pub(crate) fn pin(&mut self, file: File, range: &Range<u64>, pins: &mut Pins) -> Lack {
        let now = self.now;
        let mut lack = Lack::default();
        let mut position = range.start;
        for (key, entry) in self.overlapping(file, range) {
            lack.absent.extend((position < key.1).then_some(position..key.1));
            lack.downloading.extend(entry.bytes.is_none().then_some(*key));
            pins.0.entry(*key).or_insert_with(|| Arc::clone(&entry.pin));
            entry.last_use = now;
            position = entry.end;
        }
        lack.absent.extend((position < range.end).then_some(position..range.end));
        lack
    }

    pub(crate) fn is_absent(&mut self, file: File, range: &Range<u64>) -> bool {
        range.is_empty() || self.overlapping(file, range).next().is_none()
    }

    pub(crate) fn evictable(&self) -> Evictable {
        let is_pinned =
            |entry: &Entry| Arc::strong_count(&entry.pin) > 1 && self.now.0 < entry.last_use.0 + PIN_TIME;
        let mut entries: Vec<_> =
            self.entries.iter().filter(|(_, entry)| entry.bytes.is_some() && !is_pinned(entry)).collect();
        entries.sort_by_key(|(_, entry)| entry.last_use);
        Evictable {
            bytes: entries.iter().map(|((_, start), entry)| weight(*start..entry.end)).sum(),
            keys: entries.into_iter().rev().map(|(key, _)| *key).collect(),
        }
    }

    /// Evicts until a range fits into `capacity`, unless that is impossible. A quarter is kept for urgent ranges, so
    /// that reading ahead for one consumer does not lock out the others.
    pub(crate) fn make_room(
        &mut self,
        range: &Range<u64>,
        is_urgent: bool,
        capacity: u64,
        evictable: &mut Evictable,
    ) -> bool {
        let needed = weight(range.clone());
        if self.stats.held_bytes - evictable.bytes + needed
            > if is_urgent { capacity } else { capacity / 4 * 3 }
        {
            self.stats.refused_downloads += u64::from(is_urgent);
            return false;
        }
        while let Some(key) = evictable.keys.pop_if(|_| self.stats.held_bytes + needed > capacity) {
            evictable.bytes -= self.remove(key);
        }
        debug_check!(self.stats.held_bytes + needed <= capacity);
        true
    }

    /// Begins the download of an absent range. [`RangeCache::finish`] must follow.
    pub(crate) fn admit(&mut self, file: File, range: &Range<u64>, pins: &mut Pins) {
        debug_check!(!range.is_empty() && self.is_absent(file, range), "{range:?} of {file:?} is not absent");
        let pin = Arc::new(());
        pins.0.insert((file, range.start), Arc::clone(&pin));
        let entry = Entry {
            end: range.end,
            bytes: None,
            waiters: Vec::new(),
            pin,
            admitted: self.now.0,
            last_use: self.now,
        };
        self.entries.insert((file, range.start), entry);
        self.stats.held_bytes += weight(range.clone());
    }

    /// Wakes a task when a download ends. Returns false if it has ended already.
    pub(crate) fn wake_after(&mut self, key: Key, waker: &Waker) -> bool {
        let Some(entry) = self.entries.get_mut(&key).filter(|entry| entry.bytes.is_none()) else {
            return false;
        };
        if !entry.waiters.iter().any(|known| known.will_wake(waker)) {
            entry.waiters.push(waker.clone());
        }
        true
    }

    fn overlapping(&mut self, file: File, range: &Range<u64>) -> impl Iterator<Item = (&Key, &mut Entry)> {
        let before = self.entries.range((file, 0)..(file, range.start)).next_back();
        let first =
            before.filter(|(_, entry)| entry.end > range.start).map_or((file, range.start), |(key, _)| *key);
        self.entries.range_mut(first..(file, range.end.max(range.start)))
    }

    /// Returns the bytes that were freed.
    fn remove(&mut self, key: Key) -> u64 {
        let bytes = self.entries.remove(&key).map_or(0, |entry| weight(key.1..entry.end));
        self.stats.held_bytes -= bytes;
        bytes
    }
}

fn weight(range: Range<u64>) -> u64 {
    (range.end - range.start).max(MIN_WEIGHT)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: File = File::Run(1);

    /// The cache has room for four ranges. Each byte is its offset.
    fn download(cache: &RangeCache, range: Range<u64>, is_urgent: bool) -> Option<Pins> {
        let mut pins = Pins::default();
        let mut ranges = cache.lock();
        let mut evictable = ranges.evictable();
        if !ranges.make_room(&range, is_urgent, 4 * MIN_WEIGHT, &mut evictable) {
            return None;
        }
        ranges.admit(FILE, &range, &mut pins);
        drop(ranges);
        cache.finish((FILE, range.start), Some(range.map(|offset| offset as u8).collect()));
        Some(pins)
    }

    #[test]
    fn a_read_may_span_ranges_but_no_gap() {
        let cache = RangeCache::default();
        for range in [10..20, 20..30, 31..40] {
            download(&cache, range, true);
        }
        assert_eq!(*cache.get(FILE, 18..22).unwrap(), [18, 19, 20, 21]);
        for range in [9..12, 29..32, 39..41] {
            assert_eq!(cache.get(FILE, range), None);
        }
        assert_eq!(cache.get(File::Object(1), 10..20), None);
        assert_eq!(cache.lock().pin(FILE, &(5..45), &mut Pins::default()).absent, [5..10, 30..31, 40..45]);
    }

    #[test]
    fn pinned_ranges_stay_until_their_reader_is_idle() {
        let cache = RangeCache::default();
        let _pins = [0..1, 1..2, 2..3].map(|range| download(&cache, range, false).unwrap());
        assert!(download(&cache, 3..4, false).is_none());
        let last = download(&cache, 3..4, true).unwrap();
        assert!(download(&cache, 4..5, true).is_none());
        drop(last);
        let _pin = download(&cache, 4..5, true).unwrap();
        assert!(cache.get(FILE, 0..3).is_some() && cache.get(FILE, 3..4).is_none());
        cache.lock().advance(PIN_TIME);
        assert!(download(&cache, 5..6, false).is_some());
        cache.lock().advance(LIFETIME);
        assert_eq!(cache.lock().stats.held_bytes, MIN_WEIGHT);
    }

    #[test]
    fn a_failed_or_short_download_leaves_nothing() {
        let cache = RangeCache::default();
        for bytes in [None, Some(Bytes::from_static(b"short"))] {
            cache.lock().admit(FILE, &(0..10), &mut Pins::default());
            assert!(cache.lock().wake_after((FILE, 0), Waker::noop()));
            cache.finish((FILE, 0), bytes);
            assert!(!cache.lock().wake_after((FILE, 0), Waker::noop()));
            assert_eq!(cache.lock().stats.held_bytes, 0);
        }
    }
}
