//! Keeps the requests of a window-limited producer in one slot (decision 56).
//!
//! A slot acknowledges several requests at once, and their successors arrive one by one. If the first of them began a
//! slot, each request would soon have a PUT of its own. So a group waits briefly until as many have arrived as were
//! acknowledged. The producer is still sending during that time.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A group waits for at most a quarter of a write. On a fast store it waits this long, up to half of a write.
const CLIENT_TURNAROUND: Duration = Duration::from_millis(4);

/// Why a client waits for a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteWaiter {
    /// It sends another small request for each response.
    Pipelined,
    /// It takes a step of a transaction, or its request is worth a PUT.
    Single,
}

#[derive(Debug)]
struct SlotInFlight {
    begun: Instant,
    requests: usize,
}

/// All counts are of [`WriteWaiter::Pipelined`] requests.
#[derive(Debug, Default)]
pub(super) struct Gathering {
    open_requests: usize,
    has_single_waiter: bool,
    /// Since when the open group could have begun.
    ready_since: Option<Instant>,
    /// The slots with such requests, by position.
    in_flight: BTreeMap<u64, SlotInFlight>,
    /// Acknowledged requests whose successors have not arrived.
    expected_requests: usize,
    last_finish: Option<Instant>,
}

impl Gathering {
    pub(super) fn note(&mut self, waiter: WriteWaiter) {
        match waiter {
            WriteWaiter::Single => self.has_single_waiter = true,
            WriteWaiter::Pipelined => {
                self.open_requests += 1;
                self.expected_requests = self.expected_requests.saturating_sub(1);
            }
        }
    }

    /// How much longer the open group waits, unless further requests arrive.
    pub(super) fn delay(&mut self, now: Instant, write_time: Duration) -> Duration {
        let longest = CLIENT_TURNAROUND.clamp(write_time / 4, write_time / 2);
        let deadline = *self.ready_since.get_or_insert(now) + longest;
        let is_recent = self.last_finish.is_some_and(|finish| now < finish + write_time);
        // This joins the parts of a window that was split.
        let ends_soon = self.in_flight.values().any(|slot| slot.begun + write_time < deadline);
        let waits = is_recent && (self.expected_requests > 0 || ends_soon) && !self.has_single_waiter;
        if waits { deadline.saturating_duration_since(now) } else { Duration::ZERO }
    }

    pub(super) fn begin(&mut self, position: u64, now: Instant) {
        let requests = std::mem::take(&mut self.open_requests);
        if requests > 0 {
            self.in_flight.insert(position, SlotInFlight { begun: now, requests });
        }
        self.has_single_waiter = false;
        self.ready_since = None;
        self.expected_requests = 0;
    }

    pub(super) fn finish(&mut self, position: u64, now: Instant) {
        if let Some(slot) = self.in_flight.remove(&position) {
            self.expected_requests += slot.requests;
            self.last_finish = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const WRITE: Duration = Duration::from_millis(60);

    /// Slots with these numbers of requests have begun 10 ms apart. Returns the time at which the first has ended.
    fn after_slots(requests: &[usize]) -> (Gathering, Instant) {
        let start = Instant::now();
        let mut gathering = Gathering::default();
        for (number, count) in (0..).zip(requests) {
            (0..*count).for_each(|_| gathering.note(WriteWaiter::Pipelined));
            gathering.begin(u64::from(number), start + MS * 10 * number);
        }
        gathering.finish(0, start + WRITE);
        (gathering, start + WRITE)
    }

    fn arrive(gathering: &mut Gathering, now: Instant) -> u128 {
        gathering.note(WriteWaiter::Pipelined);
        gathering.delay(now, WRITE).as_millis()
    }

    #[test]
    fn a_group_begins_as_soon_as_the_window_is_full_again() {
        let (mut gathering, now) = after_slots(&[5]);
        assert_eq!(
            [0, 1, 2, 3, 4].map(|millis| arrive(&mut gathering, now + MS * millis)),
            [15, 14, 13, 12, 0]
        );
        let (mut gathering, now) = after_slots(&[1]);
        assert_eq!(arrive(&mut gathering, now), 0);
    }

    #[test]
    fn a_split_window_is_joined() {
        let (mut gathering, now) = after_slots(&[1, 1]);
        assert_eq!(arrive(&mut gathering, now), 15);
        gathering.finish(1, now + 10 * MS);
        assert_eq!(arrive(&mut gathering, now + 11 * MS), 0);
    }

    #[test]
    fn the_wait_is_short_and_holds_up_no_transaction_and_no_later_request() {
        let (mut gathering, now) = after_slots(&[5]);
        assert_eq!([2, 10, 60].map(|write| gathering.delay(now, MS * write).as_millis()), [1, 4, 15]);
        assert_eq!(arrive(&mut gathering, now + 15 * MS), 0);
        let (mut gathering, now) = after_slots(&[5]);
        gathering.note(WriteWaiter::Single);
        assert_eq!(gathering.delay(now, WRITE), Duration::ZERO);
        let (mut gathering, now) = after_slots(&[5]);
        assert_eq!(arrive(&mut gathering, now + WRITE), 0);
    }
}
