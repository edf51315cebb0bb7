//! The size of the tail, which is the part of the log that has not been flushed, and its limit.

use crate::partitions::Partitions;
use ottla_types::LogPosition;

/// The most that the tail may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TailBound {
    /// Bytes from the first batch that is not in a run to the end of the log.
    pub bytes: u64,
    /// Batches and markers.
    pub batches: u64,
}

/// What the tail holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tail {
    /// Bytes of the log from the first batch of the tail on, and of batches in data objects.
    pub bytes: u64,
    /// Batches and markers.
    pub batches: u64,
}

impl Tail {
    /// The tail of a log that ends at `end`.
    #[inline]
    pub fn of(partitions: &Partitions, end: LogPosition) -> Tail {
        let bytes = partitions.oldest_live().map_or(0, |oldest| end.0.saturating_sub(oldest.0));
        Tail { bytes: bytes + partitions.object_bytes(), batches: partitions.tail_entries() }
    }
}

/// How full the tail is, in thousandths of its bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TailFill(pub u64);

impl TailFill {
    /// Above this, a running flush is behind. That of a busy log begins at a quarter.
    pub const BEHIND: TailFill = TailFill(375);
    /// Above this, a flush is due however quiet the log is.
    pub const HALF: TailFill = TailFill(500);
    /// Above this, a flush uses several threads and never pauses.
    pub const HURRIED: TailFill = TailFill(625);
    /// From this on, producers are throttled.
    pub const THROTTLED: TailFill = TailFill(750);
    /// Producers wait.
    pub const FULL: TailFill = TailFill(1000);
}

impl TailBound {
    /// The larger of the shares of bytes and of batches.
    #[inline]
    pub fn fill(&self, tail: Tail) -> TailFill {
        let of = |part: u64, whole: u64| part.saturating_mul(1000) / whole.max(1);
        TailFill(of(tail.bytes, self.bytes).max(of(tail.batches, self.batches)))
    }

    /// Whether so much more stays within the bound. A request that is larger than the bound itself is accepted into an
    /// empty tail.
    #[inline]
    pub fn takes(&self, tail: Tail, more: Tail) -> bool {
        let takes = |held: u64, more: u64, most: u64| held == 0 || held.saturating_add(more) <= most;
        takes(tail.bytes, more.bytes, self.bytes) && takes(tail.batches, more.batches, self.batches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_is_that_of_what_is_fuller() {
        let bound = TailBound { bytes: 1000, batches: 100 };
        assert_eq!(bound.fill(Tail { bytes: 500, batches: 10 }), TailFill(500));
        assert_eq!(bound.fill(Tail { bytes: 500, batches: 80 }), TailFill(800));
        assert!(bound.takes(Tail { bytes: 900, batches: 99 }, Tail { bytes: 100, batches: 1 }));
        assert!(!bound.takes(Tail { bytes: 900, batches: 99 }, Tail { bytes: 101, batches: 1 }));
        assert!(!bound.takes(Tail { bytes: 900, batches: 99 }, Tail { bytes: 1, batches: 2 }));
        assert!(bound.takes(Tail::default(), Tail { bytes: 1001, batches: 1 }));
    }
}
