//! Slows the consumers of a backlog down while producers wait much longer than usual.
//!
//! Such a consumer takes all the network, CPU and store throughput that it can get, and the writes of the log need the
//! same. Whichever runs out, Produce requests take longer. So their latency controls a rate limit, which grows slowly
//! and halves quickly. It applies to each connection, and stays above what producers write, so that every consumer
//! still catches up.

use crate::observe::metrics::ApiMetrics;
use ottla_sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// How often the limit changes.
const STEP: Duration = Duration::from_millis(250);
/// After this long without a read of a backlog, the latency in between counts as the usual one.
const UNDISTURBED: Duration = Duration::from_secs(10);
/// With fewer Produce requests per second, reading starts without a limit.
const MIN_REQUEST_RATE: f64 = 10.0;
/// The latency, relative to the usual one, from which the limit falls.
const MAX_SLOWDOWN: f64 = 1.25;
/// From the usual latency up to this multiple, growth slows down, because each overshoot shows in the producers' p99.
const HOLDING_SLOWDOWN: f64 = 1.15;
/// The share of the growth that remains, so that the limit recovers at a latency that has another cause.
const MIN_GROWTH_SHARE: f64 = 0.1;
/// How much a limit that consumers reach grows in one step: while producers write, and while they do not.
const GROWTH: f64 = 1.02;
const IDLE_GROWTH: f64 = 1.25;
/// The lowest limit, in bytes per second and relative to what this node's own clients produce.
const MIN_RATE: f64 = 16e6;
const MIN_CATCH_UP_FACTOR: f64 = 2.5;
/// At this multiple of the usual latency, producers matter more than a quick catch-up, so the lowest limit halves.
const SEVERE_SLOWDOWN: f64 = 1.8;
/// A response has at most what the limit allows in this time, because a large one would delay producers all at once.
pub(super) const RESPONSE_TIME: Duration = Duration::from_millis(250);
/// The weight of one step in the recent averages, and in the usual latency while the limit is at its lowest.
const RECENT_WEIGHT: f64 = 0.25;
const USUAL_WEIGHT: f64 = 1.0 / 256.0;
/// The same for a latency below the usual one. That may begin too high, because it includes earlier disturbances.
const FALLING_USUAL_WEIGHT: f64 = 1.0 / 32.0;

/// All Produce requests of this node so far. The bytes are those of its own clients, without what replicas forward.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Produced {
    requests: u64,
    nanos: u64,
    bytes: u64,
}

impl Produced {
    pub(super) fn of(metrics: &ApiMetrics) -> Produced {
        let latency = metrics.latency();
        let requests = latency.above + latency.buckets.iter().map(|(_, count)| count).sum::<u64>();
        Produced {
            requests,
            nanos: latency.sum,
            bytes: metrics.bytes_in.get().saturating_sub(metrics.bytes_from_replicas.get()),
        }
    }
}

/// The limit of one node.
#[derive(Debug)]
pub(crate) struct Pacing(Mutex<State>);

#[derive(Debug)]
struct State {
    last_step: Instant,
    produced: Produced,
    /// The mean latencies in nanoseconds. None until a request was measured.
    usual: Option<f64>,
    recent: Option<f64>,
    bytes_per_second: f64,
    limit: Option<f64>,
    /// A consumer has waited since the last step. A limit that no consumer reaches must not grow.
    was_reached: bool,
}

impl Pacing {
    pub(crate) fn new() -> Pacing {
        Pacing(Mutex::new(State {
            last_step: Instant::now(),
            produced: Produced::default(),
            usual: None,
            recent: None,
            bytes_per_second: 0.0,
            limit: None,
            was_reached: false,
        }))
    }

    /// The bytes per second that one connection may read. `has_waited` says whether the last limit held it back.
    pub(super) fn limit(
        &self,
        now: Instant,
        has_waited: bool,
        produced: impl FnOnce() -> Produced,
    ) -> Option<f64> {
        let mut state = self.0.lock();
        state.was_reached |= has_waited;
        if now >= state.last_step + STEP {
            state.step(now, produced());
        }
        state.limit
    }
}

impl State {
    fn step(&mut self, now: Instant, produced: Produced) {
        let elapsed = now - std::mem::replace(&mut self.last_step, now);
        let before = std::mem::replace(&mut self.produced, produced);
        // Large responses are further apart than a step.
        let growing_steps =
            if std::mem::take(&mut self.was_reached) { elapsed.div_duration_f64(STEP) } else { 0.0 };
        let requests = produced.requests.saturating_sub(before.requests) as f64;
        let latency = (requests > 0.0).then(|| produced.nanos.wrapping_sub(before.nanos) as f64 / requests);
        let bytes_per_second = produced.bytes.saturating_sub(before.bytes) as f64 / elapsed.as_secs_f64();
        if elapsed >= UNDISTURBED {
            self.usual = latency;
            self.recent = latency;
            self.bytes_per_second = bytes_per_second;
            let is_busy = requests >= MIN_REQUEST_RATE * elapsed.as_secs_f64();
            self.limit = is_busy.then(|| self.lowest_limit());
            return;
        }
        self.bytes_per_second = blend(self.bytes_per_second, bytes_per_second, RECENT_WEIGHT);
        match latency {
            Some(latency) => self.adapt(latency, growing_steps),
            // No client produces. If requests are stuck instead, their latency lowers the limit when they end.
            None => self.limit = self.limit.map(|limit| limit * IDLE_GROWTH.powf(growing_steps)),
        }
    }

