//! Decides whether a failed call is tried again, and pauses before that.

use crate::error::ClientError;
use ottla_wire::ErrorCode;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(crate) const FIRST_PAUSE: Duration = Duration::from_millis(10);
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// Attempts before an unknown topic counts as missing, because a broker may not know a topic yet that was just created.
const UNKNOWN_TOPIC_ATTEMPTS: u32 = 6;

pub(crate) struct Backoff {
    patience: Duration,
    started: Instant,
    pause: Duration,
    attempts: u32,
}

impl Backoff {
    pub(crate) fn new(patience: Duration) -> Backoff {
        Backoff { patience, started: Instant::now(), pause: FIRST_PAUSE, attempts: 1 }
    }

    /// The error to report, or none if there is another attempt. `what` names what the caller has waited for.
    pub(crate) fn final_error(
        &self,
        error: ClientError,
        what: impl FnOnce() -> String,
    ) -> Option<ClientError> {
        let is_missing =
            error.is(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) && self.attempts >= UNKNOWN_TOPIC_ATTEMPTS;
        if is_missing || !error.is_retriable() {
            return Some(error);
        }
        let after = self.started.elapsed();
        (after + self.pause >= self.patience).then(|| ClientError::Timeout {
            what: what(),
            after,
            last: Some(Box::new(error)),
        })
    }

    pub(crate) async fn pause(&mut self) {
        sleep(self.pause).await;
        self.pause = (self.pause * 2).min(LONGEST_PAUSE);
        self.attempts = self.attempts.saturating_add(1);
    }
}
