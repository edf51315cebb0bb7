//! The memory of the requests at one address. A small body or answer needs no reservation, so it never waits.

use super::error::ApiError;
use axum::http::StatusCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

/// The largest body or answer without a reservation, in bytes.
pub(super) const SMALL_BYTES: usize = 32 << 10;
/// The largest body, in bytes. It holds the largest schema, whose quotes and line ends take two bytes in JSON.
pub(super) const MAX_BODY_BYTES: usize = 10 << 20;
/// The bytes of large schemas that clients have not read; and the same for lists.
const ANSWER_BYTES: usize = 16 << 20;
/// The most lists of all subjects or versions that are made at the same time.
const LISTINGS: usize = 2;
/// The same for the versions of one schema or one subject.
const SEARCHES: usize = 16;
/// The longest wait for a reservation. It outlasts a client that stalls.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// A transfer may fall this far behind [`MIN_BYTES_PER_SECOND`].
const GRACE: Duration = Duration::from_secs(5);
const MIN_BYTES_PER_SECOND: f64 = 65536.0;

pub(super) struct Memory {
    /// Bytes of request bodies.
    pub(super) bodies: Budget,
    /// Bytes of answers with one schema. They do not wait for lists, because consumers wait for them.
    pub(super) schemas: Budget,
    /// Bytes of answers with lists.
    pub(super) lists: Budget,
    /// Calls whose result may be as large as the registry.
    pub(super) listings: Budget,
    /// Calls whose result is usually small.
    pub(super) searches: Budget,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory {
            bodies: Budget::new(MAX_BODY_BYTES),
            schemas: Budget::new(ANSWER_BYTES),
            lists: Budget::new(ANSWER_BYTES),
            listings: Budget::new(LISTINGS),
            searches: Budget::new(SEARCHES),
        }
    }
}

/// An amount that requests share, in the order of their arrival.
pub(super) struct Budget {
    free: Arc<Semaphore>,
    total: usize,
}

/// A part of a [`Budget`], until it is dropped.
pub(super) type Reservation = OwnedSemaphorePermit;

impl Budget {
    fn new(total: usize) -> Budget {
        Budget { free: Arc::new(Semaphore::new(total)), total }
    }

    /// Waits for an amount; for the whole budget if the amount is larger.
    ///
    /// # Errors
    /// 503 after [`MAX_WAIT`]. Clients try again.
    pub(super) async fn reserve(&self, amount: usize) -> Result<Reservation, ApiError> {
        let reserved = Arc::clone(&self.free).acquire_many_owned(amount.min(self.total) as u32);
        timeout(MAX_WAIT, reserved).await.ok().and_then(Result::ok).ok_or_else(|| {
            let why = "the registry is busy with other large requests; try again";
            ApiError::http(StatusCode::SERVICE_UNAVAILABLE, why)
        })
    }
}

/// The deadline of a transfer, so that a client that stalls or trickles cannot keep its reservation.
pub(super) struct Pace {
    pub(super) deadline: Instant,
}

impl Pace {
    pub(super) fn start() -> Pace {
        Pace { deadline: Instant::now() + GRACE }
    }

    /// Moves the deadline for bytes that have passed. A fast start buys no long pause.
    pub(super) fn advance(&mut self, bytes: usize) {
        let earned = Duration::from_secs_f64(bytes as f64 / MIN_BYTES_PER_SECOND);
        self.deadline = (self.deadline + earned).min(Instant::now() + GRACE);
    }
}
