//! The slots that only the WAL has, and how they are cut into the next bundles.

use ottla_disk_format::Geometry;
use ottla_disk_format::slots::{Slot, SlotObject, next_bundle};
use std::collections::BTreeMap;
use std::time::Duration;

/// When one upload at a time is too slow, this many bundles are uploaded at once.
const PARALLEL_UPLOADS: usize = 8;
/// Bundles are cut so that an upload takes about this long. On a slow link, large ones would all time out together.
const UPLOAD_TIME: Duration = Duration::from_millis(1500);
const MIN_BUNDLE_BYTES: u64 = 256 << 10;
const MAX_PARALLEL_BUNDLE_BYTES: u64 = 4 << 20;
/// A shorter upload may be dominated by latency, so it does not prove that the bandwidth is low.
const MIN_PROVING_TIME: Duration = Duration::from_secs(1);
/// The rate that is assumed until one is measured. A high guess would admit a backlog that takes a long time to copy.
const ASSUMED_BYTES_PER_SECOND: u64 = 2 << 20;
/// A bucket that has not finished an upload after this long counts as failing.
const SILENCE: Duration = Duration::from_secs(10);

/// How far the copy of the WAL in a working bucket is behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyBacklog {
    /// How long it takes to copy what only the WAL has.
    pub time: Duration,
    /// The estimated upload rate to the bucket.
    pub bytes_per_second: u64,
    /// Whether that rate is assumed rather than measured.
    pub is_guess: bool,
}

/// An estimate of a bandwidth.
#[derive(Debug)]
struct Rate {
    bytes_per_second: u64,
    /// The estimate is a guess, or the last transfer was slower.
    is_doubtful: bool,
}

impl Default for Rate {
    fn default() -> Rate {
        Rate { bytes_per_second: ASSUMED_BYTES_PER_SECOND, is_doubtful: true }
    }
}

impl Rate {
    /// The estimate falls only after two slow transfers in a row, because one may just have lost its response.
    fn note(&mut self, bytes: u64, duration: Duration) {
        if bytes < MIN_BUNDLE_BYTES {
            return;
        }
        let measured = (bytes.saturating_mul(1000) / (duration.as_millis() as u64).max(1)).max(1);
        let is_slow = measured < self.bytes_per_second && duration >= MIN_PROVING_TIME;
        if measured > self.bytes_per_second || (is_slow && self.is_doubtful) {
            self.bytes_per_second = measured;
        }
        self.is_doubtful = is_slow;
    }

    fn bytes_per_upload(&self) -> u64 {
        (self.bytes_per_second.saturating_mul(UPLOAD_TIME.as_millis() as u64) / 1000).max(MIN_BUNDLE_BYTES)
    }
}

#[derive(Debug, Default)]
pub(super) struct Unbundled {
    sizes: BTreeMap<Slot, u64>,
    /// The sum of the sizes.
    bytes: u64,
    rate_of_one_upload: Rate,
    /// The rate of all uploads that run at once.
    total_rate: Rate,
    /// When the uploads in flight began.
    uploading_since: Option<Duration>,
    has_failed: bool,
}

impl Unbundled {
    pub(super) fn add(&mut self, object: SlotObject) {
        self.bytes += object.size;
        self.bytes -= self.sizes.insert(object.slot, object.size).unwrap_or(0);
    }

    pub(super) fn remove_up_to(&mut self, last: Slot) {
        self.bytes -= self.sizes.extract_if(..=last, |_, _| true).map(|(_, size)| size).sum::<u64>();
    }

    /// The bundles to upload next, from the slots before `end`. Parallel uploads cost more requests, so this returns a
    /// single bundle as long as that keeps up.
    pub(super) fn next_bundles(&self, end: Slot, geometry: Geometry) -> Vec<Vec<SlotObject>> {
        let one_upload = self.rate_of_one_upload.bytes_per_upload();
        let (count, max_bytes) = if self.bytes > one_upload {
            (PARALLEL_UPLOADS, one_upload.min(MAX_PARALLEL_BUNDLE_BYTES))
        } else {
            (1, u64::MAX)
        };
        let mut bundles = Vec::new();
        let mut taken = 0;
        while bundles.len() < count {
            let slots = self
                .sizes
                .range(..end)
                .skip(taken)
                .map(|(slot, size)| SlotObject { slot: *slot, size: *size });
            let mut bytes = 0;
            let fitting = slots.take_while(|object| {
                let has_room = bytes < max_bytes;
                bytes += object.size;
                has_room
            });
            let bundle = next_bundle(fitting, geometry);
            if bundle.is_empty() {
                break;
            }
            taken += bundle.len();
            bundles.push(bundle);
        }
        bundles
    }

    /// Whether so much is waiting that the bucket should not stay idle until the next interval.
    pub(super) fn is_urgent(&self) -> bool {
        !self.has_failed && self.bytes > self.total_rate.bytes_per_upload()
    }

    /// Notes that the result of [`Unbundled::next_bundles`] is being uploaded.
    pub(super) fn note_begun(&mut self, now: Duration) {
        self.uploading_since = Some(now);
    }

