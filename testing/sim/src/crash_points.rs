//! Moments in a producer's life at which the nemesis aims a crash. They are too short for chance to hit them often.

use crate::lock::hold;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// All of them are at transaction version 1, where the commits of consecutive transactions are identical requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CrashPoint {
    /// Every step of a transaction of Java 3 is acknowledged, and its commit is about to be sent.
    JavaCommit,
    /// The same for librdkafka.
    LibrdkafkaCommit,
    /// A commit has succeeded, and its producer has missed the response.
    MissedResponse,
    /// After that, a late step has opened another transaction.
    LateStep,
}

impl CrashPoint {
    pub(crate) const ALL: [CrashPoint; 4] = [
        CrashPoint::JavaCommit,
        CrashPoint::LibrdkafkaCommit,
        CrashPoint::MissedResponse,
        CrashPoint::LateStep,
    ];
}

/// The point that the nemesis is waiting for.
#[derive(Debug, Default)]
pub(crate) struct CrashPoints(Mutex<Option<CrashPoint>>);

impl CrashPoints {
    /// Returns whether a producer has reached the point in time.
    pub(crate) async fn wait_for(&self, point: CrashPoint, limit: Duration) -> bool {
        *hold(&self.0) = Some(point);
        let deadline = Instant::now() + limit;
        while self.is_awaited(point) && Instant::now() < deadline {
            sleep(Duration::from_millis(1)).await;
        }
        hold(&self.0).take().is_none()
    }

    /// A producer should head for this point if it can.
    pub(crate) fn is_awaited(&self, point: CrashPoint) -> bool {
        *hold(&self.0) == Some(point)
    }

    pub(crate) fn reach(&self, point: CrashPoint) {
        hold(&self.0).take_if(|awaited| *awaited == point);
    }
}
