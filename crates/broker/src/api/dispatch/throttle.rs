//! Applies the quota of request time to an outcome, and finds for how long its connection is muted.

use super::any_api::AnyOutcome;
use crate::api::Outcome;
use crate::quota;
use std::future::poll_fn;
use std::pin::pin;
use std::time::{Duration, Instant};

/// Runs a future, and measures the time during which it is not waiting.
pub(super) async fn with_busy_time<F: Future>(future: F) -> (F::Output, Duration) {
    let mut future = pin!(future);
    let mut busy = Duration::ZERO;
    let output = poll_fn(|cx| {
        let begun = Instant::now();
        let polled = future.as_mut().poll(cx);
        busy += begun.elapsed();
        polled
    });
    let output = output.await;
    (output, busy)
}

impl AnyOutcome {
    /// The outcome with this throttle time, if it is longer than that of the response.
    pub(super) fn throttled(mut self, span: Duration) -> AnyOutcome {
        if span.is_zero() {
            return self;
        }
        match &mut self {
            Outcome::Send(response)
            | Outcome::Charged(response, _)
            | Outcome::Packed(response, _)
            | Outcome::SendAndClose(response, _) => {
                response.set_throttle_time(response.throttle_time().max(quota::millis(span)));
            }
            Outcome::Nothing | Outcome::Close(_) | Outcome::Muted(..) => {}
        }
        Outcome::Muted(Box::new(self), span)
    }

    /// The outcome without its mute, and for how long the connection is muted: for the throttle time of the response at
    /// least.
    pub(super) fn split_mute(self) -> (AnyOutcome, Duration) {
        match self {
            Outcome::Muted(outcome, span) => {
                let (outcome, other) = outcome.split_mute();
                (outcome, span.max(other))
            }
            Outcome::Send(ref response)
            | Outcome::Charged(ref response, _)
            | Outcome::Packed(ref response, _) => {
                let span = u64::try_from(response.throttle_time()).unwrap_or(0);
                (self, Duration::from_millis(span))
            }
            outcome @ (Outcome::Nothing | Outcome::Close(_) | Outcome::SendAndClose(..)) => {
                (outcome, Duration::ZERO)
            }
        }
    }
}
