//! Random numbers that follow from a seed, so that a run can be repeated.

use ottla_types::SplitMix64;
use std::ops::Range;

/// A stream of numbers. Streams that were forked from one seed are independent of each other.
#[derive(Clone, Debug)]
pub(crate) struct Random(SplitMix64);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        Random(SplitMix64::new(seed ^ 0x6f74_746c_6173_696d))
    }

    /// A new stream, independent of this one from here on.
    pub(crate) fn fork(&mut self) -> Random {
        Random(SplitMix64::new(self.next()))
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0.next_u64()
    }

    /// A number in the range, its first if it is empty.
    pub(crate) fn within(&mut self, range: Range<u64>) -> u64 {
        let width = range.end.saturating_sub(range.start).max(1);
        range.start + self.next() % width
    }

    /// True with a probability of `many` in a thousand.
    pub(crate) fn per_mille(&mut self, many: u64) -> bool {
        self.next() % 1000 < many
    }

    /// One of the items.
    pub(crate) fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[(self.next() % items.len() as u64) as usize]
    }
}
