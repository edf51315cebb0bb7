//! Finds out whether a producer is *window-limited*: it has more to send, but its limit of requests in flight makes it
//! wait for a response. Each millisecond of delay then costs it throughput (decision 56).
//!
//! The protocol does not name that limit, so a node infers it from the Produce requests of one connection:
//! - Five are in flight, and never more. That is the limit of all idempotent producers.
//! - Or each request follows a response at once. librdkafka has one batch of a partition in flight if it is idempotent.
//!
//! A disk responds so quickly that few windows fill. There, the question is whether a producer *streams*: it sends
//! often, and has shown that it doesn't need a response to send again. Only its requests wait to share a sync.
//!
//! A wrong guess costs requests to the storage or latency, and never changes an outcome.

use ottla_sync::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const USUAL_WINDOW: usize = 5;
/// A request is *prompt* if it arrives within this time after a response, and this time again for each MiB.
const TURNAROUND: Duration = Duration::from_millis(10);
/// Fewer prompt requests in a row occur by chance.
const PROMPT_SERIES: usize = 3;
/// A client with a larger window must also have paused this long. One that sends all the time is always prompt.
const PAUSE: Duration = Duration::from_millis(30);
/// How long a connection counts as limited after its window was last full.
const LIMITED_TIME: Duration = Duration::from_secs(5);
/// A streaming producer sends at least this often. Rarer requests cost a disk little, and their callers may be waiting.
const STREAM_GAP: Duration = Duration::from_millis(20);
/// A request that arrives within this time after a response may be a *reaction* to it.
const REACTION_TIME: Duration = Duration::from_micros(1500);
/// A stream has fewer reactions in a row.
const REACTION_SERIES: usize = 16;

/// How much a delay of its requests costs a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// It continues to send meanwhile.
    #[default]
    None,
    /// Its window was full a short time ago.
    Limited,
    /// It can send no more.
    Blocked,
}

/// What a node has observed of the Produce requests of one connection.
#[derive(Debug, Default)]
pub(crate) struct ProduceWindow {
    in_flight: usize,
    /// The client has had more than [`USUAL_WINDOW`] requests in flight.
    is_wide: bool,
    last_request: Option<Instant>,
    last_response: Option<Instant>,
    /// The number of prompt requests in a row.
    prompt_requests: usize,
    /// The most requests in flight during that series.
    prompt_peak: usize,
    /// The number of requests in a row that have overlapped no other.
    solitary_requests: usize,
    last_full: Option<Instant>,
    /// The number of reactions in a row.
    reactions: usize,
    /// The client has sent a request before it had the response to the previous one.
    has_overlapped: bool,
    /// At the last request.
    is_streaming: bool,
    /// At the last request.
    pub(super) urgency: Urgency,
    /// When a request was last chosen for a data object.
    pub(super) last_upload: Option<Instant>,
    /// The object that a request was last added to, as the node counts its objects.
    pub(super) last_object: Option<u64>,
    /// The client was found to wait for one data object after the other, so its batches go into the WAL.
    pub(super) avoids_objects: bool,
}

impl ProduceWindow {
    /// Notes a request with `bytes` of batches. The connection reads at most `max_pipelined` requests ahead.
    pub(super) fn begin(&mut self, now: Instant, bytes: usize, max_pipelined: usize) {
        self.in_flight += 1;
        if self.in_flight > USUAL_WINDOW && !self.is_wide {
            self.is_wide = true;
            self.last_full = None;
        }
        self.solitary_requests = if self.in_flight == 1 { self.solitary_requests + 1 } else { 0 };
        let turnaround = TURNAROUND.mul_f64(1.0 + bytes as f64 / f64::from(1 << 20));
        let is_prompt = self.last_response.is_some_and(|last| now <= last + turnaround);
        self.prompt_requests = if is_prompt { self.prompt_requests + 1 } else { 0 };
        self.prompt_peak = if is_prompt { self.prompt_peak.max(self.in_flight) } else { 0 };
        self.is_streaming = self.judge_stream(now, max_pipelined);
        let has_paused = self.last_request.replace(now).is_some_and(|last| now >= last + PAUSE);
        let is_full = if self.is_wide {
            has_paused && self.prompt_requests >= PROMPT_SERIES.max(2 * self.prompt_peak)
        } else {
            self.in_flight == USUAL_WINDOW || self.prompt_requests >= PROMPT_SERIES
        };
        self.urgency = if is_full || self.in_flight >= max_pipelined {
            self.last_full = Some(now);
            Urgency::Blocked
        } else if self.last_full.is_some_and(|last| now < last + LIMITED_TIME) {
            Urgency::Limited
        } else {
            Urgency::None
        };
    }

    /// Call this for a request that already counts as in flight, before it becomes the last one.
    fn judge_stream(&mut self, now: Instant, max_pipelined: usize) -> bool {
        let is_reaction = self.last_response.is_some_and(|last| now < last + REACTION_TIME);
        self.reactions = if is_reaction { self.reactions + 1 } else { 0 };
        self.has_overlapped |= self.in_flight > 1;
        let is_frequent = self.last_request.is_some_and(|last| now < last + STREAM_GAP);
        let window = if self.is_wide { max_pipelined } else { USUAL_WINDOW.min(max_pipelined) };
        is_frequent && self.has_overlapped && self.reactions < REACTION_SERIES && self.in_flight < window
    }

