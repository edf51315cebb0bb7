//! Disk-pressure levels. At every level the broker frees space and ends transactions.
//!
//! ```text
//!   plenty ──10 % free──▶ scarce: nothing is merged only to have fewer runs ──5 % free──▶ full: Produce is refused
//! ```
//!
//! On a large disk the limits are lower: 4 GiB and 1 GiB are enough for the broker's own needs. On a small one, space
//! is also scarce as soon as the next segment of the log would not fit.

use ottla_store::LogReader;
use ottla_types::Millis;

/// How long a measurement of the disk counts as current.
const MEASUREMENT_AGE: Millis = Millis(1000);
/// The same when so little is free that producers could fill it in that time.
const MEASUREMENT_AGE_WHEN_SMALL: Millis = Millis(5);
/// Free bytes below which space is scarce, at most.
const SCARCE: u64 = 4 << 30;
/// Free bytes below which the disk counts as full, at most.
const FULL: u64 = 1 << 30;

/// How much space there is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DiskPressure {
    /// Enough.
    #[default]
    Plenty,
    /// Only work that frees space takes some.
    Scarce,
    /// No new data.
    Full,
}

/// The last measurement of the disk.
#[derive(Debug)]
pub(super) struct Space {
    reader: LogReader,
    pressure: DiskPressure,
    /// `u64::MAX` if the medium has no limit.
    free_bytes: u64,
    until: Option<Millis>,
}

impl Space {
    pub(super) fn new(reader: LogReader) -> Space {
        Space { reader, pressure: DiskPressure::Plenty, free_bytes: u64::MAX, until: None }
    }

    /// The free bytes for runs, and whether they are scarce. The runs of an archive take no space on its disk.
    pub(super) fn for_runs(&mut self, now: Millis) -> (u64, bool) {
        let is_scarce = self.pressure(now) > DiskPressure::Plenty;
        if self.reader.has_bucket() { (u64::MAX, false) } else { (self.free_bytes, is_scarce) }
    }

    /// The bytes of batches that fit into the reserve for a flush. The rest is for the directories of their runs.
    pub(super) fn reserve_bytes(&self) -> u64 {
        self.reader.reserve_bytes() / 8 * 7
    }

    /// The level now, or a moment ago.
    pub(super) fn pressure(&mut self, now: Millis) -> DiskPressure {
        if self.until.is_none_or(|until| until <= now || until > now.after(MEASUREMENT_AGE)) {
            let measured = self.reader.free_space().ok().zip(self.reader.capacity().ok().flatten());
            self.free_bytes = measured.map_or(u64::MAX, |(free, _)| free);
            let is_small = measured.is_some_and(|(free, _)| free < SCARCE);
            self.until = Some(now.after(if is_small { MEASUREMENT_AGE_WHEN_SMALL } else { MEASUREMENT_AGE }));
            let mut pressure =
                measured.map_or(DiskPressure::Plenty, |(free, capacity)| pressure_of(free, capacity));
            // The log refuses batches then, and only scarce space makes the flush free the deleted ones.
            if self.free_bytes < self.reader.space_for_segment() {
                pressure = pressure.max(DiskPressure::Scarce);
            }
            if std::mem::replace(&mut self.pressure, pressure) != pressure {
                log_change(pressure, measured);
            }
        }
        self.pressure
    }
}

/// Whether the disk takes no new data, by a measurement of this moment.
pub(crate) fn is_disk_full(reader: &LogReader) -> bool {
    let measured = reader.free_space().ok().zip(reader.capacity().ok().flatten());
    measured.is_some_and(|(free, capacity)| pressure_of(free, capacity) == DiskPressure::Full)
}

fn pressure_of(free: u64, capacity: u64) -> DiskPressure {
    if free < (capacity / 20).min(FULL) {
        DiskPressure::Full
    } else if free < (capacity / 10).min(SCARCE) {
        DiskPressure::Scarce
    } else {
        DiskPressure::Plenty
    }
}

fn log_change(pressure: DiskPressure, measured: Option<(u64, u64)>) {
    let free = measured.map_or(0, |(free, _)| free);
    match pressure {
        DiskPressure::Plenty => tracing::info!(free, "the disk has room again"),
        DiskPressure::Scarce => {
            tracing::warn!(free, "the disk is nearly full: runs are only rewritten to free space")
        }
        DiskPressure::Full => {
            tracing::warn!(
                free,
                "the disk is full: new data is rejected until there is room; free some space, or delete records"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_shares_of_a_small_disk_and_sizes_on_a_large_one() {
        assert_eq!(pressure_of(99, 1000), DiskPressure::Scarce);
        assert_eq!(pressure_of(100, 1000), DiskPressure::Plenty);
        assert_eq!(pressure_of(49, 1000), DiskPressure::Full);
        assert_eq!(pressure_of(5 << 30, 1 << 40), DiskPressure::Plenty);
        assert_eq!(pressure_of(2 << 30, 1 << 40), DiskPressure::Scarce);
    }
}
