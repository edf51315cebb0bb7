//! Limits the requests in flight to a store, and with them the connections. Some stores allow only a few hundred.
//!
//! A request waits here before its time limit begins. Bulk transfers may take only three quarters of the places, so the
//! log never waits behind them.

use crate::hedging::Request;
use object_store::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// One place in this many is reserved for urgent requests.
const RESERVED_SHARE: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Priority {
    /// The log and the checks of a node's health, on which acknowledgements and roles depend.
    Urgent,
    /// Ranges for jobs and for consumers, and the parts of uploads.
    Bulk,
}

/// Held while a request is in flight. The semaphores are never closed, so a wait for them always succeeds.
pub(super) struct Place {
    _bulk: Option<OwnedSemaphorePermit>,
    _any: Option<OwnedSemaphorePermit>,
}

#[derive(Clone)]
pub(super) struct Admission {
    any: Arc<Semaphore>,
    bulk: Arc<Semaphore>,
}

impl Admission {
    pub(super) fn new(max_requests: usize) -> Admission {
        assert!(max_requests >= RESERVED_SHARE, "no place would be reserved");
        let bulk = max_requests - max_requests / RESERVED_SHARE;
        Admission { any: Arc::new(Semaphore::new(max_requests)), bulk: Arc::new(Semaphore::new(bulk)) }
    }

    pub(super) async fn enter(self, priority: Priority) -> Place {
        let bulk = match priority {
            Priority::Urgent => None,
            Priority::Bulk => self.bulk.acquire_owned().await.ok(),
        };
        Place { _bulk: bulk, _any: self.any.acquire_owned().await.ok() }
    }

    fn try_enter(self, priority: Priority) -> Option<Place> {
        let bulk = match priority {
            Priority::Urgent => None,
            Priority::Bulk => Some(self.bulk.try_acquire_owned().ok()?),
        };
        Some(Place { _bulk: bulk, _any: Some(self.any.try_acquire_owned().ok()?) })
    }

    /// Makes the attempts of a hedged request that has its place. A duplicate needs another one, and fails at once if
    /// none is free: requests that waited for a second place could deadlock.
    pub(super) fn hedged<T: Send + 'static>(
        self,
        priority: Priority,
        attempt: impl Fn() -> Request<T, Error>,
    ) -> impl Fn() -> Request<T, Error> {
        let has_begun = AtomicBool::new(false);
        move || {
            let request = attempt();
            if !has_begun.swap(true, Relaxed) {
                return request;
            }
            let place = self.clone().try_enter(priority);
            Box::pin(async move {
                let _place = place.ok_or_else(|| Error::Generic {
                    store: "HTTP",
                    source: "no connection is free to repeat a slow request".into(),
                })?;
                request.await
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn fill(admission: &Admission, priority: Priority) -> Vec<Place> {
        std::iter::from_fn(|| admission.clone().enter(priority).now_or_never()).collect()
    }

    #[test]
    fn bulk_requests_and_their_duplicates_leave_room_for_the_log() {
        let admission = Admission::new(16);
        let mut bulk = fill(&admission, Priority::Bulk);
        assert_eq!([bulk.len(), fill(&admission, Priority::Urgent).len()], [12, 4]);
        let attempt = admission.hedged(Priority::Bulk, || async { Ok(()) }.boxed());
        let is_sent = || attempt().now_or_never().unwrap().is_ok();
        assert_eq!([is_sent(), is_sent()], [true, false]);
        bulk.pop();
        assert!(is_sent());
    }
}
