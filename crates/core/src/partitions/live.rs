//! The storage that holds readable batches outside of parts: ranges of the log, and data objects.

use super::batch_size::size;
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{LogPosition, Offset};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The tail is accounted for in slices of this many bytes: as fine as the smallest segment, coarse enough to be few.
const SLICE: u64 = 64 << 10;

/// An amount of batches. Markers count as batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchTotals {
    /// Their number.
    pub batches: u64,
    /// Their bytes.
    pub bytes: u64,
}

/// Sums by key, without the keys whose sum is zero.
#[derive(Debug, Default)]
struct Sums(BTreeMap<u64, u64>);

impl Sums {
    fn add(&mut self, key: u64, amount: i64) {
        // Most batches are appended to the last key.
        let sum = match self.0.last_entry().filter(|last| *last.key() == key) {
            Some(last) => last.into_mut(),
            None => self.0.entry(key).or_default(),
        };
        *sum = sum.saturating_add_signed(amount);
        if *sum == 0 {
            self.0.remove(&key);
        }
    }

    fn has_any(&self, keys: RangeInclusive<u64>) -> bool {
        self.0.range(keys).next().is_some()
    }
}

/// Where the batches of all partitions are that are not in parts.
#[derive(Debug, Default)]
pub(super) struct LiveBytes {
    /// Batches of the tail in each slice of the log.
    slices: Sums,
    /// Batches in each data object.
    objects: Sums,
    /// Bytes of unindexed batches in each segment.
    segments: Sums,
    /// Known from the first unindexed batch on.
    pub(super) segment_bytes: u32,
    pub(super) tail_entries: u64,
    pub(super) tail_bytes: u64,
    pub(super) object_bytes: u64,
    pub(super) unindexed: BatchTotals,
}

impl LiveBytes {
    /// Adds a batch of a partition whose batches before `unindexed_end` are unindexed.
    pub(super) fn add(&mut self, batch: &StoredBatch, unindexed_end: Offset) {
        self.count(batch, batch.last_offset < unindexed_end, 1);
    }

    /// The inverse of [`LiveBytes::add`].
    pub(super) fn remove(&mut self, batch: &StoredBatch, unindexed_end: Offset) {
        self.count(batch, batch.last_offset < unindexed_end, -1);
    }

    fn count(&mut self, batch: &StoredBatch, is_unindexed: bool, sign: i64) {
        let bytes = sign * i64::from(size(batch));
        let change = |sum: &mut u64, amount| *sum = sum.saturating_add_signed(amount);
        if is_unindexed {
            change(&mut self.unindexed.batches, sign);
            change(&mut self.unindexed.bytes, bytes);
        } else {
            change(&mut self.tail_entries, sign);
        }
        match batch.place {
            BatchPlace::Log { position, .. } if is_unindexed => {
                self.segments.add(self.segment_of(position), bytes)
            }
            BatchPlace::Log { position, size } => {
                change(&mut self.tail_bytes, bytes);
                let last = position.0 + u64::from(size).saturating_sub(1);
                (position.0 / SLICE..=last / SLICE).for_each(|slice| self.slices.add(slice, sign));
            }
            BatchPlace::Object { address, .. } => {
                self.objects.add(address.object(), sign);
                change(&mut self.object_bytes, bytes);
            }
            BatchPlace::Marker(_) => {}
        }
    }

    pub(super) fn segment_of(&self, position: LogPosition) -> u64 {
        position.0 / u64::from(self.segment_bytes.max(1))
    }

    /// A position at or before the first byte of the tail, by less than a slice.
    pub(super) fn oldest(&self) -> Option<LogPosition> {
        self.slices.0.first_key_value().map(|(slice, _)| LogPosition(slice * SLICE))
    }

    /// False only if no byte from `start` up to `end` is live.
    pub(super) fn any_in(&self, start: LogPosition, end: LogPosition) -> bool {
        let last = LogPosition(end.0.saturating_sub(1));
        start < end
            && (self.slices.has_any(start.0 / SLICE..=last.0 / SLICE)
                || self.segments.has_any(self.segment_of(start)..=self.segment_of(last)))
    }

    pub(super) fn objects(&self) -> impl ExactSizeIterator<Item = u64> {
        self.objects.0.keys().copied()
    }

    /// The segments with unindexed batches, in order.
    pub(super) fn unindexed_segments(&self) -> impl DoubleEndedIterator<Item = u64> {
        self.segments.0.keys().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::Millis;

    fn batch(position: u64, size: u32) -> StoredBatch {
        StoredBatch {
            base_offset: Offset(0),
            last_offset: Offset(0),
            max_timestamp: Millis(0),
            appended: Millis(0),
            place: BatchPlace::Log { position: LogPosition(position), size },
        }
    }

    #[test]
    fn a_slice_is_live_while_a_batch_touches_it() {
        let mut live = LiveBytes::default();
        let straddling = batch(SLICE - 10, 20);
        live.add(&straddling, Offset(0));
        live.add(&batch(5 * SLICE, 100), Offset(0));
        assert_eq!(live.oldest(), Some(LogPosition(0)));
        assert!(live.any_in(LogPosition(SLICE), LogPosition(2 * SLICE)));
        assert!(!live.any_in(LogPosition(2 * SLICE), LogPosition(5 * SLICE)));
        live.remove(&straddling, Offset(0));
        assert_eq!(live.oldest(), Some(LogPosition(5 * SLICE)));
        assert!(!live.any_in(LogPosition(0), LogPosition(5 * SLICE)));
    }

    #[test]
    fn an_unindexed_batch_keeps_its_segment_but_is_not_in_the_tail() {
        let mut live = LiveBytes { segment_bytes: 1 << 20, ..LiveBytes::default() };
        let large = batch(3 << 20, 500_000);
        let small = batch(7 << 19, 30_000);
        [large, small].iter().for_each(|batch| live.add(batch, Offset(1)));
        assert_eq!((live.oldest(), live.tail_entries), (None, 0));
        live.remove(&large, Offset(1));
        assert!(live.unindexed_segments().eq([3]));
        let is_live =
            |segment: u64| live.any_in(LogPosition(segment << 20), LogPosition((segment + 1) << 20));
        assert_eq!([2, 3, 4].map(is_live), [false, true, false]);
    }
}
