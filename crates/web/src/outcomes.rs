//! The results of the confirmations that have been submitted, so that a repeat gets the first result.
//!
//! Showing a confirmation costs no memory: it only takes the next number. The results of the latest ones are kept, and
//! a confirmation that is older than a forgotten result is refused.

use crate::error::HttpError;
use axum::http::StatusCode;
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use tokio::sync::watch;

const MAX_OUTCOMES: usize = 1024;

/// The address of the page that shows the result, or the failure.
pub(crate) type Outcome = Result<String, HttpError>;

#[derive(Default)]
pub(crate) struct Outcomes(Mutex<State>);

#[derive(Default)]
struct State {
    next_number: u64,
    /// A confirmation below this number may have been applied.
    remembered_from: u64,
    /// None while the change is being made.
    by_number: BTreeMap<u64, watch::Receiver<Option<Outcome>>>,
}

impl Outcomes {
    pub(crate) fn next_number(&self) -> u64 {
        let mut state = self.0.lock();
        state.next_number += 1;
        state.next_number
    }

    /// Makes the change unless this number has been submitted before, and waits for the result in either case.
    pub(crate) async fn once(
        &self,
        number: u64,
        change: impl Future<Output = Outcome> + Send + 'static,
    ) -> Outcome {
        let mut outcome = self.start(number, change)?;
        let finished = outcome.wait_for(Option::is_some).await.ok().and_then(|outcome| outcome.clone());
        let why = "the change was interrupted; check whether it has taken effect";
        finished.unwrap_or_else(|| Err(HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, why)))
    }

    fn start(
        &self,
        number: u64,
        change: impl Future<Output = Outcome> + Send + 'static,
    ) -> Result<watch::Receiver<Option<Outcome>>, HttpError> {
        let mut state = self.0.lock();
        if let Some(outcome) = state.by_number.get(&number) {
            return Ok(outcome.clone());
        }
        if number < state.remembered_from {
            let why = "the confirmation is too old to tell whether it has been applied; check that, and review it again";
            return Err(HttpError::new(StatusCode::CONFLICT, why));
        }
        let (sender, outcome) = watch::channel(None);
        state.by_number.insert(number, outcome.clone());
        if state.by_number.len() > MAX_OUTCOMES
            && let Some((oldest, _)) = state.by_number.pop_first()
        {
            state.remembered_from = oldest + 1;
        }
        // A second click makes the browser drop its first request, which must not interrupt the change.
        tokio::spawn(async move { sender.send_replace(Some(change.await)) });
        Ok(outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_number_is_never_applied_again_even_when_its_result_is_forgotten() {
        let outcomes = Outcomes::default();
        let submit = |number, page: &'static str| outcomes.once(number, async move { Ok(page.to_owned()) });
        let first = outcomes.next_number();
        assert_eq!(
            [submit(first, "first").await, submit(first, "second").await],
            [Ok("first".into()), Ok("first".into())]
        );
        for _ in 0..MAX_OUTCOMES {
            submit(outcomes.next_number(), "other").await.unwrap();
        }
        assert_eq!(submit(first, "third").await.unwrap_err().status, StatusCode::CONFLICT);
        assert_eq!(outcomes.0.lock().by_number.len(), MAX_OUTCOMES);
    }
}
