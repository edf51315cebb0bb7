//! A replica holds back its clients' writes while the leader hands over (decision 73).
//!
//! A write that a takeover interrupts has an unknown outcome, so its connection must be closed. A write that has not
//! begun simply waits for the next leader. No guarantee depends on the hold.

use super::requests::{LiveNodes, leader_address};
use crate::timing::MAX_HOLD;
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
pub(crate) struct WriteHold {
    /// The leader that hands over, and since when.
    handover: Mutex<Option<(NodeAddress, Instant)>>,
    /// Each write in flight has a clone.
    writes: Arc<()>,
}

/// A forwarded write counts as in flight until this is dropped.
pub(crate) struct WriteInFlight {
    _counted: Arc<()>,
}

impl WriteHold {
    /// Holds back new writes for as long as the log names this leader, and waits for those in flight.
    pub(crate) async fn begin(&self, leader: &NodeAddress) {
        *self.handover.lock() = Some((leader.clone(), Instant::now()));
        loop {
            // The pause comes first, because a write that was just admitted may not be counted yet.
            sleep(POLL_INTERVAL).await;
            if Arc::strong_count(&self.writes) == 1 {
                return;
            }
        }
    }

    pub(crate) fn release(&self) {
        *self.handover.lock() = None;
    }

    pub(crate) fn is_active(&self, nodes: &LiveNodes) -> bool {
        self.handover.lock().as_ref().is_some_and(|(leader, since)| {
            since.elapsed() < MAX_HOLD && leader_address(&nodes.borrow()).is_none_or(|named| named == *leader)
        })
    }

    pub(crate) fn count_write(&self) -> WriteInFlight {
        WriteInFlight { _counted: Arc::clone(&self.writes) }
    }
}
