//! Chooses how much of the log to load into the page cache for a small batch.
//!
//! The batches of a partition are scattered among those of the others. A consumer of one partition should read only its
//! own, but a group that wants most of them would then need a device operation for each. So where readers have lately
//! wanted much of the log, whole chunks are loaded, and the readers of the other partitions find them in the cache.

use std::collections::VecDeque;
use std::ops::Range;

/// Linux loads at least this much for one hint, whatever the device's settings.
pub(super) const CHUNK_BYTES: u64 = 128 << 10;
/// Demand is sampled at one position in this many.
const SAMPLE_BYTES: u64 = 64 << 10;
const REGION_BYTES: u64 = u128::BITS as u64 * SAMPLE_BYTES;
/// A cloud's volume moves about 42 kB in the time of one operation, so with batches of 16 KiB it pays to read
/// everything once three eighths are wanted.
const DENSE_SAMPLES: u32 = u128::BITS / 8 * 3;
/// One Fetch takes a partition this many regions ahead of the others, if there are some hundreds.
const LEAD_REGIONS: u64 = 64;
const MAX_REGIONS: usize = 256;

/// The regions of the log that were read last, each with a bit for every sample that a reader has wanted.
#[derive(Debug, Default)]
pub(super) struct Demand {
    regions: VecDeque<(u64, u128)>,
}

impl Demand {
    /// Notes that a reader wants a range, and returns the range to load for it.
    pub(super) fn widen(&mut self, range: Range<u64>) -> Range<u64> {
        for position in (range.start.next_multiple_of(SAMPLE_BYTES)..range.end).step_by(SAMPLE_BYTES as usize)
        {
            self.mark(position);
        }
        let region = range.start / REGION_BYTES;
        let behind = region.saturating_sub(LEAD_REGIONS)..=region;
        let is_dense =
            |(other, wanted): &(u64, u128)| behind.contains(other) && wanted.count_ones() >= DENSE_SAMPLES;
        if self.regions.iter().rev().any(is_dense) {
            range.start / CHUNK_BYTES * CHUNK_BYTES..range.end.next_multiple_of(CHUNK_BYTES)
        } else {
            range
        }
    }

    fn mark(&mut self, position: u64) {
        let bit = 1 << (position % REGION_BYTES / SAMPLE_BYTES);
        let region = position / REGION_BYTES;
        match self.regions.iter_mut().rev().find(|(other, _)| *other == region) {
            Some((_, wanted)) => *wanted |= bit,
            None => self.regions.push_back((region, bit)),
        }
        if self.regions.len() > MAX_REGIONS {
            self.regions.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BATCH: u64 = 16_000;

    /// Reads these of 50 partitions in ten rounds of 1 MB each. Returns the percentage of reads that load chunks.
    fn widened(partitions: &[u64]) -> usize {
        let mut demand = Demand::default();
        let mut count = 0;
        for round in 0..10 {
            for partition in partitions {
                for start in (round * 64..(round + 1) * 64).map(|batch| (batch * 50 + partition) * BATCH) {
                    count += usize::from(demand.widen(start..start + BATCH) != (start..start + BATCH));
                }
            }
        }
        count * 100 / (640 * partitions.len())
    }

    #[test]
    fn a_group_loads_chunks_but_the_readers_of_a_few_partitions_do_not() {
        assert!(widened(&Vec::from_iter(0..50)) >= 95);
        assert_eq!(widened(&[3, 17, 22, 40]), 0);
        assert_eq!(widened(&[7; 50]), 0);
    }
}
