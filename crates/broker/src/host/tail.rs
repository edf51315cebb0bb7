//! The bound on the tail of the log: what is not in runs yet. Above three quarters of it producers are slowed down to
//! what the rewriter manages; at the bound they wait. Only producers wait.
//!
//! ```text
//!   0       quarter        half          three quarters      bound
//!   ├─ free ──┼─ flushed if ─┼── flushed ──┼── and throttled ──┤ Produce waits
//!                the log is busy
//! ```

use ottla_core::maintenance::{Tail, TailFill};
use ottla_core::partitions::{Produce, ProduceBatch};
use ottla_store::CopyBacklog;
use ottla_types::Millis;

/// The overhead of a batch's log record, plus the records that its transaction may add, rounded up.
const BATCH_OVERHEAD_BYTES: u64 = 512;
/// The maximum time that a connection is muted in one go.
const MAX_MUTE_MICROS: u64 = 5_000_000;
/// The assumed rate of the rewriter before the first measurement, in bytes a second.
const FIRST_RATE: u64 = 100 << 20;
/// A floor for the assumed rate, so that producers never stop completely.
const LEAST_RATE: u64 = 1 << 20;
/// The floor for the rate of copying a WAL to the bucket. Nothing else bounds that backlog, so this is below the rate
/// of any working bucket.
const LEAST_COPY_RATE: u64 = 128 << 10;
/// The maximum mute time while the bucket's rate is only a guess. A new leader soon measures the real rate, which is
/// usually much higher.
const MAX_GUESSED_MUTE: Millis = Millis(250);
/// The WAL copy backlog that is treated like a full tail. In-flight uploads add a few seconds to the copy's lag.
const MAX_COPY_MILLIS: u64 = 5000;

/// The bytes that a Produce adds to the log itself, and not to data objects.
pub(super) fn inline_bytes(produce: &Produce) -> u64 {
    produce.batches.iter().map(|batch| batch.payload.len() as u64).sum()
}

/// What a Produce adds to the tail.
pub(super) fn tail_growth(produce: &Produce) -> Tail {
    let size = |batch: &ProduceBatch| u64::from(batch.summary.size) + BATCH_OVERHEAD_BYTES;
    Tail { bytes: produce.batches.iter().map(size).sum(), batches: produce.batches.len() as u64 }
}

/// Throttles all producers together: each is muted until the rewriter has caught up with the bytes that it sent.
#[derive(Debug)]
pub(super) struct Throttle {
    /// The rewriter's rate in bytes a second.
    rate: u64,
    /// How long the recent flushes took, in milliseconds. Older ones count less.
    measured_ms: u64,
    /// When the rewriter will have written all accepted bytes, in microseconds.
    through: u64,
}

impl Default for Throttle {
    fn default() -> Throttle {
        Throttle { rate: FIRST_RATE, measured_ms: 1000, through: 0 }
    }
}

impl Throttle {
    /// The rewriter has written `bytes` in `took`.
    pub(super) fn record_flush(&mut self, bytes: u64, took: Millis) {
        let took = u64::try_from(took.0).unwrap_or(0).max(1);
        // A small flush mostly measures latency, so flushes are weighted by their duration.
        let earlier_ms = self.measured_ms * 3 / 4;
        self.measured_ms = earlier_ms + took;
        let total = self.rate.saturating_mul(earlier_ms).saturating_add(bytes.saturating_mul(1000));
        self.rate = (total / self.measured_ms).max(LEAST_RATE);
    }

    /// As [`Throttle::mute`], for a producer that adds `bytes` to a WAL whose copy in the bucket is behind.
    pub(super) fn mute_for_copy(&mut self, now: Millis, backlog: CopyBacklog, bytes: u64) -> Millis {
        self.rate = backlog.bytes_per_second;
        let fill = TailFill(backlog.time.as_millis() as u64 * TailFill::FULL.0 / MAX_COPY_MILLIS);
        let mute = self.pace(now, fill, bytes, LEAST_COPY_RATE);
        if backlog.is_guess { mute.min(MAX_GUESSED_MUTE) } else { mute }
    }

    /// How long to mute a producer that sends `bytes`, while the tail is this full.
    pub(super) fn mute(&mut self, now: Millis, fill: TailFill, bytes: u64) -> Millis {
        self.pace(now, fill, bytes, LEAST_RATE)
    }

    fn pace(&mut self, now: Millis, fill: TailFill, bytes: u64, least_rate: u64) -> Millis {
        let now = u64::try_from(now.0).unwrap_or(0).saturating_mul(1000);
        let Some(above) = fill.0.checked_sub(TailFill::THROTTLED.0) else {
            self.through = 0;
            return Millis(0);
        };
        // Allow the rewriter's full rate when the tail is three quarters full, falling to a quarter of it at the bound.
        let share = 1000 - above.min(250) * 3;
        let rate = (self.rate / 1000 * share).max(least_rate);
        let takes = bytes.saturating_mul(1_000_000) / rate;
        self.through = self.through.max(now).saturating_add(takes).min(now + MAX_MUTE_MICROS);
        Millis(i64::try_from((self.through - now) / 1000).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn producers_bring_less_than_the_bucket_takes_before_the_copy_of_the_wal_is_ten_seconds_behind() {
        let mute = |seconds| {
            let backlog = CopyBacklog {
                time: Duration::from_secs(seconds),
                bytes_per_second: 8_000_000,
                is_guess: false,
            };
            Throttle::default().mute_for_copy(Millis(0), backlog, 1_000_000).0
        };
        assert_eq!([3, 5, 60].map(mute), [0, 500, 500]);
        assert!((126..500).contains(&mute(4)));
        let slow = CopyBacklog { time: Duration::from_secs(6), bytes_per_second: 800_000, is_guess: false };
        assert_eq!(Throttle::default().mute_for_copy(Millis(0), slow, 200_000), Millis(1000));
        let guess = CopyBacklog { is_guess: true, ..slow };
        assert_eq!(Throttle::default().mute_for_copy(Millis(0), guess, 200_000), MAX_GUESSED_MUTE);
    }

    #[test]
    fn producers_together_bring_what_the_rewriter_manages() {
        let mut throttle = Throttle::default();
        for _ in 0..100 {
            throttle.record_flush(10 << 20, Millis(1000));
        }
        assert_eq!(throttle.mute(Millis(0), TailFill(749), 1 << 20), Millis(0));
        // Ten producers of a mebibyte each at ten mebibytes a second: the last one has to wait for a second.
        let waits: Vec<i64> = (0..10).map(|_| throttle.mute(Millis(0), TailFill(750), 1 << 20).0).collect();
        assert!((95..=105).contains(&waits[0]) && (950..=1050).contains(&waits[9]), "{waits:?}");
        // At the bound it is a quarter of that.
        assert!((350..=450).contains(&throttle.mute(Millis(60_000), TailFill(1000), 1 << 20).0));
        assert_eq!(throttle.mute(Millis(60_000), TailFill(1000), 1 << 30), Millis(5000));
    }
}
