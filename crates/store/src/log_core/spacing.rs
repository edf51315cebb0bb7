//! Spaces the syncs of a busy log, so that the requests of streaming producers share them.
//!
//! Each sync pads its group to a block, and one that extends a segment also commits the file system's journal. A fast
//! disk would give nearly every request a sync of its own, and spend more bytes and operations on that than on the
//! records. So a small group that no client is blocked on begins a few milliseconds after the previous one.

use std::time::{Duration, Instant};

/// The shortest time between the beginnings of two groups, unless the second is urgent or large.
const INTERVAL: Duration = Duration::from_millis(5);
/// A group of this size outweighs its padding and the journal.
const LARGE_GROUP_BYTES: u64 = 64 << 10;
/// The log is busy while it takes at most this long for [`BUSY_BYTES`], which is 4 MB/s. Below that rate, the syncs
/// leave a volume enough of its bandwidth.
const BUSY_TIME: Duration = Duration::from_secs(1);
const BUSY_BYTES: u64 = 4_000_000;

/// How soon the records that were appended are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kick {
    /// Their clients keep sending meanwhile, so on a busy disk they may wait to share a sync.
    Shareable,
    /// A client is blocked until they are durable.
    Urgent,
}

/// A part of the log's state.
#[derive(Debug, Default)]
pub(crate) struct Spacing {
    last_group: Option<Instant>,
    /// When the count of bytes began, and the count.
    counted: Option<(Instant, u64)>,
    busy_until: Option<Instant>,
}

impl Spacing {
    /// Notes that the write of a group begins.
    pub(super) fn note_group(&mut self, bytes: u64, now: Instant) {
        self.last_group = Some(now);
        let (since, counted) = self.counted.get_or_insert((now, 0));
        *counted += bytes;
        if *counted >= BUSY_BYTES {
            self.busy_until = (now <= *since + BUSY_TIME).then(|| now + BUSY_TIME);
            self.counted = Some((now, 0));
        }
    }

    pub(crate) fn is_busy(&self, now: Instant) -> bool {
        self.busy_until.is_some_and(|end| now < end)
    }

    /// How much longer the open group waits.
    pub(super) fn delay(&self, kick: Kick, bytes: u64, now: Instant) -> Option<Duration> {
        if !self.is_busy(now) || kick == Kick::Urgent || bytes >= LARGE_GROUP_BYTES {
            return None;
        }
        let due = self.last_group? + INTERVAL;
        (now < due).then(|| due - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLI: Duration = Duration::from_millis(1);

    /// A group of `bytes` has begun in each millisecond of a second. Returns the time of the last one.
    fn after_a_second(bytes: u64) -> (Spacing, Instant) {
        let mut spacing = Spacing::default();
        let start = Instant::now();
        (0..=1000).for_each(|millis| spacing.note_group(bytes, start + millis * MILLI));
        (spacing, start + 1000 * MILLI)
    }

    #[test]
    fn a_small_group_of_a_busy_log_waits_for_the_rest_of_the_interval() {
        let (spacing, now) = after_a_second(12_000);
        assert_eq!(spacing.delay(Kick::Shareable, 2000, now + MILLI), Some(INTERVAL - MILLI));
        assert_eq!(spacing.delay(Kick::Shareable, 2000, now + INTERVAL), None);
    }

    #[test]
    fn an_urgent_or_large_group_never_waits() {
        let (spacing, now) = after_a_second(12_000);
        assert_eq!(spacing.delay(Kick::Urgent, 2000, now), None);
        assert_eq!(spacing.delay(Kick::Shareable, LARGE_GROUP_BYTES, now), None);
    }

    #[test]
    fn no_group_waits_under_a_light_load() {
        let (spacing, now) = after_a_second(3000);
        assert_eq!(spacing.delay(Kick::Shareable, 2000, now), None);
    }

    #[test]
    fn the_waiting_ends_with_the_load() {
        let (mut spacing, now) = after_a_second(12_000);
        spacing.note_group(100, now + BUSY_TIME);
        assert_eq!(spacing.delay(Kick::Shareable, 2000, now + BUSY_TIME), None);
    }
}