    pub(super) fn note_upload(&mut self, bytes: u64, duration: Duration) {
        self.rate_of_one_upload.note(bytes, duration);
    }

    pub(super) fn note_stored(&mut self, bundles: &[Vec<SlotObject>], now: Duration) {
        let Some(begun) = self.uploading_since.take() else { unreachable!("no upload has begun") };
        self.total_rate.note(bundles.iter().flatten().map(|object| object.size).sum(), now - begun);
        self.has_failed = false;
    }

    /// The uploads may have timed out because they were too large, so the next ones are as small as possible.
    pub(super) fn note_failure(&mut self) {
        self.uploading_since = None;
        self.has_failed = true;
        self.rate_of_one_upload.bytes_per_second = 0;
    }

    /// Reports no backlog while the bucket is failing, because acknowledgements must not depend on it.
    pub(super) fn backlog(&self, now: Duration) -> Option<CopyBacklog> {
        let is_silent = self.uploading_since.is_some_and(|since| now >= since + SILENCE);
        let bytes_per_second = self.total_rate.bytes_per_second;
        let time = Duration::from_millis(self.bytes.saturating_mul(1000) / bytes_per_second);
        let is_guess = bytes_per_second == ASSUMED_BYTES_PER_SECOND;
        (!self.has_failed && !is_silent).then_some(CopyBacklog { time, bytes_per_second, is_guess })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const SECOND: Duration = Duration::from_secs(1);

    /// The number of slots in each of the next bundles. Each slot is 1 MiB.
    fn next_sizes(unbundled: &Unbundled) -> Vec<usize> {
        let end = Slot { position: u64::MAX, ..Slot::default() };
        let bundles = unbundled.next_bundles(end, Geometry::new(1 << 30).unwrap());
        assert!(
            bundles.iter().flatten().map(|object| object.slot).eq(unbundled
                .sizes
                .keys()
                .copied()
                .take(bundles.iter().map(Vec::len).sum()))
        );
        bundles.iter().map(Vec::len).collect()
    }

    fn with_slots(count: u64) -> Unbundled {
        let mut unbundled = Unbundled::default();
        for number in 1..=count {
            unbundled.add(SlotObject { slot: Slot { position: number * MIB, ..Slot::default() }, size: MIB });
        }
        unbundled
    }

    /// Notes uploads of this many mebibytes in all, without removing any slot.
    fn store(unbundled: &mut Unbundled, mebibytes: u64, duration: Duration) {
        unbundled.note_begun(Duration::ZERO);
        unbundled.note_stored(&[vec![SlotObject { slot: Slot::default(), size: mebibytes * MIB }]], duration);
    }

    fn backlog_seconds(unbundled: &Unbundled, now: Duration) -> Option<u64> {
        unbundled.backlog(now).map(|backlog| backlog.time.as_secs())
    }

    #[test]
    fn bundles_are_uploaded_at_once_only_if_one_upload_would_not_keep_up() {
        let mut unbundled = with_slots(14);
        unbundled.note_upload(8 * MIB, 2 * SECOND);
        assert_eq!(next_sizes(&unbundled), [4, 4, 4, 2]);
        unbundled.note_upload(4 * MIB, SECOND / 10);
        unbundled.note_upload(4096, SECOND);
        assert_eq!(next_sizes(&unbundled), [8]);
    }

    #[test]
    fn bundles_shrink_on_a_slow_link_and_after_a_failure() {
        let mut unbundled = with_slots(100);
        assert_eq!(next_sizes(&unbundled), [3; 8]);
        unbundled.note_upload(3 * MIB, 3 * SECOND);
        assert_eq!(next_sizes(&unbundled), [2; 8]);
        unbundled.note_failure();
        assert_eq!(next_sizes(&unbundled), [1; 8]);
        unbundled.note_upload(MIB, SECOND / 10);
        assert_eq!(next_sizes(&unbundled), [4; 8]);
    }

    #[test]
    fn there_is_a_backlog_from_the_start_but_none_while_the_bucket_is_silent_or_fails() {
        let mut unbundled = with_slots(64);
        assert!(unbundled.is_urgent());
        unbundled.note_begun(SECOND);
        assert_eq!(backlog_seconds(&unbundled, SILENCE), Some(32));
        assert_eq!(backlog_seconds(&unbundled, SECOND + SILENCE), None);
        unbundled.note_failure();
        assert!(backlog_seconds(&unbundled, SECOND).is_none() && !unbundled.is_urgent());
        store(&mut unbundled, 32, 4 * SECOND);
        assert_eq!(backlog_seconds(&unbundled, SECOND), Some(8));
    }

    #[test]
    fn neither_one_slow_upload_nor_short_ones_lower_the_rate() {
        let mut unbundled = with_slots(64);
        for (mebibytes, millis, expected) in
            [(8, 250, 2), (1, 200, 2), (1, 200, 2), (8, 8000, 2), (8, 250, 2), (8, 2000, 2), (8, 2000, 16)]
        {
            store(&mut unbundled, mebibytes, Duration::from_millis(millis));
            assert_eq!(backlog_seconds(&unbundled, SECOND), Some(expected));
        }
    }
}
