//! A replica holds back its clients' writes while the leader hands over (decision 73).
//!
//! A write that a takeover interrupts has an unknown outcome, so its connection must be closed. A write that has not
//! begun simply waits for the next leader. No guarantee depends on the hold.

use super::requests::{LiveNodes, leader_address};
use crate::net::WriteInFlight;
use crate::timing::MAX_HOLD;
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use tokio::sync::watch;
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct WriteHold {
    /// The leader that hands over, and since when.
    handover: Mutex<Option<(NodeAddress, Instant)>>,
    /// Each write in flight has a receiver.
    writes: watch::Sender<()>,
}

impl WriteHold {
    /// Holds back new writes for as long as the log names this leader, and waits for those in flight.
    pub(crate) async fn begin(&self, leader: &NodeAddress) {
        *self.handover.lock() = Some((leader.clone(), Instant::now()));
        self.writes.closed().await;
    }

    pub(crate) fn release(&self) {
        *self.handover.lock() = None;
    }

    /// None while writes are held back. The lock makes the check and the count one step for [`WriteHold::begin`].
    pub(crate) fn admit(&self, nodes: &LiveNodes) -> Option<WriteInFlight> {
        let handover = self.handover.lock();
        let is_active = handover.as_ref().is_some_and(|(leader, since)| {
            since.elapsed() < MAX_HOLD && leader_address(&nodes.borrow()).is_none_or(|named| named == *leader)
        });
        (!is_active).then(|| self.count_write())
    }

    /// Counts a write that was admitted, for as long as it is forwarded.
    pub(crate) fn count_write(&self) -> WriteInFlight {
        WriteInFlight::new(self.writes.subscribe())
    }
}
