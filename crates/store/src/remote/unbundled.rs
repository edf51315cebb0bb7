//! The slots that only the WAL has, and how they are cut into the next bundles.

use ottla_disk_format::Geometry;
use ottla_disk_format::slots::{Slot, SlotObject, Timing, next_bundle};
use std::collections::BTreeMap;
use std::time::Duration;

/// When one upload at a time is too slow, this many bundles of about this size are uploaded at once.
const PARALLEL_UPLOADS: usize = 8;
const PARALLEL_BUNDLE_BYTES: u64 = 4 << 20;
/// The duration of a smaller upload shows the store's latency, and not its bandwidth.
const MIN_MEASURED_BYTES: u64 = 1 << 20;
/// The bytes per second that one upload is assumed to carry until that is measured.
const ASSUMED_RATE: u64 = 10 << 20;

/// How far the copy of the WAL is behind, when the bandwidth of a working bucket is what limits it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyBacklog {
    /// How long it takes to copy what only the WAL has.
    pub time: Duration,
    /// What the bucket takes.
    pub bytes_per_second: u64,
}

#[derive(Debug, Default)]
pub(super) struct Unbundled {
    sizes: BTreeMap<Slot, u64>,
    /// The sum of the sizes.
    bytes: u64,
    /// In bytes per second.
    rate_of_one_upload: Option<u64>,
    /// The bytes per second of the last uploads together, if there were several and they have succeeded.
    parallel_rate: Option<u64>,
}

impl Unbundled {
    pub(super) fn add(&mut self, object: SlotObject) {
        self.bytes += object.size;
        self.bytes -= self.sizes.insert(object.slot, object.size).unwrap_or(0);
    }

    pub(super) fn remove_up_to(&mut self, last: Slot) {
        self.bytes -= self.sizes.extract_if(..=last, |_, _| true).map(|(_, size)| size).sum::<u64>();
    }

    /// The bundles to upload next, from the slots before `end`. Several cost more requests than one, so there is only
    /// one as long as that keeps up.
    pub(super) fn next_bundles(&self, end: Slot, geometry: Geometry) -> Vec<Vec<SlotObject>> {
        let rate = self.rate_of_one_upload.unwrap_or(ASSUMED_RATE);
        let is_behind = time_for(self.bytes, rate) > Timing::BUNDLE_INTERVAL / 2;
        let (count, max_bytes) =
            if is_behind { (PARALLEL_UPLOADS, PARALLEL_BUNDLE_BYTES) } else { (1, u64::MAX) };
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

    pub(super) fn note_upload(&mut self, bytes: u64, duration: Duration) {
        if bytes >= MIN_MEASURED_BYTES {
            self.rate_of_one_upload = Some(rate_of(bytes, duration));
        }
    }

    /// Notes that the result of [`Unbundled::next_bundles`] was stored.
    pub(super) fn note_stored(&mut self, bundles: &[Vec<SlotObject>], duration: Duration) {
        let bytes = bundles.iter().flatten().map(|object| object.size).sum();
        self.parallel_rate =
            (bundles.len() > 1 && bytes >= MIN_MEASURED_BYTES).then(|| rate_of(bytes, duration));
    }

    /// Acknowledgements must not depend on a bucket that fails, so there is no backlog until it works again.
    pub(super) fn note_failure(&mut self) {
        self.parallel_rate = None;
    }

    pub(super) fn backlog(&self) -> Option<CopyBacklog> {
        self.parallel_rate
            .map(|rate| CopyBacklog { time: time_for(self.bytes, rate), bytes_per_second: rate })
    }
}

fn rate_of(bytes: u64, duration: Duration) -> u64 {
    (bytes.saturating_mul(1000) / (duration.as_millis() as u64).max(1)).max(1)
}

fn time_for(bytes: u64, bytes_per_second: u64) -> Duration {
    Duration::from_millis(bytes.saturating_mul(1000) / bytes_per_second)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const SECOND: Duration = Duration::from_secs(1);

    /// Slots of a mebibyte each, and the sizes of their next bundles in slots.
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

    #[test]
    fn bundles_are_uploaded_at_once_only_if_one_upload_would_not_keep_up() {
        let mut unbundled = with_slots(14);
        assert_eq!(next_sizes(&unbundled), [8]);
        unbundled.note_upload(8 * MIB, 5 * SECOND);
        assert_eq!(next_sizes(&unbundled), [4, 4, 4, 2]);
        unbundled.note_upload(4 * MIB, SECOND / 10);
        unbundled.note_upload(4096, SECOND);
        assert_eq!(next_sizes(&unbundled), [8]);
        assert_eq!(next_sizes(&with_slots(100)), [4; 8]);
    }

    #[test]
    fn there_is_a_backlog_only_while_several_uploads_succeed() {
        let mut unbundled = with_slots(96);
        assert_eq!(unbundled.backlog(), None);
        let end = Slot { position: u64::MAX, ..Slot::default() };
        let bundles = unbundled.next_bundles(end, Geometry::new(1 << 30).unwrap());
        unbundled.remove_up_to(bundles[7][3].slot);
        unbundled.note_stored(&bundles, 4 * SECOND);
        assert_eq!(unbundled.backlog(), Some(CopyBacklog { time: 8 * SECOND, bytes_per_second: 8 * MIB }));
        unbundled.note_failure();
        assert_eq!(unbundled.backlog(), None);
    }
}
