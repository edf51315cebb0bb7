//! Lets two full batches of a streaming producer share a sync.
//!
//! A sync that extends a segment also commits the file system's journal, which on ext4 is nearly as large as a full
//! batch of the Java client. On a fast disk, a moderate stream would pay that for almost every batch. So a full batch
//! that is alone in its group waits briefly for the next record. It does so only if its predecessor was not yet durable
//! when it arrived, because a producer that waits for each acknowledgement would send nothing meanwhile.

use std::ops::Range;
use std::time::{Duration, Instant};

/// The sizes of entries that wait. Smaller ones are not held back, and larger ones outweigh the journal.
const FULL_BATCH: Range<u64> = 12 << 10..32 << 10;
/// The longest wait. A stream of 8 MB/s sends a full batch this often.
const MAX_WAIT: Duration = Duration::from_millis(2);

/// A part of the log's state.
#[derive(Debug, Default)]
pub(crate) struct Pairing {
    /// The positions of the latest full batch.
    latest: Range<u64>,
    /// Full batches have overlapped since the last wait began.
    is_streaming: bool,
    /// The position of the batch that waits or waited last, and the end of its wait.
    wait: Option<(u64, Instant)>,
}

impl Pairing {
    /// Notes an entry that was appended while the log was durable up to `durable`.
    pub(crate) fn note_entry(&mut self, entry: Range<u64>, durable: u64) {
        if FULL_BATCH.contains(&(entry.end - entry.start)) {
            self.is_streaming |= self.latest.end > durable;
            self.latest = entry;
        }
    }

    /// How much longer the open group waits. `entries` are the positions of all its entries.
    pub(super) fn delay(&mut self, entries: Range<u64>, now: Instant) -> Option<Duration> {
        if entries != self.latest {
            return None;
        }
        if std::mem::take(&mut self.is_streaming) {
            self.wait = Some((entries.start, now + MAX_WAIT));
        }
        let (_, end) = self.wait.filter(|(position, _)| *position == entries.start)?;
        Some(end.saturating_duration_since(now)).filter(|delay| !delay.is_zero())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BATCH: u64 = 16_000;

    fn batch(number: u64) -> Range<u64> {
        number * BATCH..(number + 1) * BATCH
    }

    /// The second batch has arrived during the sync of the first.
    fn streaming() -> Pairing {
        let mut pairing = Pairing::default();
        pairing.note_entry(batch(0), 0);
        pairing.note_entry(batch(1), 0);
        pairing
    }

    #[test]
    fn a_producer_that_waits_for_each_acknowledgement_is_never_held_back() {
        let mut pairing = Pairing::default();
        for number in 0..5 {
            pairing.note_entry(batch(number), batch(number).start);
            assert_eq!(pairing.delay(batch(number), Instant::now()), None);
        }
    }

    #[test]
    fn a_stream_keeps_pairing_its_batches() {
        let mut pairing = streaming();
        let now = Instant::now();
        for first in [1, 3, 5] {
            assert_eq!(pairing.delay(batch(first), now), Some(MAX_WAIT));
            pairing.note_entry(batch(first + 1), batch(first).start);
            assert_eq!(pairing.delay(batch(first).start..batch(first + 1).end, now), None);
            pairing.note_entry(batch(first + 2), batch(first + 2).start);
        }
    }

    #[test]
    fn a_small_record_ends_the_wait_and_never_waits() {
        let mut pairing = streaming();
        let now = Instant::now();
        assert_eq!(pairing.delay(batch(1), now), Some(MAX_WAIT));
        let end = batch(1).end;
        pairing.note_entry(end..end + 100, BATCH);
        assert_eq!(pairing.delay(BATCH..end + 100, now), None);

        let mut pairing = streaming();
        pairing.note_entry(end..end + 100, end);
        assert_eq!(pairing.delay(end..end + 100, now), None);
    }

    #[test]
    fn a_wait_in_vain_is_bounded_and_not_repeated() {
        let mut pairing = streaming();
        let now = Instant::now();
        assert_eq!(pairing.delay(batch(1), now), Some(MAX_WAIT));
        assert_eq!(pairing.delay(batch(1), now + MAX_WAIT / 2), Some(MAX_WAIT / 2));
        assert_eq!(pairing.delay(batch(1), now + MAX_WAIT), None);
        pairing.note_entry(batch(2), batch(2).start);
        assert_eq!(pairing.delay(batch(2), now + MAX_WAIT), None);
    }
}
