//! Hedged requests: a request that is slower than most is sent again, and the first success counts.

use futures_util::stream::{FuturesUnordered, StreamExt};
use ottla_sync::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const MIN_DELAY: Duration = Duration::from_millis(150);
const MAX_DUPLICATES: usize = 2;
const MAX_SAMPLES: usize = 100;

/// Hedges one kind of request.
#[derive(Debug)]
pub(crate) struct Hedging {
    min_delay: Duration,
    /// The durations of recent requests.
    samples: Mutex<VecDeque<Duration>>,
}

impl Default for Hedging {
    fn default() -> Hedging {
        Hedging::after(MIN_DELAY)
    }
}

impl Hedging {
    /// No request is duplicated before `min_delay`.
    pub(crate) fn after(min_delay: Duration) -> Hedging {
        Hedging { min_delay, samples: Mutex::default() }
    }

    /// Fails when all requests that were sent have failed.
    pub(crate) async fn run<T, E>(&self, request: impl Fn() -> Request<T, E>) -> Result<T, E> {
        let begun = Instant::now();
        let delay = self.delay();
        let mut requests = FuturesUnordered::from_iter([request()]);
        let mut duplicates = std::iter::repeat_with(request).take(MAX_DUPLICATES);
        loop {
            match timeout(delay, requests.select_next_some()).await {
                Ok(Err(_)) if !requests.is_empty() => {}
                Ok(result) => return result.inspect(|_| self.record(begun.elapsed())),
                Err(_) => requests.extend(duplicates.next()),
            }
        }
    }

    /// The 95th percentile.
    fn delay(&self) -> Duration {
        let mut sorted = Vec::from(self.samples.lock().clone());
        sorted.sort_unstable();
        // With few samples, rounding down excludes the slowest, which may itself be due to a lost response.
        sorted
            .get(sorted.len().saturating_sub(1) * 95 / 100)
            .map_or(self.min_delay, |slow| self.min_delay.max(*slow))
    }

    fn record(&self, duration: Duration) {
        let mut samples = self.samples.lock();
        samples.push_front(duration);
        samples.truncate(MAX_SAMPLES);
    }
}

pub(crate) type Request<T, E> = futures_util::future::BoxFuture<'static, Result<T, E>>;

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    /// `requests` has each request's duration in milliseconds and whether it succeeds. Returns the index of the request
    /// that determined the result, and how many were sent.
    async fn run(hedging: &Hedging, requests: &[(u64, bool)]) -> (Result<usize, usize>, usize) {
        let sent = Cell::new(0);
        let result = hedging.run(|| {
            let number = sent.replace(sent.get() + 1);
            let (millis, succeeds) = requests[number];
            Box::pin(async move {
                tokio::time::sleep(Duration::from_millis(millis)).await;
                if succeeds { Ok(number) } else { Err(number) }
            })
        });
        (result.await, sent.get())
    }

    #[tokio::test(start_paused = true)]
    async fn c_05_a_slow_request_is_duplicated_at_most_twice() {
        let new = Hedging::default;
        assert_eq!(run(&new(), &[(149, true)]).await, (Ok(0), 1));
        assert_eq!(run(&new(), &[(10, false)]).await, (Err(0), 1));
        assert_eq!(run(&new(), &[(900, true), (10, true)]).await, (Ok(1), 2));
        let slow_store = new();
        assert_eq!(run(&slow_store, &[(900, true), (10, false), (900, true)]).await, (Ok(0), 3));
        assert_eq!(run(&slow_store, &[(800, true)]).await, (Ok(0), 1));
    }
}