    fn adapt(&mut self, latency: f64, growing_steps: f64) {
        let recent = self.recent.map_or(latency, |recent| blend(recent, latency, RECENT_WEIGHT));
        let mut usual = self.usual.unwrap_or(latency);
        let lowest = self.lowest_limit() / if recent > SEVERE_SLOWDOWN * usual { 2.0 } else { 1.0 };
        if recent > MAX_SLOWDOWN * usual {
            let halved = self.limit.map_or(0.0, |limit| limit / 2.0);
            self.limit = Some(halved.max(lowest));
            // Latency that stays high at the lowest limit has another cause, such as a higher load.
            usual = if halved <= lowest { blend(usual, recent, USUAL_WEIGHT) } else { usual };
        } else {
            let headroom = (HOLDING_SLOWDOWN - recent / usual) / (HOLDING_SLOWDOWN - 1.0);
            let growth = GROWTH.powf(growing_steps * headroom.clamp(MIN_GROWTH_SHARE, 1.0));
            self.limit = self.limit.map(|limit| (growth * limit).max(lowest));
            usual = if recent < usual { blend(usual, recent, FALLING_USUAL_WEIGHT) } else { usual };
        }
        self.usual = Some(usual);
        self.recent = Some(recent);
    }

    fn lowest_limit(&self) -> f64 {
        MIN_RATE.max(MIN_CATCH_UP_FACTOR * self.bytes_per_second)
    }
}

fn blend(average: f64, value: f64, weight: f64) -> f64 {
    average + weight * (value - average)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Node {
        pacing: Pacing,
        now: Instant,
        produced: Produced,
    }

    impl Node {
        fn new() -> Node {
            let pacing = Pacing::new();
            Node { pacing, now: Instant::now(), produced: Produced::default() }
        }

        /// Each step has this many requests of 100 kB. So 25 are 10 MB/s.
        fn produce(&mut self, steps: u32, requests: u64, millis: u64) {
            let requests = u64::from(steps) * requests;
            self.now += STEP * steps;
            self.produced.requests += requests;
            self.produced.nanos += requests * millis * 1_000_000;
            self.produced.bytes += requests * 100_000;
        }

        /// The same while a consumer reads as fast as it may. Returns the last limit in MB/s.
        fn read(&mut self, steps: u32, requests: u64, millis: u64) -> Option<u64> {
            let mut limit = None;
            for _ in 0..steps {
                self.produce(1, requests, millis);
                limit = self.pacing.limit(self.now, true, || self.produced);
            }
            limit.map(|limit| (limit / 1e6).round() as u64)
        }
    }

    #[test]
    fn there_is_no_limit_until_producers_suffer() {
        let mut node = Node::new();
        node.produce(100, 0, 0);
        assert_eq!(node.read(100, 0, 0), None);
        assert_eq!(node.read(100, 1, 50), None);
        assert_eq!(node.read(4, 1, 500), Some(8));
    }

    #[test]
    fn the_limit_grows_while_latency_is_usual_and_falls_to_a_rate_that_still_catches_up() {
        let mut node = Node::new();
        node.produce(100, 25, 50);
        assert_eq!(node.read(1, 25, 50), Some(25));
        assert!(node.read(120, 25, 50) > Some(250));
        assert_eq!(node.read(12, 25, 80), Some(25));
        assert_eq!(node.read(8, 25, 150), Some(12));
    }

    #[test]
    fn the_limit_hardly_grows_near_the_latency_at_which_it_would_fall() {
        let mut node = Node::new();
        node.produce(100, 25, 50);
        assert_eq!(node.read(1, 25, 50), Some(25));
        assert!((Some(30)..Some(35)).contains(&node.read(120, 25, 62)));
    }

    #[test]
    fn an_earlier_disturbance_does_not_pass_for_the_usual_latency() {
        let mut node = Node::new();
        node.produce(100, 25, 150);
        node.read(120, 25, 50);
        assert_eq!(node.read(16, 25, 80), Some(25));
    }

    #[test]
    fn the_limit_recovers_when_a_higher_latency_lasts_or_producers_stop() {
        for (steps, requests) in [(1800, 25), (20, 0)] {
            let mut node = Node::new();
            node.produce(100, 25, 50);
            assert_eq!(node.read(20, 25, 150), Some(12));
            assert!(node.read(steps, requests, 150) > Some(250));
        }
    }
}