    pub(super) fn finish(&mut self, now: Instant) {
        self.in_flight -= 1;
        self.last_response = Some(now);
    }

    /// How many requests in a row have overlapped no other.
    pub(super) fn solitary_requests(&self) -> usize {
        self.solitary_requests
    }
}

/// Counts a Produce as in flight until it is dropped.
#[derive(Debug)]
pub(crate) struct ProduceInFlight {
    window: Arc<Mutex<ProduceWindow>>,
    pub(crate) urgency: Urgency,
    pub(crate) is_streaming: bool,
}

impl ProduceInFlight {
    pub(crate) fn begin(
        window: &Arc<Mutex<ProduceWindow>>,
        bytes: usize,
        max_pipelined: usize,
    ) -> ProduceInFlight {
        let mut state = window.lock();
        state.begin(Instant::now(), bytes, max_pipelined);
        ProduceInFlight {
            window: Arc::clone(window),
            urgency: state.urgency,
            is_streaming: state.is_streaming,
        }
    }
}

impl Drop for ProduceInFlight {
    fn drop(&mut self) {
        self.window.lock().finish(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;

    /// A client has a request ready every `period_ms`, and at most `limit` in flight. A write begins every 50 ms and
    /// takes as long. Returns the urgency of each request of ten seconds.
    fn urgencies(limit: usize, period_ms: u64) -> Vec<Urgency> {
        let start = Instant::now();
        let mut window = ProduceWindow::default();
        let mut responses = VecDeque::new();
        let mut found = Vec::new();
        for millis in 0..10_000 {
            let now = start + Duration::from_millis(millis);
            while responses.len() < limit && found.len() as u64 * period_ms <= millis {
                window.begin(now, 16 << 10, 128);
                responses.push_back(millis.next_multiple_of(50) + 50);
                found.push(window.urgency);
            }
            while responses.pop_front_if(|due| *due <= millis).is_some() {
                window.finish(now);
            }
        }
        found
    }

    #[test]
    fn the_fifth_request_in_flight_blocks_a_client() {
        assert_eq!(urgencies(5, 0)[3..6], [Urgency::None, Urgency::Blocked, Urgency::Limited]);
    }

    #[test]
    fn a_client_with_a_backlog_is_found_within_three_windows_of_any_size() {
        for limit in [1, 2, 3, 5, 6, 10, 64, 128] {
            assert!(!urgencies(limit, 0)[3 * limit..].contains(&Urgency::None), "{limit} in flight");
        }
    }

    #[test]
    fn a_client_that_sends_at_its_own_pace_is_not_limited() {
        for (limit, period_ms) in [(1, 300), (5, 37), (5, 1000), (1000, 1), (1000, 5)] {
            assert!(
                urgencies(limit, period_ms)[5..].iter().all(|one| *one == Urgency::None),
                "every {period_ms} ms"
            );
        }
    }

    /// Each of `callers` sends a request, awaits its response, and sends the next one after `pause_micros`. Responses
    /// leave every 3 ms. Returns the share of the requests that count as streaming.
    fn streaming_share_of_callers(callers: u64, pause_micros: u64) -> f64 {
        let arrivals =
            (1..=200).flat_map(|round| (0..callers).map(move |caller| 3000 * round + pause_micros + caller));
        streaming_share(arrivals)
    }

    fn streaming_share(arrivals_micros: impl Iterator<Item = u64>) -> f64 {
        let start = Instant::now();
        let at = |micros| start + Duration::from_micros(micros);
        let mut window = ProduceWindow::default();
        let mut responses = VecDeque::new();
        let mut verdicts = Vec::new();
        for arrival in arrivals_micros {
            while let Some(due) = responses.pop_front_if(|due| *due <= arrival) {
                window.finish(at(due));
            }
            window.begin(at(arrival), 2000, 128);
            responses.push_back((arrival + 1).next_multiple_of(3000));
            verdicts.push(window.is_streaming);
        }
        verdicts.iter().filter(|is_streaming| **is_streaming).count() as f64 / verdicts.len() as f64
    }

    #[test]
    fn callers_that_await_their_responses_do_not_stream() {
        assert_eq!(streaming_share_of_callers(1, 300), 0.0);
        assert_eq!(streaming_share_of_callers(1, 2500), 0.0, "it lingers, or is far away");
        for callers in [2, 4, 8, 32] {
            assert!(streaming_share_of_callers(callers, 300) < 0.05, "{callers} callers");
        }
    }

    #[test]
    fn a_producer_streams_if_it_sends_often_and_at_its_own_pace() {
        let share = |period_micros: u64| {
            streaming_share([0].into_iter().chain((0..1000).map(|number| 100 + number * period_micros)))
        };
        assert!(share(1100) > 0.99);
        assert!(share(5300) > 0.99);
        assert!(share(25_000) < 0.01);
    }

    #[test]
    fn a_full_window_is_forgotten() {
        let start = Instant::now();
        let mut window = ProduceWindow::default();
        (0..5).for_each(|_| window.begin(start, 1, 128));
        (0..5).for_each(|_| window.finish(start));
        for (seconds, expected) in [(4, Urgency::Limited), (5, Urgency::None)] {
            window.begin(start + Duration::from_secs(seconds), 1, 128);
            assert_eq!(window.urgency, expected);
        }
    }
}
