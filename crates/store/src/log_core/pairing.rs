//! Lets two requests of a streaming producer share a sync.
//!
//! A sync that extends a segment also commits the file system's journal, which on ext4 is nearly as large as a full
//! batch of the Java client. On a fast disk, a moderate stream would pay that for every request. So a group with a
//! single request of about that size waits briefly for the next one. A producer that awaits each acknowledgement sends
//! nothing meanwhile, so a wait in vain is followed by a pause, which grows while most waits are in vain.

use std::ops::Range;
use std::time::{Duration, Instant};

/// The sizes of requests that wait. Smaller ones are not held back, and larger ones outweigh the journal.
const REQUEST_BYTES: Range<u64> = 12 << 10..40 << 10;
/// The longest wait. A stream of 8 MB/s sends a full batch this often.
const MAX_WAIT: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// A part of the log's state.
#[derive(Debug, Default)]
pub(crate) struct Pairing {
    /// The positions that the latest group covered when it was first kicked.
    request: Range<u64>,
    /// The end of the current wait.
    deadline: Option<Instant>,
    pause: Duration,
    paused_until: Option<Instant>,
}

impl Pairing {
    /// Notes that the open group, which covers these positions, is to be written.
    pub(super) fn note_kick(&mut self, group: Range<u64>) {
        if self.request.is_empty() || self.request.start != group.start {
            self.request = group;
            self.deadline = None;
        }
    }

    /// How much longer the open group waits.
    pub(super) fn delay(&mut self, group: Range<u64>, now: Instant) -> Option<Duration> {
        let is_alone = group == self.request && REQUEST_BYTES.contains(&(group.end - group.start));
        match self.deadline {
            Some(deadline) if is_alone && now < deadline => Some(deadline - now),
            Some(_) => {
                self.end_wait(group.end - self.request.end, now);
                None
            }
            None if is_alone && self.paused_until.is_none_or(|end| end <= now) => {
                self.deadline = Some(now + MAX_WAIT);
                Some(MAX_WAIT)
            }
            None => None,
        }
    }

    fn end_wait(&mut self, gained_bytes: u64, now: Instant) {
        self.deadline = None;
        if gained_bytes >= REQUEST_BYTES.start {
            self.pause /= 2;
        } else {
            self.pause = (2 * self.pause).clamp(MAX_WAIT, MAX_PAUSE);
            self.paused_until = Some(now + self.pause);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: u64 = 21_000;
    const MILLI: Duration = Duration::from_millis(1);

    fn request(number: u64) -> Range<u64> {
        number * REQUEST..(number + 1) * REQUEST
    }

    fn kick(pairing: &mut Pairing, group: Range<u64>, now: Instant) -> Option<Duration> {
        pairing.note_kick(group.clone());
        pairing.delay(group, now)
    }

    #[test]
    fn a_stream_keeps_pairing_its_requests() {
        let mut pairing = Pairing::default();
        let now = Instant::now();
        for first in [0, 2, 4] {
            assert_eq!(kick(&mut pairing, request(first), now), Some(MAX_WAIT));
            assert_eq!(kick(&mut pairing, request(first).start..request(first + 1).end, now), None);
        }
    }

    #[test]
    fn a_small_commit_ends_the_wait_and_never_waits() {
        let now = Instant::now();
        let mut pairing = Pairing::default();
        assert_eq!(kick(&mut pairing, request(0), now), Some(MAX_WAIT));
        assert_eq!(kick(&mut pairing, 0..REQUEST + 100, now), None);

        let mut pairing = Pairing::default();
        assert_eq!(kick(&mut pairing, 0..100, now), None);
        assert_eq!(kick(&mut pairing, 0..REQUEST + 100, now), None, "a request has joined it");
    }

    #[test]
    fn a_kick_without_records_does_not_prolong_the_wait() {
        let mut pairing = Pairing::default();
        let now = Instant::now();
        assert_eq!(kick(&mut pairing, request(0), now), Some(MAX_WAIT));
        assert_eq!(kick(&mut pairing, request(0), now + MILLI), Some(MAX_WAIT - MILLI));
        assert_eq!(kick(&mut pairing, request(0), now + MAX_WAIT), None);
    }

    #[test]
    fn a_producer_that_awaits_each_acknowledgement_is_rarely_held_back() {
        let mut pairing = Pairing::default();
        let mut now = Instant::now();
        let mut waits = 0;
        for number in 0..10_000 {
            if let Some(delay) = kick(&mut pairing, request(number), now) {
                waits += 1;
                now += delay;
                assert_eq!(pairing.delay(request(number), now), None);
            }
            now += MILLI;
        }
        assert!((10..20).contains(&waits), "{waits} waits");
    }
}
